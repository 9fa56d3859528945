//! Keeps the power state of each Machine current, and knows all outlets.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::StreamExt;
use kube::core::DeserializeGuard;
use kube::runtime::WatchStreamExt;
use kube::runtime::watcher::{Event, watcher};
use kube::{Api, ResourceExt};
use nico_api::Machine;
use nico_api::labels::RECONCILE_AT;
use nico_runtime::paging::small_pages;
use tokio_util::task::AbortOnDropHandle;

use crate::control::{PowerControl, key};
use crate::error::Error;
use crate::identity::outlet;

const INTERVAL: Duration = Duration::from_secs(30);

/// A BMC locks an account after a few failed logins.
const AFTER_REJECTION: Duration = Duration::from_mins(10);

impl PowerControl {
    /// Runs until the context is shut down.
    pub async fn monitor(&self) {
        let api: Api<DeserializeGuard<Machine>> = Api::all(self.context.client.clone());
        let mut events = watcher(api, small_pages())
            .default_backoff()
            .take_until(self.context.shutdown.cancelled())
            .boxed();
        let (mut tasks, mut outlets, mut is_listed) = (BTreeMap::new(), BTreeMap::new(), false);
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
                    );
                    if tasks
                        .get(&key(&machine))
                        .is_some_and(|(it, _)| *it == version)
                    {
                        continue;
                    }
                    outlets.insert(key(&machine), outlet(&machine).unwrap_or_default());
                    let task = Box::pin(
                        self.clone()
                            .follow(self.machines(&machine), machine.name_any()),
                    );
                    tasks.insert(
                        key(&machine),
                        (version, AbortOnDropHandle::new(tokio::spawn(task))),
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

    async fn follow(self, machines: Api<Machine>, name: String) {
        loop {
            let wait = async {
                let machine = machines.get(&name).await?;
                let reading = self.read(&machine).await;
                self.record(&machine, &reading, false).await?;
                kube::Result::<_>::Ok(if matches!(reading, Err(Error::Rejected)) {
                    AFTER_REJECTION
                } else {
                    INTERVAL
                })
            };
            tokio::time::sleep(wait.await.unwrap_or(INTERVAL / 6)).await;
        }
    }
}

/// A status that is left over has to be removed.
fn is_followed(machine: &Machine) -> bool {
    machine.spec.power.is_some() || machine.status.iter().any(|it| it.power.is_some())
}
