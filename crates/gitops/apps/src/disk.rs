//! The files of a plan, written all or not at all.
//!
//! The plan goes into a journal first, which is removed after the last file. A run that finds one completes it.

use std::fs::{self, File, TryLockError};
use std::io::{self, ErrorKind};
use std::path::{Component, Path, PathBuf};

use nico_files::{PARTIAL, Prepared, Readers};

use crate::draft::Change;
use crate::error::Error;
use crate::plan::Plan;

/// The plan that is being written, in the repository's root.
pub const JOURNAL: &str = ".nico-app-new.journal";

/// The root of a repository, locked against another run.
#[derive(Debug)]
pub struct Folder {
    root: PathBuf,
    _lock: File,
}

fn failed(verb: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Error {
    let path = path.to_owned();
    move |source| Error::Disk { verb, path, source }
}

impl Folder {
    /// Waits until no other run has the repository.
    pub fn lock(root: &Path) -> Result<Self, Error> {
        let lock = File::open(root).map_err(failed("open", root))?;
        // Some network file systems lock no folders. No file is replaced unseen there either.
        if matches!(lock.try_lock(), Err(TryLockError::WouldBlock)) {
            lock.lock().map_err(failed("lock", root))?;
        }
        Ok(Self {
            root: root.to_owned(),
            _lock: lock,
        })
    }

    /// The plan of a run that was killed.
    pub fn unfinished(&self) -> Result<Option<Plan>, Error> {
        let path = self.root.join(JOURNAL);
        let parse = |bytes: Vec<u8>| {
            serde_json::from_slice(&bytes).map_err(|_| io::Error::other("it is corrupt; remove it"))
        };
        let plan = read(&path).and_then(|bytes| bytes.map(parse).transpose());
        plan.map_err(failed("read", &path))
    }

    /// Writes the files that are not as the plan has them. After an error, all of the plan is taken back.
    pub fn write(&self, plan: &Plan) -> Result<(), Error> {
        for change in &plan.changes {
            self.check_way(&change.path)?;
        }
        let journal = self.root.join(JOURNAL);
        let bytes = serde_json::to_vec(plan).map_err(io::Error::other);
        let begun = bytes.and_then(|bytes| put(&journal, &bytes, true));
        begun.map_err(failed("write", &journal))?;
        let mut folders = Vec::new();
        let result = plan.changes.iter().try_for_each(|change| {
            let path = self.root.join(&change.path);
            apply(&path, change, &mut folders).map_err(failed("write", &path))
        });
        if result.is_err() {
            for change in plan.changes.iter().rev() {
                let path = self.root.join(&change.path);
                revert(&path, change).map_err(failed("revert", &path))?;
            }
            for folder in folders.iter().rev() {
                // One into which somebody else has put a file stays.
                fs::remove_dir(folder).ok();
            }
        }
        fs::remove_file(&journal).map_err(failed("remove", &journal))?;
        result
    }

    /// Refuses a path that leaves the repository, or leads through a link.
    fn check_way(&self, path: &str) -> Result<(), Error> {
        let mut way = self.root.clone();
        for part in Path::new(path).components() {
            way.push(part);
            let is_inside =
                matches!(part, Component::Normal(name) if !name.eq_ignore_ascii_case(".git"));
            if !is_inside || way.is_symlink() {
                let why = io::Error::other("it is a symbolic link, or outside the repository");
                return Err(failed("write to", &way)(why));
            }
        }
        Ok(())
    }
}

fn read(path: &Path) -> io::Result<Option<Vec<u8>>> {
    match fs::read(path) {
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
            Ok(None)
        }
        other => other.map(Some),
    }
}

/// Makes one change, and adds the folders that it has made to `folders`.
fn apply(path: &Path, change: &Change, folders: &mut Vec<PathBuf>) -> io::Result<()> {
    let now = read(path)?;
    if now.as_ref() == Some(&change.after) {
        return Ok(());
    }
    if now != change.before {
        return Err(io::Error::other(
            "it was modified in the meantime; run the command again",
        ));
    }
    let missing: Vec<_> = path
        .ancestors()
        .skip(1)
        .take_while(|it| !it.exists())
        .collect();
    for folder in missing.into_iter().rev() {
        fs::create_dir(folder)?;
        folders.push(folder.to_owned());
    }
    put(path, &change.after, change.before.is_some())
}

