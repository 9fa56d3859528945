//! Tests the Secrets that machines use: a new value starts a rollout, and a deleted Secret is
//! recreated.

use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;
use kube::api::{Api, DeleteParams, ListParams, Patch, PatchParams};
use nico_api::kubernetes_cluster::conditions as kind;
use nico_api::labels::COPY_OF;
use nico_api::{KubernetesCluster, NixosConfiguration};
use serde_json::json;

use crate::creation::{FIVE, home};
use crate::lab::{Lab, eventually};

const TOKEN: &str = "home-join-token";

async fn token(lab: &Lab) -> Option<Vec<u8>> {
    let secret = lab.api::<Secret>().get_opt(TOKEN).await.unwrap()?;
    Some(secret.data?["token"].0.clone())
}

async fn copies(lab: &Lab) -> Vec<String> {
    let all = lab.api::<Secret>().list(&ListParams::default()).await;
    let copies = all.unwrap().items.into_iter();
    let copies = copies.filter(|it| it.annotations().contains_key(COPY_OF));
    copies.map(|it| it.name_any()).collect()
}

/// Returns the distinct names of the Secrets from which the machines get their join token.
async fn referenced_secrets(lab: &Lab) -> Vec<String> {
    let all = lab.api::<NixosConfiguration>();
    let all = all.list(&ListParams::default()).await.unwrap().items;
    let files = all.into_iter().flat_map(|it| it.spec.additional_files);
    let tokens = files.filter(|file| file.path == "join-token");
    let mut names: Vec<String> = tokens.filter_map(|it| Some(it.secret_ref?.name)).collect();
    names.sort_unstable();
    names.dedup();
    names
}

#[tokio::test(flavor = "multi_thread")]
async fn a_changed_token_is_rolled_out_and_a_deleted_one_is_recreated() {
    let lab = Lab::start(&FIVE).await;
    let _operator = lab.operator().await;
    lab.create("home", home()).await;
    lab.condition("home", kind::READY, "True").await;
    let (secrets, clusters) = (lab.api::<Secret>(), lab.api::<KubernetesCluster>());
    let change = async |api: &Api<KubernetesCluster>, spec: serde_json::Value| {
        let patch = Patch::Merge(json!({"spec": spec}));
        api.patch("home", &PatchParams::default(), &patch)
            .await
            .unwrap();
    };
    let original = token(&lab).await.unwrap();
    let first = referenced_secrets(&lab).await;
    assert_eq!(first, copies(&lab).await);
    assert!(first[0].starts_with("home-join-token.home."), "{first:?}");
    let before = lab.layer.log().len();

    // If either the join token Secret or its copy is deleted, the operator recreates it from the other
    // one, without changing any machine.
    secrets
        .delete(TOKEN, &DeleteParams::default())
        .await
        .unwrap();
    eventually("the token is recreated", async || token(&lab).await).await;
    secrets
        .delete(&first[0], &DeleteParams::default())
        .await
        .unwrap();
    eventually("the copy is recreated", async || {
        (copies(&lab).await == first).then_some(())
    })
    .await;
    assert_eq!(token(&lab).await.unwrap(), original);

    // A new token waits while the cluster is paused, and is then rolled out one machine at a time.
    change(&clusters, json!({"paused": true})).await;
    lab.condition("home", kind::PAUSED, "True").await;
    let patch = Patch::Merge(json!({"stringData": {"token": "another"}}));
    secrets
        .patch(TOKEN, &PatchParams::default(), &patch)
        .await
        .unwrap();
    lab.reason("home", kind::ROLLING_OUT, "Paused").await;
    assert_eq!(referenced_secrets(&lab).await, first);
    assert_eq!(lab.layer.log().len(), before);
    change(&clusters, json!({"paused": false})).await;
    lab.reason("home", kind::ROLLING_OUT, "Finished").await;
    let changed = lab.layer.log().split_off(before);
    let machines: Vec<&str> = changed
        .iter()
        .map(|(machine, _)| machine.as_str())
        .collect();
    assert_eq!(machines, FIVE);
    eventually("the old copy is deleted", async || {
        let copies = copies(&lab).await;
        (copies.len() == 1 && copies != first && copies == referenced_secrets(&lab).await)
            .then_some(())
    })
    .await;
    lab.layer.assert_no_violations();

    lab.delete("home").await;
    lab.gone("home").await;
    assert_eq!(copies(&lab).await, [""; 0]);
}
