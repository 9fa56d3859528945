//! `upgrade-k8s`: one component after the other, each node by node, then the bootstrap manifests.

use nico_talos_config::Component;

use super::memory::Topic;
use super::turn::{Flow, Turn};
use crate::action::Call;
use crate::cluster::Node;
use crate::gate::{self, Disruption};
use crate::preview::Kind;

impl<'a> Turn<'a> {
    pub(super) fn upgrade_kubernetes(&mut self) -> Flow {
        let work = self.components();
        let is_old = |node: &Node, component| {
            let configured = node.host().and_then(|it| it.components.get(&component));
            configured.is_some_and(|version| *version != self.cluster.kubernetes)
        };
        let old = Vec::from_iter(work.iter().filter(|(node, it)| is_old(node, *it)).copied());
        for &(node, component) in &work {
            if !old
                .iter()
                .any(|it| (&it.0.name, it.1) == (&node.name, component))
            {
                self.await_running(node, component)?;
                continue;
            }
            self.begin()?;
            let mut outdated = old.iter().map(|it| it.0);
            if let Some(node) = outdated.find(|it| !self.is_shown(it)) {
                return self.fail(
                    node,
                    "its Kubernetes upgrade was not part of the plan that was shown",
                );
            }
            self.await_end_of(node, Topic::Ready, gate::trouble(self.cluster, node))?;
            self.pass_gate(node, Disruption::Kubernetes)?;
            // A kubelet whose image cannot be had is stopped all the same (siderolabs/talos#7697).
            for (node, component) in old.iter().filter(|it| it.1 != Component::Proxy) {
                self.once(node, Call::PullComponent(*component))?;
            }
            return self.act(node, [Call::SetVersion(component)]);
        }
        let source = self.cluster.control_planes().find(|it| it.host().is_some());
        let is_due =
            self.shown.has(Kind::Kubernetes) && !self.memory.any_has_done(&Call::SyncManifests);
        match source.filter(|_| is_due) {
            Some(node) => self
                .begin()
                .and_then(|()| self.act(node, [Call::SyncManifests])),
            None => Ok(()),
        }
    }

    fn is_shown(&self, node: &Node) -> bool {
        self.shown.way(&node.name, Kind::Kubernetes).is_some()
    }

    /// All components of all nodes, in the order that Kubernetes' version skew policy asks for.
    fn components(&self) -> Vec<(&'a Node, Component)> {
        let (cluster, request) = (self.cluster, self.request);
        let mut work = Vec::new();
        for component in Component::ALL {
            work.extend(cluster.control_planes().map(|node| (node, component)));
        }
        let workers = cluster.nodes.iter().filter(|it| !it.is_control_plane());
        let workers = workers
            .filter(|it| self.is_shown(it) || (request.selects(it) && !request.accepts(&it.name)));
        work.extend(workers.map(|node| (node, Component::Kubelet)));
        work
    }

    /// Passes when a component runs in the new version, or is switched off. Kube-proxy follows with
    /// the manifests.
    fn await_running(&mut self, node: &Node, component: Component) -> Flow {
        let wanted = self.cluster.kubernetes;
        let trouble = match node.host() {
            None => gate::trouble(self.cluster, node),
            Some(host)
                if component == Component::Proxy || !host.components.contains_key(&component) =>
            {
                None
            }
            Some(_) => {
                let running = node
                    .object
                    .as_ref()
                    .and_then(|it| it.components.get(&component));
                match running == Some(&wanted) {
                    true if component == Component::Kubelet => gate::trouble(self.cluster, node),
                    true => None,
                    false => Some(format!("is not running {component} {wanted} yet")),
                }
            }
        };
        self.await_end_of(node, Topic::Ready, trouble)
    }
}
