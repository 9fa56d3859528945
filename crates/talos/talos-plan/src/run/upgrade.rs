//! `upgrade`: images onto all nodes, a snapshot of etcd, then node by node.

use super::memory::Topic;
use super::turn::{Flow, Turn};
use crate::action::{Call, Next};
use crate::gate::{self, Disruption};
use crate::note::Work;
use crate::preview::Kind;

impl Turn<'_> {
    pub(super) fn upgrade(&mut self) -> Flow {
        let mut pending = self.planned_with(Kind::Upgrade);
        pending.retain(|node| !node.is_upgraded());
        let Some(&node) = pending.first() else {
            return Ok(());
        };
        self.begin()?;
        self.await_end_of(node, Topic::Ready, gate::trouble(self.cluster, node))?;
        self.pass_gate(node, Disruption::Node)?;
        for node in pending.iter().filter(|node| node.host().is_some()) {
            self.once(node, Call::PullInstaller(node.installer.to_string()))?;
        }
        self.take_snapshot()?;
        node.host()
            .map_or(Ok(()), |host| self.take_in_hand(node, host, Work::Upgrade))
    }

    /// One for each run, before its first change.
    pub(super) fn take_snapshot(&self) -> Flow {
        if self.memory.any_has_done(&Call::Snapshot) {
            return Ok(());
        }
        let members = self
            .cluster
            .control_planes()
            .filter(|it| it.etcd().is_some());
        match members.max_by_key(|node| node.is_leader()) {
            Some(node) => self.act(node, [Call::Snapshot]),
            None => Err(Next::Stop(self.stop("no etcd member responds".to_owned()))),
        }
    }
}
