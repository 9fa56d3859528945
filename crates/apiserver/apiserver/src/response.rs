//! Responses: documents, lists and streams, in the form that the client accepts.

use axum::body::Body;
use axum::response::Response;
use http::header::{
    CACHE_CONTROL, CONTENT_TYPE, ETAG, EXPIRES, HeaderName, HeaderValue, LOCATION, VARY,
};
use http::{Method, StatusCode};
use serde_json::{Value, json};

use crate::codec;
use crate::forms;
use crate::registry::Kind;
use crate::request::Request;
use crate::request::media::{Encoding, Form, Wanted};
use crate::status::Status;
use crate::table;

/// A successful answer.
#[derive(Debug)]
pub(crate) enum Answer {
    /// A document that is sent as it is.
    Document {
        /// The code.
        code: StatusCode,
        /// The document.
        value: Value,
    },
    /// An object or a list of a kind; other forms can be asked for.
    Object {
        /// The code.
        code: StatusCode,
        /// The kind.
        kind: std::sync::Arc<Kind>,
        /// The object or list.
        value: Value,
    },
    /// Something else.
    Raw(Response),
}

impl Answer {
    /// A document with code 200.
    pub(crate) fn json(value: Value) -> Self {
        Self::Document {
            code: StatusCode::OK,
            value,
        }
    }

    /// Bytes of a content type, with code 200.
    pub(crate) fn bytes(content_type: &'static str, bytes: impl Into<Body>) -> Self {
        let mut response = Response::new(bytes.into());
        response
            .headers_mut()
            .insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
        Self::Raw(response)
    }

    /// Bytes that a client may keep, with code 200. `tag` is their `ETag`.
    pub(crate) fn tagged(content_type: &'static str, bytes: impl Into<Body>, tag: &str) -> Self {
        let mut response = Response::new(bytes.into());
        let headers = response.headers_mut();
        headers.insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
        headers.insert(VARY, HeaderValue::from_static("Accept"));
        if let Ok(tag) = HeaderValue::from_str(tag) {
            headers.insert(ETAG, tag);
        }
        Self::Raw(response)
    }

    /// 204: there is nothing to tell.
    pub(crate) fn nothing() -> Self {
        let mut response = Response::new(Body::empty());
        *response.status_mut() = StatusCode::NO_CONTENT;
        Self::Raw(response)
    }

    /// 304: what the client keeps is still so.
    pub(crate) fn unchanged(tag: &str) -> Self {
        let mut response = Response::new(Body::empty());
        *response.status_mut() = StatusCode::NOT_MODIFIED;
        if let Ok(tag) = HeaderValue::from_str(tag) {
            response.headers_mut().insert(ETAG, tag);
        }
        Self::Raw(response)
    }

    /// 301: it is somewhere else.
    pub(crate) fn moved(place: &str) -> Self {
        let mut response = Response::new(Body::empty());
        *response.status_mut() = StatusCode::MOVED_PERMANENTLY;
        if let Ok(place) = HeaderValue::from_str(place) {
            response.headers_mut().insert(LOCATION, place);
        }
        Self::Raw(response)
    }

    /// The answer, which is always the same under this URL: clients need not ask again.
    pub(crate) fn immutable(mut self) -> Self {
        if let Self::Raw(response) = &mut self {
            let forever = HeaderValue::from_static("public, immutable");
            response.headers_mut().insert(CACHE_CONTROL, forever);
            let end = jiff::Timestamp::now() + jiff::SignedDuration::from_hours(365 * 24);
            let end = end.strftime("%a, %d %b %Y %H:%M:%S GMT").to_string();
            if let Ok(end) = HeaderValue::from_str(&end) {
                response.headers_mut().insert(EXPIRES, end);
            }
        }
        self
    }

    /// The HTTP status code.
    pub(crate) fn code(&self) -> StatusCode {
        match self {
            Self::Document { code, .. } | Self::Object { code, .. } => *code,
            Self::Raw(response) => response.status(),
        }
    }

    /// Writes the answer as the client wants it.
    pub(crate) fn respond(self, request: &Request) -> Response {
        let wanted = request.wanted().unwrap_or_default();
        match self {
            Self::Document { code, value } => write(code, &value, wanted),
            Self::Raw(response) => response,
            Self::Object { code, kind, value } => {
                let include = request.query.get("includeObject");
                match in_form(&kind, value, wanted, include) {
                    Ok(value) => write(code, &value, wanted),
                    Err(status) => error(&status),
                }
            }
        }
    }
}

