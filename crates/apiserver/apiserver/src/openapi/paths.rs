//! Paths and operations of each kind.

use serde_json::{Map, Value, json};

use crate::registry::Kind;

/// The two versions of OpenAPI.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Dialect {
    /// Swagger 2.
    V2,
    /// OpenAPI 3.
    V3,
}

/// What is done with objects: the verb of Kubernetes, the method, and how operations call it.
const OPERATIONS: &[(&str, &str, &str)] = &[
    ("get", "get", "read"),
    ("update", "put", "replace"),
    ("patch", "patch", "patch"),
    ("delete", "delete", "delete"),
];

/// Adds the paths of a kind: clients look there for what can be asked.
pub(super) fn add(kind: &Kind, paths: &mut Map<String, Value>, dialect: Dialect) {
    let base = match kind.group.as_str() {
        "" => format!("/api/{}", kind.version),
        group => format!("/apis/{group}/{}", kind.version),
    };
    let everywhere = format!("{base}/{}", kind.plural);
    let collection = match kind.namespaced {
        true => format!("{base}/namespaces/{{namespace}}/{}", kind.plural),
        false => everywhere.clone(),
    };
    let has = |verb: &str| kind.verbs.names().contains(&verb);
    let space = if kind.namespaced { "Namespaced" } else { "" };
    let version = camel(&kind.group, &kind.version);
    let name = format!("{version}{space}{}", kind.kind);
    let own = (
        kind.group.as_str(),
        kind.version.as_str(),
        kind.kind.as_str(),
    );
    let mut add = |path: String, operations: Vec<(&str, Value)>| {
        let operations: Map<String, Value> = operations
            .into_iter()
            .map(|(method, operation)| (method.to_owned(), operation))
            .collect();
        if !operations.is_empty() {
            paths.insert(path, Value::Object(operations));
        }
    };
    let mut operations = Vec::new();
    if has("list") {
        operations.push((
            "get",
            operation("list", &format!("list{name}"), own, dialect),
        ));
    }
    if has("create") {
        let id = format!("create{name}");
        operations.push(("post", operation("post", &id, own, dialect)));
    }
    add(collection.clone(), operations);
    if kind.namespaced && has("list") {
        let id = format!("list{version}{}ForAllNamespaces", kind.kind);
        add(
            everywhere,
            vec![("get", operation("list", &id, own, dialect))],
        );
    }
    let of_object = |verbs: &[&str], suffix: &str, of: (&str, &str, &str)| {
        let offered = OPERATIONS.iter().filter(|(verb, ..)| verbs.contains(verb));
        let offered = offered.map(|(_, method, called)| {
            let id = format!("{called}{name}{suffix}");
            let mut operation = operation(method, &id, of, dialect);
            if *method == "patch" {
                add_media(&mut operation, kind, dialect);
            }
            (*method, operation)
        });
        offered.collect::<Vec<_>>()
    };
    let object = format!("{collection}/{{name}}");
    add(object.clone(), of_object(kind.verbs.names(), "", own));
    for subresource in &kind.subresources {
        let (suffix, of) = match subresource.name {
            "status" => ("Status", own),
            "scale" => ("Scale", ("autoscaling", "v1", "Scale")),
            _ => continue,
        };
        let path = format!("{object}/{}", subresource.name);
        add(path, of_object(subresource.verbs, suffix, of));
    }
}

/// An operation on a group, version and kind.
fn operation(action: &str, id: &str, of: (&str, &str, &str), dialect: Dialect) -> Value {
    let mut parameters = Vec::new();
    let query = |name: &str| match dialect {
        Dialect::V2 => json!({"name": name, "in": "query", "type": "string", "uniqueItems": true}),
        Dialect::V3 => json!({
            "name": name, "in": "query", "schema": {"type": "string", "uniqueItems": true},
        }),
    };
    if matches!(action, "post" | "put" | "patch") {
        parameters.extend(["dryRun", "fieldManager", "fieldValidation"].map(query));
    }
    if action == "patch" {
        parameters.push(query("force"));
    }
    let (group, version, kind) = of;
    json!({
        "operationId": id,
        "description": format!("{action} {kind}"),
        "parameters": parameters,
        "responses": {"200": {"description": "OK"}},
        "x-kubernetes-action": action,
        "x-kubernetes-group-version-kind": {"group": group, "version": version, "kind": kind},
    })
}

/// The forms of patches.
fn add_media(operation: &mut Value, kind: &Kind, dialect: Dialect) {
    let mut media = vec![
        "application/json-patch+json",
        "application/merge-patch+json",
    ];
    if kind.custom().is_none() {
        media.push("application/strategic-merge-patch+json");
    }
    media.push("application/apply-patch+yaml");
    match dialect {
        Dialect::V2 => operation["consumes"] = json!(media),
        Dialect::V3 => {
            let content = media.iter().map(|media| ((*media).to_owned(), json!({})));
            let content: Map<String, Value> = content.collect();
            operation["requestBody"] = json!({"content": content});
        }
    }
}

fn camel(group: &str, version: &str) -> String {
    let first = group
        .split('.')
        .next()
        .filter(|part| !part.is_empty())
        .unwrap_or("core");
    let capital = |text: &str| {
        let mut characters = text.chars();
        characters.next().map_or_else(String::new, |first| {
            first.to_uppercase().chain(characters).collect::<String>()
        })
    };
    format!("{}{}", capital(first), capital(version))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::registry::Registry;

    #[test]
    fn operations_are_where_they_can_be_asked_for() {
        let registry = Registry::new();
        let mut paths = Map::new();
        for (group, plural) in [("apps", "deployments"), ("", "bindings")] {
            let kind = registry.find(group, "v1", plural).unwrap();
            add(&kind, &mut paths, Dialect::V3);
        }
        let all = "/apis/apps/v1/deployments";
        let one = "/apis/apps/v1/namespaces/{namespace}/deployments/{name}";
        let (status, scale) = (format!("{one}/status"), format!("{one}/scale"));
        for (path, method, id) in [
            (all, "get", "listAppsV1DeploymentForAllNamespaces"),
            (one, "get", "readAppsV1NamespacedDeployment"),
            (&status, "put", "replaceAppsV1NamespacedDeploymentStatus"),
            (&scale, "patch", "patchAppsV1NamespacedDeploymentScale"),
        ] {
            assert_eq!(paths[path][method]["operationId"], id);
        }
        let bindings = &paths["/api/v1/namespaces/{namespace}/bindings"];
        assert!(bindings["get"].is_null() && bindings["post"].is_object());
    }
}
