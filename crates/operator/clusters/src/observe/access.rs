//! Reads the kubeconfig, from its Secret or from the machines.

use k8s_openapi::api::core::v1::Secret;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::names::MachineName;
use nico_api::reason::ClusterReason;
use nico_api::{Machine, labels};
use nico_cluster_plan::kubeconfig::Contents;
use nico_cluster_plan::observed::{KubeconfigState, Observed, Problem, Published};
use nico_cluster_plan::plan::queries;
use nico_runtime::causes::chain;
use nico_runtime::kubeconfig::{CheckedKubeconfig, Refusal};

use crate::kubeconfig;
use crate::ownership::Ownership;
use crate::workload::KubeconfigCheck;

use super::Observer;
use super::secrets::text;

impl Observer {
    /// Checks whether the machines have a different kubeconfig from the published one. A working
    /// kubeconfig is compared periodically with the one on its source machine. If the published
    /// kubeconfig is broken, all control plane nodes are checked on every reconcile.
    pub(super) async fn check_for_new_kubeconfig(&self, observed: &mut Observed, now: Timestamp) {
        let (Some(hosts), KubeconfigState::Published(published)) =
            (&self.hosts, &observed.kubeconfig)
        else {
            return;
        };
        let uid = observed.uid();
        let mut published = published.clone();
        let last = self.workloads.kubeconfig_check(uid).await;
        let last_checked = last.as_ref().map(|last| last.at);
        let query = queries::replacement_kubeconfig(
            observed,
            &published,
            last_checked,
            self.kubeconfig_interval,
            now,
        );
        if let Some(query) = query {
            let machines = with_objects(observed, &query.machines);
            let endpoint = observed.cluster.spec.control_plane_endpoint.as_ref();
            let is_best = |found: &nico_cluster_plan::kubeconfig::Kubeconfig| {
                query.is_satisfied_by(&published, found.contents())
            };
            let name = observed.name();
            let hosts = hosts.as_ref();
            let retrieved =
                kubeconfig::retrieve_best(hosts, &name, endpoint, &machines, &is_best).await;
            let (found, problem) = match retrieved {
                Ok(found) => (Some(found), None),
                Err(error) => (None, error.as_ref().map(problem_of)),
            };
            let check = KubeconfigCheck {
                at: now,
                problem: problem.clone(),
            };
            self.workloads.record_kubeconfig_check(uid, check).await;
            (published.found, published.problem) = (found, problem);
        } else {
            published.problem = last.and_then(|last| last.problem);
        }
        observed.kubeconfig = KubeconfigState::Published(published);
    }

    pub(super) async fn retrieve_kubeconfig(&self, observed: &Observed) -> KubeconfigState {
        let Some(hosts) = &self.hosts else {
            return KubeconfigState::Missing(None);
        };
        let machines = with_objects(observed, &queries::first_kubeconfig(observed));
        let endpoint = observed.cluster.spec.control_plane_endpoint.as_ref();
        let retrieved =
            kubeconfig::retrieve(hosts.as_ref(), &observed.name(), endpoint, &machines).await;
        match retrieved {
            Ok(kubeconfig) => KubeconfigState::Verified(kubeconfig),
            Err(error) => KubeconfigState::Missing(error.as_ref().map(problem_of)),
        }
    }
}

pub(super) fn kubeconfig_state(
    ownership: &Ownership<'_>,
    secret: Option<&Secret>,
) -> KubeconfigState {
    match secret {
        None => KubeconfigState::Missing(None),
        Some(secret) if ownership.has_secret(&secret.metadata) => {
            KubeconfigState::Published(published(secret))
        }
        Some(secret) => KubeconfigState::Missing(Some(Problem {
            reason: ClusterReason::KubeconfigInvalid,
            message: format!(
                "cannot publish the kubeconfig: Secret {} already exists and does not belong to this cluster; delete it, or move its data to another Secret",
                secret.name_any()
            ),
            needs_change: true,
        })),
    }
}

/// Parses the published kubeconfig. The key `value`, which other tools read, must have the same
/// content as `kubeconfig`.
fn published(secret: &Secret) -> Published {
    let [ours, value] = ["kubeconfig", "value"].map(|key| text(secret, key));
    let contents = match ours {
        None => Err("it has no key \"kubeconfig\"".to_owned()),
        Some(ref text)
            if let Err(refusal @ (Refusal::RunsProgram(_) | Refusal::ReadsFile(_))) =
                CheckedKubeconfig::parse(text) =>
        {
            Err(refusal.to_string())
        }
        Some(_) if ours != value => Err("its keys \"kubeconfig\" and \"value\" differ".to_owned()),
        Some(text) => Contents::read(&text).map_err(|error| chain(&error)),
    };
    let machine = secret.annotations().get(labels::KUBECONFIG_MACHINE);
    Published {
        uid: secret.uid().unwrap_or_default(),
        version: secret.resource_version().unwrap_or_default(),
        machine: machine.and_then(|machine| machine.parse().ok()),
        contents,
        found: None,
        problem: None,
    }
}

fn problem_of(error: &kubeconfig::RetrievalError) -> Problem {
    Problem {
        reason: error.reason(),
        message: chain(error),
        needs_change: false,
    }
}

fn with_objects<'a>(
    observed: &'a Observed,
    names: &[MachineName],
) -> Vec<(MachineName, &'a Machine)> {
    names
        .iter()
        .filter_map(|name| {
            let machine = observed.machines.get(name)?.as_ref();
            Some((name.clone(), machine))
        })
        .collect()
}
