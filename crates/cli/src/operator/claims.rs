//! Keeps two operators from managing one namespace.
//!
//! An operator that is limited to namespaces claims each with a Lease, whose holder is the operator's own namespace. A
//! claim does not expire: the next operator would trust other host keys, so only a person hands a namespace over. An
//! operator for all namespaces leaves the claimed ones alone.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use k8s_openapi::api::coordination::v1::{Lease, LeaseSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use k8s_openapi::jiff::Timestamp;
use kube::api::{ListParams, ObjectMeta, PostParams};
use kube::{Api, Client, ResourceExt};
use nico_api::duration::has_elapsed;
use nico_api::operator::CLAIM;
use nico_clock as clock;
use nico_runtime::causes::chain;
use nico_runtime::namespaces::Namespaces;
use tokio::sync::watch;
use tracing::{debug, info, warn};

/// The interval at which every operator reads the claims.
const INTERVAL: Duration = Duration::from_secs(5);

/// The time after which a new claim takes effect. By then the previous operator has seen it, or has failed to renew its
/// own Lease and writes nothing.
const HANDOVER: Duration = Duration::from_secs(15);

/// The state of one of the namespaces to which an operator is limited.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Standing {
    Managed,
    /// The claim is this operator's, and the handover has not ended.
    JustClaimed,
    /// The operator in this namespace has the claim.
    ClaimedBy(String),
    /// The namespace does not exist, or the operator has no rights there.
    Refused(String),
}

fn standing(claim: &Lease, operator: &str, now: Timestamp) -> Standing {
    let spec = claim.spec.clone().unwrap_or_default();
    let holder = spec.holder_identity.unwrap_or_default();
    match spec.acquire_time {
        _ if holder != operator => Standing::ClaimedBy(holder),
        Some(since) if !has_elapsed(since.0, HANDOVER, now) => Standing::JustClaimed,
        _ => Standing::Managed,
    }
}

/// The claims of one operator, or those that it has to respect.
pub(super) struct Claims {
    client: Client,
    /// The operator's own namespace.
    operator: String,
    /// The namespaces that the operator is asked to manage.
    desired: Namespaces,
    standings: BTreeMap<String, Standing>,
}

impl Claims {
    pub(super) fn new(client: Client, operator: &str, desired: Namespaces) -> Self {
        Self {
            client,
            operator: operator.to_owned(),
            desired,
            standings: BTreeMap::new(),
        }
    }

    /// Keeps `managed` up to date. It is `None` until the claims are known, and while no namespace is left.
    pub(super) async fn follow(mut self, managed: watch::Sender<Option<Namespaces>>) {
        loop {
            let current = match self.desired.clone() {
                Namespaces::Only(names) => Ok(self.claim_all(&names).await),
                Namespaces::AllExcept(_) => self.unclaimed().await.map(Some),
            };
            match current {
                Ok(current) if current != *managed.borrow() => {
                    announce(current.as_ref());
                    managed.send_replace(current);
                }
                Ok(_) => {}
                Err(error) => debug!(%error, "cannot read the claims of other operators"),
            }
            clock::sleep(INTERVAL).await;
        }
    }

    async fn unclaimed(&self) -> kube::Result<Namespaces> {
        let by_name = ListParams::default().fields(&format!("metadata.name={CLAIM}"));
        let claims = Api::<Lease>::all(self.client.clone())
            .list(&by_name)
            .await?;
        Ok(Namespaces::AllExcept(
            claims.iter().filter_map(ResourceExt::namespace).collect(),
        ))
    }

    async fn claim_all(&mut self, names: &BTreeSet<String>) -> Option<Namespaces> {
        for namespace in names {
            let standing = match self.claim(namespace).await {
                Ok(claim) => standing(&claim, &self.operator, clock::now()),
                Err(kube::Error::Api(status)) if matches!(status.code, 403 | 404) => {
                    Standing::Refused(status.message)
                }
                // An outage changes nothing, and the fence stops the writes meanwhile.
                Err(error) => {
                    debug!(error = chain(&error), namespace, "cannot read the claim");
                    continue;
                }
            };
            if self.standings.get(namespace) != Some(&standing) {
                report(namespace, &standing);
                self.standings.insert(namespace.clone(), standing);
            }
        }
        let standings = self.standings.iter();
        let managed = standings.filter(|(_, standing)| **standing == Standing::Managed);
        let managed = BTreeSet::from_iter(managed.map(|(name, _)| name.clone()));
        (!managed.is_empty()).then_some(Namespaces::Only(managed))
    }

