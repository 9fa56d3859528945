//! Finds out which of a user's files were generated, and from which version. No I/O.
//!
//! A file's stamp answers both questions. Files from earlier releases and copies of `examples/flake` have no stamp, so
//! they are compared with every version.

use std::collections::{BTreeMap, HashSet};

use crate::init::template::{Files, read_stamp};

/// The percentage of a generated file's lines that a file without a stamp must still have, at the original path and at
/// another path.
const EDITED: usize = 33;
const RENAMED: usize = 70;

/// Without a stamp, this many files must be recognized. Any flake can have a disko layout that resembles ours.
const ENOUGH_FILES: usize = 3;

/// A file in the user's directory.
pub(super) struct UserFile<'a> {
    pub(super) path: &'a str,
    /// The content without the stamp, with a line feed after every line.
    pub(super) text: String,
    pub(super) stamp: Option<(&'a str, usize)>,
    pub(super) uses_crlf: bool,
    lines: HashSet<&'a str>,
}

impl<'a> UserFile<'a> {
    pub(super) fn new(path: &'a str, content: &'a str) -> Self {
        let lines = content.lines().filter(|line| read_stamp(line).is_none());
        Self {
            path,
            text: lines.flat_map(|line| [line, "\n"]).collect(),
            stamp: content.lines().find_map(read_stamp),
            uses_crlf: content.matches("\r\n").count() * 2 > content.matches('\n').count(),
            lines: content.lines().map(str::trim).collect(),
        }
    }

    /// Counts the lines of `generated` that this file has, and those that it lacks. Short lines occur in every file,
    /// so they are ignored.
    fn compare(&self, generated: &str) -> (usize, usize) {
        let lines = generated.lines().map(str::trim).filter(|it| it.len() > 12);
        let present = lines.clone().filter(|it| self.lines.contains(it)).count();
        (present, lines.count() - present)
    }

    fn percentage_of(&self, generated: &str) -> usize {
        let (present, absent) = self.compare(generated);
        present * 100 / (present + absent).max(1)
    }
}

/// A generated file as the user has it now.
pub(super) struct Origin<'a> {
    pub(super) file: &'a UserFile<'a>,
    /// The version that it was generated from or last upgraded to.
    pub(super) version: usize,
}

/// Generated files by their original path.
pub(super) type Origins<'a> = BTreeMap<&'a str, Origin<'a>>;

/// Returns the generated files among `files`, or nothing if the flake does not come from `nico init`.
pub(super) fn recognize<'a>(versions: &'a [Files], files: &'a [UserFile<'a>]) -> Origins<'a> {
    let mut stamped = Origins::new();
    for file in files {
        // If the original path still exists, a file with the same stamp is the user's own copy.
        if let Some((path, version)) = file.stamp
            && (path == file.path || files.iter().all(|other| other.path != path))
        {
            stamped.entry(path).or_insert(Origin { file, version });
        }
    }
    // The files were generated together, so the version that fits all of them is more reliable than the one that fits
    // a single edited file. In a tie, the oldest version wins, because it misses no change.
    let guesses = (1..=versions.len()).rev();
    let guesses = guesses.map(|version| assume(version, &versions[version - 1], files, &stamped));
    let mut origins = guesses
        .max_by_key(|(score, _)| *score)
        .unwrap_or_default()
        .1;
    for (path, origin) in &mut origins {
        let is_unedited = |version: &Files| version.get(*path) == Some(&origin.file.text);
        if !is_unedited(&versions[origin.version - 1])
            && let Some(index) = versions.iter().position(is_unedited)
        {
            origin.version = index + 1;
        }
    }
    if stamped.is_empty() && origins.len() < ENOUGH_FILES {
        origins.clear();
    }
    origins.extend(stamped);
    origins
}

/// Matches the files without a stamp with those of one version, and returns how well they fit.
fn assume<'a>(
    version: usize,
    generated: &'a Files,
    files: &'a [UserFile<'a>],
    stamped: &Origins<'_>,
) -> (isize, Origins<'a>) {
    let (mut score, mut origins) = (0_isize, Origins::new());
    for (path, text) in generated {
        let is_unassigned = |file: &&UserFile<'_>| {
            file.stamp.is_none()
                && !generated.contains_key(file.path)
                && origins.values().all(|it| it.file.path != file.path)
        };
        let file = match files.iter().find(|file| file.path == path) {
            _ if stamped.contains_key(path.as_str()) => None,
            Some(file) => Some(file).filter(|file| file.percentage_of(text) >= EDITED),
            None => (files.iter().filter(is_unassigned))
                .max_by_key(|file| file.percentage_of(text))
                .filter(|file| file.percentage_of(text) >= RENAMED),
        };
        if let Some(file) = file {
            let (present, absent) = file.compare(text);
            score += present.cast_signed() - absent.cast_signed();
            origins.insert(path, Origin { file, version });
        }
    }
    (score, origins)
}
