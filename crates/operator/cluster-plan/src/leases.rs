//! Notices a kubelet that has stopped, half a minute before its Node does.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use k8s_openapi::jiff::Timestamp;

use crate::observed::Node;

/// The seconds without a renewal for which a Node counts as silent: from two missed renewals, until Kubernetes has had
/// ample time to judge for itself.
const SILENCE: Range<i64> = 25..120;

/// The last `renewTime` of each Node, and the operator's time when it first saw that. The clocks need not agree.
#[derive(Debug, Default)]
pub struct Leases(BTreeMap<String, (Timestamp, Timestamp)>);

impl Leases {
    /// Records an observation, and returns the names of the silent Nodes.
    pub fn silent(&mut self, nodes: &[Node], now: Timestamp) -> BTreeSet<String> {
        let seen = |node: &Node| {
            let known = self.0.get(&node.name).filter(|it| Some(it.0) == node.lease);
            Some((node.name.clone(), *known.unwrap_or(&(node.lease?, now))))
        };
        self.0 = nodes.iter().filter_map(seen).collect();
        let silent = self
            .0
            .iter()
            .filter(|(_, (_, since))| SILENCE.contains(&now.duration_since(*since).as_secs()));
        silent.map(|it| it.0.clone()).collect()
    }
}
