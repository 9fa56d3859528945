//! Checks the import graph of the workspace: the operator does not depend on the crates under
//! `gitops`, `talos` and `tools` (the side tools), and no module that has its own directory is part
//! of an import cycle.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

/// Maps each top-level module of a crate to the modules that it imports from.
type Graph = BTreeMap<String, BTreeSet<String>>;

/// Files and directories that contain only tests.
const TESTS: &[&str] = &["conformance", "fixtures.rs", "properties.rs", "tests"];

/// Cycles that are allowed because the types are recursive: a schema node contains its compiled CEL
/// rules, which are evaluated on schema nodes.
const RECURSIVE: &[&str] = &["apiserver-schema/rules"];

/// The groups of crates that the operator must not depend on.
const SIDE_TOOLS: &[&str] = &["gitops", "talos", "tools"];

/// The directory of each crate, by its package name without `nico-`.
pub(crate) fn crates() -> BTreeMap<String, PathBuf> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let mut crates = BTreeMap::new();
    for group in directories(&root) {
        let directory = root.join(&group);
        if directory.join("Cargo.toml").exists() {
            crates.insert(group, directory);
            continue;
        }
        for name in directories(&directory) {
            crates.insert(name.clone(), directory.join(name));
        }
    }
    crates
}

#[test]
fn the_operator_does_not_depend_on_the_side_tools() {
    let crates = crates();
    let is_in = |name: &str, group: &str| crates[name].ends_with(Path::new(group).join(name));
    let graph: Graph = (crates.iter())
        .map(|(name, directory)| (name.clone(), dependencies(directory).into_iter().collect()))
        .collect();
    let side_tools_of = |name: &str| -> Vec<String> {
        let is_side_tool = |name: &String| SIDE_TOOLS.iter().any(|group| is_in(name, group));
        let dependencies = reachable(&graph, name).into_iter();
        dependencies.filter(is_side_tool).collect()
    };
    assert!(side_tools_of("cli").contains(&"gitops".to_owned()));
    assert!(is_in("clusters", "operator"));
    for name in crates.keys().filter(|name| is_in(name, "operator")) {
        let side_tools = side_tools_of(name);
        assert!(side_tools.is_empty(), "{name} depends on {side_tools:?}");
    }
}

/// Besides checking for cycles, this test writes the import graph to `target/tmp/imports.dot`, for
/// the diagram in docs/develop/architecture.md.
#[test]
fn no_import_cycle_includes_a_module_directory() {
    let mut cycles = Vec::new();
    let (mut of_crates, mut of_directories) = (String::new(), String::new());
    for (name, package) in crates() {
        let root = package.join("src");
        let (graph, directories) = (graph(&root), directories(&root));
        let mut edges = String::new();
        for directory in &directories {
            for reached in reachable(&graph, directory).intersection(&directories) {
                match reached == directory {
                    true => cycles.push(format!("{name}/{directory}")),
                    false => edges += &format!("{directory:?} -> {reached:?}\n"),
                }
            }
        }
        if !edges.is_empty() {
            of_directories += &digraph(&name, &edges);
        }
        for dependency in dependencies(&package) {
            of_crates += &format!("{name:?} -> {dependency:?}\n");
        }
    }
    let picture = Path::new(env!("CARGO_TARGET_TMPDIR")).join("imports.dot");
    fs::write(picture, digraph("crates", &of_crates) + &of_directories).expect("it can be written");
    assert_eq!(
        cycles, RECURSIVE,
        "these modules import from themselves through other modules"
    );
}

fn digraph(title: &str, edges: &str) -> String {
    let style = "fontname=sans; ranksep=0.25; node [shape=box, fontname=sans, height=0.3]";
    format!(
        "digraph {{ {style}\nsubgraph \"cluster {title}\" {{ label={title:?}; color=gray\n{edges}}} }}\n"
    )
}

