//! Predicts a rollout by running the operator's planner against a simulated cluster.
//!
//! No rule about order, budgets, drains or blockers is repeated here. `world` only plays the part of the hosts and
//! of Kubernetes: it starts from the observed state, and lets every action succeed.

#[cfg(test)]
mod tests;
mod world;

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use nico_api::NixosConfigurationSpec;
use nico_api::kubernetes_cluster::{Change, MaintenanceScope};
use nico_api::names::MachineName;
use nico_cluster_plan::observed::{Observed, Workload};
use nico_cluster_plan::plan::inventory::Inventory;
use nico_cluster_plan::plan::rollout::{Blocker, Harm, State, harm};
use nico_cluster_plan::plan::{self, Assessment, Intervals};
use nico_cluster_plan::role::Role;
use nico_clusters::report::plan_report::{self, OrderReport};

use crate::report::{Rollout, Step};
pub(crate) use world::Expected;
use world::{Event, World};

/// An upper limit for the reconciles that one machine needs to leave, join and be updated.
const ROUNDS_PER_MACHINE: usize = 40;

/// A machine that belongs to the cluster after the rollout.
pub(crate) struct Member {
    pub(crate) name: MachineName,
    pub(crate) role: Role,
    /// The spec that the machine runs in the end; `None` if NixOS cannot be installed on it.
    pub(crate) spec: Option<NixosConfigurationSpec>,
}

/// The course of a rollout.
#[derive(Default)]
pub(crate) struct Prediction {
    pub(crate) rollout: Rollout,
    pub(crate) drained: BTreeSet<String>,
    /// For each machine that is updated, the reason why that is not harmless.
    pub(crate) harms: BTreeMap<String, Option<Harm>>,
    pub(crate) remarks: Vec<String>,
    /// The changes to labels, annotations and taints.
    pub(crate) nodes: Vec<String>,
    /// The role in the last step, unless one of its machines has finished.
    open_step: Option<Role>,
    in_progress: BTreeSet<MachineName>,
}

/// Returns the members of the cluster after the rollout, control plane nodes first.
pub(crate) fn members(observed: &Observed, now: Timestamp) -> Vec<Member> {
    let (mut observed, expected) = (observed.clone(), BTreeMap::new());
    // The result does not depend on the pace.
    let strategy = observed.cluster.spec.rollout.get_or_insert_default();
    strategy.max_unavailable_workers = IntOrString::String("100%".to_owned());
    let mut world = World::new(observed, &expected, now);
    run(&mut world, &mut Prediction::default());
    let mut assessment = assess(&world.observed, world.now);
    let members = assessment.members.into_iter().map(|member| {
        let desired = assessment.desired.remove(&member.machine);
        // A machine at the desired revision keeps its join target, even if a new machine would get another one.
        let stored = world.observed.configuration_of(&member.machine);
        let stored = stored.filter(|_| member.updated).cloned();
        Member {
            spec: stored.or(desired).map(|it| it.spec),
            name: member.machine,
            role: member.role,
        }
    });
    members.collect()
}

