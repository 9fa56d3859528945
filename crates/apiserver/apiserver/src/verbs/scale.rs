//! The scale subresource of workloads and custom resources.

use http::{Method, StatusCode};
use nico_objects::Cause;
use serde_json::{Value, json};

use crate::codec;
use crate::json_path;
use crate::managed_fields::{self, Writer};
use crate::objects;
use crate::registry::{Kind, builtin};
use crate::request::media::PatchKind;
use crate::request::options::WriteOptions;
use crate::response::Answer;
use crate::state::Scope;
use crate::status::{ResourceName, Status};

use super::write::{self, Attempts, Update, WriteError};
use super::{create, decode, get, patch, update};

/// The replicas in the scale of an object that does not say how many it wants, for a patch to
/// replace.
const UNSET: i32 = i32::MIN;

/// Reads or writes a scale.
pub(super) async fn answer(scope: &Scope<'_>, name: &str) -> Result<Answer, Status> {
    let kind = &scope.kind;
    let agent = scope.request.default_manager();
    match scope.request.method {
        Method::PUT => {
            let options = WriteOptions::read(&scope.request.query, "UpdateOptions")?;
            let object = decode::body(&builtin::scale(), scope.request, options.field_validation)?;
            check_place(scope, name, &object)?;
            let manager = options.field_manager.as_deref().unwrap_or(&agent);
            let change = |old: &Value| scaled(kind, old, &object, manager);
            write(scope, name, options.dry_run, true, change).await
        }
        Method::PATCH => {
            let patch = patch::read(scope)?;
            let manager = patch.options.field_manager.as_deref().unwrap_or(&agent);
            let dry_run = patch.options.dry_run;
            if patch.kind == PatchKind::Apply {
                let applied = configuration(scope, name, &patch.document.value)?;
                let writer = Writer {
                    manager,
                    subresource: Some("scale"),
                };
                let force = patch.options.force == Some(true);
                let apply = |old: &Value| {
                    managed_fields::apply(kind, Some(old), &applied, &writer, force)
                        .map_err(|status| as_of_scale(kind, status))
                };
                return write(scope, name, dry_run, false, apply).await;
            }
            let change = |old: &Value| {
                let mut scale = scale_of(kind, old);
                if check_wanted(kind, old).is_err() {
                    scale["spec"]["replicas"] = UNSET.into();
                }
                if patch.kind == PatchKind::Strategic {
                    nico_apiserver_apply::patch::merge(&mut scale, &patch.document.value);
                } else {
                    scale = patch::patched(&patch, &scale, kind)?;
                }
                let mut object =
                    patch::decode_patched(&builtin::scale(), scope.request, &patch, scale)?;
                check_place(scope, name, &object)?;
                // That of a custom resource cannot be made a precondition by a patch.
                if kind.custom().is_some() {
                    object["metadata"]["uid"] = old["metadata"]["uid"].clone();
                }
                scaled(kind, old, &object, manager)
            };
            write(scope, name, dry_run, true, change).await
        }
        _ => {
            let (_, object) = get::read(scope, name).await?;
            check_wanted(kind, &object)?;
            Ok(shown(scale_of(kind, &object)))
        }
    }
}

/// A scale is at the place of its object.
fn check_place(scope: &Scope<'_>, name: &str, scale: &Value) -> Result<(), Status> {
    create::check_namespace(&scope.kind, scope.namespace(), scale)?;
    let given = scale["metadata"]["name"].as_str().unwrap_or_default();
    update::check_name(name, given)
}

/// Changes the object of which the scale is a part.
async fn write<F>(
    scope: &Scope<'_>,
    name: &str,
    dry_run: bool,
    uid_is_precondition: bool,
    change: F,
) -> Result<Answer, Status>
where
    F: Fn(&Value) -> Result<Value, Status>,
{
    let kind = &scope.kind;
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
            let new = change(&old)?;
            if kind.custom().is_none() {
                check(name, &new["spec"]["replicas"])?;
            }
            let wanted = Update {
                kind,
                stored: &stored,
                old: &old,
                new,
                subresource: None,
                uid_is_precondition,
                writer: None,
                dry_run,
            };
            let written = write::update(scope.api, wanted).await?;
            scope.request.warnings.extend(written.warnings);
            Ok::<_, WriteError>(shown(scale_of(kind, &written.object)))
        };
        if let Some(done) = attempts.settle(kind, name, attempt.await)? {
            return Ok(done);
        }
    }
}

/// A scale as an object of its own kind, which can be a table or metadata only.
fn shown(scale: Value) -> Answer {
    Answer::Object {
        code: StatusCode::OK,
        kind: builtin::scale(),
        value: scale,
    }
}

/// How many replicas an object wants; none if its kind has no scale.
pub(crate) fn replicas(kind: &Kind, object: &Value) -> Option<usize> {
    kind.subresource("scale")?;
    let (wanted, ..) = paths(kind);
    let wanted = json_path::get_path(object, &wanted).and_then(Value::as_u64);
    usize::try_from(wanted.unwrap_or_default()).ok()
}

