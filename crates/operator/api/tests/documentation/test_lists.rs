//! Compares the tests of the workspace with the three lists that keep CI complete and short: the test of each guide,
//! the ignored tests, and the budgets.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../..");

/// The number of tests that CI may omit only because they are slow. Lower it with each one that returns; the goal is 40.
const MAX_IGNORED_FOR_TIME: usize = 75;

/// The limit for the sum of all budgets.
const MAX_BUDGET_SECONDS: u32 = 6750;

/// The directories under `docs` in which every page needs a test.
const GUIDES: [&str; 5] = ["getting-started", "gitops", "guide", "mesh", "talos"];

/// A test function.
#[derive(Debug, PartialEq)]
struct Test {
    /// The file, relative to the repository.
    file: String,
    name: String,
    is_ignored: bool,
}

fn read(path: &str) -> String {
    fs::read_to_string(Path::new(ROOT).join(path)).expect("the file is readable")
}

/// Returns the files below a directory that have this ending, relative to the repository.
fn files(directory: &str, ending: &str) -> Vec<String> {
    let entries = fs::read_dir(Path::new(ROOT).join(directory)).expect("the directory is readable");
    let mut found = Vec::new();
    for entry in entries.flatten() {
        let path = format!("{directory}/{}", entry.file_name().to_string_lossy());
        if entry.path().is_dir() && entry.file_name() != "target" {
            found.extend(files(&path, ending));
        } else if path.ends_with(ending) {
            found.push(path);
        }
    }
    found
}

fn tests_in(file: &str, source: &str) -> Vec<Test> {
    let (mut tests, mut is_test, mut is_ignored) = (Vec::new(), false, false);
    for line in source.lines().map(str::trim) {
        if let Some(attribute) = line.strip_prefix("#[") {
            is_test |= attribute.starts_with("test]") || attribute.starts_with("tokio::test");
            is_ignored |= attribute.starts_with("ignore")
                || (attribute.starts_with("cfg_attr") && attribute.contains(" ignore"));
        } else if let Some(signature) = line.trim_start_matches("async ").strip_prefix("fn ") {
            if is_test {
                tests.push(Test {
                    file: file.to_owned(),
                    name: signature.split('(').next().unwrap_or_default().to_owned(),
                    is_ignored,
                });
            }
            (is_test, is_ignored) = (false, false);
        }
    }
    tests
}

fn all_tests() -> Vec<Test> {
    let sources = ["bench", "crates", "e2e"].map(|directory| files(directory, ".rs"));
    let sources = sources.iter().flatten();
    sources
        .flat_map(|file| tests_in(file, &read(file)))
        .collect()
}

fn runs_in_ci(tests: &[Test], name: &str) -> bool {
    tests
        .iter()
        .any(|test| test.name == name && !test.is_ignored)
}

/// Returns the lines of a list without its comments.
fn entries(list: &str) -> impl Iterator<Item = &str> {
    list.lines()
        .filter(|line| !line.is_empty() && !line.starts_with('#'))
}

#[test]
fn tests_are_found_with_their_attributes_in_any_order() {
    let source = "#[test]\nfn runs() {}\nfn helper() {}\n#[ignore]\n#[tokio::test(start_paused = true)]\nasync fn slow() {}\n\
                  #[test]\n#[cfg_attr(unix, ignore = \"slow\")]\nfn hidden() {}";
    let found = tests_in("a.rs", source);
    let found = Vec::from_iter(found.iter().map(|test| (&*test.name, test.is_ignored)));
    assert_eq!(found, [("runs", false), ("slow", true), ("hidden", true)]);
}

#[test]
fn every_guide_has_a_test_that_ci_runs() {
    let (page, tests) = (read("docs/develop/testing.md"), all_tests());
    let (_, section) = page
        .split_once("## The test of each guide")
        .expect("the section exists");
    let section = section.split("\n## ").next().unwrap_or_default();
    let mut untested = BTreeSet::from_iter(
        GUIDES
            .iter()
            .flat_map(|name| files(&format!("docs/{name}"), ".md")),
    );
    for row in section
        .lines()
        .filter(|line| line.starts_with("| "))
        .skip(1)
    {
        let (subject, names) = row.rsplit_once(" | ").expect("a row has two cells");
        untested.retain(|guide| !subject.contains(&guide.replace("docs/", "(../")));
        let names = Vec::from_iter(names.split('`').skip(1).step_by(2));
        assert!(!names.is_empty(), "no test is named in: {row}");
        for name in names {
            assert!(runs_in_ci(&tests, name), "{name} is missing or ignored");
        }
    }
    assert!(
        untested.is_empty(),
        "testing.md names no test for {untested:?}"
    );
}

#[test]
fn every_ignored_test_is_listed_with_its_reason() {
    let (list, mut reason) = (read(".ci/ignored-tests"), None);
    let (mut listed, mut for_time) = (BTreeSet::new(), 0);
    for line in entries(&list) {
        match line.strip_prefix("    ") {
            None => reason = line.split_once(": "),
            Some(test) => {
                match reason {
                    Some(("time", _)) => for_time += 1,
                    Some(("software" | "sample", _)) => {}
                    _ => panic!("{test} needs a reason that begins with `time:` or `software:`"),
                }
                listed.insert(test.to_owned());
            }
        }
    }
    let ignored = all_tests().into_iter().filter(|test| test.is_ignored);
    let ignored = BTreeSet::from_iter(ignored.map(|test| format!("{} {}", test.file, test.name)));
    let (unlisted, stale) = (&ignored - &listed, &listed - &ignored);
    assert!(unlisted.is_empty(), ".ci/ignored-tests lacks {unlisted:#?}");
    assert!(
        stale.is_empty(),
        "these tests are gone, or run in CI: {stale:#?}"
    );
    assert!(
        for_time <= MAX_IGNORED_FOR_TIME,
        "{for_time} tests are ignored for their time; make one quicker, or advance the clock in it"
    );
}

#[test]
fn the_budgets_belong_to_tests_that_run_and_their_sum_is_within_the_limit() {
    let (list, tests, mut sum) = (read(".ci/test-budgets"), all_tests(), 0);
    for line in entries(&list) {
        let [seconds, _, path] = Vec::from_iter(line.split_whitespace())[..] else {
            panic!("expected seconds, an executable and a test: {line}");
        };
        let name = path.rsplit("::").next().unwrap_or_default();
        assert!(runs_in_ci(&tests, name), "{path} is missing or ignored");
        sum += seconds.parse::<u32>().expect("a budget is whole seconds");
    }
    assert!(
        sum <= MAX_BUDGET_SECONDS,
        "the budgets add up to {sum} s; make a test quicker before you add another"
    );
}
