//! `chart` and `chartRef` of HelmReleases: sources and versions.

use std::collections::BTreeMap;

use crate::finding::{Finding, Severity};
use crate::graph::{Graph, HELM_GROUP, SOURCE_GROUP, source_name};
use crate::kustomize::Object;
use crate::rules::{Context, Rule};
use crate::source::Location;
use crate::yaml::Node;

/// No chart, two charts, or a source of the wrong kind.
pub static HR003: Rule = Rule {
    id: "HR003",
    title: "a HelmRelease has one chart: `chart` or `chartRef`, from a source of a fitting kind",
    severity: Severity::Error,
    consequence: "the API server refuses the HelmRelease, or it is never ready",
    fix: "keep one of the two",
    page: include_str!("../pages/HR003.md"),
};

/// A floating version.
pub static HR004: Rule = Rule {
    id: "HR004",
    title: "the version of a chart is written in full",
    severity: Severity::Info,
    consequence: "a new version of the chart is installed when it is published, without a commit here",
    fix: "pin one version, and let a bot update it",
    page: include_str!("../pages/HR004.md"),
};

/// Valid kinds of `chart.spec.sourceRef`.
const CHART_SOURCES: [&str; 3] = ["HelmRepository", "GitRepository", "Bucket"];

/// Valid kinds of `chartRef`.
const REFERENCES: [&str; 3] = ["OCIRepository", "HelmChart", "ExternalArtifact"];

/// Fields that only the template of a HelmChart has, and fields that only that of an OCIRepository has.
const OF_CHARTS: [&str; 6] = [
    "chart",
    "ignoreMissingValuesFiles",
    "reconcileStrategy",
    "sourceRef",
    "valuesFiles",
    "version",
];
const OF_IMAGES: [&str; 12] = [
    "certSecretRef",
    "ignore",
    "insecure",
    "layerSelector",
    "provider",
    "proxySecretRef",
    "ref",
    "secretRef",
    "serviceAccountName",
    "suspend",
    "timeout",
    "url",
];

/// Checks the rules of this module.
pub fn check(context: &Context<'_>) -> Vec<Finding> {
    let graph = context.graph;
    let mut findings = Vec::new();
    for release in graph.helm_releases() {
        findings.extend(one_chart(release));
        findings.extend(fitting_source(release));
        findings.extend(fitting_template(release));
        findings.extend(version(release));
    }
    findings.extend(tags(graph));
    findings.extend(prefixes(graph));
    findings
}

/// The name of a HelmRelease's chart.
pub fn name(graph: &Graph, release: &Object) -> Option<String> {
    if !release.is(HELM_GROUP, "HelmRelease") {
        return None;
    }
    let last = |path: &str| {
        path.trim_end_matches('/')
            .rsplit('/')
            .next()
            .map(str::to_owned)
    };
    if let Some(chart) = release
        .spec(&["chart", "spec", "chart"])
        .and_then(Node::text)
    {
        return last(chart);
    }
    let url = template_url(release).or_else(|| oci_source(graph, release)?.spec(&["url"]));
    last(url?.text()?)
}

/// The URL of the OCIRepository that Flux creates from the `chart` of a HelmRelease.
pub(crate) fn template_url(release: &Object) -> Option<&Node> {
    release.spec(&["chart", "spec", "url"])
}

/// The OCIRepository that `chartRef` of a HelmRelease names.
pub(crate) fn oci_source<'a>(graph: &'a Graph, release: &Object) -> Option<&'a Object> {
    let source = source_name(release, release.spec(&["chartRef"])?);
    graph.find(SOURCE_GROUP, &source.kind, &source.namespace, &source.name)
}

/// The chart version of a HelmRelease, with its location.
pub(crate) fn version_of<'a>(graph: &'a Graph, release: &'a Object) -> Option<&'a Node> {
    let own = release.spec(&["chart", "spec", "version"]);
    let own = own.or_else(|| release.spec(&["chart", "spec", "ref", "tag"]));
    own.or_else(|| oci_source(graph, release)?.spec(&["ref", "tag"]))
}

fn one_chart(release: &Object) -> Option<Finding> {
    let has = |key| release.spec(&[key]).is_some_and(|node| !node.is_null());
    let (message, at) = match (has("chart"), has("chartRef")) {
        (true, true) => (
            "it has both `chart` and `chartRef`",
            release.spec_field_at("chartRef"),
        ),
        (false, false) => ("it has neither `chart` nor `chartRef`", release.spec_at()),
        _ => return None,
    };
    let finding = Finding::new(&HR003, at, message).about(release);
    Some(if has("chart") {
        finding
    } else {
        finding.fix("name a chart")
    })
}

fn fitting_source(release: &Object) -> Vec<Finding> {
    let places: [(&[&str], &[&str]); 2] = [
        (&["chart", "spec", "sourceRef", "kind"], &CHART_SOURCES),
        (&["chartRef", "kind"], &REFERENCES),
    ];
    let wrong = places.into_iter().filter_map(|(path, kinds)| {
        let node = release.spec(path)?;
        let kind = node.text().filter(|kind| !kinds.contains(kind))?;
        let message = format!("a chart does not come from a {kind} here");
        let fix = format!("name one of {}", kinds.join(", "));
        Some(
            Finding::new(&HR003, node.at, message)
                .about(release)
                .fix(fix),
        )
    });
    wrong.collect()
}

