//! The rules for a cluster that was already running when NICO took it over (`spec.adopted`).
//!
//! The flake of such a cluster decides by itself which machine initializes it, so activating it on an empty
//! control plane machine could create a second cluster. NICO therefore configures only machines that it has
//! verified as running members, and empty workers. The rollout takes over a member like one that has lost its
//! configuration in a restore.
//!
//! The flake has no reset configuration either. A machine that is no longer listed stays a member of the
//! workload cluster, and NICO only stops managing it.

use std::collections::BTreeMap;

use kube::ResourceExt;
use nico_api::labels::ADOPTION_CONFIRMED;
use nico_api::names::MachineName;
use nico_api::reason::ClusterReason;
use nico_api::{NixosConfiguration, NixosConfigurationSpec};
use nico_distribution::{ApiServer, Inspection, LocalEtcd};

use crate::naming::short;
use crate::observed::{FlakeEvaluation, KubeconfigState, Observed, Source, Workload};
use crate::role::Role;

use super::selection::Selection;
use crate::plan::known::facts::Truth::{No, Yes};
use crate::plan::known::identity::describe_search;
use crate::plan::known::inventory::Inventory;

const NOT_A_WORKER: &str = "is listed as a worker, but runs an API server or an etcd member";

/// The result of verifying the machines. Empty for a cluster that NICO has created.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Adoption {
    /// The machines that must not be changed, each with the reason. The caller prepends the machine's name.
    pub excluded: BTreeMap<MachineName, String>,
    /// The reason and message of the `Ready` condition, if the cluster waits for something.
    pub waits_for: Option<(ClusterReason, String)>,
}

/// Verifies the claimed `members`. The adoption starts for all machines or for none.
pub(crate) fn verify(
    inventory: &Inventory<'_>,
    selection: &Selection,
    members: &[(MachineName, Role)],
) -> Adoption {
    let observed = inventory.observed;
    if !observed.cluster.spec.adopted {
        return Adoption::default();
    }
    let mut excluded = BTreeMap::new();
    for (name, role) in members {
        excluded.extend(problem(inventory, name, *role).map(|why| (name.clone(), why)));
    }
    let problems = excluded.iter().map(|(name, why)| format!("{name} {why}"));
    let problems = Vec::from_iter(problems);
    if has_begun(observed) {
        let blocked = (ClusterReason::AdoptionBlocked, problems.join("; "));
        let waits_for = (!problems.is_empty()).then_some(blocked);
        return Adoption {
            excluded,
            waits_for,
        };
    }
    let waits_for = before_start(observed, selection, problems);
    for (name, _) in members.iter().filter(|_| waits_for.is_some()) {
        let entry = excluded.entry(name.clone());
        entry.or_insert_with(|| "has not been adopted yet".to_owned());
    }
    Adoption {
        excluded,
        waits_for,
    }
}

/// Whether NICO has started to configure the machines of an adopted cluster.
fn has_begun(observed: &Observed) -> bool {
    let status = observed.cluster.status.as_ref();
    !observed.configurations.is_empty() || status.is_some_and(|status| status.revision.is_some())
}

/// The configurations that the operator has to evaluate before it offers or starts an adoption.
pub fn configurations_to_evaluate(observed: &Observed) -> Vec<NixosConfiguration> {
    let (cluster, spec) = (&observed.cluster, &observed.cluster.spec);
    let Source::Resolved { repository, commit } = &observed.source else {
        return vec![];
    };
    if !spec.adopted || has_begun(observed) {
        return vec![];
    }
    let configuration = |machine: &String| {
        let spec = NixosConfigurationSpec {
            git_repo: Some(repository.to_string()),
            reference: commit.to_string(),
            credentials_ref: spec.credentials_ref.clone(),
            configuration_subdir: spec.configuration_subdir.clone(),
            recurse_submodules: spec.recurse_submodules,
            flake: format!("#{machine}"),
            ..NixosConfigurationSpec::default()
        };
        let mut configuration = NixosConfiguration::new(machine, spec);
        configuration.metadata.namespace = cluster.namespace();
        configuration
    };
    let planes = [&spec.control_plane].into_iter().chain(&spec.data_plane);
    let machines = planes.flat_map(|it| it.named_machines().unwrap_or_default());
    machines.map(configuration).collect()
}

