//! The strategic merge, by the rules of `pkg/machinery/config/merge` and the `Merge` methods of the types.

use nico_yaml::{Error, Node, Value};

use crate::path::Path;
use crate::schema::{self, Shape};

/// URLs, which Go merges part by part like any struct.
const URLS: &[&str] = &[
    "cluster.controlPlane.endpoint",
    "DiscoveryServiceConfig.endpoint",
    "KmsgLogConfig.url",
    "KubeClusterConfig.endpoint",
    "KubeExternalManifestConfig.url",
    "KubeServiceAccountConfig.issuer.issuerURL",
    "SideroLinkConfig.apiUrl",
];

/// Numbers behind pointers, where 0 is a value like any other.
const OPTIONAL_NUMBERS: &[&str] = &[
    "machine.network.kubespan.mtu",
    "BondConfig",
    "EthernetConfig",
    "KubeAPIServerConfig.apiPort",
    "KubeSpanConfig.mtu",
    "ZswapConfig",
];

/// The fields that every patch of a document sets, to nothing if it lacks them: the `Merge` methods
/// of expressions and sizes do not look whether there is a value.
///
/// The selector of `UnattendedInstallConfig` is kept, since Talos refuses the document without it.
pub(super) fn overwritten(kind: &str) -> &'static [&'static str] {
    match kind {
        "VolumeConfig" | "UserVolumeConfig" | "RawVolumeConfig" | "SwapVolumeConfig" => {
            &["provisioning.diskSelector", "provisioning.minSize"]
        }
        "ExistingVolumeConfig" => &["discovery.volumeSelector"],
        "LinkAliasConfig" => &["selector"],
        "OOMConfig" => &["triggerExpression", "cgroupRankingExpression"],
        _ => &[],
    }
}

/// Merges the map `right` of a shape into `left`.
pub(super) fn fields(
    left: &mut Node,
    right: &Node,
    path: &Path,
    shape: Shape,
) -> Result<(), Error> {
    for (key, value) in right.fields() {
        if value.is_null() && shape == Shape::Fields {
            continue;
        }
        let path = path.child(key);
        let target = left.entry(key);
        if target.is_null() && value.is_list() && schema::merge_key(&path).is_some() {
            // Such a list merges the items of one patch, too.
            *target = value.with(Value::List(Vec::new()));
        }
        merge(target, value, &path, shape)?;
    }
    Ok(())
}

fn merge(left: &mut Node, right: &Node, path: &Path, outer: Shape) -> Result<(), Error> {
    // From Talos 1.13 on an argument may be a list, and a patch replaces it whatever it is.
    let is_argument =
        outer == Shape::Texts && (left.is_list() || right.is_list() || path.is(&["*.extraArgs.*"]));
    if left.is_null() || is_argument || schema::is_replaced(path) {
        *left = right.clone();
        return Ok(());
    }
    if right.is_null() && outer == Shape::Entries {
        return Ok(());
    }
    let (was, is) = (type_name(left, outer), type_name(right, outer));
    if was != is {
        return Err(right.error(format!(
            "{} is {was}, and Talos cannot merge {is} into it",
            path.label()
        )));
    }
    match (&mut left.value, &right.value) {
        (Value::Map(_), _) => fields(left, right, path, schema::shape(outer, path))?,
        (Value::List(items), Value::List(added)) if path.is(&["ImageVerificationConfig.rules"]) => {
            // A rule replaces the last one for the same image that was there before this patch.
            let earlier = items.len();
            for rule in added {
                let is_same = |other: &Node| other.text_at("image") == rule.text_at("image");
                match items[..earlier].iter().rposition(is_same) {
                    Some(index) => items[index] = rule.clone(),
                    None => items.push(rule.clone()),
                }
            }
        }
        (Value::List(items), Value::List(added)) => {
            for item in added {
                let key = schema::merge_key(path);
                match key.and_then(|key| {
                    items
                        .iter_mut()
                        .find(|other| is_same_item(other, item, key))
                }) {
                    Some(existing) => fields(existing, item, path, Shape::Fields)?,
                    None => items.push(item.clone()),
                }
            }
        }
        _ if is_zero(right, path) => {}
        (Value::Text(old), Value::Text(new)) if path.is(URLS) => {
            let url = right.with(Value::Text(merged_url(old, new)));
            *left = Node {
                is_secret: left.is_secret || url.is_secret,
                ..url
            };
        }
        _ => *left = right.clone(),
    }
    Ok(())
}

/// The new URL, with the path and the query of the old one where it has none.
fn merged_url(old: &str, new: &str) -> String {
    fn parts(url: &str) -> [&str; 3] {
        let (rest, query) = url.split_at(url.find('?').unwrap_or(url.len()));
        let start = rest.find("://").map_or(0, |index| index + 3);
        let end = rest[start..]
            .find('/')
            .map_or(rest.len(), |index| start + index);
        [&rest[..end], &rest[end..], query]
    }
    let parts = parts(old).into_iter().zip(parts(new));
    parts
        .map(|(old, new)| if new.is_empty() { old } else { new })
        .collect()
}

/// Go cannot tell these from a field that was left out.
pub(super) fn is_zero(scalar: &Node, path: &Path) -> bool {
    match &scalar.value {
        Value::Number(number) => {
            number == "0" && (!path.is_within(OPTIONAL_NUMBERS) || path.is(&["BondConfig.mtu"]))
        }
        Value::Text(text) if text == "0s" => schema::is_duration(path),
        Value::Text(text) if path.is(&["NetworkDefaultActionConfig.ingress"]) => text == "accept",
        _ => scalar.text() == Some(""),
    }
}

fn type_name(node: &Node, outer: Shape) -> &'static str {
    match node.value {
        Value::Null => "null",
        Value::Map(_) => "a map",
        Value::List(_) => "a list",
        _ if outer != Shape::Free => "a scalar",
        Value::Bool(_) => "a boolean",
        Value::Number(_) => "a number",
        Value::Text(_) | Value::Plain(_) => "a string",
    }
}

fn is_same_item(left: &Node, right: &Node, key: &str) -> bool {
    if key != "interface" || right.text_at(key).is_some() {
        return left.is_map() && left.text_at(key) == right.text_at(key);
    }
    let (Some(left), Some(right)) = (left.at("deviceSelector"), right.at("deviceSelector")) else {
        return false;
    };
    // Talos compares the structs, in which `physical` is a pointer: two with it are never equal.
    let mut keys = left
        .fields()
        .iter()
        .chain(right.fields())
        .map(|(key, _)| key);
    right.at("physical").is_none() && keys.all(|key| left.text_at(key) == right.text_at(key))
}
