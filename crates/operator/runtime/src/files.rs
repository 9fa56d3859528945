//! Atomic writes of private files.

use std::fs::File;
use std::io::{self, Write};
use std::path::Path;

/// Name prefix of temporary files. Such a file is left behind if its writer is killed.
pub const PARTIAL: &str = ".nico-partial-";

/// Atomically writes a file that only its owner can read. A partial write is never visible, even
/// after a power failure. If `path` is a symbolic link, its target is replaced.
///
/// # Errors
/// Returns file system errors. The file is then unchanged.
pub fn write_private(path: &Path, content: &[u8]) -> io::Result<()> {
    let path = path.canonicalize().or_else(|_| std::path::absolute(path))?;
    if path.exists() && !path.is_file() {
        return Err(io::Error::other("not a regular file"));
    }
    let directory = path.parent().unwrap_or(&path);
    let mut partial = tempfile::Builder::new()
        .prefix(PARTIAL)
        .tempfile_in(directory)?;
    partial.write_all(content)?;
    partial.as_file().sync_all()?;
    partial.persist(&path)?;
    File::open(directory)?.sync_all()
}
