//! The file with the secrets of a cluster: read if it is there, and made once.

use std::fs::{self};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use base64::prelude::{BASE64_STANDARD, Engine as _};
use nico_files::{Prepared, Readers};
use nico_sops::Rules;
use nico_talos_config::Secrets;
use serde_json::json;
use zeroize::Zeroizing;

use crate::bundle::{ServiceAccountKey, generate_secrets};
use crate::error::Error;
use crate::files::Files;
use crate::yaml::{self, Yaml};

/// The secrets of a repository, and their file.
pub(crate) struct SecretsFile {
    pub(crate) path: PathBuf,
    /// While there is no file, these are placeholders, with which only the facts of nodes may be generated.
    pub(crate) secrets: Secrets,
    pub(crate) is_there: bool,
}

impl SecretsFile {
    /// The document in a file that is there.
    pub(crate) fn document(files: &Files, path: &Path) -> Result<Yaml, Error> {
        let document = (files.documents(path))
            .and_then(|(documents, _)| yaml::single(documents, &files.name(path)));
        document.map_err(with_advice)
    }

    /// The secrets in the document of a file.
    pub(crate) fn of(files: &Files, path: PathBuf, document: &Yaml) -> Result<Self, Error> {
        let secrets = Secrets::from_value(&document.to_json(), &files.name(&path));
        Ok(Self {
            secrets: secrets.map_err(|error| with_advice(error.into()))?,
            path,
            is_there: true,
        })
    }

    /// The file that will be at this path.
    pub(crate) fn missing(path: PathBuf) -> Result<Self, Error> {
        let pem = BASE64_STANDARD.encode("-----BEGIN NOTHING-----");
        let pair = json!({"crt": pem, "key": pem});
        let placeholders = json!({
            "cluster": {"id": "none", "secret": "none"},
            "secrets": {"bootstraptoken": "none", "secretboxencryptionsecret": "none"},
            "trustdinfo": {"token": "none"},
            "certs": {"etcd": pair, "k8s": pair, "k8saggregator": pair, "k8sserviceaccount": pair, "os": pair},
        });
        Ok(Self {
            secrets: Secrets::from_value(&placeholders, "")?,
            path,
            is_there: false,
        })
    }
}

/// True also for a link that leads nowhere: the secrets may be on a disk that is not mounted.
pub(crate) fn is_there(path: &Path) -> bool {
    !matches!(path.symlink_metadata(), Err(error) if error.kind() == ErrorKind::NotFound)
}

fn with_advice(mut error: Error) -> Error {
    if let Error::Invalid { problem: text, .. } | Error::Configuration(text) = &mut error {
        text.push_str(
            ". New secrets would lock you out of the cluster: restore the file from Git or a backup, and remove \
             it only if no machine was ever installed with it",
        );
    }
    error
}

/// Writes new secrets, encrypted. False if there is a file by then.
pub(crate) fn create(files: &Files, path: &Path) -> Result<bool, Error> {
    let name = files.name(path);
    let refused = |problem| Error::NotCreated {
        file: name.clone(),
        problem,
    };
    let folder = path.parent().unwrap_or(&files.folder);
    let rules = Rules::find(folder)?.ok_or_else(|| {
        refused(format!(
            "there is no .sops.yaml; create a key with `age-keygen -o age.key`, and add \
             `creation_rules: [{{path_regex: '{}', age: PUBLIC_KEY}}]` to {}",
            regex::escape(&name),
            files.root.join(".sops.yaml").display()
        ))
    })?;
    let bundle = Yaml::from_json(&generate_secrets(ServiceAccountKey::Rsa)?, None);
    let text = rules.encrypt(path, &Zeroizing::new(nico_yaml::write(&bundle)))?;

    let opened = nico_sops::open(&text, "them", &files.keys).map_err(|error| {
        refused(format!(
            "secrets encrypted according to .sops.yaml could not be decrypted on this machine: \
             {error}"
        ))
    })?;
    let Some(opened) = opened.filter(|opened| opened.documents == std::slice::from_ref(&bundle))
    else {
        return Err(refused(
            "the output of sops does not decrypt to the original secrets".to_owned(),
        ));
    };
    let is_plain = |text: &str| !opened.secrets.iter().any(|secret| secret == text);
    if bundle.any(&|node| node.text().is_some_and(is_plain)) {
        return Err(refused(format!(
            "its rule in .sops.yaml would leave secrets in plain text; add an earlier rule that \
             encrypts all values: `- {{path_regex: '{}', age: PUBLIC_KEY}}`",
            regex::escape(&name)
        )));
    }
    write_new(folder, path, &text).map_err(|error| refused(error.to_string()))
}

/// Writes a file whole or not at all. False if there is one.
fn write_new(folder: &Path, path: &Path, text: &str) -> io::Result<bool> {
    fs::create_dir_all(folder)?;
    match Prepared::new(path, text, Readers::Owner)?.create() {
        Err(refusal) if refusal.kind() == ErrorKind::AlreadyExists => Ok(false),
        created => created.map(|()| true),
    }
}
