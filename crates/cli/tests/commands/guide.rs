//! The page for users of onedr0p/cluster-template, against the guide of such a repository.
//!
//! That its lines with `nico` parse is tested with those of all pages, in `src/help/tests.rs`.

use std::collections::BTreeSet;
use std::fs;

use nico_sandbox::tools;
use nico_testbed::manual::{self, ROOT};

const PAGE: &str = "docs/talos/from-cluster-template.md";
const PROGRAMS: [&str; 6] = ["task", "flux", "kubectl", "helm", "talosctl", "sops"];

/// A line without its comment, and with one sign for `<name>`, `{name}`, `NAME` and addresses.
fn normal(line: &str) -> String {
    let line = line.split(" #").next().unwrap_or(line);
    let words = line.split_whitespace().map(|word| {
        let is_open = !word.starts_with('-') && word.contains(char::is_uppercase);
        match word.split_once('=') {
            Some(("IP", _)) => "IP=_",
            None if is_open || word.contains(['<', '{']) || word.ends_with("...") => "_",
            _ => word.trim_start_matches("./scripts/"),
        }
    });
    Vec::from_iter(words).join(" ")
}

/// The commands and the scripts that a text in Markdown names.
fn commands(markdown: &str) -> BTreeSet<String> {
    let is_script = |word: &&str| word.ends_with(".ts") || word.ends_with(".sh");
    let lines = manual::parse("", markdown).into_iter();
    let lines = lines.flat_map(|code| code.typed()).map(|it| normal(&it));
    let mut found = BTreeSet::from_iter(lines.filter(|line| {
        let (first, rest) = line.split_once(' ').unwrap_or_default();
        PROGRAMS.contains(&first) && !rest.is_empty() || is_script(&first)
    }));
    let scripts = markdown.split([' ', '\n', '*', '`', '/']).filter(is_script);
    found.extend(scripts.map(str::to_owned));
    found
}

#[test]
fn every_command_and_script_of_the_guide_has_a_row_with_an_answer() {
    let Ok(guide) = fs::read_to_string(format!("{ROOT}/../shared/brief/anton-guide.md")) else {
        return tools::skip_unpackaged("there is no ../shared with the guide of wcygan/anton");
    };
    let page = fs::read_to_string(format!("{ROOT}/{PAGE}")).unwrap();
    let mut answered = BTreeSet::new();
    for row in page.lines().filter_map(|line| line.strip_prefix("| ")) {
        let (theirs, ours) = row.rsplit_once(" | ").unwrap_or_default();
        if ours.contains("`nico ") || ours.contains(" stay") {
            answered.extend(commands(theirs));
        }
    }
    let asked = commands(&guide);
    assert!(asked.len() > 40, "{asked:#?}");
    let missing = Vec::from_iter(asked.difference(&answered));
    assert!(missing.is_empty(), "{PAGE} lacks {missing:#?}");
}
