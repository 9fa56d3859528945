//! Processes that lead by a Lease of the same name in another namespace.
//!
//! A Lease keeps apart only those that look at the same one. Two operators that were installed into two
//! namespaces both lead, and both change the same objects.

use std::collections::BTreeMap;
use std::time::Duration;

use k8s_openapi::api::coordination::v1::Lease;
use kube::ResourceExt;
use kube::api::{Api, ListParams};
use tokio::time::sleep;
use tracing::{debug, info};

use crate::context::Context;
use crate::events::{Event, EventKind};

/// Between two looks. Whoever leads has renewed its Lease meanwhile.
const INTERVAL: Duration = Duration::from_secs(60);

/// Between the first two looks.
const FIRST_INTERVAL: Duration = Duration::from_secs(15);

/// What was seen at the last look, by namespace.
#[derive(Debug, Default)]
struct Sightings(BTreeMap<String, Sighting>);

#[derive(Clone, Debug, PartialEq, Eq)]
struct Sighting {
    holder: String,
    version: Option<String>,
    is_told: bool,
}

/// Looks for them until shutdown, and tells of each once: in the log, and in an Event on the Lease `name` of this
/// process.
pub async fn watch(context: Context, name: &str) {
    let Context {
        client,
        events,
        namespace,
        shutdown,
    } = context;
    let all: Api<Lease> = Api::all(client);
    let same_name = ListParams::default().fields(&format!("metadata.name={name}"));
    let mut sightings = Sightings::default();
    let mut interval = FIRST_INTERVAL;
    loop {
        match all.list(&same_name).await {
            Ok(leases) => {
                let is_own = |it: &&Lease| it.metadata.namespace.as_ref() == Some(&namespace);
                if let Some(own) = leases.iter().find(is_own) {
                    for (other, holder) in sightings.look(&namespace, &leases.items) {
                        events.publish(own, another(&other, &holder)).await;
                    }
                }
            }
            Err(kube::Error::Api(status)) if status.code == 403 => {
                info!(
                    "whether another operator leads in another namespace is not known: this one may not list \
                     leases, which deploy/rbac.yaml allows"
                );
                return;
            }
            Err(error) => debug!(%error, "cannot look for other operators"),
        }
        tokio::select! {
            () = sleep(interval) => interval = INTERVAL,
            () = shutdown.cancelled() => return,
        }
    }
}

fn another(namespace: &str, holder: &str) -> Event {
    Event {
        kind: EventKind::Warning,
        reason: "AnotherOperator",
        action: "Lead",
        note: format!(
            "another operator, {holder}, leads in namespace {namespace}: both change the same machines, and each \
             trusts host keys of its own. End one of the two"
        ),
    }
}

impl Sightings {
    /// The leaders that were not told of yet, with their namespaces: those whose Lease was renewed since the
    /// last look.
    fn look(&mut self, own_namespace: &str, leases: &[Lease]) -> Vec<(String, String)> {
        let mut seen = BTreeMap::new();
        let mut new = vec![];
        for lease in leases {
            let namespace = lease.namespace().unwrap_or_default();
            let spec = lease.spec.as_ref();
            let holder = spec.and_then(|spec| spec.holder_identity.clone());
            let Some(holder) = holder.filter(|it| !it.is_empty() && namespace != own_namespace)
            else {
                continue;
            };
            let before = self.0.get(&namespace).filter(|it| it.holder == holder);
            let version = lease.resource_version();
            let was_told = before.is_some_and(|it| it.is_told);
            let is_renewed = before.is_some_and(|it| it.version != version);
            if is_renewed && !was_told {
                new.push((namespace.clone(), holder.clone()));
            }
            let sighting = Sighting {
                holder,
                version,
                is_told: was_told || is_renewed,
            };
            seen.insert(namespace, sighting);
        }
        self.0 = seen;
        new
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn lease(namespace: &str, holder: &str, version: u32) -> Lease {
        serde_json::from_value(json!({
            "metadata": {"name": "l", "namespace": namespace, "resourceVersion": version.to_string()},
            "spec": {"holderIdentity": holder},
        }))
        .unwrap()
    }

    #[test]
    fn a_leader_elsewhere_that_renews_its_lease_is_told_of_once() {
        let mut sightings = Sightings::default();
        let mut look = |leases: &[Lease]| sightings.look("here", leases);
        let own = |version| lease("here", "me", version);
        assert_eq!(look(&[own(1), lease("there", "she", 1)]), []);
        assert_eq!(look(&[own(2), lease("there", "she", 1)]), [], "it ended");
        let told = [("there".to_owned(), "she".to_owned())];
        assert_eq!(look(&[own(3), lease("there", "she", 2)]), told);
        assert_eq!(look(&[own(4), lease("there", "she", 3)]), []);
        assert_eq!(look(&[lease("there", "", 4)]), [], "nobody leads there");
        assert_eq!(look(&[lease("there", "he", 5)]), []);
        assert_eq!(look(&[lease("there", "he", 6)]).len(), 1);
    }
}
