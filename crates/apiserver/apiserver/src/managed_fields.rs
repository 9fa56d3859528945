//! Managed fields of each kind and endpoint: the arguments for [`nico_apiserver_apply`].

use nico_objects::Cause;
use serde_json::Value;

use crate::clock;
use crate::json_path;
use crate::objects;
use crate::registry::Kind;
use crate::status::Status;
use nico_apiserver_apply as apply;
use nico_apiserver_apply::{ApplyError, ApplyRequest, TypeInfo, UpdateRequest};

/// The subresource of replicas.
const SCALE: &str = "scale";

/// Who writes.
#[derive(Clone, Debug)]
pub(crate) struct Writer<'a> {
    /// The field manager.
    pub manager: &'a str,
    /// The subresource that is written.
    pub subresource: Option<&'a str>,
}

/// Notes what a creation or update changed.
pub(crate) fn track_update(
    kind: &Kind,
    before: Option<&Value>,
    after: &mut Value,
    writer: &Writer<'_>,
) {
    if let Some(types) = types(kind) {
        apply::track_update(before, after, &update_request(kind, writer), &types);
    }
}

/// Notes who has set the replicas, which are at the path `replicas`, by a scale.
pub(crate) fn track_scale(
    kind: &Kind,
    before: &Value,
    after: &mut Value,
    replicas: &str,
    manager: &str,
) {
    let wanted = |object| json_path::get_path(object, replicas).and_then(Value::as_i64);
    if let Some(types) = types(kind)
        && wanted(before) != wanted(after)
    {
        let writer = Writer {
            manager,
            subresource: Some(SCALE),
        };
        let request = update_request(kind, &writer);
        apply::track_scale(before, after, replicas, &request, &types);
    }
}

/// Merges an applied configuration into the live object.
///
/// # Errors
/// 409 if others own what would change, 500 if the configuration does not fit the kind, as with a
/// real server.
pub(crate) fn apply(
    kind: &Kind,
    live: Option<&Value>,
    applied: &Value,
    writer: &Writer<'_>,
    force: bool,
) -> Result<Value, Status> {
    let types = types(kind)
        .ok_or_else(|| Status::bad_request(format!("{} cannot be applied", kind.kind)))?;
    let request = ApplyRequest {
        manager: writer.manager.to_owned(),
        force,
        subresource: writer.subresource.map(str::to_owned),
        api_version: kind.api_version(),
        now: noted_time(writer),
        reset_fields: reset_fields(kind, writer.subresource),
    };
    apply::apply(live, applied, &request, &types).map_err(|error| match &error {
        ApplyError::Conflicts(conflicts) => {
            let cause = |conflict: &apply::Conflict| {
                Cause::new(
                    &conflict.field,
                    "FieldManagerConflict",
                    conflict.to_string(),
                )
            };
            Status::apply_conflict(error.to_string(), conflicts.iter().map(cause).collect())
        }
        ApplyError::BadRequest(_) => Status::bad_request(error.to_string()),
        ApplyError::Invalid(_) => Status::failure(error.to_string()),
    })
}

fn types(kind: &Kind) -> Option<TypeInfo> {
    let Some(custom) = kind.custom() else {
        return Some(TypeInfo::for_kind(&kind.group, &kind.kind));
    };
    let mut types = TypeInfo::for_custom_resource(custom.schema.as_deref()?);
    for (version, schema) in &custom.shared.schemas {
        if *version != kind.version {
            types.add_version(format!("{}/{version}", kind.group), schema);
        }
    }
    Some(types)
}

fn update_request(kind: &Kind, writer: &Writer<'_>) -> UpdateRequest {
    UpdateRequest {
        manager: writer.manager.to_owned(),
        subresource: writer.subresource.map(str::to_owned),
        api_version: kind.api_version(),
        now: noted_time(writer),
        reset_fields: reset_fields(kind, writer.subresource),
    }
}

/// Scales keep no times.
fn noted_time(writer: &Writer<'_>) -> Option<String> {
    (writer.subresource != Some(SCALE)).then(clock::now)
}

/// The fields that an endpoint does not write, so that writing them owns nothing
/// (`GetResetFields` of the strategies of kube-apiserver).
fn reset_fields(kind: &Kind, subresource: Option<&str>) -> Vec<String> {
    let spec = || "spec".to_owned();
    match subresource {
        Some("status") if kind.custom().is_some() => vec![spec(), "metadata".to_owned()],
        Some("status") => {
            let metadata = objects::metadata_without_status(kind).iter();
            metadata
                .map(|field| format!("metadata.{field}"))
                .chain([spec()])
                .collect()
        }
        None if kind.has_status() => vec!["status".to_owned()],
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::registry::Registry;

    #[test]
    fn an_endpoint_resets_what_another_one_writes() {
        let registry = Registry::new();
        for (group, plural, subresource, expected) in [
            ("", "configmaps", None, vec![]),
            ("", "pods", None, vec!["status"]),
            (
                "",
                "pods",
                Some("status"),
                vec!["metadata.ownerReferences", "spec"],
            ),
            ("", "nodes", Some("status"), vec!["spec"]),
            ("apps", "deployments", Some("scale"), vec![]),
        ] {
            let kind = registry.find(group, "v1", plural).unwrap();
            assert_eq!(reset_fields(&kind, subresource), expected, "{plural}");
        }
    }
}
