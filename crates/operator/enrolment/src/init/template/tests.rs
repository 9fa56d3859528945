use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use similar::{ChangeTag, TextDiff};

use super::*;

const CRATE: &str = env!("CARGO_MANIFEST_DIR");

/// Reads `examples/flake`, except for the placeholder that `nico init` replaces.
fn example() -> Files {
    let root = Path::new(CRATE).join("../../../examples/flake");
    let (mut files, mut pending) = (Files::new(), vec![root.clone()]);
    while let Some(path) = pending.pop() {
        if path.is_dir() {
            pending.extend(path.read_dir().unwrap().map(|it| it.unwrap().path()));
        } else {
            let name = path.strip_prefix(&root).unwrap().display().to_string();
            files.insert(name, fs::read_to_string(path).unwrap());
        }
    }
    files.remove("authorized_keys");
    files
}

/// Returns the entry of `history.txt` that turns `old` into `new`.
fn entry(version: usize, old: &Files, new: &Files) -> String {
    let mut entry = format!("version {version}\n");
    let paths: BTreeSet<&String> = old.keys().chain(new.keys()).collect();
    for path in paths.into_iter().filter(|it| old.get(*it) != new.get(*it)) {
        entry += &format!("file {path}\n");
        let [old, new] = [old, new].map(|files| files.get(path).map_or("", String::as_str));
        let (mut line, mut is_positioned) = (1, false);
        for change in TextDiff::from_lines(old, new).iter_all_changes() {
            let is_changed = change.tag() != ChangeTag::Equal;
            if is_changed && !is_positioned {
                entry += &format!("@ {line}\n");
            }
            if is_changed {
                entry += &format!("{}{change}", change.tag());
            }
            is_positioned = is_changed;
            line += usize::from(change.tag() != ChangeTag::Delete);
        }
    }
    entry
}

#[test]
fn the_history_ends_with_the_example_flake() {
    let (recorded, example) = (VERSIONS.last().unwrap(), example());
    if *recorded == example {
        return;
    }
    let entry = entry(VERSIONS.len() + 1, recorded, &example);
    assert!(
        std::env::var_os("NICO_RECORD_FLAKE").is_some(),
        "examples/flake has changed:\n\n{entry}\nMake sure that installed machines still boot with this change and \
         that their files in hosts/ still evaluate. Then record it, so that `nico init` generates it:\n\n    \
         NICO_RECORD_FLAKE=1 cargo test -p nico-enrolment --lib the_history_ends\n"
    );
    let history = Path::new(CRATE).join("src/init/template/history.txt");
    fs::write(&history, fs::read_to_string(&history).unwrap() + &entry).unwrap();
}

#[test]
fn recorded_versions_are_replayed_exactly() {
    let mut versions = VERSIONS.clone();
    // Going back to the first version also removes files.
    versions.push(versions[0].clone());
    let (mut history, mut previous) = (String::new(), &Files::new());
    for (index, version) in versions.iter().enumerate() {
        history += &entry(index + 1, previous, version);
        previous = version;
    }
    assert_eq!(replay(&history), Ok(versions));
}

#[test]
fn an_edit_that_does_not_fit_the_previous_version_is_rejected() {
    let first = "version 1\nfile a\n@ 1\n+one\n";
    for (rest, line) in [
        ("version 3\n", 5),
        ("version 2\nfile a\n@ 1\n-two\n", 8),
        ("version 2\nfile a\n@ 3\n+two\n", 8),
    ] {
        assert_eq!(replay(&format!("{first}{rest}")), Err(line), "{rest}");
    }
}

#[test]
fn every_generated_file_names_its_path_and_version() {
    for (path, text) in current(&Distribution::default()) {
        let stamp = text.lines().last().and_then(read_stamp);
        assert_eq!(stamp, Some((path.as_str(), VERSIONS.len())));
    }
}
