//! Tests how outages of a workload cluster are tracked.

use k8s_openapi::jiff::Timestamp;
use nico_apiserver::faults::{Refusal, Rule};
use nico_clusters::observed::Workload;
use nico_clusters::workload::{Detail, Query, Workloads};
use nico_testbed::ControlPlane;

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
            was_state_unknown,
            ..request
        };
        let workload = Workloads::default().query(&request, at(90)).await;
        assert_eq!(recovered_at(workload), expected);
    }
}
