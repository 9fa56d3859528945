//! Tests leader election against the embedded API server: there is at most one leader, and a lost
//! leader is replaced.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::api::{Patch, PatchParams, PostParams};
use kube::{Api, Client};
use nico_runtime::leader::{Candidate, Leadership, Timing};
use nico_testbed::ControlPlane;
use serde_json::json;
use tokio::sync::RwLock;
use tokio::task::JoinHandle;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

const DEADLINE: Duration = Duration::from_secs(20);

/// Short timing for tests. One second is the minimum duration of a Lease.
const TIMING: Timing = Timing {
    lease: Duration::from_secs(1),
    renew_deadline: Duration::from_millis(700),
    retry: Duration::from_millis(100),
};

fn candidate(client: &Client, identity: &str) -> Candidate {
    Candidate::new(client.clone(), "default", "operator", identity, TIMING)
}

async fn lead(candidate: Candidate) -> Leadership {
    let never = CancellationToken::new();
    timeout(DEADLINE, candidate.lead(&never))
        .await
        .expect("a leader in time")
        .unwrap()
}

#[tokio::test]
async fn the_second_candidate_waits_until_the_first_releases() {
    let server = ControlPlane::start().await.unwrap();
    let client = server.client().await.unwrap();
    let first = lead(candidate(&client, "first")).await;

    let waiting = tokio::spawn(lead(candidate(&client, "second")));
    // Wait longer than the lease duration, so that the Lease must be renewed.
    assert!(
        timeout(TIMING.lease * 2, first.lost().cancelled())
            .await
            .is_err()
    );
    assert!(!waiting.is_finished());

    first.release().await;
    waiting.await.unwrap().release().await;
}

#[tokio::test]
async fn a_crashed_leader_is_replaced_when_its_lease_expires() {
    let server = ControlPlane::start().await.unwrap();
    let client = server.client().await.unwrap();
    let process = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
        .unwrap();
    let own_client = server.client().await.unwrap();
    process
        .spawn(lead(candidate(&own_client, "dies")))
        .await
        .unwrap();
    process.shutdown_background();

    lead(candidate(&client, "successor")).await;
}

#[tokio::test]
async fn a_leader_steps_down_when_the_api_server_is_unreachable() {
    let server = ControlPlane::start().await.unwrap();
    let client = server.client().await.unwrap();
    let leadership = lead(candidate(&client, "cut-off")).await;
    let lost = leadership.lost();
    server.shutdown().await;
    timeout(DEADLINE, lost.cancelled())
        .await
        .expect("the loss is noticed");
}

#[tokio::test]
async fn exactly_one_of_many_candidates_becomes_leader() {
    let server = ControlPlane::start().await.unwrap();
    let client = server.client().await.unwrap();
    let stop = CancellationToken::new();
    let candidates: Vec<_> = (0..10)
        .map(|number| {
            let (candidate, stop) = (candidate(&client, &format!("c{number}")), stop.clone());
            tokio::spawn(async move { candidate.lead(&stop).await })
        })
        .collect();
    let is_decided = || candidates.iter().any(tokio::task::JoinHandle::is_finished);
    timeout(DEADLINE, async {
        while !is_decided() {
            tokio::task::yield_now().await;
        }
    })
    .await
    .expect("a leader in time");
    stop.cancel();
    let mut leaders = 0;
    for candidate in candidates {
        leaders += usize::from(candidate.await.unwrap().is_some());
    }
    assert_eq!(leaders, 1);
}

#[tokio::test]
async fn a_fence_is_open_while_the_lease_is_held_and_closed_after() {
    let server = ControlPlane::start().await.unwrap();
    let client = server.client().await.unwrap();
    let leadership = lead(candidate(&client, "first")).await;
    let fence = leadership.fence();
    let deadline = fence.write_deadline().unwrap().unwrap();
    assert!(deadline <= tokio::time::Instant::now() + TIMING.lease);

    leadership.release().await;
    assert!(fence.write_deadline().is_none());
    assert_eq!(
        nico_runtime::leader::Fence::open().write_deadline(),
        Some(None)
    );
}

/// Returns a client whose requests wait while the returned lock is held for writing.
fn stallable(client: &Client) -> (Client, Arc<RwLock<()>>) {
    let lock = Arc::new(RwLock::new(()));
    let (inner, stall) = (client.clone(), Arc::clone(&lock));
    let service = tower::service_fn(move |request| {
        let (inner, stall) = (inner.clone(), Arc::clone(&stall));
        async move {
            drop(stall.read().await);
            inner.send(request).await
        }
    });
    (Client::new(service, "default"), lock)
}

/// Starts to create a ConfigMap.
fn write(client: Client, name: &str) -> JoinHandle<ConfigMap> {
    let mut object = ConfigMap::default();
    object.metadata.name = Some(name.to_owned());
    let api = Api::namespaced(client, "default");
    tokio::spawn(async move { api.create(&PostParams::default(), &object).await.unwrap() })
}

#[tokio::test]
async fn a_stalled_leader_resumes_its_work_unless_another_has_taken_over() {
    let server = ControlPlane::start().await.unwrap();
    let client = server.client().await.unwrap();
    let (slow, stall) = stallable(&client);
    let leadership = lead(candidate(&slow, "slow").resuming()).await;
    let (fence, lost) = (leadership.fence(), leadership.lost());

    let stalled = stall.write().await;
    let child = timeout(DEADLINE, fence.while_open(pending::<()>())).await;
    assert_eq!(child, Ok(None), "work that cannot pause is dropped");
    // Only the renewals are stalled, so nothing but the fence delays this write.
    let mut paused = write(fence.guard(&client), "paused");
    assert!(timeout(TIMING.lease, &mut paused).await.is_err());
    drop(stalled);
    timeout(DEADLINE, paused).await.unwrap().unwrap();
    assert!(!lost.is_cancelled());

    let stalled = stall.write().await;
    let _successor = lead(candidate(&client, "successor").resuming()).await;
    assert_eq!(fence.write_deadline(), None);
    let late = write(fence.guard(&client), "late");
    drop(stalled);
    timeout(DEADLINE, lost.cancelled()).await.unwrap();
    // The fence blocked the old leader's write, so creating ConfigMap `late` still succeeds.
    write(client, "late").await.unwrap();
    assert!(!late.is_finished());
}

#[tokio::test]
async fn a_leader_steps_down_when_its_lease_is_paused() {
    let server = ControlPlane::start().await.unwrap();
    let client = server.client().await.unwrap();
    let leadership = lead(
        candidate(&client, "one")
            .unless_annotated("paused")
            .resuming(),
    )
    .await;
    let patch = Patch::Merge(json!({"metadata": {"annotations": {"paused": "yes"}}}));
    let leases: Api<Lease> = Api::namespaced(client, "default");
    leases
        .patch("operator", &PatchParams::default(), &patch)
        .await
        .unwrap();
    timeout(DEADLINE, leadership.lost().cancelled())
        .await
        .unwrap();
}
