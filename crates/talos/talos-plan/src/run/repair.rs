//! `rollback` and `reset`: nodes that were named, which may be ill, and the end of a whole cluster.

use super::memory::Topic;
use super::turn::{Flow, Turn, action};
use crate::action::{Call, Next, Outcome};
use crate::cluster::{Machine, Node};
use crate::gate::{self, Disruption};
use crate::note::Work;
use crate::preview::Kind;

impl Turn<'_> {
    pub(super) fn repair(&mut self, work: Work) -> Flow {
        for node in self.planned() {
            let is_shown = |kind| self.shown.way(&node.name, kind).is_some();
            let is_done = match work {
                Work::Reset => matches!(node.machine, Machine::Maintenance { .. }),
                // This run has verified its reboot, whoever asked for it.
 _ => self.memory.has_sent(&node.name, |call| {
   matches!(call, Call::Note { was: Some(was), note: None } if was.work == work && was.rebooting)
 }),
            };
            if is_done || !(is_shown(Kind::Reset) || is_shown(Kind::Rollback)) {
                continue;
            }
            self.begin()?;
            let Some(host) = node.host() else {
                return self.await_end_of(node, Topic::Ready, gate::trouble(self.cluster, node));
            };
            self.pass_gate(node, Disruption::Node)?;
            return self.take_in_hand(node, host, work);
        }
        Ok(())
    }

    /// No member can leave last, so none does. The calls go out together, while the Lease is held.
    pub(super) fn reset_cluster(&mut self) -> Flow {
        let call = Call::Reset {
            graceful: false,
            wipe_state: true,
        };
        let is_due = |node: &&Node| {
            node.host().is_some_and(|host| !host.is_going_down())
                && !self
                    .memory
                    .calls(&node.name)
                    .any(|it| *it.1 == Outcome::Done)
        };
        let due = Vec::from_iter(self.planned().into_iter().filter(is_due));
        if !due.is_empty() {
            self.begin()?;
            for node in &due {
                self.check_attempts(node, &call)?;
            }
            return Err(Next::Act(
                due.iter().map(|it| action(it, call.clone())).collect(),
            ));
        }
        for node in &self.cluster.nodes {
            let trouble = match &node.machine {
                Machine::Maintenance { .. } => continue,
                Machine::Off(_) if self.request.accepts(&node.name) => continue,
                Machine::Off(reason) => format!("is not in maintenance mode: {reason}"),
                _ => "is not in maintenance mode".to_owned(),
            };
            self.await_end_of(node, Topic::Boot, Some(trouble))?;
        }
        Ok(())
    }
}
