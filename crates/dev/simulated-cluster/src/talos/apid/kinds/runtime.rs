//! The resources about Talos itself, its configuration and its cluster.

use serde_json::{Value, json};

use super::item::{Item, booted, item};
use crate::talos::apid::grpc::{field, flag};
use crate::talos::model::{Machine, World, stage_name, system_uuid};

pub(super) fn status(world: &World, index: usize) -> Vec<Item> {
    let unmet = world.unmet(index).into_iter();
    let unmet: Vec<Value> = unmet
        .map(|(name, reason)| json!({"name": name, "reason": reason}))
        .collect();
    let status = json!({"ready": unmet.is_empty(), "unmetConditions": unmet});
    let stage = stage_name(world.stage(index));
    vec![item("machine", &json!({"stage": stage, "status": status}))]
}

pub(super) fn version(world: &World, index: usize) -> Vec<Item> {
    let tag = world.machines[index].system.version.tag();
    vec![item("version", &json!({"version": tag}))]
}

/// The image factory adds an extension without content, whose version is the id of the schematic.
pub(super) fn extensions(world: &World, index: usize) -> Vec<Item> {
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
pub(super) fn services(world: &World, index: usize) -> Vec<Item> {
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

pub(super) fn security(world: &World, index: usize) -> Vec<Item> {
    let machine = &world.machines[index];
    let spec = json!({"secureBoot": machine.has_secure_boot, "bootedWithUKI": !machine.has_grub});
    vec![item("securitystate", &spec)]
}

/// From 1.12 the YAML is one string that holds the documents.
pub(super) fn configurations(world: &World, index: usize) -> Vec<Item> {
    let mut items = Vec::new();
    for (machine, boot) in booted(world, index) {
        let both = [("v1alpha1", &boot.active), ("persistent", &boot.persistent)];
        for ((id, configuration), revision) in both.into_iter().zip(boot.revisions) {
            let Some(text) = configuration.as_ref().map(|it| it.text.as_str()) else {
                continue;
            };
            let is_quoted = machine.system.version.minor >= 12;
            let block = text
                .strip_suffix('\n')
                .filter(|it| it.trim() == *it && !it.contains(['\r', '\u{feff}']));
            let yaml = match (is_quoted, block) {
                (false, _) => text.to_owned(),
                (true, Some(block)) => format!("|\n    {}\n", block.replace('\n', "\n    ")),
                (true, None) => Value::from(text).to_string(),
            };
            items.push(Item {
                id: id.to_owned(),
                yaml,
                proto: field(1, text),
                version: Some(revision),
                is_quoted,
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

pub(super) fn machine_type(world: &World, index: usize) -> Vec<Item> {
    let active = world.machines[index].active();
    let name = active.map_or("unknown", |it| role(it.is_control_plane()));
    vec![item("machine-type", &name.into())]
}

pub(super) fn etcd_member(world: &World, index: usize) -> Vec<Item> {
    let local = world.local_member(index).into_iter();
    local
        .map(|(_, member)| item("local", &json!({"memberID": format!("{:016x}", member.id)})))
        .collect()
}

/// The discovery service still lists a machine that is down.
pub(super) fn members(world: &World, index: usize) -> Vec<Item> {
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

pub(super) fn hostname(world: &World, index: usize) -> Vec<Item> {
    let (host, domain) = world.machines[index].hostname();
    vec![item(
        "hostname",
        &json!({"hostname": host, "domainname": domain}),
    )]
}
