//! Custom resources that are applied before their CustomResourceDefinitions.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

use crate::certainty::Doubt;
use crate::finding::{Finding, Severity};
use crate::graph::{Ahead, Graph, Key, Kustomization};
use crate::kustomize::Object;
use crate::rules::helm::chart;
use crate::rules::{Context, Rule, preinstalled};
use crate::yaml::Node;

/// A custom resource without a dependency on its CustomResourceDefinition.
pub(crate) static FLX006: Rule = Rule {
    id: "FLX006",
    title: "a Kustomization with custom resources waits for the one that installs their CRDs",
    severity: Severity::Info,
    consequence: "on a new cluster the apply fails with `no matches for kind` until the other one is done",
    fix: "add the other Kustomization to `dependsOn`",
    page: include_str!("../pages/FLX006.md"),
};

const OPERATOR: &str = "fluxcd.controlplane.io";

/// Charts and projects with CustomResourceDefinitions, and their API groups.
const CHARTS: [(&str, &[&str]); 28] = [
    ("cert-manager", &["cert-manager.io", "acme.cert-manager.io"]),
    ("cilium", &["cilium.io"]),
    ("cloudnative-pg", &["postgresql.cnpg.io"]),
    ("dragonfly-operator", &["dragonflydb.io"]),
    ("external-dns", &["externaldns.k8s.io"]),
    (
        "external-secrets",
        &["external-secrets.io", "generators.external-secrets.io"],
    ),
    ("external-snapshotter", &["snapshot.storage.k8s.io"]),
    ("flux-operator", &["fluxcd.controlplane.io"]),
    ("gateway-api", &["gateway.networking.k8s.io"]),
    (
        "gateway-crds-helm",
        &["gateway.networking.k8s.io", "gateway.envoyproxy.io"],
    ),
    (
        "gateway-helm",
        &["gateway.networking.k8s.io", "gateway.envoyproxy.io"],
    ),
    ("grafana-operator", &["grafana.integreatly.org"]),
    ("keda", &["keda.sh"]),
    ("kube-prometheus-stack", &["monitoring.coreos.com"]),
    ("kubeai", &["kubeai.org"]),
    ("kyverno", &["kyverno.io"]),
    ("longhorn", &["longhorn.io"]),
    ("metallb", &["metallb.io"]),
    ("multus", &["k8s.cni.cncf.io"]),
    ("node-feature-discovery", &["nfd.k8s-sigs.io"]),
    ("prometheus-operator", &["monitoring.coreos.com"]),
    ("prometheus-operator-crds", &["monitoring.coreos.com"]),
    ("rook-ceph", &["ceph.rook.io"]),
    ("seaweedfs-operator", &["seaweed.seaweedfs.com"]),
    ("snapshot-controller", &["snapshot.storage.k8s.io"]),
    ("tailscale-operator", &["tailscale.com"]),
    ("traefik", &["traefik.io"]),
    ("volsync", &["volsync.backube"]),
];

/// A Kustomization that installs the CustomResourceDefinitions of an API group.
struct Provider {
    key: Key,
    /// True if they are part of a chart, which Helm installs some time after the Kustomization is applied.
    is_by_chart: bool,
}

impl Provider {
    /// True if the definitions exist for a Kustomization with these ahead.
    fn is_ahead(&self, ahead: &Ahead) -> bool {
        ahead.ready.contains(&self.key) || !self.is_by_chart && ahead.begun.contains(&self.key)
    }
}

/// Checks the rules of this module.
pub(crate) fn check(context: &Context<'_>) -> Vec<Finding> {
    let graph = context.graph;
    let providers = providers(context);
    let mut findings = Vec::new();
    for (key, kustomization) in &graph.kustomizations {
        let mut seen = BTreeSet::new();
        let ahead = OnceCell::new();
        // A ResourceSet is retried.
        let objects = kustomization.objects.iter();
        for object in objects.filter(|object| !object.is_of_set()) {
            let group = object.group();
            let Some(brought_by) = providers.get(group).filter(|_| seen.insert(group)) else {
                continue;
            };
            let ahead = ahead.get_or_init(|| graph.ahead_of(key));
            if brought_by.iter().any(|provider| provider.is_ahead(ahead)) {
                continue;
            }
            let is_own = brought_by.iter().any(|provider| provider.key == *key);
            let finding = if is_own {
                beside_chart(kustomization, object)
            } else {
                unordered(graph, kustomization, object, &brought_by[0].key)
            };
            // Definitions are often installed apart from their charts.
            let doubt = || {
                let gap = graph.gap_for("apiextensions.k8s.io");
                gap.or_else(|| may_be_given(context, group).then_some(Doubt::MadeElsewhere))
            };
            findings.push(match finding.is_warning_if_new.then(doubt).flatten() {
                Some(doubt) => finding.unproven(doubt),
                None => finding,
            });
        }
    }
    findings
}

