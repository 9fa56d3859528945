//! One place for each setting that has an old field and a newer document, mostly the document.
//!
//! The meaning of the old fields is that of the bridges in `pkg/machinery/config/types/v1alpha1`.

mod kubernetes;
mod machine;

use super::tree::{self, decode, shift};
use crate::generate::{CONTROL_PLANE, audit_policy, host};
use crate::path::is_among;
use crate::role::Component;
use crate::version::Version;
use kubernetes::{authorities, authorizers, cni};
use machine::{discovery, features, install, named};
use nico_yaml::{Node, Value};

/// Fields that mean the same in another place. A part comes before its whole.
const MOVES: &[(&str, &str)] = &[
    ("machine.network.hostname", "HostnameConfig.hostname"),
    ("machine.network.nameservers", "ResolverConfig.nameservers"),
    (
        "machine.network.searchDomains",
        "ResolverConfig.searchDomains.domains",
    ),
    (
        "machine.network.disableSearchDomain",
        "ResolverConfig.searchDomains.disableDefault",
    ),
    ("machine.network.kubespan", "KubeSpanConfig"),
    ("machine.time.servers", "TimeSyncConfig.ntp.servers"),
    ("machine.time.bootTimeout", "TimeSyncConfig.bootTimeout"),
    ("machine.features.hostDNS", "ResolverConfig.hostDNS"),
    ("machine.features.kubePrism", "KubePrismConfig"),
    (
        "machine.features.kubernetesTalosAPIAccess",
        "KubeTalosAPIAccessConfig",
    ),
    ("machine.env", "EnvironmentConfig.variables"),
    ("machine.sysctls", "SysctlConfig.params"),
    ("machine.sysfs", "SysfsConfig.params"),
    ("machine.udev.rules", "UdevRulesConfig.rules"),
    ("machine.nodeLabels", "KubeNodeConfig.labels"),
    ("machine.nodeAnnotations", "KubeNodeConfig.annotations"),
    ("machine.nodeTaints", "KubeNodeConfig.taints"),
    ("machine.kubelet.nodeIP", "KubeNodeConfig.nodeIP"),
    (
        "machine.kubelet.registerWithFQDN",
        "KubeNodeConfig.registerWithFQDN",
    ),
    (
        "machine.kubelet.skipNodeRegistration",
        "KubeNodeConfig.skipNodeRegistration",
    ),
    (
        "machine.kubelet.credentialProviderConfig",
        "KubeCredentialProviderConfig.configuration",
    ),
    ("machine.kubelet.extraConfig", "KubeletConfig.config"),
    ("machine.kubelet", "KubeletConfig"),
    ("cluster.id", "DiscoveryIdentityConfig.clusterID"),
    ("cluster.secret", "DiscoveryIdentityConfig.clusterSecret"),
    ("cluster.clusterName", "KubeClusterConfig.clusterName"),
    (
        "cluster.controlPlane.endpoint",
        "KubeClusterConfig.endpoint",
    ),
    (
        "cluster.controlPlane.localAPIServerPort",
        "KubeAPIServerConfig.apiPort",
    ),
    ("cluster.network.dnsDomain", "KubeNetworkConfig.dnsDomain"),
    ("cluster.network.podSubnets", "KubeNetworkConfig.podSubnets"),
    (
        "cluster.network.serviceSubnets",
        "KubeNetworkConfig.serviceSubnets",
    ),
    ("cluster.network.cni.flannel", "KubeFlannelCNIConfig"),
    (
        "cluster.apiServer.certSANs",
        "KubeAPIServerConfig.certExtraSANs",
    ),
    (
        "cluster.apiServer.auditPolicy",
        "KubeAuditPolicyConfig.configuration",
    ),
    ("cluster.apiServer", "KubeAPIServerConfig"),
    ("cluster.controllerManager", "KubeControllerManagerConfig"),
    ("cluster.scheduler", "KubeSchedulerConfig"),
    ("cluster.proxy", "KubeProxyConfig"),
    ("cluster.coreDNS", "KubeCoreDNSConfig"),
    (
        "UnattendedInstallConfig.installer.image",
        "machine.install.image",
    ),
    (
        "UnattendedInstallConfig.provisioning.wipe",
        "machine.install.wipe",
    ),
    ("EtcdMemberConfig", "cluster.etcd"),
];

/// Like [`MOVES`], from base64 to PEM.
const KEYS: &[(&str, &str)] = &[
    ("cluster.ca.crt", "KubeAPIServerCAConfig.issuingCA.cert"),
    ("cluster.ca.key", "KubeAPIServerCAConfig.issuingCA.key"),
    (
        "cluster.aggregatorCA.crt",
        "KubeAggregatorCAConfig.issuingCA.cert",
    ),
    (
        "cluster.aggregatorCA.key",
        "KubeAggregatorCAConfig.issuingCA.key",
    ),
    ("cluster.etcd.ca.crt", "EtcdCAConfig.issuingCA.cert"),
    ("cluster.etcd.ca.key", "EtcdCAConfig.issuingCA.key"),
    (
        "cluster.serviceAccount.key",
        "KubeServiceAccountConfig.issuer.privateKey",
    ),
];

