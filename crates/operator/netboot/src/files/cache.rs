//! Unpacks archives into directories that are either complete or absent.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, BufReader, ErrorKind, Read, Seek};
use std::path::{Path, PathBuf};

use flate2::bufread::GzDecoder;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::Source;
use crate::error::Error;

const MANIFEST: &str = "manifest.json";

/// What an unpacked directory has.
#[derive(Serialize, Deserialize)]
struct Manifest {
    /// The hash of the source's identity. A URL may contain a password.
    source: String,
    /// The hash of the archive.
    sha256: String,
    sizes: BTreeMap<String, u64>,
}

/// Returns a directory below `cache` with some files of a `.tar.gz` archive, each given as its path in the archive and
/// its new name. The archive is fetched again only if its source changes or a file is damaged.
pub(super) async fn unpack(
    source: &Source,
    cache: &Path,
    files: &[(&'static str, &'static str)],
) -> Result<PathBuf, Error> {
    let (complete, partial) = (cache.join("complete"), cache.join("partial"));
    let identity = hex::encode(Sha256::digest(source.identity()));
    if is_intact(&complete, &identity) {
        return Ok(complete);
    }
    fs::remove_dir_all(cache).ok();
    fs::create_dir_all(&partial).map_err(Error::file(&partial))?;
    let archive = source.open(cache).await?;
    let (source, files) = (source.clone(), files.to_vec());
    let work = move || {
        let result = fill(&partial, archive, &source, &files, identity);
        let result =
            result.and_then(|()| fs::rename(&partial, &complete).map_err(Error::file(&complete)));
        fs::remove_dir_all(&partial).ok();
        result.map(|()| complete)
    };
    tokio::task::spawn_blocking(work)
        .await
        .map_err(|error| Error::file(cache)(error.into()))?
}

fn is_intact(directory: &Path, identity: &str) -> bool {
    let manifest = fs::read(directory.join(MANIFEST)).unwrap_or_default();
    serde_json::from_slice(&manifest).is_ok_and(|manifest: Manifest| {
        let has_size = |(name, size): (&String, &u64)| {
            fs::metadata(directory.join(name)).is_ok_and(|it| it.len() == *size)
        };
        manifest.source == identity && manifest.sizes.iter().all(has_size)
    })
}

fn fill(
    directory: &Path,
    mut archive: File,
    source: &Source,
    files: &[(&str, &str)],
    identity: String,
) -> Result<(), Error> {
    let failed = |error: io::Error| match error.kind() {
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded | ErrorKind::PermissionDenied => {
            Error::file(directory)(error)
        }
        _ => source.invalid(format!(
            "it is truncated, or not a .tar.gz archive ({error})"
        )),
    };
    let sha256 = hash(&mut archive).map_err(failed)?;
    if let Some(expected) = source.sha256.filter(|it| *it != sha256) {
        return Err(source.invalid(format!(
            "its SHA-256 hash is {sha256} instead of {expected}"
        )));
    }
    let sizes = extract(archive, directory, files).map_err(failed)?;
    if let Some((path, _)) = files.iter().find(|(_, name)| !sizes.contains_key(*name)) {
        return Err(source.invalid(format!("it has no file {path}")));
    }
    tracing::info!(archive = source.name(), sha256, "unpacked");
    let manifest = Manifest {
        source: identity,
        sha256,
        sizes,
    };
    fs::write(
        directory.join(MANIFEST),
        serde_json::json!(manifest).to_string(),
    )
    .map_err(Error::file(directory))
}

fn extract(
    archive: File,
    directory: &Path,
    files: &[(&str, &str)],
) -> io::Result<BTreeMap<String, u64>> {
    let mut archive = tar::Archive::new(GzDecoder::new(BufReader::new(archive)));
    let mut sizes = BTreeMap::new();
    for entry in archive.entries()? {
        let mut entry = entry?;
        let path = entry.path()?.into_owned();
        let is_file = entry.header().entry_type().is_file();
        if let Some((_, name)) = files.iter().find(|it| is_file && path.ends_with(it.0)) {
            let mut file = File::create(directory.join(name))?;
            sizes.insert((*name).to_owned(), io::copy(&mut entry, &mut file)?);
            file.sync_all()?;
        }
    }
    // The checksum of gzip comes after the last entry.
    io::copy(&mut archive.into_inner(), &mut io::sink())?;
    Ok(sizes)
}

fn hash(file: &mut File) -> io::Result<String> {
    let (mut hasher, mut buffer) = (Sha256::new(), vec![0; 1 << 16]);
    while let length @ 1.. = file.read(&mut buffer)? {
        hasher.update(&buffer[..length]);
    }
    file.rewind()?;
    Ok(hex::encode(hasher.finalize()))
}