    /// Returns the claim on a namespace, after creating it if there is none.
    async fn claim(&self, namespace: &str) -> kube::Result<Lease> {
        let leases = Api::<Lease>::namespaced(self.client.clone(), namespace);
        if let Some(claim) = leases.get_opt(CLAIM).await? {
            return Ok(claim);
        }
        let claim = Lease {
            metadata: ObjectMeta {
                name: Some(CLAIM.to_owned()),
                ..ObjectMeta::default()
            },
            spec: Some(LeaseSpec {
                holder_identity: Some(self.operator.clone()),
                acquire_time: Some(MicroTime(clock::now())),
                ..LeaseSpec::default()
            }),
        };
        leases.create(&PostParams::default(), &claim).await
    }
}

fn report(namespace: &str, standing: &Standing) {
    match standing {
        Standing::Managed => {}
        Standing::JustClaimed => info!(
            "claimed namespace {namespace}; waiting {} s for any other operator to leave it",
            HANDOVER.as_secs()
        ),
        Standing::ClaimedBy(other) => warn!(
            "not managing namespace {namespace}, because the operator in {other} has claimed it; to take it over, \
             remove it from that operator and run: kubectl delete lease {CLAIM} --namespace {namespace}"
        ),
        Standing::Refused(cause) => warn!("cannot claim namespace {namespace}: {cause}"),
    }
}

fn announce(managed: Option<&Namespaces>) {
    let list = |names: &BTreeSet<String>| Vec::from_iter(names.clone()).join(", ");
    match managed {
        None => warn!("managing no namespace"),
        Some(Namespaces::Only(own)) => info!("managing the namespaces {}", list(own)),
        Some(Namespaces::AllExcept(others)) if others.is_empty() => {
            debug!("managing all namespaces");
        }
        Some(Namespaces::AllExcept(others)) => info!(
            "managing all namespaces but {}, which other operators have claimed with the Lease {CLAIM}",
            list(others)
        ),
    }
}

#[cfg(test)]
mod tests {
    use k8s_openapi::api::core::v1::Namespace;
    use kube::api::DeleteParams;
    use nico_testbed::ControlPlane;

    use super::*;

    fn names(names: &[&str]) -> BTreeSet<String> {
        names.iter().map(ToString::to_string).collect()
    }

    #[tokio::test]
    async fn a_namespace_has_one_operator_until_a_person_hands_it_over() {
        let plane = ControlPlane::start_embedded().await.unwrap();
        let client = plane.client().await.unwrap();
        for name in ["a", "b", "c"] {
            let mut namespace = Namespace::default();
            namespace.metadata.name = Some(name.to_owned());
            let (api, parameters) = (Api::all(client.clone()), PostParams::default());
            api.create(&parameters, &namespace).await.unwrap();
        }
        let operator = |name| Claims::new(client.clone(), name, Namespaces::ALL);
        let only = |own: &[&str]| Some(Namespaces::Only(names(own)));
        let (mut first, mut second) = (operator("first"), operator("second"));
        let (of_first, of_second) = (names(&["a", "b"]), names(&["absent", "b", "c"]));

        assert_eq!(first.claim_all(&of_first).await, None);
        assert_eq!(second.claim_all(&of_second).await, None);
        let unclaimed = operator("everywhere").unclaimed().await.unwrap();
        assert_eq!(unclaimed, Namespaces::AllExcept(names(&["a", "b", "c"])));

        clock::advance(Duration::from_hours(24));
        assert_eq!(second.claim_all(&of_second).await, only(&["c"]));
        let restarted = operator("first").claim_all(&of_first).await;
        assert_eq!(restarted, only(&["a", "b"]));

        let leases = Api::<Lease>::namespaced(client.clone(), "b");
        let deleted = leases.delete(CLAIM, &DeleteParams::default()).await;
        deleted.unwrap();
        assert_eq!(second.claim_all(&of_second).await, only(&["c"]));
        assert_eq!(first.claim_all(&of_first).await, only(&["a"]));
        clock::advance(HANDOVER);
        assert_eq!(second.claim_all(&of_second).await, only(&["b", "c"]));
    }
}
