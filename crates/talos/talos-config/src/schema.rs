//! The types of Talos' fields, as far as reading and merging depend on them, and the kinds of documents.
//!
//! From `pkg/machinery/config/types`. This is no complete schema: a field that is not named here
//! keeps its spelling, so that the node reads it as it would have read the patch.

use nico_yaml::{Node, Value, scalar};

use crate::path::{Path, is_among};

/// The Go type of a map.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Shape {
    /// A struct.
    Fields,
    /// `map[string]string`
    Texts,
    /// Any keys, with values of one other type.
    Entries,
    /// `map[string]any`, which Talos passes on to another program.
    Free,
}

const TEXTS: &[&str] = &[
    "machine.env",
    "machine.sysctls",
    "machine.sysfs",
    "machine.nodeLabels",
    "machine.nodeAnnotations",
    "machine.nodeTaints",
    "machine.kubelet.extraArgs",
    "machine.logging.destinations.extraTags",
    "cluster.*.extraArgs",
    "cluster.*.env",
    "cluster.extraManifestHeaders",
    "*.extraArgs",
    "*.env",
    "EnvironmentConfig.variables",
    "KubeExternalManifestConfig.headers",
    "KubeNodeConfig.labels",
    "KubeNodeConfig.annotations",
    "KubeNodeConfig.taints",
    "SysctlConfig.params",
    "SysfsConfig.params",
];

const ENTRIES: &[&str] = &[
    "machine.registries.mirrors",
    "machine.registries.config",
    "EthernetConfig.features",
];

const FREE: &[&str] = &[
    "machine.pods",
    "machine.baseRuntimeSpecOverrides",
    "machine.seccompProfiles.value",
    "machine.kubelet.extraConfig",
    "machine.kubelet.credentialProviderConfig",
    "cluster.apiServer.admissionControl.configuration",
    "cluster.apiServer.auditPolicy",
    "cluster.apiServer.authorizationConfig.webhook",
    "cluster.scheduler.config",
    "cluster.*.resources.*",
    "*.resources.*",
    "*.configuration",
    "*.config",
    "CRIBaseRuntimeSpecConfig.overrides",
    "KubeAuthorizerConfig.webhook",
    "KubeFlannelCNIConfig.backendExtraConfig",
    "KubeStaticPodConfig.pod",
];

/// Fields with the tag `merge:"replace"`.
const REPLACED: &[&str] = &[
    "cluster.network.podSubnets",
    "cluster.network.serviceSubnets",
    "cluster.apiServer.auditPolicy",
    "BGPInstanceConfig.advertise",
    "BGPInstanceConfig.importRoutes",
    "BGPInstanceConfig.neighbors",
    "CRIBaseRuntimeSpecConfig.overrides",
    "KubeStaticPodConfig.pod",
    "KubeAuditPolicyConfig.configuration",
    "KubeAuthenticationConfig.configuration",
    "KubeCredentialProviderConfig.configuration",
    "KubeNetworkConfig.podSubnets",
    "KubeNetworkConfig.serviceSubnets",
    "NetworkRuleConfig.ingress",
    "NetworkRuleConfig.portSelector.ports",
];

const BOOLEANS: &str = "advertiseKubernetesNetworks allowDownPeerBypass \
    allowSchedulingOnControlPlanes allowSchedulingOnMasters apidCheckExtKeyUsage bootloader \
    checkSecurebootStatusOnEnroll debug defaultRuntimeSeccompProfileEnabled dhcp disableDefault \
    disableManifestsDirectory disablePodSecurityPolicy disableSearchDomain disabled diskQuotaSupport \
    dummy enabled filtering forwardKubeDNSToHost grow grubUseUKICmdline harvestExtraEndpoints ignore \
    ignoreHostname insecureSkipVerify ipv4 ipv6 kubeNetworkPoliciesEnabled legacyBIOSSupport \
    localEnabled lockToState multicast overridePath persist physical projectQuotaSupport rbac \
    readOnly readonly reboot registerWithFQDN resolveMemberNames rx-push secure selinuxCategories \
    shrinkerEnabled skipFallback skipNodeRegistration stableHostname startupProbes tcp-data-split \
    tx-push up useCarrier vlanFiltering wipe workloadIsolation";

