//! Two clusters in one network of Netmaker.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

use crate::support::lab::{DEADLINE, Lab, cidrs};
use k8s_openapi::api::events::v1::Event;
use kube::api::ListParams;
use kube::{Api, Client};
use nico_mesh::ownership::Cluster;
use nico_mesh::{Parts, Settings};
use nico_runtime::leader::Fence;
use tokio_util::sync::CancellationToken;

/// The first Event about a pod range that somebody else has too.
async fn warning(client: &Client) -> Event {
    let events: Api<Event> = Api::all(client.clone());
    let taken = ListParams::default().fields("reason=PodRangeTaken,type=Warning");
    nico_testbed::eventually(DEADLINE, "a warning", async || {
        events
            .list(&taken)
            .await
            .unwrap()
            .items
            .pop()
            .ok_or("no Event")
    })
    .await
}

#[tokio::test]
async fn the_second_cluster_with_a_pod_range_is_warned_and_writes_no_rule() {
    let (first, second) = tokio::join!(Lab::start(), Lab::start());
    let netmaker = &first.netmaker;
    for (lab, node) in [(&first, "a-1"), (&second, "b-1")] {
        netmaker.add_host(node, &["net"]);
        lab.add_node(node, &cidrs(1, false)).await;
    }
    let shutdown = CancellationToken::new();
    let of_first = first.run(&shutdown);
    first
        .eventually("the rule of the first", |lab| lab.rules().len() == 1)
        .await;
    let parts = first.parts(Fence::open());
    let settings = Settings {
        cluster: Cluster::new("second").unwrap(),
        ..parts.settings
    };
    let parts = Parts { settings, ..parts };
    let of_second = tokio::spawn(nico_mesh::run(second.context(shutdown.clone()), parts));
    let event = warning(&second.client).await;
    let about = event.regarding.and_then(|node| node.name);
    assert_eq!(about.as_deref(), Some("b-1"));
    let note = event.note.unwrap_or_default();
    assert!(
        note.contains("cluster test") && note.contains("10.42.1.0/24"),
        "{note}"
    );
    netmaker.add_host("b-2", &["net"]);
    second.add_node("b-2", &cidrs(2, false)).await;
    let has_free_range = |lab: &Lab| format!("{:?}", lab.rules()).contains("10.42.2.0/24");
    first
        .eventually("the rule for a free range", has_free_range)
        .await;
    assert_eq!(first.rules().len(), 2);
    shutdown.cancel();
    of_first.await.unwrap();
    of_second.await.unwrap().unwrap();
}
