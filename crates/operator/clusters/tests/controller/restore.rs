//! Tests restoring the management cluster from a backup.

use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;
use kube::api::{Api, DeleteParams, ListParams, Patch, PatchParams, PostParams};
use nico_api::kubernetes_cluster::conditions as kind;
use nico_api::{KubernetesCluster, NixosConfiguration};
use serde_json::{Value, json};

use crate::creation::{FIVE, home};
use crate::lab::{Lab, eventually};
use crate::machine_layer::MINIMAL;

/// The owner references in a backup.
#[derive(Clone, Copy, PartialEq)]
enum Owners {
    /// The backup has no owner references, as with Velero.
    Without,
    /// The backup keeps the original owner references. They point to the cluster's old UID, so the
    /// garbage collector deletes the restored objects.
    Old,
}

/// Simulates a restore: the cluster gets a new UID and no status, and the owner references of its
/// NixosConfigurations and Secrets are either missing or stale.
async fn restore(lab: &Lab, owners: Owners) {
    let merge = |patch: Value| Patch::Merge(patch);
    let parameters = PatchParams::default();
    let clusters: Api<KubernetesCluster> = lab.api();
    let before = clusters.get("home").await.unwrap();
    let owners_patch = match owners {
        Owners::Without => merge(json!({"metadata": {"ownerReferences": null}})),
        Owners::Old => merge(json!({})),
    };
    let configurations: Api<NixosConfiguration> = lab.api();
    for found in configurations.list(&ListParams::default()).await.unwrap() {
        let name = found.name_any();
        configurations
            .patch(&name, &parameters, &owners_patch)
            .await
            .unwrap();
        let forgotten = merge(json!({"status": null}));
        let forgotten = configurations.patch_status(&name, &parameters, &forgotten);
        forgotten.await.unwrap();
    }
    let secrets: Api<Secret> = lab.api();
    for found in secrets.list(&ListParams::default()).await.unwrap() {
        secrets
            .patch(&found.name_any(), &parameters, &owners_patch)
            .await
            .unwrap();
    }
    let free = merge(json!({"metadata": {"finalizers": null}}));
    clusters.patch("home", &parameters, &free).await.unwrap();
    clusters
        .delete("home", &DeleteParams::default())
        .await
        .unwrap();
    if owners == Owners::Old {
        eventually("the configurations are being deleted", async || {
            let all = configurations.list(&ListParams::default()).await.unwrap();
            let mut all = all.into_iter();
            all.all(|it| it.metadata.deletion_timestamp.is_some())
                .then_some(())
        })
        .await;
    }
    let recreated = KubernetesCluster::new("home", before.spec.clone());
    let recreated = clusters
        .create(&PostParams::default(), &recreated)
        .await
        .unwrap();
    assert_ne!(recreated.uid(), before.uid());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_cluster_adopts_its_machines_without_changing_them() {
    assert_restores(Owners::Without).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_restored_with_stale_owners_recreates_its_configurations() {
    assert_restores(Owners::Old).await;
}

/// Machines that were waiting to join wait again, and those that had joined keep running.
#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_restored_during_bootstrap_finishes_bootstrapping() {
    let lab = Lab::start_embedded(&FIVE).await;
    let operator = lab.operator().await;
    lab.layer.fail("cp-02", "no such output");
    lab.create("home", home()).await;
    lab.condition("home", kind::KUBECONFIG_AVAILABLE, "True")
        .await;
    operator.stop().await;
    let restored = restore(&lab, Owners::Without);
    lab.layer.pause_during(restored).await;
    lab.layer.succeed("cp-02");
    let _operator = lab.operator().await;
    lab.condition("home", kind::READY, "True").await;
    lab.layer.assert_no_violations();
}

async fn assert_restores(owners: Owners) {
    let lab = Lab::start_embedded(&FIVE).await;
    let operator = lab.operator().await;
    lab.create("home", home()).await;
    lab.condition("home", kind::READY, "True").await;
    let claims = lab.claims().await;
    let specs = async || {
        let all = lab.api::<NixosConfiguration>();
        let all = all.list(&ListParams::default()).await.unwrap();
        all.into_iter().map(|it| it.spec).collect::<Vec<_>>()
    };
    let before = specs().await;
    operator.stop().await;
    lab.layer.pause_during(restore(&lab, owners)).await;
    // Add a machine that matches the workers' selector and sorts before the existing workers.
    lab.add_machine("w-00").await;
    let _operator = lab.operator().await;
    lab.condition("home", kind::READY, "True").await;
    assert_eq!(lab.claims().await, claims);
    assert_eq!(specs().await, before);
    assert!(lab.layer.log().iter().all(|(_, what)| what != MINIMAL));
    lab.layer.assert_no_violations();
    lab.delete("home").await;
    lab.gone("home").await;
    lab.assert_nothing_is_left().await;
}
