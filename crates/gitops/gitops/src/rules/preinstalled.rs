//! Charts, definitions and objects that a bootstrap installs before Flux runs.

use std::collections::BTreeSet;

use crate::graph::folders_above;
use crate::kustomize::Object;
use crate::load::Repository;

use super::Context;
use super::bootstrap::helmfiles;

/// The ends of the names of scripts, task files and templates.
const TEXTS: [&str; 6] = [".sh", ".just", "justfile", ".gotmpl", ".yaml", ".yml"];

/// The charts with definitions that TrueCharts' ClusterTool installs before Flux.
const OF_CLUSTERTOOL: [&str; 9] = [
    "cert-manager",
    "cilium",
    "cloudnative-pg",
    "longhorn",
    "metallb",
    "node-feature-discovery",
    "prometheus-operator",
    "snapshot-controller",
    "volsync",
];

pub(super) fn is_of_bootstrap(path: &str) -> bool {
    let path = path.to_ascii_lowercase();
    ["bootstrap", "helmfile", "talos"]
        .iter()
        .any(|word| path.contains(word))
}

/// The objects of a kind that are applied by hand from the files of a bootstrap.
pub(super) fn objects<'a>(
    context: &Context<'a>,
    kind: &'a str,
) -> impl Iterator<Item = &'a Object> {
    let repository = context.repository;
    let rest = context.graph.rest.iter();
    rest.filter(move |object| {
        object.kind() == kind && is_of_bootstrap(repository.path(object.node.at.file))
    })
}

/// The charts of helmfiles, or the names of their releases where a template has the chart; and the parts of the URLs
/// of manifests in the files of a bootstrap, one of which is the name of a project.
pub(super) fn names(repository: &Repository) -> BTreeSet<String> {
    let releases = helmfiles(repository).flat_map(|(_, releases)| releases);
    let charts = releases.filter_map(|release| {
        let chart = release
            .text_of("chart")
            .filter(|chart| !chart.contains("{{"));
        chart.or(release.text_of("name"))?.rsplit('/').next()
    });
    let mut names: BTreeSet<String> = charts.map(str::to_owned).collect();
    let mut sources = repository.sources.iter();
    if sources.any(|(_, file)| file.path.ends_with("/clusterenv.yaml")) {
        names.extend(OF_CLUSTERTOOL.map(str::to_owned));
    }
    for path in files(repository) {
        let bytes = repository.bytes(&path).unwrap_or_default();
        let text = String::from_utf8_lossy(&bytes);
        for line in text.lines().filter_map(|line| line.split('#').next()) {
            let words = line.split([' ', '\t', '"', '\'']);
            let is_chart = path.ends_with(".gotmpl") && line.contains("chart: ");
            let urls = words.filter(|word| is_chart || is_manifest(word));
            names.extend(urls.flat_map(|url| url.split('/')).map(str::to_owned));
        }
    }
    names
}

fn is_manifest(word: &str) -> bool {
    word.contains("https://")
        && [".yaml", ".yml", "?ref=", "/crd"]
            .iter()
            .any(|part| word.contains(part))
}

fn files(repository: &Repository) -> BTreeSet<String> {
    let loaded = || {
        repository
            .sources
            .iter()
            .map(|(_, file)| file.path.as_str())
    };
    let folders = loaded()
        .flat_map(folders_above)
        .filter(|folder| folder.ends_with("/bootstrap"));
    let folders: BTreeSet<&str> = folders.chain(["bootstrap", "scripts"]).collect();
    let others = folders
        .into_iter()
        .flat_map(|folder| repository.files_below(folder));
    let all = loaded().map(str::to_owned).chain(others);
    all.filter(|path| is_of_bootstrap(path) && TEXTS.iter().any(|end| path.ends_with(end)))
        .collect()
}
