//! Checks the tables of the migration guide for users of onedr0p/cluster-template.
//!
//! `src/help/tests.rs` checks that the `nico` commands on this and every other page parse.

use std::collections::BTreeSet;
use std::fs;

use nico_testbed::manual::{self, ROOT};

const PAGE: &str = "docs/talos/from-cluster-template.md";

fn read(path: &str) -> String {
    fs::read_to_string(format!("{ROOT}/{path}")).unwrap()
}

/// The tasks, without their arguments, and the helper scripts that a Markdown text mentions.
fn tasks_and_scripts(markdown: &str) -> BTreeSet<String> {
    let lines = manual::parse("", markdown).into_iter();
    let tasks = lines.flat_map(|code| code.calls("task"));
    let tasks = tasks.filter_map(|words| words.get(1).cloned());
    let scripts = markdown.split([' ', '\n', '*', '`', '/']);
    let scripts = scripts.filter(|word| word.ends_with(".ts") || word.ends_with(".sh"));
    tasks.chain(scripts.map(str::to_owned)).collect()
}

/// Uses the guide of wcygan/anton, a real repository created from the template.
#[test]
fn every_task_and_script_of_a_real_repository_has_an_equivalent() {
    let Some(guide) = nico_requirements::shared_or_skip("brief/anton-guide.md") else {
        return;
    };
    let guide = fs::read_to_string(guide).unwrap();
    let mut covered = BTreeSet::new();
    for row in read(PAGE).lines().filter_map(|it| it.strip_prefix("| ")) {
        let (before, after) = row.rsplit_once(" | ").unwrap_or_default();
        if after.contains("`nico ") || after.contains("Keep using") {
            covered.extend(tasks_and_scripts(before));
        }
    }
    let used = tasks_and_scripts(&guide);
    assert!(used.len() > 12, "{used:#?}");
    let missing = Vec::from_iter(used.difference(&covered));
    assert!(missing.is_empty(), "{PAGE} lacks {missing:#?}");
}

#[test]
fn every_rule_and_detector_in_the_table_of_problems_exists() {
    let page = read(PAGE);
    let rows = page.lines().skip_while(|it| !it.starts_with("| Problem |"));
    let rows = Vec::from_iter(rows.skip(2).take_while(|it| it.starts_with('|')));
    assert!(!rows.is_empty(), "{PAGE} has no table of problems");
    let rules = read("docs/reference/rules.md");
    let detectors = read("docs/reference/detectors.md");
    for row in rows {
        let cells = Vec::from_iter(row.split('|'));
        for rule in cells[2].split([',', ' ']).filter(|it| !it.is_empty()) {
            assert!(rules.contains(rule), "unknown rule {rule}");
        }
        for detector in cells[3].split('`').skip(1).step_by(2) {
            let is_known = detectors.contains(&format!("`{detector}`"));
            assert!(is_known, "unknown detector {detector}");
        }
    }
}
