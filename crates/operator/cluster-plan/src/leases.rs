//! Notices a kubelet that has stopped, half a minute before its Node does.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use k8s_openapi::jiff::Timestamp;

use crate::observed::Node;

/// The seconds without a renewal for which a Node counts as silent: from two missed renewals, until Kubernetes has had
/// ample time to judge for itself.
const SILENCE: Range<i64> = 25..120;

/// The last renewal of a Node's Lease.
#[derive(Clone, Copy, Debug)]
struct Renewal {
    /// Its `renewTime`, by the Node's clock.
    written: Timestamp,
    /// The operator's time when it first saw that.
    seen_at: Timestamp,
    /// The operator's time of the previous observation.
    not_before: Timestamp,
}

/// The renewals that the operator has seen. Its clock need not agree with those of the Nodes.
#[derive(Debug, Default)]
pub struct Leases {
    last: BTreeMap<String, Renewal>,
    observed_at: Timestamp,
}

impl Leases {
    /// The time of each Node's last renewal. The Node's own clock counts only between the operator's two observations.
    pub fn renewals(&self) -> BTreeMap<String, Timestamp> {
        let time = |it: &Renewal| it.written.max(it.not_before).min(it.seen_at);
        (self.last.iter().map(|(name, it)| (name.clone(), time(it)))).collect()
    }

    /// Records an observation, and returns the names of the silent Nodes.
    pub fn silent(&mut self, nodes: &[Node], now: Timestamp) -> BTreeSet<String> {
        let seen = |node: &Node| {
            let earlier = self.last.get(&node.name);
            let new = Renewal {
                written: node.lease?,
                seen_at: now,
                not_before: earlier.map_or(Timestamp::MIN, |_| self.observed_at),
            };
            let known = earlier.filter(|it| it.written == new.written);
            Some((node.name.clone(), *known.unwrap_or(&new)))
        };
        self.last = nodes.iter().filter_map(seen).collect();
        self.observed_at = now;
        let silent = self
            .last
            .iter()
            .filter(|(_, it)| SILENCE.contains(&now.duration_since(it.seen_at).as_secs()));
        silent.map(|it| it.0.clone()).collect()
    }
}
