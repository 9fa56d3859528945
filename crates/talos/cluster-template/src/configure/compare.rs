//! One output held against its file: the status, the diff, and what must be known to write it.

use std::collections::BTreeSet;
use std::path::Path;

use nico_sops::{Keys, Rules};
use serde_json::Value as Json;

use super::diff;
use super::record::{self, Entry};
use super::status::{self, Likeness, Status};
use crate::error::Error;
use crate::render::Output;
use crate::secrets::Secrets;

pub(super) const RULES: &str = ".sops.yaml";

/// An output, and all that was found out about it.
pub(super) struct Item {
    pub(super) name: String,
    pub(super) output: Output,
    /// The file, as it was when the plan was made.
    pub(super) found: Option<Vec<u8>>,
    pub(super) entry: Entry,
    pub(super) status: Status,
    pub(super) diff: String,
    /// The digest of the output; none if it has a secret and there is no key.
    pub(super) digest: Option<String>,
    pub(super) is_encrypted: bool,
}

impl Item {
    /// The bytes to write.
    pub(super) fn content(
        &self,
        rules: Option<&Rules>,
        secrets: &Secrets,
    ) -> Result<Vec<u8>, Error> {
        if !self.is_encrypted {
            return Ok(self.output.content.clone());
        }
        let missing = || {
            Error::Refused(format!(
                "cannot encrypt {}: {RULES} is missing; restore it",
                self.name
            ))
        };
        let text = String::from_utf8_lossy(&self.output.content);
        let encrypted = rules
            .ok_or_else(missing)?
            .encrypt(Path::new(&self.name), &text);
        encrypted
            .map(String::into_bytes)
            .map_err(|error| refused(&error, secrets))
    }

    /// The digest of the file with this content, which is the output or its ciphertext.
    pub(super) fn written(&self, content: &[u8]) -> Option<String> {
        match self.is_encrypted {
            true => Some(record::plain_digest(content)),
            false => self.digest.clone(),
        }
    }
}

pub(super) struct Comparison<'a> {
    pub(super) keys: &'a Keys,
    pub(super) secrets: &'a Secrets,
    /// The key of the record's HMACs.
    pub(super) age_key: Option<&'a str>,
    pub(super) rules: Option<&'a Rules>,
    /// False if the template wants files that exist left alone.
    pub(super) replaces: bool,
}

impl Comparison<'_> {
    pub(super) fn item(
        &self,
        name: String,
        output: Output,
        found: Option<Vec<u8>>,
        entry: Entry,
    ) -> Result<Item, Error> {
        let text = String::from_utf8_lossy(&output.content);
        let file = name.rsplit('/').next().unwrap_or_default();
        let is_encrypted =
            file.contains(".sops.") && file != RULES && !nico_sops::is_encrypted(&text);
        let has_secret = is_encrypted || self.secrets.are_in(&text);
        let digest = match has_secret {
            true => record::keyed_digest(&output.content, self.age_key),
            false => Some(record::plain_digest(&output.content)),
        };
        let is_untouched = found.as_ref().is_some_and(|found| {
            let digests = [
                Some(record::plain_digest(found)),
                record::keyed_digest(found, self.age_key),
            ];
            digests
                .iter()
                .flatten()
                .any(|digest| entry.written.contains(digest))
        });
        let decide =
            |likeness| match status::decide(likeness, is_untouched, digest.as_deref(), &entry) {
                _ if found.is_none() => Status::New,
                Status::Outdated | Status::Edited
                    if !self.replaces && likeness == Likeness::Different =>
                {
                    Status::Kept
                }
                status => status,
            };
        let old = found.as_deref().unwrap_or_default();
        let (status, body) = if is_encrypted {
            let new = nico_sops::documents(&text, &name)
                .map_err(|error| refused(&error, self.secrets))?;
            match self.open(&name, &String::from_utf8_lossy(old), &new) {
                Ok((likeness, old)) => (decide(likeness), diff::of_keys(&old, &new, self.secrets)),
                Err(_) if decide(Likeness::Different) == Status::Kept => {
                    (Status::Kept, String::new())
                }
                Err(error) => return Err(refused(&error, self.secrets)),
            }
        } else {
            let is_equal = record::normal(old) == record::normal(&output.content);
            let hides_old = has_secret || entry.showed_secret();
            let status = decide(if is_equal {
                Likeness::Equal
            } else {
                Likeness::Different
            });
            (
                status,
                diff::of_lines(old, &output.content, self.secrets, hides_old),
            )
        };
        let diff = match status {
            Status::New | Status::Outdated | Status::Edited => {
                diff::head(&name, found.is_none()) + &body
            }
            Status::Same | Status::Kept | Status::NoLongerRendered => String::new(),
        };
        Ok(Item {
            name,
            output,
            found,
            entry,
            status,
            diff,
            digest,
            is_encrypted,
        })
    }

    /// The documents of a file that should be encrypted, and how they compare with the new ones.
    fn open(
        &self,
        name: &str,
        text: &str,
        new: &[Json],
    ) -> Result<(Likeness, Vec<Json>), nico_sops::Error> {
        let Some(old) = nico_sops::decrypt(text, name, self.keys)? else {
            let old = nico_sops::documents(text, name).unwrap_or_default();
            return Ok((
                if old == new {
                    Likeness::Unencrypted
                } else {
                    Likeness::Different
                },
                old,
            ));
        };
        let wanted = self
            .rules
            .map(|rules| rules.recipients(Path::new(name)))
            .transpose()?
            .flatten();
        let [wanted, present] = [wanted, nico_sops::recipients(text, name)?]
            .map(|recipients| recipients.map(|recipients| BTreeSet::from_iter(recipients.age)));
        let is_equal = old == new && (wanted.is_none() || wanted == present);
        Ok((
            if is_equal {
                Likeness::Equal
            } else {
                Likeness::Different
            },
            old,
        ))
    }
}

pub(super) fn refused(error: &nico_sops::Error, secrets: &Secrets) -> Error {
    Error::Refused(secrets.mask(&error.to_string()))
}
