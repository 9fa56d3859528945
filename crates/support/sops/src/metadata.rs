//! The field `sops` of an encrypted file: its keys, its MAC, and the selection of what is encrypted.

use nico_yaml::{Node, Value};
use regex::Regex;

use crate::error::Error;
use crate::fields::{field, flag, list, map, required, text};
use crate::recipient::is_native;

/// The version of SOPS whose files are written.
const VERSION: &str = "3.13.1";

/// The settings that select by keys.
pub(crate) const BY_KEY: [&str; 4] = [
    "encrypted_regex",
    "unencrypted_regex",
    "encrypted_suffix",
    "unencrypted_suffix",
];

/// The data key, encrypted for one age recipient.
pub(crate) struct AgeKey {
    pub(crate) recipient: String,
    /// An armored age file.
    pub(crate) encrypted: String,
}

pub(crate) struct Metadata {
    pub(crate) age: Vec<AgeKey>,
    /// True if one key alone does not open the file.
    pub(crate) is_shared: bool,
    /// The kinds of keys for which the program is needed.
    pub(crate) others: Vec<String>,
    /// A feature for which the program is needed.
    pub(crate) beyond_us: Option<&'static str>,
    pub(crate) last_modified: String,
    pub(crate) mac: String,
    pub(crate) selection: Selection,
}

/// The values that are encrypted, and those that the MAC covers.
pub(crate) struct Selection {
    /// One of [`BY_KEY`], and its value.
    setting: (&'static str, String),
    keys: Regex,
    pub(crate) mac_only_encrypted: bool,
}

impl Metadata {
    /// The field `sops`, if SOPS wrote it. All documents of a file have the same.
    pub(crate) fn find(documents: &[Node]) -> Option<&Node> {
        field(documents.first()?, "sops").filter(|sops| field(sops, "mac").is_some())
    }

    /// None if SOPS has not encrypted these documents.
    pub(crate) fn of(documents: &[Node]) -> Result<Option<Self>, Error> {
        let Some(sops) = Self::find(documents) else {
            return Ok(None);
        };
        let groups = list(sops, "key_groups")?;
        let (mut age, mut others) = (Vec::new(), Vec::new());
        for group in groups.iter().chain([sops]) {
            for key in list(group, "age")? {
                let recipient = required(key, "recipient")?.trim().to_owned();
                if !is_native(&recipient) {
                    others.push("SSH or an age plugin".to_owned());
                }
                let encrypted = required(key, "enc")?.to_owned();
                age.push(AgeKey {
                    recipient,
                    encrypted,
                });
            }
            for (kind, keys) in group.fields() {
                if !keys.items().is_empty() && kind != "age" && kind != "key_groups" {
                    others.push(kind.clone());
                }
            }
        }
        others.sort();
        others.dedup();
        let is_shared = groups.len() > 1;
        let by_comment = ["encrypted_comment_regex", "unencrypted_comment_regex"];
        let by_comment = by_comment.iter().any(|key| field(sops, key).is_some());
        Ok(Some(Self {
            age,
            is_shared,
            others,
            beyond_us: (is_shared.then_some("several key groups"))
                .or(by_comment.then_some("comments to select what is encrypted")),
            last_modified: required(sops, "lastmodified")?.to_owned(),
            mac: required(sops, "mac")?.to_owned(),
            selection: Selection::of(sops)?,
        }))
    }
}

/// The field `sops` of a file for these age keys, in the order in which SOPS writes it.
pub(crate) fn write(age: &[AgeKey], last_modified: &str, mac: &str, selection: &Selection) -> Node {
    let age = age.iter().map(|key| {
        let (encrypted, recipient) = (&*key.encrypted, &*key.recipient);
        map(vec![
            ("enc", encrypted.into()),
            ("recipient", recipient.into()),
        ])
    });
    let mut fields = vec![
        ("age", Value::List(age.collect()).into()),
        ("lastmodified", last_modified.into()),
        ("mac", mac.into()),
        (selection.setting.0, selection.setting.1.as_str().into()),
        ("version", VERSION.into()),
    ];
    if selection.mac_only_encrypted {
        fields.push(("mac_only_encrypted", Value::Bool(true).into()));
    }
    fields.sort_by_key(|(key, _)| *key);
    map(fields)
}

impl Selection {
    /// That of a creation rule or of a field `sops`. Without any setting, SOPS leaves `_unencrypted` alone.
    pub(crate) fn of(owner: &Node) -> Result<Self, Error> {
        let mut settings = Vec::new();
        for name in BY_KEY {
            settings.extend(text(owner, name)?.map(|value| (name, value)));
        }
        let (name, value) = match settings[..] {
            [] => ("unencrypted_suffix", "_unencrypted"),
            [setting] => setting,
            [(one, _), (other, _), ..] => {
                let problem = format!("`{one}` and `{other}` are mutually exclusive; keep one");
                return Err(Error::at(owner, problem));
            }
        };
        let pattern = if name.ends_with("suffix") {
            format!("{}$", regex::escape(value))
        } else {
            value.to_owned()
        };
        let wrong = |_| Error::at(owner, format!("`{name}` is not a valid regular expression"));
        Ok(Self {
            setting: (name, value.to_owned()),
            keys: Regex::new(&pattern).map_err(wrong)?,
            mac_only_encrypted: flag(owner, "mac_only_encrypted")?,
        })
    }

    /// True if the value under these keys must be encrypted.
    pub(crate) fn encrypts(&self, path: &[String]) -> bool {
        path.iter().any(|key| self.keys.is_match(key)) == self.setting.0.starts_with("encrypted")
    }
}
