//! Reads the Secrets that machines use, and tells each content by a name of its own.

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
use crate::ownership::Belonging;
use crate::plan::configuration::{BOOTSTRAP_TOKEN, JOIN_TOKEN, SSH_KEY};

/// The keys that machines get files from. Nothing else is copied.
const FOR_MACHINES: [&str; 3] = [JOIN_TOKEN, BOOTSTRAP_TOKEN, SSH_KEY];

/// How many Secrets are read at a time.
const AT_ONCE: usize = 8;

/// What a Secret has for machines.
pub(crate) fn for_machines(secret: &Secret) -> BTreeMap<&str, ByteString> {
    let data = secret.data.iter().flatten();
    data.filter(|(key, _)| FOR_MACHINES.contains(&key.as_str()))
        .map(|(key, value)| (key.as_str(), value.clone()))
        .collect()
}

/// The name of the copy of a Secret with its present content; `None` when it has nothing for machines.
pub(crate) fn copy_of(cluster: &str, secret: &Secret) -> Option<String> {
    let data = for_machines(secret);
    let text = serde_json::to_string(&data).ok()?;
    let hash = naming::content_hash(&text);
    (!data.is_empty()).then(|| naming::secret_copy(&secret.name_any(), cluster, &hash))
}

/// The Secrets that carry the name of a cluster, without what is in them.
pub(crate) async fn own(
    api: &Api<Secret>,
    cluster: &KubernetesCluster,
) -> Result<Vec<PartialObjectMeta<Secret>>, ObserveError> {
    let label = naming::label_value(&cluster.name_any());
    let own = ListParams::default().labels(&format!("{}={label}", labels::CLUSTER));
    let own = api.list_metadata(&own).await;
    Ok(own
        .map_err(reading(format!("the Secrets of cluster {label}")))?
        .items)
}

/// The copies among them.
pub(crate) fn copies(
    own: &[PartialObjectMeta<Secret>],
    belonging: &Belonging<'_>,
) -> BTreeMap<String, SecretCopy> {
    let own = own.iter().filter(|it| belonging.has_secret(&it.metadata));
    let copies = own.filter_map(|it| {
        let of = it.annotations().get(labels::COPY_OF)?.clone();
        let made = it.creation_timestamp().map(|time| time.0);
        let uid = it.uid()?;
        Some((it.name_any(), SecretCopy { of, uid, made }))
    });
    copies.collect()
}

/// The name of the copy with the present content of each Secret that the machines of a cluster use.
pub(crate) async fn current<'a>(
    api: &Api<Secret>,
    cluster: &KubernetesCluster,
    machines: impl Iterator<Item = &'a Machine>,
    join_token: Option<&Secret>,
) -> Result<BTreeMap<String, String>, ObserveError> {
    let name = cluster.name_any();
    let held = machines.filter(|it| claimant_uid(it) == cluster.metadata.uid.as_deref());
    let keys: BTreeSet<String> = held
        .filter_map(|it| key_of(cluster, it).map(str::to_owned))
        .collect();
    let read = |key: String| {
        let api = api.clone();
        async move { secret(&api, &key).await }
    };
    let found: Vec<Option<Secret>> = stream::iter(keys)
        .map(read)
        .buffered(AT_ONCE)
        .try_collect()
        .await?;
    let sources = found.iter().flatten().chain(join_token);
    let current = sources.filter_map(|it| Some((it.name_any(), copy_of(&name, it)?)));
    Ok(current.collect())
}
