//! Discovery: groups, versions, resources, the version, health, and who issues tokens.

pub(crate) mod openid;

use std::collections::BTreeSet;
use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use http::StatusCode;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use crate::registry::{Group, Kind, Registry, Version};
use crate::request::Request;
use crate::request::media;
use crate::request::options::Query;
use crate::request::path::Target;
use crate::response::Answer;
use crate::status::Status;
use nico_apiserver_storage::Storage;

/// How long the storage may take to count as healthy.
const HEALTH_TIMEOUT: Duration = Duration::from_secs(2);

/// What must hold for the server to be well.
const WELL: &[&str] = &["ping", "log", "etcd", "poststarthook/start-informers"];

/// What must hold for it to take requests.
const READY: &[&str] = &[
    "ping",
    "log",
    "etcd",
    "etcd-readiness",
    "informer-sync",
    "poststarthook/start-informers",
    "shutdown",
];

/// What may be done with custom resources, in the order in which kube-apiserver has it for them.
const CUSTOM_VERBS: &[&str] = &[
    "delete",
    "deletecollection",
    "get",
    "list",
    "patch",
    "create",
    "update",
    "watch",
];

/// The version of Kubernetes whose API is imitated.
const MINOR: &str = "36";

/// Answers `/api`, `/apis` and what is directly below.
///
/// # Errors
/// 404 for groups and versions that are not served.
pub(crate) fn document(
    registry: &Registry,
    target: &Target,
    request: &Request,
) -> Result<Answer, Status> {
    let groups = registry.groups();
    let accept = request.header(&http::header::ACCEPT);
    let aggregates = matches!(target, Target::CoreVersions | Target::Groups);
    if !(aggregates && media::wants_aggregated(accept).is_some()) {
        media::negotiate(accept)?;
    }
    match target {
        Target::Root => Ok(Answer::json(json!({"paths": paths(&groups)}))),
        Target::CoreVersions | Target::Groups => {
            let core = *target == Target::CoreVersions;
            let groups: Vec<&Group> = groups
                .iter()
                .filter(|group| group.name.is_empty() == core)
                .collect();
            match media::wants_aggregated(accept) {
                Some(version) => Ok(aggregated(&groups, version, request)),
                None if core => Ok(Answer::json(core_versions())),
                None => {
                    let groups: Vec<Value> = groups.iter().map(|group| summary(group)).collect();
                    Ok(Answer::json(json!({
                        "kind": "APIGroupList", "apiVersion": "v1", "groups": groups,
                    })))
                }
            }
        }
        Target::Group(name) => {
            let group = groups
                .iter()
                .find(|group| group.name == *name && !name.is_empty());
            let mut document = summary(group.ok_or_else(Status::unknown_path)?);
            document["kind"] = "APIGroup".into();
            document["apiVersion"] = "v1".into();
            Ok(Answer::json(document))
        }
        Target::Resources { group, version } => {
            let group = groups.iter().find(|known| known.name == *group);
            let versions = group.map_or_default(|group| group.versions.as_slice());
            let version = versions.iter().find(|known| known.name == *version);
            Ok(Answer::json(resource_list(
                version.ok_or_else(Status::unknown_path)?,
            )))
        }
        _ => Err(Status::unknown_path()),
    }
}

/// All paths below which something is served.
fn paths(groups: &[Group]) -> Vec<String> {
    let mut paths: Vec<String> = ["/api", "/apis", "/healthz", "/livez", "/readyz"]
        .into_iter()
        .chain(["/metrics", "/openapi/v2", "/openapi/v3", "/version"])
        .chain(["/.well-known/openid-configuration", "/openid/v1/jwks"])
        .map(str::to_owned)
        .collect();
    for group in groups {
        let base = match group.name.as_str() {
            "" => "/api".to_owned(),
            name => format!("/apis/{name}"),
        };
        paths.extend(group.versions.iter().map(|v| format!("{base}/{}", v.name)));
        paths.push(base);
    }
    paths.sort_unstable();
    paths.dedup();
    paths
}

/// `/version`.
pub(crate) fn version() -> Value {
    json!({
        "major": "1",
        "minor": MINOR,
        "gitVersion": format!("v1.{MINOR}.0+nico"),
        "gitCommit": "",
        "gitTreeState": "clean",
        "buildDate": "1970-01-01T00:00:00Z",
        "goVersion": "",
        "compiler": "rustc",
        "platform": format!("{}/{}", std::env::consts::OS, architecture()),
    })
}

/// The name that Kubernetes has for this machine's architecture.
fn architecture() -> &'static str {
    match std::env::consts::ARCH {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        other => other,
    }
}