const NUMBERS: &str = "apiPort arpInterval backendMTU backendPort blockSize combined containerID \
    downdelay firewallMark hostID keySize listenPort localAPIServerPort maxPoolPercent metric miimon \
    minLinks mtu other permissions port routeMetric routePriority rx slot tx updelay vlanID vlanId";

/// The fields of the `v1alpha1` document down to the second level. New settings get documents.
pub(crate) const SECTIONS: [(&str, &str); 3] = [
    ("", "version debug persist machine cluster"),
    (
        "machine",
        "type token ca acceptedCAs certSANs controlPlane kubelet pods network disks install files env \
         time sysctls sysfs registries systemDiskEncryption features udev logging kernel \
         seccompProfiles baseRuntimeSpecOverrides nodeLabels nodeAnnotations nodeTaints",
    ),
    (
        "cluster",
        "id secret controlPlane clusterName network token aescbcEncryptionSecret \
         secretboxEncryptionSecret ca acceptedCAs aggregatorCA serviceAccount apiServer \
         controllerManager proxy scheduler discovery etcd coreDNS externalCloudProvider extraManifests \
         extraManifestHeaders inlineManifests adminKubeconfig allowSchedulingOnMasters \
         allowSchedulingOnControlPlanes",
    ),
];

/// The kinds of documents, by the minor version of Talos that brought them.
const KINDS: &[(u32, &str)] = &[
    (5, "EventSinkConfig KmsgLogConfig SideroLinkConfig"),
    (6, "NetworkDefaultActionConfig NetworkRuleConfig"),
    (7, "ExtensionServiceConfig WatchdogTimerConfig"),
    (8, "KubeSpanEndpointsConfig TrustedRootsConfig VolumeConfig"),
    (10, "EthernetConfig PCIDriverRebindConfig UserVolumeConfig"),
    (
        11,
        "ExistingVolumeConfig RawVolumeConfig SwapVolumeConfig ZswapConfig",
    ),
    (
        12,
        "BondConfig BridgeConfig DHCPv4Config DHCPv6Config DummyLinkConfig HCloudVIPConfig \
         HostnameConfig Layer2VIPConfig LinkAliasConfig LinkConfig OOMConfig RegistryAuthConfig \
         RegistryMirrorConfig RegistryTLSConfig ResolverConfig StaticHostConfig TimeSyncConfig \
         VLANConfig WireguardConfig",
    ),
    (
        13,
        "BlackholeRouteConfig EnvironmentConfig ExternalVolumeConfig ImageVerificationConfig \
         KubeSpanConfig RoutingRuleConfig TCPProbeConfig VRFConfig",
    ),
    (
        14,
        "BGPInstanceConfig CRIBaseRuntimeSpecConfig CRICustomizationConfig DiscoveryIdentityConfig \
         DiscoveryServiceConfig EtcFileConfig FilesystemScrubConfig FilesystemTrimConfig \
         HTTPProbeConfig ImageCacheConfig KernelModuleConfig KubeAPIServerCAConfig \
         KubeAPIServerConfig KubeAdmissionControlConfig KubeAggregatorCAConfig KubeAuditPolicyConfig \
         KubeAuthenticationConfig KubeAuthorizerConfig KubeClusterConfig KubeControllerManagerConfig \
         KubeCoreDNSConfig KubeCredentialProviderConfig KubeEtcdEncryptionConfig \
         KubeExternalManifestConfig KubeFlannelCNIConfig KubeInlineManifestConfig KubeNetworkConfig \
         KubeNodeConfig KubePrismConfig KubeProxyConfig KubeSchedulerConfig KubeServiceAccountConfig \
         KubeStaticPodConfig KubeTalosAPIAccessConfig KubeletConfig LVMLogicalVolumeConfig \
         LVMVolumeGroupConfig RAIDArrayConfig SecurityProfileConfig SysctlConfig SysfsConfig \
         UdevRulesConfig UnattendedInstallConfig VethConfig ContainerConfig",
    ),
    (
        15,
        "DiskSMARTConfig EtcdCAConfig EtcdMemberConfig KubeAuthenticationWebhookConfig",
    ),
];

