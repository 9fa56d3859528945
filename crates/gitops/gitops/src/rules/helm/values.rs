//! `values` and `valuesFrom` of HelmReleases: missing objects, and keys that the chart does not use.

use crate::finding::{Finding, Severity};
use crate::graph::Graph;
use crate::kustomize::{self, Object};
use crate::load::{self, Repository};
use crate::rules::secrets::makers;
use crate::rules::{Context, Rule, preinstalled};
use crate::schema::validate;
use crate::source::FileId;
use crate::yaml::{Field, Node};

/// `valuesFrom` a missing object.
pub static HR007: Rule = Rule {
    id: "HR007",
    title: "the ConfigMaps and Secrets of `valuesFrom` exist, and have the keys",
    severity: Severity::Warning,
    consequence: "the HelmRelease is not ready until the object is created",
    fix: "correct the name, add the object, or mark the entry `optional`",
    page: include_str!("../pages/HR007.md"),
};

/// Values that the chart does not use.
pub static HR008: Rule = Rule {
    id: "HR008",
    title: "each value is one that the chart has",
    severity: Severity::Warning,
    consequence: "Helm silently ignores the value",
    fix: "correct the name of the value",
    page: include_str!("../pages/HR008.md"),
};

/// The values of a HelmRelease, as far as the repository has them.
pub struct Values {
    /// Inline values, and those of ConfigMaps.
    pub parts: Vec<Node>,
    /// True if all values are known.
    pub is_complete: bool,
}

/// Checks the rules of this module.
pub fn check(context: &Context<'_>) -> Vec<Finding> {
    let Context {
        repository, graph, ..
    } = context;
    let mut findings = Vec::new();
    for release in graph.helm_releases() {
        findings.extend(missing(context, release));
        findings.extend(unknown(repository, graph, release));
    }
    findings
}

/// The values of a release. Those from ConfigMaps have no locations.
pub fn values(graph: &Graph, release: &Object) -> Values {
    let inline = release.spec(&["values"]).filter(|values| !values.is_null());
    let mut values = Values {
        parts: inline.cloned().into_iter().collect(),
        is_complete: true,
    };
    for entry in release.spec(&["valuesFrom"]).map_or(&[][..], Node::items) {
        let part = values_of(graph, release, entry);
        values.is_complete &= part.is_some();
        values.parts.extend(part);
    }
    values
}

fn values_of(graph: &Graph, release: &Object, entry: &Node) -> Option<Node> {
    let kind = entry.text_of("kind").filter(|kind| *kind == "ConfigMap")?;
    let object = graph.find("", kind, release.namespace(), entry.text_of("name")?)?;
    let key = entry.text_of("valuesKey").unwrap_or("values.yaml");
    let text = match object.node.path(&["data", key]) {
        None if entry.is_set("optional") => "{}",
        value => value?.text()?,
    };
    let parsed = load::parse(FileId::default(), text);
    parsed
        .documents
        .into_iter()
        .next()
        .filter(|_| parsed.findings.is_empty() && entry.get("targetPath").is_none())
}

fn missing(context: &Context<'_>, release: &Object) -> Vec<Finding> {
    let entries = release.spec(&["valuesFrom"]).map_or(&[][..], Node::items);
    let missing = entries.iter().filter_map(|entry| {
        let (kind, name) = (entry.text_of("kind")?, entry.text_of("name")?);
        if entry.get("optional").and_then(Node::scalar_text) == Some("true") {
            return None;
        }
        if let Some(object) = context.graph.find("", kind, release.namespace(), name) {
            return without_key(release, entry, object);
        }
        if name.contains("${") || is_made(context, kind, release.namespace(), name) {
            return None;
        }
        let message = format!("nothing makes {kind} {}/{name}", release.namespace());
        let at = entry.get("name").map_or(entry.at, |name| name.at);
        let finding = Finding::new(&HR007, at, message).about(release);
        Some(context.missing(finding, "", kind, release.namespace(), name))
    });
    missing.collect()
}

/// A `valuesFrom` entry with a missing key.
fn without_key(release: &Object, entry: &Node, object: &Object) -> Option<Finding> {
    let key = entry.text_of("valuesKey").unwrap_or("values.yaml");
    let data = ["data", "binaryData", "stringData"].into_iter();
    let data = data.flat_map(|field| object.node.get(field).map_or(&[][..], Node::fields));
    let keys: Vec<&str> = data.map(|field| &*field.key).collect();
    if key.contains("${") || keys.contains(&key) {
        return None;
    }
    let message = format!("{} has no key `{key}`", object.display_name());
    let node = entry.get("valuesKey").or(entry.get("name"));
    let finding = Finding::new(&HR007, node.map_or(entry.at, |node| node.at), message);
    let fix = match keys[..] {
        [only] => format!("set `valuesKey: {only}`, or call it `{key}` in the object"),
        _ => "set `valuesKey` to a key of the object".to_owned(),
    };
    let consequence = "the HelmRelease is never ready: its values are not found";
    let finding = finding.severity(Severity::Error).consequence(consequence);
    Some(finding.about(release).fix(fix))
}

