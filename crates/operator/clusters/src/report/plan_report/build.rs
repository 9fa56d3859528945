//! Builds the report of `nico plan`. Performs no I/O, and calls the same functions as the
//! controller: [`plan::plan`] and [`plan::assess`].

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::condition;
use nico_api::kubernetes_cluster::{EtcdClusterStatus, RolloutOrder, conditions as kind};
use nico_api::reason::ClusterReason;
use nico_cluster_plan::action::Action;
use nico_cluster_plan::observed::{KubeconfigState, Observed, Source, Workload};
use nico_cluster_plan::plan::inventory::Inventory;
use nico_cluster_plan::plan::queries::kubeconfig_sources;
use nico_cluster_plan::plan::readiness::MachineState;
use nico_cluster_plan::plan::rollout::State;
use nico_cluster_plan::plan::selection::Kept;
use nico_cluster_plan::plan::{Assessment, Intervals, renewal, rollout};
use nico_cluster_plan::role::Role;
use nico_cluster_plan::{naming, plan};

use crate::report::{action_text, placement};

use super::{OrderReport, PlanReport, PlanState, StepReport};

/// Reports what the controller would do next for a cluster, and why.
pub fn of(observed: &Observed, intervals: &Intervals, now: Timestamp) -> PlanReport {
    let plan = plan::plan(observed, intervals, now);
    let is_deleted = observed.cluster.metadata.deletion_timestamp.is_some();
    let assessment = (!is_deleted).then(|| plan::assess(&Inventory::of(observed), now));
    let mut steps: Vec<StepReport> = plan
        .actions
        .iter()
        .map(|action| action_text::of(observed, assessment.as_ref(), action))
        .collect();
    let mut report = PlanReport {
        observed_at: Time(now),
        api: None,
        namespace: observed.cluster.namespace().unwrap_or_default(),
        name: observed.name(),
        explanation: None,
        target: None,
        order: None,
        state: PlanState::Deleting,
        steps: vec![],
        waits_for: vec![],
        blockers: plan.status.blockers.clone(),
        later: vec![],
        drains: vec![],
        remarks: vec![],
        look_again_seconds: plan.requeue_after.as_secs(),
    };
    let message = |kind: &str| {
        let conditions = &plan.status.conditions;
        condition::find(conditions, kind)
            .filter(|condition| condition.status != "True")
            .map(|condition| condition.message.clone())
    };
    if !is_deleted && observed.cluster.stop().is_some() {
        report.state = PlanState::Stopped;
    }
    let Some(assessment) = assessment.filter(|_| report.state != PlanState::Stopped) else {
        report.waits_for.extend(message(kind::READY));
        report.steps = steps;
        return report;
    };
    report.state = state_of(&assessment);
    report.target = assessment
        .desired_state
        .as_ref()
        .map(plan::configuration::DesiredState::revision);
    report.order = assessment.rollout.order.as_ref().map(OrderReport::of);
    if plan.actions.contains(&Action::AddFinalizer) {
        let first = "further steps are planned once the finalizer has been added";
        report.remarks.push(first.to_owned());
    }
    steps.extend(kubeconfig_step(observed, &assessment, now));
    report.later = later(observed, &assessment, &steps, plan.status.etcd.as_ref());
    report.drains = drains(observed, &assessment);
    report.waits_for = waits(observed, &assessment);
    if steps.is_empty() {
        report.waits_for.extend(message(kind::MACHINES_SELECTED));
    }
    report
        .remarks
        .extend(assessment.rollout.remarks.iter().cloned());
    let drifted = assessment.members.iter().filter(|it| it.has_drifted);
    let drifted: Vec<_> = drifted.map(|it| it.machine.clone()).collect();
    report.remarks.extend(plan::drift::describe(&drifted));
    let kept = assessment.selection.kept();
    report.remarks.extend(kept.map(Kept::describe));
    if observed.cluster.is_paused() && report.state != PlanState::Paused {
        let paused = "the cluster is paused: no further update is started";
        report.remarks.push(paused.to_owned());
    }
    report
        .remarks
        .extend(placement::describe(observed, &assessment));
    report.remarks.extend(plan::forecast::own_host_of(observed));
    report.remarks.extend(caveats(observed));
    report.steps = steps;
    report
}

fn state_of(assessment: &Assessment) -> PlanState {
    match &assessment.rollout.state {
        State::Finished | State::Joining => PlanState::Settled,
        State::Staging => PlanState::Staging,
        State::Changing => PlanState::Changing,
        State::Unhealthy => PlanState::Unhealthy,
        State::OutsideWindow => PlanState::OutsideWindow,
        State::GateClosed => PlanState::GateClosed,
        State::DrainBlocked
        | State::Leaving {
            is_drain_blocked: true,
        } => PlanState::DrainBlocked,
        State::Leaving { .. } => PlanState::Leaving,
        State::AwaitingApproval | State::SettingNotApproved => PlanState::AwaitingApproval,
        State::Paused => PlanState::Paused,
        State::Failed { .. } => PlanState::Failed,
        State::Refused(_) => PlanState::Refused,
    }
}

