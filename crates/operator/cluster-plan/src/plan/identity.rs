//! Matches the Nodes of a cluster with its machines.
//!
//! Nothing ties the two together but what they are called, and a kubelet names its Node after the host: in small
//! letters, with or without the domain, unless somebody gave it a name. So all that is known of both is compared,
//! and a Node is that of the machine for which most speaks. Where as much speaks for another one it is nobody's:
//! Nodes are drained and deleted by this.

use std::net::IpAddr;

use nico_api::Machine;
use nico_api::names::MachineName;

use crate::observed::{Claim, Node, Observed};

/// How many Nodes a message names.
const SHOWN_NODES: usize = 5;

/// What speaks for a Node being that of a machine. What comes first decides, the rest where that is the same.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Evidence {
    /// It is called like the Machine, as the flake of a cluster should have it.
    by_machine_name: bool,
    /// It is called as the host calls itself, which is what a kubelet does that is told nothing else.
    by_own_name: bool,
    /// It is called by the host name or the address in the spec.
    by_host_name: bool,
    /// It has the `/etc/machine-id` of the host. Hosts made from one image have the same: then it says nothing.
    by_machine_id: bool,
    /// It says that it is found under a name or an address of the machine.
    by_address: bool,
    /// It is called like the machine, but for a domain that one of the names lacks.
    by_first_name: bool,
}

/// What is known of a machine.
#[derive(Clone, Copy, Default)]
struct Known<'a> {
    machine: &'a str,
    own_name: Option<&'a str>,
    host_name: Option<&'a str>,
    address: Option<&'a str>,
    id: Option<&'a str>,
}

/// The Nodes of a cluster, and those who may have one of them.
struct Search<'a, 'n> {
    observed: &'a Observed,
    nodes: &'n [Node],
}

/// The Node of a machine in an answer of its cluster.
pub fn node_of<'n>(
    observed: &Observed,
    nodes: &'n [Node],
    machine: &MachineName,
) -> Option<&'n Node> {
    // Nothing is stronger, and no other machine can have that. It is the rule, and there may be hundreds.
    let named = nodes
        .iter()
        .find(|node| is_same(&node.name, machine.as_str()));
    named.or_else(|| {
        let search = Search { observed, nodes };
        let known = Known::of(
            machine.as_str(),
            observed.machines.get(machine).map(AsRef::as_ref),
        );
        let (evidence, node) = search.most_likely(&known)?;
        search
            .rival(&known, evidence, node)
            .is_none()
            .then_some(node)
    })
}

/// What was looked for when a machine has no Node, and which Nodes there are that might be its own.
pub fn describe_search(observed: &Observed, nodes: &[Node], machine: &MachineName) -> String {
    let search = Search { observed, nodes };
    let known = Known::of(
        machine.as_str(),
        observed.machines.get(machine).map(AsRef::as_ref),
    );
    let mut names: Vec<&str> = vec![];
    for name in known.names() {
        if !names.iter().any(|other| is_same(other, name)) {
            names.push(name);
        }
    }
    let contested = search.most_likely(&known).and_then(|(evidence, node)| {
        let rival = search.rival(&known, evidence, node)?;
        Some(format!(
            "Node {} may as well be that of {}",
            node.name, rival.machine
        ))
    });
    let there_are = contested.unwrap_or_else(|| search.strangers());
    format!("looked for {}; {there_are}", names.join(", "))
}

impl<'a> Known<'a> {
    fn of(name: &'a str, machine: Option<&'a Machine>) -> Self {
        let Some(machine) = machine else {
            return Self {
                machine: name,
                ..Self::default()
            };
        };
        let fact = |dotted| machine.fact(dotted)?.as_str();
        let unless_empty = |text: &&str| !text.is_empty();
        Self {
            machine: name,
            own_name: fact("hostname"),
            host_name: machine.spec.hostname.as_deref().filter(unless_empty),
            address: machine.spec.ip_address.as_deref().filter(unless_empty),
            id: fact("system.machineId"),
        }
    }

    fn names(&self) -> impl Iterator<Item = &'a str> {
        let others = [self.host_name, self.own_name, self.address];
        std::iter::once(self.machine).chain(others.into_iter().flatten())
    }
}

impl<'a, 'n> Search<'a, 'n> {
    /// The Node for which most speaks; `None` where that are several.
    fn most_likely(&self, known: &Known<'_>) -> Option<(Evidence, &'n Node)> {
        let mut best = (Evidence::default(), None);
        for node in self.nodes {
            let evidence = self.evidence(known, node);
            if evidence > best.0 {
                best = (evidence, Some(node));
            } else if evidence == best.0 {
                best.1 = None;
            }
        }
        Some((best.0, best.1?))
    }

