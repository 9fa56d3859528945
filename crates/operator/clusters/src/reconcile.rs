//! One reconcile of one cluster: observe, plan, execute, and update the status.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::kubernetes_cluster::{KubernetesClusterStatus, conditions as kind};
use nico_api::{condition, labels};
use nico_clock as clock;
use nico_cluster_plan::action::Action;
use nico_cluster_plan::observed::{KubeconfigState, Observed, Workload};
use nico_cluster_plan::plan;
use nico_cluster_plan::plan::inventory::Inventory;
use nico_cluster_plan::plan::queries::Subject;
use nico_cluster_plan::plan::{Intervals, Plan};
use nico_cluster_plan::role::Role;
use nico_runtime::category::{Categorized, Category};
use nico_runtime::causes::chain;
use nico_runtime::context::Context;
use nico_runtime::status;
use nico_terminal::text::{abridge, printable};

use crate::causes;
use crate::execute::{ExecuteError, Executor};
use crate::failing_request::{self, Failed, cause_of};
use crate::metrics::Metrics;
use crate::observe::{ObserveError, Observer};
use crate::transitions;

/// Reconciles clusters.
pub(crate) struct Reconciler {
    /// The client, Event publisher and shutdown signal.
    pub context: Context,
    /// Reads the current state.
    pub observer: Observer,
    /// Requeue intervals.
    pub intervals: Intervals,
    /// The controller's metrics.
    pub metrics: Metrics,
}

