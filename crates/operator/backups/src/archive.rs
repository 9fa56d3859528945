//! The format of a backup: a tar archive, encrypted with age. Every function streams, and blocks.
//!
//! | Entry | Contents |
//! |---|---|
//! | `backup.json` | the [`Manifest`] |
//! | `files/…` | the CAs, the keys of service accounts and the token, by their path in the distribution's directory |
//! | `snapshot.db` | etcd's snapshot, which ends with its own SHA-256 |

mod compaction;
mod snapshot;
mod token;

use std::io::{self, BufRead, BufReader, Read, Write};

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use jiff::Timestamp;
use nico_cluster_plan::naming::incarnation;
use nico_distribution::TokenId;
use serde::{Deserialize, Serialize};

use crate::keys::Keys;
use crate::ssh_keys::Authorized;
use snapshot::Responses;
use token::BootstrapKey;

/// The version of the format.
const FORMAT: u32 = 1;

const MANIFEST: &str = "backup.json";
const SNAPSHOT: &str = "snapshot.db";
const TOKEN: &str = "files/token";
const CA_FILES: [&str; 2] = ["files/tls/server-ca.crt", "files/pki/ca.crt"];

/// The most that a host may print before its snapshot, and the size limit of the manifest.
const MAX_HEADER_BYTES: u64 = 4 << 20;

/// The description of a backup.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Manifest {
    pub(crate) format: u32,
    /// The name of the cluster.
    pub cluster: String,
    /// The time of the snapshot.
    pub time: Timestamp,
    /// The last commit that every node ran.
    pub commit: Option<String>,
    /// The cluster's machines.
    pub machines: Vec<String>,
    /// The distribution, if NICO knows it.
    pub distribution: Option<String>,
    /// The version of Kubernetes.
    pub kubernetes_version: Option<String>,
    /// A hash of the cluster's CA, if the backup has it. It is computed from the files, so older backups have it too.
    #[serde(skip)]
    pub incarnation: Option<String>,
    /// The alarms of etcd, which the snapshot keeps.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) alarms: Vec<String>,
    #[serde(skip)]
    pub(crate) snapshot_bytes: u64,
    /// The size of the database without its history. Only a backup that was verified has it.
    #[serde(skip)]
    pub(crate) compacted_bytes: u64,
    /// The join token. Only a backup that was verified has it.
    #[serde(skip)]
    pub(crate) token: Option<TokenId>,
    /// The fingerprints of the SSH keys that open the backup. Only one that was just written has them.
    #[serde(skip)]
    pub(crate) ssh_keys: Vec<String>,
    /// The backup's own key, sealed for those.
    #[serde(skip)]
    pub(crate) sealed_key: Option<String>,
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
    let (files, mut authorized) = read_header(&mut host, &mut manifest)?;
    if keys.are_post_quantum() {
        authorized = Authorized::default();
    }
    let (mut keys, (own_key, sealed)) = (keys.clone(), authorized.seal_new_key()?.unzip());
    keys.identities.extend(own_key);
    (manifest.ssh_keys, manifest.sealed_key) = (authorized.fingerprints(), sealed);
    let ca = files.iter().find(|(path, _)| CA_FILES.contains(&&**path));
    manifest.incarnation = ca.map(|(_, data)| incarnation(data));
    let snapshot = Responses::start(host)?;
    manifest.snapshot_bytes = snapshot.size();

    let mut archive = tar::Builder::new(keys.encrypt(output, &authorized)?);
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

/// The path and the content of an entry.
type File = (String, Vec<u8>);

