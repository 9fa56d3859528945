//! File operations that are durable when they return.

use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, ErrorKind, Read};
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::Path;

use nico_files::{PARTIAL, write_private};

use crate::error::Error;

/// Returns the sorted names of a directory's entries. A missing directory has none.
pub(super) fn names(directory: &Path) -> Result<Vec<String>, Error> {
    if !directory.exists() {
        return Ok(Vec::new());
    }
    let name =
        |entry: io::Result<fs::DirEntry>| Ok(entry?.file_name().to_string_lossy().into_owned());
    let names = fs::read_dir(directory).and_then(|entries| entries.map(name).collect());
    let mut names: Vec<String> = names.map_err(Error::file(directory))?;
    names.sort();
    Ok(names)
}

/// Reads a file, or returns `None` if it does not exist.
pub(super) fn read(file: &Path) -> Result<Option<Vec<u8>>, Error> {
    match fs::read(file) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        content => content.map(Some).map_err(Error::file(file)),
    }
}

pub(super) fn create_directory(path: &Path) -> Result<(), Error> {
    DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(path)
        .map_err(Error::file(path))
}

/// Replaces a file atomically, unless it has this content already.
pub(super) fn write(file: &Path, content: &[u8]) -> Result<(), Error> {
    if fs::read(file).is_ok_and(|existing| existing == content) {
        return Ok(());
    }
    create_directory(&file.with_file_name(""))?;
    write_private(file, content).map_err(Error::file(file))
}

pub(super) fn rename(from: &Path, to: &Path) -> Result<(), Error> {
    let directory = to.with_file_name("");
    create_directory(&directory)?;
    fs::rename(from, to).map_err(Error::file(to))?;
    sync(&directory)
}

pub(super) fn sync(directory: &Path) -> Result<(), Error> {
    File::open(directory)
        .and_then(|directory| directory.sync_all())
        .map_err(Error::file(directory))
}

/// Overwrites and deletes a file or directory, if it exists. It is renamed first, so that nothing
/// half overwritten is left under its name; [`sweep`] completes an interrupted call.
pub(super) fn discard(path: &Path) -> Result<(), Error> {
    if path.symlink_metadata().is_err() {
        return Ok(());
    }
    let discarded = path.with_file_name(format!("{PARTIAL}{}", uuid::Uuid::new_v4()));
    rename(path, &discarded)?;
    shred(&discarded).map_err(Error::file(&discarded))
}

/// Overwrites and deletes the temporary and discarded files in a directory.
pub(super) fn sweep(directory: &Path) -> Result<(), Error> {
    for name in names(directory)?
        .iter()
        .filter(|it| it.starts_with(PARTIAL))
    {
        let path = directory.join(name);
        shred(&path).map_err(Error::file(&path))?;
    }
    Ok(())
}

fn shred(path: &Path) -> io::Result<()> {
    let metadata = path.symlink_metadata()?;
    if metadata.is_dir() {
        for entry in fs::read_dir(path)? {
            shred(&entry?.path())?;
        }
        return fs::remove_dir(path);
    }
    // Another hard link is the user's own copy. Overwriting can fail for lack of space, and the file
    // must be deleted all the same.
    if metadata.is_file() && metadata.nlink() == 1 {
        overwrite(path, metadata.len()).ok();
    }
    fs::remove_file(path)
}

fn overwrite(file: &Path, length: u64) -> io::Result<()> {
    let file = OpenOptions::new().write(true).open(file)?;
    let mut writer = io::BufWriter::with_capacity(1 << 20, &file);
    io::copy(&mut io::repeat(0).take(length), &mut writer)?;
    writer.into_inner()?.sync_all()
}
