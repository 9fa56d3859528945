//! The status of a cluster, computed only from observed state.
//!
//! - [`rollout`]: the progress of a rollout
//! - [`control_plane`]: distribution, API servers and etcd

mod control_plane;
mod rollout;

use std::collections::BTreeMap;

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::condition::{self, ConditionStatus};
use nico_api::kubernetes_cluster::{
    KubernetesClusterStatus, Phase, PlaneStatus, Revision, conditions as kind,
};
use nico_api::names::MachineName;
use nico_api::reason::ClusterReason as Reason;
use nico_distribution::{ApiServer, Distribution};

use crate::kubeconfig::Contents;
use crate::naming;
use crate::observed::{KubeconfigState, Observed, OwnedSecret, Published, Source, Workload};
use crate::role::Role;

use super::configuration::JOIN_TOKEN;
use super::deletion::Deletion;
use super::history::last_status;
use super::installation::Installation;
use super::inventory::Inventory;
use super::readiness::{ConfigurationState, MachineState, NodeState};
use super::renewal::{self, Need};
use super::rollout::{Blocked, State};
use super::selection::{Kept, PlaneSelection};
use super::{Assessment, actions};

/// The status, reason and message of one condition.
#[derive(Clone, Debug, PartialEq, Eq)]
struct ConditionState {
    status: ConditionStatus,
    reason: Reason,
    message: String,
}

impl ConditionState {
    fn new(status: impl Into<ConditionStatus>, reason: Reason, message: impl Into<String>) -> Self {
        Self {
            status: status.into(),
            reason,
            message: message.into(),
        }
    }

    fn is_true(&self) -> bool {
        self.status == ConditionStatus::True
    }
}

/// The status of a cluster that is not being deleted.
pub fn of(
    inventory: &Inventory<'_>,
    assessment: &Assessment,
    now: Timestamp,
) -> KubernetesClusterStatus {
    let observed = inventory.observed;
    let report = Report {
        inventory,
        observed,
        assessment,
        now,
    };
    let selected = report.machines_selected();
    let source = report.source_resolved();
    let control_plane = report.plane_ready(Role::ControlPlane, &assessment.selection.control_plane);
    let data_plane = report.plane_ready(Role::Worker, &assessment.selection.workers);
    let kubeconfig = report.kubeconfig_available(&control_plane);
    let nodes = report.nodes_healthy();
    let rolling_out = report.rolling_out();
    let planes = [&control_plane, &data_plane];
    let ready = report.ready(&selected, &source, &rolling_out, planes, &kubeconfig);
    let phase = report.phase(&ready, &source);

    let mut status = report.counts();
    status.phase = Some(phase);
    status.revision = report.revision(&ready);
    status.observed_generation = observed.cluster.metadata.generation;
    status.conditions = with_conditions(
        observed,
        now,
        [
            (kind::READY, ready),
            (kind::MACHINES_SELECTED, selected),
            (kind::SOURCE_RESOLVED, source),
            (kind::CONTROL_PLANE_READY, control_plane),
            (kind::DATA_PLANE_READY, data_plane),
            (kind::KUBECONFIG_AVAILABLE, kubeconfig),
            (kind::NODES_HEALTHY, nodes),
            (kind::ETCD_HEALTHY, report.etcd_healthy()),
            (kind::ROLLING_OUT, rolling_out),
            (kind::PAUSED, report.paused()),
        ],
    );
    status
}

/// The status of a cluster that is being deleted: the last status, plus the deletion's progress.
pub fn while_deleting(
    observed: &Observed,
    deletion: &Deletion,
    now: Timestamp,
) -> KubernetesClusterStatus {
    let ready = ConditionState::new(false, Reason::Deleting, &*deletion.message);
    KubernetesClusterStatus {
        phase: Some(Phase::Deleting),
        observed_generation: observed.cluster.metadata.generation,
        applied_machines: applied_machines(observed),
        blockers: vec![],
        conditions: with_conditions(observed, now, [(kind::READY, ready)]),
        ..last_status(observed)
    }
}

fn with_conditions<const N: usize>(
    observed: &Observed,
    now: Timestamp,
    states: [(&str, ConditionState); N],
) -> Vec<k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition> {
    let mut conditions = last_status(observed).conditions;
    for (kind, state) in states {
        condition::set(
            &mut conditions,
            kind,
            state.status,
            state.reason,
            state.message,
            observed.cluster.metadata.generation,
            now,
        );
    }
    conditions
}

