//! Server-side apply of Talos' bootstrap manifests: kube-proxy, CoreDNS, Flannel, and the user's own.
//!
//! Talos creates these objects once and never updates them. Unlike talosctl, nothing is pruned here.

use std::time::Duration;

use k8s_openapi::api::core::v1::ConfigMap;
use kube::api::{DynamicObject, Patch, PatchParams};
use kube::core::GroupVersionKind;
use kube::discovery::{Scope, pinned_kind};
use kube::{Api, Client};
use serde_json::{Value, json};
use tokio::time::Instant;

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

/// The result of applying the manifests.
pub(crate) struct Applied {
    /// The objects of Talos' inventory that are no longer among the manifests.
    pub(crate) obsolete: Vec<String>,
    /// The Deployments, DaemonSets and StatefulSets, each with its kind and name.
    workloads: Vec<(Api<DynamicObject>, String, String)>,
}

impl Applied {
    /// Waits until all workloads run their latest version, or says which one does not.
    pub(crate) async fn until_ready(&self, limit: Duration) -> Result<(), String> {
        let (started, mut pause) = (Instant::now(), Duration::from_millis(50));
        for (api, kind, name) in &self.workloads {
            while !api.get(name).await.is_ok_and(|it| is_rolled_out(&it)) {
                if started.elapsed() >= limit {
                    return Err(format!(
                        "{kind} {name} is not ready after {} s; see `nico health`",
                        limit.as_secs()
                    ));
                }
                tokio::time::sleep(pause).await;
                pause = (pause * 2).min(Duration::from_secs(2));
            }
        }
        Ok(())
    }
}

fn is_rolled_out(workload: &DynamicObject) -> bool {
    let (spec, status) = (&workload.data["spec"], &workload.data["status"]);
    let count = |key: &str| status[key].as_i64().unwrap_or_default();
    let (wanted, updated, available) = match status["desiredNumberScheduled"].as_i64() {
        Some(wanted) => (wanted, "updatedNumberScheduled", "numberAvailable"),
        None => (
            spec["replicas"].as_i64().unwrap_or(1),
            "updatedReplicas",
            "availableReplicas",
        ),
    };
    let is_updated = count(updated) >= wanted || spec["updateStrategy"]["type"] == "OnDelete";
    Some(count("observedGeneration")) >= workload.metadata.generation
        && is_updated
        && count(available) >= wanted
}

/// Applies the objects, and adds the new ones to Talos' inventory.
pub(crate) async fn apply(client: &Client, mut objects: Vec<Value>) -> Result<Applied, Error> {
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
    let (mut applied, mut workloads) = (Vec::new(), Vec::new());
    for mut object in objects {
        let name = format!(
            "{} {}",
            text(&object, "/kind"),
            text(&object, "/metadata/name")
        );
        if inventory.is_some() {
            object["metadata"]["annotations"]["config.k8s.io/owning-inventory"] = json!(INVENTORY);
        }
        let [kind, own] = ["/kind", "/metadata/name"].map(|it| text(&object, it).to_owned());
        let (key, api) = apply_one(client, object).await.map_err(failed(name))?;
        applied.push(key);
        if matches!(kind.as_str(), "Deployment" | "DaemonSet" | "StatefulSet") {
            workloads.push((api, kind, own));
        }
    }
    if inventory.is_some() {
        let data = Value::from_iter(applied.iter().map(|key| (key.as_str(), "")));
        let (parameters, patch) = (PatchParams::default(), Patch::Merge(json!({"data": data})));
        maps.patch(INVENTORY, &parameters, &patch)
            .await
            .map_err(failed(INVENTORY.to_owned()))?;
    }
    let listed = inventory
        .and_then(|it| it.data)
        .unwrap_or_default()
        .into_keys();
    let obsolete = listed.filter(|key| !applied.contains(key));
    Ok(Applied {
        obsolete: obsolete.map(|key| in_words(&key)).collect(),
        workloads,
    })
}

/// Gives its key in the inventory, and its API.
async fn apply_one(
    client: &Client,
    mut object: Value,
) -> Result<(String, Api<DynamicObject>), kube::Error> {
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
    let key = format!(
        "{namespace}_{}_{}_{}",
        name.replace(':', "__"),
        kind.group,
        kind.kind
    );
    Ok((key, api))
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
    fn a_workload_is_rolled_out_once_its_latest_generation_is_available_everywhere() {
        let daemon_set = |observed, updated, available| json!({"observedGeneration": observed, "desiredNumberScheduled": 3, "updatedNumberScheduled": updated, "numberAvailable": available});
        for (status, expected) in [
            (daemon_set(2, 3, 3), true),
            (daemon_set(1, 3, 3), false),
            (daemon_set(2, 2, 3), false),
            (daemon_set(2, 3, 2), false),
            (
                json!({"observedGeneration": 2, "updatedReplicas": 1, "availableReplicas": 1}),
                true,
            ),
            (json!({}), false),
        ] {
            let object = json!({"metadata": {"generation": 2}, "status": status});
            assert_eq!(
                is_rolled_out(&serde_json::from_value(object).unwrap()),
                expected,
                "{status}"
            );
        }
    }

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
