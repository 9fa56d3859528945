//! Derives the content and the name of a Secret's immutable copy.

use std::collections::BTreeMap;

use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;
use nico_cluster_plan::naming;
use nico_cluster_plan::plan::configuration::{BOOTSTRAP_TOKEN, JOIN_TOKEN, SSH_KEY};

/// The Secret keys that are delivered to machines, or from which a machine's key is derived. No other key is read.
const MACHINE_KEYS: [&str; 3] = [JOIN_TOKEN, BOOTSTRAP_TOKEN, SSH_KEY];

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
