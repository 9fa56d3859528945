//! Runs each probe in its own task.
//!
//! The kube controller runtime polls all unfinished reconciles whenever one of them makes progress.
//! With thousands of machines waiting for a probe slot, that polling would dominate CPU usage. A
//! reconcile therefore only starts a probe, and the Machine is requeued when the probe finishes.

use std::any::Any;
use std::collections::HashMap;
use std::panic::AssertUnwindSafe;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use futures::channel::mpsc;
use futures::{FutureExt, Stream};
use kube::Resource;
use kube::runtime::reflector::ObjectRef;
use tokio_util::sync::CancellationToken;

use super::controller::Guarded;

/// The probe tasks of this process, by Machine UID. `E` is a probe's error type.
pub(super) struct ProbeTasks<E> {
    probes: Mutex<HashMap<String, Probe<E>>>,
    completions: mpsc::UnboundedSender<ObjectRef<Guarded>>,
    stop: CancellationToken,
}

/// The state of a probe task. A failure is kept until it is read.
enum Probe<E> {
    Running,
    Failed(E),
    Panicked(Box<dyn Any + Send>),
}

/// The probe state of a machine, as seen by a reconcile.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum State<E> {
    /// No probe is running.
    Idle,
    /// A probe is running. The Machine is requeued when it finishes.
    Running,
    /// A probe failed. Each failure is returned only once.
    Failed(E),
}

impl<E: Send + 'static> ProbeTasks<E> {
    /// Creates an empty set of tasks and a stream of the Machines whose probes have finished.
    /// Canceling `stop` aborts all probes.
    pub(super) fn new(stop: CancellationToken) -> (Self, impl Stream<Item = ObjectRef<Guarded>>) {
        let (completions, machines) = mpsc::unbounded();
        let probe_tasks = Self {
            probes: Mutex::default(),
            completions,
            stop,
        };
        (probe_tasks, machines)
    }

    /// Returns the state of a machine's probe.
    ///
    /// # Panics
    /// Resumes the panic if the probe panicked.
    pub(super) fn state(&self, machine: &Guarded) -> State<E> {
        let mut probes = self.lock();
        let key = key(machine);
        match probes.remove(&key) {
            None => State::Idle,
            Some(Probe::Failed(error)) => State::Failed(error),
            Some(Probe::Running) => {
                probes.insert(key, Probe::Running);
                State::Running
            }
            Some(Probe::Panicked(panic)) => {
                drop(probes);
                std::panic::resume_unwind(panic)
            }
        }
    }

    /// Starts a probe. The machine must not have one running.
    pub(super) fn start(
        self: &Arc<Self>,
        machine: &Guarded,
        probe: impl Future<Output = Result<(), E>> + Send + 'static,
    ) {
        let (key, reference) = (key(machine), ObjectRef::from_obj(machine));
        self.lock().insert(key.clone(), Probe::Running);
        let probe_tasks = Arc::clone(self);
        tokio::spawn(async move {
            let probe = AssertUnwindSafe(probe).catch_unwind();
            let outcome = tokio::select! {
                outcome = probe => outcome,
                () = probe_tasks.stop.cancelled() => return,
            };
            probe_tasks.record_outcome(&key, outcome);
            // Sending fails only if the controller has stopped.
            let _ = probe_tasks.completions.unbounded_send(reference);
        });
    }

    fn record_outcome(&self, key: &str, outcome: Result<Result<(), E>, Box<dyn Any + Send>>) {
        let mut probes = self.lock();
        // Discard the result if the Machine was deleted in the meantime.
        let Some(probe) = probes.get_mut(key) else {
            return;
        };
        match outcome {
            Ok(Ok(())) => {
                probes.remove(key);
            }
            Ok(Err(error)) => *probe = Probe::Failed(error),
            Err(panic) => *probe = Probe::Panicked(panic),
        }
    }

    /// Drops the state of a deleted Machine. A running probe continues, but its result is
    /// discarded.
    pub(super) fn forget(&self, machine: &Guarded) {
        self.lock().remove(&key(machine));
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<String, Probe<E>>> {
        self.probes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn key(machine: &Guarded) -> String {
    machine.meta().uid.clone().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use futures::StreamExt;
    use kube::core::DeserializeGuard;
    use nico_api::Machine;
    use serde_json::json;
    use tokio::sync::oneshot;

    use super::*;

    fn machine(uid: &str) -> Guarded {
        let machine: Machine = serde_json::from_value(json!({
            "metadata": {"name": uid, "namespace": "default", "uid": uid},
            "spec": {"hostname": uid, "ipAddress": "192.0.2.1"},
        }))
        .expect("a Machine");
        DeserializeGuard(Ok(machine))
    }

    fn probes() -> (
        Arc<ProbeTasks<&'static str>>,
        impl Stream<Item = ObjectRef<Guarded>>,
    ) {
        let (probe_tasks, completions) = ProbeTasks::new(CancellationToken::new());
        (Arc::new(probe_tasks), completions)
    }

    #[tokio::test]
    async fn a_machine_is_requeued_when_its_probe_finishes() {
        let (probe_tasks, mut completions) = probes();
        let machine = machine("one");
        assert_eq!(probe_tasks.state(&machine), State::Idle);
        let (finish, finished) = oneshot::channel::<()>();
        probe_tasks.start(&machine, async move {
            finished.await.map_err(|_| "the sender was dropped")
        });
        assert_eq!(probe_tasks.state(&machine), State::Running);
        finish.send(()).expect("the probe waits");
        assert_eq!(completions.next().await.expect("the end").name, "one");
        assert_eq!(probe_tasks.state(&machine), State::Idle);
    }

    #[tokio::test]
    async fn a_failure_is_returned_once() {
        let (probe_tasks, mut completions) = probes();
        let machine = machine("one");
        probe_tasks.start(&machine, async { Err("no answer") });
        completions.next().await.expect("the end");
        assert_eq!(probe_tasks.state(&machine), State::Failed("no answer"));
        assert_eq!(probe_tasks.state(&machine), State::Idle);
    }

    #[tokio::test]
    #[should_panic(expected = "a bug in a probe")]
    async fn a_panic_is_propagated() {
        let (probe_tasks, mut completions) = probes();
        let machine = machine("one");
        probe_tasks.start(&machine, async { panic!("a bug in a probe") });
        completions.next().await.expect("the end");
        probe_tasks.state(&machine);
    }

    #[tokio::test]
    async fn the_result_for_a_deleted_machine_is_discarded() {
        let (probe_tasks, mut completions) = probes();
        let machine = machine("one");
        let (finish, finished) = oneshot::channel::<()>();
        probe_tasks.start(
            &machine,
            async move { finished.await.map_err(|_| "canceled") },
        );
        probe_tasks.forget(&machine);
        drop(finish);
        completions.next().await.expect("the end");
        assert_eq!(probe_tasks.state(&machine), State::Idle);
    }

    #[tokio::test]
    async fn probes_are_canceled_with_the_controller() {
        let stop = CancellationToken::new();
        let (probe_tasks, _ended) = ProbeTasks::<&str>::new(stop.clone());
        let probe_tasks = Arc::new(probe_tasks);
        let (finish, finished) = oneshot::channel::<()>();
        probe_tasks.start(&machine("one"), async move {
            finished.await.map_err(|_| "canceled")
        });
        stop.cancel();
        let mut finish = finish;
        finish.closed().await;
    }
}
