//! The types of resources, and their content on a machine (`pkg/machinery/resources`).
//!
//! All have `yaml_spec`. `proto_spec` is there where talosctl decodes it.

use serde_json::{Value, json};

use super::grpc::{field, flag};
use crate::talos::kubernetes::manifests;
use crate::talos::model::{
    Boot, COMPONENTS, DISKS, Machine, World, mac_address, serial, stage_name, system_uuid,
};

/// A type of resources.
pub struct Kind {
    pub name: &'static str,
    pub namespace: &'static str,
    /// Further names for `talosctl get`, with spaces between them.
    aliases: &'static str,
    /// The columns of `talosctl get`, as `NAME=path` with commas between them.
    columns: &'static str,
    pub read: fn(&World, usize) -> Vec<Item>,
}

/// A resource.
pub struct Item {
    pub id: String,
    pub yaml: String,
    pub proto: Vec<u8>,
    pub version: Option<u64>,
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
pub static KINDS: [Kind; 26] = [
    kind("ResourceDefinitions.meta.cosi.dev", "meta", "rd rds", "Aliases=aliases[:]", definitions),
    kind("MachineStatuses.runtime.talos.dev", "runtime", "", "Stage=stage,Ready=status.ready", status),
    kind("Versions.runtime.talos.dev", "runtime", "", "Version=version", version),
    kind("ExtensionStatuses.runtime.talos.dev", "runtime", "extensions", "Name=metadata.name,Version=metadata.version", extensions),
    kind("Diagnostics.runtime.talos.dev", "runtime", "", "Message=message", |_, _| Vec::new()),
    kind("Services.v1alpha1.talos.dev", "runtime", "svc", "Running=running,Healthy=healthy,Health Unknown=unknown", services),
    kind("SecurityStates.talos.dev", "runtime", "", "SecureBoot=secureBoot", security),
    kind("MachineConfigs.config.talos.dev", "config", "mc mcs", "", configurations),
    kind("MachineTypes.config.talos.dev", "config", "mt mts", "Type=", machine_type),
    kind("Nodenames.kubernetes.talos.dev", "k8s", "", "Nodename=nodename", node_name),
    kind("NodeStatuses.kubernetes.talos.dev", "k8s", "", "Ready=nodeReady,Unschedulable=unschedulable", node_status),
    kind("KubeletSpecs.kubernetes.talos.dev", "k8s", "", "", kubelet),
    kind("StaticPodStatuses.kubernetes.talos.dev", "k8s", "podstatus", "", static_pods),
    kind("APIServerConfigs.kubernetes.talos.dev", "controlplane", "", "", |world, index| component(world, index, 0)),
    kind("ControllerManagerConfigs.kubernetes.talos.dev", "controlplane", "", "", |world, index| component(world, index, 1)),
    kind("SchedulerConfigs.kubernetes.talos.dev", "controlplane", "", "", |world, index| component(world, index, 2)),
    kind("Manifests.kubernetes.talos.dev", "controlplane", "", "", bootstrap_manifests),
    kind("EtcdMembers.etcd.talos.dev", "etcd", "", "Member ID=memberID", etcd_member),
    kind("Members.cluster.talos.dev", "cluster", "", "Hostname=hostname,Machine Type=machineType,OS=operatingSystem,Addresses=addresses", members),
    kind("HostnameStatuses.net.talos.dev", "network", "hostname", "Hostname=hostname,Domainname=domainname", hostname),
    kind("LinkStatuses.net.talos.dev", "network", "link links", "Type=type,Kind=kind,Hw Addr=hardwareAddr,Oper State=operationalState,Link State=linkState", links),
    kind("Disks.block.talos.dev", "runtime", "", "Size=pretty_size,Read Only=readonly,Transport=transport,Model=model,Serial=serial", disks),
    kind("SystemDisks.block.talos.dev", "runtime", "", "Disk=diskID", system_disk),
    kind("SystemInformations.hardware.talos.dev", "hardware", "", "Manufacturer=manufacturer,ProductName=productName,UUID=uuid", system),
    kind("Processors.hardware.talos.dev", "hardware", "cpu cpus", "Model=productName,Cores=coreCount", processors),
    kind("MemoryModules.hardware.talos.dev", "hardware", "ram", "SizeMiB=sizeMiB", memory),
];

impl Kind {
    /// Only `os:admin` may read it.
    pub fn is_sensitive(&self) -> bool {
        self.name.starts_with("MachineConfigs.")
    }
}

fn item(id: impl Into<String>, spec: &Value) -> Item {
    let options = serde_saphyr::ser_options! { prefer_block_scalars: false };
    Item {
        id: id.into(),
        // JSON is YAML, too.
        yaml: serde_saphyr::to_string_with_options(spec, options)
            .unwrap_or_else(|_| spec.to_string()),
        proto: Vec::new(),
        version: None,
    }
}

fn booted(world: &World, index: usize) -> impl Iterator<Item = (&Machine, &Boot)> {
    let machine = &world.machines[index];
    machine.boot.iter().map(move |boot| (machine, boot))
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

fn status(world: &World, index: usize) -> Vec<Item> {
    let unmet = world.unmet(index).into_iter();
    let unmet: Vec<Value> = unmet
        .map(|(name, reason)| json!({"name": name, "reason": reason}))
        .collect();
    let status = json!({"ready": unmet.is_empty(), "unmetConditions": unmet});
    let stage = stage_name(world.stage(index));
    vec![item("machine", &json!({"stage": stage, "status": status}))]
}

fn version(world: &World, index: usize) -> Vec<Item> {
    let tag = world.machines[index].system.version.tag();
    vec![item("version", &json!({"version": tag}))]
}

/// The image factory adds an extension without content, whose version is the id of the schematic.
fn extensions(world: &World, index: usize) -> Vec<Item> {
    let Some(id) = &world.machines[index].system.schematic else {
        return Vec::new();
    };
    let names = world.registry.schematics.get(id).into_iter().flatten();
    let names = names.map(|name| (name.rsplit('/').next().unwrap_or(name), "v1.0.0"));
    let all = names.chain([("schematic", id.as_str())]).enumerate();
    all.map(|(number, (name, version))| {
        let metadata = json!({"name": name, "version": version});
        let spec = json!({"image": format!("{number}.sqsh"), "metadata": metadata});
        item(number.to_string(), &spec)
    })
    .collect()
}

/// A service that does not run has no resource.
fn services(world: &World, index: usize) -> Vec<Item> {
    let running = world
        .services(index)
        .into_iter()
        .filter(|it| it.state == "Running");
    running
        .map(|service| {
            let (healthy, unknown) = (service.healthy == Some(true), service.healthy.is_none());
            let spec = json!({"running": true, "healthy": healthy, "unknown": unknown});
            Item {
                proto: [flag(1, true), flag(2, healthy), flag(3, unknown)].concat(),
                ..item(service.id, &spec)
            }
        })
        .collect()
}

fn security(_: &World, _: usize) -> Vec<Item> {
    let spec = json!({"secureBoot": false, "bootedWithUKI": true});
    vec![item("securitystate", &spec)]
}

/// From 1.12 the YAML is one string that holds the documents.
fn configurations(world: &World, index: usize) -> Vec<Item> {
    let mut items = Vec::new();
    for (machine, boot) in booted(world, index) {
        let both = [("v1alpha1", &boot.active), ("persistent", &boot.persistent)];
        for ((id, configuration), revision) in both.into_iter().zip(boot.revisions) {
            let Some(text) = configuration.as_ref().map(|it| it.text.as_str()) else {
                continue;
            };
            let yaml = if machine.system.version.minor < 12 {
                text.to_owned()
            } else if text.ends_with('\n')
                && text.trim() == &text[..text.len() - 1]
                && !text.contains(['\r', '\u{feff}'])
            {
                format!("|\n    {}\n", text.trim().replace('\n', "\n    "))
            } else {
                Value::from(text).to_string()
            };
            items.push(Item {
                id: id.to_owned(),
                yaml,
                proto: field(1, text),
                version: Some(revision),
            });
        }
    }
    items
}

fn role(is_control_plane: bool) -> &'static str {
    if is_control_plane {
        "controlplane"
    } else {
        "worker"
    }
}

fn machine_type(world: &World, index: usize) -> Vec<Item> {
    let active = world.machines[index].active();
    let name = active.map_or("unknown", |it| role(it.is_control_plane()));
    vec![item("machine-type", &name.into())]
}

fn node_name(world: &World, index: usize) -> Vec<Item> {
    let machine = &world.machines[index];
    let name = |_| item("nodename", &json!({"nodename": machine.hostname().0}));
    machine.active().into_iter().map(name).collect()
}

fn node_status(world: &World, index: usize) -> Vec<Item> {
    let machine = &world.machines[index];
    let report = machine
        .reported
        .iter()
        .filter(|it| it.boot_id == machine.boot_id);
    report
        .map(|report| {
            let spec = json!({"nodename": report.name, "nodeReady": report.ready == "True",
                "unschedulable": machine.unschedulable});
            item(&report.name, &spec)
        })
        .collect()
}

fn kubelet(world: &World, index: usize) -> Vec<Item> {
    let kubelets = booted(world, index).filter_map(|(_, boot)| boot.kubelet.as_ref());
    kubelets
        .map(|kubelet| Item {
            proto: field(1, &kubelet.image),
            version: Some(kubelet.revision),
            ..item("kubelet", &json!({"image": kubelet.image}))
        })
        .collect()
}

fn static_pods(world: &World, index: usize) -> Vec<Item> {
    let node = world.machines[index].hostname().0;
    let pods = booted(world, index).flat_map(|(_, boot)| COMPONENTS.iter().zip(&boot.static_pods));
    pods.map(|(component, pod)| {
        let (phase, ready) = if pod.starting == 0 {
            ("Running", "True")
        } else {
            ("Pending", "False")
        };
        let spec = json!({"phase": phase, "conditions": [{"type": "Ready", "status": ready}]});
        item(format!("kube-system/{}-{node}", component.name), &spec)
    })
    .collect()
}

/// Its version is the annotation `talos.dev/config-version` of the Pod.
fn component(world: &World, index: usize, number: usize) -> Vec<Item> {
    let pods = booted(world, index).filter_map(|(_, boot)| boot.static_pods.get(number));
    pods.map(|pod| {
        let (spec, proto) = match number {
            0 => (json!({"image": pod.image}), field(1, &pod.image)),
            _ => (
                json!({"enabled": true, "image": pod.image}),
                [flag(1, true), field(2, &pod.image)].concat(),
            ),
        };
        Item {
            proto,
            version: Some(pod.revision),
            ..item(COMPONENTS[number].name, &spec)
        }
    })
    .collect()
}

fn bootstrap_manifests(world: &World, index: usize) -> Vec<Item> {
    let manifest = |(id, objects): (String, Vec<Value>)| Item {
        proto: objects
            .iter()
            .flat_map(|it| field(1, field(1, structure(it))))
            .collect(),
        ..item(id, &objects.into())
    };
    manifests(&world.machines[index])
        .into_iter()
        .map(manifest)
        .collect()
}

/// An object as `google.protobuf.Struct`.
fn structure(object: &Value) -> Vec<u8> {
    fn any(value: &Value) -> Vec<u8> {
        match value {
            Value::Null => flag(1, false),
            Value::Number(number) => {
                let mut encoded = Vec::new();
                prost::encoding::double::encode(
                    2,
                    &number.as_f64().unwrap_or_default(),
                    &mut encoded,
                );
                encoded
            }
            Value::String(text) => field(3, text),
            Value::Bool(is) => flag(4, *is),
            Value::Object(_) => field(5, structure(value)),
            Value::Array(items) => field(
                6,
                items
                    .iter()
                    .flat_map(|it| field(1, any(it)))
                    .collect::<Vec<u8>>(),
            ),
        }
    }
    let entries = object.as_object().into_iter().flatten();
    let entry = |(key, value)| field(1, [field(1, key), field(2, any(value))].concat());
    entries.flat_map(entry).collect()
}

fn etcd_member(world: &World, index: usize) -> Vec<Item> {
    let local = world.local_member(index).into_iter();
    local
        .map(|(_, member)| item("local", &json!({"memberID": format!("{:016x}", member.id)})))
        .collect()
}

/// The discovery service still lists a machine that is down.
fn members(world: &World, index: usize) -> Vec<Item> {
    let own = world.machines[index]
        .active()
        .filter(|it| it.has_discovery());
    let member = |machine: &Machine| {
        let its = machine.active().or(machine.disk.configuration.as_ref())?;
        let (name, tag) = (machine.hostname().0, machine.system.version.tag());
        let spec = json!({"nodeId": system_uuid(machine.address).replace('-', ""),
            "addresses": [machine.address], "hostname": name,
            "machineType": role(its.is_control_plane()), "operatingSystem": format!("Talos ({tag})")});
        (its.has_discovery() && its.cluster_token() == own?.cluster_token())
            .then(|| item(name, &spec))
    };
    world.machines.iter().filter_map(member).collect()
}

fn hostname(world: &World, index: usize) -> Vec<Item> {
    let (host, domain) = world.machines[index].hostname();
    vec![item(
        "hostname",
        &json!({"hostname": host, "domainname": domain}),
    )]
}

fn links(world: &World, index: usize) -> Vec<Item> {
    let address = world.machines[index].address;
    let card = |number: u8| {
        let (mac, up) = (mac_address(address, number), number == 1);
        let spec = json!({"index": number + 2, "type": "ether", "kind": "", "mtu": 1500,
            "hardwareAddr": mac, "permanentAddr": mac, "busPath": format!("0000:0{number}:00.0"),
            "driver": "igc", "operationalState": if up { "up" } else { "down" }, "linkState": up,
            "speedMbit": if up { 2500 } else { u32::MAX }});
        item(format!("enp{number}s0"), &spec)
    };
    let lo = json!({"index": 1, "type": "loopback", "kind": "", "mtu": 65536,
        "hardwareAddr": "00:00:00:00:00:00", "operationalState": "unknown", "linkState": true});
    let bond = json!({"index": 2, "type": "ether", "kind": "bond", "mtu": 1500, "driver": "bonding",
        "hardwareAddr": mac_address(address, 0xb0), "operationalState": "down", "linkState": false});
    vec![item("lo", &lo), item("bond0", &bond), card(1), card(2)]
}

fn disks(world: &World, index: usize) -> Vec<Item> {
    let address = world.machines[index].address;
    let disks = DISKS.iter().map(|disk| {
        let size = match disk.size / 1_000_000_000 {
            0 => format!("{} MB", disk.size / 1_000_000),
            size => format!("{size} GB"),
        };
        let mut spec = json!({"dev_path": format!("/dev/{}", disk.name), "size": disk.size,
            "pretty_size": size, "readonly": disk.readonly, "cdrom": false, "bus_path": disk.bus_path});
        if !disk.readonly {
            let (serial, transport) = (serial(address, disk), disk.transport);
            spec["symlinks"] = json!([format!("/dev/disk/by-id/{transport}-{serial}")]);
            spec["wwid"] = format!("t10.{serial}").into();
            (spec["model"], spec["transport"]) = (disk.model.into(), transport.into());
            spec["serial"] = serial.into();
        }
        item(disk.name, &spec)
    });
    disks.collect()
}

fn system_disk(world: &World, index: usize) -> Vec<Item> {
    let spec = |name| json!({"diskID": name, "devPath": format!("/dev/{name}")});
    let device = world.machines[index].disk.device.into_iter();
    device
        .map(|name| item("system-disk", &spec(name)))
        .collect()
}

fn system(world: &World, index: usize) -> Vec<Item> {
    let address = world.machines[index].address;
    let spec = json!({"manufacturer": "NICO", "productName": "Sandbox",
        "serialnumber": format!("SB-{:04}", address.octets()[3]), "uuid": system_uuid(address)});
    vec![item("systeminformation", &spec)]
}

fn processors(_: &World, _: usize) -> Vec<Item> {
    let spec =
        json!({"socket": "CPU0", "productName": "Sandbox CPU", "coreCount": 4, "threadCount": 8});
    vec![item("CPU0", &spec)]
}

fn memory(_: &World, _: usize) -> Vec<Item> {
    let module = |slot| item(slot, &json!({"sizeMiB": 8192, "deviceLocator": slot}));
    ["DIMM-0", "DIMM-1"].map(module).into()
}
