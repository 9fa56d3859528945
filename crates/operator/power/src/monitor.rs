//! Runs a task for each Machine with power control, and knows all outlets.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::StreamExt;
use kube::core::DeserializeGuard;
use kube::runtime::WatchStreamExt;
use kube::runtime::watcher::Event;
use kube::{Api, ResourceExt};
use nico_api::Machine;
use nico_api::labels::RECONCILE_AT;
use nico_api::power_switch::Switch;
use nico_clock as clock;
use nico_runtime::paging::small_pages;
use tokio::sync::Notify;
use tokio_util::task::AbortOnDropHandle;

use crate::control::{PowerControl, key};
use crate::driver::WHILE_SWITCHING;

/// A plug is asked for its settings about every ten minutes, and when its Machine changes.
const ROUNDS_PER_SETTINGS: u64 = 20;

impl PowerControl {
    /// Runs until the context is shut down.
    pub async fn monitor(&self) {
        let mut events = self
            .context
            .watch::<DeserializeGuard<Machine>>(small_pages())
            .default_backoff()
            .take_until(self.context.shutdown.cancelled())
            .boxed();
        let (mut tasks, mut outlets, mut is_listed) = (
            BTreeMap::<_, (Option<_>, Arc<Notify>, _)>::new(),
            BTreeMap::new(),
            false,
        );
        while let Some(event) = events.next().await {
            match event {
                Ok(Event::Init) => (tasks, outlets, is_listed) = Default::default(),
                Ok(Event::InitDone) => is_listed = true,
                Ok(
                    Event::Apply(DeserializeGuard(Ok(machine)))
                    | Event::InitApply(DeserializeGuard(Ok(machine))),
                ) if is_followed(&machine) => {
                    let version = (
                        machine.metadata.generation,
                        machine.annotations().get(RECONCILE_AT).cloned(),
                        Switch::of(&machine).map(|it| it.operation),
                    );
                    let (known, wake, _) = tasks.entry(key(&machine)).or_insert_with(|| {
                        let wake = Arc::new(Notify::new());
                        let task = Box::pin(self.clone().follow(
                            self.machines(&machine),
                            machine.name_any(),
                            Arc::clone(&wake),
                        ));
                        (None, wake, AbortOnDropHandle::new(tokio::spawn(task)))
                    });
                    match known.replace(version.clone()) {
                        Some(before) if before == version => continue,
                        Some(_) => wake.notify_one(),
                        None => {}
                    }
                    outlets.insert(
                        key(&machine),
                        machine
                            .spec
                            .power
                            .as_ref()
                            .map_or_default(|it| it.addresses()),
                    );
                }
                Ok(Event::Apply(it) | Event::InitApply(it) | Event::Delete(it)) => {
                    tasks.remove(&key(&it));
                    outlets.remove(&key(&it));
                }
                Err(error) => tracing::debug!(%error, "cannot watch Machines"),
            }
            if is_listed {
                self.outlets.send_replace(Some(outlets.clone()));
            }
        }
    }

    async fn follow(self, machines: Api<Machine>, name: String, wake: Arc<Notify>) {
        let mut rounds = 0;
        loop {
            let reads_settings = rounds % ROUNDS_PER_SETTINGS == 0;
            let round =
                Box::pin(async { self.round(machines.get(&name).await?, reads_settings).await });
            let delay = self
                .context
                .fence
                .while_open(round)
                .await
                .and_then(Result::ok);
            tokio::select! {
                () = clock::sleep(delay.unwrap_or(WHILE_SWITCHING)) => rounds += 1,
                () = wake.notified() => rounds = 0,
            }
        }
    }
}

/// A status that is left over has to be removed, and a switch has to be finished.
fn is_followed(machine: &Machine) -> bool {
    machine.spec.power.is_some()
        || machine.status.iter().any(|it| it.power.is_some())
        || Switch::of(machine).is_some_and(|it| it.is_running())
}