/// Brings an object or a list into another form.
///
/// # Errors
/// 406 if an object's form was asked for a list or the other way round, 400 for a bad
/// `includeObject`.
fn in_form(
    kind: &Kind,
    value: Value,
    wanted: Wanted,
    include: Option<&str>,
) -> Result<Value, Status> {
    let is_list = value["items"].is_array() && value["kind"] == kind.list_kind.as_str();
    // Answers of other kinds, such as a Status, have no other form.
    if !is_list && value["kind"] != kind.kind.as_str() {
        return Ok(value);
    }
    match wanted.form {
        Form::Object => Ok(value),
        Form::Table => table::render(kind, &value, include, wanted.meta_version),
        Form::Partial if is_list => Err(Status::not_acceptable(format!(
            "you requested PartialObjectMetadata, but the requested object is a list ({})",
            list_in_go(kind)
        ))),
        Form::Partial => Ok(forms::partial(kind, &value, wanted.meta_version)),
        Form::PartialList if is_list => {
            let items = value["items"].as_array().map_or_default(Vec::as_slice);
            let items: Vec<Value> = items
                .iter()
                .map(|item| forms::partial(kind, item, wanted.meta_version))
                .collect();
            // Without items, a real server has no list of them.
            let items = (!items.is_empty()).then_some(items);
            Ok(json!({
                "kind": "PartialObjectMetadataList",
                "apiVersion": format!("meta.k8s.io/{}", wanted.meta_version),
                "metadata": without_empty_continue(&value["metadata"]),
                "items": items,
            }))
        }
        Form::PartialList => Err(Status::not_acceptable(
            "you requested PartialObjectMetadataList, but the requested object is not a list",
        )),
    }
}

/// A list as a real server names it in errors: by its type in Go.
fn list_in_go(kind: &Kind) -> String {
    if kind.custom().is_some() {
        return "*unstructured.UnstructuredList".to_owned();
    }
    let package = kind.group.split('.').next().filter(|name| !name.is_empty());
    format!("*{}.{}", package.unwrap_or("core"), kind.list_kind)
}

/// Only lists of custom resources say that nothing follows.
fn without_empty_continue(metadata: &Value) -> Value {
    let mut metadata = metadata.clone();
    if metadata["continue"] == ""
        && let Some(fields) = metadata.as_object_mut()
    {
        fields.shift_remove("continue");
    }
    metadata
}

/// The answer for an error of a request, in the encoding that the client accepts.
pub(crate) fn refusal(request: &Request, status: &Status) -> Response {
    error_as(request.wanted().unwrap_or_default(), status)
}

/// The answer for an error, as JSON.
pub(crate) fn error(status: &Status) -> Response {
    error_as(Wanted::default(), status)
}

fn error_as(wanted: Wanted, status: &Status) -> Response {
    let mut response = write(status.code, &status.to_value(), wanted);
    if let Some(seconds) = status.details.retry_after_seconds {
        response
            .headers_mut()
            .insert(http::header::RETRY_AFTER, seconds.into());
    }
    response
}

fn write(code: StatusCode, value: &Value, wanted: Wanted) -> Response {
    let (content_type, text) = match wanted.encoding {
        Encoding::Json | Encoding::Protobuf => {
            let text = if wanted.pretty {
                serde_json::to_vec_pretty(value).expect("a JSON value can be written")
            } else {
                codec::write_json(value)
            };
            ("application/json", text)
        }
        Encoding::Yaml => match serde_saphyr::to_string(value) {
            Ok(text) => ("application/yaml", text.into_bytes()),
            Err(failure) => {
                let status = Status::internal(format!("cannot write YAML: {failure}"));
                return error(&status);
            }
        },
    };
    let mut response = Response::new(Body::from(text));
    *response.status_mut() = code;
    response
        .headers_mut()
        .insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    response
}

/// Headers that every answer carries.
pub(crate) fn finish(mut response: Response, method: &Method) -> Response {
    let id = uuid::Uuid::new_v4().to_string();
    if let Ok(id) = HeaderValue::from_str(&id) {
        response
            .headers_mut()
            .insert(HeaderName::from_static("audit-id"), id);
    }
    let fresh = HeaderValue::from_static("no-cache, private");
    response.headers_mut().entry(CACHE_CONTROL).or_insert(fresh);
    if method == Method::HEAD {
        *response.body_mut() = Body::empty();
    }
    response
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::registry::Registry;

    #[test]
    fn a_list_of_metadata_without_items_has_null() {
        let kind = Registry::new().find("", "v1", "secrets").unwrap();
        let wanted = Wanted {
            form: Form::PartialList,
            ..Wanted::default()
        };
        let secret = json!({"kind": "Secret", "metadata": {"name": "a"}});
        for (items, is_null) in [(json!([]), true), (json!([secret]), false)] {
            let list = json!({"kind": "SecretList", "metadata": {}, "items": items});
            let shown = in_form(&kind, list, wanted, None).unwrap();
            assert_eq!(shown["items"].is_null(), is_null);
        }
    }
}
