//! The files of the repository: all reading, and writing that is whole or not at all.
//!
//! Names are relative to the root, with `/` between their parts.

use std::fs::{self, File, OpenOptions, Permissions, TryLockError};
use std::io::{self, ErrorKind, Write as _};
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use crate::error::{Error, Mistake};

/// The file that is being written. It lies in the root, where Flux and the template do not look.
pub(crate) const PARTIAL: &str = ".nico-partial";

const MAX_BYTES: u64 = 16 * 1024 * 1024;

/// The root of a repository.
#[derive(Clone, Debug)]
pub(crate) struct Folder(PathBuf);

impl Folder {
    pub(crate) fn new(root: &Path) -> Self {
        // An empty path is the working folder when it is joined, but cannot be opened.
        Self(Path::new(".").join(root))
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.0.join(name)
    }

    /// True for anything of this name, also a link that leads nowhere.
    pub(crate) fn has(&self, name: &str) -> bool {
        self.path(name).symlink_metadata().is_ok()
    }

    /// The content of a file; none if it is not there.
    pub(crate) fn bytes(&self, name: &str) -> Result<Option<Vec<u8>>, Error> {
        let path = self.path(name);
        let read = path.metadata().and_then(|about| match about {
            _ if !about.is_file() => Err(io::Error::other("it is not a file")),
            _ if about.len() > MAX_BYTES => Err(io::Error::other("it is larger than 16 MiB")),
            _ => fs::read(&path),
        });
        match read {
            Ok(bytes) => Ok(Some(bytes)),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(Error::io("read", name, error)),
        }
    }

    /// The text of a file in UTF-8 or UTF-16, without a byte order mark and with `\n` at the ends of lines.
    pub(crate) fn text(&self, name: &str) -> Result<Option<String>, Error> {
        let Some(bytes) = self.bytes(name)? else {
            return Ok(None);
        };
        let text = nico_yaml::decode(&bytes)
            .map_err(|it| Mistake::new(name, it.line, "", it.in_file(name).message()))?;
        Ok(Some(text.replace("\r\n", "\n")))
    }

    pub(crate) fn mode(&self, name: &str) -> Option<u32> {
        let about = self.path(name).metadata().ok()?;
        Some(about.permissions().mode() & 0o777)
    }

    /// The names in a folder, sorted; none if it is not there.
    pub(crate) fn entries(&self, folder: &str) -> Result<Vec<String>, Error> {
        let path = self.path(folder);
        let names = fs::read_dir(&path).and_then(|entries| {
            let names = entries.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()));
            names.collect::<io::Result<Vec<_>>>()
        });
        let mut names = match names {
            Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
            names => names.map_err(|error| Error::io("list", &path, error))?,
        };
        names.sort();
        Ok(names)
    }

    /// All files below a folder, named from there. Links to folders are not followed, as in Python's `glob`.
    pub(crate) fn files_below(&self, folder: &str) -> Result<Vec<String>, Error> {
        let mut files = Vec::new();
        for name in self.entries(folder)? {
            let inner = format!("{folder}/{name}");
            let path = self.path(&inner);
            if path.is_file() {
                files.push(name);
            } else if path.is_dir() && !path.is_symlink() {
                let below = self.files_below(&inner)?;
                files.extend(below.iter().map(|file| format!("{name}/{file}")));
            }
        }
        Ok(files)
    }

    /// Refuses a name that is a symbolic link or lies below one.
    pub(crate) fn refuse_links(&self, name: &str) -> Result<(), Error> {
        let mut parts = Path::new(name).ancestors();
        match parts.find(|part| *part != Path::new("") && self.0.join(part).is_symlink()) {
            None => Ok(()),
            Some(link) => Err(Error::Refused(format!(
                "cannot write {name}: {} is a symbolic link; replace it with its target",
                link.display()
            ))),
        }
    }

    /// Takes the right to write, and clears away what a killed process left.
    pub(crate) fn lock(&self) -> Result<Writer<'_>, Error> {
        let lock = fs::create_dir_all(&self.0).and_then(|()| File::open(&self.0));
        let lock = lock.map_err(|error| Error::io("open", &self.0, error))?;
        // Some network file systems have no locks; they are written to without one.
        if let Err(TryLockError::WouldBlock) = lock.try_lock() {
            let message =
                "another `nico bootstrap` is writing to this directory; wait for it to finish";
            return Err(Error::Refused(message.to_owned()));
        }
        if self.has(PARTIAL) {
            fs::remove_file(self.path(PARTIAL))
                .map_err(|error| Error::io("remove", PARTIAL, error))?;
        }
        Ok(Writer { folder: self, lock })
    }
}

/// The right to write to a folder, which one process has at a time.
pub(crate) struct Writer<'a> {
    folder: &'a Folder,
    lock: File,
}

impl Writer<'_> {
    /// Makes or replaces a file. Without a mode, it keeps the one that it has.
    pub(crate) fn write(&self, name: &str, content: &[u8], mode: Option<u32>) -> Result<(), Error> {
        #[cfg(test)]
        interruption::count()?;
        self.folder.refuse_links(name)?;
        let (path, partial) = (self.folder.path(name), self.folder.path(PARTIAL));
        let mode = mode.or_else(|| self.folder.mode(name));
        let write = || {
            fs::create_dir_all(path.parent().unwrap_or(&path))?;
            let mut options = OpenOptions::new();
            options
                .write(true)
                .create_new(true)
                .mode(mode.unwrap_or(0o666));
            let mut file = options.open(&partial)?;
            file.write_all(content)?;
            if let Some(mode) = mode {
                file.set_permissions(Permissions::from_mode(mode))?;
            }
            file.sync_all()?;
            fs::rename(&partial, &path)
        };
        write().map_err(|error| {
            let _ = fs::remove_file(&partial);
            Error::io("write", name, error)
        })
    }
}

impl Drop for Writer<'_> {
    fn drop(&mut self) {
        // A child that another thread is starting shares the descriptor, and would keep the lock.
        let _ = self.lock.unlock();
    }
}

/// A stop before a chosen write, which leaves the folder as a kill would.
#[cfg(test)]
pub(crate) mod interruption {
    use std::cell::Cell;

    use crate::error::Error;

    thread_local!(static LEFT: Cell<Option<usize>> = const { Cell::new(None) });

    pub(crate) fn after<T>(writes: usize, run: impl FnOnce() -> T) -> T {
        LEFT.set(Some(writes));
        let result = run();
        LEFT.set(None);
        result
    }

    pub(super) fn count() -> Result<(), Error> {
        match LEFT.get() {
            Some(0) => return Err(Error::Refused("interrupted".to_owned())),
            left => LEFT.set(left.map(|left| left - 1)),
        }
        Ok(())
    }
}
