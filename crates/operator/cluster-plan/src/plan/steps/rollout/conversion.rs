//! Converts each step of a rollout into an action, or into the blocker that says why it has none.
//!
//! Only the steps that begin a change need the desired configuration. All others start from the stored one.

use std::collections::BTreeMap;
use std::sync::Arc;

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::kubernetes_cluster::Change;
use nico_api::machine_operation::OperationType;
use nico_api::names::MachineName;
use nico_api::node_change::health_check::{Effect, HealthCheck};
use nico_api::node_change::{Durations, Failure, NodeChange};
use nico_api::remediation::{Record, Step};
use nico_api::{NixosConfiguration, NixosConfigurationSpec, labels};

use super::{Move, Repair, RolloutPlan, superseded};
use crate::action::Action;
use crate::plan::desired::configuration::{is_same_revision, with_metadata, without_user_fields};
use crate::plan::known::inventory::{Inventory, MachineView};
use crate::plan::known::place::role_of;
use crate::plan::known::progress::has_run;
use crate::plan::known::readiness::machine_state;
use crate::plan::known::token;
use crate::plan::permitted::blocker::{Blocked, Blocker};
use crate::plan::permitted::disruption::Permit;
use crate::plan::steps::requests::{join, member_removal, repair, restart};
use crate::role::Role;

/// Returns the actions of the steps. A step without one is replaced by its blocker.
pub(crate) fn convert(
    inventory: &Inventory<'_>,
    desired: &BTreeMap<MachineName, NixosConfiguration>,
    rollout: &mut RolloutPlan,
    now: Timestamp,
) -> Vec<Action> {
    let mut actions = vec![];
    rollout.moves.retain(|(machine, step)| {
        let conversion = Conversion {
            inventory,
            machine,
            view: inventory.get(machine),
            desired: desired.get(machine),
            step,
            now,
        };
        match conversion.action() {
            Ok(action) => {
                actions.push(action);
                true
            }
            Err(blocker) => {
                let blocked = Blocked {
                    machine: Some(machine.clone()),
                    change: change_of(step),
                    blocker,
                };
                if !rollout.blocked.contains(&blocked) {
                    rollout.blocked.push(blocked);
                }
                false
            }
        }
    });
    actions
}

/// Starts the timeout, the health check and the soak of a machine's update anew, if it has one.
pub(crate) fn restart_checks(
    inventory: &Inventory<'_>,
    machine: &MachineName,
    now: Timestamp,
) -> Option<Action> {
    let step = &Move::RecordHealth(HealthCheck::default());
    let conversion = Conversion {
        inventory,
        machine,
        view: inventory.get(machine),
        desired: None,
        step,
        now,
    };
    let mut record = conversion
        .record()
        .ok()
        .filter(|it| it.changing_since.is_some())?;
    record.changing_since = Some(now);
    let check = &mut record.health_check;
    if !check.has_passed() {
        (check.phase, check.boot_id, check.runs) = Default::default();
    }
    if let Some(gates) = check.gates.as_mut().filter(|it| it.failure.is_none()) {
        (gates.began, gates.open_since, gates.closed) = Default::default();
    }
    conversion
        .write(conversion.current().ok()?, record)
        .ok()
        .map(Action::RecordHealth)
}

fn change_of(step: &Move) -> Change {
    match step {
        Move::Create(_) | Move::StageJoin | Move::Join(_) | Move::ReplaceFirstRevision(_) => {
            Change::Join
        }
        Move::Remove(_) | Move::DeleteNode(..) | Move::Release => Change::Remove,
        _ => Change::Update,
    }
}

/// One step, with what is known about its machine.
struct Conversion<'a> {
    inventory: &'a Inventory<'a>,
    machine: &'a MachineName,
    view: &'a MachineView<'a>,
    desired: Option<&'a NixosConfiguration>,
    step: &'a Move,
    now: Timestamp,
}

