//! The record of what was written, by which a person's edits are told from an older rendering. Pure.
//!
//! It is committed, so nothing in it may help to guess a secret: the digest of an encrypted file is that of its
//! ciphertext, and that of a text with a secret is an HMAC with the age key.

use std::collections::BTreeMap;

use ring::{digest, hmac};

pub(super) const FILE: &str = ".nico-rendered";

const HEAD: &str = "# Written by `nico bootstrap` to distinguish edited files from outdated ones. Commit this \
     file.\n# It lists digests of the template's output and of each file as it was written.\n";

/// Stands for a digest that is not known, and equals none.
const UNKNOWN: &str = "-";

/// Marks an HMAC.
const KEYED: &str = "k";

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Entry {
    /// The output that was last written, or declined.
    pub(super) output: Option<String>,
    /// The file as it was written. While it is being replaced there are two.
    pub(super) written: Vec<String>,
}

impl Entry {
    /// True if the file was written with a secret in plain text.
    pub(super) fn showed_secret(&self) -> bool {
        self.written.iter().any(|digest| digest.starts_with(KEYED))
    }
}

/// By the names of the files.
pub(super) type Record = BTreeMap<String, Entry>;

/// A line that cannot be read, as after a merge, is left out: its file then counts as edited if it differs.
pub(super) fn parse(text: &str) -> Record {
    let is_digest = |text: &&str| text.trim_start_matches(KEYED).len() == 32;
    let entries = text.lines().filter_map(|line| {
        let (output, rest) = line.split_once(' ')?;
        let (written, name) = rest.split_once(' ')?;
        let entry = Entry {
            output: Some(output).filter(is_digest).map(str::to_owned),
            written: written
                .split(',')
                .filter(is_digest)
                .map(str::to_owned)
                .collect(),
        };
        (entry != Entry::default()).then(|| (name.to_owned(), entry))
    });
    entries.collect()
}

pub(super) fn to_text(record: &Record) -> String {
    let lines = record
        .iter()
        .filter(|(_, entry)| **entry != Entry::default())
        .map(|(name, entry)| {
            let written = if entry.written.is_empty() {
                UNKNOWN.to_owned()
            } else {
                entry.written.join(",")
            };
            format!(
                "{} {written} {name}\n",
                entry.output.as_deref().unwrap_or(UNKNOWN)
            )
        });
    [HEAD.to_owned()].into_iter().chain(lines).collect()
}

/// The content with `\n` at the ends of lines: a checkout with CRLF is no edit.
pub(super) fn normal(content: &[u8]) -> Vec<u8> {
    let kept = content
        .iter()
        .enumerate()
        .filter(|(at, _)| !content[*at..].starts_with(b"\r\n"));
    kept.map(|(_, byte)| *byte).collect()
}

/// The digest of a content without secrets in plain text.
pub(super) fn plain_digest(content: &[u8]) -> String {
    hexadecimal(digest::digest(&digest::SHA256, &normal(content)).as_ref())
}

/// The digest of a content with secrets; none without a key.
pub(super) fn keyed_digest(content: &[u8], key: Option<&str>) -> Option<String> {
    let key = hmac::Key::new(hmac::HMAC_SHA256, key?.as_bytes());
    Some(format!(
        "{KEYED}{}",
        hexadecimal(hmac::sign(&key, &normal(content)).as_ref())
    ))
}

fn hexadecimal(digest: &[u8]) -> String {
    hex::encode(&digest[..16])
}