/// The reason why the adoption cannot start yet.
fn before_start(
    observed: &Observed,
    selection: &Selection,
    mut problems: Vec<String>,
) -> Option<(ClusterReason, String)> {
    if !selection.claims.is_empty() || matches!(observed.kubeconfig, KubeconfigState::Verified(_)) {
        let message = "verifying the machines".to_owned();
        return Some((ClusterReason::WaitingForMachines, message));
    }
    let planes = [&selection.control_plane, &selection.workers].into_iter();
    let shortages = planes.filter_map(|plane| plane.shortage.as_ref());
    problems.extend(shortages.map(|shortage| shortage.message.clone()));
    if let KubeconfigState::Missing(Some(problem)) = &observed.kubeconfig {
        problems.push(problem.message.clone());
    }
    if !problems.is_empty() {
        return Some((ClusterReason::AdoptionBlocked, problems.join("; ")));
    }
    let commit = match &observed.source {
        Source::Resolved { commit, .. } => commit.as_str(),
        Source::Unresolved(problem) => return Some((problem.reason, problem.message.clone())),
    };
    match &observed.evaluation {
        FlakeEvaluation::Passed => {}
        FlakeEvaluation::Running => {
            let message = format!("evaluating the systems of commit {}", short(commit));
            return Some((ClusterReason::AdoptionEvaluating, message));
        }
        FlakeEvaluation::Failed(cause) => {
            let message = format!(
                "the operator cannot evaluate commit {}: {cause}",
                short(commit)
            );
            return Some((ClusterReason::AdoptionBlocked, message));
        }
    }
    let state = match observed.cluster.annotations().get(ADOPTION_CONFIRMED) {
        Some(confirmed) if confirmed == commit => return None,
        Some(confirmed) => format!(
            "the adoption was confirmed for commit {}, but the source is now at {}",
            short(confirmed),
            short(commit)
        ),
        None => "the machines form one running cluster".to_owned(),
    };
    let name = observed.name();
    let message = format!("{state}; run `nico adopt {name}` to see the plan and confirm it");
    Some((ClusterReason::AdoptionPending, message))
}

/// The reason why a machine must not be changed.
fn problem(inventory: &Inventory<'_>, name: &MachineName, role: Role) -> Option<String> {
    let (observed, view) = (inventory.observed, inventory.get(name));
    let host = inventory.inspected(name);
    if view.configuration.is_some() && role == Role::Worker {
        let is_member = inventory.facts(name).is_member == Yes;
        return (is_member || host.is_some_and(runs_control_plane))
            .then(|| NOT_A_WORKER.to_owned());
    }
    if view.configuration.is_some() {
        let is_emptied = host.is_some_and(|host| has_lost_data(inventory, name, host));
        return is_emptied.then(|| {
            "has lost its Kubernetes data, and its flake output might initialize a second cluster: delete \
             its Node, then deploy the machine yourself so that it joins this cluster"
                .to_owned()
        });
    }
    if let Some(Err(error)) = view.inspection {
        return Some(format!("cannot be inspected: {error}"));
    }
    if let Some(why) = host.and_then(|host| wrong_role(host, role)) {
        return Some(why);
    }
    let nodes = match &observed.workload {
        Workload::Reachable(workload) => &workload.nodes,
        Workload::Unreachable { message, .. } => {
            return Some(format!("cannot be verified: {message}"));
        }
        Workload::NotQueried => return Some("cannot be verified without a kubeconfig".to_owned()),
    };
    let Some(host) = host else {
        return Some("cannot be inspected over SSH".to_owned());
    };
    match view.node {
        _ if view.is_nodeless && !inventory.facts(name).is_serving() => {
            Some("is not a healthy member of the cluster's etcd".to_owned())
        }
        _ if view.is_nodeless => in_another_etcd(inventory, host),
        // A worker cannot initialize a cluster, so it is safe to let it join.
        None if role == Role::Worker && host.is_empty() && has_begun(observed) => None,
        None => Some(format!(
            "has no Node in the cluster ({})",
            describe_search(observed, nodes, name)
        )),
        Some(node) if view.has_new_machine_id() => Some(format!(
            "is not the host of Node {}, which has another /etc/machine-id",
            node.name
        )),
        Some(node) if !node.ready => {
            Some(format!("has a Node that is not Ready: {}", node.message))
        }
        Some(_) => in_another_etcd(inventory, host),
    }
}

fn has_lost_data(inventory: &Inventory<'_>, name: &MachineName, host: &Inspection) -> bool {
    let facts = inventory.facts(name);
    host.api_server != ApiServer::Ready
        && (host.is_empty() || facts.has_data == No && facts.is_member == Yes)
}

fn runs_control_plane(host: &Inspection) -> bool {
    host.api_server == ApiServer::Ready || matches!(host.etcd, LocalEtcd::Running(_))
}

/// The role matters because only control plane nodes are updated one at a time, with a check of the quorum.
fn wrong_role(host: &Inspection, role: Role) -> Option<String> {
    let serves = runs_control_plane(host);
    match (role, &host.api_server) {
        (Role::Worker, _) => serves.then(|| NOT_A_WORKER.to_owned()),
        (Role::ControlPlane, ApiServer::NotReady(cause)) => Some(format!(
            "is listed as a control plane node, but has no ready API server: {cause}"
        )),
        (Role::ControlPlane, _) => (!serves).then(|| {
            "is listed as a control plane node, but NICO finds no API server on it".to_owned()
        }),
    }
}

/// Names another machine whose etcd does not list the member of `host`.
fn in_another_etcd(inventory: &Inventory<'_>, host: &Inspection) -> Option<String> {
    let LocalEtcd::Running(own) = &host.etcd else {
        return None;
    };
    inventory.iter().find_map(|(name, view)| {
        let LocalEtcd::Running(other) = &view.inspected()?.etcd else {
            return None;
        };
        // A learner does not serve the member list.
        let is_listed = other.members.is_empty() || other.members.iter().any(|it| it.id == own.id);
        (!is_listed).then(|| format!("is not in the same etcd cluster as {name}"))
    })
}
