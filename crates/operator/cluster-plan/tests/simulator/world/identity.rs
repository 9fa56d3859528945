//! A control plane that has lost its data, and serves an empty cluster with a new CA.

use kube::ResourceExt;
use nico_api::labels::APPROVED_INCARNATION;
use nico_api::names::MachineName;
use nico_cluster_plan::kubeconfig::{Found, Kubeconfig};
use nico_cluster_plan::observed::{KubeconfigState, Observed, Published, Workload};
use nico_cluster_plan::plan::queries;

use super::World;

/// The state of the CA that replaces the cluster's first one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Loss {
    /// The hosts have the new CA, and no user has accepted it.
    Unapproved,
    /// A user has accepted it, and NICO's kubeconfig is still the old one.
    Approved,
}

/// The kubeconfig that a host with this CA has.
pub(crate) fn kubeconfig(ca: &str, machine: &MachineName) -> Kubeconfig {
    let text = format!(
        "clusters: [{{name: c, cluster: {{server: 'https://10.0.0.1:6443', certificate-authority-data: {ca}}}}}]
users: [{{name: u, user: {{token: secret}}}}]
contexts: [{{name: c, context: {{cluster: c, user: u}}}}]"
    );
    let found = Found::parse(&text, machine).unwrap();
    found.rewrite("c", &("10.0.0.1".to_owned(), 6443), None)
}

impl World {
    pub(crate) fn lose_data(&mut self, number: usize) {
        let cluster = &mut self.clusters[number];
        (cluster.loss, cluster.ca) = (Some(Loss::Unapproved), "other");
    }

    /// Does what `nico approve` does.
    pub(crate) fn approve_empty_cluster(&mut self, number: usize) {
        let cluster = &mut self.clusters[number];
        let other = cluster.object.status.as_ref().unwrap().other_authority();
        let approval = (
            APPROVED_INCARNATION.into(),
            other.unwrap().incarnation.clone(),
        );
        cluster.object.annotations_mut().extend([approval]);
        cluster.loss = Some(Loss::Approved);
    }

    /// Stores a kubeconfig in the cluster's Secret.
    pub(crate) fn publish(&mut self, number: usize, kubeconfig: &Kubeconfig) {
        let cluster = &mut self.clusters[number];
        cluster.kubeconfig = KubeconfigState::Published(Published {
            uid: "kubeconfig".to_owned(),
            version: "1".to_owned(),
            machine: None,
            contents: Ok(kubeconfig.contents().clone()),
            found: None,
            problem: None,
        });
        (cluster.is_kubeconfig_deleted, cluster.loss) = (false, None);
    }

    /// Adds what the operator finds when the new CA rejects its kubeconfig, and it reads another from a host.
    pub(crate) fn add_other_ca(&self, number: usize, observed: &mut Observed) {
        let cluster = &self.clusters[number];
        if cluster.loss.is_none() || cluster.is_partitioned || !self.is_reachable(number) {
            return;
        }
        if let Workload::Unreachable { is_rejected, .. } = &mut observed.workload {
            *is_rejected = true;
        }
        let mut machines = queries::first_kubeconfig(observed).into_iter();
        let machine = machines.find(|it| self.hosts[it].can_be_reached(self.now));
        let found = machine.map(|it| kubeconfig(cluster.ca, &it));
        match (&mut observed.kubeconfig, found) {
            (KubeconfigState::Published(published), found) => published.found = found,
            (state, Some(found)) => *state = KubeconfigState::Verified(found),
            (_, None) => {}
        }
    }
}
