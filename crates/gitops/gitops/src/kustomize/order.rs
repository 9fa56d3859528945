//! `sortOptions`: the order of the objects.

use crate::yaml::Node;

use super::object::Object;

/// Sorts the objects as the outermost kustomization says.
pub(super) fn sort(objects: &mut [Object], options: &Node) -> Result<(), String> {
    let legacy = options
        .get("legacySortOptions")
        .filter(|node| !node.is_null());
    match options.text_of("order").unwrap_or_default() {
        "fifo" if legacy.is_none() => Ok(()),
        "fifo" => Err("`legacySortOptions` are for the order `legacy`".to_owned()),
        "legacy" => {
            let kinds = |key: &str, usual: &[&'static str]| match legacy {
                None => usual.iter().map(|kind| (*kind).to_owned()).collect(),
                Some(options) => {
                    let kinds = options.get(key).map_or(&[][..], Node::items).iter();
                    kinds
                        .filter_map(|kind| kind.text().map(str::to_owned))
                        .collect::<Vec<_>>()
                }
            };
            let first = kinds("orderFirst", &FIRST);
            let last = kinds("orderLast", &LAST);
            objects.sort_by_cached_key(|object| key(object, &first, &last));
            Ok(())
        }
        other => Err(format!(
            "the order is `fifo` or `legacy`, and not {other:?}"
        )),
    }
}

/// The sort key: position of the kind, then the texts by which kustomize compares kinds and names.
fn key(object: &Object, first: &[String], last: &[String]) -> (isize, [String; 2]) {
    let place = |kinds: &[String]| {
        let place = kinds.iter().rposition(|kind| kind == object.kind());
        place.and_then(|place| isize::try_from(place).ok())
    };
    let count = isize::try_from(first.len()).unwrap_or(isize::MAX);
    let place = match (place(first), place(last)) {
        (_, Some(place)) => place + 1,
        (Some(place), None) => place - count,
        (None, None) => 0,
    };
    let or = |text: &str, nothing: &str| if text.is_empty() { nothing } else { text }.to_owned();
    let kind = format!(
        "{}_{}_{}",
        or(object.group(), "~G"),
        object.version(),
        object.kind()
    );
    let name = format!("{}|{}", or(object.namespace(), "~X"), object.name());
    (place, [kind, name])
}

/// The default `orderFirst` and `orderLast`.
const FIRST: [&str; 22] = [
    "Namespace",
    "ResourceQuota",
    "StorageClass",
    "CustomResourceDefinition",
    "ServiceAccount",
    "PodSecurityPolicy",
    "Role",
    "ClusterRole",
    "RoleBinding",
    "ClusterRoleBinding",
    "ConfigMap",
    "Secret",
    "Endpoints",
    "Service",
    "LimitRange",
    "PriorityClass",
    "PersistentVolume",
    "PersistentVolumeClaim",
    "Deployment",
    "StatefulSet",
    "CronJob",
    "PodDisruptionBudget",
];
const LAST: [&str; 2] = [
    "MutatingWebhookConfiguration",
    "ValidatingWebhookConfiguration",
];
