//! The condition `Ready` and the phase, which summarize the other conditions.

use kube::ResourceExt;
use nico_api::condition::ConditionStatus;
use nico_api::kubernetes_cluster::{Phase, conditions as kind};
use nico_api::reason::ClusterReason as Reason;
use nico_distribution::Distribution;

use super::{ConditionState, Report};
use crate::naming;
use crate::observed::{OwnedSecret, Source};
use crate::plan::desired::configuration::JOIN_TOKEN;
use crate::plan::desired::selection::PlaneSelection;
use crate::plan::desired::{identity, takeover};
use crate::plan::known::etcd::Membership;
use crate::plan::known::history::last_status;
use crate::plan::known::listing::list;
use crate::plan::known::readiness::{ConfigurationState, MachineState};
use crate::plan::steps::rollout::State;
use crate::role::Role;

impl Report<'_> {
    pub(super) fn ready(
        &self,
        selected: &ConditionState,
        source: &ConditionState,
        rolling_out: &ConditionState,
        planes: [&ConditionState; 2],
        kubeconfig: &ConditionState,
    ) -> ConditionState {
        if let Some(message) = self.observed.other_server() {
            return ConditionState::new(false, Reason::ManagedByAnotherServer, message);
        }
        if let Some(restore) = &self.observed.restore {
            let step = restore.status.as_ref().and_then(|it| it.message.as_deref());
            let message = format!(
                "EtcdRestore {}: {}",
                restore.name_any(),
                step.unwrap_or_default()
            );
            return ConditionState::new(false, Reason::Restoring, message);
        }
        if let Some(other) = identity::other(self.observed) {
            return ConditionState::new(false, Reason::DataLost, other.to_string());
        }
        if let OwnedSecret::Unusable(problem) = &self.observed.join_token {
            return ConditionState::new(false, problem.reason, &*problem.message);
        }
        if let Some((reason, message)) =
            takeover::blocker(self.inventory, &self.assessment.selection, self.now)
        {
            return ConditionState::new(false, reason, message);
        }
        if let Some(why) = self.lost_join_token() {
            return ConditionState::new(false, Reason::SecretNotFound, why);
        }
        if let Some(lost) = self.quorum_lost() {
            return lost;
        }
        if let Some(refusal) = self.inventory.etcd.as_ref().and_then(Membership::refusal) {
            return ConditionState::new(false, Reason::EtcdReadOnly, refusal);
        }
        if let Some((reason, message)) = &self.assessment.adoption.waits_for {
            return ConditionState::new(false, *reason, &**message);
        }
        let pending = Vec::from_iter(
            self.assessment
                .pending_removals
                .iter()
                .map(|it| &it.machine),
        );
        if !pending.is_empty() {
            let command = self.observed.cluster.command("approve");
            let message = format!("the removal of {} waits for {command}", list(&pending));
            return ConditionState::new(false, Reason::RemovalNotApproved, message);
        }
        let has_started = self.observed.has_started();
        if has_started && self.is_changing() && !self.may_change_nothing() {
            return ConditionState::new(false, rolling_out.reason, &*rolling_out.message);
        }
        let status = self.observed.cluster.status.iter();
        let mut failing = status.flat_map(|it| &it.failing_request);
        if let Some(failing) = failing.find(|it| !it.cordoned.is_empty()) {
            let message = format!("cannot {}: {}", failing.request, failing.cause);
            return ConditionState::new(false, Reason::RequestFailing, message);
        }
        if !self.assessment.pending_taints.is_empty() {
            let message = format!(
                "NoExecute taints would empty most Nodes, and wait for {}",
                self.observed.cluster.command("approve")
            );
            return ConditionState::new(false, Reason::TaintNotApproved, message);
        }
        let before_start = [selected, source].into_iter().filter(|_| !has_started);
        let mut failing: Vec<&ConditionState> = before_start
            // No Node is seen without a kubeconfig, so that is the cause.
            .chain(planes.into_iter().filter(|it| {
                it.reason != Reason::WaitingForNodes || !planes[0].is_true() || kubeconfig.is_true()
            }))
            .chain([kubeconfig])
            .filter(|state| !state.is_true())
            .collect();
        // A False condition is more informative than an Unknown one.
        failing.sort_by_key(|state| state.status == ConditionStatus::Unknown);
        match failing.first() {
            Some(state) => ConditionState::new(state.status, state.reason, &*state.message),
            None if let Some(state) = self.without_pods() => state,
            None if let Some(commit) = self.awaited_commit() => ConditionState::new(
                false,
                Reason::Staging,
                format!("evaluating commit {commit:.7}"),
            ),
            None => {
                let count = self.assessment.members.len();
                let message = format!("{count} machines are ready");
                let all_ready = ConditionState::new(true, Reason::AllReady, message);
                self.unless_uncertain(kind::READY, all_ready)
            }
        }
    }

    /// The commit that is being evaluated, in a cluster whose users may wait for `Ready` to see it deployed.
    fn awaited_commit(&self) -> Option<&String> {
        let spec = &self.observed.cluster.spec;
        let commit = self.assessment.source.as_ref()?.pending_commit.as_ref();
        commit
            .filter(|_| spec.ignored_paths.is_empty() && spec.rollout().harmless_changes.is_none())
    }

    /// Whether a Ready cluster has only got a new commit, and no system is known to differ.
    fn may_change_nothing(&self) -> bool {
        let (cluster, last, rollout) = (
            &self.observed.cluster,
            last_status(self.observed),
            &self.assessment.rollout,
        );
        let was_ready =
            nico_api::condition::find(&last.conditions, kind::READY).is_some_and(|it| {
                it.status == "True" && it.observed_generation == cluster.metadata.generation
            });
        let desired = self
            .assessment
            .desired_state
            .as_ref()
            .map(|it| it.revision().configuration_hash);
        let may_be_unchanged = |it: &MachineState| {
            !it.has_drifted
                && (it.is_unchanged() || !matches!(it.configuration, ConfigurationState::Staged(_)))
        };
        was_ready
            && cluster.spec.rollout().harmless_changes.is_some()
            && desired == last.revision.map(|it| it.configuration_hash)
            && matches!(rollout.state, State::Staging | State::Changing)
            && rollout.in_progress.is_empty()
            && self.assessment.members.iter().all(may_be_unchanged)
    }

    /// The message for a join token that was deleted along with its copies, but is still in use.
    fn lost_join_token(&self) -> Option<String> {
        let secret = naming::join_token(&self.observed.name());
        let is_lost = self.observed.join_token == OwnedSecret::Missing
            && !self.observed.cluster.spec.adopted
            && takeover::recover_token(self.observed).is_none()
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

    pub(super) fn phase(&self, ready: &ConditionState, source: &ConditionState) -> Phase {
        let needs_change = match &self.observed.source {
            Source::Unresolved(problem) => problem.needs_change && !source.is_true(),
            Source::Resolved { .. } => false,
        };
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
        } else if needs_change
            || self.has_failed()
            || self.quorum_lost().is_some()
            || matches!(ready.reason, Reason::EtcdReadOnly | Reason::DataLost)
        {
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
}