/// Predicts the rollout of `observed.source`, in which the machines get the `expected` systems.
pub(crate) fn predict(
    observed: &Observed,
    expected: &BTreeMap<MachineName, Expected>,
    now: Timestamp,
) -> Prediction {
    let mut world = World::new(observed.clone(), expected, now);
    let mut prediction = Prediction::default();
    prediction.remarks.append(&mut world.remarks);
    run(&mut world, &mut prediction);

    if matches!(observed.workload, Workload::Reachable(_)) {
        let edits = world.edits.iter().flat_map(|(name, it)| {
            it.describe()
                .into_iter()
                .map(move |it| format!("{name} {it}"))
        });
        prediction.nodes.extend(edits);
        prediction.nodes.sort();
        prediction.nodes.dedup();
    }
    let (end, rollout) = (assess(&world.observed, world.now), &mut prediction.rollout);
    let outdated = end.members.iter().filter(|it| !it.is_up_to_date());
    let outdated = outdated
        .filter(|it| !it.keeps_its_system())
        .map(|it| &it.machine);
    let planes = [&end.selection.control_plane, &end.selection.workers];
    let leaving = planes.iter().flat_map(|plane| &plane.leaving);
    rollout.waiting = outdated.chain(leaving).map(ToString::to_string).collect();
    let mut waits = plan_report::of(&world.observed, &Intervals::default(), world.now).waits_for;
    let shortage = planes.iter().any(|plane| !plane.is_complete());
    if shortage {
        let status = world
            .observed
            .cluster
            .status
            .iter()
            .flat_map(|it| &it.conditions);
        let selected = nico_api::kubernetes_cluster::conditions::MACHINES_SELECTED;
        let messages = status
            .filter(|it| it.type_ == selected)
            .map(|it| it.message.clone());
        let missing = Vec::from_iter(messages.filter(|it| !waits.contains(it)));
        waits.extend(missing);
    }
    let removed =
        (end.rollout.blocked.iter()).find(|it| matches!(it.blocker, Blocker::RemovedApiInUse(_)));
    rollout.refusal = match &end.rollout.state {
        State::Refused(cause) => Some(cause.clone()),
        _ => removed.map(|it| it.blocker.to_string()),
    };
    if let State::Failed { machine, failure } = &end.rollout.state {
        rollout.blockers.push(failure.describe(machine));
    }
    match end.rollout.state == State::Finished && !shortage {
        true => prediction.remarks.extend(waits),
        false => rollout.blockers.extend(waits),
    }
    if !rollout.steps.is_empty() {
        prediction.remarks.extend(delays(observed, now));
        prediction
            .remarks
            .extend(plan::forecast::own_host_of(observed));
    }
    let drained = Vec::from_iter(prediction.drained.iter().filter_map(|it| it.parse().ok()));
    (prediction.remarks).extend(plan::forecast::of(observed, &drained));
    let blocked = assess(observed, now).rollout.blocked.into_iter();
    let unapproved = blocked.filter(|it| {
        matches!(
            it.blocker,
            Blocker::RemovalNotApproved(_) | Blocker::TaintNotApproved
        )
    });
    rollout
        .blockers
        .splice(..0, unapproved.map(|it| it.to_string()));
    rollout
        .blockers
        .splice(..0, unapproved_settings(observed, expected));
    if observed.cluster.is_paused() && !rollout.steps.is_empty() {
        let name = observed.name();
        let paused =
            format!("the cluster is paused; the rollout starts after `nico resume {name}`");
        rollout.blockers.insert(0, paused);
    }
    prediction
}

/// Describes the changes that will wait for an approval, which the prediction takes as given.
fn unapproved_settings(
    observed: &Observed,
    expected: &BTreeMap<MachineName, Expected>,
) -> BTreeSet<String> {
    let (cluster, changes) = (
        &observed.cluster,
        expected.values().flat_map(|it| &it.settings),
    );
    let waiting = changes
        .filter(|it| it.risk.is_some() && cluster.approved(std::slice::from_ref(it)).is_none());
    let command = cluster.command("approve");
    waiting
        .map(|it| {
            format!(
                "{}, which needs {command} and a backup. {}",
                it.summary,
                it.warnings().join(" ")
            )
        })
        .collect()
}

/// Describes the waits that the spec asks for, which the prediction skips, and the groups that they apply to.
fn delays(observed: &Observed, now: Timestamp) -> Vec<String> {
    let strategy = observed.cluster.spec.rollout();
    let gates = Vec::from_iter(strategy.gates.iter().map(|it| it.name.as_str())).join(", ");
    let gates = (!gates.is_empty())
        .then(|| format!("before and after each node, the rollout waits for its gates: {gates}"));
    let soak = strategy.soak_time.map(|it| {
        format!(
            "each node has a soak time of {}",
            nico_api::duration::format(it)
        )
    });
    let window = plan::window::closed(&observed.cluster, now).map(|it| match it.scope {
        MaintenanceScope::All => format!("the rollout has to wait: {}", it.message),
        MaintenanceScope::Reboots => format!("reboots have to wait: {}", it.message),
    });
    let groups = strategy.worker_groups.iter().map(|it| {
        Some(format!(
            "each worker of the group {} has a soak time of {}",
            it.name,
            nico_api::duration::format(it.soak_time?)
        ))
    });
    [window, gates, soak]
        .into_iter()
        .chain(groups)
        .flatten()
        .chain(nico_clusters::report::placement::describe(
            observed,
            &assess(observed, now),
        ))
        .collect()
}

