//! The cluster's Secret with the join token. The data of k3s and RKE2 opens only with the token of its time.

use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;
use kube::api::{Patch, PatchParams};
use nico_api::EtcdRestore;
use nico_cluster_plan::naming;
use nico_cluster_plan::plan::configuration::JOIN_TOKEN;
use nico_cluster_plan::secrets::{PREVIOUS_TOKEN, RESTORED_TOKEN};
use nico_distribution::TokenId;
use serde_json::json;

use crate::environment::{Environment, text_of};
use crate::error::Error;

pub(super) async fn read(
    environment: &Environment,
    restore: &EtcdRestore,
) -> Result<Option<String>, Error> {
    let secrets = environment.api::<Secret>(&restore.namespace().unwrap_or_default());
    let secret = secrets
        .get_opt(&naming::join_token(&restore.spec.cluster_ref.name))
        .await?;
    Ok(secret.and_then(|it| text_of(&it, JOIN_TOKEN)))
}

/// Stores the token of the restored data. A rollout delivers it to every machine.
pub(super) async fn store(
    environment: &Environment,
    restore: &EtcdRestore,
    token: &str,
) -> Result<(), Error> {
    let stored = read(environment, restore).await?;
    let Some(replaced) =
        stored.filter(|it| !token.is_empty() && TokenId::of(it) != TokenId::of(token))
    else {
        return Ok(());
    };
    let mut data = json!({JOIN_TOKEN: token, PREVIOUS_TOKEN: replaced});
    if restore.status.iter().any(|it| it.reverts_token) {
        data[RESTORED_TOKEN] = json!(token);
    }
    let secrets = environment.api::<Secret>(&restore.namespace().unwrap_or_default());
    let name = naming::join_token(&restore.spec.cluster_ref.name);
    secrets
        .patch(
            &name,
            &PatchParams::default(),
            &Patch::Merge(json!({"stringData": data})),
        )
        .await?;
    Ok(())
}
