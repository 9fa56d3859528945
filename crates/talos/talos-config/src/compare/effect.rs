//! The effect of a change on a node. Paths are those of the one form.

use nico_yaml::Node;
use serde::Serialize;

use crate::path::{Path, is_among};
use crate::role::Component;
use crate::version::Version;

/// What a change takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Effect {
    /// It acts when it is applied.
    Immediate,
    /// It acts when it is applied, and could cut the node off: it is to be tried first.
    Network,
    /// Talos refuses it without a reboot, or takes it and waits for one without saying so.
    Reboot,
    /// It never acts on a node that is installed.
    Install,
    /// It is the version of a component of Kubernetes, which only an upgrade may change.
    Kubernetes,
    /// It is a key or a token of the cluster: the node would not belong to it any more.
    ClusterSecrets,
    /// It changes the CNI, or the subnets of Pods or Services, on which running Pods depend.
    ClusterNetwork,
    /// It is stored, and the installer reads it during the next upgrade.
    NextUpgrade,
    /// It says the same thing in another way, such as a field that moves to its own document.
    Spelling,
}

const CLUSTER_SECRETS: &[&str] = &[
    "machine.token",
    "machine.ca",
    "cluster.token",
    "*.issuingCA",
    "DiscoveryIdentityConfig",
    "KubeEtcdEncryptionConfig",
    "KubeServiceAccountConfig.issuer.privateKey",
];

const NETWORK_KINDS: &str = "BGPInstanceConfig BlackholeRouteConfig BondConfig BridgeConfig \
    DHCPv4Config DHCPv6Config DummyLinkConfig EthernetConfig HCloudVIPConfig HostnameConfig \
    KubeSpanConfig KubeSpanEndpointsConfig Layer2VIPConfig LinkAliasConfig LinkConfig MacVLANConfig \
    NetworkDefaultActionConfig NetworkRuleConfig RoutingRuleConfig SideroLinkConfig StaticHostConfig \
    VLANConfig VRFConfig VXLANConfig VethConfig WireguardConfig";

const NETWORK: &[&str] = &[
    "machine.network",
    "ResolverConfig.nameservers",
    "ResolverConfig.searchDomains",
];

const CLUSTER_NETWORK: &[&str] = &[
    "cluster.network.cni.name",
    "KubeNetworkConfig.podSubnets",
    "KubeNetworkConfig.serviceSubnets",
];

/// The fields of `machine.install` that also matter on an installed node.
pub(super) const READ_BY_UPGRADES: &[&str] = &[
    "machine.install.extraKernelArgs",
    "machine.install.grubUseUKICmdline",
    "machine.install.legacyBIOSSupport",
];

/// The fields that `CanApplyImmediate` lets change, up to Talos 1.13. Each of them has been on
/// its list since it exists, but for `machine.ca`.
pub(super) const WITHOUT_REBOOT: &[&str] = &[
    "debug",
    "cluster",
    "machine.acceptedCAs",
    "machine.ca",
    "machine.certSANs",
    "machine.controlPlane",
    "machine.features.hostDNS",
    "machine.features.imageCache",
    "machine.features.kubePrism",
    "machine.features.kubernetesTalosAPIAccess",
    "machine.features.nodeAddressSortAlgorithm",
    "machine.install",
    "machine.kernel",
    "machine.kubelet",
    "machine.logging",
    "machine.network",
    "machine.nodeAnnotations",
    "machine.nodeLabels",
    "machine.nodeTaints",
    "machine.pods",
    "machine.registries",
    "machine.seccompProfiles",
    "machine.sysctls",
    "machine.sysfs",
    "machine.time",
];

/// Read at boot alone, though Talos 1.14 applies everything without a reboot.
const READ_AT_BOOT: &[&str] = &[
    "cluster.etcd",
    "*.encryption",
    "KernelModuleConfig",
    "SecurityProfileConfig.workloadIsolation",
    "VolumeConfig.mount",
];

pub(super) fn of(path: &Path, from: Option<&Node>, to: Option<&Node>, talos: Version) -> Effect {
    let is_written_in = |section: &str| {
        let mut labels = [from, to]
            .into_iter()
            .flatten()
            .filter_map(|node| node.label.as_deref());
        labels.any(|label| label.starts_with(section))
    };
    if is_cluster_secret(path) && !keeps_keys(path, from, to) {
        Effect::ClusterSecrets
    } else if path.is(CLUSTER_NETWORK) {
        Effect::ClusterNetwork
    } else if path.is(READ_BY_UPGRADES) {
        Effect::NextUpgrade
    } else if path.is_within(&["machine.install", "UnattendedInstallConfig"]) {
        Effect::Install
    } else if (path.kind() == "machine" && !path.is_within(WITHOUT_REBOOT))
        || path.kind() == "EnvironmentConfig"
        || is_written_in("machine.udev")
        || is_written_in("machine.features.stableHostname")
        || (talos.is_from(14) && path.is_within(READ_AT_BOOT))
    {
        Effect::Reboot
    } else if is_among(path.kind(), NETWORK_KINDS) || path.is_within(NETWORK) {
        Effect::Network
    } else {
        Effect::Immediate
    }
}

pub(super) fn is_cluster_secret(path: &Path) -> bool {
    path.is_within(CLUSTER_SECRETS)
}

/// True for a change of the encryption in etcd after which every key is still there, under its name.
pub(super) fn keeps_keys(path: &Path, from: Option<&Node>, to: Option<&Node>) -> bool {
    let is_lost = |key: &Node| {
        key.get("secret").is_some() && !to.is_some_and(|to| to.any(&|other| other == key))
    };
    path.kind() == "KubeEtcdEncryptionConfig" && !from.is_some_and(|from| from.any(&is_lost))
}

pub(super) fn is_image_of_component(path: &Path) -> bool {
    path.is(&["*.image"])
        && Component::ALL
            .iter()
            .any(|component| component.kind() == path.kind())
}
