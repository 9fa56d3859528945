//! Chooses the init node of a cluster, and the join target of every other machine.
//!
//! A k3s or RKE2 server that starts with an empty disk either initializes a cluster or joins one,
//! depending on its flake. Each machine's `cluster.nix` therefore names a join target. The init
//! node names itself, and every other machine names a control plane node that has the cluster's data.
//! Once the cluster exists, a reinstalled machine rejoins it instead of initializing a new one. That
//! includes the former init node.

use std::net::IpAddr;

use nico_api::names::MachineName;

use crate::role::Role;

use crate::plan::known::facts::Truth;
use crate::plan::known::inventory::Inventory;
use crate::plan::known::place::role_of;
use crate::plan::known::topology::MachineEntry as Server;
pub use crate::plan::known::topology::join_target_in_spec;
pub(crate) use crate::plan::known::topology::{CLUSTER_NIX, join_target};

/// The control plane node that `machine` joins when it starts with an empty disk, or the machine
/// itself if it initializes the cluster. `None` if the cluster has no control plane nodes.
///
/// The current join target is kept while it is healthy, to avoid needless changes. A control plane node
/// that is leaving the cluster remains a candidate, because it may be the only one with the cluster's data.
pub(crate) fn choose_join_target(
    inventory: &Inventory<'_>,
    control_plane: &[MachineName],
    machine: &MachineName,
) -> Option<Server> {
    let has_data = |name: &&MachineName| has_joined(inventory, name);
    let is_healthy = |name: &&MachineName| !inventory.facts(name).is_down();
    let leaving = leaving(inventory, control_plane);
    let others = || {
        control_plane
            .iter()
            .chain(&leaving)
            .filter(|it| *it != machine)
    };
    let current = inventory.get(machine).configuration.and_then(join_target);
    let kept = others().find(|other| Some(other.as_str()) == current);
    kept.filter(|server| has_data(server) && is_healthy(server))
        .or_else(|| others().filter(has_data).find(is_healthy))
        .or_else(|| others().find(has_data))
        .or_else(|| match has_joined(inventory, machine) {
            // This machine is the init node and has created the cluster. Its join target becomes the
            // next control plane node, which is about to join.
            true if has_ever_responded(inventory) => others().next(),
            // The API server has never responded, so the cluster may not exist although the
            // configuration was applied. The machine remains the init node.
            true => control_plane.iter().find(|it| *it == machine),
            // No machine initializes a second cluster while another one may have the data of the first.
            false if has_ever_responded(inventory) => others().find(|it| {
                inventory.facts(it).has_joined == Truth::Unknown
                    && inventory.facts(it).has_data != Truth::No
            }),
            false => None,
        })
        .or_else(|| control_plane.first())
        .map(|server| as_server(inventory, server))
}

fn has_ever_responded(inventory: &Inventory<'_>) -> bool {
    let status = inventory.observed.cluster.status.as_ref();
    inventory.observed.has_responded() || status.is_some_and(|status| status.revision.is_some())
}

/// The control plane nodes that are leaving the cluster but still have its configuration. Empty
/// until the API server has been reachable, because before that there is no cluster to join.
fn leaving(inventory: &Inventory<'_>, control_plane: &[MachineName]) -> Vec<MachineName> {
    let all = inventory
        .iter()
        .filter(|_| inventory.observed.has_responded());
    all.filter(|(_, view)| view.configuration.map(role_of) == Some(Role::ControlPlane))
        .filter(|(name, _)| !control_plane.contains(name) && has_joined(inventory, name))
        .map(|(name, _)| name.clone())
        .collect()
}

/// The name and address of a join target. If its Machine was deleted, the address comes from its Node.
fn as_server(inventory: &Inventory<'_>, name: &MachineName) -> Server {
    let view = inventory.get(name);
    if let Some(machine) = view.machine {
        return Server::new(name, machine);
    }
    let mut addresses = view.node.into_iter().flat_map(|node| &node.addresses);
    let address = addresses.find(|address| address.parse::<IpAddr>().is_ok());
    Server {
        name: name.to_string(),
        ip: address.map_or_else(|| name.to_string(), Clone::clone),
        hostname: name.to_string(),
    }
}

