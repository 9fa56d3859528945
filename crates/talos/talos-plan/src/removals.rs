//! Flags, feature gates, admission plugins and API resources that a minor version of Kubernetes removes.
//!
//! A component that is given one of these does not start. The names are those that `talosctl
//! upgrade-k8s` looks for (siderolabs/go-kubernetes, `kubernetes/upgrade`), from 1.29 to 1.37.

use nico_talos_config::Component::{self, ApiServer, ControllerManager, Kubelet};

/// Feature gates of all components, by the minor version that removes them.
const FEATURE_GATES: [(u32, &str); 8] = [
    (
        30,
        "ExpandedDNSConfig ExperimentalHostUserNamespaceDefaultingGate IPTablesOwnershipCleanup \
         KubeletPodResources KubeletPodResourcesGetAllocatable MinimizeIPTablesRestore \
         ProxyTerminatingEndpoints RemoveSelfLink",
    ),
    (
        31,
        "APIPriorityAndFairness CSINodeExpandSecret ConsistentHTTPGetHandlers \
         DefaultHostNetworkHostPortsInPodTemplates ServiceNodePortStaticSubrange \
         SkipReadOnlyValidationGCE",
    ),
    (
        32,
        "AllowServiceLBStatusOnNonLB CloudDualStackNodeIPs DRAControlPlaneController \
         HPAContainerMetrics KMSv2 KMSv2KDF LegacyServiceAccountTokenCleanUp \
         MinDomainsInPodTopologySpread NewVolumeManagerReconstruction NodeOutOfServiceVolumeDetach \
         ServerSideApply ServerSideFieldValidation StableLoadBalancerNodeSet \
         ValidatingAdmissionPolicy ZeroLimitedNominalConcurrencyShares",
    ),
    (
        33,
        "AppArmor AppArmorFields CPUManager DisableCloudProviders \
         DisableKubeletCloudCredentialProviders JobPodFailurePolicy \
         KubeProxyDrainingTerminatingNodes PDBUnhealthyPodEvictionPolicy \
         PersistentVolumeLastPhaseTransitionTime VolumeCapacityPriority",
    ),
    (
        34,
        "DevicePluginCDIDevices LegacySidecarContainers PodDisruptionConditions",
    ),
    (35, "SizeMemoryBackedVolumes"),
    (
        36,
        "CSIMigrationPortworx HonorPVReclaimPolicy InTreePluginPortworxUnregister \
         WatchFromStorageWithoutResourceVersion",
    ),
    (
        37,
        "AnyVolumeDataSource DeclarativeValidationTakeover GangScheduling \
         PreventStaticPodAPIReferences WorkloadAwarePreemption",
    ),
];

const FLAGS: [(u32, Component, &str); 6] = [
    (
        31,
        Kubelet,
        "keep-terminated-pod-volumes iptables-masquerade-bit iptables-drop-bit",
    ),
    (
        31,
        ControllerManager,
        "volume-host-cidr-denylist volume-host-allow-local-loopback \
         horizontal-pod-autoscaler-upscale-delay horizontal-pod-autoscaler-downscale-delay",
    ),
    (33, ApiServer, "cloud-config"),
    (34, Kubelet, "cloud-config"),
    (35, Kubelet, "pod-infra-container-image"),
    (
        37,
        Kubelet,
        "application-metrics-count-limit boot-id-file container-hints containerd \
         containerd-namespace enable-load-reader event-storage-age-limit event-storage-event-limit \
         global-housekeeping-interval log-cadvisor-usage machine-id-file storage-driver-user \
         storage-driver-password storage-driver-host storage-driver-db storage-driver-table \
         storage-driver-secure storage-driver-buffer-duration",
    ),
];

const ADMISSION_PLUGINS: [(u32, &str); 1] = [(30, "SecurityContextDeny")];

/// The extra arguments of a component that Kubernetes 1.`minor` removes, each as a sentence.
pub fn arguments(minor: u32, component: Component, arguments: &[(String, String)]) -> Vec<String> {
    let flags = FLAGS.iter().filter(|it| (it.0, it.1) == (minor, component));
    let flags = Vec::from_iter(flags.flat_map(|it| it.2.split_whitespace()));
    let mut found = Vec::new();
    for (flag, value) in arguments {
        let items = value.split(',').filter_map(|item| item.split('=').next());
        let mut find = |kind, table| {
            let gone = items.clone().map(str::trim);
            let gone = gone.filter(|item| names(table, minor).any(|name| name == *item));
            found.extend(gone.map(|item| format!("the {kind} {item}")));
        };
        match flag.as_str() {
            "feature-gates" => find("feature gate", &FEATURE_GATES[..]),
            "enable-admission-plugins" => find("admission plugin", &ADMISSION_PLUGINS[..]),
            flag if flags.contains(&flag) => found.push(format!("the flag --{flag}")),
            _ => {}
        }
    }
    let sentence =
        |what| format!("Kubernetes 1.{minor} removes {what}, which {component} is configured with");
    found.into_iter().map(sentence).collect()
}

/// The resources that Kubernetes 1.`minor` removes with their objects, as `GROUP/VERSION/PLURAL`.
pub fn resources(minor: u32) -> impl Iterator<Item = &'static str> {
    nico_objects::removals::resources(minor)
}

fn names(table: &[(u32, &'static str)], minor: u32) -> impl Iterator<Item = &'static str> {
    let rows = table.iter().filter(move |row| row.0 == minor);
    rows.flat_map(|row| row.1.split_whitespace())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_that_minor_removes_from_that_component_is_named() {
        for (minor, component, flag, value, expected) in [
            (
                33,
                Kubelet,
                "feature-gates",
                "A=true, CPUManager=true",
                Some("gate CPUManager,"),
            ),
            (34, Kubelet, "feature-gates", "CPUManager=true", None),
            (
                33,
                Kubelet,
                "feature-gates",
                "CPUManagerPolicyOptions=true",
                None,
            ),
            (
                33,
                ApiServer,
                "cloud-config",
                "/a",
                Some("flag --cloud-config,"),
            ),
            (33, Kubelet, "cloud-config", "/a", None),
            (
                30,
                ApiServer,
                "enable-admission-plugins",
                "A,SecurityContextDeny",
                Some("plugin Sec"),
            ),
        ] {
            let found = arguments(minor, component, &[(flag.to_owned(), value.to_owned())]);
            assert_eq!(found.len(), usize::from(expected.is_some()), "{value}");
            assert!(expected.is_none_or(|it| found[0].contains(it)), "{found:?}");
        }
    }
}