fn revert(path: &Path, change: &Change) -> io::Result<()> {
    if read(path).ok().flatten().as_ref() != Some(&change.after) {
        return Ok(());
    }
    match &change.before {
        Some(before) => put(path, before, true),
        None => fs::remove_file(path),
    }
}

/// Writes a file whole. One that is replaced keeps its mode.
fn put(path: &Path, content: &[u8], may_replace: bool) -> io::Result<()> {
    // A killed run may have left one.
    for entry in fs::read_dir(path.parent().unwrap_or(path))?.flatten() {
        if entry.file_name().to_string_lossy().starts_with(PARTIAL) {
            fs::remove_file(entry.path())?;
        }
    }
    let prepared = Prepared::new(path, content, Readers::Same)?;
    if may_replace {
        prepared.replace()
    } else {
        prepared.create()
    }
}

#[cfg(test)]
mod tests {
    use std::fs::Permissions;
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    fn plan(changes: &[(&str, Option<&str>)]) -> Plan {
        let change = |(path, before): &(&str, Option<&str>)| Change {
            path: (*path).to_owned(),
            before: before.map(Into::into),
            after: "new".into(),
        };
        Plan {
            app: "a/b".to_owned(),
            changes: changes.iter().map(change).collect(),
            notes: Vec::new(),
            values: serde_json::Value::Null,
        }
    }

    fn listing(folder: &Path) -> Vec<String> {
        let mut all = Vec::new();
        for path in fs::read_dir(folder).unwrap().map(|it| it.unwrap().path()) {
            let content = fs::read_to_string(&path).unwrap_or_else(|_| listing(&path).join(" "));
            all.push(format!(
                "{}({content})",
                path.file_name().unwrap().display()
            ));
        }
        all.sort();
        all
    }

    #[test]
    fn after_a_failure_files_and_folders_are_as_they_were() {
        for last in [
            ("z", Some("other")),
            ("z", None),
            ("z/below", None),
            ("../out", None),
        ] {
            let root = tempfile::tempdir().unwrap();
            fs::write(root.path().join("list"), "old").unwrap();
            fs::write(root.path().join("z"), "theirs").unwrap();
            let plan = plan(&[("a/b/c", None), ("list", Some("old")), last]);
            Folder::lock(root.path()).unwrap().write(&plan).unwrap_err();
            assert_eq!(listing(root.path()), ["list(old)", "z(theirs)"], "{last:?}");
        }
    }

    #[test]
    fn a_run_that_is_killed_after_any_file_is_completed() {
        let plan = plan(&[("a/b", None), ("a/c", None), ("list", Some("old"))]);
        for written in 0..=plan.changes.len() {
            let root = tempfile::tempdir().unwrap();
            let at = |path: &str| root.path().join(path);
            fs::write(at("list"), "old").unwrap();
            fs::set_permissions(at("list"), Permissions::from_mode(0o640)).unwrap();
            fs::write(at(JOURNAL), serde_json::to_vec(&plan).unwrap()).unwrap();
            for change in &plan.changes[..written] {
                apply(&at(&change.path), change, &mut Vec::new()).unwrap();
            }
            if let Some(next) = plan.changes.get(written).map(|it| at(&it.path)) {
                fs::create_dir_all(next.parent().unwrap()).unwrap();
                fs::write(next.with_file_name(PARTIAL), "ne").unwrap();
            }
            let folder = Folder::lock(root.path()).unwrap();
            folder
                .write(&folder.unfinished().unwrap().unwrap())
                .unwrap();
            assert_eq!(listing(root.path()), ["a(b(new) c(new))", "list(new)"]);
            assert_eq!(
                fs::metadata(at("list")).unwrap().permissions().mode() & 0o777,
                0o640
            );
        }
    }
}
