//! The fields that talhelper 3.1 knows, from `pkg/config/config.go` and the Talos types that it uses.

use super::entry::{OWN, SHARED};
use super::links::{BOND, BOND_RENAMED, DEVICE, OLD_FORM_ONLY};

/// The fields of the mapping under the key `own`, which is in the mapping under the key `parent`.
pub(super) fn fields(parent: &str, own: &str) -> Option<String> {
    let fields = match (parent, own) {
        ("", "") => {
            "clusterName talosVersion kubernetesVersion endpoint domain allowSchedulingOnMasters \
             allowSchedulingOnControlPlanes additionalMachineCertSans additionalApiServerCertSans \
             inlineManifests clusterPodNets clusterSvcNets cniConfig patches nodes imageFactory \
             controlPlane worker"
        }
        ("", "nodes") => return Some(format!("{OWN} {SHARED}")),
        ("", "controlPlane" | "worker") => SHARED,
        ("", "cniConfig") => "name urls flannel",
        ("", "imageFactory") => {
            "registryURL schematicEndpoint protocol installerURLTmpl ISOURLTmpl ImageURLTmpl"
        }
        ("", "inlineManifests") => "name contents skipEnvsubst",
        (_, "machineSpec") => "mode arch secureboot useUKI bootMethod imageSuffix",
        (_, "machineFiles") => "content permissions path op skipEnvsubst",
        (_, "installDiskSelector") => "size name model serial modalias uuid wwid type busPath",
        (_, "ingressFirewall") => "defaultAction rules",
        ("ingressFirewall", "rules") => "name portSelector ingress",
        (_, "extensionServices") => "name configFiles environment",
        (_, "volumes") => "name provisioning encryption",
        (_, "userVolumes") => "name volumeType provisioning filesystem encryption",
        (_, "networkInterfaces") => return Some(format!("{DEVICE} {OLD_FORM_ONLY}")),
        (_, "deviceSelector") => "hardwareAddr permanentAddr busPath driver pciID physical",
        (_, "routes") => "network gateway source metric mtu",
        (_, "vlans") => "vlanId addresses cidr routes mtu dhcp dhcpOptions vip",
        (_, "vip") => "ip hcloud equinixMetal",
        (_, "dhcpOptions") => "routeMetric ipv4 ipv6 duidv6",
        (_, "bridge") => "interfaces stp vlan",
        (_, "bond") => {
            let renamed = BOND_RENAMED.map(|(old, _)| old).join(" ");
            return Some(format!(
                "interfaces deviceSelectors primary adActorSystem {BOND} {renamed}"
            ));
        }
        (_, "wireguard") => "privateKey listenPort firewallMark peers",
        ("wireguard", "peers") => "publicKey endpoint persistentKeepaliveInterval allowedIPs",
        _ => return None,
    };
    Some(fields.to_owned())
}
