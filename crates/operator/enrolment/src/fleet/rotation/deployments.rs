//! Observes the clusters and configurations that deploy the commit with the new key.

use std::collections::BTreeSet;

use kube::api::ListParams;
use kube::{Api, ResourceExt};
use nico_api::kubernetes_cluster::conditions::ROLLING_OUT;
use nico_api::reason::ClusterReason;
use nico_api::{GitSync, KubernetesCluster, Machine, NixosConfiguration, condition, git_sync};

use super::super::Fleet;
use super::plan::Rollout;
use super::scope::is_member;
use crate::edits;
use crate::error::Error;

/// The clusters and configurations of some machines.
pub(super) struct Deployments {
    clusters: Vec<KubernetesCluster>,
    configurations: Vec<NixosConfiguration>,
}

impl Deployments {
    pub(super) async fn read(fleet: &Fleet, machines: &[&Machine]) -> Result<Self, Error> {
        let all = ListParams::default();
        let clusters = Api::<KubernetesCluster>::namespaced(fleet.client.clone(), &fleet.namespace);
        let mut clusters = clusters.list(&all).await?.items;
        clusters.retain(|cluster| machines.iter().any(|machine| is_member(machine, cluster)));
        let names = BTreeSet::from_iter(machines.iter().map(|machine| machine.name_any()));
        let configurations =
            Api::<NixosConfiguration>::namespaced(fleet.client.clone(), &fleet.namespace);
        let mut configurations = configurations.list(&all).await?.items;
        configurations.retain(|it| names.contains(&it.spec.machine_ref.name));
        Ok(Self {
            clusters,
            configurations,
        })
    }

    /// Returns the commit that was last applied to a machine.
    pub(super) fn commit_of(&self, machine: &str) -> Option<String> {
        let mut configurations = self.configurations.iter();
        let configuration = configurations.find(|it| it.spec.machine_ref.name == machine)?;
        Some(
            self.latest(configuration.status.as_ref()?.applied_commit.as_ref()?)
                .to_owned(),
        )
    }

    /// Returns the latest commit with the same systems.
    fn latest<'a>(&'a self, commit: &'a str) -> &'a str {
        let mut sources = self
            .clusters
            .iter()
            .filter_map(|it| it.status.as_ref()?.source.as_ref());
        sources
            .find(|it| it.commit == commit)
            .map_or(commit, |it| &it.latest_commit)
    }

    /// Returns the state of the rollouts. A failure counts only if it concerns the commit `head`.
    pub(super) fn rollout(&self, head: Option<&str>) -> Rollout {
        let mut rollout = Rollout::Idle;
        for cluster in &self.clusters {
            let (name, status) = (
                cluster.name_any(),
                cluster.status.clone().unwrap_or_default(),
            );
            let Some(rolling) = condition::find(&status.conditions, ROLLING_OUT) else {
                continue;
            };
            let is_failure = matches!(
                ClusterReason::parse(&rolling.reason),
                Some(ClusterReason::NodeFailed | ClusterReason::VersionChangeRefused)
            );
            let target = status
                .rollout
                .as_ref()
                .map(|it| self.latest(&it.target_commit));
            if rolling.status == "True" {
                return Rollout::Running(format!("{name}: {}", rolling.message));
            } else if cluster.is_paused() {
                rollout = Rollout::Stopped(format!(
                    "cluster {name} is paused; run `nico resume {name}`"
                ));
            } else if is_failure && target == head {
                rollout = Rollout::Stopped(format!(
                    "the rollout of {name} has stopped: {}",
                    rolling.message
                ));
            }
        }
        rollout
    }

    /// Asks the operator to fetch the repository now instead of at its next interval.
    pub(super) async fn fetch_now(&self, fleet: &Fleet) -> Result<(), Error> {
        let (client, namespace) = (&fleet.client, &fleet.namespace);
        let mut syncs = BTreeSet::new();
        for cluster in &self.clusters {
            match git_sync::managed_by(&cluster.metadata) {
                Some(sync) => syncs.extend([sync]),
                None => {
                    let api = Api::<KubernetesCluster>::namespaced(client.clone(), namespace);
                    edits::reconcile(&api, &cluster.name_any()).await?;
                }
            }
        }
        let standalone = self.configurations.iter();
        for configuration in standalone.filter(|it| it.owner_references().is_empty()) {
            match git_sync::managed_by(&configuration.metadata) {
                Some(sync) => syncs.extend([sync]),
                None => {
                    let api = Api::<NixosConfiguration>::namespaced(client.clone(), namespace);
                    edits::reconcile(&api, &configuration.name_any()).await?;
                }
            }
        }
        for sync in syncs {
            edits::reconcile(&Api::<GitSync>::namespaced(client.clone(), namespace), sync).await?;
        }
        Ok(())
    }
}
