//! The `EtcdMember` objects and the Leases of controllers, after
//! `pkg/component/controller/etcd_member_reconciler.go`.
//!
//! A controller creates its object once its member votes. Nothing deletes the object: after the member
//! is gone, it stays with `Joined=False`. The controller whose member leads etcd stands for k0s' leader.

use std::net::IpAddr;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::api::{
    Api, ApiResource, DynamicObject, GroupVersionKind, ListParams, Patch, PatchParams,
};
use kube::{Client, ResourceExt};
use serde_json::{Value, json};

use crate::k3s::etcd::{Gateway, Refused, peer_url};
use crate::k3s::log;
use crate::k3s::membership::Member;

const GROUP: &str = "etcd.k0sproject.io";
const LEASE_LABEL: &str = "k0s.k0sproject.io/controller-lease";

/// How often a controller looks; k0s does on every change and every 10 s.
const PERIOD: Duration = Duration::from_secs(1);
/// The number of periods between two renewals of a Lease.
const LEASE_PERIODS: u64 = 5;
const LEASE_SECONDS: i32 = 60;

/// How long after its last renewal a controller may still remove its member by itself.
const SELF_LEAVE: SignedDuration = SignedDuration::from_mins(5);

#[derive(Debug, thiserror::Error)]
pub(super) enum MemberError {
    #[error(transparent)]
    Etcd(#[from] Refused),
    #[error(transparent)]
    Api(#[from] kube::Error),
    #[error("this controller is not a member of etcd")]
    NoMember,
}

/// What the leader does about one object.
#[derive(Debug, PartialEq, Eq)]
enum Step {
    Nothing,
    MarkAsLeft,
    Wait(&'static str),
    Remove,
}

/// `silent_for` is the time since the controller renewed its Lease, if it has one.
fn step(object: &Value, is_member: bool, silent_for: Option<SignedDuration>) -> Step {
    let has_left = object["status"]["conditions"][0]["status"] == "False";
    match silent_for {
        _ if !is_member && !has_left => Step::MarkAsLeft,
        _ if !is_member || object["spec"]["leave"] != true => Step::Nothing,
        None => Step::Wait("No k0s controller lease found"),
        Some(time) if time.as_secs() < i64::from(LEASE_SECONDS) => {
            Step::Wait("Member is still active; waiting for it to shutdown")
        }
        Some(time) if time < SELF_LEAVE => Step::Wait("Member is offline; waiting for it to leave"),
        Some(_) => Step::Remove,
    }
}

pub(super) struct Controller<'a> {
    pub(super) client: Client,
    pub(super) etcd: Gateway,
    pub(super) node: &'a str,
    pub(super) member: &'a str,
    pub(super) peer_address: IpAddr,
    /// The name under which this process holds Leases.
    pub(super) identity: String,
}

impl Controller<'_> {
    /// Returns when this controller has left etcd, because its object has `spec.leave`.
    pub(super) async fn run(&self) {
        while let Err(error) = self.register().await {
            log::warn(format!("failed to create EtcdMember object: {error}"));
            tokio::time::sleep(PERIOD).await;
        }
        for period in 0_u64.. {
            match self.look(period).await {
                Ok(true) => return,
                Ok(false) => {}
                Err(error) => log::warn(format!("Failed to reconcile etcd members: {error}")),
            }
            tokio::time::sleep(PERIOD).await;
        }
    }

    /// Returns whether this controller has left.
    async fn look(&self, period: u64) -> Result<bool, MemberError> {
        if period.is_multiple_of(LEASE_PERIODS) {
            self.renew_lease().await?;
        }
        let members = self.etcd.members().await?;
        let objects = self.objects().list(&ListParams::default()).await?;
        let own = objects.iter().find(|it| it.name_any() == self.member);
        let voters = members.iter().filter(|it| !it.is_learner).count();
        if own.is_some_and(|it| it.data["spec"]["leave"] == true) && voters > 1 {
            log::info("Will leave etcd cluster before shutting down");
            return match self.etcd.remove(self.own(&members)?).await {
                // A removed member often stops before it answers.
                Err(refusal) if !refusal.is_stopping() && self.etcd.status().await.is_ok() => {
                    Err(refusal.into())
                }
                _ => Ok(true),
            };
        }
        if !self.etcd.status().await?.is_leader() {
            return Ok(false);
        }
        for learner in members.iter().filter(|it| it.is_learner) {
            if self.etcd.promote(learner).await.is_ok() {
                log::info("promoted learner to voting member");
            }
        }
        // Listed again, so that it has the member of every object.
        let members = self.etcd.members().await?;
        for object in &objects {
            self.reconcile(object, &members).await?;
        }
        Ok(false)
    }

    async fn reconcile(&self, object: &DynamicObject, all: &[Member]) -> Result<(), MemberError> {
        // A new object has no status for a moment.
        let Some(id) = object.data["status"]["memberID"].as_str() else {
            return Ok(());
        };
        let member = all.iter().find(|it| format!("{:x}", it.id) == id);
        let lease = match object.labels().get(LEASE_LABEL) {
            Some(name) if object.data["spec"]["leave"] == true => {
                self.leases().get_opt(name).await?
            }
            _ => None,
        };
        let renewed = lease.and_then(|it| it.spec?.renew_time);
        let silent_for = renewed.map(|it| Timestamp::now().duration_since(it.0));
        let status = match (step(&object.data, member.is_some(), silent_for), member) {
            (Step::MarkAsLeft, _) => left("No such member ID"),
            (Step::Wait(message), _) => json!({"message": message}),
            (Step::Remove, Some(member)) => {
                self.etcd.remove(member).await?;
                left("Member removed from cluster")
            }
            _ => return Ok(()),
        };
        self.set_status(&object.name_any(), object.resource_version(), &status)
            .await
    }

    /// Creates the object of this controller, or takes over that of a former member with its name.
    async fn register(&self) -> Result<(), MemberError> {
        let definitions = Api::<CustomResourceDefinition>::all(self.client.clone());
        apply(&definitions, &format!("etcdmembers.{GROUP}"), definition()).await?;
        let id = self.own(&self.etcd.members().await?)?.id;
        let object = json!({
            "apiVersion": format!("{GROUP}/v1beta1"), "kind": "EtcdMember",
            "metadata": {"labels": {LEASE_LABEL: self.lease_name()}}, "spec": {"leave": false},
        });
        apply(&self.objects(), self.member, object).await?;
        let status = json!({
            "memberID": format!("{id:x}"), "peerAddress": self.peer_address,
            "conditions": joined("True", "Member joined"),
        });
        self.set_status(self.member, None, &status).await
    }

    async fn renew_lease(&self) -> Result<(), MemberError> {
        let now = Timestamp::now().strftime("%Y-%m-%dT%H:%M:%S%.6fZ");
        let lease = json!({
            "apiVersion": "coordination.k8s.io/v1", "kind": "Lease",
            "spec": {
                "holderIdentity": self.identity, "leaseDurationSeconds": LEASE_SECONDS,
                "renewTime": now.to_string(),
            },
        });
        apply(&self.leases(), &self.lease_name(), lease).await
    }

    async fn set_status(
        &self,
        name: &str,
        version: Option<String>,
        status: &Value,
    ) -> Result<(), MemberError> {
        let mut patch = json!({"status": status});
        if let Some(version) = version {
            patch["metadata"] = json!({"resourceVersion": version});
        }
        let (parameters, patch) = (PatchParams::default(), Patch::Merge(patch));
        self.objects()
            .patch_status(name, &parameters, &patch)
            .await?;
        Ok(())
    }

    fn own<'m>(&self, members: &'m [Member]) -> Result<&'m Member, MemberError> {
        let url = peer_url(self.peer_address);
        let own = members.iter().find(|it| it.peer_urls.contains(&url));
        own.ok_or(MemberError::NoMember)
    }

    fn lease_name(&self) -> String {
        format!("k0s-ctrl-{}", self.node)
    }

    pub(super) fn leases(&self) -> Api<Lease> {
        Api::namespaced(self.client.clone(), "kube-node-lease")
    }

    fn objects(&self) -> Api<DynamicObject> {
        let kind = GroupVersionKind::gvk(GROUP, "v1beta1", "EtcdMember");
        Api::all_with(self.client.clone(), &ApiResource::from_gvk(&kind))
    }
}

