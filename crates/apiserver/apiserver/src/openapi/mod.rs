//! OpenAPI v2 and v3: the schemas of everything that is served.

mod merge_keys;
mod paths;
mod protobuf;
mod schemas;

use bytes::Bytes;
use serde_json::{Map, Value, json};
use sha2::{Digest, Sha256};

use crate::registry::{Kind, Registry};
use crate::request::Request;
use crate::response::Answer;
use crate::status::Status;

use paths::Dialect;

/// `/openapi/v3`: where the documents of the groups are.
pub(crate) fn v3_index(registry: &Registry, request: &Request) -> Answer {
    let mut paths = Map::new();
    for group in registry.groups() {
        for version in &group.versions {
            let path = path(&group.name, &version.name);
            let url = url(&path, &hash(&version.kinds));
            paths.insert(path, json!({"serverRelativeURL": url}));
        }
    }
    tagged(
        request,
        "application/json",
        json!({"paths": paths}).to_string(),
    )
}

fn path(group: &str, version: &str) -> String {
    match group {
        "" => format!("api/{version}"),
        name => format!("apis/{name}/{version}"),
    }
}

/// The URL under which a document never changes.
fn url(path: &str, hash: &str) -> String {
    format!("/openapi/v3/{path}?hash={hash}")
}

/// Changes when the kinds do, or this program.
fn hash(kinds: &[std::sync::Arc<Kind>]) -> String {
    let mut hasher = Sha256::new();
    hasher.update(env!("CARGO_PKG_VERSION"));
    for kind in kinds {
        hasher.update(kind.kind.as_bytes());
        if let Some(custom) = kind.custom() {
            hasher.update(custom.open_api.to_string().as_bytes());
        }
    }
    hex::encode_upper(hasher.finalize())
}

/// A document with its tag, or only that it is the one that the client has.
fn tagged(request: &Request, content_type: &'static str, document: impl Into<Bytes>) -> Answer {
    let document = document.into();
    let tag = format!("\"{}\"", hex::encode_upper(Sha256::digest(&document)));
    if request.header(&http::header::IF_NONE_MATCH) == Some(&tag) {
        return Answer::unchanged(&tag);
    }
    Answer::tagged(content_type, document, &tag)
}

/// `/openapi/v3/...`: the document of one group and version. The parameter `hash` is that of the
/// index.
///
/// # Errors
/// 404 if it is not served.
pub(crate) fn v3(
    registry: &Registry,
    group: &str,
    version: &str,
    request: &Request,
) -> Result<Answer, Status> {
    let groups = registry.groups();
    let kinds = groups
        .iter()
        .find(|known| known.name == group)
        .and_then(|known| known.versions.iter().find(|known| known.name == version))
        .map(|version| version.kinds.as_slice())
        .ok_or_else(Status::unknown_path)?;
    let hash = hash(kinds);
    let asked = request.query.get("hash");
    if asked.is_some_and(|asked| asked != hash) {
        return Ok(Answer::moved(&url(&path(group, version), &hash)));
    }
    let tag = format!("\"{hash}\"");
    let answer = if request.header(&http::header::IF_NONE_MATCH) == Some(&tag) {
        Answer::unchanged(&tag)
    } else {
        Answer::tagged("application/json", v3_document(kinds).to_string(), &tag)
    };
    Ok(match asked {
        Some(_) => answer.immutable(),
        None => answer,
    })
}

fn v3_document(kinds: &[std::sync::Arc<Kind>]) -> Value {
    let mut schemas: Map<String, Value> = Map::new();
    let mut paths = Map::new();
    for kind in kinds {
        schemas::add(kind, &mut schemas);
        paths::add(kind, &mut paths, Dialect::V3);
    }
    schemas.values_mut().for_each(schemas::wrap_references);
    json!({
        "openapi": "3.0.0",
        "info": {"title": "Kubernetes", "version": "v1.36.0"},
        "paths": paths,
        "components": {"schemas": schemas},
    })
}

/// `/openapi/v2`: one document for everything.
///
/// # Errors
/// 406 for clients that take neither JSON nor protocol buffers.
pub(crate) fn v2(registry: &Registry, request: &Request) -> Result<Answer, Status> {
    let accept = request.header(&http::header::ACCEPT).unwrap_or_default();
    let protobuf = PROTOBUF_WANTED.iter().any(|media| accept.contains(media));
    let json = accept.is_empty() || accept.contains("json") || accept.contains("*/*");
    if !protobuf && !json {
        return Err(Status::not_acceptable(
            "only the following media types are accepted: application/json, \
             application/com.github.proto-openapi.spec.v2@v1.0+protobuf",
        ));
    }
    let mut schemas: Map<String, Value> = Map::new();
    let mut paths = Map::new();
    for group in registry.groups() {
        for kind in group.versions.iter().flat_map(|version| &version.kinds) {
            schemas::add(kind, &mut schemas);
            paths::add(kind, &mut paths, Dialect::V2);
        }
    }
    let mut definitions = Value::Object(schemas);
    schemas::to_v2(&mut definitions);
    let document = json!({
        "swagger": "2.0",
        "info": {"title": "Kubernetes", "version": "v1.36.0"},
        "paths": paths,
        "definitions": definitions,
    });
    Ok(if protobuf {
        tagged(request, PROTOBUF, protobuf::document(&document))
    } else {
        tagged(request, "application/json", document.to_string())
    })
}

/// The protocol-buffer form as clients ask for it.
const PROTOBUF_WANTED: &[&str] = &[
    "application/com.github.proto-openapi.spec.v2@v1.0+protobuf",
    "application/com.github.proto-openapi.spec.v2.v1.0+protobuf",
];
/// The protocol-buffer form as it is answered: old clients cannot parse an at sign there.
const PROTOBUF: &str = "application/com.github.proto-openapi.spec.v2.v1.0+protobuf";
