//! Rules of others whose range overlaps one of ours.

use std::collections::{BTreeMap, HashMap};

use super::{Overlap, Wanted};
use crate::names::{IpNet, NetworkName, NodeName};
use crate::records::{Owner, Rule};

/// Our ranges in a network, and whose they are.
type Ranges<'a> = BTreeMap<IpNet, &'a NodeName>;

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