fn has_joined(inventory: &Inventory<'_>, machine: &MachineName) -> bool {
    inventory.facts(machine).has_joined == Truth::Yes
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::{World, name, named, reachable};
    use crate::observed::Node;

    const THREE: [&str; 3] = ["cp-01", "cp-02", "cp-03"];

    fn world() -> World {
        let machines = ["cp-01", "cp-02", "cp-03", "w-01"];
        World::new(named(&THREE), Some(named(&["w-01"])), &machines)
    }

    fn servers(world: &World) -> Vec<String> {
        let control_plane = THREE.map(name);
        ["cp-01", "cp-02", "cp-03", "w-01"]
            .map(|machine| {
                let server = choose_join_target(
                    &Inventory::of(&world.observed),
                    &control_plane,
                    &name(machine),
                );
                server.unwrap().name
            })
            .to_vec()
    }

    fn node(name: &str, ready: bool) -> Node {
        Node {
            name: name.to_owned(),
            ready,
            ..Node::default()
        }
    }

    #[test]
    fn the_first_control_plane_node_initializes_a_new_cluster() {
        assert_eq!(servers(&world()), ["cp-01"; 4]);
    }

    #[test]
    fn the_init_node_gets_another_join_target_only_once_the_api_has_responded() {
        let mut world = world();
        for _ in 0..4 {
            world.step();
        }
        world.apply("cp-01");
        assert_eq!(
            servers(&world),
            ["cp-01"; 4],
            "the API has not responded yet"
        );
        let world = world.with_secrets();
        assert_eq!(servers(&world), ["cp-02", "cp-01", "cp-01", "cp-01"]);
    }

    #[test]
    fn a_healthy_join_target_is_preferred_and_kept() {
        let mut world = world().applied();
        assert_eq!(servers(&world), ["cp-02", "cp-01", "cp-01", "cp-01"]);
        let nodes = |first| {
            let all = THREE.map(|it| node(it, it != "cp-01" || first));
            reachable([all.to_vec(), vec![node("w-01", true)]].concat())
        };
        world.observed.workload = nodes(false);
        assert_eq!(servers(&world), ["cp-02", "cp-03", "cp-02", "cp-02"]);
        world.observed.workload = nodes(true);
        assert_eq!(servers(&world), ["cp-02", "cp-01", "cp-01", "cp-01"]);
    }

    #[test]
    fn a_single_control_plane_node_remains_the_init_node() {
        let world = World::of_one_control_plane().applied();
        let only = [name("cp-01")];
        let server = choose_join_target(&Inventory::of(&world.observed), &only, &name("cp-01"));
        assert_eq!(server.unwrap().name, "cp-01");
    }

    #[test]
    fn the_replacement_of_a_single_control_plane_node_joins_the_old_one() {
        let mut world = World::of_one_control_plane_and_one_worker().applied();
        let new = [name("cp-02")];
        let server = |world: &World| {
            choose_join_target(&Inventory::of(&world.observed), &new, &new[0]).unwrap()
        };
        assert_eq!(server(&world).name, "cp-02", "the API has never responded");
        world = world.with_secrets();
        assert_eq!(server(&world).ip, "10.0.0.1");
        // The Machine was deleted, but its host keeps running.
        world.observed.machines.remove(&name("cp-01"));
        world.observed.workload = reachable(vec![Node {
            addresses: vec!["cp-01".to_owned(), "10.0.0.1".to_owned()],
            ..node("cp-01", true)
        }]);
        assert_eq!(
            (&*server(&world).name, &*server(&world).ip),
            ("cp-01", "10.0.0.1")
        );
    }
}
