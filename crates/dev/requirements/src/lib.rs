//! Finds the binaries that a test needs, and skips the test without them.
//!
//! Rust's test runners count a test that returns early as passed. A test can therefore be skipped only under
//! `scripts/run-tests`, which corrects the count. Anywhere else it fails.

use std::env;
use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};

/// Reports the running test as skipped, with the reason.
///
/// # Panics
/// When `NICO_REQUIRE_ALL=1` forbids to skip, or no script counts the skipped tests.
pub fn skip(why: &str) {
    let required = env::var_os("NICO_REQUIRE_ALL").is_some_and(|value| value == "1");
    assert!(!required, "NICO_REQUIRE_ALL=1, but: {why}");
    skip_unpackaged(why);
}

/// Like [`skip`], but also with `NICO_REQUIRE_ALL=1`. Only for what `scripts/test` cannot install.
///
/// # Panics
/// When no script counts the skipped tests.
pub(crate) fn skip_unpackaged(why: &str) {
    let Some(path) = env::var_os("NICO_SKIPPED") else {
        panic!(
            "this test cannot run: {why}; ./scripts/test installs what it can, and lists what it skips"
        );
    };
    let test = env::var("NEXTEST_TEST_NAME")
        .unwrap_or_else(|_| std::thread::current().name().unwrap_or("?").to_owned());
    let line = format!("{test}\t{}\n", why.replace('\n', " "));
    let file = File::options().append(true).open(path);
    let written = file.and_then(|mut file| file.write_all(line.as_bytes()));
    written.expect("NICO_SKIPPED names a writable file");
}

/// Finds third-party test data in `../shared`, beside the repository. Without it, reports the test as skipped.
///
/// # Panics
/// As [`skip_unpackaged`].
pub fn shared_or_skip(path: &str) -> Option<PathBuf> {
    let found = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../../../../shared")
        .join(path);
    if !found.exists() {
        skip_unpackaged(&format!("needs ../shared/{path}"));
        return None;
    }
    Some(found)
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
