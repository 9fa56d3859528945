//! `--write`: the pins that may move, and the files, each replaced as a whole.

use std::fs;
use std::io;
use std::path::Path;

use nico_files::{Prepared, Readers};
use nico_gitops::Repository;
use nico_gitops::Severity::{Error, Info, Warning};
use nico_gitops::rules::bootstrap::helmfiles;

use crate::edit::{self, Changed, Move};
use crate::finding::{Finding, Place, Topic};
use crate::pins::Pin;
use crate::report::Judged;

/// Nothing was written, unless the message says otherwise.
#[derive(Debug, thiserror::Error)]
pub enum WriteError {
    /// The edits would not have the intended effect.
    #[error(
        "nothing was written: the edits would give {0} a different version than intended; edit \
         its pin manually"
    )]
    Surprise(String),
    /// Somebody else has edited a file.
    #[error("nothing was written: {0} was modified in the meantime; run the command again")]
    Changed(String),
    /// A new file cannot be made.
    #[error("nothing was written: cannot create a temporary file next to {0}")]
    Prepare(String, #[source] io::Error),
    /// A new file cannot take the place of the old one.
    #[error("cannot replace {0}, and other files may already have been written; see `git status`")]
    Replace(String, #[source] io::Error),
}

/// A pin with a proposal: its index among all pins, its verdict, and its move or the reason for having none.
pub(crate) type Candidate<'a> = (usize, &'a mut Judged, Result<Move, String>);

/// Moves the pins that can move, and tells each verdict what became of it.
pub(crate) fn write(
    root: &Path,
    repository: &Repository,
    pins: &[Pin<'_>],
    mut candidates: Vec<Candidate<'_>>,
    despite_errors: bool,
) -> Result<(), WriteError> {
    for (_, judged, planned) in &mut candidates {
        if judged.count(Error) > 0 && !despite_errors && planned.is_ok() {
            *planned = Err("it has errors; fix them, or pass --force".to_owned());
        }
    }
    while let Some((number, why)) = conflict(pins, &candidates) {
        candidates[number].2 = Err(why);
    }
    let expected = pins.iter().enumerate().map(|(index, pin)| {
        (
            pin,
            move_of(&candidates, index)
                .map_or_else(|| pin.reference(), |planned| planned.reference.clone()),
        )
    });
    let edits = candidates
        .iter()
        .flat_map(|(.., planned)| planned.iter().flat_map(|planned| &planned.edits));
    let mut files = edit::apply(repository, edits.collect());
    // After a kill between two files, the next run finds a pin that stayed, but not a helmfile.
    files.sort_by_key(|file| !helmfiles(repository).any(|(path, _)| path == file.path));
    if let Some(release) = edit::surprise(repository, &files, &expected.collect::<Vec<_>>()) {
        return Err(WriteError::Surprise(release));
    }
    replace(root, &files)?;
    for (index, judged, planned) in candidates {
        match planned {
            Err(why) => judged.add(Finding::new(
                Warning,
                Topic::Write,
                format!("not written: {why}"),
            )),
            Ok(planned) => {
                judged.written = planned
                    .edits
                    .iter()
                    .map(|edit| Place::of(&repository.sources, edit.at))
                    .collect();
                judged.written.dedup();
                for by in pins[index]
                    .texts()
                    .filter_map(|written| written.spot.as_ref().ok()?.by.as_ref())
                {
                    judged.add(Finding::new(
                        Info,
                        Topic::Write,
                        format!(
                            "the version is pinned by {by}, so everything else that uses it is \
                             updated too"
                        ),
                    ));
                }
            }
        }
    }
    Ok(())
}

fn move_of<'a>(candidates: &'a [Candidate<'_>], index: usize) -> Option<&'a Move> {
    let (.., planned) = candidates.iter().find(|candidate| candidate.0 == index)?;
    planned.as_ref().ok()
}

/// A candidate whose text also pins another chart, which does not move with it.
fn conflict(pins: &[Pin<'_>], candidates: &[Candidate<'_>]) -> Option<(usize, String)> {
    candidates
        .iter()
        .enumerate()
        .find_map(|(number, (.., planned))| {
            let edits = &planned.as_ref().ok()?.edits;
            let (_, other) = pins.iter().enumerate().find(|(index, pin)| {
                let spots = || pin.texts().filter_map(|written| written.spot.as_ref().ok());
                let theirs = move_of(candidates, *index).map_or(&[][..], |planned| &planned.edits);
                edits
                    .iter()
                    .any(|edit| spots().any(|spot| spot.at == edit.at) && !theirs.contains(edit))
            })?;
            let other = other.releases.first()?.name();
            Some((
                number,
                format!(
                    "the same value also pins {other}, which is not being updated to that version"
                ),
            ))
        })
}

/// Writes all new files beside the old ones, and only then renames them. Permissions and links stay.
fn replace(root: &Path, files: &[Changed]) -> Result<(), WriteError> {
    let mut prepared = Vec::new();
    for file in files {
        let beside = prepare(&root.join(&file.path), file);
        let beside = beside.map_err(|error| WriteError::Prepare(file.path.clone(), error))?;
        prepared.push(beside.ok_or_else(|| WriteError::Changed(file.path.clone()))?);
    }
    for (file, new) in files.iter().zip(prepared) {
        new.replace()
            .map_err(|error| WriteError::Replace(file.path.clone(), error))?;
    }
    Ok(())
}

/// The new file; none if the old one is no longer what was read.
fn prepare(path: &Path, file: &Changed) -> io::Result<Option<Prepared>> {
    let is_as_read = fs::read(path)? == file.before;
    is_as_read
        .then(|| Prepared::new(path, &file.after, Readers::Same))
        .transpose()
}
