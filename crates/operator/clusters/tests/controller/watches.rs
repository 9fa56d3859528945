//! Tests the watch caches of a workload cluster.

use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use kube::api::{DeleteParams, PostParams};
use nico_api::MachineOperation;
use nico_api::kubernetes_cluster::{Change, conditions as kind};
use nico_apiserver::faults::{Fault, Refusal, Rule, RuleHandle, Verb};
use nico_cluster_plan::observed::Workload;
use nico_clusters::workload::{Detail, Query, Workloads};
use serde_json::json;

use crate::creation::{FIVE, home};
use crate::lab::{Lab, eventually};
use crate::machine_layer::{renew_lease, set_node_ready};
use crate::writes::Side;

fn count_lists(lab: &Lab, kind: &str) -> RuleHandle {
    let nothing = Fault::Latency {
        before: Duration::ZERO,
        after: Duration::ZERO,
    };
    lab.server(Side::WorkloadCluster)
        .faults()
        .add(Rule::new(nothing).verbs([Verb::List]).resource(kind))
}

#[tokio::test(flavor = "multi_thread")]
async fn changes_arrive_without_a_second_list_unless_the_watch_fails() {
    for can_watch in [true, false] {
        let lab = Lab::start_embedded(&[]).await;
        let server = lab.server(Side::WorkloadCluster);
        let lists = count_lists(&lab, "Lease");
        if !can_watch {
            server
                .faults()
                .add(Rule::refuse(Refusal::ServiceUnavailable).verbs([Verb::Watch]));
        }
        let workloads = Workloads::default();
        let query = Query {
            uid: "uid",
            kubeconfig: &server
                .kubeconfig_for("reader", &["system:masters"])
                .unwrap(),
            version: "1",
            detail: Detail::Rollout,
            reads_volumes: false,
            skip: &[],
            disturbed: None,
            distribution: None,
            was_state_unknown: false,
        };
        let nodes = async || match workloads.query(&query, Timestamp::now()).await {
            Workload::Reachable(view) => view.nodes,
            other => panic!("{other:?}"),
        };
        assert_eq!(nodes().await, []);

        let node = serde_json::from_value(json!({"metadata": {"name": "w-01"}})).unwrap();
        lab.nodes()
            .create(&PostParams::default(), &node)
            .await
            .unwrap();
        set_node_ready(&lab.nodes(), "w-01", true).await.unwrap();
        renew_lease(&lab.workload_client, "w-01").await.unwrap();
        eventually("the Node is Ready and has a Lease", async || {
            nodes().await.pop().filter(|it| it.ready)?.lease
        })
        .await;
        lab.nodes()
            .delete("w-01", &DeleteParams::default())
            .await
            .unwrap();
        eventually("the Node is gone", async || {
            nodes().await.is_empty().then_some(())
        })
        .await;
        assert_eq!(lists.seen() == 1, can_watch);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_frozen_watch_does_not_hide_a_failed_node_from_a_disruption() {
    let lab = Lab::start_embedded(&FIVE).await;

    let _operator = lab.operator().await;
    lab.create("home", home()).await;
    lab.condition("home", kind::READY, "True").await;
    let lists = count_lists(&lab, "Node");
    eventually("the cluster is idle", async || {
        (lists.seen() > 5).then_some(())
    })
    .await;

    let frozen = lab
        .server(Side::WorkloadCluster)
        .faults()
        .add(Rule::new(Fault::FreezeWatch).resource("Node"));
    lab.layer.pause_during(async {
        set_node_ready(&lab.nodes(), "cp-03", false).await.unwrap();
        eventually("the watch is frozen", async || (frozen.hits() > 0).then_some(())).await;
let reboot = json!({"metadata": {"name": "reboot"}, "spec": {"machineRef": {"name": "cp-01"}, "type": "Reboot"}});
        let operations = lab.api::<MachineOperation>();
        operations.create(&PostParams::default(), &serde_json::from_value(reboot).unwrap()).await.unwrap();
        let blocker = eventually("the reboot is blocked", async || {
            lab.status("home").await.blockers.into_iter().find(|it| it.change == Change::Reboot)
        }).await;
        assert!(blocker.message.contains("cp-03"), "{blocker:?}");
        assert!(!operations.get("reboot").await.unwrap().is_approved());
        assert_eq!(lab.nodes().get("cp-01").await.unwrap().spec.and_then(|it| it.unschedulable), None);
    }).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_that_cannot_list_its_secrets_is_reachable_but_not_ready() {
    let lab = Lab::start_embedded(&[]).await;
    let server = lab.server(Side::WorkloadCluster);
    server.faults().add(
        Rule::refuse(Refusal::ServiceUnavailable)
            .verbs([Verb::List])
            .resource("Secret"),
    );
    let query = Query {
        uid: "uid",
        kubeconfig: &server
            .kubeconfig_for("reader", &["system:masters"])
            .unwrap(),
        version: "1",
        detail: Detail::Rollout,
        reads_volumes: false,
        skip: &[],
        disturbed: None,
        distribution: Some(nico_distribution::Distribution::K3s),
        was_state_unknown: false,
    };
    match Workloads::default().query(&query, Timestamp::now()).await {
        Workload::Reachable(view) => {
            assert!(view.not_ready.unwrap().contains("cannot list Secrets"));
        }
        other => panic!("{other:?}"),
    }
}
