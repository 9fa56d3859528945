//! Watches MachineOperations and reconciles them.

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::StreamExt;
use kube::ResourceExt;
use kube::runtime::controller::Action;
use kube::runtime::watcher;
use nico_clock as clock;
use nico_power::PowerControl;
use nico_runtime::backoff::Backoff;
use nico_runtime::category::{Categorized, Category};
use nico_runtime::causes::chain;
use nico_runtime::context::Context;
use nico_runtime::shutdown::before_sync;
use nico_ssh::Access;

use super::Guarded;
use super::execute::execute;
use super::observe::{inspect_host, observe, sign_of_life};
use super::plan::{Plan, Step, halt, plan, plan_for_host, power};
use crate::host_lock::HostLocks;
use crate::metrics::ReconcileMetrics;

/// The value of the `kind` label in metrics.
const KIND: &str = "MachineOperation";

/// Delay before reconciling again after a write conflict.
const CONFLICT_DELAY: Duration = Duration::from_millis(200);

/// The dependencies of a reconcile.
struct Reconciler {
    power: PowerControl,
    context: Context,
    access: Access,
    locks: HostLocks,
    metrics: ReconcileMetrics,
}

/// Runs the controller until `context` shuts down or the watch stops. A command that is running at
/// shutdown continues on the host, and the next operator process resumes the operation.
pub(crate) async fn run(
    context: Context,
    access: Access,
    locks: HostLocks,
    metrics: ReconcileMetrics,
) {
    let shutdown = context.shutdown.clone();
    let installed = shutdown.run_until_cancelled(context.wait_for_kind::<Guarded>());
    if installed.await.is_none() {
        return;
    }
    let power = PowerControl::new(context.clone()).with_hosts(access.clone());
    let controller = context.controller::<Guarded>(watcher::Config::default());
    let reconciler = Arc::new(Reconciler {
        power: power.clone(),
        context,
        access,
        locks,
        metrics,
    });
    let store = controller.store();
    controller
        .reconcile_all_on(clock::advances())
        .graceful_shutdown_on(shutdown.clone().cancelled_owned())
        .run(reconcile, error_policy, reconciler)
        .take_until(before_sync(shutdown, store))
        .take_until(Box::pin(power.monitor()))
        .for_each(|result| async move {
            if let Err(error) = result {
                tracing::debug!(%error, "MachineOperation reconcile failed");
            }
        })
        .await;
}

async fn reconcile(
    object: Arc<Guarded>,
    reconciler: Arc<Reconciler>,
) -> Result<Action, kube::Error> {
    let (namespace, name) = (object.namespace().unwrap_or_default(), object.name_any());
    if let Err(invalid) = &object.0 {
        let error = &invalid.error;
        tracing::warn!(namespace, name, error, "cannot read a MachineOperation");
        reconciler.metrics.invalid(KIND, &namespace);
        return Ok(Action::await_change());
    }
    let started = Instant::now();
    let advance = reconciler.advance(&namespace, &name);
    let requeue = reconciler.context.shutdown.run_until_cancelled(advance);
    let requeue = requeue.await.transpose()?.flatten();
    reconciler.metrics.observe(KIND, started.elapsed());
    Ok(requeue.map_or_else(Action::await_change, Action::requeue))
}

impl Reconciler {
    /// Takes one step, and returns the delay before the next one.
    async fn advance(&self, namespace: &str, name: &str) -> Result<Option<Duration>, kube::Error> {
        // Hold the host's lock until the operation's status has been updated to `Running`. From then on,
        // that status tells other work that the host is busy.
        let Some((observed, _lock)) =
            observe(&self.context.client, &self.locks, namespace, name).await?
        else {
            return Ok(None);
        };
        let operation = &observed.operation;
        let (step, session) = match plan(&observed, clock::now()) {
            Plan::Step(step) => (step, None),
            Plan::ReadPower(machine) => {
                let reading = Box::pin(self.power.read(machine)).await;
                (
                    power::after_reading(operation, machine, reading, clock::now()),
                    None,
                )
            }
            Plan::AwaitPowerOff(machine) => {
                let sign = Box::pin(sign_of_life(&self.access, &self.power, machine)).await;
                (halt::step(operation, &sign, clock::now()), None)
            }
            Plan::Switch(machine, switch) => {
                self.power.begin(machine, &switch).await?;
                (Step::Wait(Duration::from_secs(1)), None)
            }
            Plan::InspectHost(machine) => {
                let (session, host) = match inspect_host(&self.access, machine).await {
                    Ok((session, host)) => (Some(session), Ok(host)),
                    Err(error) => (None, Err(error)),
                };
                let host = host.as_ref().map_err(String::as_str);
                let step = plan_for_host(operation, machine, host, clock::now());
                (step, session)
            }
        };
        let requeue = execute(
            &self.context,
            &self.access,
            &observed,
            step,
            session.as_ref(),
        )
        .await;
        if let Some(session) = session {
            session.close().await;
        }
        requeue
    }
}

#[expect(
    clippy::needless_pass_by_value,
    reason = "kube requires this signature"
)]
fn error_policy(object: Arc<Guarded>, error: &kube::Error, reconciler: Arc<Reconciler>) -> Action {
    let category = error.category();
    if category == Category::Conflict {
        return Action::requeue(CONFLICT_DELAY);
    }
    let (namespace, name) = (object.namespace().unwrap_or_default(), object.name_any());
    reconciler.metrics.failed(KIND, &namespace, category);
    let error = chain(error);
    tracing::warn!(namespace, name, error, "cannot reconcile an operation");
    Action::requeue(Backoff::RECONCILE.delay(1, rand::random()))
}