impl Conversion<'_> {
    fn action(&self) -> Result<Action, Blocker> {
        let (inventory, machine) = (self.inventory, self.machine.clone());
        let empty = NodeChange::default;
        // The machine may have tried to join since the snapshot was taken, so it is marked as being changed.
        let begun = || NodeChange {
            changing_since: Some(self.now),
            ..empty()
        };
        Ok(match self.step {
            Move::Create(_) => {
                Action::CreateConfiguration(self.write(self.desired(false)?, empty())?)
            }
            Move::Readopt => {
                let mut configuration = self.write(self.desired(true)?, empty())?;
                configuration.spec.full_install = false;
                mark_as_restored(&mut configuration);
                Action::CreateConfiguration(configuration)
            }
            Move::StageJoin => match self.view.configuration {
                None => Action::CreateConfiguration(self.write(self.desired(true)?, empty())?),
                Some(_) => Action::StageConfiguration(self.write(self.desired(true)?, begun())?),
            },
            Move::Join(_) => {
                Action::UpdateConfiguration(self.write(self.desired(false)?, empty())?)
            }
            Move::ReplaceFirstRevision(_) => {
                Action::UpdateConfiguration(self.write(self.desired(false)?, begun())?)
            }
            // The desired spec may have another join target, which has to pass the disruption check.
            Move::Unstage => {
                let record = superseded::merge(empty(), self.record()?.superseded.as_deref());
                Action::UpdateConfiguration(self.write(self.previous()?, record)?)
            }
            Move::UpdateJoinTarget(_) => {
                Action::UpdateJoinTarget(self.write(self.desired(false)?, self.record()?)?)
            }
            Move::Record => self.keep_system()?,
            Move::Stage => self.stage()?,
            Move::Activate(check, _) => {
                let mut record = NodeChange {
                    changing_since: Some(self.now),
                    health_check: check.clone(),
                    ..self.record()?
                };
                // Only a drained node is in the middle of its change. Any other may need a new join target.
                let is_drained = self.view.node.is_some_and(|it| it.drain.is_some());
                let spec = match self.desired(false) {
                    Err(_) if is_drained => NixosConfigurationSpec {
                        hold: false,
                        ..self.current()?
                    },
                    desired => desired?,
                };
                let copy_in = |spec| token::copy_in(inventory.observed, spec);
                let accepted = token::accepted_copy(inventory.observed);
                if accepted.is_some()
                    && copy_in(&spec) == accepted
                    && record.previous.as_deref().and_then(copy_in) != accepted
                {
                    record.health_check.effects.insert(Effect::KeepsToken);
                }
                Action::UpdateConfiguration(self.write(spec, record)?)
            }
            Move::Renew(_) => Action::RenewPermit(self.write(self.current()?, self.record()?)?),
            Move::RecordHealth(check) => {
                let record = NodeChange {
                    health_check: check.clone(),
                    ..self.record()?
                };
                Action::RecordHealth(self.write(self.current()?, record)?)
            }
            Move::RestartCheck => restart_checks(inventory, &machine, self.now)
                .ok_or(Blocker::Missing("update in progress"))?,
            Move::Complete => self.complete()?,
            Move::ForgetPrevious => {
                Action::ForgetPreviousSpec(self.write(self.current()?, empty())?)
            }
            Move::RollBack(failure, _) => self.roll_back(failure)?,
            Move::RecordFailure(failure) => {
                let record = NodeChange {
                    failure: Some(failure.clone()),
                    ..self.record()?
                };
                Action::RecordFailure {
                    configuration: self.write(self.current()?, record)?,
                    failure: failure.clone(),
                }
            }
            Move::RemoveEtcdMember { id, name, permit } => Action::RemoveEtcdMember {
                operation: Box::new(member_removal(inventory.observed, &machine, *id, *permit)),
                member: name.clone(),
            },
            Move::RequestJoin { through, attempt } => Action::RequestJoin {
                operation: Box::new(join(inventory, &machine, through, *attempt)),
                machine,
                through: through.clone(),
            },
            Move::Restart(need, check, permit) => Action::RequestRestart {
                operation: Box::new(restart(inventory, &machine, (need, check), *permit)),
                machine,
            },
            Move::Approve(operation, permit) => Action::ApproveOperation {
                machine,
                name: operation.name.clone(),
                uid: operation.uid.clone(),
                expires: permit.expires(),
            },
            Move::DeleteNode(cause, permit) => {
                let node = self.view.node.ok_or(Blocker::Missing("Node"))?;
                Action::DeleteNode {
                    machine,
                    node: node.name.clone(),
                    uid: node.uid.clone(),
                    cause: *cause,
                    expires: permit.expires(),
                }
            }
            Move::Release => {
                let object = self.view.machine.ok_or(Blocker::Missing("Machine"))?;
                let version = object.resource_version().unwrap_or_default();
                Action::Release { machine, version }
            }
            Move::Remove(_) => Action::DeleteConfiguration {
                machine,
                name: self.existing()?.name_any(),
                uid: self.existing()?.uid().unwrap_or_default(),
            },
            Move::KeepTrial(boot_id) | Move::FallBack(boot_id, _) => Action::EndTrial {
                machine,
                name: self.existing()?.name_any(),
                boot_id: boot_id.clone(),
                has_passed: matches!(self.step, Move::KeepTrial(_)),
            },
            Move::Taint(edit, _) => Action::EditNode {
                machine,
                node: self.view.node.ok_or(Blocker::Missing("Node"))?.name.clone(),
                edit: edit.clone(),
            },
            Move::Repair(what, occasion) => {
                let (target, kind) = match what {
                    Repair::Disrupt(type_, permit) => (&machine, (*type_, Some(*permit))),
                    Repair::PowerOn(target) => (target, (OperationType::PowerOn, None)),
                };
                Action::RequestRepair {
                    operation: Box::new(repair(inventory.observed, target, kind, *occasion)),
                    machine,
                }
            }
            Move::RecordRemediation(record) => Action::RecordRemediation {
                machine,
                abandoned: self
                    .view
                    .configuration
                    .filter(|_| record.step() == Some(Step::Replace))
                    .map(ResourceExt::name_any),
                record: Record {
                    cluster: inventory.observed.name(),
                    ..record.clone()
                },
            },
            Move::Act(action) => action.clone(),
        })
    }

    fn stage(&self) -> Result<Action, Blocker> {
        let mut record = self.record()?;
        let running = self.view.configuration;
        if let Some(running) = running.filter(|it| becomes_previous(it, &record)) {
            // Most machines have no earlier update, and need no second assessment.
            let state = (record.previous.is_some())
                .then(|| machine_state(self.inventory, self.machine, role_of(running), None));
            record.superseded = state.as_ref().and_then(superseded::set_aside).map(Arc::new);
            record = record.with_previous(&without_user_fields(&running.spec));
        }
        record.failure = None;
        // The watch after an earlier rollout must not delay this one.
        if (record.health_check.watch.iter()).any(|it| it.until.is_some()) {
            record.health_check = HealthCheck::default();
        }
        let configuration = self.write(self.desired(true)?, record)?;
        Ok(Action::StageConfiguration(configuration))
    }

    /// Accepts a staged revision whose system the host already runs.
    fn keep_system(&self) -> Result<Action, Blocker> {
        let stored = self.record()?;
        let mut record = NodeChange {
            health_check: self.watch(stored.health_check),
            ..NodeChange::default()
        };
        if let Some(watch) = &mut record.health_check.watch {
            watch.inherited = true;
        }
        let spec = NixosConfigurationSpec {
            hold: false,
            ..self.current()?
        };
        let record = superseded::merge(record, stored.superseded.as_deref());
        Ok(Action::UpdateConfiguration(self.write(spec, record)?))
    }

    fn complete(&self) -> Result<Action, Blocker> {
        let (current, stored) = (self.current()?, self.record()?);
        let mut record = NodeChange {
            failure: stored.failure.clone(),
            ..NodeChange::default()
        };
        let is_reversible = !stored.has(Effect::Irreversible);
        let has_way_back = if stored.failure.is_some() {
            // A node that was rolled back runs the system of the superseded update again.
            (stored.previous.iter()).any(|previous| is_same_revision(previous, &current))
        } else {
            // A node that was compared may still be blamed.
            let was_compared = stored.health_check.before.is_some();
            record.previous = stored.previous.filter(|_| was_compared && is_reversible);
            record.health_check = self.watch(stored.health_check);
            is_reversible
        };
        let earlier = stored.superseded.as_deref().filter(|_| has_way_back);
        let record = superseded::merge(record, earlier);
        Ok(Action::CompleteUpdate(self.write(current, record)?))
    }

    fn roll_back(&self, failure: &Failure) -> Result<Action, Blocker> {
        let (mut previous, current, record) = (self.previous()?, self.current()?, self.record()?);
        // The token belongs to the cluster's data, which is not rolled back.
        let observed = self.inventory.observed;
        let kept = token::copy_in(observed, &current).filter(|_| record.has(Effect::KeepsToken));
        if let Some(copy) = token::accepted_copy(observed).or(kept) {
            token::replace(observed, &mut previous, copy);
        }
        // The repair of drift activates the same revision again, so there is nothing to return to.
        if is_same_revision(&previous, &current) && !current.hold {
            let step = &Move::RecordFailure(failure.clone());
            return Conversion { step, ..*self }.action();
        }
        let record = NodeChange {
            failure: Some(failure.clone()),
            changing_since: record.changing_since.or(Some(self.now)),
            health_check: HealthCheck {
                before: record.health_check.before.clone(),
                watch: record.health_check.watch.clone(),
                ..HealthCheck::default()
            },
            ..record
        };
        Ok(Action::RollBackConfiguration {
            configuration: self.write(previous, record)?,
            failure: failure.clone(),
        })
    }

    /// The part of a health check that stays until the watch ends.
    fn watch(&self, mut check: HealthCheck) -> HealthCheck {
        let Some(mut watch) = check.watch else {
            return HealthCheck::default();
        };
        watch.boot_id = self.view.node.and_then(|it| it.boot_id.clone());
        check.effects.retain(|it| *it == Effect::KeepsToken);
        HealthCheck {
            watch: Some(watch),
            effects: check.effects,
            ..HealthCheck::default()
        }
    }

    fn existing(&self) -> Result<&NixosConfiguration, Blocker> {
        self.view
            .configuration
            .ok_or(Blocker::Missing("NixosConfiguration"))
    }

    fn record(&self) -> Result<NodeChange, Blocker> {
        let record = self.view.configuration.map_or_default(NodeChange::of);
        match record.unreadable {
            Some(error) => Err(Blocker::of_configuration(self.machine, error)),
            None => Ok(record),
        }
    }

    fn desired(&self, hold: bool) -> Result<NixosConfigurationSpec, Blocker> {
        let spec = self.desired.ok_or(Blocker::SourceUnresolved)?.spec.clone();
        Ok(NixosConfigurationSpec { hold, ..spec })
    }

    fn current(&self) -> Result<NixosConfigurationSpec, Blocker> {
        Ok(without_user_fields(&self.existing()?.spec))
    }

    fn previous(&self) -> Result<NixosConfigurationSpec, Blocker> {
        self.record()?
            .previous()
            .ok_or(Blocker::Missing("previous spec"))
    }

    /// The configuration with a spec and a record. The step decides the permit and what goes with it.
    fn write(
        &self,
        spec: NixosConfigurationSpec,
        mut record: NodeChange,
    ) -> Result<Box<NixosConfiguration>, Blocker> {
        let (cluster, existing) = (&self.inventory.observed.cluster, self.view.configuration);
        let stored = self.record()?;
        record.permit = match *self.step {
            Move::Create(it)
            | Move::Join(it)
            | Move::ReplaceFirstRevision(it)
            | Move::Activate(_, it)
            | Move::UpdateJoinTarget(it)
            | Move::Renew(it) => Some(it.expires()),
            Move::RollBack(_, it) => it.map(Permit::expires),
            _ => None,
        };
        // A rollback gets no limit, because stopping it would return the host to the failed system.
        let is_limited = record.changing_since.is_some()
            && record.failure.is_none()
            && record.permit.is_some()
            && existing.is_some_and(has_run);
        record.activation_timeout =
            is_limited.then(|| cluster.spec.rollout().node_ready_timeout.into());
        // Marks a change that gets no drain or health check. The configuration controller refuses it on a drifted host.
        let next = existing.and_then(|it| it.metadata.generation).unwrap_or(0) + 1;
        record.nondisruptive_generation = match self.step {
            Move::Unstage | Move::Record => Some(next),
            Move::UpdateJoinTarget(_) => record.changing_since.is_none().then_some(next),
            Move::Activate(check, _) => check.has_passed().then_some(next),
            Move::Renew(_) => stored.nondisruptive_generation,
            _ => None,
        };
        record.durations = durations_after(self.view, self.step, self.now);
        let role = self.desired.or(existing).map_or(Role::Worker, role_of);
        let mut configuration = with_metadata(cluster, role, spec);
        record.write_to(&mut configuration);
        if existing.is_some_and(|it| it.annotations().contains_key(labels::RESTORED)) {
            mark_as_restored(&mut configuration);
        }
        Ok(Box::new(configuration))
    }
}

fn durations_after(machine: &MachineView<'_>, step: &Move, now: Timestamp) -> Durations {
    let stored = machine
        .configuration
        .map_or_default(NodeChange::without_previous)
        .durations;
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
    configuration
        .annotations_mut()
        .insert(labels::RESTORED.to_owned(), "true".to_owned());
}

/// Whether staging another revision makes the current spec the previous one. A spec with `hold` was never activated, and an update
/// in progress keeps the spec from before it.
fn becomes_previous(existing: &NixosConfiguration, record: &NodeChange) -> bool {
    !existing.spec.hold && (record.changing_since.is_none() || record.previous.is_none())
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
        NodeChange {
            durations: drained,
            ..NodeChange::default()
        }
        .write_to(configuration);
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
            let actual = becomes_previous(&existing, &NodeChange::default());
            assert_eq!(actual, is_previous, "hold: {hold}");
        }
    }
}
