//! The format of a backup: a tar archive, encrypted with age. Every function streams, and blocks.
//!
//! | Entry | Contents |
//! |---|---|
//! | `backup.json` | the [`Manifest`] |
//! | `files/…` | the CAs, the keys of service accounts and the token, by their path in the distribution's directory |
//! | `snapshot.db` | etcd's snapshot, which ends with its own SHA-256 |

mod snapshot;

use std::io::{self, BufRead, BufReader, Read, Write};

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use jiff::Timestamp;
use nico_sops::{Identity, Recipient};
use serde::{Deserialize, Serialize};

use crate::keys::Keys;
use snapshot::Responses;

/// The version of the format.
const FORMAT: u32 = 1;

const MANIFEST: &str = "backup.json";
const SNAPSHOT: &str = "snapshot.db";

/// The most that a host may print before its snapshot, and the size limit of the manifest.
const MAX_HEADER_BYTES: u64 = 4 << 20;

/// The description of a backup.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Manifest {
    pub(crate) format: u32,
    pub(crate) cluster: String,
    pub(crate) time: Timestamp,
    pub(crate) commit: Option<String>,
    pub(crate) machines: Vec<String>,
    pub(crate) distribution: Option<String>,
    pub(crate) kubernetes_version: Option<String>,
}

/// Converts the output of the script `read_backup` into a backup, and completes the manifest from it.
pub(crate) fn write(
    host: impl Read,
    output: impl Write,
    keys: &Keys,
    mut manifest: Manifest,
) -> io::Result<Manifest> {
    let mut host = BufReader::new(host);
    manifest.format = FORMAT;
    let files = read_header(&mut host, &mut manifest)?;
    let snapshot = Responses::start(host)?;

    let recipients = keys
        .identities
        .iter()
        .filter_map(|it| Recipient::parse(it.recipient()));
    let recipients = Vec::from_iter(recipients);
    let encryptor = age::Encryptor::with_recipients(recipients.iter().map(|it| it as _));
    let mut archive = tar::Builder::new(encryptor.map_err(io::Error::other)?.wrap_output(output)?);
    let mut append = |path: &str, size: u64, data: &mut dyn Read| {
        let mut header = tar::Header::new_gnu();
        header.set_size(size);
        header.set_mode(if path.ends_with(".crt") || path.ends_with(".pub") {
            0o644
        } else {
            0o600
        });
        header.set_uid(0);
        header.set_gid(0);
        header.set_mtime(manifest.time.as_second().unsigned_abs());
        archive.append_data(&mut header, path, data)
    };
    let description = (MANIFEST.to_owned(), serde_json::to_vec_pretty(&manifest)?);
    for (path, data) in [description].iter().chain(&files) {
        append(path, data.len() as u64, &mut &data[..])?;
    }
    append(SNAPSHOT, snapshot.size(), &mut { snapshot })?;
    archive.into_inner()?.finish()?.flush()?;
    Ok(manifest)
}

/// Reads the lines before the snapshot, and returns the files. Other lines, such as a greeting, are ignored.
fn read_header(
    host: &mut impl BufRead,
    manifest: &mut Manifest,
) -> io::Result<Vec<(String, Vec<u8>)>> {
    let mut files = vec![];
    for line in host.take(MAX_HEADER_BYTES).split(b'\n') {
        let line = String::from_utf8_lossy(&line?).into_owned();
        let known = |value: &str| (!matches!(value, "" | "none")).then(|| value.to_owned());
        match line.split_once(": ") {
            Some(("backup-distribution", name)) => manifest.distribution = known(name),
            Some(("backup-version", version)) => manifest.kubernetes_version = known(version),
            Some(("backup-file", file)) => {
                let (path, data) = file.split_once(' ').unwrap_or((file, ""));
                let data = BASE64_STANDARD
                    .decode(data)
                    .map_err(|_| invalid("the host sent a damaged file"))?;
                files.push((format!("files/{path}"), data));
            }
            Some(("backup-snapshot", _)) => return Ok(files),
            _ => {}
        }
    }
    Err(invalid("the host sent no snapshot"))
}

/// Returns the tar archive of a backup. Reading it fails at the first damaged or missing byte.
pub(crate) fn decrypt<R: Read>(backup: R, keys: &Keys) -> io::Result<impl Read + use<R>> {
    let identities = keys.identities.iter().map(Identity::as_age);
    let opened = age::Decryptor::new(backup).and_then(|it| it.decrypt(identities));
    opened.map_err(|error| match error {
        age::DecryptError::NoMatchingKeys => invalid(format!(
            "it is encrypted with a key that is not in Secret {}",
            keys.secret
        )),
        age::DecryptError::Io(error) => explain(error),
        other => invalid(format!("it is truncated or damaged: {other}")),
    })
}

/// Reads a whole backup, and checks its encryption and the hash of its snapshot.
pub(crate) fn verify(backup: impl Read, keys: &Keys) -> io::Result<Manifest> {
    let mut archive = tar::Archive::new(decrypt(backup, keys)?);
    let manifest = read_entries(&mut archive).map_err(explain)?;
    // Only the last chunk shows that nothing was cut off.
    io::copy(&mut archive.into_inner(), &mut io::sink()).map_err(explain)?;
    Ok(manifest)
}

fn read_entries(archive: &mut tar::Archive<impl Read>) -> io::Result<Manifest> {
    let (mut manifest, mut has_snapshot) = (None::<Manifest>, false);
    for entry in archive.entries()? {
        let entry = entry?;
        let path = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
        let is_expected = matches!(&*path, MANIFEST | SNAPSHOT)
            || path.starts_with("files/") && !path.contains("..");
        if manifest.as_ref().is_some_and(|it| it.format > FORMAT) {
            return Err(io::Error::other(
                "it was written by a newer version of NICO",
            ));
        } else if !is_expected || !entry.header().entry_type().is_file() {
            return Err(invalid(format!("it has the unexpected entry {path:?}")));
        } else if path == MANIFEST {
            manifest = Some(serde_json::from_reader(entry.take(MAX_HEADER_BYTES))?);
        } else if path == SNAPSHOT {
            snapshot::check_hash(entry.size(), entry)?;
            has_snapshot = true;
        }
    }
    manifest
        .filter(|_| has_snapshot)
        .ok_or_else(|| invalid("it has no snapshot"))
}

/// Words the errors that the libraries report for a broken file. Those of the storage stay as they are.
fn explain(error: io::Error) -> io::Error {
    match error.kind() {
        io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof => {
            invalid(format!("it is truncated or damaged: {error}"))
        }
        _ => error,
    }
}

fn invalid(message: impl Into<String>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, message.into())
}

#[cfg(test)]
mod tests;
