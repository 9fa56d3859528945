//! Values of a release that its chart does not read, and that are nearly the name of one that it has.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;
use std::sync::LazyLock;

use flate2::read::MultiGzDecoder;
use regex::Regex;

use crate::finding::Finding;
use crate::graph::Graph;
use crate::kustomize::Object;
use crate::load::{self, Repository};
use crate::parallel;
use crate::pattern::regex;
use crate::rules::helm::values::{self, HR008};
use crate::schema::validate::nearest;
use crate::source::FileId;
use crate::yaml::{Field, Node};

use super::Origin;
use super::helm::Helm;

/// The size of an unpacked chart that Helm accepts.
const MAX_BYTES: u64 = 100 << 20;

/// A chain of fields in a template, such as `.Values.a.b`, or a quoted word.
static MENTION: LazyLock<Regex> =
    LazyLock::new(|| regex(r#"(\.[A-Za-z_][A-Za-z0-9_]*)+|"[A-Za-z0-9_-]+""#));

/// The findings of HR008 for all releases whose chart is available.
pub(crate) fn misspelt_values(
    root: &Path,
    repository: &Repository,
    clusters: &[Graph],
    helm: &Helm,
) -> Vec<Finding> {
    let releases = clusters
        .iter()
        .flat_map(|graph| graph.helm_releases().map(move |release| (graph, release)));
    let found = parallel::map(releases, |(graph, release)| {
        of_release(root, repository, graph, release, helm).unwrap_or_default()
    });
    // Clusters share releases.
    let mut seen = HashSet::new();
    let all = found.into_iter().flatten();
    all.filter(|it| seen.insert((it.location, it.message.clone())))
        .collect()
}

/// None if the chart cannot be read, which its rendering reports.
fn of_release(
    root: &Path,
    repository: &Repository,
    graph: &Graph,
    release: &Object,
    helm: &Helm,
) -> Option<Vec<Finding>> {
    let origin = Origin::of(repository, graph, release)?;
    let files = match &origin {
        Origin::Here { path, .. } if root.join(path).is_dir() => in_folder(repository, path),
        _ => unpacked(&helm.path(root, &origin).ok()?).ok()?,
    };
    let chart = Contents::of(&files);
    // The check without `--helm` reports the root values of such a chart.
    let min_depth = usize::from(values::chart_folder(repository, graph, release).is_some());
    let inline = release.spec(&["values"]);
    let mut findings = Vec::new();
    for mut part in values::values(graph, release).parts {
        if inline != Some(&part) {
            part.place_all(release.spec_field_at("valuesFrom"));
        }
        for (path, field, similar) in chart.misspelt(&part) {
            if path.len() >= min_depth {
                let name = |key: &str| [path.as_slice(), &[key]].concat().join(".");
                let (ours, theirs) = (name(&field.key), name(similar));
                // A message with the version would leave a baseline at each update.
                let message = format!("the chart has no value `{ours}`; it has `{theirs}`");
                findings.push(Finding::new(&HR008, field.key_at, message).about(release));
            }
        }
    }
    Some(findings)
}

/// The texts of the defaults and templates of a chart, by their paths in it.
type Files = BTreeMap<String, String>;

fn is_needed(path: &str) -> bool {
    path.ends_with("values.yaml") || path.contains("templates/") || path.contains("files/")
}

fn in_folder(repository: &Repository, folder: &str) -> Files {
    let files = repository
        .files_below(folder)
        .into_iter()
        .filter_map(|path| {
            let below = path
                .strip_prefix(folder)
                .unwrap_or(&path)
                .trim_start_matches('/');
            let bytes = is_needed(below).then(|| repository.bytes(&path).ok())??;
            Some((
                below.to_owned(),
                String::from_utf8_lossy(&bytes).into_owned(),
            ))
        });
    files.collect()
}

fn unpacked(path: &Path) -> io::Result<Files> {
    let mut archive = tar::Archive::new(MultiGzDecoder::new(File::open(path)?).take(MAX_BYTES));
    let mut files = Files::new();
    for entry in archive.entries()? {
        let mut entry = entry?;
        let name = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
        if let Some((_, below)) = name.split_once('/').filter(|(_, below)| is_needed(below)) {
            let mut bytes = Vec::new();
            entry.read_to_end(&mut bytes)?;
            files.insert(
                below.to_owned(),
                String::from_utf8_lossy(&bytes).into_owned(),
            );
        }
    }
    Ok(files)
}

/// The values that a chart and its subcharts have.
struct Contents<'a> {
    /// Each `values.yaml`, with the keys that lead to it.
    defaults: Vec<(Vec<&'a str>, Node)>,
    /// The paths that templates read from `.Values`.
    paths: BTreeSet<Vec<&'a str>>,
    /// The names that templates read from a variable, in a `with` block or by `index`.
    names: BTreeSet<&'a str>,
}

impl<'a> Contents<'a> {
    fn of(files: &'a Files) -> Self {
        let (mut defaults, mut paths, mut names) = (Vec::new(), BTreeSet::new(), BTreeSet::new());
        for (path, text) in files {
            let folders = Vec::from_iter(path.split('/'));
            if let Some((&"values.yaml", above)) = folders.split_last()
                && above.iter().step_by(2).all(|folder| *folder == "charts")
            {
                let keys = Vec::from_iter(above.iter().skip(1).step_by(2).copied());
                let document = load::parse(FileId::default(), text).documents.pop();
                defaults.extend(document.map(|document| (keys, document)));
                continue;
            }
            for mention in MENTION.find_iter(text) {
                let keys = |chain: &'a str| chain.split(['.', '"']).filter(|key| !key.is_empty());
                if let Some((_, chain)) = mention.as_str().split_once(".Values.") {
                    paths.insert(Vec::from_iter(keys(chain)));
                } else {
                    names.extend(keys(mention.as_str()));
                }
            }
        }
        Self {
            defaults,
            paths,
            names,
        }
    }

    /// The misspelt fields, each with the keys above it and the name that the chart has.
    fn misspelt<'n>(&'n self, ours: &'n Node) -> Vec<(Vec<&'n str>, &'n Field, &'n str)> {
        let mut found = Vec::new();
        let mut open: Vec<(Vec<&str>, &Node)> = vec![(Vec::new(), ours)];
        while let Some((path, node)) = open.pop() {
            let mappings = self.defaults.iter();
            let mappings = mappings
                .filter_map(|(keys, defaults)| defaults.path(path.strip_prefix(keys.as_slice())?));
            let known: Vec<&str> = mappings.flat_map(Node::fields).map(|it| &*it.key).collect();
            for field in node.fields() {
                let key = &*field.key;
                let similar = nearest(key, known.iter().copied().filter(|it| *it != key));
                match similar.filter(|_| !known.contains(&key)) {
                    Some(similar) if !self.may_read(&path, key, similar) => {
                        found.push((path.clone(), field, similar));
                    }
                    _ => open.push(([path.as_slice(), &[key]].concat(), &field.node)),
                }
            }
        }
        found
    }

    /// True if a template may read a key that has no default.
    fn may_read(&self, above: &[&str], key: &str, similar: &str) -> bool {
        let path = [above, &[key]].concat();
        // The paths of a subchart lack its name.
        let is_read =
            |read: &Vec<&str>| (0..path.len().min(2)).any(|skip| read.starts_with(&path[skip..]));
        let is_above =
            |read: &Vec<&str>| (0..above.len().min(2)).any(|skip| above[skip..].starts_with(read));
        // In a mapping that is copied whole, only another letter case is a sign of a mistake.
        let is_free = !key.eq_ignore_ascii_case(similar) && self.paths.iter().any(is_above);
        is_free || self.names.contains(key) || self.paths.iter().any(is_read)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_misspelt_if_it_is_near_a_default_and_no_template_reads_it() {
        for (ours, template, expected) in [
            ("a: {autoMount: 1, other: 1}", "", ""),
            ("a: {automount: 1}", ".Values.b.automount", "autoMount"),
            ("a: {automount: 1}", "toYaml .Values.a", "autoMount"),
            ("a: {host: 1}", ".Values.a.hosts", "hosts"),
            ("a: {host: 1}", "$.Values.a.host.name", ""),
            ("a: {host: 1}", "$a.host", ""),
            ("a: {host: 1}", "index $a \"host\"", ""),
            ("a: {host: 1}", "toYaml .Values.a", ""),
            ("db: {replica: 1}", ".Values.replicas", "replicas"),
            ("db: {replica: 1}", ".Values.replica", ""),
        ] {
            let files = [
                ("values.yaml", "a: {autoMount: true, hosts: []}"),
                ("charts/db/values.yaml", "replicas: 1"),
                ("templates/a.yaml", template),
            ];
            let files = Files::from(files.map(|(path, text)| (path.to_owned(), text.to_owned())));
            let values = load::parse(FileId::default(), ours).documents.remove(0);
            let chart = Contents::of(&files);
            let found: String = chart.misspelt(&values).iter().map(|it| it.2).collect();
            assert_eq!(found, expected, "{ours} {template}");
        }
    }
}
