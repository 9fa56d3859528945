//! Matches the Nodes of a cluster with its machines.
//!
//! A Node has no reference to its Machine. The kubelet names the Node after the host, in lower case
//! and with or without the domain, unless a name is configured. All known names and addresses are
//! therefore compared, and a Node belongs to the machine with the strongest evidence. In a tie the
//! Node belongs to no machine, because Nodes are drained and deleted based on this match.

use std::net::IpAddr;

use nico_api::Machine;
use nico_api::names::MachineName;

use crate::observed::{Claim, Node, Observed};

use super::listing::list;

/// The evidence that a Node belongs to a machine. Earlier fields take precedence over later ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Evidence {
    /// The Node has the Machine's name. A cluster's flake is expected to name its Nodes this way.
    by_machine_name: bool,
    /// The Node has the host name that the host itself reports, which is the kubelet's default.
    by_own_name: bool,
    /// The Node's name is the host name or the address in the Machine's spec.
    by_host_name: bool,
    /// The Node has the host's `/etc/machine-id`, and that ID is unique. Cloned hosts share an ID.
    by_machine_id: bool,
    /// One of the Node's addresses is a name or an address of the machine.
    by_address: bool,
    /// The Node's name is one of the machine's names with a domain added or removed.
    by_short_name: bool,
}

/// The known names and identifiers of a machine.
#[derive(Clone, Copy, Default)]
struct Known<'a> {
    machine: &'a str,
    own_name: Option<&'a str>,
    host_name: Option<&'a str>,
    address: Option<&'a str>,
    id: Option<&'a str>,
}

/// The Nodes of a cluster, and the machines that they may belong to.
struct Search<'a, 'n> {
    observed: &'a Observed,
    nodes: &'n [Node],
}

/// Finds the Node of a machine among `nodes`.
pub(crate) fn node_of<'n>(
    observed: &Observed,
    nodes: &'n [Node],
    machine: &MachineName,
) -> Option<&'n Node> {
    // Fast path for large clusters: a Node with the Machine's name is the usual case, and is both
    // the strongest evidence and unique.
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
            .competitor(&known, evidence, node)
            .is_none()
            .then_some(node)
    })
}

/// Describes the failed search for a machine's Node: the names tried, and the possible candidates.
pub(crate) fn describe_search(
    observed: &Observed,
    nodes: &[Node],
    machine: &MachineName,
) -> String {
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
        let competitor = search.competitor(&known, evidence, node)?;
        Some(format!(
            "Node {} matches Machine {} at least as well",
            node.name, competitor.machine
        ))
    });
    let there_are = contested.unwrap_or_else(|| search.unmatched());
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
        let unless_empty = |text: &&str| !text.is_empty();
        Self {
            machine: name,
            own_name: machine.facts().hostname(),
            host_name: machine.spec.hostname.as_deref().filter(unless_empty),
            address: (machine.moved_to()).or(machine
                .spec
                .ip_address
                .as_deref()
                .filter(unless_empty)),
            id: machine.facts().machine_id(),
        }
    }

    fn names(&self) -> impl Iterator<Item = &'a str> {
        let others = [self.host_name, self.own_name, self.address];
        std::iter::once(self.machine).chain(others.into_iter().flatten())
    }
}

impl<'a, 'n> Search<'a, 'n> {
    /// The Node with the strongest evidence; `None` in a tie.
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
        let is_named = |name: Option<&str>| name.is_some_and(|name| is_same(name, &node.name));
        let mut addresses = node.addresses.iter();
        Evidence {
            by_machine_name: is_named(Some(known.machine)),
            by_own_name: is_named(known.own_name),
            by_host_name: is_named(known.host_name) || is_named(known.address),
            by_machine_id: known.id.is_some()
                && known.id == node.machine_id.as_deref()
                && known.id.is_some_and(|id| self.is_unique(id)),
            by_address: addresses.any(|address| known.names().any(|name| is_same(name, address))),
            by_short_name: known
                .names()
                .any(|name| differs_by_domain(name, &node.name)),
        }
    }

    /// Whether at most one Node and at most one Machine have this `/etc/machine-id`.
    fn is_unique(&self, id: &str) -> bool {
        let nodes = self.nodes.iter();
        let mut nodes = nodes.filter(|node| node.machine_id.as_deref() == Some(id));
        let machines = self.observed.machines.values();
        let mut machines =
            machines.filter(|it| it.duplicate().is_none() && it.facts().machine_id() == Some(id));
        nodes.nth(1).is_none() && machines.nth(1).is_none()
    }

    /// Another machine of the cluster whose best match is also `node`, with at least as much evidence.
    fn competitor(&self, known: &Known<'_>, evidence: Evidence, node: &Node) -> Option<Known<'a>> {
        self.members()
            .filter(|other| other.machine != known.machine)
            .filter(|other| self.evidence(other, node) >= evidence)
            .find(|other| {
                let best = self.most_likely(other);
                best.is_some_and(|(_, best)| best.name == node.name)
            })
    }

    /// The machines that may have a Node: the claimed ones, and deleted ones that still have a
    /// configuration.
    fn members(&self) -> impl Iterator<Item = Known<'a>> {
        let observed = self.observed;
        let claimed = observed.machines.iter();
        let claimed =
            claimed.filter(|(_, machine)| matches!(observed.claim(machine), Claim::Ours(_)));
        let configured = observed.configurations.values();
        let deleted = configured
            .map(|configuration| configuration.spec.machine_ref.name.as_str())
            .filter(|name| !is_machine(observed, name));
        claimed
            .map(|(name, machine)| Known::of(name.as_str(), Some(machine)))
            .chain(deleted.map(|name| Known::of(name, None)))
    }

    /// Describes the Nodes that are not named after a Machine.
    fn unmatched(&self) -> String {
        if self.nodes.is_empty() {
            return "the cluster has no Nodes".to_owned();
        }
        let names = self.nodes.iter().map(|node| node.name.as_str());
        let unmatched = names.filter(|name| !is_machine(self.observed, name));
        let unmatched: Vec<&str> = unmatched.collect();
        match unmatched.is_empty() {
            true => "all Nodes are named after other Machines".to_owned(),
            false => format!("Nodes not named after a Machine: {}", list(&unmatched)),
        }
    }
}

fn is_machine(observed: &Observed, name: &str) -> bool {
    let name = name.parse::<MachineName>();
    name.is_ok_and(|name| observed.machines.contains_key(&name))
}

/// Whether two strings are the same IP address or the same DNS name. Case and a trailing dot are
/// ignored.
pub(crate) fn is_same(one: &str, other: &str) -> bool {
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

/// Parses an IP address into canonical form: IPv6 has many spellings, and may embed an IPv4 address.
fn address(text: &str) -> Option<IpAddr> {
    text.parse()
        .ok()
        .map(|address: IpAddr| address.to_canonical())
}

#[cfg(test)]
mod tests;
