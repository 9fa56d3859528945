//! Encryption of a stream for those who can decrypt the secrets of the repository.

use std::io::{self, Write};
use std::path::{Path, PathBuf};

use nico_sops::{Recipient, Recipients, Rules};

use crate::error::Error;
use crate::files::Files;
use crate::search;

/// The names of secrets files, for rendered files that do not tell theirs.
const SECRETS: [&str; 5] = [
    "talsecret.sops.yaml",
    "talsecret.sops.yml",
    "secrets.sops.yaml",
    "talsecret.yaml",
    "secrets.yaml",
];

/// A writer that encrypts. The file is complete only after `finish`, which returns the inner writer.
pub type Encrypting<W> = age::stream::StreamWriter<W>;

/// The age recipients of a repository. Each of them alone can decrypt, with `age --decrypt`.
#[derive(Clone, Debug)]
pub struct Encryption {
    /// The file that names the recipients.
    pub source: String,
    /// The recipients; at least one. Post-quantum ones are shortened.
    pub recipients: Vec<String>,
    /// The recipients that cannot decrypt: SSH keys, and those of plugins.
    pub left_out: Vec<String>,
    keys: Vec<Recipient>,
}

impl Encryption {
    /// Begins an age file in `output`.
    ///
    /// # Errors
    /// If its header cannot be written.
    pub fn encrypt<W: Write>(&self, output: W) -> io::Result<Encrypting<W>> {
        let keys = self.keys.iter().map(|key| key as &dyn age::Recipient);
        let encryptor = age::Encryptor::with_recipients(keys).map_err(io::Error::other)?;
        encryptor.wrap_output(output)
    }

    /// The recipients of the secrets file, or else those that `.sops.yaml` would give it.
    pub(crate) fn of(files: &Files, secrets: Option<&Path>) -> Result<Self, Error> {
        let folders = || search::upwards(&files.folder, &files.root);
        let candidates: Vec<PathBuf> = match secrets {
            Some(file) => vec![file.to_owned()],
            None => folders()
                .flat_map(|folder| SECRETS.map(|name| folder.join(name)))
                .collect(),
        };
        if let Some(file) = candidates.iter().find(|file| file.is_file()) {
            let name = files.name(file);
            let recipients = nico_sops::recipients(&files.text(file)?, &name)?;
            if let Some(recipients) = recipients.filter(|found| !found.age.is_empty()) {
                return Self::new(name, &recipients);
            }
        }
        for folder in folders().filter(|folder| folder.join(".sops.yaml").is_file()) {
            let file = folder.join(".sops.yaml");
            let rules = Rules::parse(&files.text(&file)?, folder)?;
            // A secrets file that is not encrypted yet would be renamed for it.
            let paths = (candidates.iter())
                .flat_map(|path| [path.clone(), path.with_extension("sops.yaml")]);
            let mut matches = paths.filter_map(|path| rules.recipients(&path).transpose());
            let recipients = matches.next().transpose()?;
            if let Some(recipients) = recipients.filter(|found| !found.age.is_empty()) {
                return Self::new(files.name(&file), &recipients);
            }
        }
        Err(Error::NoRecipients(
            "neither the secrets file nor its rule in .sops.yaml has an age recipient; create a \
             key with `age-keygen -o age.key`, and add `creation_rules: [{age: PUBLIC_KEY}]` to \
             .sops.yaml"
                .to_owned(),
        ))
    }

    fn new(source: String, recipients: &Recipients) -> Result<Self, Error> {
        if recipients.is_shared {
            return Err(Error::NoRecipients(format!(
                "{source} requires keys from several key groups, which the age format does not \
                 support; take the snapshot with `talosctl etcd snapshot`, and encrypt it with \
                 sops"
            )));
        }
        let mut encryption = Self {
            source,
            recipients: Vec::new(),
            left_out: Vec::new(),
            keys: Vec::new(),
        };
        for text in &recipients.age {
            match Recipient::parse(text) {
                Some(key) => {
                    encryption.keys.push(key);
                    encryption.recipients.push(Recipient::shorten(text));
                }
                None => encryption.left_out.push(Recipient::shorten(text)),
            }
        }
        if encryption.keys.is_empty() {
            return Err(Error::NoRecipients(format!(
                "none of the recipients in {} is an `age-keygen` key: {}; add one",
                encryption.source,
                encryption.left_out.join(", ")
            )));
        }
        Ok(encryption)
    }
}
