//! The field `sops` of an encrypted file: its keys, its MAC, and the rule for what is encrypted.

use regex::Regex;

use crate::error::Error;
use crate::yaml::{Checked as _, Yaml};

/// The data key, encrypted for one age recipient.
pub(crate) struct AgeKey {
    pub(crate) recipient: String,
    /// An armored age file.
    pub(super) encrypted: String,
}

pub(crate) struct Metadata {
    pub(crate) age: Vec<AgeKey>,
    /// True if one key alone does not open the file.
    pub(crate) is_shared: bool,
    /// The kinds of keys for which the program is needed.
    pub(super) others: Vec<String>,
    /// A feature for which the program is needed.
    pub(super) beyond_us: Option<&'static str>,
    pub(super) last_modified: String,
    pub(super) mac: String,
    pub(super) mac_only_encrypted: bool,
    rule: Rule,
}

/// The values under a key that matches are the only ones that are encrypted, or the only ones that are not.
struct Rule {
    keys: Regex,
    are_encrypted: bool,
}

impl Metadata {
    /// None if SOPS has not encrypted these documents. All documents of a file have the same metadata.
    pub(crate) fn of(documents: &[Yaml]) -> Result<Option<Self>, Error> {
        let sops = documents.first().and_then(|first| first.field("sops"));
        let Some(sops) = sops.filter(|sops| sops.field("mac").is_some()) else {
            return Ok(None);
        };
        let groups = sops.list("key_groups")?;
        let (mut age, mut others) = (Vec::new(), Vec::new());
        for group in groups.iter().chain([sops]) {
            for key in group.list("age")? {
                let recipient = key.required("recipient")?.as_text()?.trim().to_owned();
                if !is_native(&recipient) {
                    others.push("SSH or an age plugin".to_owned());
                }
                let encrypted = key.required("enc")?.as_text()?.to_owned();
                age.push(AgeKey {
                    recipient,
                    encrypted,
                });
            }
            for (kind, _) in group.as_fields()? {
                let has_keys = group.list(kind).is_ok_and(|keys| !keys.is_empty());
                if has_keys && kind != "age" && kind != "key_groups" {
                    others.push(kind.clone());
                }
            }
        }
        others.sort();
        others.dedup();
        let is_shared = groups.len() > 1;
        let by_comment = ["encrypted_comment_regex", "unencrypted_comment_regex"];
        let by_comment = by_comment.iter().any(|key| sops.field(key).is_some());
        Ok(Some(Self {
            age,
            is_shared,
            others,
            beyond_us: (is_shared.then_some("several key groups"))
                .or(by_comment.then_some("comments to select what is encrypted")),
            last_modified: sops.required("lastmodified")?.as_text()?.to_owned(),
            mac: sops.required("mac")?.as_text()?.to_owned(),
            mac_only_encrypted: sops.flag("mac_only_encrypted")?,
            rule: rule(sops)?,
        }))
    }

    /// True if the value under these keys must be encrypted.
    pub(super) fn encrypts(&self, path: &[String]) -> bool {
        path.iter().any(|key| self.rule.keys.is_match(key)) == self.rule.are_encrypted
    }
}

/// True for X25519 and ML-KEM recipients. In Bech32, the last `1` ends the name of the kind.
fn is_native(recipient: &str) -> bool {
    matches!(recipient.rsplit_once('1'), Some(("age" | "age1pq", _)))
}

/// SOPS allows one rule at most. Without any, it leaves `_unencrypted` alone.
fn rule(sops: &Yaml) -> Result<Rule, Error> {
    let names = [
        "encrypted_regex",
        "unencrypted_regex",
        "encrypted_suffix",
        "unencrypted_suffix",
    ];
    let default = sops.with_text("_unencrypted");
    let (name, field) = names
        .into_iter()
        .find_map(|name| Some((name, sops.field(name)?)))
        .unwrap_or(("unencrypted_suffix", &default));
    let pattern = if name.ends_with("suffix") {
        format!("{}$", regex::escape(field.as_text()?))
    } else {
        field.as_text()?.to_owned()
    };
    let keys = Regex::new(&pattern);
    Ok(Rule {
        keys: keys.map_err(|_| field.unsupported(format!("the regular expression in `{name}`")))?,
        are_encrypted: name.starts_with("encrypted"),
    })
}
