//! Finds the binaries that a test needs, and skips the test without them.

use std::env;
use std::fs::File;
use std::io::Write;
use std::path::PathBuf;

/// Says that a test is skipped, and why.
///
/// # Panics
/// When `NICO_REQUIRE_ALL=1` forbids to skip.
pub fn skip(why: &str) {
    let required = env::var_os("NICO_REQUIRE_ALL").is_some_and(|value| value == "1");
    assert!(!required, "NICO_REQUIRE_ALL=1, but: {why}");
    skip_unpackaged(why);
}

/// Says that a test is skipped, and why, also when nothing else may be: what it needs cannot be installed from
/// Debian's packages.
///
/// # Panics
/// When `NICO_SKIPPED` names a file that the reason cannot be appended to. `scripts/check` reports that file.
#[expect(
    clippy::print_stderr,
    reason = "where test runners look for what a test says"
)]
pub fn skip_unpackaged(why: &str) {
    eprintln!("SKIPPED, nothing was tested: {why}");
    if let Some(path) = env::var_os("NICO_SKIPPED") {
        let file = File::options().append(true).open(path);
        let written = file.and_then(|mut file| file.write_all(format!("{why}\n").as_bytes()));
        written.expect("NICO_SKIPPED names a writable file");
    }
}

/// The directories of the `PATH`. Users other than root often have no `/usr/sbin` in theirs.
pub fn directories() -> Vec<PathBuf> {
    let path = env::var_os("PATH").unwrap_or_default();
    env::split_paths(&path)
        .chain(["/usr/sbin".into(), "/sbin".into()])
        .collect()
}

/// Where a program is.
pub fn find(program: &str) -> Option<PathBuf> {
    directories()
        .into_iter()
        .map(|directory| directory.join(program))
        .find(|candidate| candidate.is_file())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn programs_of_sbin_are_found_without_it_in_the_path() {
        assert!(find("mount").is_some());
        assert!(find("no-such-program").is_none());
    }
}
