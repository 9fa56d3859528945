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
pub(super) struct UnderWay<E> {
    probes: Mutex<HashMap<String, Probe<E>>>,
    ended: mpsc::UnboundedSender<ObjectRef<Guarded>>,
    stop: CancellationToken,
}

/// The state of a probe task. A failure is kept until it is read.
enum Probe<E> {
    Runs,
    Failed(E),
    Panicked(Box<dyn Any + Send>),
}

/// The probe state of a machine, as seen by a reconcile.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum State<E> {
    /// No probe is running.
    Idle,
    /// A probe is running. The Machine is requeued when it finishes.
    Runs,
    /// A probe failed. Each failure is returned only once.
    Failed(E),
}

impl<E: Send + 'static> UnderWay<E> {
    /// Creates an empty set of tasks and a stream of the Machines whose probes have finished.
    /// Canceling `stop` aborts all probes.
    pub(super) fn new(stop: CancellationToken) -> (Self, impl Stream<Item = ObjectRef<Guarded>>) {
        let (ended, machines) = mpsc::unbounded();
        let under_way = Self {
            probes: Mutex::default(),
            ended,
            stop,
        };
        (under_way, machines)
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
            Some(Probe::Runs) => {
                probes.insert(key, Probe::Runs);
                State::Runs
            }
            Some(Probe::Panicked(panic)) => {
                drop(probes);
                std::panic::resume_unwind(panic)
            }
        }
    }

    /// Starts a probe. The machine must not have one running.
    pub(super) fn begin(
        self: &Arc<Self>,
        machine: &Guarded,
        probe: impl Future<Output = Result<(), E>> + Send + 'static,
    ) {
        let (key, reference) = (key(machine), ObjectRef::from_obj(machine));
        self.lock().insert(key.clone(), Probe::Runs);
        let under_way = Arc::clone(self);
        tokio::spawn(async move {
            let probe = AssertUnwindSafe(probe).catch_unwind();
            let outcome = tokio::select! {
                outcome = probe => outcome,
                () = under_way.stop.cancelled() => return,
            };
            under_way.note(&key, outcome);
            // Sending fails only if the controller has stopped.
            let _ = under_way.ended.unbounded_send(reference);
        });
    }

    fn note(&self, key: &str, outcome: Result<Result<(), E>, Box<dyn Any + Send>>) {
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
        Arc<UnderWay<&'static str>>,
        impl Stream<Item = ObjectRef<Guarded>>,
    ) {
        let (under_way, ended) = UnderWay::new(CancellationToken::new());
        (Arc::new(under_way), ended)
    }

    #[tokio::test]
    async fn a_machine_is_requeued_when_its_probe_finishes() {
        let (under_way, mut ended) = probes();
        let machine = machine("one");
        assert_eq!(under_way.state(&machine), State::Idle);
        let (finish, finished) = oneshot::channel::<()>();
        under_way.begin(&machine, async move {
            finished.await.map_err(|_| "the sender was dropped")
        });
        assert_eq!(under_way.state(&machine), State::Runs);
        finish.send(()).expect("the probe waits");
        assert_eq!(ended.next().await.expect("the end").name, "one");
        assert_eq!(under_way.state(&machine), State::Idle);
    }

    #[tokio::test]
    async fn a_failure_is_returned_once() {
        let (under_way, mut ended) = probes();
        let machine = machine("one");
        under_way.begin(&machine, async { Err("no answer") });
        ended.next().await.expect("the end");
        assert_eq!(under_way.state(&machine), State::Failed("no answer"));
        assert_eq!(under_way.state(&machine), State::Idle);
    }

    #[tokio::test]
    #[should_panic(expected = "a bug in a probe")]
    async fn a_panic_is_propagated() {
        let (under_way, mut ended) = probes();
        let machine = machine("one");
        under_way.begin(&machine, async { panic!("a bug in a probe") });
        ended.next().await.expect("the end");
        under_way.state(&machine);
    }

    #[tokio::test]
    async fn the_result_for_a_deleted_machine_is_discarded() {
        let (under_way, mut ended) = probes();
        let machine = machine("one");
        let (finish, finished) = oneshot::channel::<()>();
        under_way.begin(
            &machine,
            async move { finished.await.map_err(|_| "gave up") },
        );
        under_way.forget(&machine);
        drop(finish);
        ended.next().await.expect("the end");
        assert_eq!(under_way.state(&machine), State::Idle);
    }

    #[tokio::test]
    async fn probes_are_canceled_with_the_controller() {
        let stop = CancellationToken::new();
        let (under_way, _ended) = UnderWay::<&str>::new(stop.clone());
        let under_way = Arc::new(under_way);
        let (finish, finished) = oneshot::channel::<()>();
        under_way.begin(&machine("one"), async move {
            finished.await.map_err(|_| "gave up")
        });
        stop.cancel();
        let mut finish = finish;
        finish.closed().await;
    }
}
