//! The types of resources, and their content on a machine (`pkg/machinery/resources`).
//!
//! All have `yaml_spec`. `proto_spec` is there where talosctl decodes it.

mod hardware;
mod item;
mod kubernetes;
mod runtime;

use serde_json::json;

use self::item::{Item, item};
use super::grpc::{field, flag};
use crate::talos::model::World;

/// A type of resources.
pub(super) struct Kind {
    pub name: &'static str,
    pub namespace: &'static str,
    /// Further names for `talosctl get`, with spaces between them.
    aliases: &'static str,
    /// The columns of `talosctl get`, as `NAME=path` with commas between them.
    columns: &'static str,
    pub read: fn(&World, usize) -> Vec<Item>,
}

const fn kind(
    name: &'static str,
    namespace: &'static str,
    aliases: &'static str,
    columns: &'static str,
    read: fn(&World, usize) -> Vec<Item>,
) -> Kind {
    Kind {
        name,
        namespace,
        aliases,
        columns,
        read,
    }
}

#[rustfmt::skip]
pub(super) static KINDS: [Kind; 28] = [
    kind("ResourceDefinitions.meta.cosi.dev", "meta", "rd rds", "Aliases=aliases[:]", definitions),
    kind("MachineStatuses.runtime.talos.dev", "runtime", "", "Stage=stage,Ready=status.ready", runtime::status),
    kind("Versions.runtime.talos.dev", "runtime", "", "Version=version", runtime::version),
    kind("ExtensionStatuses.runtime.talos.dev", "runtime", "extensions", "Name=metadata.name,Version=metadata.version", runtime::extensions),
    kind("Diagnostics.runtime.talos.dev", "runtime", "", "Message=message", |_, _| Vec::new()),
    kind("Services.v1alpha1.talos.dev", "runtime", "svc", "Running=running,Healthy=healthy,Health Unknown=unknown", runtime::services),
    kind("SecurityStates.talos.dev", "runtime", "", "SecureBoot=secureBoot", runtime::security),
    kind("MachineConfigs.config.talos.dev", "config", "mc mcs", "", runtime::configurations),
    kind("MachineTypes.config.talos.dev", "config", "mt mts", "Type=", runtime::machine_type),
    kind("Nodenames.kubernetes.talos.dev", "k8s", "", "Nodename=nodename", kubernetes::node_name),
    kind("NodeStatuses.kubernetes.talos.dev", "k8s", "", "Ready=nodeReady,Unschedulable=unschedulable", kubernetes::node_status),
    kind("KubeletSpecs.kubernetes.talos.dev", "k8s", "", "", kubernetes::kubelet),
    kind("StaticPodStatuses.kubernetes.talos.dev", "k8s", "podstatus", "", kubernetes::pod_statuses),
    kind("StaticPods.kubernetes.talos.dev", "k8s", "", "", kubernetes::static_pods),
    kind("APIServerConfigs.kubernetes.talos.dev", "controlplane", "", "", |world, index| kubernetes::component(world, index, 0)),
    kind("ControllerManagerConfigs.kubernetes.talos.dev", "controlplane", "", "", |world, index| kubernetes::component(world, index, 1)),
    kind("SchedulerConfigs.kubernetes.talos.dev", "controlplane", "", "", |world, index| kubernetes::component(world, index, 2)),
    kind("Manifests.kubernetes.talos.dev", "controlplane", "", "", kubernetes::bootstrap_manifests),
    kind("EtcdMembers.etcd.talos.dev", "etcd", "", "Member ID=memberID", runtime::etcd_member),
    kind("Members.cluster.talos.dev", "cluster", "", "Hostname=hostname,Machine Type=machineType,OS=operatingSystem,Addresses=addresses", runtime::members),
    kind("HostnameStatuses.net.talos.dev", "network", "hostname", "Hostname=hostname,Domainname=domainname", runtime::hostname),
    kind("LinkStatuses.net.talos.dev", "network", "link links", "Type=type,Kind=kind,Hw Addr=hardwareAddr,Oper State=operationalState,Link State=linkState", hardware::links),
    kind("Disks.block.talos.dev", "runtime", "", "Size=pretty_size,Read Only=readonly,Transport=transport,Model=model,Serial=serial", hardware::disks),
    kind("DiscoveredVolumes.block.talos.dev", "runtime", "", "Type=type,Discovered=name,Label=label", hardware::volumes),
    kind("SystemDisks.block.talos.dev", "runtime", "", "Disk=diskID", hardware::system_disk),
    kind("SystemInformations.hardware.talos.dev", "hardware", "", "Manufacturer=manufacturer,ProductName=productName,UUID=uuid", hardware::system),
    kind("Processors.hardware.talos.dev", "hardware", "cpu cpus", "Model=productName,Cores=coreCount", hardware::processors),
    kind("MemoryModules.hardware.talos.dev", "hardware", "ram", "SizeMiB=sizeMiB", hardware::memory),
];

impl Kind {
    /// Only `os:admin` may read it.
    pub(super) fn is_sensitive(&self) -> bool {
        self.name.starts_with("MachineConfigs.")
    }
}

fn definitions(_: &World, _: usize) -> Vec<Item> {
    let definition = |kind: &Kind| {
        let plural = kind.name.split('.').next().unwrap_or_default();
        let ending = if plural.ends_with("uses") { "es" } else { "s" };
        let singular = plural.strip_suffix(ending).unwrap_or(plural);
        let mut aliases = vec![singular.to_lowercase(), plural.to_lowercase()];
        aliases.extend(kind.aliases.split_whitespace().map(str::to_owned));
        let mut proto = [
            field(1, kind.name),
            field(2, singular),
            field(3, kind.namespace),
        ]
        .concat();
        for alias in &aliases {
            proto.extend([field(4, alias), field(5, alias)].concat());
        }
        for (name, path) in kind.columns.split(',').filter_map(|it| it.split_once('=')) {
            let path = if path.is_empty() {
                "{@}".to_owned()
            } else {
                format!("{{.{path}}}")
            };
            proto.extend(field(6, [field(1, name), field(2, path)].concat()));
        }
        proto.extend(flag(7, kind.is_sensitive()));
        let spec = json!({"type": kind.name, "displayType": singular,
            "defaultNamespace": kind.namespace, "aliases": aliases});
        Item {
            proto,
            ..item(kind.name.to_lowercase(), &spec)
        }
    };
    KINDS.iter().map(definition).collect()
}
