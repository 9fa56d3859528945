//! Atomic writes. A partial file is never visible under its name, even after a power failure.

use std::fs::{File, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use tempfile::NamedTempFile;

/// Name prefix of temporary files. Such a file is left behind if its writer is killed.
pub const PARTIAL: &str = ".nico-partial-";

/// The users who can read a written file.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Readers {
    /// Only its owner.
    Owner,
    /// Those of the file that it replaces, or else those of the umask.
    Same,
}

/// The whole content of a file, on disk beside its place. If that is a symbolic link, its target is meant.
pub struct Prepared {
    file: NamedTempFile,
    path: PathBuf,
}

impl Prepared {
    /// Writes the content. The file at `path` is unchanged so far.
    pub fn new(path: &Path, content: impl AsRef<[u8]>, readers: Readers) -> io::Result<Self> {
        let path = path.canonicalize().or_else(|_| std::path::absolute(path))?;
        let previous = path.metadata().ok();
        if previous.as_ref().is_some_and(|it| !it.is_file()) {
            return Err(io::Error::other("not a regular file"));
        }
        let is_shared = readers == Readers::Same && previous.is_none();
        let mut file = tempfile::Builder::new()
            .prefix(PARTIAL)
            .permissions(Permissions::from_mode(if is_shared {
                0o666
            } else {
                0o600
            }))
            .tempfile_in(path.with_file_name(""))?;
        file.write_all(content.as_ref())?;
        if let (Readers::Same, Some(previous)) = (readers, previous) {
            file.as_file().set_permissions(previous.permissions())?;
        }
        file.as_file().sync_all()?;
        Ok(Self { file, path })
    }

    /// Puts the file in its place.
    pub fn replace(self) -> io::Result<()> {
        self.file.persist(&self.path)?;
        File::open(self.path.with_file_name(""))?.sync_all()
    }

    /// Puts the file in its place, or fails with [`io::ErrorKind::AlreadyExists`].
    pub fn create(self) -> io::Result<()> {
        self.file.persist_noclobber(&self.path)?;
        File::open(self.path.with_file_name(""))?.sync_all()
    }
}

/// Writes a file that only its owner can read.
pub fn write_private(path: &Path, content: &[u8]) -> io::Result<()> {
    Prepared::new(path, content, Readers::Owner)?.replace()
}

/// Writes a file, which keeps its permissions.
pub fn write(path: &Path, content: impl AsRef<[u8]>) -> io::Result<()> {
    Prepared::new(path, content, Readers::Same)?.replace()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_stays_and_permissions_are_as_asked() {
        let directory = tempfile::tempdir().unwrap();
        let [file, link] = ["file", "link"].map(|it| directory.path().join(it));
        let mode = || file.metadata().unwrap().permissions().mode() & 0o777;
        write(&file, "a").unwrap();
        std::os::unix::fs::symlink(&file, &link).unwrap();
        std::fs::set_permissions(&file, Permissions::from_mode(0o751)).unwrap();
        write(&link, "b").unwrap();
        assert_eq!(mode(), 0o751);
        write_private(&link, b"c").unwrap();
        let second = Prepared::new(&file, "d", Readers::Same).unwrap().create();
        assert_eq!(second.unwrap_err().kind(), io::ErrorKind::AlreadyExists);
        assert_eq!(
            (mode(), std::fs::read(&file).unwrap()),
            (0o600, b"c".to_vec())
        );
        assert_eq!(directory.path().read_dir().unwrap().count(), 2);
    }
}