/// `/healthz`, `/livez`, `/readyz`: whether the server works, and its storage, which is called
/// `etcd` here whatever it is.
///
/// # Errors
/// 404 for a check that does not exist.
pub(crate) async fn health(
    storage: &dyn Storage,
    endpoint: &str,
    check: Option<&str>,
    query: &Query,
) -> Result<Answer, Status> {
    let checks = match endpoint {
        "readyz" => READY,
        _ => WELL,
    };
    if check.is_some_and(|check| !checks.contains(&check)) {
        return Err(Status::unknown_path());
    }
    let excluded = query.all("exclude");
    let of_storage = |check: &&str| check.starts_with("etcd");
    let asked = match check {
        Some(check) => of_storage(&check),
        None => checks
            .iter()
            .any(|it| of_storage(it) && !excluded.contains(it)),
    };
    let healthy = !asked || is_healthy(storage).await;
    let whole = check.is_none() && (query.has("verbose") || !healthy);
    let mut text = String::from("ok");
    if whole {
        let line = |check: &&str| match *check {
            check if excluded.contains(&check) => format!("[+]{check} excluded: ok\n"),
            check if !healthy && of_storage(&check) => {
                format!("[-]{check} failed: reason withheld\n")
            }
            check => format!("[+]{check} ok\n"),
        };
        text = checks.iter().map(line).collect();
        let unknown: BTreeSet<String> = excluded
            .iter()
            .filter(|check| !checks.contains(check))
            .map(|check| format!("{check:?}"))
            .collect();
        if !unknown.is_empty() {
            let unknown = Vec::from_iter(unknown).join(",");
            text.push_str(&format!(
                "warn: some health checks cannot be excluded: no matches for {unknown}\n"
            ));
        }
        let verdict = if healthy { "passed" } else { "failed" };
        text.push_str(&format!("{endpoint} check {verdict}\n"));
    } else if !healthy {
        text = "internal server error: the storage does not answer\n".to_owned();
    }
    let mut answer = Answer::bytes("text/plain; charset=utf-8", text);
    if let (false, Answer::Raw(response)) = (healthy, &mut answer) {
        *response.status_mut() = StatusCode::INTERNAL_SERVER_ERROR;
    }
    Ok(answer)
}

async fn is_healthy(storage: &dyn Storage) -> bool {
    match tokio::time::timeout(HEALTH_TIMEOUT, storage.revision()).await {
        Ok(Ok(_)) => true,
        Ok(Err(error)) => {
            tracing::warn!(%error, "the storage health check failed");
            false
        }
        Err(_) => {
            tracing::warn!(timeout = ?HEALTH_TIMEOUT, "the storage health check timed out");
            false
        }
    }
}

fn core_versions() -> Value {
    json!({
        "kind": "APIVersions",
        "versions": ["v1"],
        "serverAddressByClientCIDRs": [],
    })
}

fn summary(group: &Group) -> Value {
    let version = |version: &Version| json!({"groupVersion": group_version(&group.name, &version.name), "version": version.name});
    json!({
        "name": group.name,
        "versions": group.versions.iter().map(version).collect::<Vec<_>>(),
        "preferredVersion": group.versions.first().map(version),
    })
}

fn group_version(group: &str, version: &str) -> String {
    if group.is_empty() {
        version.to_owned()
    } else {
        format!("{group}/{version}")
    }
}

fn resource_list(version: &Version) -> Value {
    let mut resources = Vec::new();
    for kind in &version.kinds {
        let mut resource = json!({
            "name": kind.plural,
            "singularName": kind.singular,
            "namespaced": kind.namespaced,
            "kind": kind.kind,
            "verbs": offered_verbs(kind),
        });
        add_names(&mut resource, kind);
        if kind.verbs.is_stored() {
            resource["storageVersionHash"] = storage_version_hash(kind).into();
        }
        resources.push(resource);
        for subresource in &kind.subresources {
            let mut resource = json!({
                "name": format!("{}/{}", kind.plural, subresource.name),
                "singularName": "",
                "namespaced": kind.namespaced,
                "kind": subresource.kind.unwrap_or(&kind.kind),
                "verbs": subresource.verbs,
            });
            if let Some((group, version)) = subresource.group_version {
                resource["group"] = group.into();
                resource["version"] = version.into();
            }
            resources.push(resource);
        }
    }
    let group_version = version
        .kinds
        .first()
        .map_or_default(|kind| kind.api_version());
    let mut list = json!({
        "kind": "APIResourceList", "groupVersion": group_version, "resources": resources,
    });
    // The core group is older than this field.
    if group_version.contains('/') {
        list["apiVersion"] = "v1".into();
    }
    list
}

