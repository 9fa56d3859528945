//! Kinds made by CustomResourceDefinitions.

use std::collections::BTreeMap;
use std::sync::Arc;

use nico_objects::{conditions, values::items};
use serde_json::Value;
use tokio_util::sync::CancellationToken;

use crate::json_path::JsonPath;
use nico_apiserver_schema::Schema;

use super::{Behaviour, Kind, Source, Subresource, Verbs, priority};

/// What a definition says about one version of its kind.
#[derive(Debug)]
pub(crate) struct CustomResource {
    /// Name of the definition.
    pub definition: String,
    /// What it says about all versions.
    pub shared: Arc<Shared>,
    /// The structural schema; none if it cannot be used.
    pub schema: Option<Arc<Schema>>,
    /// The version in which objects are stored.
    pub storage_version: String,
    /// The webhook that would have to convert the kind between versions; none if only the
    /// `apiVersion` changes.
    pub conversion: Option<ConversionWebhook>,
    /// Whether the objects are being removed with their definition, so that nothing new may be made.
    pub terminating: bool,
    /// The schema as it was written, for OpenAPI.
    pub open_api: Value,
    /// `additionalPrinterColumns`.
    pub columns: Vec<Column>,
    /// JSON paths of fields that field selectors may name, such as `.spec.color`.
    pub selectable: Vec<String>,
    /// Where the scale subresource finds its numbers.
    pub scale: Option<ScalePaths>,
    /// A warning for those who use this version.
    pub deprecation: Option<String>,
}

/// What the kinds of a definition have in common. They are made anew when it changes.
#[derive(Debug)]
pub(crate) struct Shared {
    spec: Value,
    names: Value,
    /// The schemas of all versions that have a usable one, by version: stored objects are in the
    /// version that was the one to store in when they were written.
    pub schemas: BTreeMap<String, Arc<Schema>>,
    /// Cancelled when these kinds have gone or others are served in their place.
    pub replaced: CancellationToken,
}

impl Shared {
    /// Reads what a definition says about all versions.
    pub(crate) fn read(definition: &Value) -> Self {
        let schema = |version: &Value| {
            let schema = Schema::parse(&version["schema"]["openAPIV3Schema"]).ok()?;
            Some((text(&version["name"]), Arc::new(schema)))
        };
        Self {
            spec: definition["spec"].clone(),
            names: served_names(definition).clone(),
            schemas: items(&definition["spec"]["versions"])
                .filter_map(schema)
                .collect(),
            replaced: CancellationToken::new(),
        }
    }

    /// Whether a definition still says the same.
    pub(crate) fn is_of(&self, definition: &Value) -> bool {
        self.spec == definition["spec"] && self.names == *served_names(definition)
    }
}

/// A printer column.
#[derive(Clone, Debug)]
pub(crate) struct Column {
    /// The heading.
    pub name: String,
    /// `string`, `integer`, `number`, `boolean`, `date`.
    pub kind: String,
    /// Format of the type, may be empty.
    pub format: String,
    /// Text for people.
    pub description: String,
    /// 0 is always shown, more only in wide output.
    pub priority: i64,
    /// Where the value is.
    pub json_path: JsonPath,
}

/// `subresources.scale`.
#[derive(Clone, Debug)]
pub(crate) struct ScalePaths {
    /// Where the wanted replicas are, as `.spec.replicas`.
    pub spec_replicas: String,
    /// Where the replicas are.
    pub status_replicas: String,
    /// Where the selector is, if anywhere.
    pub label_selector: Option<String>,
}

/// `spec.conversion` with the strategy `Webhook`.
#[derive(Clone, Debug)]
pub(crate) struct ConversionWebhook {
    /// Where it is called.
    pub url: String,
    /// The version in which objects are stored.
    pub storage_version: String,
}

/// The kinds that a definition serves: one for each served version.
pub(crate) fn kinds(definition: &Value, shared: &Arc<Shared>) -> Vec<Kind> {
    items(&definition["spec"]["versions"])
        .filter(|version| version["served"] == true)
        .map(|version| kind(definition, version, shared))
        .collect()
}

/// Whether the objects of a definition are being removed, so that nothing new may be made. When they
/// are gone and something else still holds the definition, that is over.
pub(crate) fn is_terminating(definition: &Value) -> bool {
    conditions::is_true(&definition["status"], "Terminating")
}

/// The names under which a definition is served. Those that clash with others are not accepted;
/// only the accepted ones are served.
pub(crate) fn served_names(definition: &Value) -> &Value {
    let accepted = &definition["status"]["acceptedNames"];
    let is_judged = accepted["kind"]
        .as_str()
        .is_some_and(|kind| !kind.is_empty());
    if is_judged {
        accepted
    } else {
        &definition["spec"]["names"]
    }
}

fn kind(definition: &Value, version: &Value, shared: &Arc<Shared>) -> Kind {
    let spec = &definition["spec"];
    let names = served_names(definition);
    // Discovery lists them in this order, which is not that of the built-in kinds.
    let mut subresources = Vec::new();
    if version["subresources"]["status"].is_object() {
        subresources.push(Subresource {
            name: "status",
            kind: None,
            group_version: None,
            verbs: &["get", "patch", "update"],
        });
    }
    if version["subresources"]["scale"].is_object() {
        subresources.push(Subresource {
            name: "scale",
            kind: Some("Scale"),
            group_version: Some(("autoscaling", "v1")),
            verbs: &["get", "patch", "update"],
        });
    }
    Kind {
        group: text(&spec["group"]),
        version: text(&version["name"]),
        kind: text(&names["kind"]),
        list_kind: text(&names["listKind"]),
        plural: text(&spec["names"]["plural"]),
        singular: text(&names["singular"]),
        short_names: texts(&names["shortNames"]),
        categories: texts(&names["categories"]),
        namespaced: spec["scope"] == "Namespaced",
        verbs: Verbs::All,
        subresources,
        behaviour: Behaviour {
            generation: true,
            update_needs_version: true,
            ..Behaviour::default()
        },
        source: Source::Custom(Arc::new(custom_resource(definition, version, shared))),
    }
}