/// Reads the lines before the snapshot, and returns the files and the SSH keys. Other lines, such as a greeting, are ignored.
fn read_header(
    host: &mut impl BufRead,
    manifest: &mut Manifest,
) -> io::Result<(Vec<File>, Authorized)> {
    let (mut files, mut authorized) = (vec![], Authorized::default());
    for line in host.take(MAX_HEADER_BYTES).split(b'\n') {
        let line = String::from_utf8_lossy(&line?).into_owned();
        let known = |value: &str| (!matches!(value, "" | "none")).then(|| value.to_owned());
        match line.split_once(": ") {
            Some(("backup-distribution", name)) => manifest.distribution = known(name),
            Some(("backup-version", version)) => manifest.kubernetes_version = known(version),
            Some(("backup-alarm", name)) => manifest.alarms.push(name.to_owned()),
            Some(("backup-file", file)) => {
                let (path, data) = file.split_once(' ').unwrap_or((file, ""));
                let data = BASE64_STANDARD
                    .decode(data)
                    .map_err(|_| invalid("the host sent a damaged file"))?;
                files.push((format!("files/{path}"), data));
            }
            Some(("backup-ssh-key", line)) => authorized.add(line),
            Some(("backup-snapshot", _)) => return Ok((files, authorized)),
            _ => {}
        }
    }
    Err(invalid("the host sent no snapshot"))
}

/// Returns the tar archive of a backup. Reading it fails at the first damaged or missing byte.
pub(crate) fn decrypt<R: Read>(backup: R, keys: &Keys) -> io::Result<impl Read + use<R>> {
    decrypt_with(backup, &keys.as_age(), &keys.source)
}

fn decrypt_with<R: Read>(
    backup: R,
    keys: &[&dyn age::Identity],
    source: &str,
) -> io::Result<impl Read + use<R>> {
    let opened = age::Decryptor::new(backup).and_then(|it| it.decrypt(keys.iter().copied()));
    opened.map_err(|error| match error {
        age::DecryptError::NoMatchingKeys => invalid(format!(
            "it is encrypted with a key that is not in {source}"
        )),
        age::DecryptError::Io(error) => explain(error),
        other => invalid(format!("it is truncated or damaged: {other}")),
    })
}

/// Reads a whole backup, and checks its encryption, the hash of its snapshot, and that its token opens the snapshot.
pub(crate) fn verify(backup: impl Read, keys: &Keys) -> io::Result<Manifest> {
    verify_archive(decrypt(backup, keys)?)
}

fn verify_archive(archive: impl Read) -> io::Result<Manifest> {
    let mut archive = tar::Archive::new(archive);
    let manifest = read_entries(&mut archive).map_err(explain)?;
    // Only the last chunk shows that nothing was cut off.
    io::copy(&mut archive.into_inner(), &mut io::sink()).map_err(explain)?;
    Ok(manifest)
}

/// Reads a whole backup with the keys from a key file, and checks its encryption and the hash of its snapshot.
///
/// # Errors
/// If no key decrypts the backup, or it is truncated or damaged.
pub fn verify_file(backup: impl Read, keys: &[&dyn age::Identity]) -> io::Result<Manifest> {
    verify_archive(decrypt_with(backup, keys, "the key file")?)
}

fn read_entries(archive: &mut tar::Archive<impl Read>) -> io::Result<Manifest> {
    let (mut manifest, mut size) = (None::<Manifest>, None);
    let (mut token, mut key) = (None, BootstrapKey::default());
    let mut tree = compaction::Tree::default();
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
        } else if let Some(manifest) = manifest.as_mut().filter(|_| CA_FILES.contains(&&*path)) {
            let mut certificate = vec![];
            entry.take(MAX_HEADER_BYTES).read_to_end(&mut certificate)?;
            manifest.incarnation = Some(incarnation(&certificate));
        } else if path == TOKEN {
            token = Some(TokenId::of(&io::read_to_string(
                entry.take(MAX_HEADER_BYTES),
            )?));
        } else if path == SNAPSHOT {
            size = Some(entry.size());
            snapshot::check_hash(entry.size(), entry, |chunk| {
                key.search(chunk);
                tree.read(chunk);
            })?;
        }
    }
    let (manifest, snapshot_bytes) = manifest
        .zip(size)
        .ok_or_else(|| invalid("it has no snapshot"))?;
    if token.as_ref().is_some_and(|it| !key.is_opened_by(it)) {
        return Err(io::Error::other(
            "its token does not open its snapshot, because the token was being rotated",
        ));
    } else if manifest.alarms.iter().any(|it| it == "CORRUPT") {
        return Err(io::Error::other(
            "etcd had the alarm CORRUPT when it was taken",
        ));
    }
    Ok(Manifest {
        snapshot_bytes,
        compacted_bytes: tree.compacted_bytes(),
        token,
        ..manifest
    })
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
