//! Turns an assessment into the ordered actions of a plan.

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::kubernetes_cluster::Change;
use nico_api::labels::RECONCILE_AT;
use nico_api::machine_operation::{Join, JoinRole, MachineOperationSpec, OperationType};
use nico_api::names::MachineName;
use nico_api::references::LocalReference;
use nico_api::{MachineOperation, NixosConfiguration, NixosConfigurationSpec, labels};
use nico_distribution::ApiServer;
use nico_etcd::MemberId;

use crate::action::Action;
use crate::naming;
use crate::observed::{Claim, KubeconfigState, ObjectVersion, Observed, OwnedSecret, Workload};
use crate::role::Role;

use super::annotations::RolloutAnnotations;
use super::configuration::{DesiredState, is_same_revision, owner, without_user_fields};
use super::facts::Truth;
use super::health_check::HealthCheck;
use super::inventory::Inventory;
use super::join::is_join;
use super::readiness::has_run;
use super::rollout::{Blocker, Move, Permit};
use super::secret_actions;
use super::{Assessment, adoption, cluster_init, deletion, has_finalizer, recreation, renewal};

/// The next actions for a cluster that is not being deleted. Machines are released and claimed
/// before any configuration is created.
pub(super) fn of(
    inventory: &Inventory<'_>,
    assessment: &Assessment,
    now: Timestamp,
) -> Vec<Action> {
    let observed = inventory.observed;
    if !has_finalizer(observed) {
        return vec![Action::AddFinalizer];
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
    actions.extend(releases(inventory, assessment, now));
    actions.extend(claims);
    let may_start = selection.control_plane.is_complete() || observed.has_started();
    if !selection.claims.is_empty() || !may_start {
        return actions;
    }
    actions.extend(changes(inventory, assessment, now));
    let reclaims = needed_for_joins(inventory, assessment).map(|name| Action::Claim {
        machine: name.clone(),
        role: Role::ControlPlane,
        version: version(name),
    });
    actions.extend(reclaims);
    actions.extend(stale_etcd_objects(inventory));
    actions.extend(retries(inventory, assessment));
    actions.extend(installed(inventory, assessment));
    actions.extend(kubeconfig(observed, assessment, now));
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
        deletion::role_of(it) == Role::ControlPlane && !inventory.observed.is_being_removed(it)
    };
    let unclaimed = inventory.iter().find(|(name, view)| {
        (view.machine).is_some_and(|it| inventory.observed.claim(it) == Claim::None)
            && view.configuration.is_some_and(runs_control_plane)
            && (!inventory.facts(name).is_down() || inventory.api_server(name) == ApiServer::Ready)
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

/// Publishes or renews the kubeconfig.
fn kubeconfig(observed: &Observed, assessment: &Assessment, now: Timestamp) -> Option<Action> {
    match &observed.kubeconfig {
        KubeconfigState::Verified(kubeconfig) => {
            Some(Action::PublishKubeconfig(kubeconfig.clone()))
        }
        KubeconfigState::Published(published) => {
            let control_plane = &assessment.selection.control_plane.members;
            renewal::replacement(published, &observed.workload, control_plane, now).map(
                |(kubeconfig, cause)| Action::RenewKubeconfig {
                    kubeconfig: kubeconfig.clone(),
                    version: published.version.clone(),
                    cause,
                },
            )
        }
        KubeconfigState::Missing(_) => None,
    }
}

/// The actions on the Secrets that machines use, and the next actions of the rollout.
fn changes(inventory: &Inventory<'_>, assessment: &Assessment, now: Timestamp) -> Vec<Action> {
    let observed = inventory.observed;
    let token = naming::join_token(&observed.name());
    let last_copy = observed.secrets.last_copy(&token);
    let join_token = match &observed.join_token {
        OwnedSecret::Unusable(_) => return vec![],
        OwnedSecret::Ours { .. } | OwnedSecret::Foreign => None,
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
    let moves = &assessment.rollout.moves;
    let changes = moves
        .iter()
        .filter(|(name, step)| !is_release(assessment, name, step))
        .filter_map(|(name, step)| change(inventory, assessment, name, step, now));
    let (secrets, delivered) = (
        &observed.secrets,
        assessment.desired_state.as_ref().map(DesiredState::secrets),
    );
    let copies = delivered
        .into_iter()
        .flat_map(|delivered| secrets.copy(delivered));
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

/// Converts one step of the rollout into an action; `None` while the machine's desired configuration
/// is unknown.
fn change(
    inventory: &Inventory<'_>,
    assessment: &Assessment,
    machine: &MachineName,
    step: &Move,
    now: Timestamp,
) -> Option<Action> {
    let existing = inventory.get(machine).configuration;
    let annotations = existing.map(RolloutAnnotations::of).unwrap_or_default();
    let desired = |hold: bool, annotations: &RolloutAnnotations| {
        let mut configuration = assessment.desired.get(machine)?.clone();
        configuration.spec.hold = hold;
        annotations.write_to(&mut configuration);
        configuration
            .annotations_mut()
            .extend(step.permit().map(Permit::annotation));
        if existing.is_some_and(|it| it.annotations().contains_key(labels::RESTORED)) {
            mark_as_restored(&mut configuration);
        }
        Some(Box::new(configuration))
    };
    // Builds the configuration with a spec other than the desired one, such as the previous spec. The
    // join target annotation is taken from that spec, because its target may differ from the desired one.
    let with_spec = |spec: NixosConfigurationSpec, annotations: &RolloutAnnotations| {
        let mut configuration = desired(false, annotations)?;
        let stored = configuration.annotations_mut();
        stored.remove(labels::JOIN_TARGET);
        let target = cluster_init::join_target_in_spec(&spec).map(str::to_owned);
        stored.extend(target.map(|target| (labels::JOIN_TARGET.to_owned(), target)));
        configuration.spec = spec;
        Some(configuration)
    };
    let current_spec = || existing.map(|existing| without_user_fields(&existing.spec));
    // Marks a change that gets no drain or health check. The configuration controller refuses it on a
    // drifted host.
    let nondisruptive = |mut configuration: Box<NixosConfiguration>| {
        let generation = existing.and_then(|it| it.metadata.generation).unwrap_or(0) + 1;
        let annotation = (
            labels::NONDISRUPTIVE_GENERATION.to_owned(),
            generation.to_string(),
        );
        configuration.annotations_mut().extend([annotation]);
        configuration
    };
    match step {
        Move::Create(_) => {
            desired(false, &RolloutAnnotations::default()).map(Action::CreateConfiguration)
        }
        Move::Readopt => desired(true, &RolloutAnnotations::default()).map(|mut configuration| {
            configuration.spec.full_install = false;
            mark_as_restored(&mut configuration);
            Action::CreateConfiguration(configuration)
        }),
        Move::StageJoin => match existing {
            None => desired(true, &RolloutAnnotations::default()).map(Action::CreateConfiguration),
            Some(_) => {
                // The machine may already have tried to join, so it is marked as being changed.
                let annotations = RolloutAnnotations {
                    changing_since: Some(now),
                    ..RolloutAnnotations::default()
                };
                desired(true, &annotations).map(Action::StageConfiguration)
            }
        },
        Move::Join(_) => {
            desired(false, &RolloutAnnotations::default()).map(Action::UpdateConfiguration)
        }
        // The desired spec may have another join target, which has to pass the disruption check.
        Move::Unstage => with_spec(annotations.previous()?, &RolloutAnnotations::default())
            .map(nondisruptive)
            .map(Action::UpdateConfiguration),
        Move::UpdateJoinTarget(_) => desired(false, &annotations)
            .map(|it| match annotations.changing_since {
                None => nondisruptive(it),
                Some(_) => it,
            })
            .map(Action::UpdateJoinTarget),
        // The machine may have applied the earlier spec since the snapshot was taken, so it is marked
        // as being changed.
        Move::ReplaceFirstRevision(_) => {
            let annotations = RolloutAnnotations {
                changing_since: Some(now),
                ..RolloutAnnotations::default()
            };
            desired(false, &annotations).map(Action::UpdateConfiguration)
        }
        Move::Stage => {
            let annotations = RolloutAnnotations {
                failure: None,
                ..annotations_before_change(existing, annotations)
            };
            desired(true, &annotations).map(Action::StageConfiguration)
        }
        Move::Activate(health_check, _) => {
            let annotations = RolloutAnnotations {
                changing_since: Some(now),
                health_check: health_check.clone(),
                ..annotations
            };
            desired(false, &annotations)
                .map(|it| match health_check.has_passed() {
                    true => nondisruptive(it),
                    false => it,
                })
                .map(Action::UpdateConfiguration)
        }
        Move::RecordHealth(health_check) => {
            let annotations = RolloutAnnotations {
                health_check: health_check.clone(),
                ..annotations
            };
            with_spec(current_spec()?, &annotations).map(Action::RecordHealth)
        }
        Move::Complete => {
            let annotations = RolloutAnnotations {
                failure: annotations.failure,
                ..RolloutAnnotations::default()
            };
            with_spec(current_spec()?, &annotations).map(Action::CompleteUpdate)
        }
        Move::RollBack(failure, _) => {
            let previous = annotations.previous()?;
            // The repair of drift activates the same revision again, so there is nothing to return to.
            if is_same_revision(&previous, &existing?.spec) {
                let record = Move::RecordFailure(failure.clone());
                return change(inventory, assessment, machine, &record, now);
            }
            let annotations = RolloutAnnotations {
                failure: Some(failure.clone()),
                health_check: HealthCheck::default(),
                ..annotations
            };
            Some(Action::RollBackConfiguration {
                configuration: with_spec(previous, &annotations)?,
                failure: failure.clone(),
            })
        }
        Move::RemoveEtcdMember { id, name, permit } => Some(Action::RemoveEtcdMember {
            operation: Box::new(member_removal(inventory.observed, machine, *id, *permit)),
            member: name.clone(),
        }),
        Move::RequestJoin { through, attempt } => Some(Action::RequestJoin {
            operation: Box::new(join(inventory, machine, through, *attempt)),
            machine: machine.clone(),
            through: through.clone(),
        }),
        Move::RecordFailure(failure) => existing.and_then(|existing| {
            let annotations = RolloutAnnotations {
                failure: Some(failure.clone()),
                ..annotations
            };
            Some(Action::RecordFailure {
                configuration: with_spec(without_user_fields(&existing.spec), &annotations)?,
                failure: failure.clone(),
            })
        }),
        Move::Renew(_) => {
            let mut configuration = with_spec(current_spec()?, &annotations)?;
            let kept = existing?
                .annotations()
                .get_key_value(labels::NONDISRUPTIVE_GENERATION);
            configuration
                .annotations_mut()
                .extend(kept.map(|(key, value)| (key.clone(), value.clone())));
            Some(Action::RenewPermit(configuration))
        }
        Move::Approve(operation, permit) => Some(Action::ApproveOperation {
            machine: machine.clone(),
            name: operation.name.clone(),
            uid: operation.uid.clone(),
            expires: permit.expires(),
        }),
        Move::DeleteNode(cause, permit) => {
            inventory.get(machine).node.map(|node| Action::DeleteNode {
                machine: machine.clone(),
                node: node.name.clone(),
                uid: node.uid.clone(),
                cause: *cause,
                expires: permit.expires(),
            })
        }
        Move::Release => inventory.get(machine).machine.map(|it| Action::Release {
            machine: machine.clone(),
            version: it.resource_version().unwrap_or_default(),
        }),
        Move::Remove(_) => existing.and_then(deletion::delete),
        Move::Act(action) => Some(action.clone()),
    }
}

/// The operation with which `host` removes an etcd member.
fn member_removal(
    observed: &Observed,
    host: &MachineName,
    id: MemberId,
    permit: Permit,
) -> MachineOperation {
    let spec = MachineOperationSpec {
        machine_ref: LocalReference {
            name: host.to_string(),
        },
        type_: OperationType::RemoveEtcdMember,
        etcd_member: Some(id.to_string()),
        join: None,
    };
    let name = naming::etcd_member_removal(&observed.name(), id);
    let mut operation = owned_operation(observed, &name, spec);
    let approval = (labels::APPROVED.to_owned(), "true".to_owned());
    operation
        .annotations_mut()
        .extend([approval, permit.annotation()]);
    operation
}

/// The operation for one attempt to join a machine.
fn join(
    inventory: &Inventory<'_>,
    machine: &MachineName,
    through: &MachineName,
    attempt: u32,
) -> MachineOperation {
    let reference = |name: &MachineName| LocalReference {
        name: name.to_string(),
    };
    let spec = MachineOperationSpec {
        machine_ref: reference(machine),
        type_: OperationType::Join,
        etcd_member: None,
        join: Some(Join {
            through: reference(through),
            role: match inventory.get(machine).claim {
                Some(Role::ControlPlane) => JoinRole::ControlPlane,
                Some(Role::Worker) | None => JoinRole::Worker,
            },
        }),
    };
    let name = naming::join(&inventory.observed.name(), machine.as_str(), attempt);
    owned_operation(inventory.observed, &name, spec)
}

fn owned_operation(
    observed: &Observed,
    name: &str,
    spec: MachineOperationSpec,
) -> MachineOperation {
    let cluster = observed.name();
    let mut operation = MachineOperation::new(name, spec);
    operation.metadata.namespace = observed.cluster.namespace();
    operation.metadata.owner_references = owner(&observed.cluster).map(|owner| vec![owner]);
    let label = (labels::CLUSTER.to_owned(), naming::label_value(&cluster));
    operation.labels_mut().extend([label]);
    operation
}

fn mark_as_restored(configuration: &mut NixosConfiguration) {
    let annotations = configuration.annotations_mut();
    annotations.insert(labels::RESTORED.to_owned(), "true".to_owned());
}

/// The annotations for a configuration whose spec is about to change: the spec that the machine
/// last ran and, if a change is in progress, the start time of that change.
fn annotations_before_change(
    existing: Option<&NixosConfiguration>,
    annotations: RolloutAnnotations,
) -> RolloutAnnotations {
    let Some(existing) = existing else {
        return RolloutAnnotations::default();
    };
    // A spec with `hold` was never activated, so the machine does not run it.
    if existing.spec.hold
        || (annotations.changing_since.is_some() && annotations.previous().is_some())
    {
        return annotations;
    }
    annotations.with_previous(&without_user_fields(&existing.spec))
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
fn releases(inventory: &Inventory<'_>, assessment: &Assessment, now: Timestamp) -> Vec<Action> {
    if inventory.observed.cluster.spec.adopted {
        return adoption::releases(inventory, &assessment.selection);
    }
    if may_have_unlisted_nodes(inventory.observed) {
        return vec![];
    }
    let moves = assessment.rollout.moves.iter();
    moves
        .filter(|(name, step)| is_release(assessment, name, step))
        .filter_map(|(name, step)| change(inventory, assessment, name, step, now))
        .collect()
}

fn is_release(assessment: &Assessment, machine: &MachineName, step: &Move) -> bool {
    matches!(step, Move::DeleteNode(..) | Move::Release)
        && assessment.selection.releases.contains(machine)
}

/// Whether the workload cluster may have Nodes although they cannot be listed right now. Claims are
/// kept in that case, because a machine's Node must be deleted before the machine is released. A
/// cluster cannot have Nodes until its first control plane node runs.
pub(super) fn may_have_unlisted_nodes(observed: &Observed) -> bool {
    let runs_a_control_plane = |configuration: &NixosConfiguration| {
        let status = configuration.status.as_ref();
        deletion::role_of(configuration) == Role::ControlPlane
            && status.is_some_and(|status| status.applied_commit.is_some())
    };
    match &observed.workload {
        Workload::Reachable(_) => false,
        Workload::NotQueried => observed.configurations.values().any(runs_a_control_plane),
        Workload::Unreachable { .. } => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_spec_that_was_activated_becomes_the_previous_one() {
        for (hold, is_previous) in [(false, true), (true, false)] {
            let mut existing = NixosConfiguration::default();
            existing.spec.hold = hold;
            let annotations =
                annotations_before_change(Some(&existing), RolloutAnnotations::default());
            assert_eq!(
                annotations.previous().is_some(),
                is_previous,
                "hold: {hold}"
            );
        }
    }
}
