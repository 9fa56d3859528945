//! Atomic writes of private files.

use std::fs::File;
use std::io::{self, Write};
use std::path::Path;

/// How the name of a file begins that is being written, or whose writer was killed.
pub const PARTIAL: &str = ".nico-partial-";

/// Writes a file that only its owner can read, and that nobody ever sees half written, not even after a
/// power cut. A symbolic link stays one.
///
/// # Errors
/// Those of the file system; the file is then as it was.
pub fn write_private(path: &Path, content: &[u8]) -> io::Result<()> {
    let path = path.canonicalize().or_else(|_| std::path::absolute(path))?;
    if path.exists() && !path.is_file() {
        return Err(io::Error::other("it is not a regular file"));
    }
    let folder = path.parent().unwrap_or(&path);
    let mut partial = tempfile::Builder::new()
        .prefix(PARTIAL)
        .tempfile_in(folder)?;
    partial.write_all(content)?;
    partial.as_file().sync_all()?;
    partial.persist(&path)?;
    File::open(folder)?.sync_all()
}
