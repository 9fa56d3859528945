//! Encryption of a stream for those who can decrypt the secrets of the repository.

use std::collections::HashSet;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use age_core::format::{FileKey, Stanza};
use regex::Regex;

use crate::error::Error;
use crate::files::Files;
use crate::search;
use crate::sops::{self, Metadata};
use crate::yaml::{self, Checked as _, Value, Yaml};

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

#[derive(Clone, Debug)]
enum Recipient {
    #[expect(deprecated, reason = "most repositories have such keys")]
    Classic(age::x25519::Recipient),
    PostQuantum(Box<age::pq::Recipient>),
}

impl age::Recipient for Recipient {
    fn wrap_file_key(
        &self,
        key: &FileKey,
    ) -> Result<(Vec<Stanza>, HashSet<String>), age::EncryptError> {
        let (stanzas, _) = match self {
            Self::Classic(recipient) => recipient.wrap_file_key(key),
            Self::PostQuantum(recipient) => recipient.wrap_file_key(key),
        }?;
        // Labels make age refuse a mix of both kinds, since the weaker one decides. It does so for the
        // repository's secrets already, and a backup that its owner cannot open is the greater harm.
        Ok((stanzas, HashSet::new()))
    }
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
            let metadata = Metadata::of(&yaml::parse(&files.text(file)?, &name)?)?;
            if let Some(metadata) = metadata.filter(|metadata| !metadata.age.is_empty()) {
                let recipients = metadata.age.into_iter().map(|key| key.recipient);
                return Self::new(name, &recipients.collect::<Vec<_>>(), metadata.is_shared);
            }
        }
        for folder in folders().filter(|folder| folder.join(".sops.yaml").is_file()) {
            let file = folder.join(".sops.yaml");
            let name = files.name(&file);
            let settings = yaml::parse(&files.text(&file)?, &name)?;
            if let Some(rule) = creation_rule(&settings, folder, &candidates)? {
                let groups = rule.list("key_groups")?;
                let mut recipients = Vec::new();
                for group in groups.iter().chain([rule]) {
                    recipients.extend(age_recipients(group)?);
                }
                if !recipients.is_empty() {
                    return Self::new(name, &recipients, groups.len() > 1);
                }
            }
        }
        Err(Error::NoRecipients(
            "neither its secrets file nor a rule for that in .sops.yaml names an age recipient; make a key with \
             `age-keygen -o age.key`, and write `creation_rules: [{age: PUBLIC_KEY}]` into .sops.yaml"
                .to_owned(),
        ))
    }

    fn new(source: String, recipients: &[String], is_shared: bool) -> Result<Self, Error> {
        if is_shared {
            return Err(Error::NoRecipients(format!(
                "{source} demands the keys of several groups together, which an age file cannot; take the \
                 snapshot with `talosctl etcd snapshot`, and encrypt it with sops"
            )));
        }
        let mut encryption = Self {
            source,
            recipients: Vec::new(),
            left_out: Vec::new(),
            keys: Vec::new(),
        };
        for text in recipients {
            if text.starts_with("AGE-SECRET-KEY") {
                return Err(Error::NoRecipients(format!(
                    "{} has a secret key as a recipient; replace it with a new public key",
                    encryption.source
                )));
            }
            let classic = text.parse().map(Recipient::Classic);
            let key = classic.or_else(|_| text.parse().map(Box::new).map(Recipient::PostQuantum));
            match key {
                Ok(key) => {
                    encryption.keys.push(key);
                    encryption.recipients.push(sops::short(text));
                }
                Err(_) => encryption.left_out.push(sops::short(text)),
            }
        }
        if encryption.keys.is_empty() {
            return Err(Error::NoRecipients(format!(
                "the recipients in {} are no keys of `age-keygen`: {}; add one that is",
                encryption.source,
                encryption.left_out.join(", ")
            )));
        }
        Ok(encryption)
    }
}

/// The rule that SOPS would take for the first of the files that has one.
fn creation_rule<'a>(
    settings: &'a [Yaml],
    folder: &Path,
    files: &[PathBuf],
) -> Result<Option<&'a Yaml>, Error> {
    let Some(settings) = settings.first() else {
        return Ok(None);
    };
    let mut rules = Vec::new();
    for rule in settings.list("creation_rules")? {
        let pattern = Regex::new(rule.text_of("path_regex")?.unwrap_or_default());
        let wrong = |_| rule.invalid("`path_regex` is not a regular expression");
        rules.push((pattern.map_err(wrong)?, rule));
    }
    // A secrets file that is not encrypted yet would be renamed for it.
    let names = files.iter().flat_map(|file| {
        let name = file.strip_prefix(folder).unwrap_or(file);
        [name.to_owned(), name.with_extension("sops.yaml")]
    });
    let mut matches = names.filter_map(|name| {
        let name = name.to_string_lossy();
        rules.iter().find(|(pattern, _)| pattern.is_match(&name))
    });
    Ok(matches.next().map(|(_, rule)| *rule))
}

/// The field `age`: a list, or a text with commas.
fn age_recipients(group: &Yaml) -> Result<Vec<String>, Error> {
    let items = match group.field("age") {
        Some(list) if matches!(list.value, Value::List(_)) => list.items(),
        Some(text) => std::slice::from_ref(text),
        None => &[],
    };
    let texts: Vec<&str> = items.iter().map(Yaml::as_text).collect::<Result<_, _>>()?;
    let all = texts
        .iter()
        .flat_map(|text| text.split([',', '\n']))
        .map(str::trim);
    Ok(all
        .filter(|one| !one.is_empty())
        .map(str::to_owned)
        .collect())
}