pub(super) async fn apply<K>(api: &Api<K>, name: &str, mut object: Value) -> Result<(), MemberError>
where
    K: Clone + std::fmt::Debug + serde::de::DeserializeOwned,
{
    object["metadata"]["name"] = name.into();
    let parameters = PatchParams::apply("k0s").force();
    api.patch(name, &parameters, &Patch::Apply(object)).await?;
    Ok(())
}

fn joined(status: &str, message: &str) -> Value {
    let now = Timestamp::now().strftime("%Y-%m-%dT%H:%M:%SZ").to_string();
    json!([{"type": "Joined", "status": status, "message": message, "lastTransitionTime": now}])
}

fn left(message: &str) -> Value {
    json!({"message": message, "reconcileStatus": "Success", "conditions": joined("False", message)})
}

fn definition() -> Value {
    let schema = json!({"type": "object", "properties": {
        "spec": {"type": "object", "properties": {"leave": {"type": "boolean"}}},
        "status": {"type": "object", "x-kubernetes-preserve-unknown-fields": true},
    }});
    json!({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "spec": {
            "group": GROUP, "scope": "Cluster",
            "names": {"kind": "EtcdMember", "plural": "etcdmembers", "singular": "etcdmember"},
            "versions": [{
                "name": "v1beta1", "served": true, "storage": true,
                "subresources": {"status": {}}, "schema": {"openAPIV3Schema": schema},
            }],
        },
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_leader_removes_only_a_member_that_should_leave_and_has_long_been_silent() {
        let step = |leave: bool, status: &str, is_member, seconds: Option<i64>| {
            let status = json!({"conditions": joined(status, "")});
            let object = json!({"spec": {"leave": leave}, "status": status});
            step(&object, is_member, seconds.map(SignedDuration::from_secs))
        };
        assert_eq!(step(false, "True", true, Some(900)), Step::Nothing);
        assert_eq!(step(false, "True", false, None), Step::MarkAsLeft);
        assert_eq!(step(true, "False", false, Some(900)), Step::Nothing);
        assert_eq!(step(true, "True", true, Some(300)), Step::Remove);
        for seconds in [None, Some(0), Some(299)] {
            assert!(matches!(step(true, "True", true, seconds), Step::Wait(_)));
        }
    }
}
