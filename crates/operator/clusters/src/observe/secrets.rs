//! Reads the Secrets that machines use, and their copies.

use std::collections::{BTreeMap, BTreeSet};

use futures::{StreamExt, TryStreamExt, stream};
use k8s_openapi::api::core::v1::Secret;
use kube::api::ListParams;
use kube::core::PartialObjectMeta;
use kube::{Api, ResourceExt};
use nico_api::reason::ClusterReason;
use nico_api::{KubernetesCluster, Machine, labels};
use nico_cluster_plan::naming;
use nico_cluster_plan::observed::{OwnedSecret, Problem, claimant_uid};
use nico_cluster_plan::plan::configuration::JOIN_TOKEN;
use nico_cluster_plan::secrets::{RESTORED_TOKEN, SecretCopy, Secrets, login_of};
use nico_distribution::TokenId;

use crate::ownership::Ownership;
use crate::secrets::copy_of;

use super::{ObserveError, reading};

/// Number of Secrets that are read concurrently.
const CONCURRENT_READS: usize = 8;

/// Lists the metadata of the Secrets that have the cluster's label.
pub(super) async fn labeled(
    api: &Api<Secret>,
    cluster: &KubernetesCluster,
) -> Result<Vec<PartialObjectMeta<Secret>>, ObserveError> {
    let label = naming::label_value(&cluster.name_any());
    let labeled = ListParams::default().labels(&format!("{}={label}", labels::CLUSTER));
    let labeled = api.list_metadata(&labeled).await;
    Ok(labeled
        .map_err(reading(format!("the Secrets of cluster {label}")))?
        .items)
}

/// Returns the cluster's Secret copies among `labeled`, by name.
pub(super) fn copies(
    labeled: &[PartialObjectMeta<Secret>],
    ownership: &Ownership<'_>,
) -> BTreeMap<String, SecretCopy> {
    let labeled = labeled
        .iter()
        .filter(|it| ownership.has_secret(&it.metadata));
    let copies = labeled.filter_map(|it| {
        let of = it.annotations().get(labels::COPY_OF)?.clone();
        let created = it.creation_timestamp().map(|time| time.0);
        let uid = it.uid()?;
        Some((it.name_any(), SecretCopy { of, uid, created }))
    });
    copies.collect()
}

/// Maps each Secret that the cluster's machines use to the name of the copy for its current
/// content.
pub(super) async fn current<'a>(
    api: &Api<Secret>,
    cluster: &KubernetesCluster,
    machines: impl Iterator<Item = &'a Machine>,
    join_token: Option<&Secret>,
) -> Result<BTreeMap<String, String>, ObserveError> {
    let name = cluster.name_any();
    let claimed = machines.filter(|it| claimant_uid(it) == cluster.metadata.uid.as_deref());
    let keys: BTreeSet<String> = claimed
        .filter_map(|it| login_of(cluster, it).map(str::to_owned))
        .filter(|name| nico_api::names::is_object_name(name))
        .collect();
    let read = |key: String| {
        let api = api.clone();
        async move { secret(&api, &key).await }
    };
    let found: Vec<Option<Secret>> = stream::iter(keys)
        .map(read)
        .buffered(CONCURRENT_READS)
        .try_collect()
        .await?;
    let sources = found.iter().flatten().chain(join_token);
    let current = sources.filter_map(|it| Some((it.name_any(), copy_of(&name, it)?)));
    Ok(current.collect())
}

/// Reads a Secret. Returns `None` if it does not exist.
pub(super) async fn secret(
    secrets: &Api<Secret>,
    name: &str,
) -> Result<Option<Secret>, ObserveError> {
    secrets
        .get_opt(name)
        .await
        .map_err(reading(format!("Secret {name}")))
}

/// What the Secret with the join token says about that token.
pub(super) fn of_token(secret: Option<&Secret>) -> Secrets {
    let [token, restored] =
        [JOIN_TOKEN, RESTORED_TOKEN].map(|key| Some(TokenId::of(&text(secret?, key)?)));
    Secrets {
        is_token_restored: token.is_some() && token == restored,
        token,
        ..Secrets::default()
    }
}

pub(super) fn join_token_state(ownership: &Ownership<'_>, secret: Option<&Secret>) -> OwnedSecret {
    let Some(secret) = secret else {
        return OwnedSecret::Missing;
    };
    if text(secret, JOIN_TOKEN).is_none_or(|token| token.trim().is_empty()) {
        return OwnedSecret::Unusable(Problem {
            reason: ClusterReason::SecretNotFound,
            message: format!(
                "Secret {} has no key \"token\"; add the join token to it, or delete it",
                secret.name_any()
            ),
            needs_change: true,
        });
    }
    if ownership.has_secret(&secret.metadata) {
        OwnedSecret::Ours {
            uid: secret.uid().unwrap_or_default(),
        }
    } else {
        OwnedSecret::Foreign
    }
}

pub(super) fn text(secret: &Secret, key: &str) -> Option<String> {
    let value = secret.data.as_ref()?.get(key)?;
    String::from_utf8(value.0.clone()).ok()
}
