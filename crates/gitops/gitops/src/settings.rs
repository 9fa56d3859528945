//! Settings of the rules, with the defaults for a repository without a configuration.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use globset::{Glob, GlobMatcher};
use serde_json::Value;

use crate::finding::Severity;
use crate::graph::Key;

/// JSON schemas by `group/version/Kind`; none for a kind that is known to have no schema.
pub type ByKind = HashMap<String, Option<Arc<Value>>>;

/// Input of the rules besides the objects of the repository.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The minor number of the Kubernetes version (1.x) to check against.
    pub kubernetes: Option<u32>,
    /// The minor number of the Flux version (2.x) to check against. If not set, the version that the repository
    /// installs, if it says so.
    pub flux: Option<u32>,
    /// Expected reconciliation intervals, by namespace. The first match counts.
    pub tiers: Vec<Tier>,
    /// API groups and the Kustomization that installs their CustomResourceDefinitions, where the repository does
    /// not show it.
    pub providers: Vec<(String, Key)>,
    /// Objects that are created outside of the repository, by kind, namespace and name. The namespace is empty for
    /// cluster-scoped objects.
    pub outside: Vec<(String, Key)>,
    /// Ingress classes that are created outside of the repository.
    pub ingress_classes: Vec<String>,
    /// Number of secrets that may be read from one store in a day; 1Password has a quota.
    pub secret_reads_a_day: u64,
    /// True if Flux refuses undefined variables (feature gate `StrictPostBuildSubstitutions`). If not set, the
    /// repository and the version of Flux decide.
    pub strict_substitution: Option<bool>,
    /// True if objects are validated as they are written, without the changes that Flux makes before it applies them.
    pub ignores_flux: bool,
    /// Conventions of the repository, beyond correctness.
    pub conventions: Conventions,
    /// Schemas that the user provides. They take precedence over the built-in ones.
    pub schemas: ByKind,
}

/// Optional conventions of a repository.
#[derive(Clone, Debug, Default)]
pub struct Conventions {
    /// The path of each Kustomization.
    pub path: Option<PathConvention>,
    /// Each HelmRelease has exactly one source in its folder.
    pub source_beside_release: bool,
    /// Ingresses that may be external, by `NAMESPACE/NAME`. If not set, all may.
    pub external_ingresses: Option<Vec<GlobMatcher>>,
}

/// A glob pattern for paths, with the placeholders `{namespace}` and `{name}`.
#[derive(Clone, Debug)]
pub struct PathConvention(String);

impl PathConvention {
    /// Parses a pattern such as `apps/{namespace}/{name}/**`.
    ///
    /// # Errors
    /// If the glob is invalid.
    pub fn parse(pattern: &str) -> Result<Self, globset::Error> {
        let convention = Self(trimmed(pattern).to_owned());
        convention.matcher("a", "b").map(|_| convention)
    }

    /// True if the path of the Kustomization with this namespace and name matches.
    pub fn fits(&self, path: &str, namespace: &str, name: &str) -> bool {
        let matcher = self.matcher(&globset::escape(namespace), &globset::escape(name));
        matcher.is_ok_and(|matcher| matcher.is_match(trimmed(path)))
    }

    /// The pattern as it was written.
    pub fn pattern(&self) -> &str {
        &self.0
    }

    fn matcher(&self, namespace: &str, name: &str) -> Result<GlobMatcher, globset::Error> {
        let filled = self.0.replace("{namespace}", namespace);
        let glob = Glob::new(&filled.replace("{name}", name))?;
        Ok(glob.compile_matcher())
    }
}

fn trimmed(path: &str) -> &str {
    path.trim_start_matches("./").trim_matches('/')
}

/// An expected range of reconciliation intervals for some namespaces.
#[derive(Clone, Debug)]
pub struct Tier {
    /// The name of the tier in findings.
    pub name: String,
    /// The namespaces.
    pub namespaces: Vec<String>,
    /// The shortest interval.
    pub at_least: Duration,
    /// The longest interval.
    pub at_most: Duration,
    /// The severity of an interval outside of the range.
    pub severity: Severity,
}

impl Default for Settings {
    fn default() -> Self {
        let critical = [
            "cert-manager",
            "external-secrets",
            "flux-system",
            "kube-system",
            "network",
        ];
        Self {
            kubernetes: None,
            flux: None,
            tiers: vec![Tier {
                name: "critical".to_owned(),
                namespaces: critical.map(str::to_owned).to_vec(),
                at_least: Duration::from_secs(60),
                at_most: Duration::from_secs(3600),
                severity: Severity::Info,
            }],
            providers: Vec::new(),
            outside: Vec::new(),
            ingress_classes: Vec::new(),
            secret_reads_a_day: 1000,
            strict_substitution: None,
            ignores_flux: false,
            conventions: Conventions::default(),
            schemas: ByKind::new(),
        }
    }
}

impl Settings {
    /// True if this object is created outside of the repository.
    pub fn is_outside(&self, kind: &str, namespace: &str, name: &str) -> bool {
        let mut outside = self.outside.iter();
        outside.any(|(known, key)| known == kind && key.0 == namespace && key.1 == name)
    }

    /// True if the namespace is in the tier `critical`.
    pub(crate) fn is_critical(&self, namespace: &str) -> bool {
        let mut tiers = self.tiers.iter();
        tiers.any(|tier| {
            tier.name == "critical" && tier.namespaces.iter().any(|known| known == namespace)
        })
    }
}
