//! Tests clusters that compete for the same machines.

use kube::ResourceExt;
use kube::api::ListParams;
use nico_api::KubernetesCluster;
use nico_api::kubernetes_cluster::conditions as kind;
use nico_cluster_plan::plan::Intervals;
use serde_json::json;

use crate::creation::{FIVE, home};
use crate::lab::{Lab, TIMEOUT, eventually};

#[tokio::test(flavor = "multi_thread")]
async fn one_of_two_competing_clusters_claims_the_machines_and_the_other_reports_it() {
    let lab = Lab::start(&FIVE).await;
    let _operator = lab.operator().await;
    tokio::join!(lab.create("home", home()), lab.create("away", home()));
    let (winner, loser) = eventually("one of the clusters is Ready", async || {
        let ready = async |name: &str| {
            let status = lab.status(name).await;
            nico_api::condition::is_true(&status.conditions, kind::READY)
        };
        if ready("home").await {
            Some(("home", "away"))
        } else if ready("away").await {
            Some(("away", "home"))
        } else {
            None
        }
    })
    .await;
    let message = lab
        .reason(loser, kind::MACHINES_SELECTED, "MachineInUse")
        .await;
    assert!(
        message.contains(&format!("cp-01 is claimed by cluster {winner}")),
        "{message}"
    );
    assert!(
        lab.claims()
            .await
            .values()
            .all(|(cluster, _)| cluster == winner)
    );

    lab.delete(winner).await;
    lab.condition(loser, kind::READY, "True").await;
    lab.delete(loser).await;
    lab.gone(loser).await;
    lab.gone(winner).await;
    lab.assert_nothing_is_left().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn twenty_competing_clusters_share_no_machine_and_as_many_as_possible_start() {
    let machines: Vec<String> = (0..12).map(|number| format!("m-{number:02}")).collect();
    let mut lab = Lab::start(&machines.iter().map(String::as_str).collect::<Vec<_>>()).await;
    // At the lab's short requeue intervals, the sixteen clusters that wait would keep the operator busy.
    lab.intervals = Intervals::default();
    let spec =
        json!({"controlPlane": {"machineSelector": {"matchLabels": {"role": "m"}}, "count": 3}});
    for number in 0..20 {
        lab.create(&format!("c-{number:02}"), spec.clone()).await;
    }
    let _operator = lab.operator().await;
    let clusters = lab.api::<KubernetesCluster>();
    let is_ready = |cluster: &&KubernetesCluster| {
        let mut status = cluster.status.iter();
        status.any(|it| nico_api::condition::is_true(&it.conditions, kind::READY))
    };
    // `TIMEOUT` is sized for one cluster, but here one operator creates four.
    nico_testbed::eventually(4 * TIMEOUT, "four clusters are Ready", async || {
        let all = clusters.list(&ListParams::default()).await.unwrap();
        let ready = Vec::from_iter(all.iter().filter(is_ready).map(ResourceExt::name_any));
        if ready.len() == 4 { Ok(()) } else { Err(ready) }
    })
    .await;
    let mut holders: Vec<String> = lab
        .claims()
        .await
        .into_values()
        .map(|(cluster, _)| cluster)
        .collect();
    assert_eq!(holders.len(), 12);
    holders.sort();
    assert!(
        holders
            .chunks(3)
            .all(|chunk| chunk.iter().all(|holder| *holder == chunk[0])),
        "{holders:?}"
    );
    lab.layer.assert_no_violations();
}
