//! Turns an assessment into the ordered actions of a plan.

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::kubernetes_cluster::Change;
use nico_api::labels::RECONCILE_AT;
use nico_api::names::MachineName;
use nico_api::{MachineOperation, NixosConfiguration, labels};

use crate::action::Action;
use crate::naming;
use crate::observed::{Claim, KubeconfigState, ObjectVersion, Observed, OwnedSecret, Workload};
use crate::plan::known::place::role_of;
use crate::role::Role;

use crate::plan::desired::configuration::DesiredState;
use crate::plan::known::facts::Repair::ApiServerWorks;
use crate::plan::known::facts::Truth;
use crate::plan::known::inventory::Inventory;
use crate::plan::known::join::is_join;

use super::assessment::Assessment;
use super::{backups, defragmentation, deletion, recreation, secret_actions};
use crate::plan::desired::identity;
use crate::plan::desired::{proven, renewal, takeover};
use crate::plan::known::readiness::has_run;
use crate::plan::permitted::blocker::Blocker;

/// The next actions for a cluster that is not being deleted. Machines are released and claimed
/// before any configuration is created.
pub(crate) fn of(
    inventory: &Inventory<'_>,
    assessment: &Assessment,
    now: Timestamp,
) -> Vec<Action> {
    let observed = inventory.observed;
    if !has_finalizer(observed) {
        return vec![Action::AddFinalizer];
    }
    // A repair or a join would add to the wrong cluster, and a backup would be of it.
    if observed.restore.is_none() && identity::other(observed).is_some() {
        return vec![];
    }
    if !observed.orphans.is_empty() {
        let adopt = |orphan: &ObjectVersion| Action::Adopt {
            orphan: orphan.clone(),
            ran: may_have_joined(inventory, &orphan.name),
        };
        return observed.orphans.iter().map(adopt).collect();
    }
    let deletions = recreation::actions(observed, &assessment.rollout.state);
    if !deletions.is_empty() {
        return deletions;
    }
    let selection = &assessment.selection;
    let version = |name: &MachineName| {
        observed.machines[name]
            .resource_version()
            .unwrap_or_default()
    };
    let claims = selection.claims.iter().map(|(name, role)| Action::Claim {
        machine: name.clone(),
        role: *role,
        version: version(name),
    });
    let mut actions = pauses(observed);
    actions.extend(secret_actions::set_owners(observed));
    actions.extend(releases(inventory, assessment));
    actions.extend(claims);
    let may_start = selection.control_plane.is_complete() || observed.has_started();
    if !selection.claims.is_empty() || !may_start {
        return actions;
    }
    actions.extend(reset_commits(observed, assessment));
    actions.extend(changes(inventory, assessment, now));
    let reclaims = needed_for_joins(inventory, assessment).map(|name| Action::Claim {
        machine: name.clone(),
        role: Role::ControlPlane,
        version: version(name),
    });
    actions.extend(reclaims);
    actions.extend(stale_etcd_objects(inventory));
    actions.extend(retries(inventory, assessment));
    actions.extend(resets(inventory, assessment));
    actions.extend(installed(inventory, assessment));
    actions.extend(kubeconfig(observed, assessment, now));
    // A removal that waits for approval pauses the rollout, which would withdraw these requests again.
    if assessment.pending_removals.is_empty() {
        actions.extend(defragmentation::due(inventory, now));
    }
    actions.extend(backups::due(observed, &assessment.rollout, now));
    actions
}

/// A leaving control plane node that has lost its claim, for example in a restore, and is the only one that
/// can create join credentials. A join goes only through a Machine that the cluster has claimed.
fn needed_for_joins<'a>(
    inventory: &'a Inventory<'_>,
    assessment: &Assessment,
) -> Option<&'a MachineName> {
    let mut blocked = assessment.rollout.blocked.iter();
    blocked.find(|it| it.change == Change::Join && it.blocker == Blocker::NoOtherControlPlane)?;
    let runs_control_plane = |it: &NixosConfiguration| {
        role_of(it) == Role::ControlPlane && !inventory.observed.is_being_removed(it)
    };
    let unclaimed = inventory.iter().find(|(name, view)| {
        (view.machine).is_some_and(|it| inventory.observed.claim(it) == Claim::None)
            && view.configuration.is_some_and(runs_control_plane)
            && (!inventory.facts(name).is_down() || inventory.facts(name).has(ApiServerWorks))
    });
    unclaimed.map(|(name, _)| name)
}

