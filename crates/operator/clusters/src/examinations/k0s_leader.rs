//! Waits until k0s has applied the configuration of a controller that was changed.
//!
//! Only the holder of a Lease applies the add-ons, and that of another one the worker profiles. A controller loses both
//! when it restarts, so all controllers could have a commit before it acts. NICO therefore hands them to the updated
//! one. The previous holder steps down when it fails to renew them.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use k8s_openapi::api::coordination::v1::{Lease, LeaseSpec};
use kube::api::{Patch, PatchParams};
use kube::{Api, Client};
use nico_clock as clock;
use nico_cluster_plan::observed::components::Component;
use nico_cluster_plan::plan::queries::Dependents;
use serde_json::json;

use super::test_result;

/// k0s applies its manifests a second after it has begun to lead, and writes that of CoreDNS every ten.
const APPLY_TIME: Duration = Duration::from_secs(12);

/// What has been seen of each Lease since the change.
#[derive(Default)]
pub(super) struct Leader(BTreeMap<String, Term>);

struct Term {
    first: LeaseSpec,
    /// The time of the first renewal. Until then, the holder may be a process that has ended.
    alive_since: Option<Instant>,
}

#[derive(Debug, PartialEq, Eq)]
enum Step {
    Wait,
    HandTo(String),
    Done,
}

impl Leader {
    /// There is no result for another distribution, or for `k0s controller --single`, which has no Leases.
    pub(super) async fn test(
        &mut self,
        client: &Client,
        controller: &str,
        others: &Dependents,
        is_baseline: bool,
    ) -> Result<Option<Component>, kube::Error> {
        let Some(minor) = &others.k0s else {
            return Ok(None);
        };
        let leases = Api::<Lease>::namespaced(client.clone(), "kube-node-lease");
        let read = async |name: String| leases.get_opt(&name).await.map(|it| it?.spec);
        let own = match others.needs_lead {
            true => read(format!("k0s-ctrl-{controller}")).await?,
            false => None,
        };
        let mut is_applied = None;
        for name in [
            "k0s-endpoint-reconciler".to_owned(),
            format!("k0s-worker-config-{minor}"),
        ] {
            let Some(lease) = read(name.clone()).await? else {
                continue;
            };
            let step = match is_baseline {
                true => Step::Done,
                false => self.step(&name, &lease, own.as_ref(), clock::instant()),
            };
            if let Step::HandTo(holder) = &step {
                let patch = Patch::Merge(
                    json!({"spec": {"holderIdentity": holder, "leaseDurationSeconds": 60}}),
                );
                leases.patch(&name, &PatchParams::default(), &patch).await?;
            }
            *is_applied.get_or_insert(true) &= step == Step::Done;
        }
        let waiting = || "k0s has not applied its configuration yet".to_owned();
        Ok(is_applied.map(|it| test_result("k0s-leader", it.then_some(()).ok_or_else(waiting))))
    }

    /// `own` is the Lease by which the controller shows its identity, if it has to lead.
    fn step(
        &mut self,
        name: &str,
        lease: &LeaseSpec,
        own: Option<&LeaseSpec>,
        now: Instant,
    ) -> Step {
        let led_for = self.alive_for(name, lease, now);
        let identity = own.map(|it| {
            self.alive_for("own", it, now)
                .and(it.holder_identity.clone())
        });
        match identity {
            Some(None) => Step::Wait,
            Some(Some(own)) if lease.holder_identity.as_ref() != Some(&own) => Step::HandTo(own),
            _ if led_for >= Some(APPLY_TIME) => Step::Done,
            _ => Step::Wait,
        }
    }

    fn alive_for(&mut self, name: &str, lease: &LeaseSpec, now: Instant) -> Option<Duration> {
        let new = || Term {
            first: lease.clone(),
            alive_since: None,
        };
        let term = self.0.entry(name.to_owned()).or_insert_with(new);
        if term.first.holder_identity != lease.holder_identity {
            *term = new();
        }
        (term.first.renew_time != lease.renew_time)
            .then(|| now - *term.alive_since.get_or_insert(now))
    }
}

#[cfg(test)]
mod tests {
    use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
    use nico_cluster_plan::fixtures::at;

    use super::*;

    #[test]
    fn a_change_is_applied_once_the_restarted_controller_has_led_for_a_while() {
        let lease = |(holder, renewed): (&str, i64)| LeaseSpec {
            holder_identity: Some(holder.to_owned()),
            renew_time: Some(MicroTime(at(renewed))),
            ..LeaseSpec::default()
        };
        let (mut leader, start) = (Leader::default(), Instant::now());
        for (second, shared, own, expected) in [
            (0, ("ended", 0), ("ended", 0), Step::Wait),
            (50, ("ended", 0), ("ended", 0), Step::Wait),
            (60, ("other", 60), ("new", 60), Step::Wait),
            (
                65,
                ("other", 65),
                ("new", 65),
                Step::HandTo("new".to_owned()),
            ),
            (80, ("new", 65), ("new", 80), Step::Wait),
            (85, ("new", 85), ("new", 85), Step::Wait),
            (97, ("new", 95), ("new", 95), Step::Done),
        ] {
            let now = start + Duration::from_secs(second);
            assert_eq!(
                leader.step("shared", &lease(shared), Some(&lease(own)), now),
                expected,
                "{second}"
            );
        }
    }
}
