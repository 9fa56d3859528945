//! `apply` for nodes in maintenance mode, and the one bootstrap of etcd. Neither needs Kubernetes.

use super::memory::Topic;
use super::turn::{Flow, Turn};
use crate::action::Call;
use crate::cluster::{Etcd, Machine, Node};
use crate::gate::not_voting;
use crate::preview::{Kind, describe_installation};

impl Turn<'_> {
    pub(super) fn form(&mut self) -> Flow {
        self.install_new_nodes()?;
        if let Some(founder) = self.planned_with(Kind::Bootstrap).pop() {
            self.bootstrap(founder)?;
        }
        // Changes of configurations follow, which need every member.
        if self.request.bootstrap && !self.request.keeps_configurations {
            for node in self.cluster.control_planes() {
                self.await_end_of(node, Topic::Boot, not_voting(self.cluster, node))?;
            }
        }
        Ok(())
    }

    pub(super) fn install_new_nodes(&mut self) -> Flow {
        let mut new = self.planned_with(Kind::Install).into_iter();
        new.try_for_each(|node| self.install_first(node))
    }

    /// Passes when the node has booted from its disk, and votes if there is an etcd to join.
    fn install_first(&mut self, node: &Node) -> Flow {
        let name = &node.name;
        let trouble = match &node.machine {
            Machine::Maintenance { disk } => {
                if self.memory.has_sent(name, |it| *it == Call::Configure) {
                    let reason = format!("{name} is starting its installation");
                    self.await_effect(self.request.patience.ready, &reason)?;
                } else if let Ok(disk) = disk
                    && !self
                        .shown
                        .shows(name, Kind::Install, &describe_installation(node, disk))
                {
                    return self.fail(
                        node,
                        format!("since the plan was shown, its disk has changed to {disk}"),
                    );
                }
                self.begin()?;
                return self.act(node, [Call::Configure]);
            }
            // The errors of a machine that restarts are of interest only if it stays away.
            Machine::Off(_) if self.memory.has_sent(name, |it| *it == Call::Configure) => {
                let reason = format!("{name} is offline while it installs");
                self.pause(name, Topic::Boot, self.request.patience.boot, &reason)?;
                not_voting(self.cluster, node)
            }
            Machine::Configured(host) if host.is_going_down() => Some(format!("is {}", host.stage)),
            Machine::Configured(_) if self.cluster.members().is_empty() => None,
            _ => not_voting(self.cluster, node),
        };
        self.await_end_of(node, Topic::Boot, trouble)
    }

    /// Talos asks only the node that is called: on a second one, it would make a second cluster.
    fn bootstrap(&mut self, founder: &Node) -> Flow {
        let name = &founder.name;
        if !self.cluster.members().is_empty() || self.memory.has_done(name, &Call::Bootstrap) {
            return Ok(());
        }
        for node in self.cluster.control_planes() {
            if !node
                .host()
                .is_some_and(|it| matches!(it.etcd, Etcd::Preparing))
            {
                self.memory.restart(name, Topic::Gate);
                let trouble = not_voting(self.cluster, node);
                return self.await_end_of(node, Topic::Boot, trouble);
            }
        }
        // An etcd with data is preparing too, for a moment of its start.
        let reason = "no control plane has data of etcd so far";
        self.pause(name, Topic::Gate, self.request.patience.settle, reason)?;
        self.begin()?;
        self.act(founder, [Call::Bootstrap])
    }
}
