//! Server-side apply of Talos' bootstrap manifests: kube-proxy, CoreDNS, Flannel, and the user's own.
//!
//! Talos creates these objects once and never updates them. Unlike talosctl, nothing is pruned here.

use k8s_openapi::api::core::v1::ConfigMap;
use kube::api::{DynamicObject, Patch, PatchParams};
use kube::core::GroupVersionKind;
use kube::discovery::{Scope, pinned_kind};
use kube::{Api, Client};
use serde_json::{Value, json};

/// Talos' own field manager, so that a field which a newer manifest lacks is removed.
const MANAGER: &str = "talos";

/// Since Talos 1.13, the ConfigMap in `kube-system` whose keys name all objects that were applied.
const INVENTORY: &str = "talos-bootstrap-manifests-inventory";

/// A manifest cannot be applied.
#[derive(Debug, thiserror::Error)]
#[error("cannot apply {object}")]
pub struct Error {
    object: String,
    /// The answer of the API.
    #[source]
    pub source: Box<kube::Error>,
}

/// Applies the objects, and gives those of Talos' inventory that are not among them.
pub(crate) async fn apply(client: &Client, mut objects: Vec<Value>) -> Result<Vec<String>, Error> {
    let failed = |object: String| {
        move |source| Error {
            object,
            source: Box::new(source),
        }
    };
    let maps: Api<ConfigMap> = Api::namespaced(client.clone(), "kube-system");
    let inventory = maps
        .get_opt(INVENTORY)
        .await
        .map_err(failed(INVENTORY.to_owned()))?;
    objects
        .sort_by_key(|it| !matches!(text(it, "/kind"), "Namespace" | "CustomResourceDefinition"));
    let mut applied = Vec::new();
    for mut object in objects {
        let name = format!(
            "{} {}",
            text(&object, "/kind"),
            text(&object, "/metadata/name")
        );
        if inventory.is_some() {
            object["metadata"]["annotations"]["config.k8s.io/owning-inventory"] = json!(INVENTORY);
        }
        applied.push(apply_one(client, object).await.map_err(failed(name))?);
    }
    let listed = inventory
        .and_then(|it| it.data)
        .unwrap_or_default()
        .into_keys();
    Ok(listed
        .filter(|key| !applied.contains(key))
        .map(|key| in_words(&key))
        .collect())
}

/// Gives its key in the inventory.
async fn apply_one(client: &Client, mut object: Value) -> Result<String, kube::Error> {
    let api_version = text(&object, "/apiVersion");
    let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
    let kind = GroupVersionKind::gvk(group, version, text(&object, "/kind"));
    let (resource, capabilities) = pinned_kind(client, &kind).await?;
    let name = text(&object, "/metadata/name").to_owned();
    let namespace = match (capabilities.scope, text(&object, "/metadata/namespace")) {
        (Scope::Cluster, _) => String::new(),
        (Scope::Namespaced, "") => "default".to_owned(),
        (Scope::Namespaced, namespace) => namespace.to_owned(),
    };
    let api: Api<DynamicObject> = match namespace.as_str() {
        "" => Api::all_with(client.clone(), &resource),
        namespace => Api::namespaced_with(client.clone(), namespace, &resource),
    };
    // The address of a Service cannot change, and a newer Talos may compute another.
    if kind.kind == "Service"
        && let Some(existing) = api.get_opt(&name).await?
    {
        for field in ["clusterIP", "clusterIPs"] {
            if let Some(wanted) = object.pointer_mut(&format!("/spec/{field}")) {
                *wanted = existing.data["spec"][field].clone();
            }
        }
    }
    api.patch(
        &name,
        &PatchParams::apply(MANAGER).force(),
        &Patch::Apply(object),
    )
    .await?;
    Ok(format!(
        "{namespace}_{}_{}_{}",
        name.replace(':', "__"),
        kind.group,
        kind.kind
    ))
}

/// A key of the inventory, `NAMESPACE_NAME_GROUP_KIND`, as `KIND NAMESPACE/NAME`.
fn in_words(key: &str) -> String {
    let mut from_end = key.rsplitn(3, '_');
    let (kind, rest) = (from_end.next().unwrap_or_default(), from_end.nth(1));
    match rest.and_then(|rest| rest.split_once('_')) {
        Some(("", name)) => format!("{kind} {}", name.replace("__", ":")),
        Some((namespace, name)) => format!("{kind} {namespace}/{}", name.replace("__", ":")),
        None => key.to_owned(),
    }
}

fn text<'a>(object: &'a Value, pointer: &str) -> &'a str {
    object
        .pointer(pointer)
        .and_then(Value::as_str)
        .unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_of_the_inventory_are_named_as_objects() {
        for (key, expected) in [
            (
                "kube-system_kube-dns__Service",
                "Service kube-system/kube-dns",
            ),
            (
                "_system__coredns_rbac.authorization.k8s.io_ClusterRole",
                "ClusterRole system:coredns",
            ),
            ("other", "other"),
        ] {
            assert_eq!(in_words(key), expected);
        }
    }
}
