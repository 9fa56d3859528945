//! The backup file format: JSON Lines with a header, one line per object, and a checksum.

use std::io::Write;

use jiff::Timestamp;
use nico_apiserver_storage::{Page, Revision, Stored};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use crate::encryption::{AgeKeys, is_encrypted};
use crate::error::Error;
use crate::kubeconfigs::Registry;

const FORMAT: u32 = 1;

/// All objects at one revision, including their UIDs and statuses, and the server's CA.
pub struct Backup {
    pub(crate) header: Header,
    pub(crate) entries: Vec<Stored>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Header {
    nico_backup: u32,
    created: Timestamp,
    pub(crate) revision: Revision,
    pub(crate) certificates: String,
    /// Absent in backups of earlier releases.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) access: Option<Registry>,
}

#[derive(Deserialize)]
struct Line {
    key: String,
    revision: Revision,
    object: Value,
}

impl Backup {
    pub(crate) fn new(objects: Page, certificates: String, created: Timestamp) -> Self {
        let header = Header {
            nico_backup: FORMAT,
            created,
            revision: objects.revision,
            certificates,
            access: None,
        };
        Self {
            header,
            entries: objects.entries,
        }
    }

    /// Returns the time at which the backup was created.
    pub fn created(&self) -> Timestamp {
        self.header.created
    }

    /// Returns the number of objects.
    pub fn objects(&self) -> usize {
        self.entries.len()
    }

    /// Encodes the backup as the content of a file.
    pub fn encode(&self) -> Vec<u8> {
        let mut file = format!("{}\n", json!(self.header)).into_bytes();
        for Stored {
            key,
            value,
            revision,
        } in &self.entries
        {
            write!(
                file,
                r#"{{"key":{},"revision":{revision},"object":"#,
                json!(**key)
            )
            .expect("writing to a Vec cannot fail");
            file.extend_from_slice(value);
            file.extend_from_slice(b"}\n");
        }
        let last = checksum(&file);
        file.extend_from_slice(format!("{last}\n").as_bytes());
        file
    }

    /// Encodes the backup, as an armored age file if there is a key.
    pub fn encode_with(&self, keys: &AgeKeys) -> Vec<u8> {
        match keys.current() {
            Some(key) => key.encrypt(&self.encode()).into_bytes(),
            None => self.encode(),
        }
    }

    /// Whether a file is encrypted with age.
    pub fn is_encrypted(file: &[u8]) -> bool {
        is_encrypted(without_byte_order_mark(file))
    }

    /// Decodes a backup file that may be encrypted.
    ///
    /// # Errors
    /// Fails like [`Self::decode`], or if no key decrypts the file.
    pub fn decode_with(file: &[u8], keys: &AgeKeys) -> Result<Self, Error> {
        match Self::is_encrypted(file) {
            true => Self::decode(&keys.decrypt(without_byte_order_mark(file), "the backup")?),
            false => Self::decode(file),
        }
    }

    /// Decodes a backup file. Accepts a byte order mark and CRLF line endings, which an editor may
    /// have added.
    ///
    /// # Errors
    /// Fails if the file is not a backup, is truncated or modified, or has a newer format.
    pub fn decode(file: &[u8]) -> Result<Self, Error> {
        let text = nico_yaml::decode(file).map_err(|_| {
            Error::Damaged("the file is not UTF-8 text; decompress or decrypt it first")
        })?;
        let text = text.trim_end().replace("\r\n", "\n");
        let header: Value =
            serde_json::from_str(text.lines().next().unwrap_or_default()).unwrap_or_default();
        let found = u32::deserialize(&header["nicoBackup"])
            .map_err(|_| Error::Damaged("the backup header is missing"))?;
        if found > FORMAT {
            return Err(Error::Newer {
                what: "the backup".to_owned(),
                found,
                known: FORMAT,
            });
        }
        let (body, last) = text.split_at(text.rfind('\n').map_or(0, |end| end + 1));
        if last != checksum(body.as_bytes()) {
            return Err(Error::Damaged(
                "the checksum is missing or wrong, so the file was truncated or modified",
            ));
        }
        let unreadable = |_| Error::Damaged("a line cannot be parsed");
        let entries = body.lines().skip(1).map(|line| {
            let Line {
                key,
                revision,
                object,
            } = serde_json::from_str(line)?;
            Ok(Stored {
                key: key.into(),
                value: object.to_string().into(),
                revision,
            })
        });
        Ok(Self {
            header: serde_json::from_value(header).map_err(unreadable)?,
            entries: entries
                .collect::<serde_json::Result<_>>()
                .map_err(unreadable)?,
        })
    }
}

fn without_byte_order_mark(file: &[u8]) -> &[u8] {
    &file[encoding_rs::Encoding::for_bom(file).map_or(0, |(_, length)| length)..]
}

fn checksum(body: &[u8]) -> String {
    json!({"sha256": sha256(body)}).to_string()
}

/// Returns the SHA-256 digest in hexadecimal.
pub(crate) fn sha256(bytes: &[u8]) -> String {
    hex::encode(Sha256::digest(bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file() -> String {
        let entry = Stored {
            key: "/secrets/a/\"b\"".into(),
            value: r#"{"data":"ü\n"}"#.into(),
            revision: 6,
        };
        let page = Page {
            entries: vec![entry],
            revision: 7,
            remaining: 0,
        };
        String::from_utf8(Backup::new(page, "a\nb".to_owned(), Timestamp::UNIX_EPOCH).encode())
            .unwrap()
    }

    #[test]
    fn a_backup_round_trips_even_with_windows_line_endings() {
        for saved in [file(), format!("\u{feff}{}", file().replace('\n', "\r\n"))] {
            assert_eq!(
                Backup::decode(saved.as_bytes()).unwrap().encode(),
                file().as_bytes()
            );
        }
    }

    #[test]
    fn a_truncated_modified_or_newer_backup_is_rejected() {
        for end in 0..file().trim_end().len() {
            assert!(Backup::decode(&file().as_bytes()[..end]).is_err(), "{end}");
        }
        assert!(Backup::decode(file().replace('ü', "u").as_bytes()).is_err());
        assert!(matches!(
            Backup::decode(br#"{"nicoBackup":2}"#),
            Err(Error::Newer { found: 2, .. })
        ));
    }
}
