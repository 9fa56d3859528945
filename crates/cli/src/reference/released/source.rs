//! The names that only the source code lists. Reading them relies on the layout of rustfmt.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use nico_testbed::manual::ROOT;
use regex::Regex;

type Pattern = LazyLock<Regex>;

static CONSTANT: Pattern = Pattern::new(|| pattern(r#"const (\w+): &str =\s+"([^"\s]+)";"#));
static KEY: Pattern = Pattern::new(|| pattern(r"^(?:nico|nio)\.homystack\.com/[A-Za-z-]+$"));
static ROUTE: Pattern = Pattern::new(|| pattern(r#"\.route\(\s*"([^"]+)""#));
static VARIABLE: Pattern = Pattern::new(|| pattern(r#"(?:\w\(|&str = )"((?:NICO|NIO)_\w+)""#));

fn pattern(text: &str) -> Regex {
    Regex::new(text).unwrap()
}

fn matches<'a>(pattern: &'a Regex, text: &'a str) -> impl Iterator<Item = &'a str> {
    pattern.captures_iter(text).map(|it| it.extract::<1>().1[0])
}

/// Returns the keys of labels and annotations, the finalizers, condition types and routes, and the environment variables
/// without a flag.
pub(super) fn names() -> BTreeSet<String> {
    let crates = Path::new(ROOT).join("crates");
    let mut names = BTreeSet::new();
    for file in files(&crates) {
        let path = file.strip_prefix(&crates).unwrap().to_str().unwrap();
        if let Some((directory, module)) = path.split_once("/src/") {
            names.extend(names_in(
                directory,
                module,
                &fs::read_to_string(&file).unwrap(),
            ));
        }
    }
    names
}

/// Lists the Rust files, except those of tests: a name that only a test still has is lost.
fn files(path: &Path) -> Vec<PathBuf> {
    let stem = path.file_stem().unwrap().to_str().unwrap();
    if stem.ends_with("_tests")
        || ["fixtures", "released", "simulator", "target", "tests"].contains(&stem)
    {
        return Vec::new();
    }
    match fs::read_dir(path) {
        Ok(entries) => entries.flat_map(|it| files(&it.unwrap().path())).collect(),
        Err(_) => Vec::from_iter(
            path.extension()
                .filter(|it| *it == "rs")
                .map(|_| path.into()),
        ),
    }
}

fn names_in(directory: &str, module: &str, text: &str) -> Vec<String> {
    let text = text.split("\nmod tests {").next().unwrap();
    let package = directory.rsplit('/').next().unwrap();
    let mut names = Vec::new();
    if directory.starts_with("dev/") {
        return names;
    }
    names.extend(matches(&ROUTE, text).map(|path| format!("route {path}")));
    names.extend(matches(&VARIABLE, text).map(|name| format!("variable {name}")));
    for (_, [name, value]) in CONSTANT.captures_iter(text).map(|it| it.extract()) {
        let is_spelled_out = name.replace('_', "") == value.to_uppercase();
        if KEY.is_match(value) && name.ends_with("FINALIZER") {
            names.push(format!("finalizer {value}"));
        } else if KEY.is_match(value) {
            names.push(format!("metadata {value}"));
        } else if value.starts_with("/nico/") || value.starts_with("/ui/") {
            names.push(format!("route {value}"));
        } else if package == "api" && is_spelled_out && value.starts_with(char::is_uppercase) {
            let resource = module.split(['/', '.']).next().unwrap();
            names.push(format!("condition {resource} {value}"));
        }
    }
    names
}