/// What may be done with a resource. If its definition goes away, nothing new is made or changed.
fn offered_verbs(kind: &Kind) -> &'static [&'static str] {
    match kind.custom() {
        Some(custom) if custom.terminating => {
            &["delete", "deletecollection", "get", "list", "watch"]
        }
        Some(_) => CUSTOM_VERBS,
        None => kind.verbs.names(),
    }
}

/// By this, clients see that objects are stored in another version than before.
fn storage_version_hash(kind: &Kind) -> String {
    let (group, version) = (kind.storage_group(), kind.storage_version());
    let digest = Sha256::digest(format!("{group}/{version}/{}", kind.kind));
    BASE64_STANDARD.encode(&digest[..8])
}

fn add_names(resource: &mut Value, kind: &Kind) {
    if !kind.short_names.is_empty() {
        resource["shortNames"] = json!(kind.short_names);
    }
    if !kind.categories.is_empty() {
        resource["categories"] = json!(kind.categories);
    }
}

/// Clients keep the document and ask with its tag whether it is still the same.
fn aggregated(groups: &[&Group], version: &str, request: &Request) -> Answer {
    let items: Vec<Value> = groups
        .iter()
        .map(|group| {
            let versions: Vec<Value> = group.versions.iter().map(aggregated_version).collect();
            let metadata = if group.name.is_empty() {
                json!({})
            } else {
                json!({"name": group.name})
            };
            json!({"metadata": metadata, "versions": versions})
        })
        .collect();
    let document = json!({
        "kind": "APIGroupDiscoveryList",
        "apiVersion": format!("apidiscovery.k8s.io/{version}"),
        "metadata": {},
        "items": items,
    });
    let content_type = match version {
        "v2" => "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList",
        _ => "application/json;g=apidiscovery.k8s.io;v=v2beta1;as=APIGroupDiscoveryList",
    };
    let document = document.to_string();
    let digest = Sha256::digest(document.as_bytes());
    let hash: String = digest.iter().map(|byte| format!("{byte:02X}")).collect();
    let tag = format!("\"{hash}\"");
    if request.header(&http::header::IF_NONE_MATCH) == Some(&tag) {
        return Answer::unchanged(&tag);
    }
    Answer::tagged(content_type, document, &tag)
}

fn aggregated_version(version: &Version) -> Value {
    let response = |kind: &Kind, name: &str, group_version: Option<(&str, &str)>| {
        let (group, version) = group_version.unwrap_or((&kind.group, &kind.version));
        json!({"group": group, "version": version, "kind": name})
    };
    let resources: Vec<Value> = version
        .kinds
        .iter()
        .map(|kind| {
            let mut resource = json!({
                "resource": kind.plural,
                "responseKind": response(kind, &kind.kind, None),
                "scope": if kind.namespaced { "Namespaced" } else { "Cluster" },
                "singularResource": kind.singular,
                "verbs": offered_verbs(kind),
            });
            add_names(&mut resource, kind);
            let subresources: Vec<Value> = kind
                .subresources
                .iter()
                .map(|sub| {
                    let name = sub.kind.unwrap_or(&kind.kind);
                    json!({
                        "subresource": sub.name,
                        "responseKind": response(kind, name, sub.group_version),
                        "verbs": sub.verbs,
                    })
                })
                .collect();
            if !subresources.is_empty() {
                resource["subresources"] = Value::Array(subresources);
            }
            resource
        })
        .collect();
    json!({"version": version.name, "resources": resources, "freshness": "Current"})
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_new_is_offered_of_custom_resources_whose_definition_goes() {
        let registry = Registry::new();
        for (terminating, verbs) in [
            ("False", CUSTOM_VERBS),
            (
                "True",
                &["delete", "deletecollection", "get", "list", "watch"],
            ),
        ] {
            let definition = json!({
                "spec": {"versions": [{"name": "v1", "served": true}]},
                "status": {"conditions": [{"type": "Terminating", "status": terminating}]},
            });
            registry.serve("", &definition);
            let kind = registry.of_definition("").unwrap();
            assert_eq!(offered_verbs(&kind), verbs);
        }
    }

    #[test]
    fn the_stored_version_has_the_hash_of_kubernetes() {
        let registry = Registry::new();
        for (group, plural, hash) in [
            ("", "pods", "xPOwRZ+Yhw8="),
            ("apps", "deployments", "8aSe+NMegvE="),
            ("events.k8s.io", "events", "r2yiGXH7wu8="),
            ("autoscaling", "horizontalpodautoscalers", "qwQve8ut294="),
        ] {
            let kind = registry.find(group, "v1", plural).unwrap();
            assert_eq!(storage_version_hash(&kind), hash, "{plural}");
        }
    }
}
