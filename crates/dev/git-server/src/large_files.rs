//! The server of Git LFS for the repositories of a [`GitServer`](super::GitServer): downloads only.
//!
//! Requests and answers follow the documentation of Git LFS, `docs/api/batch.md` and
//! `docs/api/basic-transfers.md`: the media type in both headers (406 without), JSON of the
//! documented form (422), one of the client's transfers, an error of its own for each object that
//! is not there. No object is `authenticated`, so that whoever downloads has to log in again.

use std::path::{Path, PathBuf};

use axum::body::Body;
use axum::http::{HeaderMap, Method, Response, StatusCode, header};
use serde_json::{Value, json};

const MEDIA_TYPE: &str = "application/vnd.git-lfs+json";

/// The part of a URL between the repository and an object, or `batch`.
const OBJECTS: &str = "/info/lfs/objects/";

/// The answer to a request for `path`; `None` when that is none of Git LFS.
pub(super) fn answer(
    root: &Path,
    server: &str,
    method: &Method,
    path: &str,
    headers: &HeaderMap,
    body: &[u8],
) -> Option<Response<Body>> {
    let (repository, object) = path.split_once(OBJECTS)?;
    let stored = |object: &str| stored(&root.join(&repository[1..]), object);
    Some(match (method, object) {
        (&Method::POST, "batch") => {
            let href = |object: &str| format!("{server}{repository}{OBJECTS}{object}");
            match batch(headers, body, stored, href) {
                Ok(objects) => {
                    let answer = json!({"transfer": "basic", "objects": objects});
                    respond(StatusCode::OK, MEDIA_TYPE, answer.to_string())
                }
                Err((status, problem)) => {
                    let answer = json!({"message": problem});
                    respond(status, MEDIA_TYPE, answer.to_string())
                }
            }
        }
        (&Method::GET, object) => match stored(object).map(std::fs::read) {
            Some(Ok(content)) => respond(StatusCode::OK, "application/octet-stream", content),
            _ => respond(StatusCode::NOT_FOUND, MEDIA_TYPE, "{}"),
        },
        _ => respond(StatusCode::METHOD_NOT_ALLOWED, MEDIA_TYPE, "{}"),
    })
}

/// What a client that wants to download is told of each object.
fn batch(
    headers: &HeaderMap,
    body: &[u8],
    stored: impl Fn(&str) -> Option<PathBuf>,
    href: impl Fn(&str) -> String,
) -> Result<Vec<Value>, (StatusCode, &'static str)> {
    const INVALID: StatusCode = StatusCode::UNPROCESSABLE_ENTITY;
    let has_media_type = |name| {
        let value = headers.get(name).and_then(|value| value.to_str().ok());
        value.is_some_and(|value| value.split(';').next() == Some(MEDIA_TYPE))
    };
    if !has_media_type(header::ACCEPT) || !has_media_type(header::CONTENT_TYPE) {
        return Err((StatusCode::NOT_ACCEPTABLE, "another media type"));
    }
    let request: Value = serde_json::from_slice(body).map_err(|_| (INVALID, "no JSON"))?;
    if request["operation"] != "download" {
        return Err((StatusCode::FORBIDDEN, "nothing may be written"));
    }
    let transfers = request["transfers"].as_array();
    if transfers.is_some_and(|transfers| !transfers.contains(&json!("basic"))) {
        return Err((INVALID, "no transfer in common"));
    }
    if request.get("hash_algo").is_some_and(|it| it != "sha256") {
        return Err((StatusCode::CONFLICT, "another hash algorithm"));
    }
    let objects = request["objects"].as_array();
    let objects = objects.ok_or((INVALID, "no objects"))?;
    let about = |object: &Value| {
        let (Some(id), Some(size)) = (object["oid"].as_str(), object["size"].as_u64()) else {
            return Err((INVALID, "an object without oid or size"));
        };
        let length = stored(id).and_then(|path| Some(path.metadata().ok()?.len()));
        Ok(match length {
            Some(length) if length == size => json!({
                "oid": id, "size": size,
                "actions": {"download": {"href": href(id), "expires_in": 600}},
            }),
            Some(_) => json!({
                "oid": id, "size": size, "error": {"code": 422, "message": "Validation error"},
            }),
            None => json!({
                "oid": id, "size": size, "error": {"code": 404, "message": "Object does not exist"},
            }),
        })
    };
    objects.iter().map(about).collect()
}

/// Where `git lfs` keeps an object in a repository.
fn stored(repository: &Path, object: &str) -> Option<PathBuf> {
    let is_object = object.len() == 64 && object.bytes().all(|byte| byte.is_ascii_hexdigit());
    let path = || {
        let objects = repository.join("lfs/objects");
        objects.join(&object[..2]).join(&object[2..4]).join(object)
    };
    is_object.then(path).filter(|path| path.is_file())
}

fn respond(status: StatusCode, media_type: &str, body: impl Into<Body>) -> Response<Body> {
    let response = Response::builder()
        .status(status)
        .header(header::CONTENT_TYPE, media_type);
    response.body(body.into()).unwrap_or_default()
}
