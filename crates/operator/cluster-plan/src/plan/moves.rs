//! Converts the steps of a rollout into actions.

use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::names::MachineName;
use nico_api::{NixosConfiguration, NixosConfigurationSpec, labels};

use crate::action::Action;

use super::annotations::RolloutAnnotations;
use super::configuration::{is_same_revision, without_user_fields};
use super::durations::Durations;
use super::health_check::HealthCheck;
use super::inventory::{Inventory, MachineView};
use super::operations::{join, member_removal, restart};
use super::progress::has_run;
use super::rollout::{Move, Permit};
use super::{Assessment, cluster_init, deletion};

/// Converts one step of the rollout into an action; `None` while the machine's desired configuration
/// is unknown.
pub(super) fn change(
    inventory: &Inventory<'_>,
    assessment: &Assessment,
    machine: &MachineName,
    step: &Move,
    now: Timestamp,
) -> Option<Action> {
    let existing = inventory.get(machine).configuration;
    let annotations = existing.map(RolloutAnnotations::of).unwrap_or_default();
    // Any write without a permit removes an earlier one.
    let permit = match *step {
        Move::Create(it)
        | Move::Join(it)
        | Move::ReplaceFirstRevision(it)
        | Move::Activate(_, it)
        | Move::UpdateJoinTarget(it)
        | Move::Renew(it) => Some(it),
        Move::RollBack(_, it) => it,
        _ => None,
    };
    let desired = |hold: bool, annotations: &RolloutAnnotations| {
        let mut configuration = assessment.desired.get(machine)?.clone();
        configuration.spec.hold = hold;
        annotations.write_to(&mut configuration);
        let stored = configuration.annotations_mut();
        stored.extend(permit.map(Permit::annotation));
        stored.extend(durations_after(inventory.get(machine), step, now).annotation());
        // A rollback gets no limit, because stopping it would return the host to the failed system.
        let is_update = annotations.changing_since.is_some() && annotations.failure.is_none();
        if is_update && permit.is_some() && existing.is_some_and(has_run) {
            let rollout = inventory.observed.cluster.spec.rollout.clone();
            let limit = Duration::from(rollout.unwrap_or_default().node_ready_timeout);
            let key = labels::ACTIVATION_TIMEOUT.to_owned();
            configuration
                .annotations_mut()
                .insert(key, limit.as_secs().to_string());
        }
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
            let may_be_blamed =
                annotations.health_check.before.is_some() && annotations.failure.is_none();
            let annotations = RolloutAnnotations {
                previous: annotations.previous.filter(|_| may_be_blamed),
                failure: annotations.failure,
                ..RolloutAnnotations::default()
            };
            with_spec(current_spec()?, &annotations).map(Action::CompleteUpdate)
        }
        Move::ForgetPrevious => with_spec(current_spec()?, &RolloutAnnotations::default())
            .map(Action::ForgetPreviousSpec),
        Move::RollBack(failure, _) => {
            let previous = annotations.previous()?;
            // The repair of drift activates the same revision again, so there is nothing to return to.
            if is_same_revision(&previous, &existing?.spec) {
                let record = Move::RecordFailure(failure.clone());
                return change(inventory, assessment, machine, &record, now);
            }
            let annotations = RolloutAnnotations {
                failure: Some(failure.clone()),
                changing_since: annotations.changing_since.or(Some(now)),
                health_check: HealthCheck {
                    before: annotations.health_check.before.clone(),
                    ..HealthCheck::default()
                },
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
        Move::Restart(need, check, permit) => Some(Action::RequestRestart {
            operation: Box::new(restart(inventory, machine, (need, check), *permit)),
            machine: machine.clone(),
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

fn durations_after(machine: &MachineView<'_>, step: &Move, now: Timestamp) -> Durations {
    let stored = machine.configuration.map(Durations::of).unwrap_or_default();
    let since = |start: Option<Timestamp>| Some(now.duration_since(start?).as_secs().max(0));
    match step {
        Move::Stage => Durations::default(),
        Move::Activate(..) => Durations {
            drain: since(machine.node.and_then(|it| Some(it.drain.as_ref()?.since))),
            verify: None,
        },
        Move::Complete => {
            let status = machine.configuration.and_then(|it| it.status.as_ref());
            let attempt = status.and_then(|it| it.last_attempt.as_ref());
            let verify = since(attempt.and_then(|it| Some(it.finished_at.as_ref()?.0)));
            Durations { verify, ..stored }
        }
        _ => stored,
    }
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

#[cfg(test)]
mod tests {
    use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

    use super::*;
    use crate::fixtures::{World, at, name};

    #[test]
    fn the_durations_of_an_update_stay_until_the_next_one_is_staged() {
        let mut world = World::of_one_control_plane().applied();
        let machine = world.observed.machines.keys().next().unwrap().to_string();
        let drained = Durations {
            drain: Some(7),
            verify: None,
        };
        let configuration = world.configuration(&machine);
        configuration.annotations_mut().extend(drained.annotation());
        let status = configuration.status.get_or_insert_default();
        status.last_attempt.get_or_insert_default().finished_at = Some(Time(at(100)));
        let inventory = Inventory::of(&world.observed);
        let after = |step| durations_after(inventory.get(&name(&machine)), &step, at(130));
        let verify = Some(30);
        assert_eq!(after(Move::Complete), Durations { verify, ..drained });
        assert_eq!(after(Move::ForgetPrevious), drained);
        assert_eq!(after(Move::Stage), Durations::default());
    }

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
