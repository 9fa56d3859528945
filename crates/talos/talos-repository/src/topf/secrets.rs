//! The secrets of a topf cluster, from a file or from `secretsProvider`.

use nico_talos_config::Secrets;
use zeroize::Zeroizing;

use super::{Topf, programs, provider};
use crate::bundle::{ServiceAccountKey, generate_secrets};
use crate::error::Error;
use crate::files::Files;
use crate::secrets_file::{self, SecretsFile};
use crate::yaml::{Checked as _, Yaml};

pub(super) fn read(files: &Files, file: &Yaml, cluster: &str) -> Result<SecretsFile, Error> {
    let path = (files.folder).join(file.text_of("secretsPath")?.unwrap_or("secrets.yaml"));
    if let Some(field) = provider(file, "secretsProvider") {
        let Some(document) =
            programs::provided(field, &["secrets", "get", cluster], &files.folder)?
        else {
            return SecretsFile::missing(path);
        };
        let secrets = SecretsFile::of(files, files.folder.join(field.as_text()?), &document)?;
        Ok(SecretsFile { path, ..secrets })
    } else if secrets_file::is_there(&path) {
        let mut document = SecretsFile::document(files, &path)?;
        programs::resolve(std::slice::from_mut(&mut document), "vals", &files.folder)?;
        SecretsFile::of(files, path, &document)
    } else {
        SecretsFile::missing(path)
    }
}

impl Topf {
    /// The field that names the program which keeps the secrets.
    pub(crate) fn secrets_provider(&self) -> Option<&Yaml> {
        provider(&self.file, "secretsProvider")
    }

    /// Stores new secrets with the provider in `field`, and checks that it returns them.
    pub(crate) fn store_new_secrets(&self, field: &Yaml, files: &Files) -> Result<(), Error> {
        let bundle = generate_secrets(ServiceAccountKey::Rsa)?;
        let text = Zeroizing::new(nico_yaml::write(&Yaml::from_json(&bundle, None)));
        programs::store(field, &self.cluster.name, &text, &files.folder)?;
        if read(files, &self.file, &self.cluster.name)?.secrets == Secrets::from_value(&bundle, "")?
        {
            return Ok(());
        }
        Err(field.invalid(
            "cannot store the new secrets: `secrets get` does not return what `secrets put` was given; check the provider",
        ))
    }
}