/// Like [`MOVES`], from `disabled` to `enabled`.
const SWITCHES: &[(&str, &str)] = &[
    ("machine.time.disabled", "TimeSyncConfig.enabled"),
    (
        "machine.controlPlane.controllerManager.disabled",
        "KubeControllerManagerConfig.enabled",
    ),
    (
        "machine.controlPlane.scheduler.disabled",
        "KubeSchedulerConfig.enabled",
    ),
    ("cluster.proxy.disabled", "KubeProxyConfig.enabled"),
    ("cluster.coreDNS.disabled", "KubeCoreDNSConfig.enabled"),
];

/// Settings that only control planes act on.
const OF_CONTROL_PLANES: &str = "KubeAPIServerConfig KubeAuditPolicyConfig KubeControllerManagerConfig \
    KubeCoreDNSConfig KubeFlannelCNIConfig KubeProxyConfig KubeSchedulerConfig cluster.network.cni \
    cluster.allowSchedulingOnControlPlanes cluster.allowSchedulingOnMasters";

pub(super) fn translate(tree: &mut Node, talos: Version) {
    let is_control_plane = tree
        .text_at("machine.type")
        .is_some_and(|role| is_among(role, "controlplane init"));
    implied(tree, talos, is_control_plane);
    if is_control_plane {
        cni(tree);
        authorizers(tree);
    }
    for (old, new) in SWITCHES {
        if let Some(Value::Bool(value)) = tree.at_mut(old).map(|node| &mut node.value) {
            *value = !*value;
            shift(tree, old, new);
        }
    }
    for (old, new) in KEYS {
        decode(tree, old);
        shift(tree, old, new);
    }
    named(tree);
    for (old, new) in MOVES {
        shift(tree, old, new);
    }
    features(tree);
    discovery(tree);
    install(tree);
    authorities(tree);
    without_effect(tree, is_control_plane);
}

/// Writes out what Talos takes for granted in one form and not in the other.
fn implied(tree: &mut Node, talos: Version, is_control_plane: bool) {
    if tree.get("KubeletConfig").is_some() {
        tree::put(
            tree.entry_at("KubeletConfig.disableManifestsDirectory"),
            Value::Bool(true).into(),
        );
    }
    if let Some(origin) = tree
        .get("KubeAPIServerConfig")
        .map(|document| document.origin.clone())
    {
        let probes = Node {
            origin,
            ..Value::Bool(true).into()
        };
        tree::put(tree.entry_at("KubeAPIServerConfig.startupProbes"), probes);
    }
    if tree.get("UnattendedInstallConfig").is_some() {
        tree::put(
            tree.entry_at("UnattendedInstallConfig.provisioning.wipe"),
            Value::Bool(true).into(),
        );
    }
    if is_control_plane && tree.get("KubeNodeConfig").is_none() {
        tree::put(
            tree.entry_at("machine.nodeLabels").entry(CONTROL_PLANE),
            "".into(),
        );
        let [new, old] = [
            "cluster.allowSchedulingOnControlPlanes",
            "cluster.allowSchedulingOnMasters",
        ]
        .map(|path| tree.take(path));
        let allowed = new.or(old).unwrap_or_else(|| Node {
            label: Some("cluster.allowSchedulingOnControlPlanes".into()),
            ..Node::default()
        });
        let taint = if allowed.is_true() {
            Value::Null
        } else {
            Value::Text("NoSchedule".to_owned())
        };
        let place = tree.entry_at("machine.nodeTaints").entry(CONTROL_PLANE);
        if place.is_null() || !allowed.is_true() {
            *place = allowed.with(taint);
        }
    }
    // Talos has come to do these whatever the field says, and has stopped generating it.
    tree.take("persist");
    for (field, minor) in [
        ("machine.features.rbac", 12),
        ("machine.features.apidCheckExtKeyUsage", 12),
        ("cluster.apiServer.disablePodSecurityPolicy", 4),
    ] {
        if talos.is_from(minor) && tree.at(field).is_some_and(Node::is_true) {
            tree.take(field);
        }
    }
}

/// Removes what another setting makes meaningless, and fills in the defaults that are whole maps.
fn without_effect(tree: &mut Node, is_control_plane: bool) {
    if tree.text_at("HostnameConfig.hostname").is_some() {
        tree.take("HostnameConfig.auto");
    }
    for component in Component::ALL {
        if let Some(document) = tree
            .get_mut(component.kind())
            .filter(|document| document.text_at("enabled") == Some("false"))
        {
            document.remove("image");
        }
    }
    if let Some(endpoint) = tree
        .text_at("KubeClusterConfig.endpoint")
        .map(str::to_owned)
    {
        // The certificate has the endpoint's name anyway; up to 1.11 it was generated into the list.
        if let Some(Value::List(names)) = tree
            .at_mut("KubeAPIServerConfig.certExtraSANs")
            .map(|list| &mut list.value)
        {
            names.retain(|name| name.text() != Some(&host(&endpoint)));
        }
        if tree.text_at("KubeServiceAccountConfig.issuer.issuerURL") == Some(&endpoint) {
            tree.take("KubeServiceAccountConfig.issuer.issuerURL");
        }
    }
    if !is_control_plane {
        for path in OF_CONTROL_PLANES.split_ascii_whitespace() {
            tree.take(path);
        }
    } else if tree
        .at("KubeAuditPolicyConfig.configuration")
        .is_none_or(Node::is_empty)
    {
        *tree.entry_at("KubeAuditPolicyConfig.configuration") =
            Node::from_json(&audit_policy(), None);
    }
}
