//! Detects other operators that hold a Lease of the same name in another namespace.
//!
//! Leader election only coordinates processes that use the same Lease. Two operators that are
//! installed in different namespaces both become leader, and both modify the same objects.

use std::collections::BTreeMap;
use std::time::Duration;

use k8s_openapi::api::coordination::v1::Lease;
use kube::ResourceExt;
use kube::api::{Api, ListParams};
use tokio::time::sleep;
use tracing::{debug, info};

use crate::context::Context;
use crate::events::{Event, EventKind};

/// Interval between checks. An active leader renews its Lease within this time.
const INTERVAL: Duration = Duration::from_secs(60);

/// Interval between the first two checks.
const FIRST_INTERVAL: Duration = Duration::from_secs(15);

/// The Leases seen in the last check, by namespace.
#[derive(Debug, Default)]
struct ObservedLeases(BTreeMap<String, ObservedLease>);

#[derive(Clone, Debug, PartialEq, Eq)]
struct ObservedLease {
    holder: String,
    version: Option<String>,
    is_reported: bool,
}

/// Checks for other leaders until shutdown. `name` is the name of the operator's Lease. Each other leader
/// is reported once, in the log and in an Event on this process's own Lease. Only the holders of the Leases for which
/// `is_rival` is true count.
pub async fn watch(context: Context, name: &str, is_rival: fn(&Lease) -> bool) {
    let Context {
        client,
        events,
        namespace,
        shutdown,
        ..
    } = context;
    let all: Api<Lease> = Api::all(client);
    let same_name = ListParams::default().fields(&format!("metadata.name={name}"));
    let mut observed = ObservedLeases::default();
    let mut interval = FIRST_INTERVAL;
    loop {
        match all.list(&same_name).await {
            Ok(mut leases) => {
                leases.items.retain(is_rival);
                let is_own = |it: &&Lease| it.metadata.namespace.as_ref() == Some(&namespace);
                if let Some(own) = leases.iter().find(is_own) {
                    for (other, holder) in observed.observe(&namespace, &leases.items) {
                        events
                            .publish(own, another_operator_event(&other, &holder))
                            .await;
                    }
                }
            }
            Err(kube::Error::Api(status)) if status.code == 403 => {
                info!(
                    "cannot check for operators in other namespaces: listing leases is forbidden; \
                     deploy/rbac.yaml grants the permission"
                );
                return;
            }
            Err(error) => debug!(%error, "cannot check for other operators"),
        }
        tokio::select! {
            () = sleep(interval) => interval = INTERVAL,
            () = shutdown.cancelled() => return,
        }
    }
}

fn another_operator_event(namespace: &str, holder: &str) -> Event {
    Event {
        kind: EventKind::Warning,
        reason: "AnotherOperator",
        action: "Lead",
        note: format!(
            "another operator, {holder}, is active in namespace {namespace}: both modify the same \
             machines, and each pins its own host keys; stop one of them"
        ),
    }
}

impl ObservedLeases {
    /// Records `leases`. Returns the namespace and identity of each leader that has renewed its
    /// Lease since the last check and has not been reported yet.
    fn observe(&mut self, own_namespace: &str, leases: &[Lease]) -> Vec<(String, String)> {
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
            let was_reported = before.is_some_and(|it| it.is_reported);
            let is_renewed = before.is_some_and(|it| it.version != version);
            if is_renewed && !was_reported {
                new.push((namespace.clone(), holder.clone()));
            }
            let entry = ObservedLease {
                holder,
                version,
                is_reported: was_reported || is_renewed,
            };
            seen.insert(namespace, entry);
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
    fn an_active_leader_in_another_namespace_is_reported_once() {
        let mut observed = ObservedLeases::default();
        let mut observe = |leases: &[Lease]| observed.observe("here", leases);
        let own = |version| lease("here", "me", version);
        assert_eq!(observe(&[own(1), lease("there", "she", 1)]), []);
        assert_eq!(
            observe(&[own(2), lease("there", "she", 1)]),
            [],
            "the Lease was not renewed"
        );
        let reported = [("there".to_owned(), "she".to_owned())];
        assert_eq!(observe(&[own(3), lease("there", "she", 2)]), reported);
        assert_eq!(observe(&[own(4), lease("there", "she", 3)]), []);
        assert_eq!(
            observe(&[lease("there", "", 4)]),
            [],
            "the Lease has no holder"
        );
        assert_eq!(observe(&[lease("there", "he", 5)]), []);
        assert_eq!(observe(&[lease("there", "he", 6)]).len(), 1);
    }
}
