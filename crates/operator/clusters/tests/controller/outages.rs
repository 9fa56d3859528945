//! Tests how outages of a workload cluster are tracked.

use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use nico_api::condition;
use nico_api::kubernetes_cluster::conditions::READY;
use nico_apiserver::faults::{Refusal, Rule};
use nico_cluster_plan::observed::Workload;
use nico_clusters::workload::{Detail, Query, Workloads};
use nico_testbed::ControlPlane;
use serde_json::json;

use crate::lab::{COMMIT, Lab};
use crate::time::MARGIN;
use crate::versions::{change, commit, rolled};

/// The time after which an outage shows in the status.
pub(crate) const UNREACHABLE: Duration = Duration::from_mins(1);

/// The time after an outage for which the status of the Nodes may be stale.
pub(crate) const RECOVERY: Duration = Duration::from_secs(90);

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(second).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_start_of_an_outage_and_the_time_of_recovery_are_recorded() {
    let cluster = ControlPlane::start_embedded().await.unwrap();
    let server = cluster.embedded().unwrap();
    let workloads = Workloads::default();
    let request = Query {
        reads_volumes: false,
        skip: &[],
        disturbed: None,
        uid: "uid",
        kubeconfig: cluster.kubeconfig(),
        version: "1",
        detail: Detail::Nodes,
        distribution: None,
        was_state_unknown: false,
    };
    let query = async |second| workloads.query(&request, at(second)).await;
    let recovered_at = |workload| match workload {
        Workload::Reachable(view) => view.recovered_at,
        other => panic!("{other:?}"),
    };
    assert_eq!(recovered_at(query(0).await), None);

    let refused = Rule::refuse(Refusal::ServiceUnavailable).resource("Node");
    let refused = server.faults().add(refused);
    for second in [10, 40, 70] {
        let Workload::Unreachable {
            since,
            last_nodes,
            is_rejected,
            message,
        } = query(second).await
        else {
            panic!("the cluster is reachable");
        };
        assert_eq!((since, last_nodes), (at(10), Some(vec![])));
        assert!(!is_rejected);
        assert!(message.contains("://127.0.0.1:"), "{message}");
    }
    refused.remove();
    assert_eq!(recovered_at(query(80).await), Some(at(80)));
    assert_eq!(recovered_at(query(90).await), Some(at(80)));
    // A restarted operator knows of the outage only from the status.
    for (was_state_unknown, expected) in [(true, Some(at(90))), (false, None)] {
        let request = Query {
            skip: &[],
            disturbed: None,
            was_state_unknown,
            ..request
        };
        let workload = Workloads::default().query(&request, at(90)).await;
        assert_eq!(recovered_at(workload), expected);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_outage_shows_after_a_minute_and_holds_a_rollout_for_90_seconds_after_its_end() {
    let mut lab = Lab::start_embedded(&["cp-01", "w-01"]).await;
    let spec =
        json!({"controlPlane": {"machines": ["cp-01"]}, "dataPlane": {"machines": ["w-01"]}});
    let operator = lab.form(spec).await;
    let outage = lab.cut_off_workload_cluster();
    operator.catch_up().await;
    operator.skip(UNREACHABLE - MARGIN).await;
    let conditions = lab.status("home").await.conditions;
    assert!(condition::is_true(&conditions, READY), "{conditions:?}");
    operator.skip(MARGIN).await;
    lab.reason("home", READY, "ClusterUnreachable").await;

    outage.remove();
    operator.catch_up().await;
    change(&lab, json!({"ref": commit('2')})).await;
    lab.blocker("StateUnknown").await;
    operator.skip(RECOVERY - MARGIN).await;
    assert!(lab.layer.log().iter().all(|(_, commit)| commit == COMMIT));
    operator.skip(MARGIN).await;
    assert_eq!(rolled(&lab, &commit('2')).await.len(), 2);
}
