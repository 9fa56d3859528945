//! The result for all pins, as it is written in JSON.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use nico_chart_registry::Error;
use nico_gitops::Severity;
use serde::Serialize;

use crate::compare::Kubernetes;
use crate::finding::{Finding, Place, Topic};
use crate::pins::Unjudged;

/// The pins that were asked for.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Report {
    /// The version that `kubeVersion` is held against, if it is known.
    pub kubernetes: Option<Kubernetes>,
    /// False if there is something to compare, and no `helm` to render it.
    pub has_helm: bool,
    /// By the name of their first release.
    pub pins: Vec<Judged>,
    /// HelmReleases without a pin.
    pub not_judged: Vec<Unjudged>,
    /// Files that cannot be read, and Kustomizations that cannot be built: pins in them may be missing.
    pub unread: BTreeSet<String>,
}

/// A pin, the newer versions, and the consequences of going to one.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Judged {
    /// The name of the chart.
    pub chart: String,
    /// Its registry or repository, without credentials.
    pub source: String,
    /// The line of the pin.
    pub place: Place,
    /// The HelmReleases that follow it, as `NAMESPACE/NAME`.
    pub releases: Vec<String>,
    /// The version, range, tag or digest, after the build.
    pub pinned: String,
    /// The version that this means today.
    pub current: Option<String>,
    /// The newest version with the same major and minor number.
    pub patch: Option<String>,
    /// The newest with the same major and a higher minor number.
    pub minor: Option<String>,
    /// The newest with a higher major number.
    pub major: Option<String>,
    /// The version that the findings are about.
    pub proposed: Option<String>,
    /// The gravest first, and those of `--write` last.
    pub findings: Vec<Finding>,
    /// The reason why the comparison could not be made.
    pub failure: Option<Failure>,
    /// The lines that were edited.
    pub written: Vec<Place>,
}

/// A source that does not give what is needed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Failure {
    /// `unreachable`, `slow`, `tls`, `refused`, `rate-limited`, `missing`, `broken` or `invalid`.
    pub kind: &'static str,
    /// One line.
    pub message: String,
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        let kind = match error {
            Error::Unreachable { .. } => "unreachable",
            Error::Slow { .. } => "slow",
            Error::Tls { .. } => "tls",
            Error::Refused { .. } => "refused",
            Error::RateLimited { .. } => "rate-limited",
            Error::NoSuchChart { .. } | Error::NoSuchVersion { .. } => "missing",
            Error::Broken { .. } => "broken",
            Error::Invalid { .. } => "invalid",
        };
        let message = error.to_string();
        Self { kind, message }
    }
}

impl Report {
    /// The highest severity of all findings.
    pub fn worst(&self) -> Option<Severity> {
        let findings = self.pins.iter().flat_map(|pin| &pin.findings);
        findings.map(|finding| finding.severity).max()
    }

    /// True if a source has failed.
    pub fn has_failure(&self) -> bool {
        self.pins.iter().any(|pin| pin.failure.is_some())
    }
}

impl Judged {
    /// The number of findings of a severity.
    pub fn count(&self, severity: Severity) -> usize {
        self.findings
            .iter()
            .filter(|finding| finding.severity == severity)
            .count()
    }

    pub(crate) fn add(&mut self, finding: Finding) {
        self.findings.push(finding);
        self.findings.sort_by_key(|finding| {
            (
                finding.topic == Topic::Write,
                Reverse(finding.severity),
                finding.topic,
            )
        });
    }
}