/// What is said of a deprecated version that says nothing itself: to use the best one that is newer.
fn deprecation(definition: &Value, version: &Value) -> String {
    let group = text(&definition["spec"]["group"]);
    let kind = text(&definition["spec"]["names"]["kind"]);
    let deprecated = text(&version["name"]);
    let better = items(&definition["spec"]["versions"])
        .filter(|other| other["served"] == true && other["deprecated"] != true)
        .map(|other| text(&other["name"]))
        .filter(|other| priority(other) > priority(&deprecated))
        .max_by_key(|other| priority(other));
    let advice = better.map_or(String::new(), |better| {
        format!("; use {group}/{better} {kind}")
    });
    format!("{group}/{deprecated} {kind} is deprecated{advice}")
}

fn custom_resource(definition: &Value, version: &Value, shared: &Arc<Shared>) -> CustomResource {
    let open_api = &version["schema"]["openAPIV3Schema"];
    let scale = &version["subresources"]["scale"];
    let deprecated = version["deprecated"] == true;
    CustomResource {
        definition: text(&definition["metadata"]["name"]),
        shared: shared.clone(),
        schema: shared.schemas.get(&text(&version["name"])).cloned(),
        storage_version: storage_version(definition)
            .map_or_default(|version| text(&version["name"])),
        conversion: conversion(definition),
        terminating: is_terminating(definition),
        open_api: open_api.clone(),
        columns: columns(&version["additionalPrinterColumns"]),
        selectable: items(&version["selectableFields"])
            .map(|field| text(&field["jsonPath"]))
            .collect(),
        scale: scale.is_object().then(|| ScalePaths {
            spec_replicas: text(&scale["specReplicasPath"]),
            status_replicas: text(&scale["statusReplicasPath"]),
            label_selector: scale["labelSelectorPath"].as_str().map(str::to_owned),
        }),
        deprecation: deprecated.then(|| {
            version["deprecationWarning"]
                .as_str()
                .map_or_else(|| deprecation(definition, version), str::to_owned)
        }),
    }
}

fn storage_version(definition: &Value) -> Option<&Value> {
    items(&definition["spec"]["versions"]).find(|known| known["storage"] == true)
}

fn conversion(definition: &Value) -> Option<ConversionWebhook> {
    let conversion = &definition["spec"]["conversion"];
    if conversion["strategy"] != "Webhook" {
        return None;
    }
    let client = &conversion["webhook"]["clientConfig"];
    let service = &client["service"];
    let url = client["url"].as_str().map_or_else(
        || {
            let (name, namespace) = (text(&service["name"]), text(&service["namespace"]));
            let port = service["port"].as_u64().unwrap_or(443);
            let path = text(&service["path"]);
            format!("https://{name}.{namespace}.svc:{port}{path}")
        },
        str::to_owned,
    );
    Some(ConversionWebhook {
        url,
        storage_version: text(&storage_version(definition)?["name"]),
    })
}

/// The printer columns. One with a path that cannot be read takes away those behind it, too.
fn columns(value: &Value) -> Vec<Column> {
    let column = |column: &Value| {
        Some(Column {
            name: text(&column["name"]),
            kind: text(&column["type"]),
            format: text(&column["format"]),
            description: text(&column["description"]),
            priority: column["priority"].as_i64().unwrap_or_default(),
            json_path: JsonPath::parse(column["jsonPath"].as_str()?)?,
        })
    };
    if items(value).next().is_some() {
        return items(value).map_while(column).collect();
    }
    vec![Column {
        name: "Age".into(),
        kind: "date".into(),
        format: String::new(),
        description: "Time since creation".into(),
        priority: 0,
        json_path: JsonPath::of_fields(["metadata", "creationTimestamp"]),
    }]
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

fn texts(value: &Value) -> Vec<String> {
    items(value).map(text).collect()
}

#[cfg(test)]
mod tests {
    use std::slice;

    use serde_json::json;

    use super::*;

    #[test]
    fn a_deprecated_version_points_at_the_best_one_that_is_newer() {
        let version = |name: &str, served: bool, deprecated: bool| json!({"name": name, "served": served, "deprecated": deprecated});
        let old = version("v1beta1", true, true);
        for (others, advice) in [
            (vec![], ""),
            (vec![version("v1alpha1", true, false)], ""),
            (
                vec![version("v1", false, false), version("v2", true, true)],
                "",
            ),
            (
                vec![version("v1", true, false), version("v2beta1", true, false)],
                "; use example.com/v1 Thing",
            ),
        ] {
            let versions = [slice::from_ref(&old), &others[..]].concat();
            let names = json!({"kind": "Thing"});
            let spec = json!({"group": "example.com", "names": names, "versions": versions});
            assert_eq!(
                deprecation(&json!({"spec": spec}), &old),
                format!("example.com/v1beta1 Thing is deprecated{advice}")
            );
        }
    }
}