    fn evidence(&self, known: &Known<'_>, node: &Node) -> Evidence {
        let is_called = |name: Option<&str>| name.is_some_and(|name| is_same(name, &node.name));
        let mut addresses = node.addresses.iter();
        Evidence {
            by_machine_name: is_called(Some(known.machine)),
            by_own_name: is_called(known.own_name),
            by_host_name: is_called(known.host_name) || is_called(known.address),
            by_machine_id: known.id.is_some()
                && known.id == node.machine_id.as_deref()
                && known.id.is_some_and(|id| self.is_unique(id)),
            by_address: addresses.any(|address| known.names().any(|name| is_same(name, address))),
            by_first_name: known
                .names()
                .any(|name| differs_by_domain(name, &node.name)),
        }
    }

    /// Whether one Node and one Machine at most have this `/etc/machine-id`.
    fn is_unique(&self, id: &str) -> bool {
        let nodes = self.nodes.iter();
        let mut nodes = nodes.filter(|node| node.machine_id.as_deref() == Some(id));
        let machines = self.observed.machines.values();
        let mut machines = machines.filter(|machine| {
            let fact = machine.fact("system.machineId");
            fact.and_then(|fact| fact.as_str()) == Some(id)
        });
        nodes.nth(1).is_none() && machines.nth(1).is_none()
    }

    /// Another machine of the cluster for whose having `node` no less speaks, and nothing for another Node.
    fn rival(&self, known: &Known<'_>, evidence: Evidence, node: &Node) -> Option<Known<'a>> {
        self.members()
            .filter(|other| other.machine != known.machine)
            .filter(|other| self.evidence(other, node) >= evidence)
            .find(|other| {
                let wanted = self.most_likely(other);
                wanted.is_some_and(|(_, wanted)| wanted.name == node.name)
            })
    }

    /// The machines that may have a Node: those that the cluster holds, and those that were deleted and go on.
    fn members(&self) -> impl Iterator<Item = Known<'a>> {
        let observed = self.observed;
        let held = observed.machines.iter();
        let held = held.filter(|(_, machine)| matches!(observed.claim(machine), Claim::Ours(_)));
        let configured = observed.configurations.values();
        let deleted = configured
            .map(|configuration| configuration.spec.machine_ref.name.as_str())
            .filter(|name| !is_machine(observed, name));
        held.map(|(name, machine)| Known::of(name.as_str(), Some(machine)))
            .chain(deleted.map(|name| Known::of(name, None)))
    }

    /// The Nodes that are not called like a Machine.
    fn strangers(&self) -> String {
        if self.nodes.is_empty() {
            return "it has no Nodes".to_owned();
        }
        let names = self.nodes.iter().map(|node| node.name.as_str());
        let strangers = names.filter(|name| !is_machine(self.observed, name));
        let strangers: Vec<&str> = strangers.collect();
        let shown = strangers.iter().take(SHOWN_NODES).copied();
        let shown = shown.collect::<Vec<_>>().join(", ");
        match strangers.len() {
            0 => "all its Nodes are called like other Machines".to_owned(),
            1..=SHOWN_NODES => format!("it has Nodes that are called like no Machine: {shown}"),
            count => format!(
                "it has Nodes that are called like no Machine: {shown} and {} more",
                count - SHOWN_NODES
            ),
        }
    }
}

fn is_machine(observed: &Observed, name: &str) -> bool {
    let name = name.parse::<MachineName>();
    name.is_ok_and(|name| observed.machines.contains_key(&name))
}

/// Whether two texts are the same address, or the same name: DNS knows no capitals, and a full stop at the end
/// only says that the name is complete.
pub(super) fn is_same(one: &str, other: &str) -> bool {
    let (one, other) = (without_root(one), without_root(other));
    let is_ipv6 = one.contains(':') || other.contains(':');
    one.eq_ignore_ascii_case(other)
        || is_ipv6 && address(one).is_some_and(|one| Some(one) == address(other))
}

/// Whether one name is the other with a domain: `web` and `web.lan`, but not `web.lan` and `web.example`.
fn differs_by_domain(one: &str, other: &str) -> bool {
    let (one, other) = (without_root(one), without_root(other));
    let (short, long) = match one.len() < other.len() {
        true => (one, other),
        false => (other, one),
    };
    let domain = long.get(short.len()..).unwrap_or_default();
    let begin = long.get(..short.len()).unwrap_or_default();
    domain.starts_with('.') && begin.eq_ignore_ascii_case(short) && address(long).is_none()
}

fn without_root(name: &str) -> &str {
    name.strip_suffix('.').unwrap_or(name)
}

/// IPv6 can be written in many ways, and IPv4 as a part of it.
fn address(text: &str) -> Option<IpAddr> {
    text.parse()
        .ok()
        .map(|address: IpAddr| address.to_canonical())
}

#[cfg(test)]
mod tests;
