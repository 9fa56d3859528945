//! Tests for matching Nodes with machines by the names and addresses found in real networks.

use proptest::prelude::*;
use proptest::sample::select;
use serde_json::json;

use super::*;
use crate::fixtures::{World, name, named};
use crate::role::Role;

/// A machine: its name, then its host name in the spec, the host name that it reports, its address and
/// its `/etc/machine-id`. An empty string means unknown.
type Machine = (&'static str, [&'static str; 4]);

fn world(machines: &[Machine]) -> World {
    let names: Vec<&str> = machines.iter().map(|(name, _)| *name).collect();
    let mut world = World::new(named(&names), None, &names);
    for (name, [host_name, own_name, address, id]) in machines {
        world.claim(name, Role::Worker);
        world.change(name, |machine| {
            machine.spec.hostname = Some((*host_name).to_owned());
            machine.spec.ip_address = Some((*address).to_owned());
            let mut facts = json!({});
            if !own_name.is_empty() {
                facts["hostname"] = json!(own_name);
            }
            if !id.is_empty() {
                facts["system"] = json!({"machineId": id});
            }
            let status = machine.status.get_or_insert_default();
            status.hardware_facts = facts.as_object().cloned();
        });
    }
    world
}

/// A Node with the given name, address and `/etc/machine-id`.
fn node((name, address, id): (&str, &str, &str)) -> Node {
    Node {
        name: name.to_owned(),
        addresses: vec![address.to_owned()],
        machine_id: Some(id.to_owned()).filter(|id| !id.is_empty()),
        ..Node::default()
    }
}

fn found(world: &World, nodes: &[Node], machine: &str) -> Option<String> {
    node_of(&world.observed, nodes, &name(machine)).map(|node| node.name.clone())
}

#[test]
fn a_node_is_found_by_any_name_or_address_of_its_machine() {
    for (machine, seen) in [
        // The kubelet converts the name to lower case.
        (["NAS-Keller", "", "", ""], ("nas-keller", "", "")),
        (["NAS-Keller.lan", "", "", ""], ("nas-keller", "", "")),
        (["nas-keller", "", "", ""], ("nas-keller.lan", "", "")),
        (["nas-keller.lan.", "", "", ""], ("nas-keller.lan", "", "")),
        (["", "", "", ""], ("keller", "", "")),
        (["", "", "", ""], ("keller.lan", "", "")),
        // The host reports a different host name.
        (["nas.lan", "Attic", "", ""], ("attic", "", "")),
        // The Node has a configured name.
        (["nas.lan", "", "10.0.0.9", ""], ("one", "10.0.0.9", "")),
        (["nas.lan", "", "", ""], ("one", "NAS.lan", "")),
        (["nas.lan", "", "", "4f2a"], ("one", "10.0.0.9", "4f2a")),
        (["nas.lan", "", "FD00:0::9", ""], ("one", "fd00::9", "")),
        (["fd00::9", "", "", ""], ("one", "fd00:0:0::9", "")),
    ] {
        let world = world(&[("keller", machine)]);
        let nodes = [node(("other", "10.0.0.8", "77")), node(seen)];
        let found = found(&world, &nodes, "keller");
        assert_eq!(found.as_deref(), Some(seen.0), "{machine:?} {seen:?}");
    }
}

#[test]
fn a_node_with_a_merely_similar_name_does_not_match() {
    for (machine, seen) in [
        (["web.a.lan", "", "", ""], ("web.b.lan", "", "")),
        (["web", "", "", ""], ("web-2", "", "")),
        (["10.0.0.5", "", "", ""], ("10", "", "")),
        (["", "", "10.0.0.5", ""], ("x", "10.0.0.50", "")),
        (["", "", "", ""], ("x", "", "")),
    ] {
        let world = world(&[("m", machine)]);
        assert_eq!(found(&world, &[node(seen)], "m"), None, "{machine:?}");
    }
}