/// The error returned by a failed reconcile.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    /// The current state could not be read.
    #[error(transparent)]
    Observe(#[from] ObserveError),
    /// An action failed.
    #[error(transparent)]
    Execute(#[from] ExecuteError),
    /// The status could not be written.
    #[error("cannot write the status")]
    Status(#[source] kube::Error),
    /// The controller is shutting down.
    #[error("the controller is shutting down")]
    Stopping,
}

impl Categorized for Error {
    fn category(&self) -> Category {
        match self {
            Self::Observe(error) => error.category(),
            Self::Execute(error) => error.category(),
            Self::Status(error) => error.category(),
            Self::Stopping => Category::Transient,
        }
    }
}

impl Reconciler {
    /// Reconciles a cluster once. Returns the requeue delay, or `None` if the cluster no longer
    /// exists.
    pub(crate) async fn reconcile(
        &self,
        namespace: &str,
        name: &str,
    ) -> Result<Option<Duration>, Error> {
        let started = clock::instant();
        let Some((observed, mut plan, now)) = self.plan(namespace, name, started).await? else {
            self.metrics.forget(namespace, name);
            return Ok(None);
        };
        let (mut refused, mut last_tried) = (BTreeMap::new(), 0);
        let executed = (self.execute(&observed, &plan, &mut refused, &mut last_tried)).await;
        let failed = match &executed {
            Err(ExecuteError::Write { source, .. }) => Some(Failed {
                actions: &plan.actions[last_tried..],
                cause: cause_of(source),
            }),
            _ => None,
        };
        plan.status.failing_request = failing_request::of(&observed, failed.as_ref(), now);
        plan.status.refused_node_edits = refused;
        plan.status.failing_providers.clear();
        if executed.is_ok() && plan.actions.contains(&Action::RemoveFinalizer) {
            self.observer.workloads.forget(observed.uid());
            self.observer.inspections.forget(observed.uid());
            self.observer.examinations.forget(observed.uid());
            self.observer.evaluations.forget(observed.uid());
            self.metrics.forget(namespace, name);
            return Ok(None);
        }
        // The status describes the observed state, so it is written even if an action failed.
        self.write_status(&observed, &plan.status, now).await?;
        executed?;
        self.record_metrics(&observed, &plan, now);
        self.metrics
            .succeeded(namespace, name, clock::since(started));
        Ok(Some(plan.requeue_after))
    }

    /// Observes the cluster and computes a plan. If the plan activates a serving node, that node is examined
    /// first, and the plan is recomputed. If the plan changes a control plane node and is based on
    /// inspections that were cached before `started`, the hosts are inspected again and the plan is
    /// recomputed. For any other plan, such as a decision to wait, cached inspections are sufficient.
    /// Only the first plan uses the watches of the workload cluster.
    async fn plan(
        &self,
        namespace: &str,
        name: &str,
        mut started: Instant,
    ) -> Result<Option<(Observed, Plan, Timestamp)>, ObserveError> {
        let mut baselines = BTreeMap::new();
        let mut new_kubeconfig = None;
        let mut planned: Option<String> = None;
        loop {
            if let Some(uid) = &planned {
                self.observer.workloads.expire(uid).await;
            }
            let now = clock::now();
            let Some(mut observed) = self.observer.observe(namespace, name, now).await? else {
                return Ok(None);
            };
            planned = Some(observed.uid().to_owned());
            observed.examinations.extend(baselines.clone());
            // The periodic comparison is no longer due when the plan is recomputed.
            if let KubeconfigState::Published(published) = &mut observed.kubeconfig {
                new_kubeconfig = published.found.take().or(new_kubeconfig);
                published.found.clone_from(&new_kubeconfig);
            }
            let plan = plan::plan(&observed, &self.intervals, now);
            let unseen = plan
                .to_examine
                .iter()
                .filter(|it| !baselines.contains_key(*it));
            let inventory = Inventory::of(&observed);
            let subjects = Vec::from_iter(unseen.map(|it| Subject::of(&inventory, it)));
            if !subjects.is_empty() {
                let found = self.observer.examine(&observed, &subjects, true).await;
                if !found.is_empty() {
                    baselines.extend(found);
                    // The tests on a node take seconds, in which the cluster may have changed.
                    started = clock::instant();
                    continue;
                }
            }
            let is_stale = plan.changes_control_plane(&observed)
                && self.observer.inspections.expire(observed.uid(), started);
            let before = observed.cluster.status.clone().unwrap_or_default();
            // One node's Event depends on no other member, and a list for each would be quadratic.
            let has_events = transitions::between(&before, &plan.status)
                .iter()
                .any(|it| it.reason != transitions::NODE_READY);
            let only_waits = plan.actions.is_empty() && !has_events;
            if !is_stale
                && (only_waits
                    || self
                        .observer
                        .confirm(&observed.cluster, &plan.actions, has_events)
                        .await)
            {
                return Ok(Some((observed, plan, now)));
            }
        }
    }

    /// `refused` receives the error for each machine whose Node cannot be edited, and `last_tried` the index of the last action that
    /// was tried.
    async fn execute(
        &self,
        observed: &Observed,
        plan: &Plan,
        refused: &mut BTreeMap<String, String>,
        last_tried: &mut usize,
    ) -> Result<(), ExecuteError> {
        let namespace = observed.cluster.namespace().unwrap_or_default();
        let name = observed.name();
        let workload_cluster = match observed.workload {
            Workload::Reachable(_) => self.observer.workloads.client(observed.uid()).await,
            Workload::NotQueried | Workload::Unreachable { .. } => None,
        };
        if let Some(message) = self.other_server(observed, plan).await {
            return Err(ExecuteError::OtherServer(message));
        }
        let executor = Executor::new(&self.context.client, &observed.cluster, workload_cluster);
        for (index, action) in plan.actions.iter().enumerate() {
            *last_tried = index;
            tracing::debug!(namespace, cluster = name, ?action, "performing action");
            match executor.perform(action).await {
                // The other Pods are still evicted, and the next plan reports the refusal.
                Err(ExecuteError::EvictionRefused { uid, message }) => {
                    let workloads = &self.observer.workloads;
                    (workloads.record_eviction(observed.uid(), &uid, Some(message))).await;
                    continue;
                }
                Ok(()) if let Action::EvictPod { uid, .. } = action => {
                    let workloads = &self.observer.workloads;
                    workloads.record_eviction(observed.uid(), uid, None).await;
                    if let Some(event) = transitions::of_eviction(observed, uid) {
                        self.context.events.publish(&observed.cluster, event).await;
                    }
                }
                // A label that a policy refuses must not stop a rollout.
                Err(error) if let Action::EditNode { machine, .. } = action => {
                    let cause = abridge(printable(&chain(&error)), 300);
                    if error.category() != Category::Conflict {
                        refused.insert(machine.to_string(), cause.clone());
                    }
                    let event = transitions::warning("NodeEditFailed", cause);
                    self.context.events.publish(&observed.cluster, event).await;
                    continue;
                }
                result => result?,
            }
            self.metrics.done(&namespace, &name, action);
            if let Some(event) = transitions::of_action(action) {
                self.context.events.publish(&observed.cluster, event).await;
            }
        }
        Ok(())
    }

    /// Asks a control plane host before a Node is disrupted. That needs no SSH session, so nothing else would notice a
    /// takeover before the next probe.
    async fn other_server(&self, observed: &Observed, plan: &Plan) -> Option<String> {
        let mut actions = plan.actions.iter();
        actions.find(|it| matches!(it, Action::DrainNode { .. } | Action::DeleteNode { .. }))?;
        let (name, _) = observed.inspections.iter().find(|(_, it)| it.is_ok())?;
        let hosts = self.observer.hosts.as_ref()?;
        hosts.other_server(&observed.machines[name]).await
    }

    async fn write_status(
        &self,
        observed: &Observed,
        desired: &KubernetesClusterStatus,
        now: Timestamp,
    ) -> Result<(), Error> {
        let mut before = observed.cluster.status.clone().unwrap_or_default();
        // That field belongs to the notification controller.
        before.failing_providers.clear();
        if before == *desired {
            return Ok(());
        }
        if before.history.first().map(|it| (it.name(), it.result))
            != desired.history.first().map(|it| (it.name(), it.result))
            && let Err(error) =
                causes::store(&self.context.client, observed, &desired.history).await
        {
            tracing::warn!(
                cluster = observed.name(),
                error = chain(&error),
                "cannot store the cause of a failure"
            );
        }
        let written = status::write(
            &self.context.client,
            labels::CLUSTER_CONTROLLER,
            &observed.cluster,
            desired,
        )
        .await;
        match written {
            Ok(()) => {}
            Err(kube::Error::Api(status)) if status.code == 404 => return Ok(()),
            Err(error) => return Err(Error::Status(error)),
        }
        for event in transitions::between(&before, desired) {
            self.context.events.publish(&observed.cluster, event).await;
        }
        if let Some(result) = transitions::rollout_result(&before, desired, now) {
            let namespace = observed.cluster.namespace().unwrap_or_default();
            let name = observed.name();
            self.metrics.record_rollout(&namespace, &name, &result);
        }
        Ok(())
    }

    fn record_metrics(&self, observed: &Observed, plan: &Plan, now: Timestamp) {
        let namespace = observed.cluster.namespace().unwrap_or_default();
        let name = observed.name();
        for role in [Role::ControlPlane, Role::Worker] {
            self.metrics
                .selected(&namespace, &name, role, observed.claimed(role).count());
        }
        self.metrics
            .record_selection(&namespace, &name, &plan.status, now);
        let (has_failed, contents) = match &observed.kubeconfig {
            KubeconfigState::Missing(problem) => (problem.is_some(), None),
            KubeconfigState::Verified(kubeconfig) => (false, Some(kubeconfig.contents())),
            KubeconfigState::Published(published) => (
                published.problem.is_some(),
                published.contents.as_ref().ok(),
            ),
        };
        if has_failed {
            self.metrics.kubeconfig_failed(&namespace, &name);
        }
        let expiry = contents.and_then(|contents| Some(contents.validity()?.until));
        self.metrics
            .set_kubeconfig_expiry(&namespace, &name, expiry);
        let is_ready =
            |status: &KubernetesClusterStatus| condition::is_true(&status.conditions, kind::READY);
        // `status.revision` is first set when the cluster first becomes Ready.
        let is_first = observed
            .cluster
            .status
            .as_ref()
            .is_none_or(|status| status.revision.is_none());
        if let Some(created) = &observed.cluster.metadata.creation_timestamp
            && is_first
            && is_ready(&plan.status)
        {
            let seconds = now.duration_since(created.0).as_secs_f64();
            self.metrics.became_ready(seconds);
        }
    }
}
