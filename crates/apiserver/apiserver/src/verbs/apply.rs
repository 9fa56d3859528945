//! Server-side apply of an object or of its status.

use http::StatusCode;
use serde_json::{Value, json};

use crate::codec;
use crate::managed_fields::{self, Writer};
use crate::registry::Source;
use crate::response::Answer;
use crate::state::Scope;
use crate::status::Status;

use super::decode::{self, Origin, Typed};
use super::patch::Patch;
use super::strictness::Complaints;
use super::unchanged::same_but_for_owners;
use super::write::{self, Attempts, Update, WriteError, Written};
use super::{create, escalation, update};

/// Applies a configuration; makes the object if there is none.
pub(super) async fn apply(
    scope: &Scope<'_>,
    name: &str,
    subresource: Option<&str>,
    patch: &Patch,
) -> Result<Answer, Status> {
    let kind = &scope.kind;
    let applied = configuration(scope, name, patch)?;
    let writer = Writer {
        manager: patch.options.field_manager.as_deref().unwrap_or_default(),
        subresource,
    };
    let dry_run = patch.options.dry_run;
    let key = scope.key(name);
    let mut attempts = Attempts::default();
    loop {
        let attempt = async {
            let stored = scope.api.storage.get(&key).await?;
            let answer = |code, written: Written| {
                scope.request.warnings.extend(written.warnings);
                Answer::Object {
                    code,
                    kind: kind.clone(),
                    value: written.object,
                }
            };
            let Some(stored) = stored else {
                if subresource.is_some() {
                    return Err(Status::not_found(kind.resource_name(), name).into());
                }
                let mut object = merged(scope, name, patch, &applied, None, &writer)?;
                // Unlike a POST, which is refused, it makes the object nevertheless.
                if let Some(metadata) = object["metadata"].as_object_mut() {
                    metadata.shift_remove("resourceVersion");
                }
                create::authorize(scope, name)?;
                create::admit(scope, name).await?;
                escalation::check(scope, None, &object)?;
                let namespace = scope.namespace();
                let created =
                    write::create(scope.api, kind, namespace, object, None, dry_run).await;
                return match created {
                    Ok(created) => Ok(answer(StatusCode::CREATED, created)),
                    // Somebody else has made it meanwhile.
                    Err(status) if status.reason == "AlreadyExists" && !dry_run => {
                        Err(WriteError::Disturbed)
                    }
                    Err(status) => Err(status.into()),
                };
            };
            let old = codec::decode(kind, &stored)?;
            let object = merged(scope, name, patch, &applied, Some(&old), &writer)?;
            escalation::check(scope, Some(&old), &object)?;
            let wanted = Update {
                kind,
                stored: &stored,
                old: &old,
                new: object,
                subresource,
                uid_is_precondition: false,
                writer: None,
                dry_run,
            };
            let updated = write::update(scope.api, wanted).await?;
            Ok(answer(StatusCode::OK, updated))
        };
        if let Some(done) = attempts.settle(kind, name, attempt.await)? {
            return Ok(done);
        }
    }
}

/// The applied configuration, checked.
fn configuration(scope: &Scope<'_>, name: &str, patch: &Patch) -> Result<Value, Status> {
    let kind = &scope.kind;
    let mut value = patch.document.value.clone();
    let (version, given) = (value["apiVersion"].as_str(), value["kind"].as_str());
    if version != Some(&kind.api_version()) || given != Some(&kind.kind) {
        let version = version.unwrap_or_default();
        let (group, version) = version.split_once('/').unwrap_or(("", version));
        return Err(Status::bad_request(format!(
            "invalid object type: {group}/{version}, Kind={}",
            given.unwrap_or_default()
        )));
    }
    if value["metadata"].is_null() {
        value["metadata"] = json!({});
    }
    decode::hold_numbers(&mut value);
    if let Source::BuiltIn(built_in) = &kind.source {
        let misfit = |why: String| {
            Status::failure(format!(
                "failed to create typed patch object ({}/{name}; {}, Kind={}): {why}",
                scope.namespace().unwrap_or_default(),
                kind.api_version(),
                kind.kind
            ))
        };
        let decoded = built_in.decode(&mut value.clone()).map_err(misfit)?;
        if let Some(field) = decoded.unknown.first() {
            return Err(misfit(format!(".{field}: field not declared in schema")));
        }
    }
    Ok(value)
}

/// The live object, if there is one, with the configuration in it.
fn merged(
    scope: &Scope<'_>,
    name: &str,
    patch: &Patch,
    applied: &Value,
    live: Option<&Value>,
    writer: &Writer<'_>,
) -> Result<Value, Status> {
    let kind = &scope.kind;
    let force = patch.options.force == Some(true);
    let merged = managed_fields::apply(kind, live, applied, writer, force).map_err(|status| {
        // A wrong type fails the merge, before any validation.
        match (scope.api.validation)(applied) {
            causes if causes.is_empty() || !status.code.is_server_error() => status,
            causes => Status::invalid(kind.kind_name(), name, causes),
        }
    })?;
    tell_repeated_keys(scope, patch)?;
    let uid = merged["metadata"]["uid"].as_str().unwrap_or_default();
    if live.is_none() && !uid.is_empty() {
        let why = format!(
            "uid mismatch: the provided object specified uid {uid}, and no existing object was \
             found"
        );
        return Err(Status::conflict(kind.resource_name(), name, why));
    }
    create::check_namespace(kind, scope.namespace(), &merged)?;
    let given = merged["metadata"]["name"].as_str().unwrap_or_default();
    update::check_name(name, given)?;
    // Who changes nothing does not set new defaults either.
    if live.is_some_and(|live| same_but_for_owners(live, &merged)) {
        return Ok(merged);
    }
    let Typed {
        object, repeated, ..
    } = decode::object(kind, merged, Origin::Apply).map_err(Status::bad_request)?;
    scope.request.warnings.extend(repeated);
    Ok(object)
}

/// Keys that a configuration has more than once are refused, or its applier is warned of them.
fn tell_repeated_keys(scope: &Scope<'_>, patch: &Patch) -> Result<(), Status> {
    let (bytes, document) = (&scope.request.body, &patch.document);
    let tolerated = Complaints::of_patch(&scope.kind, patch.kind, bytes, document, Vec::new())
        .judge(patch.options.field_validation)
        .map_err(|why| Status::bad_request(format!("error strict decoding YAML: {why}")))?;
    scope.request.warnings.extend(tolerated);
    Ok(())
}
