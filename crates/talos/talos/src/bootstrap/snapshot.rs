//! Reads a snapshot of etcd for a recovery. Talos looks at it only after it has answered the call to
//! bootstrap, so that a damaged one would show as an etcd that never starts.

use std::fs;
use std::io;
use std::path::Path;

use nico_sops::Keys;
use sha2::{Digest, Sha256};
use zeroize::Zeroizing;

/// The largest database that etcd recommends. It is held in memory.
const MAX_BYTES: u64 = 8 << 30;

/// etcd appends the SHA-256 of the database, whose size is a multiple of this (`etcdutl/snapshot`).
const SECTOR: usize = 512;

/// The beginnings of an age file, binary and armored.
const AGE: [&[u8]; 2] = [b"age-encryption.org/", b"-----BEGIN AGE"];

/// The snapshot cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The file cannot be read.
    #[error(transparent)]
    Read(#[from] io::Error),
    /// It is larger than 8 GiB.
    #[error("it is larger than 8 GiB")]
    TooLarge,
    /// It cannot be decrypted.
    #[error("{0}")]
    Encrypted(String),
    /// It is something else.
    #[error(
        "it does not end with a checksum: it is truncated, compressed, or a copy of etcd's \
         database file rather than a snapshot from `talosctl etcd snapshot` or `nico talos \
         upgrade`"
    )]
    NoChecksum,
    /// It was changed.
    #[error("its checksum does not match: the file is corrupt")]
    Damaged,
}

/// The content of a snapshot, which may be encrypted for one of the keys.
///
/// # Errors
/// If it cannot be read or decrypted, or is not whole.
pub fn read(path: &Path, keys: &Keys) -> Result<Zeroizing<Vec<u8>>, Error> {
    if fs::metadata(path)?.len() > MAX_BYTES {
        return Err(Error::TooLarge);
    }
    let mut content = Zeroizing::new(fs::read(path)?);
    if AGE.iter().any(|head| content.starts_with(head)) {
        content = keys.open(&content).map_err(Error::Encrypted)?;
    }
    verify(&content)?;
    Ok(content)
}

fn verify(snapshot: &[u8]) -> Result<(), Error> {
    let split = snapshot.split_last_chunk::<32>();
    let split = split.filter(|(data, _)| !data.is_empty() && data.len().is_multiple_of(SECTOR));
    let (data, checksum) = split.ok_or(Error::NoChecksum)?;
    match Sha256::digest(data).as_slice() == checksum {
        true => Ok(()),
        false => Err(Error::Damaged),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_whole_snapshot_is_taken() {
        let data = [7; 4 * SECTOR];
        let mut snapshot = [&data, Sha256::digest(data).as_slice()].concat();
        assert!(verify(&snapshot).is_ok());
        for other in [&[], &data[..], &snapshot[..1000], &snapshot[4 * SECTOR..]] {
            assert!(matches!(verify(other), Err(Error::NoChecksum)));
        }
        snapshot[9] = 0;
        assert!(matches!(verify(&snapshot), Err(Error::Damaged)));
    }
}
