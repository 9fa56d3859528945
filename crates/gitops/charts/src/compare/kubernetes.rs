//! `kubeVersion` against the version of the cluster. Helm asks only the chart itself, and not its subcharts.

use std::fmt;

use nico_gitops::Severity::{Error, Info, Warning};
use nico_gitops::{Repository, config};
use nico_versions::{Constraint, Version};
use serde::Serialize;

use super::Comparison;
use crate::finding::{Finding, Topic};

/// The version of a cluster's Kubernetes 1.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Kubernetes {
    /// The minor number.
    pub minor: u32,
    /// The patch number, if it is known.
    pub patch: Option<u32>,
    /// The option or the file that says so.
    pub origin: String,
}

impl Kubernetes {
    /// Reads `1.33`, `1.33.1` or `v1.33.1+k3s1`.
    ///
    /// # Errors
    /// If it is no version of Kubernetes.
    pub fn parse(text: &str, origin: &str) -> Result<Self, config::Error> {
        let numbers = text.split(['-', '+']).next().unwrap_or(text);
        Ok(Self {
            minor: config::minor_version(origin, numbers, 1)?,
            patch: numbers
                .split('.')
                .nth(2)
                .and_then(|patch| patch.parse().ok()),
            origin: origin.to_owned(),
        })
    }

    /// `kubernetesVersion` of `.nico.yaml`, or else that on which the files of talhelper agree.
    pub fn of(repository: &Repository) -> Option<Self> {
        let told = |is_meant: &dyn Fn(&str) -> bool| {
            let mut all = repository.documents.iter().filter_map(|document| {
                let path = Some(repository.path(document.file)).filter(|path| is_meant(path))?;
                Self::parse(document.root.get("kubernetesVersion")?.scalar_text()?, path).ok()
            });
            let first = all.next()?;
            all.all(|other| (other.minor, other.patch) == (first.minor, first.patch))
                .then_some(first)
        };
        let is_of_talos = |path: &str| {
            matches!(
                path.rsplit('/').next(),
                Some("talenv.yaml" | "talconfig.yaml")
            )
        };
        told(&|path| path == config::FILE).or_else(|| told(&is_of_talos))
    }

    /// Whether a range has this version; none if that depends on the patch number. Helm takes an invalid range for
    /// one that has no version.
    pub fn is_in(&self, range: &str) -> Option<bool> {
        let [first, last] = [0, 999].map(|unknown| {
            let version = Version::parse(&format!(
                "1.{}.{}",
                self.minor,
                self.patch.unwrap_or(unknown)
            ));
            Constraint::parse(range)
                .is_ok_and(|range| version.is_ok_and(|version| range.matches(&version)))
        });
        (first == last).then_some(first)
    }
}

impl fmt::Display for Kubernetes {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "1.{}", self.minor)?;
        self.patch
            .map_or(Ok(()), |patch| write!(formatter, ".{patch}"))
    }
}

pub(super) fn compare(comparison: &Comparison<'_>) -> Option<Finding> {
    let [old, new] =
        [&comparison.old, &comparison.new].map(|one| one.package.chart.kube_version.as_deref());
    let is_same = old == new;
    let range = new?;
    let wants = format!("the chart requires Kubernetes {range}");
    let Some(cluster) = comparison.kubernetes else {
        let message = format!("`kubeVersion`: {wants}, but the cluster's version is unknown");
        return (!is_same).then(|| Finding::unchecked(message));
    };
    let (severity, rest) = match cluster.is_in(range) {
        Some(true) => return None,
        _ if is_same => (Info, ", and the pinned version has the same requirement"),
        Some(false) => (Error, ""),
        None => (Warning, ", so the result depends on the patch version"),
    };
    let message = format!("{wants}; the cluster has {cluster}{rest}");
    Some(Finding::new(severity, Topic::Kubernetes, message))
}