/// True if the definitions of a group may exist before Flux runs: Flux needs a network, k3s comes with Traefik, and
/// a script may install any chart.
fn may_be_given(context: &Context<'_>, group: &str) -> bool {
    let mut charts = CHARTS.iter().filter(|(_, groups)| groups.contains(&group));
    ["cilium.io", "traefik.io"].contains(&group)
        || charts.any(|(chart, _)| context.evidence.scripts().install(chart))
}

/// Reports a custom resource beside its chart. Flux validates all objects with a server-side dry run before it
/// applies the first one, and the HelmRelease is one of them.
fn beside_chart(kustomization: &Kustomization, object: &Object) -> Finding {
    let user = &kustomization.object;
    let message = format!(
        "it has {}, whose kind comes with a chart that it installs itself",
        object.display_name()
    );
    Finding::new(&FLX006, user.spec_field_at("path"), message)
        .about(user)
        .consequence("on a new cluster nothing of it is ever applied, not even the HelmRelease of the chart")
        .fix("put the objects of such kinds into a Kustomization of their own, which depends on this one")
        .warning_if_new()
}

fn unordered(
    graph: &Graph,
    kustomization: &Kustomization,
    object: &Object,
    provider: &Key,
) -> Finding {
    let (namespace, name) = provider;
    let message = format!(
        "it has {}, whose kind Kustomization {namespace}/{name} brings, and does not depend on that one",
        object.display_name()
    );
    let user = &kustomization.object;
    let finding = Finding::new(&FLX006, user.spec_field_at("dependsOn"), message).about(user);
    // `dependsOn` would be a cycle if the user makes the provider, or the provider waits for the user.
    let own = kustomization.key();
    let fix = if graph.ahead_of(provider).begun.contains(&own) {
        format!(
            "move the objects of this kind into a Kustomization of their own, which depends on {name}"
        )
    } else if graph.is_ready_after(provider, &own) {
        format!(
            "move what installs the CRD out of {name}, which waits for this Kustomization, into one of its own, and depend on that"
        )
    } else {
        // Flux tries again, and succeeds once the other one is done.
        let fix = format!("add `name: {name}` with `namespace: {namespace}` to `dependsOn`");
        return finding.fix(fix);
    };
    finding.fix(fix).warning_if_new()
}

/// The Kustomizations that install the CustomResourceDefinitions of each API group. The settings come first. Flux's
/// own kinds, and those that a bootstrap installs, exist before the first Kustomization.
fn providers(context: &Context<'_>) -> BTreeMap<String, Vec<Provider>> {
    let graph = context.graph;
    let mut providers: BTreeMap<String, Vec<Provider>> = BTreeMap::new();
    let mut add = |group: &str, key: Key, is_by_chart| {
        let provider = Provider { key, is_by_chart };
        providers
            .entry(group.to_owned())
            .or_default()
            .push(provider);
    };
    for (kustomization, object) in graph.objects() {
        let key = kustomization.key();
        if object.is("apiextensions.k8s.io", "CustomResourceDefinition") {
            let group = object.spec(&["group"]).and_then(Node::text);
            add(group.unwrap_or_default(), key, false);
        } else if let Some(name) = chart::name(graph, object) {
            let charts = CHARTS.iter().filter(|(chart, _)| *chart == name);
            for group in charts.flat_map(|(_, groups)| *groups) {
                add(group, key.clone(), true);
            }
        }
    }
    for (group, key) in &context.settings.providers {
        if graph.kustomizations.contains_key(key) {
            let (key, is_by_chart) = (key.clone(), false);
            providers.insert(group.clone(), vec![Provider { key, is_by_chart }]);
        }
    }
    let given = given(context);
    // The Flux Operator runs before the Flux that it installs.
    let has_instance = graph.of_kind(OPERATOR, "FluxInstance").next().is_some()
        || graph
            .helm_releases()
            .any(|it| it.spec(&["values", "instance"]).is_some());
    let is_of_flux =
        |group: &str| group.ends_with(".fluxcd.io") || has_instance && group == OPERATOR;
    providers.retain(|group, _| !is_of_flux(group) && !given.contains(&**group));
    providers
}

/// The API groups that a bootstrap installs.
fn given<'a>(context: &Context<'a>) -> BTreeSet<&'a str> {
    let Context {
        graph, installed, ..
    } = context;
    let releases = graph
        .helm_releases()
        .filter(|release| installed.contains(release.name()));
    let of_releases: BTreeSet<String> = releases
        .filter_map(|release| chart::name(graph, release))
        .collect();
    let charts = CHARTS
        .iter()
        .filter(|(chart, _)| installed.contains(*chart) || of_releases.contains(*chart));
    let definitions = preinstalled::objects(context, "CustomResourceDefinition");
    let defined = definitions.filter_map(|definition| definition.spec(&["group"])?.text());
    charts
        .flat_map(|(_, groups)| *groups)
        .copied()
        .chain(defined)
        .collect()
}
