//! Copies directory trees on the operator's disk.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

/// An error while copying a file or directory.
#[derive(Debug, thiserror::Error)]
#[error("cannot copy files: {}: {source}", path.display())]
pub(crate) struct CopyError {
    /// The path that could not be read or written.
    pub(crate) path: PathBuf,
    /// The I/O error.
    pub(crate) source: io::Error,
}

/// Copies a directory tree by hard-linking its files. A file that cannot be hard-linked is copied
/// instead. Creates `to`, which may already exist as an empty directory.
pub(crate) fn copy(from: &Path, to: &Path) -> Result<(), CopyError> {
    let failed = |path: &Path| {
        let path = path.to_owned();
        move |source| CopyError { path, source }
    };
    fs::create_dir_all(to).map_err(failed(to))?;
    for entry in fs::read_dir(from).map_err(failed(from))? {
        let entry = entry.map_err(failed(from))?;
        let kind = entry.file_type().map_err(failed(&entry.path()))?;
        let copy = to.join(entry.file_name());
        if kind.is_dir() {
            self::copy(&entry.path(), &copy)?;
        } else if kind.is_symlink() {
            fs::read_link(entry.path())
                .and_then(|target| std::os::unix::fs::symlink(target, &copy))
                .map_err(failed(&copy))?;
        } else if fs::hard_link(entry.path(), &copy).is_err() {
            fs::copy(entry.path(), &copy).map_err(failed(&copy))?;
        }
    }
    Ok(())
}