#[test]
fn machines_with_the_same_short_name_are_distinguished() {
    let machine = |domain, id| [domain, "web", "", id];
    let pair = |ids: [&'static str; 2]| {
        world(&[
            ("a", machine("web.a.lan", ids[0])),
            ("b", machine("web.b.lan", ids[1])),
        ])
    };
    let both = [node(("web.a.lan", "", "")), node(("web.b.lan", "", ""))];
    let short = [node(("web", "", "2"))];
    let known = pair(["1", "2"]);
    assert_eq!(found(&known, &both, "a").unwrap(), "web.a.lan");
    assert_eq!(found(&known, &both, "b").unwrap(), "web.b.lan");
    assert_eq!(found(&known, &short, "a"), None);
    assert_eq!(found(&known, &short, "b").unwrap(), "web");

    // Hosts cloned from one image share their machine ID, so the Node is ambiguous.
    let copied = pair(["2", "2"]);
    assert_eq!(found(&copied, &short, "a"), None);
    assert_eq!(found(&copied, &short, "b"), None);
    let search = describe_search(&copied.observed, &short, &name("a"));
    let expected = "looked for a, web.a.lan, web; Node web matches Machine b at least as well";
    assert_eq!(search, expected);
}

#[test]
fn a_failed_search_lists_a_limited_number_of_unmatched_nodes() {
    let world = world(&[
        ("keller", ["NAS.lan", "keller", "10.0.0.9", ""]),
        ("w", [""; 4]),
    ]);
    let search = |nodes: &[Node]| describe_search(&world.observed, nodes, &name("keller"));
    let looked = "looked for keller, NAS.lan, 10.0.0.9";
    assert_eq!(search(&[]), format!("{looked}; the cluster has no Nodes"));
    let of_another = node(("w", "", ""));
    assert_eq!(
        search(std::slice::from_ref(&of_another)),
        format!("{looked}; all Nodes are named after other Machines")
    );
    let unmatched = (0..300).map(|number| node((&format!("x{number}"), "", "")));
    let nodes: Vec<Node> = std::iter::once(of_another).chain(unmatched).collect();
    assert_eq!(
        search(&nodes),
        format!("{looked}; Nodes not named after a Machine: x0, x1, x2, x3, x4 and 295 more")
    );
}

/// Names that are easily confused.
const NAMES: [&str; 8] = [
    "",
    "web",
    "WEB",
    "web.a",
    "Web.a.lan",
    "web.b",
    "db",
    "db.lan.",
];

fn machines() -> impl Strategy<Value = Vec<Machine>> {
    let text = || select(&NAMES[..]);
    let address = select(&["", "10.0.0.1", "10.0.0.2", "fd00::1", "FD00:0::1"][..]);
    let id = select(&["", "1", "2", "3"][..]);
    let known = (text(), text(), address, id).prop_map(|(host, own, ip, id)| [host, own, ip, id]);
    let names = ["web", "db", "web.a", "x"];
    prop::collection::vec(known, names.len())
        .prop_map(move |known| names.into_iter().zip(known).collect())
}

fn nodes() -> impl Strategy<Value = Vec<Node>> {
    let names = ["web", "web.a", "web.a.lan", "web.b", "db", "db.lan", "y"];
    let names = prop::sample::subsequence(names.to_vec(), 0..=5).prop_shuffle();
    let address = select(&["10.0.0.1", "10.0.0.2", "fd00::1", "web"][..]);
    let more = prop::collection::vec((address, select(&["", "1", "2", "3"][..])), 5);
    (names, more).prop_map(|(names, more)| {
        let all = names.into_iter().zip(more);
        all.map(|(name, (address, id))| node((name, address, id)))
            .collect()
    })
}

proptest! {
    #[test]
    fn no_two_machines_have_the_same_node(machines in machines(), nodes in nodes()) {
        let world = world(&machines);
        let mut taken: Vec<String> = machines
            .iter()
            .filter_map(|(machine, _)| found(&world, &nodes, machine))
            .collect();
        let count = taken.len();
        taken.sort();
        taken.dedup();
        prop_assert_eq!(taken.len(), count);
    }

    #[test]
    fn a_node_named_after_a_machine_belongs_to_it(machines in machines(), nodes in nodes()) {
        let world = world(&machines);
        for (machine, _) in &machines {
            if nodes.iter().any(|node| node.name == *machine) {
                prop_assert_eq!(found(&world, &nodes, machine), Some((*machine).to_owned()));
            }
        }
    }

    #[test]
    fn matching_ignores_node_order_and_case(machines in machines(), nodes in nodes()) {
        let one = world(&machines);
        let mut other = one.clone();
        for (machine, _) in &machines {
            other.change(machine, |machine| {
                let hostname = machine.spec.hostname.as_mut().unwrap();
                *hostname = hostname.to_uppercase();
            });
        }
        let reversed: Vec<Node> = nodes.iter().rev().cloned().collect();
        for (machine, _) in &machines {
            prop_assert_eq!(found(&one, &nodes, machine), found(&other, &reversed, machine));
        }
    }
}