fn applied_machines(observed: &Observed) -> BTreeMap<String, String> {
    observed
        .configurations
        .values()
        .map(|configuration| {
            let machine = configuration.spec.machine_ref.name.clone();
            (machine, configuration.name_any())
        })
        .collect()
}

struct Report<'a> {
    inventory: &'a Inventory<'a>,
    observed: &'a Observed,
    assessment: &'a Assessment,
    now: Timestamp,
}

impl Report<'_> {
    fn members(&self, role: Role) -> impl Iterator<Item = &MachineState> {
        self.assessment
            .members
            .iter()
            .filter(move |member| member.role == role)
    }

    fn drifted(&self) -> impl Iterator<Item = &MachineName> {
        let members = self.assessment.members.iter();
        members.filter(|it| it.has_drifted).map(|it| &it.machine)
    }

    /// Whether a machine is known to be ready. In a long outage, the only current evidence is the API
    /// server of a control plane node, which is checked on its host.
    fn counts_as_ready(&self, member: &MachineState) -> bool {
        member.is_ready()
            && (!self.observed.has_stale_nodes(self.now)
                || member.host.api_server == ApiServer::Ready)
    }

    /// The machine's name and the reason why it is not ready; `None` if it is ready.
    fn waits_for(&self, member: &MachineState) -> Option<String> {
        let blocked = self.assessment.blocked.get(&member.machine);
        let why = match (&member.configuration, blocked) {
            (ConfigurationState::Absent, Some((_, why))) => why.clone(),
            _ => member.waits_for()?,
        };
        Some(format!("{} {why}", member.machine))
    }

    fn machines_selected(&self) -> ConditionState {
        let selection = &self.assessment.selection;
        let shortages: Vec<_> = [&selection.control_plane, &selection.workers]
            .into_iter()
            .filter_map(|plane| plane.shortage.as_ref())
            .collect();
        let count = selection.control_plane.desired_count + selection.workers.desired_count;
        let (status, reason, mut messages) = match shortages.first() {
            None => {
                let claimed = format!("{count} machines are claimed");
                (true, Reason::Selected, vec![claimed])
            }
            Some(first) => {
                let messages = shortages.iter().map(|shortage| shortage.message.clone());
                (false, first.reason, messages.collect())
            }
        };
        messages.extend(selection.kept().map(Kept::describe));
        if !selection.releases.is_empty() && actions::may_have_unlisted_nodes(self.observed) {
            let names: Vec<&str> = selection.releases.iter().map(MachineName::as_str).collect();
            messages.push(format!(
                "cannot release {} until the workload cluster is reachable, because a Node may have to be deleted first",
                names.join(", ")
            ));
        }
        ConditionState::new(status, reason, messages.join(". "))
    }

    fn source_resolved(&self) -> ConditionState {
        match &self.observed.source {
            Source::Resolved { repository, commit } => {
                let reference = self.observed.cluster.spec.reference.as_deref();
                let reference = reference
                    .filter(|text| !text.is_empty())
                    .unwrap_or("the default branch");
                ConditionState::new(
                    true,
                    Reason::Resolved,
                    format!("{reference} of {repository} resolves to commit {commit}"),
                )
            }
            Source::Unresolved(problem) => {
                ConditionState::new(false, problem.reason, &*problem.message)
            }
        }
    }

    fn plane_ready(&self, role: Role, plane: &PlaneSelection) -> ConditionState {
        if plane.desired_count == 0 {
            return ConditionState::new(true, Reason::NoWorkers, "the spec requests no machines");
        }
        if let Some(lost) = self.quorum_lost().filter(|_| role == Role::ControlPlane) {
            return lost;
        }
        let members: Vec<&MachineState> = self.members(role).collect();
        let ready = members.iter().filter(|member| member.is_ready()).count();
        let known = members.iter().filter(|it| self.counts_as_ready(it)).count();
        let count = format!("{known} of {} machines are ready", plane.desired_count);
        if ready == plane.desired_count {
            let kind = match role {
                Role::ControlPlane => kind::CONTROL_PLANE_READY,
                Role::Worker => kind::DATA_PLANE_READY,
            };
            return self.unless_uncertain(kind, ConditionState::new(true, Reason::AllReady, count));
        }
        let mut waiting: Vec<String> = members
            .iter()
            .filter_map(|member| self.waits_for(member))
            .collect();
        if self.observed.has_stale_nodes(self.now) {
            waiting.extend(self.observed.workload.uncertainty(self.now));
        }
        if !plane.is_complete() {
            waiting.push(
                "not all machines are selected yet, see the MachinesSelected condition".to_owned(),
            );
        }
        let message = format!("{count}; {}", waiting.join("; "));
        ConditionState::new(false, self.reason_not_ready(&members, plane), message)
    }

    fn reason_not_ready(&self, members: &[&MachineState], plane: &PlaneSelection) -> Reason {
        let is_refused = |member: &&&MachineState| {
            matches!(
                self.assessment.blocked.get(&member.machine),
                Some((Installation::Refused, _))
            )
        };
        let is_applied = |member: &&MachineState| member.progress().is_none();
        let has_failing_api_server = |member: &&MachineState| {
            is_applied(member)
                && member.node == NodeState::Ready
                && member.host.api_problem().is_some()
        };
        if members.iter().any(|member| member.is_stalled()) {
            Reason::ConfigurationFailed
        } else if members.iter().find(is_refused).is_some() {
            Reason::MachineNotInstallable
        } else if !plane.is_complete() {
            Reason::WaitingForMachines
        } else if members.iter().any(has_failing_api_server) {
            Reason::ApiServerNotReady
        } else if members.iter().all(is_applied) {
            Reason::WaitingForNodes
        } else {
            Reason::WaitingForConfigurations
        }
    }

    fn kubeconfig_available(&self, control_plane: &ConditionState) -> ConditionState {
        let secret = naming::kubeconfig(&self.observed.name());
        match &self.observed.kubeconfig {
            KubeconfigState::Published(published) => self.published(published, &secret),
            KubeconfigState::Verified(kubeconfig) => ConditionState::new(
                false,
                Reason::WaitingForControlPlane,
                format!(
                    "the kubeconfig was found on {} and is being written to Secret {secret}",
                    kubeconfig.machine()
                ),
            ),
            KubeconfigState::Missing(Some(problem)) => {
                ConditionState::new(false, problem.reason, &*problem.message)
            }
            KubeconfigState::Missing(None) => ConditionState::new(
                false,
                Reason::WaitingForControlPlane,
                format!(
                    "no control plane node is ready yet: {}",
                    control_plane.message
                ),
            ),
        }
    }

    /// The `KubeconfigAvailable` condition once a kubeconfig is published. The condition stays true if the
    /// API server is unreachable, which does not show that the kubeconfig is broken, or rejects it only briefly.
    fn published(&self, published: &Published, secret: &str) -> ConditionState {
        let tried = match &published.problem {
            Some(problem) => format!("; no replacement was found: {}", problem.message),
            None => String::new(),
        };
        match renewal::need(published, &self.observed.workload, self.now) {
            Some(Need::Unusable) => {
                let why = published.contents.as_ref().err().map_or("", |why| why);
                let message = format!("the kubeconfig in Secret {secret} is invalid: {why}{tried}");
                ConditionState::new(false, Reason::KubeconfigInvalid, message)
            }
            Some(Need::Refused) if self.observed.workload.is_long_unreachable(self.now) => {
                ConditionState::new(
                    false,
                    Reason::KubeconfigRefused,
                    format!(
                        "the workload cluster rejects the kubeconfig in Secret {secret}{tried}"
                    ),
                )
            }
            Some(Need::Expiring) => {
                let contents = published.contents.as_ref().ok();
                let until = contents.and_then(Contents::validity);
                let until = until.map(|validity| validity.until.to_string());
                let message = format!(
                    "the kubeconfig is in Secret {secret}; its client certificate expires at {}, and no control plane node has one that expires later{tried}",
                    until.unwrap_or_default()
                );
                ConditionState::new(true, Reason::KubeconfigEnding, message)
            }
            Some(Need::Refused | Need::Unreachable) | None => ConditionState::new(
                true,
                Reason::Published,
                format!("the kubeconfig is in Secret {secret}"),
            ),
        }
    }

    /// Turns a true condition into Unknown if it rests on stale data from the workload cluster. During a
    /// short outage, a condition that was already true stays true, but no other condition becomes true.
    fn unless_uncertain(&self, kind: &str, state: ConditionState) -> ConditionState {
        let workload = &self.observed.workload;
        let was_true = condition::is_true(&last_status(self.observed).conditions, kind);
        match workload.uncertainty(self.now) {
            Some(why)
                if state.is_true() && (!was_true || workload.is_long_unreachable(self.now)) =>
            {
                ConditionState::new(ConditionStatus::Unknown, Reason::ClusterUnreachable, why)
            }
            _ => state,
        }
    }

    fn nodes_healthy(&self) -> ConditionState {
        match &self.observed.workload {
            Workload::NotQueried => ConditionState::new(
                ConditionStatus::Unknown,
                Reason::WaitingForControlPlane,
                "waiting for a kubeconfig to query the workload cluster",
            ),
            Workload::Unreachable { message, .. } if self.observed.has_stale_nodes(self.now) => {
                ConditionState::new(
                    ConditionStatus::Unknown,
                    Reason::ClusterUnreachable,
                    message,
                )
            }
            Workload::Unreachable { .. } | Workload::Reachable(_) => {
                self.unless_uncertain(kind::NODES_HEALTHY, self.nodes_by_last_response())
            }
        }
    }

    fn nodes_by_last_response(&self) -> ConditionState {
        let unhealthy: Vec<String> = self
            .assessment
            .members
            .iter()
            .filter_map(|member| match &member.node {
                NodeState::Missing(_) => Some(format!("{} has no Node", member.machine)),
                NodeState::NotReady(why) => Some(format!("{}: {why}", member.machine)),
                NodeState::NotQueried | NodeState::Ready | NodeState::Unknown { .. } => None,
            })
            .collect();
        if unhealthy.is_empty() {
            let count = self.assessment.members.len();
            ConditionState::new(true, Reason::NodesReady, format!("{count} Nodes are Ready"))
        } else {
            ConditionState::new(false, Reason::NodesNotReady, unhealthy.join("; "))
        }
    }

    fn paused(&self) -> ConditionState {
        if self.observed.cluster.spec.paused {
            ConditionState::new(
                true,
                Reason::Paused,
                "spec.paused is true: no machine is changed",
            )
        } else {
            ConditionState::new(false, Reason::NotPaused, "spec.paused is not set")
        }
    }

    fn ready(
        &self,
        selected: &ConditionState,
        source: &ConditionState,
        rolling_out: &ConditionState,
        planes: [&ConditionState; 2],
        kubeconfig: &ConditionState,
    ) -> ConditionState {
        if let OwnedSecret::Unusable(problem) = &self.observed.join_token {
            return ConditionState::new(false, problem.reason, &*problem.message);
        }
        if let Some(why) = self.lost_join_token() {
            return ConditionState::new(false, Reason::SecretNotFound, why);
        }
        if let Some(lost) = self.quorum_lost() {
            return lost;
        }
        let has_started = self.observed.has_started();
        if has_started && self.is_changing() {
            return ConditionState::new(false, rolling_out.reason, &*rolling_out.message);
        }
        let before_start = [selected, source].into_iter().filter(|_| !has_started);
        let mut failing: Vec<&ConditionState> = before_start
            .chain(planes)
            .chain([kubeconfig])
            .filter(|state| !state.is_true())
            .collect();
        // A False condition is more informative than an Unknown one.
        failing.sort_by_key(|state| state.status == ConditionStatus::Unknown);
        match failing.first() {
            Some(state) => ConditionState::new(state.status, state.reason, &*state.message),
            None => {
                let count = self.assessment.members.len();
                let message = format!("{count} machines are ready");
                let all_ready = ConditionState::new(true, Reason::AllReady, message);
                self.unless_uncertain(kind::READY, all_ready)
            }
        }
    }

    /// The message for a join token that was deleted along with its copies, but is still in use.
    fn lost_join_token(&self) -> Option<String> {
        let secret = naming::join_token(&self.observed.name());
        let is_lost = self.observed.join_token == OwnedSecret::Missing
            && self.observed.has_token_on_machines()
            && self.observed.secrets.last_copy(&secret).is_none();
        is_lost.then(|| {
            let distribution = self.inventory.distribution.unwrap_or(Distribution::K3s);
            let hint = distribution.token_file().map_or_else(String::new, |file| {
                format!(". On a {distribution} control plane node, the token is in {file}")
            });
            format!(
                "Secret {secret} and its copies were deleted. NICO does not generate a new token, because \
                 the machines still use the old one: recreate the Secret with the key \"{JOIN_TOKEN}\"{hint}"
            )
        })
    }

    fn phase(&self, ready: &ConditionState, source: &ConditionState) -> Phase {
        let needs_change = match &self.observed.source {
            Source::Unresolved(problem) => problem.needs_change && !source.is_true(),
            Source::Resolved { .. } => false,
        };
        let is_stuck = matches!(
            self.assessment.rollout.state,
            State::Failed { .. } | State::Refused(_)
        );
        let is_stalled = self.assessment.members.iter().any(MachineState::is_stalled);
        let selection = &self.assessment.selection;
        let before = last_status(self.observed).phase;
        let was = |phases: &[Phase]| before.is_some_and(|before| phases.contains(&before));
        // Once the cluster has been ready, the update of a node does not move it back to an earlier phase.
        let is_established = last_status(self.observed).revision.is_some();
        let has_served = is_established || was(&[Phase::Ready, Phase::ControlPlaneReady]);
        let serves = [
            (Role::ControlPlane, &selection.control_plane),
            (Role::Worker, &selection.workers),
        ]
        .map(|(role, plane)| self.serves(role, plane, has_served));
        // The phase does not advance while the state of the workload cluster is unknown or stale.
        let is_uncertain = self.observed.workload.uncertainty(self.now).is_some();
        let may_be_ready = !is_uncertain || was(&[Phase::Ready]);
        let may_serve = !is_uncertain || was(&[Phase::Ready, Phase::ControlPlaneReady]);
        if ready.is_true() {
            Phase::Ready
        } else if needs_change || is_stuck || is_stalled || self.quorum_lost().is_some() {
            Phase::Failed
        } else if is_established && may_be_ready && serves == [true, true] {
            Phase::Ready
        } else if serves[0] && may_serve && self.observed.has_started() {
            Phase::ControlPlaneReady
        } else {
            Phase::Provisioning
        }
    }

    /// Whether every machine of the plane is ready. If `has_served`, a machine that is being updated
    /// counts as ready too.
    fn serves(&self, role: Role, plane: &PlaneSelection, has_served: bool) -> bool {
        let in_progress = match has_served {
            true => &*self.assessment.rollout.in_progress,
            false => &[],
        };
        plane.is_complete()
            && self
                .members(role)
                .all(|member| member.is_ready() || in_progress.contains(&member.machine))
    }

    /// The last revision that all nodes ran. First recorded when the cluster becomes ready.
    fn revision(&self, ready: &ConditionState) -> Option<Revision> {
        let before = last_status(self.observed).revision;
        let members = &self.assessment.members;
        let all_are_current = !members.is_empty() && members.iter().all(MachineState::is_current);
        match &self.assessment.desired_state {
            Some(desired_state) if all_are_current && (before.is_some() || ready.is_true()) => {
                Some(desired_state.revision())
            }
            _ => before,
        }
    }

    /// All fields of the status except phase, revision and conditions.
    fn counts(&self) -> KubernetesClusterStatus {
        let selection = &self.assessment.selection;
        let names =
            |plane: &PlaneSelection| plane.members.iter().map(ToString::to_string).collect();
        let control_plane = self.plane(Role::ControlPlane, &selection.control_plane);
        let data_plane = self.plane(Role::Worker, &selection.workers);
        let is_published = matches!(self.observed.kubeconfig, KubeconfigState::Published(_));
        KubernetesClusterStatus {
            control_plane_ready: Some(format!("{}/{}", control_plane.ready, control_plane.total)),
            data_plane_ready: Some(format!("{}/{}", data_plane.ready, data_plane.total)),
            control_plane: Some(control_plane),
            data_plane: Some(data_plane),
            kubeconfig_secret: is_published.then(|| naming::kubeconfig(&self.observed.name())),
            applied_machines: applied_machines(self.observed),
            selected_control_plane_machines: names(&selection.control_plane),
            selected_data_plane_machines: names(&selection.workers),
            drifted_machines: self.drifted().map(ToString::to_string).collect(),
            rollout: self.rollout(),
            blockers: self
                .assessment
                .rollout
                .blocked
                .iter()
                .map(Blocked::status)
                .collect(),
            distribution: self.distribution(),
            api_servers: self.api_servers(),
            etcd: self.etcd(),
            ..KubernetesClusterStatus::default()
        }
    }

    fn plane(&self, role: Role, plane: &PlaneSelection) -> PlaneStatus {
        let is_down = role == Role::ControlPlane && self.quorum_lost().is_some();
        let ready: Vec<String> = self
            .members(role)
            .filter(|member| self.counts_as_ready(member) && !is_down)
            .map(|member| member.machine.to_string())
            .collect();
        PlaneStatus {
            ready: count(ready.iter()),
            total: i32::try_from(plane.desired_count).unwrap_or(i32::MAX),
            updated: count(self.members(role).filter(|member| member.is_up_to_date())),
            ready_machines: ready,
        }
    }
}

fn count(items: impl Iterator) -> i32 {
    i32::try_from(items.count()).unwrap_or(i32::MAX)
}
