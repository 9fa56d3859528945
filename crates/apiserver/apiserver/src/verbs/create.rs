//! Creation of objects (POST).

use http::StatusCode;
use nico_objects::Cause;
use serde::Deserialize;
use serde_json::Value;

use crate::access::{Attributes, Resource};
use crate::managed_fields::Writer;
use crate::objects;
use crate::registry::Kind;
use crate::request::options::WriteOptions;
use crate::response::Answer;
use crate::state::Scope;
use crate::status::{ResourceName, Status};
use nico_apiserver_storage::Revision;

use super::{decode, escalation, write};

/// Makes an object.
pub(super) async fn create(scope: &Scope<'_>) -> Result<Answer, Status> {
    let options = WriteOptions::read(&scope.request.query, "CreateOptions")?;
    let mut object = decode::body(&scope.kind, scope.request, options.field_validation)?;
    let name = object["metadata"]["name"]
        .as_str()
        .unwrap_or_default()
        .to_owned();
    check_namespace(&scope.kind, scope.namespace(), &object)?;
    admit(scope, &name).await?;
    escalation::check(scope, None, &object)?;
    if scope.kind.group == "certificates.k8s.io" {
        objects::note_requester(&mut object, &scope.request.identity);
    }
    if !options.dry_run {
        check_no_version(&object)?;
    }
    let agent = scope.request.default_manager();
    let writer = Writer {
        manager: options.field_manager.as_deref().unwrap_or(&agent),
        subresource: None,
    };
    let written = write::create(
        scope.api,
        &scope.kind,
        scope.namespace(),
        object,
        Some(writer),
        options.dry_run,
    )
    .await?;
    scope.request.warnings.extend(written.warnings);
    Ok(Answer::Object {
        code: StatusCode::CREATED,
        kind: scope.kind.clone(),
        value: written.object,
    })
}

/// A version tells an older object, and this one is new. What is no number tells nothing.
fn check_no_version(object: &Value) -> Result<(), Status> {
    let version = object["metadata"]["resourceVersion"].as_str();
    let version = version.and_then(|version| version.parse::<Revision>().ok());
    match version.unwrap_or_default() {
        0 => Ok(()),
        _ => Err(Status::failure(
            "resourceVersion should not be set on objects to be created",
        )),
    }
}

/// The namespace of the body, if it names one, is that of the path.
///
/// # Errors
/// 400 if it is another one.
pub(super) fn check_namespace(
    kind: &Kind,
    namespace: Option<&str>,
    object: &Value,
) -> Result<(), Status> {
    let given = object["metadata"]["namespace"].as_str().unwrap_or_default();
    if !kind.namespaced || given.is_empty() || Some(given) == namespace {
        return Ok(());
    }
    Err(Status::bad_request(
        "the namespace of the provided object does not match the namespace sent on the request",
    ))
}

/// Requests that make an object if there is none need the right to make it.
///
/// # Errors
/// 403.
pub(super) fn authorize(scope: &Scope<'_>, name: &str) -> Result<(), Status> {
    let wanted = Resource {
        verb: "create",
        group: &scope.kind.group,
        resource: &scope.kind.plural,
        subresource: "",
        namespace: scope.namespace().unwrap_or_default(),
        name,
    };
    let identity = &scope.request.identity;
    scope
        .api
        .access
        .check(identity, &Attributes::Resource(wanted))
}

/// What says of a namespace whether it goes away.
#[derive(Deserialize)]
struct Namespace {
    metadata: NamespaceMetadata,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct NamespaceMetadata {
    deletion_timestamp: Option<String>,
}

/// Nothing is created in a namespace that does not exist or is going away, nor of a kind whose
/// definition is going away.
///
/// # Errors
/// 404 or 403.
pub(super) async fn admit(scope: &Scope<'_>, name: &str) -> Result<(), Status> {
    if scope.kind.custom().is_some_and(|custom| custom.terminating) {
        let why = "create not allowed while custom resource definition is terminating";
        return Err(Status::forbidden(scope.kind.resource_name(), name, why));
    }
    let Some(namespace) = scope.namespace() else {
        return Ok(());
    };
    let namespaces = ResourceName {
        group: "",
        resource: "namespaces",
    };
    let key = format!("/namespaces/{namespace}");
    let stored = scope
        .api
        .storage
        .get(&key)
        .await?
        .ok_or_else(|| Status::not_found(namespaces, namespace))?;
    // Nothing else of it is read: this is done for every object that is made.
    let found: Namespace = serde_json::from_slice(&stored.value)
        .map_err(|error| Status::internal(format!("cannot read {key}: {error}")))?;
    if found.metadata.deletion_timestamp.is_none() {
        return Ok(());
    }
    let why = format!(
        "unable to create new content in namespace {namespace} because it is being terminated"
    );
    let mut status = Status::forbidden(scope.kind.resource_name(), name, why);
    status.details.causes.push(Cause::new(
        "metadata.namespace",
        "NamespaceTerminating",
        format!("namespace {namespace} is being terminated"),
    ));
    Err(status)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_new_object_has_no_version_yet() {
        for (version, is_fine) in [("5", false), ("0", true), ("x", true), ("", true)] {
            let object = json!({"metadata": {"resourceVersion": version}});
            assert_eq!(check_no_version(&object).is_ok(), is_fine, "{version:?}");
        }
    }
}
