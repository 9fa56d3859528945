//! JSON report. [`Output`] is its schema.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Serialize;

use crate::finding::{Finding, Severity};

use super::{Cause, Report};

/// The report of `nico gitops check --format json`.
#[derive(Debug, Serialize, JsonSchema)]
#[schemars(title = "Report of nico gitops check")]
pub struct Output<'a> {
    /// Numbers of checked files and of findings.
    summary: Summary<'a>,
    /// The findings that nothing silences, one for each cause, by file and place.
    findings: Vec<Item<'a>>,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Summary<'a> {
    /// YAML files.
    files: usize,
    /// Documents in them.
    documents: usize,
    /// Findings of severity `error`.
    errors: usize,
    /// Findings of severity `warning`.
    warnings: usize,
    /// Findings of severity `info`.
    infos: usize,
    /// Findings that comments in the repository silence.
    ignored: usize,
    /// Findings that the baseline silences.
    known: usize,
    /// Findings whose entry in the baseline has ended.
    expired: usize,
    /// Entries of the baseline for which there is no finding.
    unused: usize,
    /// Findings that the commit of `--since` has too.
    earlier: usize,
    /// Rules of taste that most objects do not follow, each with its number of places.
    habits: &'a BTreeMap<&'a str, usize>,
    /// Kustomizations from another repository, which were not checked: `NAMESPACE/NAME`.
    external: Vec<String>,
    /// Kinds without a schema: the fields of their objects were not checked.
    without_schema: Vec<Kind<'a>>,
    /// HelmReleases whose chart was rendered.
    rendered: usize,
    /// HelmReleases whose chart was not rendered.
    not_rendered: Vec<NotRendered>,
}

#[derive(Debug, Serialize, JsonSchema)]
struct NotRendered {
    /// The reason.
    why: String,
    /// The number of releases.
    releases: usize,
}

#[derive(Debug, Serialize, JsonSchema)]
struct Kind<'a> {
    /// `apiVersion Kind`.
    kind: &'a str,
    /// The number of objects.
    objects: usize,
}

#[derive(Debug, Serialize, JsonSchema)]
struct Item<'a> {
    /// The rule's identifier, such as `FLX023`.
    rule: &'a str,
    /// The severity.
    severity: Severity,
    #[serde(flatten)]
    first: Place<'a>,
    /// All places with this cause. The finding itself has the first of them.
    places: Vec<Place<'a>>,
    /// An entry for `spec.patches` of the Kustomization that `fix` names.
    patch: Option<String>,
}

#[derive(Debug, Serialize, JsonSchema)]
struct Place<'a> {
    /// The path from the repository's root.
    file: &'a str,
    /// The line; the first is 1.
    line: usize,
    /// The column in characters; the first is 1.
    column: usize,
    /// `Kind namespace/name` after building.
    object: Option<String>,
    /// The mistake.
    message: String,
    /// The consequence.
    consequence: &'a str,
    /// The fix.
    fix: String,
}

/// The report as one JSON object, with a newline at its end.
pub fn json(report: &Report<'_>) -> String {
    let output = Output {
        summary: Summary {
            files: report.sources.len(),
            documents: report.documents,
            errors: report.count(Severity::Error),
            warnings: report.count(Severity::Warning),
            infos: report.count(Severity::Info),
            ignored: report.ignored(),
            known: report.suppressed.len() - report.ignored(),
            expired: report.expired,
            unused: report.unused,
            earlier: report.earlier,
            habits: &report.habits,
            external: report.external.clone(),
            without_schema: without_schema(report),
            rendered: report.rendering.rendered,
            not_rendered: not_rendered(report),
        },
        findings: report
            .causes()
            .into_iter()
            .map(|cause| item(report, cause))
            .collect(),
    };
    let json = serde_json::to_string_pretty(&output).expect("plain structs become JSON");
    format!("{json}\n")
}

fn not_rendered(report: &Report<'_>) -> Vec<NotRendered> {
    let reasons = report.rendering.not_rendered.iter();
    reasons
        .map(|(why, releases)| NotRendered {
            why: why.to_string(),
            releases: *releases,
        })
        .collect()
}

fn without_schema<'a>(report: &'a Report<'_>) -> Vec<Kind<'a>> {
    let kinds = report.without_schema.iter();
    kinds
        .map(|(kind, objects)| Kind {
            kind,
            objects: *objects,
        })
        .collect()
}

fn item<'a>(report: &'a Report<'_>, cause: Cause<'a>) -> Item<'a> {
    let first = cause.first();
    Item {
        rule: first.rule.id,
        severity: first.severity,
        places: cause
            .places
            .iter()
            .map(|finding| place(report, finding))
            .collect(),
        first: Place {
            consequence: cause.consequence(),
            message: cause.message,
            fix: cause.fix,
            ..place(report, first)
        },
        patch: cause.patch,
    }
}

fn place<'a>(report: &'a Report<'_>, finding: &'a Finding) -> Place<'a> {
    let position = report.sources.position(finding.location);
    Place {
        file: &report.sources.get(finding.location.file).path,
        line: position.line,
        column: position.column,
        object: finding.object.as_ref().map(ToString::to_string),
        message: finding.message.clone(),
        consequence: &finding.consequence,
        fix: finding.fix.clone(),
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::{report, repository};
    use super::*;

    #[test]
    fn a_finding_has_its_place_and_all_it_says() {
        let repository = repository(&[("b.yaml", "x: 1\n"), ("a.yaml", "a: 1\na: 2\n")]);
        let json: serde_json::Value = serde_json::from_str(&json(&report(&repository))).unwrap();
        assert_eq!(json["summary"]["files"], 2);
        assert_eq!(json["summary"]["errors"], 1);
        let finding = &json["findings"][0];
        assert_eq!(finding["rule"], "FLX023");
        assert_eq!(finding["severity"], "error");
        assert_eq!(
            (
                finding["file"].as_str(),
                finding["line"].as_u64(),
                finding["column"].as_u64()
            ),
            (Some("a.yaml"), Some(2), Some(1))
        );
        assert_eq!(
            finding["message"],
            "the key \"a\" stands twice in this mapping"
        );
    }
}