/// Describes the retrieval of the kubeconfig as a step. The controller retrieves the kubeconfig while it
/// observes the cluster, so the plan has no action for it. `nico plan` does not perform the retrieval.
fn kubeconfig_step(
    observed: &Observed,
    assessment: &Assessment,
    now: Timestamp,
) -> Option<StepReport> {
    let members = &assessment.selection.control_plane.members;
    let sources = kubeconfig_sources(&Inventory::of(observed), members);
    let (sources, why) = match &observed.kubeconfig {
        KubeconfigState::Missing(None) => {
            let why = format!(
                "there is no kubeconfig yet, and {} is configured",
                sources.first()?
            );
            (sources, why)
        }
        KubeconfigState::Published(published) => {
            let need = renewal::need(published, &observed.workload, now)?;
            let sources = renewal::sources(published, Some(need), sources);
            (sources, renewal::Cause::Need(need).to_string())
        }
        KubeconfigState::Missing(Some(_)) | KubeconfigState::Verified(_) => return None,
    };
    let first = sources.first()?;
    let others: Vec<String> = sources[1..]
        .iter()
        .map(|other| format!(", falling back to {other}"))
        .collect();
    Some(StepReport {
        machine: Some(first.to_string()),
        what: format!(
            "read the kubeconfig over SSH from {first}{}, verify it, and store it in Secret {}",
            others.concat(),
            naming::kubeconfig(&observed.name())
        ),
        why,
    })
}

/// Returns the outdated machines that no current step affects, in rollout order.
fn later(
    observed: &Observed,
    assessment: &Assessment,
    steps: &[StepReport],
    etcd: Option<&EtcdClusterStatus>,
) -> Vec<String> {
    let has_step = |member: &&MachineState| {
        steps
            .iter()
            .any(|step| step.machine.as_deref() == Some(member.machine.as_str()))
    };
    let leader = etcd.and_then(|etcd| {
        let mut members = etcd.members.iter();
        members
            .find(|it| Some(&it.name) == etcd.leader.as_ref())?
            .machine
            .as_deref()
    });
    let step = &assessment.rollout;
    let is_changing = !matches!(step.state, State::Finished | State::Joining);
    let order = match step.order.as_ref().map(|order| order.first) {
        Some(RolloutOrder::ControlPlaneFirst) => [Role::ControlPlane, Role::Worker],
        _ => [Role::Worker, Role::ControlPlane],
    };
    let strategy = observed.cluster.spec.rollout();
    let mut members = Vec::from_iter(&assessment.members);
    members.sort_by_key(|member| {
        (
            member.follows_control_plane(&strategy),
            member.role != order[0],
            member.host.runs_nico,
            leader == Some(member.machine.as_str()),
            member.batch(),
        )
    });
    members
        .into_iter()
        .filter(|member| is_changing && step.order.is_some() && !member.is_current())
        .filter(|member| !has_step(member) && !step.in_progress.contains(&member.machine))
        .map(|member| member.machine.to_string())
        .collect()
}

/// Describes the drains that are due, or else those that the next commit may cause.
fn drains(observed: &Observed, assessment: &Assessment) -> Vec<String> {
    let is_due = |it: &&MachineState| {
        !it.is_up_to_date() && !it.keeps_its_system()
            || assessment.restarts.contains_key(&it.machine)
    };
    let planes = [
        &assessment.selection.control_plane,
        &assessment.selection.workers,
    ];
    let leaving = planes.into_iter().flat_map(|it| &it.leaving);
    let members = assessment.members.iter();
    let mut machines = Vec::from_iter(
        members
            .clone()
            .filter(is_due)
            .map(|it| &it.machine)
            .chain(leaving),
    );
    if machines.is_empty() {
        machines.extend(members.map(|it| &it.machine));
    }
    plan::forecast::of(observed, machines)
}

fn waits(observed: &Observed, assessment: &Assessment) -> Vec<String> {
    let mut waits = vec![];
    if let Source::Unresolved(problem) = &observed.source {
        waits.push(format!("the Git source: {}", problem.message));
    }
    match &assessment.rollout.state {
        State::Failed { .. } => waits.push(rollout::RETRY_HINT.to_owned()),
        State::Refused(why) => waits.push(why.clone()),
        _ => {}
    }
    if let KubeconfigState::Missing(Some(problem)) = &observed.kubeconfig {
        waits.push(format!("the kubeconfig: {}", problem.message));
    }
    let etcd = observed
        .cluster
        .status
        .iter()
        .flat_map(|status| &status.conditions);
    let lost = etcd.filter(|it| {
        it.type_ == kind::ETCD_HEALTHY && it.reason == ClusterReason::EtcdQuorumLost.as_str()
    });
    waits.extend(lost.map(|lost| format!("manual recovery: {}", lost.message)));
    if let Workload::Unreachable { message, .. } = &observed.workload {
        waits.push(message.clone());
    }
    for (machine, (_, why)) in &assessment.blocked {
        waits.push(format!("{machine} {why}"));
    }
    waits.extend(assessment.rollout.blocked.iter().map(ToString::to_string));
    if matches!(assessment.rollout.state, State::Finished | State::Joining) {
        waits.extend(assessment.members.iter().filter_map(|member| {
            let why = member.waits_for()?;
            let is_reported = assessment.blocked.contains_key(&member.machine);
            (!is_reported).then(|| format!("{} {why}", member.machine))
        }));
    }
    waits
}

/// Returns notes on where the controller's view can differ from that of this preview.
fn caveats(observed: &Observed) -> Vec<String> {
    let mut caveats = vec![];
    let before = observed.cluster.status.as_ref();
    let was_resolved =
        before.is_some_and(|status| condition::is_true(&status.conditions, kind::SOURCE_RESOLVED));
    if was_resolved && matches!(observed.source, Source::Unresolved(_)) {
        caveats.push(
            "the operator resolved the Git source in its last reconcile; this preview uses the \
             settings and network of this command instead"
                .to_owned(),
        );
    }
    if matches!(observed.workload, Workload::Unreachable { .. }) {
        caveats.push(
            "this preview cannot reach the workload cluster; if the operator can, it may decide \
             differently"
                .to_owned(),
        );
    }
    caveats
}