/// The newest minor version of Talos of which [`KINDS`] has every kind.
pub(crate) const ALL_KINDS_UP_TO: u32 = 12;

/// The minor version of Talos that brought a kind.
pub(crate) fn since(kind: &str) -> Option<u32> {
    let row = KINDS.iter().find(|(_, kinds)| is_among(kind, kinds));
    row.map(|(minor, _)| *minor)
}

/// The shape of the map at a path, which lies in a map of the shape `outer`.
pub(crate) fn shape(outer: Shape, path: &Path) -> Shape {
    if outer == Shape::Free || path.is(FREE) {
        Shape::Free
    } else if outer == Shape::Texts || path.is(TEXTS) {
        Shape::Texts
    } else if path.is(ENTRIES) {
        Shape::Entries
    } else {
        Shape::Fields
    }
}

pub(crate) fn is_duration(path: &Path) -> bool {
    let durations =
        "bootTimeout certLifetime interval persistentKeepaliveInterval sampleInterval timeout";
    is_among(path.last(), durations) && !path.is_within(FREE) && !path.is_within(TEXTS)
}

pub(crate) fn is_replaced(path: &Path) -> bool {
    path.is(REPLACED)
}

/// The field by which a patch finds the item of a list to merge into; none where lists are appended.
pub(crate) fn merge_key(path: &Path) -> Option<&'static str> {
    [
        ("machine.network.interfaces", "interface"),
        ("machine.network.interfaces.vlans", "vlanId"),
        ("cluster.apiServer.admissionControl", "name"),
        ("ExtensionServiceConfig.configFiles", "mountPath"),
    ]
    .into_iter()
    .find_map(|(list, key)| path.is(&[list]).then_some(key))
}

/// Gives scalars the types of their fields, as Go's decoder does.
pub(crate) fn assign_types(node: &mut Node, path: &Path, outer: Shape) {
    let own = shape(outer, path);
    if own == Shape::Free {
        return node.resolve();
    }
    match &mut node.value {
        Value::Map(fields) => {
            for (key, value) in fields {
                assign_types(value, &path.child(key), own);
            }
        }
        Value::List(items) => {
            items.retain(|item| !item.is_null());
            for item in items {
                assign_types(item, path, outer);
            }
        }
        Value::Null if outer == Shape::Texts => node.value = Value::Text(String::new()),
        _ => {
            if let Some(value) = typed(node, path, outer) {
                node.value = value;
            }
        }
    }
}

fn typed(node: &Node, path: &Path, outer: Shape) -> Option<Value> {
    let text = node.text()?;
    let is_quoted = matches!(node.value, Value::Text(_));
    let key = path.last();
    if outer == Shape::Texts {
        Some(Value::Text(text.to_owned()))
    } else if outer == Shape::Entries || is_among(key, BOOLEANS) {
        let value = scalar::boolean(text).filter(|_| !is_quoted);
        value.or(scalar::old_boolean(text)).map(Value::Bool)
    } else if is_quoted {
        None
    } else if is_among(key, NUMBERS) {
        let number = scalar::integer(text)?;
        Some(Value::Number(match key {
            "permissions" if number > 0 => format!("0o{number:o}"),
            _ => number.to_string(),
        }))
    } else {
        Some(Value::Plain(text.to_owned()))
    }
}

/// The type of a field that takes a boolean or a number and holds a text.
pub(crate) fn expected_type(node: &Node, path: &Path) -> Option<&'static str> {
    match node.value {
        Value::Text(_) | Value::Plain(_) if is_among(path.last(), BOOLEANS) => {
            Some("true or false")
        }
        Value::Text(_) if is_among(path.last(), NUMBERS) => Some("a number"),
        _ => None,
    }
}
