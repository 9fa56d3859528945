//! Patches of an object or of its status (PATCH), in all four forms.

use http::StatusCode;
use serde_json::Value;

use crate::codec;
use crate::managed_fields::Writer;
use crate::registry::Kind;
use crate::request::Request;
use crate::request::body::{self, Document};
use crate::request::media::{self, Encoding, PatchKind};
use crate::request::options::WriteOptions;
use crate::response::Answer;
use crate::state::Scope;
use crate::status::Status;
use nico_apiserver_apply::patch::{self as patches, MergeKeys, PatchError};

use super::decode::{self, Origin, Typed};
use super::strictness::Complaints;
use super::write::{self, Attempts, Update};
use super::{apply, create, escalation, update};

/// A patch, read but not applied.
#[derive(Debug)]
pub(super) struct Patch {
    /// Its form.
    pub kind: PatchKind,
    /// The document.
    pub document: Document,
    /// The options of the request.
    pub options: WriteOptions,
}

/// Changes an object, or a part of it.
pub(super) async fn patch(
    scope: &Scope<'_>,
    name: &str,
    subresource: Option<&str>,
) -> Result<Answer, Status> {
    let patch = read(scope)?;
    if patch.kind == PatchKind::Apply {
        return apply::apply(scope, name, subresource, &patch).await;
    }
    let kind = &scope.kind;
    let agent = scope.request.default_manager();
    let writer = Writer {
        manager: patch.options.field_manager.as_deref().unwrap_or(&agent),
        subresource,
    };
    let key = scope.key(name);
    let mut attempts = Attempts::default();
    loop {
        let attempt = async {
            let stored = scope
                .api
                .storage
                .get(&key)
                .await?
                .ok_or_else(|| Status::not_found(kind.resource_name(), name))?;
            let old = codec::decode(kind, &stored)?;
            let new = patched(&patch, &old, kind)?;
            let object = decode_patched(kind, scope.request, &patch, new)?;
            update::check_name(
                name,
                object["metadata"]["name"].as_str().unwrap_or_default(),
            )?;
            create::check_namespace(kind, scope.namespace(), &object)?;
            escalation::check(scope, Some(&old), &object)?;
            let wanted = Update {
                kind,
                stored: &stored,
                old: &old,
                new: object,
                subresource,
                uid_is_precondition: false,
                writer: Some(writer.clone()),
                dry_run: patch.options.dry_run,
            };
            let written = write::update(scope.api, wanted).await?;
            scope.request.warnings.extend(written.warnings);
            Ok(Answer::Object {
                code: StatusCode::OK,
                kind: kind.clone(),
                value: written.object,
            })
        };
        if let Some(done) = attempts.settle(kind, name, attempt.await)? {
            return Ok(done);
        }
    }
}

/// Reads a patch and its options.
///
/// # Errors
/// 400, 415 or 422.
pub(super) fn read(scope: &Scope<'_>) -> Result<Patch, Status> {
    let content_type = scope.request.header(&http::header::CONTENT_TYPE);
    let kind = media::patch_kind(content_type, scope.kind.custom().is_some())?;
    let options = WriteOptions::of_patch(&scope.request.query, kind == PatchKind::Apply)?;
    let bytes = &scope.request.body;
    let document = match kind {
        // JSON is YAML too, and what most clients send.
        PatchKind::Apply => body::parse(bytes, Encoding::Json)
            .or_else(|_| body::parse(bytes, Encoding::Yaml))
            .map_err(|error| Status::bad_request(format!("error decoding YAML: {error}")))?,
        _ => body::parse(bytes, Encoding::Json)
            .map_err(|error| Status::bad_request(format!("error decoding patch: {error}")))?,
    };
    let fits = match kind {
        PatchKind::Json => document.value.is_array(),
        _ => document.value.is_object(),
    };
    if !fits {
        let wanted = if kind == PatchKind::Json {
            "an array"
        } else {
            "an object"
        };
        return Err(Status::bad_request(format!(
            "error decoding patch: it must be {wanted}"
        )));
    }
    Ok(Patch {
        kind,
        document,
        options,
    })
}