/// True if `chart` is the template of an OCIRepository, and not of a HelmChart.
fn is_for_image(release: &Object) -> bool {
    release.spec(&["chart", "kind"]).and_then(Node::text) == Some("OCIRepository")
}

/// Missing fields of a template, and fields of the other kind.
fn fitting_template(release: &Object) -> Vec<Finding> {
    let Some(template) = release.spec(&["chart", "spec"]) else {
        return Vec::new();
    };
    let (kind, needed, others) = if is_for_image(release) {
        ("OCIRepository", &["url"][..], &OF_CHARTS[..])
    } else {
        ("HelmChart", &["chart", "sourceRef"][..], &OF_IMAGES[..])
    };
    let start = template.fields().first();
    let start = start.map_or(template.at, |field| field.key_at);
    let missing = needed.iter().filter(|key| template.get(key).is_none());
    let missing = missing.map(|key| {
        let message = format!("`chart.spec` has no `{key}`, which the kind {kind} needs");
        Finding::new(&HR003, start, message).fix(format!("add `{key}`"))
    });
    let wrong = others.iter().filter_map(|key| template.field(key));
    let wrong = wrong.map(|field| {
        let message = format!("the kind {kind} has no `{}`", field.key);
        let fix = "remove the field, or set `chart.kind` to the kind that is meant";
        Finding::new(&HR003, field.key_at, message).fix(fix)
    });
    let findings = missing.chain(wrong);
    findings.map(|finding| finding.about(release)).collect()
}

/// A floating version in a HelmRelease.
fn version(release: &Object) -> Option<Finding> {
    let chart = release.spec(&["chart", "spec"])?;
    if is_for_image(release) {
        let Some(reference) = chart.get("ref") else {
            let at = chart.field("url").map_or(chart.at, |field| field.key_at);
            let message = "the chart has no `ref`, so that the tag `latest` is installed";
            return Some(Finding::new(&HR004, at, message).about(release));
        };
        return moving(reference).map(|finding| finding.about(release));
    }
    // A folder has only one version.
    let kind = chart.path(&["sourceRef", "kind"]).and_then(Node::text);
    if kind != Some("HelmRepository") {
        return None;
    }
    let Some(version) = chart.get("version") else {
        let at = chart.field("chart").map_or(chart.at, |field| field.key_at);
        let message = "the chart has no `version`, so that the newest is installed";
        return Some(Finding::new(&HR004, at, message).about(release));
    };
    floating(version.scalar_text()?, version.at).map(|finding| finding.about(release))
}

/// Floating tags of OCIRepositories.
fn tags(graph: &Graph) -> Vec<Finding> {
    let sources = graph.of_kind(SOURCE_GROUP, "OCIRepository");
    let moving = sources.filter_map(|source| {
        let finding = moving(source.spec(&["ref"])?)?;
        Some(finding.about(source))
    });
    moving.collect()
}

/// A floating `ref`.
fn moving(reference: &Node) -> Option<Finding> {
    let tag = reference.get("tag");
    let tag = tag.filter(|tag| tag.text() == Some("latest"));
    let has_digest = reference.get("digest").is_some();
    let node = tag.or(reference.get("semver")).filter(|_| !has_digest)?;
    floating(node.scalar_text()?, node.at)
}

fn floating(version: &str, at: Location) -> Option<Finding> {
    if version.contains("${") {
        return None;
    }
    if matches!(version, "" | "*" | "latest" | ">=0.0.0" | "> 0") {
        let message = format!("the version {version:?} is whatever is newest");
        return Some(Finding::new(&HR004, at, message));
    }
    let is_range = version.contains([' ', ',', '>', '<', '~', '^', '*', '|'])
        || version.split('.').any(|part| matches!(part, "x" | "X"))
        || version.trim_start_matches('v').split('.').count() < 3 && !version.contains(['-', '+']);
    let message = format!("the version {version:?} is a range");
    is_range.then(|| Finding::new(&HR004, at, message))
}

/// Tags of one repository with and without the prefix `v`.
fn prefixes(graph: &Graph) -> Vec<Finding> {
    let mut known: BTreeMap<&str, (&str, bool)> = BTreeMap::new();
    let mut findings = Vec::new();
    for source in graph.of_kind(SOURCE_GROUP, "OCIRepository") {
        let Some(node) = source.spec(&["ref", "tag"]) else {
            continue;
        };
        let Some((url, tag)) = source.spec(&["url"]).and_then(Node::text).zip(node.text()) else {
            continue;
        };
        let number = tag.trim_start_matches('v');
        if !number.starts_with(|letter: char| letter.is_ascii_digit()) || !number.contains('.') {
            continue;
        }
        let has_prefix = tag.starts_with('v');
        let (other, other_prefix) = *known.entry(url).or_insert((tag, has_prefix));
        if other_prefix != has_prefix {
            let message = format!(
                "the tag {tag:?} and the tag {other:?} of the same repository cannot both be right"
            );
            let finding = Finding::new(&HR004, node.at, message).about(source);
            let finding = finding.warning_if_new().consequence(
                "unless the registry has both forms, one of the two sources is never ready",
            );
            findings.push(finding.fix("write the tag as the registry has it"));
        }
    }
    findings
}
