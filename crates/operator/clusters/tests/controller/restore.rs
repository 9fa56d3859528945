//! A management cluster that is restored from a backup.

use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;
use kube::api::{Api, DeleteParams, ListParams, Patch, PatchParams, PostParams};
use nico_api::kubernetes_cluster::conditions as kind;
use nico_api::{KubernetesCluster, NixosConfiguration};
use serde_json::{Value, json};

use crate::creation::{FIVE, home};
use crate::lab::{Lab, eventually};
use crate::machine_layer::MINIMAL;

/// How a backup has the owners of objects.
#[derive(Clone, Copy, PartialEq)]
enum Owners {
    /// Not at all, as Velero.
    Without,
    /// As they were, and Kubernetes deletes what is restored with them.
    Old,
}

/// What a backup has of a cluster: no uid, no status, and no owner that exists.
async fn restore(lab: &Lab, owners: Owners) {
    let merge = |patch: Value| Patch::Merge(patch);
    let parameters = PatchParams::default();
    let clusters: Api<KubernetesCluster> = lab.api();
    let before = clusters.get("home").await.unwrap();
    let alone = match owners {
        Owners::Without => merge(json!({"metadata": {"ownerReferences": null}})),
        Owners::Old => merge(json!({})),
    };
    let configurations: Api<NixosConfiguration> = lab.api();
    for found in configurations.list(&ListParams::default()).await.unwrap() {
        let name = found.name_any();
        configurations
            .patch(&name, &parameters, &alone)
            .await
            .unwrap();
        let forgotten = merge(json!({"status": null}));
        let forgotten = configurations.patch_status(&name, &parameters, &forgotten);
        forgotten.await.unwrap();
    }
    let secrets: Api<Secret> = lab.api();
    for found in secrets.list(&ListParams::default()).await.unwrap() {
        secrets
            .patch(&found.name_any(), &parameters, &alone)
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
        eventually("they are to go", async || {
            let all = configurations.list(&ListParams::default()).await.unwrap();
            let mut all = all.into_iter();
            all.all(|it| it.metadata.deletion_timestamp.is_some())
                .then_some(())
        })
        .await;
    }
    let again = KubernetesCluster::new("home", before.spec.clone());
    let again = clusters
        .create(&PostParams::default(), &again)
        .await
        .unwrap();
    assert_ne!(again.uid(), before.uid());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_that_was_restored_knows_its_machines_and_changes_none() {
    is_restored(Owners::Without).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_that_was_restored_with_owners_gets_its_configurations_back() {
    is_restored(Owners::Old).await;
}

/// Machines that waited for their turn wait again, and those that had joined go on.
#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_that_was_restored_while_it_formed_goes_on_forming() {
    let lab = Lab::start_embedded(&FIVE).await;
    let operator = lab.operator().await;
    lab.layer.fail("cp-02", "no such output");
    lab.create("home", home()).await;
    lab.condition("home", kind::KUBECONFIG_AVAILABLE, "True")
        .await;
    operator.stop().await;
    let restored = restore(&lab, Owners::Without);
    lab.layer.rest_during(restored).await;
    lab.layer.succeed("cp-02");
    let _operator = lab.operator().await;
    lab.condition("home", kind::READY, "True").await;
    lab.layer.assert_no_rule_was_broken();
}

async fn is_restored(owners: Owners) {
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
    lab.layer.rest_during(restore(&lab, owners)).await;
    // A machine that was not there, with the label of the workers and a name before theirs.
    lab.add_machine("w-00").await;
    let _operator = lab.operator().await;
    lab.condition("home", kind::READY, "True").await;
    assert_eq!(lab.claims().await, claims);
    assert_eq!(specs().await, before);
    assert!(lab.layer.log().iter().all(|(_, what)| what != MINIMAL));
    lab.layer.assert_no_rule_was_broken();
    lab.delete("home").await;
    lab.gone("home").await;
    lab.assert_nothing_is_left().await;
}
