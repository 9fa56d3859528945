//! Reads the Machines of a namespace.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kube::core::DeserializeGuard;
use kube::{Api, Resource, ResourceExt};
use nico_api::names::MachineName;
use nico_api::{KubernetesCluster, Machine};
use nico_cluster_plan::observed::claimant_uid;

use super::{ObserveError, Observer, reading};

impl Observer {
    /// Returns all Machines of the namespace. One that only the cache shows as `claimed` is read from the API server.
    pub(super) async fn machines(
        &self,
        namespace: &str,
        cluster: &KubernetesCluster,
        claimed: &[DeserializeGuard<Machine>],
    ) -> Result<
        (
            BTreeMap<MachineName, Arc<Machine>>,
            BTreeMap<String, String>,
        ),
        ObserveError,
    > {
        let api: Api<DeserializeGuard<Machine>> = Api::namespaced(self.client.clone(), namespace);
        let mut found = Machines::default();
        for guard in self.machines.state() {
            if guard.meta().namespace.as_deref() == Some(namespace) {
                found.insert(&guard);
            }
        }
        let fresh: BTreeSet<String> = claimed.iter().map(ResourceExt::name_any).collect();
        for guard in claimed {
            found.insert(guard);
        }
        let stale: Vec<MachineName> = found
            .readable
            .iter()
            .filter(|(_, machine)| claimant_uid(machine) == cluster.metadata.uid.as_deref())
            .filter(|(name, _)| !fresh.contains(name.as_str()))
            .map(|(name, _)| name.clone())
            .collect();
        for name in stale {
            let machine = api
                .get_opt(name.as_str())
                .await
                .map_err(reading(format!("Machine {namespace}/{name}")))?;
            found.readable.remove(&name);
            if let Some(guard) = machine {
                found.insert(&guard);
            }
        }
        Ok((found.readable, found.unreadable))
    }
}

#[derive(Default)]
struct Machines {
    readable: BTreeMap<MachineName, Arc<Machine>>,
    unreadable: BTreeMap<String, String>,
}

impl Machines {
    fn insert(&mut self, guard: &DeserializeGuard<Machine>) {
        let name = guard.name_any();
        match (&guard.0, name.parse::<MachineName>()) {
            (Ok(machine), Ok(name)) => {
                self.readable.insert(name, Arc::new(machine.clone()));
            }
            (Ok(_), Err(error)) => {
                self.unreadable.insert(name, error.to_string());
            }
            (Err(invalid), _) => {
                self.unreadable.insert(name, invalid.error.clone());
            }
        }
    }
}
