//! `BOO` rules: helmfiles that bootstrap a cluster before Flux runs.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use crate::finding::{Finding, Severity};
use crate::graph::Graph;
use crate::kustomize::{self, Object};
use crate::load::Repository;
use crate::rules::helm::chart;
use crate::rules::{Rule, Whole};
use crate::source::Location;
use crate::yaml::Node;

/// A chart whose version changes as soon as Flux runs.
pub static BOO001: Rule = Rule {
    id: "BOO001",
    title: "the versions in the helmfile are those of the HelmReleases",
    severity: Severity::Info,
    consequence: "Flux upgrades or downgrades the chart, such as the network plugin, while the cluster starts",
    fix: "write the version of the HelmRelease",
    page: include_str!("pages/BOO001.md"),
};

/// A release that needs a missing release, or itself.
pub static BOO002: Rule = Rule {
    id: "BOO002",
    title: "what a release of the helmfile needs exists",
    severity: Severity::Error,
    consequence: "the cluster cannot be started",
    fix: "correct the name or the path",
    page: include_str!("pages/BOO002.md"),
};

/// Checks the rules of this module.
pub fn check(whole: &Whole<'_>) -> Vec<Finding> {
    let clusters = whole.clusters;
    let mut findings = Vec::new();
    for (owner, releases) in releases(whole) {
        let started = clusters.iter().enumerate();
        let started = started.filter(|(number, _)| owner.is_none_or(|owner| owner == *number));
        for (_, graph) in started {
            let mut of_flux = ByName::new();
            for release in graph.helm_releases() {
                of_flux.entry(release.name()).or_default().push(release);
            }
            let releases = releases.iter();
            findings.extend(
                releases.filter_map(|(_, release)| other_version(graph, &of_flux, release)),
            );
        }
        findings.extend(unfit(whole.repository, &releases));
    }
    findings
}

/// HelmReleases by name.
type ByName<'a> = HashMap<&'a str, Vec<&'a Object>>;

/// The folder of a helmfile, and one of its releases.
type Release<'a> = (&'a str, &'a Node);

/// The releases of all helmfiles, by the number of the cluster that they bootstrap; without a number, those for all
/// clusters.
fn releases<'a>(whole: &Whole<'a>) -> BTreeMap<Option<usize>, Vec<Release<'a>>> {
    let mut releases: BTreeMap<_, Vec<Release<'a>>> = BTreeMap::new();
    for (path, list) in helmfiles(whole.repository) {
        let folder = path.rsplit_once('/').map_or(".", |(folder, _)| folder);
        let of_cluster = releases.entry(whole.clusters.owner(path)).or_default();
        of_cluster.extend(list.iter().map(|release| (folder, release)));
    }
    releases
}

/// The path of each helmfile, and its releases.
pub fn helmfiles(repository: &Repository) -> impl Iterator<Item = (&str, &[Node])> {
    repository.documents.iter().filter_map(|document| {
        let path = repository.sources.get(document.file).path.as_str();
        let is_helmfile = path.contains("helmfile") || path.contains("bootstrap");
        let list = document.root.get("releases").filter(|_| is_helmfile)?;
        Some((path, list.items()))
    })
}

/// Releases that need missing releases, or each other.
fn unfit(repository: &Repository, releases: &[Release<'_>]) -> Vec<Finding> {
    let known = releases.iter().map(|(_, node)| (name(node), *node));
    let known: BTreeMap<String, &Node> = known.collect();
    let mut findings = Vec::new();
    for (folder, release) in releases {
        findings.extend(absent(&known, release));
        findings.extend(values(repository, folder, release));
    }
    findings.extend(circle(&known));
    findings
}

/// The name of a release in `needs`: with its namespace, if it has one.
fn name(release: &Node) -> String {
    let name = release.text_of("name").unwrap_or_default();
    match release.text_of("namespace") {
        Some(namespace) => format!("{namespace}/{name}"),
        None => name.to_owned(),
    }
}

fn needs(release: &Node) -> &[Node] {
    release.get("needs").map_or(&[][..], Node::items)
}

/// True if a HelmRelease that Flux takes over from the helmfile has another version.
fn other_version(graph: &Graph, of_flux: &ByName<'_>, release: &Node) -> Option<Finding> {
    let written = release.get("version")?;
    let namespace = release.text_of("namespace");
    let mut named = of_flux.get(release.text_of("name")?)?.iter();
    let other = named.find(|other| namespace.is_none_or(|it| it == other.namespace()))?;
    let version = chart::version_of(graph, other)?.scalar_text()?;
    let here = written.scalar_text()?;
    let is_other = here.trim_start_matches('v') != version.trim_start_matches('v');
    let message = format!(
        "the helmfile has version {here}, and {} has {version}",
        other.display_name()
    );
    let is_plain = !version.contains(['*', '>', '<', '~', '^', '$']) && !here.contains("{{");
    (is_other && is_plain).then(|| Finding::new(&BOO001, written.at, message))
}

fn absent(known: &BTreeMap<String, &Node>, release: &Node) -> Vec<Finding> {
    let missing = needs(release).iter().filter_map(|need| {
        let text = need.text().filter(|text| !text.contains("{{"))?;
        // A kube context may precede the namespace; a name alone matches in all namespaces.
        let is_meant = |name: &String| {
            name == text
                || text.ends_with(&format!("/{name}"))
                || name.ends_with(&format!("/{text}"))
        };
        let message = format!("there is no release {text:?}");
        (!known.keys().any(is_meant)).then(|| Finding::new(&BOO002, need.at, message))
    });
    missing.collect()
}

/// The first cycle of releases that need each other.
fn circle(known: &BTreeMap<String, &Node>) -> Option<Finding> {
    let mut finished = BTreeSet::new();
    for start in known.keys() {
        let mut open: Vec<(&str, usize)> = vec![(start, 0)];
        while let Some((name, next)) = open.pop() {
            let Some(need) = known.get(name).and_then(|release| needs(release).get(next)) else {
                finished.insert(name.to_owned());
                continue;
            };
            open.push((name, next + 1));
            let text = need.text().unwrap_or_default();
            if open.iter().any(|(open, _)| *open == text) {
                return Some(in_a_circle(need.at, name, text));
            }
            if known.contains_key(text) && !finished.contains(text) {
                open.push((text, 0));
            }
        }
    }
    None
}

fn in_a_circle(at: Location, from: &str, to: &str) -> Finding {
    let message = format!("{from} needs {to}, which waits for {from}");
    Finding::new(&BOO002, at, message).fix("remove one of the two")
}

fn values(repository: &Repository, folder: &str, release: &Node) -> Vec<Finding> {
    let entries = release.get("values").map_or(&[][..], Node::items);
    let handler = release.text_of("missingFileHandler");
    let is_needed = handler.is_none_or(|it| it == "Error");
    let missing = entries.iter().filter_map(|entry| {
        let path = entry
            .text()
            .filter(|it| is_needed && !it.contains("://") && !it.contains('*'))?;
        let (folder, rest) = match path.rsplit_once("}}") {
            // A template for the root of the repository.
            Some((template, rest)) if template.contains("ROOT") => {
                (".", rest.trim_start_matches('/'))
            }
            Some(_) => return None,
            None => (folder, path),
        };
        let target = kustomize::join(folder, rest);
        let exists = target.as_ref().is_some_and(|it| repository.exists(it));
        let message = format!("the file {rest} with values does not exist");
        let finding = Finding::new(&BOO002, entry.at, message);
        (!exists).then(|| kustomize::unless_ignored(repository, target.as_deref(), finding))
    });
    missing.collect()
}
