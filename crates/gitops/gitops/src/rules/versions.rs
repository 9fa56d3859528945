//! `FLX025`: removed and unserved API versions.

use std::collections::{BTreeSet, HashMap};

use crate::finding::{Finding, Severity};
use crate::graph::{Graph, HELM_GROUP, KUSTOMIZE_GROUP, SOURCE_GROUP};
use crate::kustomize::Object;
use crate::rules::{Rule, installed_flux};
use crate::schema::Schemas;
use crate::settings::Settings;
use crate::yaml::Value;

/// An API version that is not served.
pub static FLX025: Rule = Rule {
    id: "FLX025",
    title: "the version of an object is served by the Flux and the Kubernetes in use",
    severity: Severity::Error,
    consequence: "the API server has no such kind, and refuses the object",
    fix: "write a version that is served",
    page: include_str!("pages/FLX025.md"),
};

/// Removed versions of Kubernetes' own kinds, and the minor release that removed them. Newer kinds may begin in a
/// version that others have left.
const GONE: [(&str, &str, &[&str], u32); 22] = [
    (
        "admissionregistration.k8s.io",
        "v1beta1",
        &[
            "MutatingWebhookConfiguration",
            "ValidatingWebhookConfiguration",
        ],
        22,
    ),
    (
        "apiextensions.k8s.io",
        "v1beta1",
        &["CustomResourceDefinition"],
        22,
    ),
    ("apps", "v1beta1", &["Deployment", "StatefulSet"], 16),
    (
        "apps",
        "v1beta2",
        &["DaemonSet", "Deployment", "ReplicaSet", "StatefulSet"],
        16,
    ),
    ("autoscaling", "v2beta1", &["HorizontalPodAutoscaler"], 25),
    ("autoscaling", "v2beta2", &["HorizontalPodAutoscaler"], 26),
    ("batch", "v1beta1", &["CronJob"], 25),
    (
        "certificates.k8s.io",
        "v1beta1",
        &["CertificateSigningRequest"],
        22,
    ),
    ("coordination.k8s.io", "v1beta1", &["Lease"], 22),
    ("discovery.k8s.io", "v1beta1", &["EndpointSlice"], 25),
    ("events.k8s.io", "v1beta1", &["Event"], 25),
    (
        "extensions",
        "v1beta1",
        &[
            "DaemonSet",
            "Deployment",
            "NetworkPolicy",
            "PodSecurityPolicy",
            "ReplicaSet",
        ],
        16,
    ),
    ("extensions", "v1beta1", &["Ingress"], 22),
    ("flowcontrol.apiserver.k8s.io", "v1beta1", FLOWS, 26),
    ("flowcontrol.apiserver.k8s.io", "v1beta2", FLOWS, 29),
    ("flowcontrol.apiserver.k8s.io", "v1beta3", FLOWS, 32),
    (
        "networking.k8s.io",
        "v1beta1",
        &["Ingress", "IngressClass"],
        22,
    ),
    (
        "policy",
        "v1beta1",
        &["PodDisruptionBudget", "PodSecurityPolicy"],
        25,
    ),
    (
        "rbac.authorization.k8s.io",
        "v1beta1",
        &["ClusterRole", "ClusterRoleBinding", "Role", "RoleBinding"],
        22,
    ),
    ("scheduling.k8s.io", "v1beta1", &["PriorityClass"], 22),
    (
        "storage.k8s.io",
        "v1beta1",
        &["CSIDriver", "CSINode", "StorageClass", "VolumeAttachment"],
        22,
    ),
    ("storage.k8s.io", "v1beta1", &["CSIStorageCapacity"], 27),
];

const FLOWS: &[&str] = &["FlowSchema", "PriorityLevelConfiguration"];

/// Removed versions of Flux' own kinds, and the minor release of Flux 2 that removed them.
const GONE_FROM_FLUX: [(&str, &str, u32); 10] = [
    (HELM_GROUP, "v2beta1", 7),
    (HELM_GROUP, "v2beta2", 8),
    (KUSTOMIZE_GROUP, "v1beta1", 7),
    (KUSTOMIZE_GROUP, "v1beta2", 8),
    (SOURCE_GROUP, "v1beta1", 7),
    (SOURCE_GROUP, "v1beta2", 8),
    ("image.toolkit.fluxcd.io", "v1beta1", 7),
    ("image.toolkit.fluxcd.io", "v1beta2", 9),
    ("notification.toolkit.fluxcd.io", "v1beta1", 7),
    ("notification.toolkit.fluxcd.io", "v1beta2", 9),
];

/// The oldest Kubernetes that a cluster of unknown version is assumed to run, and the same with a Flux before 2.0.
const OLDEST: u32 = 27;
const OLDEST_WITH_EARLY_FLUX: u32 = 16;

