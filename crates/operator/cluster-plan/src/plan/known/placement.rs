//! What a Machine declares about its place in the cluster: its failure domain, its group and the settings of its Node.

use nico_api::machine::NodeSettings;
use nico_api::{KubernetesCluster, Machine};

use crate::role::Role;

const ZONE: &str = "topology.kubernetes.io/zone";

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Placement {
    /// The index in `rollout.workerGroups`, or the length of that list for a machine in no group.
    pub(crate) group: usize,
    /// The machines without a domain count as one.
    pub(crate) domain: Option<String>,
    pub(crate) node: NodeSettings,
}

impl Placement {
    pub(crate) fn of(cluster: &KubernetesCluster, machine: &Machine, role: Role) -> Self {
        let group = cluster
            .worker_group(machine)
            .filter(|_| role == Role::Worker);
        let groups = cluster
            .spec
            .rollout
            .as_ref()
            .map_or(0, |it| it.worker_groups.len());
        let domain = cluster.failure_domain(machine).map(str::to_owned);
        let mut node = machine.spec.node.as_deref().cloned().unwrap_or_default();
        if let Some(domain) = domain.clone() {
            node.labels.entry(ZONE.to_owned()).or_insert(domain);
        }
        Self {
            group: group.map_or(groups, |(index, _)| index),
            domain,
            node,
        }
    }

    /// Workers are disrupted in the order of this key, and together only if they share it.
    pub(crate) fn key(&self) -> (usize, Option<&str>) {
        (self.group, self.domain.as_deref())
    }
}