/// Applies a patch to a document; `kind` gives the merge keys.
///
/// # Errors
/// What is wrong with the patch.
pub(super) fn patched(patch: &Patch, old: &Value, kind: &Kind) -> Result<Value, Status> {
    let document = &patch.document.value;
    let result = match patch.kind {
        PatchKind::Json => patches::json(old, document),
        PatchKind::Strategic => {
            patches::strategic(old, document, &MergeKeys::for_kind(&kind.group, &kind.kind))
        }
        PatchKind::Merge | PatchKind::Apply => {
            let mut merged = old.clone();
            patches::merge(&mut merged, document);
            Ok(merged)
        }
    };
    result.map_err(|error| match error {
        PatchError::TooManyOperations { .. } => Status::too_large(error.to_string()),
        PatchError::Malformed(why) => Status::bad_request(why),
        PatchError::Inapplicable(_) => Status::rejected_patch(),
        PatchError::Unmergeable(why) => Status::failure(why),
    })
}

/// The result of a patch must be an object of the kind.
///
/// # Errors
/// 422.
pub(super) fn decode_patched(
    kind: &Kind,
    request: &Request,
    patch: &Patch,
    result: Value,
) -> Result<Value, Status> {
    if !result.is_object() {
        return Err(Status::invalid_patch(
            &result,
            "the result is not an object",
        ));
    }
    check_type(kind, patch.kind, &result)?;
    let shown = result.clone();
    let unfit = |why: String| Status::invalid_patch(&shown, why);
    let Typed {
        object,
        unknown,
        repeated,
    } = decode::object(kind, result, Origin::Patch).map_err(unfit)?;
    let (bytes, document) = (&request.body, &patch.document);
    let complaints = Complaints::of_patch(kind, patch.kind, bytes, document, unknown);
    let tolerated = complaints
        .judge(patch.options.field_validation)
        .map_err(|why| unfit(format!("strict decoding error: {why}")))?;
    request.warnings.extend(tolerated);
    request.warnings.extend(repeated);
    Ok(object)
}

/// A patch cannot turn an object into one of another kind. A strategic merge works on an object
/// whose kind is known, and passes over what the patch says about it; that of a built-in kind is
/// known, too, when a patch takes it away.
fn check_type(kind: &Kind, form: PatchKind, result: &Value) -> Result<(), Status> {
    if form == PatchKind::Strategic {
        return Ok(());
    }
    let text = |name: &str| result[name].as_str().unwrap_or_default();
    let (api_version, given) = (text("apiVersion"), text("kind"));
    if kind.custom().is_some() {
        if given.is_empty() {
            return Err(Status::invalid_patch(result, "Object 'Kind' is missing"));
        }
        return decode::check_claimed_type(kind, result);
    }
    let differs = |given: &str, known: &str| !given.is_empty() && given != known;
    if differs(given, &kind.kind) || differs(api_version, &kind.api_version()) {
        let why = format!("no kind {given:?} is registered for version {api_version:?} here");
        return Err(Status::invalid_patch(result, why));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::registry::Registry;
    use crate::request::options::Query;

    #[test]
    fn a_strategic_merge_that_cannot_be_done_is_refused_as_a_real_server_does() {
        let deployments = Registry::new().find("apps", "v1", "deployments").unwrap();
        let in_pod = |spec: Value| json!({"spec": {"template": {"spec": spec}}});
        let old = in_pod(json!({"containers": [{"name": "a"}]}));
        for (change, expected) in [
            (json!({"containers": [{"image": "b"}]}), 500),
            (json!({"containers": [{"name": "a", "$patch": "b"}]}), 500),
            (
                json!({"$setElementOrder/containers": [{"name": "a"}], "containers": [{"name": "b"}]}),
                500,
            ),
            (json!({"$retainKeys": ["volumes"], "containers": []}), 400),
        ] {
            let text = in_pod(change).to_string();
            let patch = Patch {
                kind: PatchKind::Strategic,
                document: body::parse(text.as_bytes(), Encoding::Json).unwrap(),
                options: WriteOptions::of_patch(&Query::default(), false).unwrap(),
            };
            let refused = patched(&patch, &old, &deployments).unwrap_err();
            assert_eq!(refused.code, expected, "{text}");
        }
    }
}