/// The served API versions, as far as they are known.
pub(super) struct Versions {
    /// The minor number of the oldest Kubernetes 1 that the cluster may run.
    kubernetes: u32,
    /// The minor number of Flux 2.
    flux: Option<u32>,
    /// The versions in the CustomResourceDefinitions of the repository, by `GROUP/KIND`.
    defined: HashMap<String, BTreeSet<String>>,
}

impl Versions {
    pub(super) fn new(graph: &Graph, settings: &Settings) -> Self {
        let mut defined: HashMap<String, BTreeSet<String>> = HashMap::new();
        for (_, object) in graph.objects() {
            if object.is("apiextensions.k8s.io", "CustomResourceDefinition")
                && graph.is_fact(object)
                && let Some((kind, versions)) = served(object)
            {
                defined.entry(kind).or_default().extend(versions);
            }
        }
        let oldest = || match installed_flux::predates_2(graph) {
            true => OLDEST_WITH_EARLY_FLUX,
            false => OLDEST,
        };
        Self {
            kubernetes: settings.kubernetes.unwrap_or_else(oldest),
            flux: installed_flux::minor_version(graph, settings),
            defined,
        }
    }

    /// Checks the API version of an object.
    pub(super) fn check(&self, object: &Object) -> Option<Finding> {
        let node = object.node.get("apiVersion")?;
        let report = |message| Finding::new(&FLX025, node.at, message).about(object);
        let kind = object.kind();
        let gone = GONE.iter().find(|(group, version, kinds, _)| {
            object.group() == *group && object.version() == *version && kinds.contains(&kind)
        });
        if let Some((.., since)) = gone {
            let version = object.api_version();
            let finding = report(format!("Kubernetes dropped {version} {kind} in 1.{since}"));
            let is_gone = self.kubernetes >= *since;
            return Some(if is_gone {
                finding
            } else {
                deprecated(finding)
            });
        }
        match self.of_flux(object) {
            Some((message, true)) => Some(report(message)),
            Some((message, false)) => Some(deprecated(report(message))),
            None => self.undefined(object).map(report),
        }
    }

    /// Checks the API version of a kind of Flux. True if it is removed, and not only deprecated.
    fn of_flux(&self, object: &Object) -> Option<(String, bool)> {
        let (group, version, kind) = (object.group(), object.version(), object.kind());
        let name = object.api_version();
        let gone = GONE_FROM_FLUX
            .iter()
            .find(|gone| (gone.0, gone.1) == (group, version));
        if let Some((.., since)) = gone
            && self.flux.is_some_and(|minor| minor >= *since)
        {
            return Some((format!("Flux dropped {name} {kind} in 2.{since}"), true));
        }
        if ![HELM_GROUP, KUSTOMIZE_GROUP, SOURCE_GROUP].contains(&group) {
            return None;
        }
        let older = self
            .flux
            .filter(|minor| *minor < 6 && kind == "OCIRepository");
        if let Some(minor) = older {
            // The latest version there.
            let message = format!("Flux 2.{minor} has OCIRepository as v1beta2; v1 comes with 2.6");
            return (version == "v1").then_some((message, true));
        }
        if !Schemas::flux_has(object) {
            let is_kind = Schemas::flux_has_kind(object);
            return is_kind.then(|| (format!("Flux has no {name} {kind}"), true));
        }
        let is_old = version.contains("beta");
        is_old.then(|| (format!("{name} {kind} is deprecated"), false))
    }

    /// Reports a version that the CustomResourceDefinition does not serve.
    fn undefined(&self, object: &Object) -> Option<String> {
        let (group, kind) = (object.group(), object.kind());
        let served = self.defined.get(&format!("{group}/{kind}"))?;
        let served_ones = served
            .iter()
            .map(String::as_str)
            .collect::<Vec<_>>()
            .join(", ");
        let version = object.version();
        let message = format!("the definition of {kind} serves {served_ones}, and not {version}");
        (!served.contains(version)).then_some(message)
    }
}

/// The kind of a CustomResourceDefinition, and its served versions.
fn served(definition: &Object) -> Option<(String, Vec<String>)> {
    let group = definition.spec(&["group"])?.text()?;
    let kind = definition.spec(&["names", "kind"])?.text()?;
    let versions = definition.spec(&["versions"])?.items().iter();
    let served = versions.filter(|version| {
        let served = version.get("served");
        served.is_some_and(|served| served.value == Value::Bool(true))
    });
    let served = served.filter_map(|version| version.text_of("name").map(str::to_owned));
    Some((format!("{group}/{kind}"), served.collect()))
}

fn deprecated(finding: Finding) -> Finding {
    finding
        .warning_if_new()
        .consequence("a later version refuses the object")
        .fix("write the newest version of the kind")
}
