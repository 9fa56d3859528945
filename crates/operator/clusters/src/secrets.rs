//! Reads the Secrets that machines use, and derives the name of an immutable copy from each
//! Secret's content.

use std::collections::{BTreeMap, BTreeSet};

use futures::{StreamExt, TryStreamExt, stream};
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use kube::api::ListParams;
use kube::core::PartialObjectMeta;
use kube::{Api, ResourceExt};
use nico_api::{KubernetesCluster, Machine, labels};
use nico_cluster_plan::secrets::{SecretCopy, key_of};

use crate::naming;
use crate::observe::{ObserveError, reading, secret};
use crate::observed::claimant_uid;
use crate::ownership::Ownership;
use crate::plan::configuration::{BOOTSTRAP_TOKEN, JOIN_TOKEN, SSH_KEY};

/// The Secret keys that are delivered to machines. No other key is copied.
const MACHINE_KEYS: [&str; 3] = [JOIN_TOKEN, BOOTSTRAP_TOKEN, SSH_KEY];

/// Number of Secrets that are read concurrently.
const CONCURRENT_READS: usize = 8;

/// Returns the entries of a Secret that are delivered to machines.
pub(crate) fn for_machines(secret: &Secret) -> BTreeMap<&str, ByteString> {
    let data = secret.data.iter().flatten();
    data.filter(|(key, _)| MACHINE_KEYS.contains(&key.as_str()))
        .map(|(key, value)| (key.as_str(), value.clone()))
        .collect()
}

/// Returns the name of the immutable copy of a Secret's current content, or `None` if the Secret has
/// no key that is delivered to machines.
pub(crate) fn copy_of(cluster: &str, secret: &Secret) -> Option<String> {
    let data = for_machines(secret);
    let text = serde_json::to_string(&data).ok()?;
    let hash = naming::content_hash(&text);
    (!data.is_empty()).then(|| naming::secret_copy(&secret.name_any(), cluster, &hash))
}

/// Lists the metadata of the Secrets that have the cluster's label.
pub(crate) async fn labeled(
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
pub(crate) fn copies(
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
pub(crate) async fn current<'a>(
    api: &Api<Secret>,
    cluster: &KubernetesCluster,
    machines: impl Iterator<Item = &'a Machine>,
    join_token: Option<&Secret>,
) -> Result<BTreeMap<String, String>, ObserveError> {
    let name = cluster.name_any();
    let claimed = machines.filter(|it| claimant_uid(it) == cluster.metadata.uid.as_deref());
    let keys: BTreeSet<String> = claimed
        .filter_map(|it| key_of(cluster, it).map(str::to_owned))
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