/// True if this ConfigMap or Secret is created, by the repository or outside of it.
pub fn is_made(context: &Context<'_>, kind: &str, namespace: &str, name: &str) -> bool {
    let graph = context.graph;
    graph.find("", kind, namespace, name).is_some()
        || context.settings.is_outside(kind, namespace, name)
        || preinstalled::objects(context, kind)
            .any(|object| object.name() == name && ["", namespace].contains(&object.namespace()))
        || graph
            .objects()
            .any(|(_, object)| makers::makes(object, kind, namespace, name))
}

/// Root values that a chart in this repository does not use.
fn unknown(repository: &Repository, graph: &Graph, release: &Object) -> Vec<Finding> {
    let Some(chart) = chart_folder(repository, graph, release) else {
        return Vec::new();
    };
    let document = |name: &str| {
        let file = repository.sources.find(&format!("{chart}/{name}"))?;
        repository
            .documents_of(file)
            .first()
            .map(|document| &document.root)
    };
    let Some(defaults) = document("values.yaml") else {
        return Vec::new();
    };
    let dependencies = document("Chart.yaml").and_then(|chart| chart.get("dependencies"));
    let dependencies = dependencies.map_or(&[][..], Node::items);
    let is_known = |key: &str| {
        let is_chart = |dependency: &Node| {
            ["name", "alias"]
                .iter()
                .any(|field| dependency.text_of(field) == Some(key))
        };
        key == "global" || defaults.get(key).is_some() || dependencies.iter().any(is_chart)
    };
    // Library charts may read any value, and remote dependencies may be libraries.
    let may_be_library = |dependency: &Node| {
        let name = dependency.text_of("name").unwrap_or_default();
        let chart = document(&format!("charts/{name}/Chart.yaml"));
        chart.is_none_or(|chart| chart.text_of("type") == Some("library"))
    };
    let has_library = dependencies.iter().any(may_be_library);
    let similar = |key: &str| {
        let names = defaults.fields().iter().map(|field| &*field.key);
        validate::nearest(key, names)
    };
    let values = release.spec(&["values"]).map_or(&[][..], Node::fields);
    let mut unknown: Vec<&Field> = values.iter().collect();
    unknown.retain(|field| !is_known(&field.key));
    unknown.retain(|field| !has_library || similar(&field.key).is_some());
    if !unknown.is_empty() {
        for path in repository.files_below(&format!("{chart}/templates")) {
            let template = repository.bytes(&path).unwrap_or_default();
            let template = String::from_utf8_lossy(&template);
            unknown.retain(|field| !reads(&template, &field.key));
        }
    }
    let findings = unknown.into_iter().map(|field| {
        let mut message = format!("the chart in {chart} has no value `{}`", field.key);
        let similar = similar(&field.key);
        if let Some(similar) = similar {
            message += &format!("; it has `{similar}`");
        }
        let finding = Finding::new(&HR008, field.key_at, message).about(release);
        match similar {
            Some(_) => finding,
            // The chart may have had the value once.
            None => finding.warning_if_new(),
        }
    });
    findings.collect()
}

/// True if a template reads a root value, by `.Values.NAME` or `index .Values "NAME"`.
fn reads(template: &str, name: &str) -> bool {
    let is_end = |rest: &str| {
        let is_part = |letter: char| letter.is_alphanumeric() || letter == '_';
        !rest.starts_with(is_part)
    };
    let field = format!(".Values.{name}");
    let mut fields = template.split(&field).skip(1);
    fields.any(is_end) || template.contains(&format!("\"{name}\""))
}

/// The folder of the chart, if it is in this repository.
pub(crate) fn chart_folder(
    repository: &Repository,
    graph: &Graph,
    release: &Object,
) -> Option<String> {
    let chart = release.spec(&["chart", "spec"])?;
    let source = crate::graph::source_name(release, chart.get("sourceRef")?);
    let is_here = graph.root_sources.contains(&source);
    let folder = kustomize::join(".", chart.text_of("chart")?)?;
    let path = format!("{folder}/Chart.yaml");
    (is_here && repository.sources.find(&path).is_some()).then_some(folder)
}