/// The object with the replicas that a scale wants, set by `manager`.
fn scaled(kind: &Kind, object: &Value, scale: &Value, manager: &str) -> Result<Value, Status> {
    let replicas = scale["spec"]["replicas"].as_i64().unwrap_or_default();
    let mut new = object.clone();
    let path = paths(kind).0;
    if replicas == i64::from(UNSET) {
        let why = format!("the spec replicas field {path:?} cannot be empty");
        return Err(Status::bad_request(why));
    }
    json_path::set_path(&mut new, &path, replicas.into());
    managed_fields::track_scale(kind, object, &mut new, &path, manager);
    for field in ["resourceVersion", "uid"] {
        if let Some(given) = scale["metadata"].get(field) {
            new["metadata"][field] = given.clone();
        }
    }
    Ok(new)
}

/// A conflict as those see it who know scales only: all owners use the version of scales.
fn as_of_scale(kind: &Kind, mut status: Status) -> Status {
    let (theirs, ours) = (
        format!(" using {}", kind.api_version()),
        " using autoscaling/v1",
    );
    status.message = status.message.replace(&theirs, ours);
    for cause in &mut status.details.causes {
        cause.message = cause.message.replace(&theirs, ours);
    }
    status
}

/// What an applied scale says about the object of which it is a part.
fn configuration(scope: &Scope<'_>, name: &str, scale: &Value) -> Result<Value, Status> {
    let kind = &scope.kind;
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let (version, given) = (text(&scale["apiVersion"]), text(&scale["kind"]));
    if (version.as_str(), given.as_str()) != ("autoscaling/v1", "Scale") {
        let why = format!("invalid object type: {version}, Kind={given}");
        return Err(Status::bad_request(why));
    }
    // Its other metadata are not those of the object.
    let mut metadata = json!({"name": name});
    for field in ["name", "namespace", "resourceVersion"] {
        if let Some(given) = scale["metadata"].get(field) {
            metadata[field] = given.clone();
        }
    }
    let mut applied = json!({
        "apiVersion": kind.api_version(), "kind": kind.kind, "metadata": metadata,
    });
    check_place(scope, name, &applied)?;
    if !scale["spec"]["replicas"].is_null() {
        let path = paths(kind).0;
        json_path::set_path(&mut applied, &path, scale["spec"]["replicas"].clone());
    }
    Ok(applied)
}

/// The replicas that an object of a built-in kind wants must be possible. Those of custom
/// resources are looked at with the rest of the object.
fn check(name: &str, replicas: &Value) -> Result<(), Status> {
    if replicas.as_i64().is_none_or(|replicas| replicas >= 0) {
        return Ok(());
    }
    let why = "must be greater than or equal to 0";
    let cause = Cause::invalid("spec.replicas", replicas, why);
    let kind = ResourceName {
        group: "autoscaling",
        resource: "Scale",
    };
    Err(Status::invalid(kind, name, vec![cause]))
}

/// A scale of an object that does not say how many replicas it wants cannot be read.
fn check_wanted(kind: &Kind, object: &Value) -> Result<(), Status> {
    let path = paths(kind).0;
    if kind.custom().is_none() || json_path::get_path(object, &path).is_some() {
        return Ok(());
    }
    let why = format!("the spec replicas field {path:?} does not exist");
    Err(Status::internal(why))
}

/// Where wanted replicas, replicas and selector are; none where there is no text of a selector.
fn paths(kind: &Kind) -> (String, String, Option<String>) {
    match kind.custom().and_then(|custom| custom.scale.as_ref()) {
        Some(scale) => (
            scale.spec_replicas.clone(),
            scale.status_replicas.clone(),
            scale.label_selector.clone(),
        ),
        None => (
            ".spec.replicas".to_owned(),
            ".status.replicas".to_owned(),
            None,
        ),
    }
}

fn scale_of(kind: &Kind, object: &Value) -> Value {
    let (wanted, current, selector) = paths(kind);
    let number = |path: &str| {
        json_path::get_path(object, path)
            .and_then(Value::as_i64)
            .unwrap_or_default()
    };
    let selector = match selector {
        Some(path) => {
            let text = json_path::get_path(object, &path).and_then(Value::as_str);
            text.unwrap_or_default().to_owned()
        }
        None if kind.custom().is_some() => String::new(),
        None => objects::selector_text(&object["spec"]["selector"]),
    };
    let mut metadata = json!({});
    for field in [
        "name",
        "namespace",
        "uid",
        "resourceVersion",
        "creationTimestamp",
    ] {
        if let Some(value) = object["metadata"].get(field) {
            metadata[field] = value.clone();
        }
    }
    let mut scale = json!({
        "kind": "Scale",
        "apiVersion": "autoscaling/v1",
        "metadata": metadata,
        "spec": {},
        "status": {"replicas": number(&current)},
    });
    if number(&wanted) != 0 {
        scale["spec"]["replicas"] = number(&wanted).into();
    }
    if !selector.is_empty() {
        scale["status"]["selector"] = selector.into();
    }
    scale
}