/// Deletes the `EtcdMember` objects of k0s whose members are gone. A controller that joins again takes over
/// its old object, so nothing is deleted during a join.
fn stale_etcd_objects(inventory: &Inventory<'_>) -> Vec<Action> {
    let observed = inventory.observed;
    let (Workload::Reachable(view), Some(etcd)) = (&observed.workload, &inventory.etcd) else {
        return vec![];
    };
    let is_joining = |it: &MachineOperation| is_join(it) && !it.is_finished();
    if !etcd.is_reliable()
        || observed.cluster.is_paused()
        || observed.operations.iter().any(is_joining)
    {
        return vec![];
    }
    let objects = view.etcd_objects.iter();
    objects
        .filter(|object| etcd.peers.iter().all(|it| it.id != Some(object.member)))
        .map(|object| Action::DeleteEtcdObject {
            name: object.name.clone(),
            uid: object.uid.clone(),
        })
        .collect()
}

/// Passes the cluster's pause on to the configurations that have never been applied.
fn pauses(observed: &Observed) -> Vec<Action> {
    let pause = |configuration: &NixosConfiguration| {
        let paused = observed.cluster.is_paused() && !has_run(configuration);
        if paused == configuration.annotations().contains_key(labels::PAUSED) {
            return None;
        }
        Some(Action::PauseConfiguration {
            machine: configuration.spec.machine_ref.name.parse().ok()?,
            name: configuration.name_any(),
            paused,
        })
    };
    let configurations = observed.configurations.values();
    configurations
        .filter(|it| !observed.is_being_removed(it))
        .filter_map(pause)
        .collect()
}

/// Whether the machine of a configuration that was restored without its status may have joined. This is not a
/// given, because the backup may have been taken while the cluster was still being created.
fn may_have_joined(inventory: &Inventory<'_>, configuration: &str) -> bool {
    let configuration = inventory.observed.configurations.get(configuration);
    let machine = configuration.and_then(|it| it.spec.machine_ref.name.parse().ok());
    machine.is_none_or(|it| inventory.facts(&it).has_joined != Truth::No)
}

/// Retries stalled machines that have never joined. The rollout retries all other machines.
fn retries(inventory: &Inventory<'_>, assessment: &Assessment) -> Vec<Action> {
    let cluster = &inventory.observed.cluster;
    let request = cluster.annotations().get(RECONCILE_AT);
    let Some(request) = request.filter(|_| !cluster.is_paused()) else {
        return vec![];
    };
    let stalled = assessment
        .members
        .iter()
        .filter(|member| member.is_stalled() && member.updated);
    stalled
        .filter(|member| {
            assessment
                .rollout
                .moves
                .iter()
                .all(|(name, _)| *name != member.machine)
        })
        .filter_map(|member| {
            let configuration = inventory.get(&member.machine).configuration?;
            let has_request = configuration.annotations().get(RECONCILE_AT) == Some(request);
            (!has_request && !has_run(configuration)).then(|| Action::RetryConfiguration {
                machine: member.machine.clone(),
                name: configuration.name_any(),
                request: request.clone(),
            })
        })
        .collect()
}

/// Chooses the commits from which the leaving machines are reset.
fn reset_commits(observed: &Observed, assessment: &Assessment) -> Vec<Action> {
    let is_leaving = |configuration: &&NixosConfiguration| {
        let mut members = assessment.members.iter();
        observed.is_being_removed(configuration)
            || members.all(|it| it.machine.as_str() != configuration.spec.machine_ref.name)
    };
    let leaving = observed.configurations.values().filter(is_leaving);
    Vec::from_iter(leaving.filter_map(|it| proven::choose_reset(observed, it)))
}

/// Requests the reset systems for which removals are waiting.
fn resets(inventory: &Inventory<'_>, assessment: &Assessment) -> Vec<Action> {
    let waiting = assessment
        .rollout
        .blocked
        .iter()
        .filter(|it| it.blocker == Blocker::ResetNotStaged);
    Vec::from_iter(waiting.filter_map(|it| {
        let machine = it.machine.clone()?;
        let configuration = inventory
            .get(&machine)
            .configuration
            .filter(|it| !it.is_reset_requested())?;
        Some(Action::StageReset {
            name: configuration.name_any(),
            generation: configuration.metadata.generation?,
            machine,
        })
    }))
}

/// Publishes or renews the kubeconfig.
fn kubeconfig(observed: &Observed, assessment: &Assessment, now: Timestamp) -> Option<Action> {
    match &observed.kubeconfig {
        KubeconfigState::Verified(kubeconfig) => (!identity::is_foreign(observed, kubeconfig))
            .then(|| Action::PublishKubeconfig(kubeconfig.clone())),
        KubeconfigState::Published(published) => {
            let control_plane = &assessment.selection.control_plane.members;
            renewal::replacement(published, &observed.workload, control_plane, now)
                .filter(|(it, _)| !identity::is_foreign(observed, it))
                .map(|(kubeconfig, cause)| Action::RenewKubeconfig {
                    kubeconfig: kubeconfig.clone(),
                    version: published.version.clone(),
                    cause,
                })
        }
        KubeconfigState::Missing(_) => None,
    }
}