/// The crates of the workspace that a crate needs outside its tests.
fn dependencies(package: &Path) -> Vec<String> {
    let manifest =
        fs::read_to_string(package.join("Cargo.toml")).expect("every crate has a manifest");
    let lines = manifest
        .lines()
        .skip_while(|line| *line != "[dependencies]")
        .skip(1);
    lines
        .take_while(|line| !line.starts_with('['))
        .filter_map(|line| line.strip_prefix("nico-")?.split(['.', ' ']).next())
        .map(str::to_owned)
        .collect()
}

fn directories(parent: &Path) -> BTreeSet<String> {
    let entries = fs::read_dir(parent)
        .expect("the directory is readable")
        .flatten();
    let directories = entries.filter(|entry| entry.path().is_dir());
    directories
        .map(|entry| entry.file_name().to_string_lossy().into_owned())
        .collect()
}

fn graph(root: &Path) -> Graph {
    let mut graph = Graph::new();
    for file in source_files(root) {
        let text = fs::read_to_string(&file).expect("the file is readable");
        let (own, imported) = imports(
            file.strip_prefix(root).expect("it is below the root"),
            &text,
        );
        graph.entry(own).or_default().extend(imported);
    }
    graph
}

fn reachable(graph: &Graph, from: &str) -> BTreeSet<String> {
    let (mut reached, mut next) = (BTreeSet::new(), vec![from]);
    while let Some(module) = next.pop() {
        for imported in graph.get(module).into_iter().flatten() {
            if reached.insert(imported.clone()) {
                next.push(imported);
            }
        }
    }
    reached
}

/// Returns the source files below a directory, except `lib.rs` and test files.
pub(crate) fn source_files(directory: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in fs::read_dir(directory).expect("the directory is readable") {
        let path = entry.expect("the directory is readable").path();
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        if TESTS.contains(&&*name) {
            continue;
        }
        if path.is_dir() {
            files.extend(source_files(&path));
        } else if name.ends_with(".rs") && name != "lib.rs" && !name.ends_with("tests.rs") {
            files.push(path);
        }
    }
    files
}

/// Returns the top-level module that a file belongs to, and the other top-level modules that it
/// imports from. `path` is relative to `src`.
pub(crate) fn imports(path: &Path, text: &str) -> (String, BTreeSet<String>) {
    let modules = path.with_extension("");
    let mut modules: Vec<_> = modules.iter().map(|part| part.to_string_lossy()).collect();
    modules.pop_if(|last| last == "mod");
    let own = &*modules[0];
    let code = text
        .split("#[cfg(test)]\nmod tests {")
        .next()
        .unwrap_or_default();
    let code = code
        .lines()
        .filter(|line| !line.trim_start().starts_with("//"));
    let code = code.collect::<Vec<_>>().join("\n");
    // Repeating `super::` once per level of nesting also reaches the crate root.
    let prefixes = ["crate::".to_owned(), "super::".repeat(modules.len())];
    let paths = prefixes
        .iter()
        .flat_map(|prefix| code.split(prefix).skip(1));
    let imported = paths.flat_map(first_segments);
    let others = imported.filter(|module| *module != own);
    (own.to_owned(), others.map(str::to_owned).collect())
}

/// The first segment of a path, or of each path in a group such as `{yaml::{self, Node}, rules}`.
fn first_segments(path: &str) -> Vec<&str> {
    let Some(group) = path.strip_prefix('{') else {
        return vec![identifier(path)];
    };
    let mut segments = Vec::new();
    let mut depth = 0;
    for part in group.split_inclusive(['{', '}', ',']) {
        if depth == 0 {
            segments.push(identifier(part.trim_start()));
        }
        match part.chars().last() {
            Some('{') => depth += 1,
            Some('}') if depth == 0 => break,
            Some('}') => depth -= 1,
            _ => {}
        }
    }
    segments.retain(|segment| !segment.is_empty());
    segments
}

/// The identifier that a text begins with.
fn identifier(text: &str) -> &str {
    let is_part = |letter: char| letter.is_alphanumeric() || letter == '_';
    let end = text.find(|letter| !is_part(letter));
    &text[..end.unwrap_or(text.len())]
}
