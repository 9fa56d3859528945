//! The kinds and keys that each version of Talos can decode.
//!
//! Those of 1.12 are what `talosctl docs` of 1.12.6 lists, with the deprecated ones; the others are
//! from `website/content/*/reference/configuration`. Keys are checked to the third level of the
//! main document, and in the documents that the stand-in acts on.

use serde_json::Value;

use super::configuration::{Configuration, text};
use super::version::Version;

/// Kinds without their ending `Config`, by the first minor version that knows them.
const KINDS: [(u32, &str); 5] = [
    (
        10,
        "Ethernet EventSink ExtensionService KmsgLog KubeSpanEndpoints NetworkDefaultAction \
         NetworkRule PCIDriverRebind SideroLink TrustedRoots UserVolume Volume WatchdogTimer",
    ),
    (11, "ExistingVolume RawVolume SwapVolume Zswap"),
    (
        12,
        "Bond Bridge DHCPv4 DHCPv6 DummyLink HCloudVIP Hostname Layer2VIP Link LinkAlias OOM \
         RegistryAuth RegistryMirror RegistryTLS Resolver StaticHost TimeSync VLAN Wireguard",
    ),
    (
        13,
        "BlackholeRoute Environment ExternalVolume ImageVerification KubeSpan RoutingRule TCPProbe \
         VRF",
    ),
    (
        14,
        "BGPInstance CRIBaseRuntimeSpec CRICustomization Container DiscoveryIdentity \
         DiscoveryService EtcFile FilesystemScrub FilesystemTrim HTTPProbe ImageCache KernelModule \
         KubeAPIServer KubeAPIServerCA KubeAdmissionControl KubeAggregatorCA KubeAuditPolicy \
         KubeAuthentication KubeAuthorizer KubeCluster KubeControllerManager KubeCoreDNS \
         KubeCredentialProvider KubeEtcdEncryption KubeExternalManifest KubeFlannelCNI \
         KubeInlineManifest KubeNetwork KubeNode KubePrism KubeProxy KubeScheduler \
         KubeServiceAccount KubeStaticPod KubeTalosAPIAccess Kubelet LVMLogicalVolume \
         LVMVolumeGroup RAIDArray SecurityProfile Sysctl Sysfs UdevRules UnattendedInstall Veth",
    ),
];

/// The keys below a path; `key@12` is known from 1.12.
const KEYS: [(&str, &str); 14] = [
    ("", "version debug persist machine cluster"),
    (
        "/machine",
        "type token ca acceptedCAs certSANs controlPlane kubelet pods network disks install files \
         env time sysctls sysfs registries systemDiskEncryption features udev logging kernel \
         seccompProfiles baseRuntimeSpecOverrides nodeLabels nodeAnnotations nodeTaints",
    ),
    (
        "/machine/kubelet",
        "image clusterDNS extraArgs extraMounts extraConfig credentialProviderConfig \
         defaultRuntimeSeccompProfileEnabled registerWithFQDN nodeIP skipNodeRegistration \
         disableManifestsDirectory",
    ),
    (
        "/machine/network",
        "hostname interfaces nameservers searchDomains extraHostEntries kubespan \
         disableSearchDomain",
    ),
    (
        "/machine/install",
        "disk diskSelector extraKernelArgs image extensions bootloader wipe legacyBIOSSupport \
         grubUseUKICmdline@12",
    ),
    (
        "/machine/features",
        "rbac stableHostname kubernetesTalosAPIAccess apidCheckExtKeyUsage diskQuotaSupport \
         kubePrism hostDNS imageCache nodeAddressSortAlgorithm",
    ),
    ("/machine/time", "disabled servers bootTimeout"),
    (
        "/cluster",
        "id secret controlPlane clusterName network token aescbcEncryptionSecret \
         secretboxEncryptionSecret ca acceptedCAs aggregatorCA serviceAccount apiServer \
         controllerManager proxy scheduler discovery etcd coreDNS externalCloudProvider \
         extraManifests extraManifestHeaders inlineManifests adminKubeconfig \
         allowSchedulingOnMasters allowSchedulingOnControlPlanes",
    ),
    (
        "/cluster/network",
        "cni dnsDomain podSubnets serviceSubnets",
    ),
    (
        "/cluster/apiServer",
        "image extraArgs extraVolumes env certSANs disablePodSecurityPolicy admissionControl \
         auditPolicy resources authorizationConfig",
    ),
    (
        "/cluster/controllerManager",
        "image extraArgs extraVolumes env resources",
    ),
    (
        "/cluster/scheduler",
        "image extraArgs extraVolumes env resources config",
    ),
    ("/cluster/proxy", "disabled image mode extraArgs"),
    (
        "/cluster/etcd",
        "image ca extraArgs subnet advertisedSubnets listenSubnets",
    ),
];

/// Whether this version can read a configuration at all.
pub(super) fn decode(configuration: &Configuration, talos: Version) -> Result<(), String> {
    let mut seen = Vec::new();
    for document in &configuration.documents {
        let (kind, name) = (text(&document["kind"]), text(&document["name"]));
        let api_version = text(&document["apiVersion"]);
        if seen.contains(&(kind, name)) {
            return Err(format!(
                "duplicate document {api_version}/{kind}/{name} is not allowed"
            ));
        }
        seen.push((kind, name));
        match kind {
            "" if !document.is_object() || !api_version.is_empty() => {
                return Err("missing kind".to_owned());
            }
            "" => {
                for (path, keys) in KEYS {
                    only(document, path, keys, talos)?;
                }
            }
            _ if api_version.is_empty() => return Err("missing apiVersion".to_owned()),
            _ if api_version != "v1alpha1" || !is_known(kind, talos) => {
                return Err(format!("{kind:?} {api_version:?}: not registered"));
            }
            "HostnameConfig" => only(document, "", "apiVersion kind auto hostname", talos)?,
            _ => {}
        }
    }
    Ok(())
}

fn is_known(kind: &str, talos: Version) -> bool {
    let known = KINDS.iter().filter(|(since, _)| *since <= talos.minor);
    let mut known = known.flat_map(|(_, kinds)| kinds.split(' '));
    known.any(|known| kind.strip_suffix("Config") == Some(known))
}

fn only(document: &Value, path: &str, keys: &str, talos: Version) -> Result<(), String> {
    let is_allowed = |key: &str| {
        keys.split(' ').any(|known| match known.split_once('@') {
            Some((known, since)) => known == key && since.parse().is_ok_and(|it| talos.minor >= it),
            None => known == key,
        })
    };
    let unknown = match document.pointer(path) {
        None | Some(Value::Null) => None,
        Some(Value::Object(map)) => map.keys().find(|key| !is_allowed(key)),
        Some(_) => return Err(format!("yaml: unmarshal errors: {path} is not a mapping")),
    };
    let Some(unknown) = unknown else {
        return Ok(());
    };
    let mut message = "unknown keys found during decoding:".to_owned();
    for (depth, key) in path.split('/').skip(1).chain([&**unknown]).enumerate() {
        message += &format!("\n{}{key}:", "    ".repeat(depth));
    }
    Err(message)
}