/// The actions on the Secrets that machines use, and the next actions of the rollout.
fn changes(inventory: &Inventory<'_>, assessment: &Assessment, now: Timestamp) -> Vec<Action> {
    let observed = inventory.observed;
    if let Some(recovery) = takeover::recover_token(observed) {
        return vec![recovery];
    }
    if takeover::blocker(inventory, &assessment.selection, now).is_some() {
        return vec![];
    }
    let token = naming::join_token(&observed.name());
    let last_copy = observed.secrets.last_copy(&token);
    let join_token = match &observed.join_token {
        OwnedSecret::Unusable(_) | OwnedSecret::Ours { .. } | OwnedSecret::Foreign => None,
        // The machines of an adopted cluster have a token already, which NICO need not know.
        OwnedSecret::Missing if observed.cluster.spec.adopted && last_copy.is_none() => None,
        // No configuration may reference a token before its copy exists.
        OwnedSecret::Missing if observed.configurations.is_empty() && last_copy.is_none() => {
            let may_create = !observed.has_token_on_machines() && !observed.cluster.is_paused();
            let create = may_create.then_some(Action::CreateJoinToken);
            return create.into_iter().collect();
        }
        // The running machines accept only the old token, so it is restored from its copy.
        OwnedSecret::Missing => last_copy.map(|copy| Action::RestoreJoinToken {
            copy: copy.to_owned(),
        }),
    };
    let changes = assessment
        .steps
        .iter()
        .filter(|it| !is_release(assessment, it))
        .cloned();
    let (secrets, delivered) = (
        &observed.secrets,
        assessment.desired_state.as_ref().map(DesiredState::secrets),
    );
    let copies = delivered
        .into_iter()
        .flat_map(|delivered| super::secret_actions::create_copies(observed, delivered));
    let unused = delivered
        .into_iter()
        .flat_map(|delivered| secrets.clean_up(delivered, &observed.configurations));
    join_token
        .into_iter()
        .chain(copies)
        .chain(changes)
        .chain(unused)
        .collect()
}

/// Annotates the Machines whose full installation has succeeded.
fn installed(inventory: &Inventory<'_>, assessment: &Assessment) -> Vec<Action> {
    let is_installed = |configuration: &NixosConfiguration| {
        let status = configuration.status.as_ref();
        status.and_then(|status| status.full_disk_install_completed) == Some(true)
    };
    assessment
        .members
        .iter()
        .filter_map(|member| {
            let machine = inventory.get(&member.machine).machine?;
            let configuration = inventory.get(&member.machine).configuration?;
            let is_marked = machine
                .annotations()
                .contains_key(labels::FULL_INSTALLATION_APPLIED);
            (is_installed(configuration) && !is_marked).then(|| Action::MarkInstalled {
                machine: member.machine.clone(),
                configuration: configuration.name_any(),
                version: machine.resource_version().unwrap_or_default(),
            })
        })
        .collect()
}

/// Releases the machines that no longer have a configuration. This does not wait for claims or Secrets.
fn releases(inventory: &Inventory<'_>, assessment: &Assessment) -> Vec<Action> {
    if inventory.observed.cluster.spec.adopted {
        return deletion::release_unlisted(inventory, &assessment.selection);
    }
    if may_have_unlisted_nodes(inventory.observed) {
        return vec![];
    }
    let steps = assessment.steps.iter();
    steps
        .filter(|it| is_release(assessment, it))
        .cloned()
        .collect()
}

fn is_release(assessment: &Assessment, step: &Action) -> bool {
    match step {
        Action::DeleteNode { machine, .. } | Action::Release { machine, .. } => {
            assessment.selection.releases.contains(machine)
        }
        _ => false,
    }
}

/// Whether the workload cluster may have Nodes although they cannot be listed right now. Claims are
/// kept in that case, because a machine's Node must be deleted before the machine is released. A
/// cluster cannot have Nodes until its first control plane node runs.
pub(crate) fn may_have_unlisted_nodes(observed: &Observed) -> bool {
    let runs_a_control_plane = |configuration: &NixosConfiguration| {
        let status = configuration.status.as_ref();
        role_of(configuration) == Role::ControlPlane
            && status.is_some_and(|status| status.applied_commit.is_some())
    };
    match &observed.workload {
        Workload::Reachable(_) => false,
        Workload::NotQueried => observed.configurations.values().any(runs_a_control_plane),
        Workload::Unreachable { .. } => true,
    }
}

pub(crate) fn has_finalizer(observed: &Observed) -> bool {
    observed
        .cluster
        .finalizers()
        .iter()
        .any(|finalizer| finalizer == labels::CLUSTER_FINALIZER)
}
