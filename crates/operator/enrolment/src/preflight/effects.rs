//! Finds the settings that are accepted, and do not protect as their owner would expect.

use std::collections::BTreeSet;

use k8s_openapi::api::core::v1::Secret;
use kube::api::DynamicObject;
use kube::{Api, ResourceExt};
use nico_api::{KubernetesCluster, Machine};
use nico_terminal::text::printable;
use nico_validation::{ineffective_fields, ineffective_settings};
use serde_json::json;

use super::take_members;
use crate::Fleet;

/// Returns the warnings for a cluster. `machines` are those of its namespace after `manifests` have been applied.
pub(super) async fn check(
    fleet: &Fleet,
    cluster: &KubernetesCluster,
    machines: &[Machine],
    manifests: &[DynamicObject],
) -> BTreeSet<String> {
    let mut free = machines.to_vec();
    let planes = [
        cluster.spec.control_plane.clone(),
        cluster.spec.data_plane(),
    ]
    .map(|it| take_members(&it, &mut free, &mut |_| {}));
    let [control_plane, workers] = planes.each_ref().map(Vec::from_iter);
    let mut warnings = ineffective_settings(cluster, &control_plane, &workers);
    let mut new_secrets = vec![];
    for object in manifests {
        let (kind, name) = (
            object.types.clone().unwrap_or_default().kind,
            object.name_any(),
        );
        let own = ineffective_fields(&json!(object)).into_iter();
        match &*kind {
            "KubernetesCluster" => warnings.extend(own.filter(|_| name == cluster.name_any())),
            "Secret" => {
                warnings.extend(has_one_recipient(object).then(|| {
                    format!("only one key decrypts the Secret {name}; if that is the server's, add your own, or a new server rejects the repository")
                }));
                new_secrets.push(name);
            }
            _ => warnings.extend(own.map(|it| format!("{kind} {name}: {it}"))),
        }
    }
    let clusters: Api<KubernetesCluster> =
        Api::namespaced(fleet.client().clone(), fleet.namespace());
    let secrets: Api<Secret> = Api::namespaced(fleet.client().clone(), fleet.namespace());
    let status = clusters
        .get(&cluster.name_any())
        .await
        .ok()
        .and_then(|it| it.status)
        .unwrap_or_default();
    for provider in &cluster.spec.notifications {
        let secret = &provider.secret_ref.name;
        let is_missing =
            !new_secrets.contains(secret) && matches!(secrets.get_opt(secret).await, Ok(None));
        let cause = is_missing
            .then(|| format!("Secret {secret} does not exist"))
            .or(status.failing_providers.get(&provider.name).cloned());
        warnings
            .extend(cause.map(|it| format!("notifications do not reach {}: {it}", provider.name)));
    }
    warnings.extend(
        status
            .refused_node_edits
            .iter()
            .map(|(name, cause)| format!("Machine {name}: spec.node is not in effect: {cause}")),
    );
    warnings.iter().map(|it| printable(it)).collect()
}

/// SOPS has a list of keys for each type.
fn has_one_recipient(secret: &DynamicObject) -> bool {
    let sops = &secret.data["sops"];
    let lists = sops
        .as_object()
        .into_iter()
        .flatten()
        .filter_map(|it| it.1.as_array());
    sops["age"].is_array() && lists.flatten().count() == 1
}