fn assess(observed: &Observed, now: Timestamp) -> Assessment {
    plan::assess(&Inventory::of(observed), now)
}

/// Reconciles until nothing changes any more.
fn run(world: &mut World<'_>, prediction: &mut Prediction) {
    for _ in 0..ROUNDS_PER_MACHINE * (world.observed.machines.len() + 1) {
        let plan = plan::plan(&world.observed, &Intervals::default(), world.now);
        let before = world.observed.clone();
        let has_changed = world.perform(plan);
        let events = std::mem::take(&mut world.events);
        if !events.is_empty() {
            let (assessment, strategy) =
                (assess(&before, world.now), before.cluster.spec.rollout());
            let begun = assessment.members.iter().filter(|it| {
                events.contains(&(it.machine.clone(), Event::Activated)) && it.is_on_hold
            });
            prediction
                .harms
                .extend(begun.map(|it| (it.machine.to_string(), harm(&strategy, it))));
            prediction.record(&events, &assessment);
        }
        if !has_changed {
            return;
        }
        world.advance(SignedDuration::from_secs(1));
    }
    let blocker = "the preview cannot predict the rest of this rollout".to_owned();
    prediction.rollout.blockers.push(blocker);
}

impl Prediction {
    /// Adds the events of one reconcile. A machine shares a step with those that started before it, as long as none
    /// of them has finished.
    fn record(&mut self, events: &[(MachineName, Event)], assessment: &Assessment) {
        let mut finished = Vec::new();
        for (machine, event) in events {
            let member = assessment.members.iter().find(|it| it.machine == *machine);
            let change = match (event, member) {
                (Event::Updated, _) => {
                    finished.push(machine);
                    continue;
                }
                (Event::DrainedForTaint, _) => {
                    self.nodes
                        .push(format!("{machine} is drained before its NoExecute taint"));
                    continue;
                }
                (Event::Joined, _) => Change::Join,
                (_, None) => Change::Remove,
                (_, Some(_)) => Change::Update,
            };
            match event {
                Event::Drained => drop(self.drained.insert(machine.to_string())),
                Event::Joined | Event::Removed => finished.push(machine),
                Event::Activated | Event::Updated | Event::DrainedForTaint => {}
            }
            if self.in_progress.insert(machine.clone()) {
                let role = member.map_or(Role::Worker, |it| it.role);
                self.start(machine, change, role, assessment);
            }
        }
        for machine in finished {
            if self.in_progress.remove(machine) {
                self.open_step = None;
            }
        }
    }

    fn start(
        &mut self,
        machine: &MachineName,
        change: Change,
        role: Role,
        assessment: &Assessment,
    ) {
        let is_open = self.open_step.replace(role) == Some(role);
        match self.rollout.steps.last_mut() {
            Some(step) if is_open && step.change == change => {
                step.machines.push(machine.to_string());
            }
            _ => self.rollout.steps.push(Step {
                change,
                machines: vec![machine.to_string()],
            }),
        }
        if change != Change::Update {
            return;
        }
        if let (None, Some(order)) = (&self.rollout.order, &assessment.rollout.order) {
            self.rollout.order = Some(OrderReport {
                first: order.first,
                why: order.why.clone(),
            });
        }
        for remark in &assessment.rollout.remarks {
            if role == Role::ControlPlane && !self.remarks.contains(remark) {
                self.remarks.push(remark.clone());
            }
        }
    }
}
