//! Tests that deleting a cluster releases its machines.

use k8s_openapi::api::core::v1::{PersistentVolume, Secret};
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::Api;
use kube::api::{DeleteParams, Patch, PatchParams, PostParams};
use nico_api::kubernetes_cluster::{Phase, conditions as kind};
use nico_api::{KubernetesCluster, NixosConfiguration};
use serde_json::json;

use crate::creation::{FIVE, home};
use crate::lab::{Lab, eventually};
use crate::machine_layer::MINIMAL;

#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_cluster_with_a_volume_waits_for_a_confirmation_and_then_leaves_nothing_behind() {
    let lab = Lab::start(&FIVE).await;
    let _operator = lab.operator().await;
    lab.create("home", home()).await;
    lab.condition("home", kind::READY, "True").await;

    // A network volume is on no node, and the resets would still lose it.
    let volume = json!({"metadata": {"name": "orders"}, "spec": {
        "capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"],
        "nfs": {"server": "192.0.2.1", "path": "/orders"},
        "claimRef": {"namespace": "shop", "name": "orders"},
    }});
    let volumes = Api::<PersistentVolume>::all(lab.nodes().into_client());
    let volume = serde_json::from_value(volume).unwrap();
    volumes
        .create(&PostParams::default(), &volume)
        .await
        .unwrap();
    let clusters: Api<KubernetesCluster> = lab.api();
    clusters
        .delete("home", &DeleteParams::default())
        .await
        .unwrap();
    let message = lab
        .reason("home", kind::READY, "DeletionNotConfirmed")
        .await;
    assert_eq!(message, "the cluster has volumes, claimed by shop/orders");
    assert!(lab.layer.log().iter().all(|(_, it)| it != MINIMAL));

    lab.delete("home").await;
    lab.gone("home").await;
    lab.assert_nothing_is_left().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_that_is_deleted_before_it_is_ready_leaves_nothing_behind() {
    let lab = Lab::start(&FIVE).await;
    let _operator = lab.operator().await;
    lab.create("home", home()).await;
    eventually("the first configuration", async || {
        (!lab.names::<NixosConfiguration>().await.is_empty()).then_some(())
    })
    .await;
    lab.delete("home").await;
    lab.gone("home").await;
    lab.assert_nothing_is_left().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_blocked_deletion_is_reported_and_the_control_plane_waits_for_the_workers() {
    let lab = Lab::start(&FIVE).await;
    let _operator = lab.operator().await;
    lab.create("home", home()).await;
    lab.condition("home", kind::READY, "True").await;
    let configurations: Api<NixosConfiguration> = lab.api();
    let set_finalizers = |finalizers: serde_json::Value| {
        let patch = Patch::Merge(json!({"metadata": {"finalizers": finalizers}}));
        let configurations = configurations.clone();
        async move {
            configurations
                .patch("home-w-01", &PatchParams::default(), &patch)
                .await
                .unwrap();
        }
    };
    set_finalizers(json!(["test/hold", "nio.homystack.com/remove"])).await;
    lab.delete("home").await;
    eventually("the deletion waits for w-01", async || {
        let message = lab.reason("home", kind::READY, "Deleting").await;
        message.contains("w-01").then_some(())
    })
    .await;
    assert_eq!(lab.status("home").await.phase, Some(Phase::Deleting));
    let left = lab.names::<NixosConfiguration>().await;
    assert!(left.contains(&"home-cp-01".to_owned()), "{left:?}");
    set_finalizers(json!([])).await;
    lab.gone("home").await;
    lab.assert_nothing_is_left().await;
}

/// Earlier versions deleted a configuration without approving its removal.
#[tokio::test(flavor = "multi_thread")]
async fn a_deletion_that_an_earlier_version_began_is_completed() {
    let lab = Lab::start(&FIVE).await;
    let operator = lab.operator().await;
    lab.create("home", home()).await;
    lab.condition("home", kind::READY, "True").await;
    operator.stop().await;
    let (configurations, parameters) = (lab.api::<NixosConfiguration>(), DeleteParams::default());
    configurations
        .delete("home-w-02", &parameters)
        .await
        .unwrap();
    lab.delete("home").await;
    let _operator = lab.operator().await;
    lab.gone("home").await;
    lab.assert_nothing_is_left().await;
    let resets = lab.layer.log().into_iter().filter(|(_, it)| it == MINIMAL);
    assert_eq!(resets.count(), FIVE.len());
}

#[tokio::test(flavor = "multi_thread")]
async fn deleting_the_crd_resets_no_host_and_keeps_the_claims_and_secrets() {
    let lab = Lab::start(&FIVE).await;
    let _operator = lab.operator().await;
    lab.create("home", home()).await;
    lab.condition("home", kind::READY, "True").await;
    let before = (lab.claims().await, lab.names::<Secret>().await);
    let definitions: Api<CustomResourceDefinition> = Api::all(lab.client.clone());
    let name = "kubernetesclusters.nico.homystack.com";
    definitions
        .delete(name, &DeleteParams::default())
        .await
        .unwrap();
    eventually("the CRD is gone", async || {
        definitions
            .get_opt(name)
            .await
            .unwrap()
            .is_none()
            .then_some(())
    })
    .await;
    assert_eq!((lab.claims().await, lab.names::<Secret>().await), before);
    assert!(lab.layer.log().iter().all(|(_, it)| it != MINIMAL));
}
