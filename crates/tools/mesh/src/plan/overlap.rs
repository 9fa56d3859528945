//! Rules of others whose range overlaps one of ours.

use std::borrow::Cow;
use std::collections::{BTreeMap, HashMap, HashSet};

use super::{Observed, Overlap, Policy, Wanted};
use crate::names::{IpNet, NetworkName, NodeName};
use crate::ownership::node_of;
use crate::records::{Owner, Rule};

/// Our ranges in a network, and whose they are.
type Ranges<'a> = BTreeMap<IpNet, &'a NodeName>;

/// Clusters without a name mark their rules alike. There, the rule of a live host that is no Node is another cluster's.
pub(super) fn with_owners<'a>(observed: &'a Observed, policy: &Policy) -> Cow<'a, [Rule]> {
    let mut rules = Cow::from(&observed.rules);
    if policy.cluster.name().is_some() {
        return rules;
    }
    let is_node = |name: &str| observed.nodes.contains_key(name);
    let hosts = observed.hosts.iter().filter(|it| !is_node(&it.name));
    let hosts: HashSet<_> = hosts.map(|it| it.id).collect();
    let members = observed.members.iter();
    let members = members.filter(|it| it.is_live && hosts.contains(&it.host));
    let outside: HashSet<_> = members.map(|it| it.id).collect();
    for rule in rules.to_mut() {
        if matches!(rule.owner, Owner::Us { .. })
            && rule.nodes.iter().any(|(it, _)| outside.contains(it))
            && !node_of(&rule.name).is_some_and(is_node)
        {
            rule.owner = Owner::OtherCluster("".into());
        }
    }
    rules
}

/// Whether a rule for this range would take packets from the Pods of another cluster, or give them ours.
pub(super) fn is_taken(wanted: &Wanted, overlaps: &[Overlap]) -> bool {
    overlaps.iter().any(|it| {
        it.cluster.is_some()
            && it.network == wanted.network
            && (it.range.contains(&wanted.cidr) || wanted.cidr.contains(&it.range))
    })
}

/// Two ranges overlap only if one contains the other.
pub(super) fn overlaps(wanted: &[Wanted], rules: &[Rule]) -> Vec<Overlap> {
    let mut ranges: HashMap<&NetworkName, Ranges<'_>> = HashMap::new();
    let others: Vec<(&Rule, IpNet)> = rules
        .iter()
        .filter(|rule| !matches!(rule.owner, Owner::Us { .. }) && rule.is_on)
        .filter_map(|rule| Some((rule, rule.range?)))
        .collect();
    if others.is_empty() {
        return Vec::new();
    }
    for wanted in wanted {
        ranges
            .entry(&wanted.network)
            .or_default()
            .insert(wanted.cidr, &wanted.node);
    }
    others
        .into_iter()
        .filter_map(|(rule, range)| {
            let ranges = ranges.get(&rule.network)?;
            let (ours, node) = one_in(range, ranges).or_else(|| one_around(range, ranges))?;
            let cluster = match &rule.owner {
                Owner::OtherCluster(name) => Some(name.clone()),
                Owner::Us { .. } | Owner::Others => None,
            };
            Some(Overlap {
                rule: rule.id,
                name: rule.name.clone(),
                cluster,
                network: rule.network.clone(),
                range,
                ours,
                node,
            })
        })
        .collect()
}

/// Ranges are ordered by address and then by length: what a range contains follows it.
fn one_in(range: IpNet, ranges: &Ranges<'_>) -> Option<(IpNet, NodeName)> {
    let (next, node) = ranges.range(range..).next()?;
    range.contains(next).then(|| (*next, (*node).clone()))
}

fn one_around(range: IpNet, ranges: &Ranges<'_>) -> Option<(IpNet, NodeName)> {
    let mut wider = range.supernet();
    while let Some(net) = wider {
        if let Some(node) = ranges.get(&net) {
            return Some((net, (*node).clone()));
        }
        wider = net.supernet();
    }
    None
}
