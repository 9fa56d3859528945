//! Application of a configuration.

use std::borrow::Cow;

use serde_json::{Value, json};

use super::changes::Changes;
use super::error::{ApplyError, Conflict};
use super::field_set::FieldSet;
use super::last_applied;
use super::managers::{Identity, Managers, OwnedFields, Ownership, UNOWNED_FIELDS};
use super::merge::merge;
use super::owned::fields_of;
use super::remove::remove;
use super::tracking::{UpdateRequest, own_everything};
use super::types::TypeInfo;
use super::validation::{Repetition, errors};
use nico_apiserver_schema::MergeType;

/// The owner of what was in an object before it was applied for the first time.
const BEFORE_FIRST_APPLY: &str = "before-first-apply";

/// A request to apply a configuration.
#[derive(Debug, Clone)]
pub struct ApplyRequest {
    /// The name of the applier (`fieldManager`).
    pub manager: String,
    /// Whether fields are taken from other owners instead of failing.
    pub force: bool,
    /// The subresource that is written, `None` for the object itself.
    pub subresource: Option<String>,
    /// The API version of the configuration, for example `apps/v1`.
    pub api_version: String,
    /// The present time in RFC 3339, to the second; none if it is not noted.
    pub now: Option<String>,
    /// Dotted paths of fields that this request cannot set, as the server resets them:
    /// `status` for an object with a status subresource, `spec` and `metadata` for the
    /// status of a custom resource.
    pub reset_fields: Vec<String>,
}

/// Applies a configuration to the live object, or creates one, and gives the new object
/// with its managed fields. The configuration has only what the applier wants to own; it is
/// neither defaulted nor pruned.
///
/// Fields that the request cannot set are merged, too, but owned by nobody: it is for those who store
/// the object to reset them. If nothing changes, managed fields included, the result equals `live`.
///
/// # Errors
/// [`ApplyError::Conflicts`] if others own fields that would change and `force` is not set;
/// [`ApplyError::BadRequest`] if the configuration has managed fields;
/// [`ApplyError::Invalid`] if it or the live object does not fit the type, or somebody wrote in a
/// version that is no more.
pub fn apply(
    live: Option<&Value>,
    applied: &Value,
    request: &ApplyRequest,
    types: &TypeInfo,
) -> Result<Value, ApplyError> {
    let mut managers = owners_before(live, request, types)?;
    if applied
        .pointer("/metadata/managedFields")
        .is_some_and(|fields| !fields.is_null())
    {
        return Err(ApplyError::BadRequest(
            "metadata.managedFields must be nil".into(),
        ));
    }
    let merge_type = &*types.merge_type;
    let live = without_managed_fields(live);
    let errors = errors(applied, merge_type, Repetition::Refused);
    check(errors, "failed to create typed patch object", applied)?;
    check(
        types.errors(&live),
        "failed to create typed live object",
        &live,
    )?;
    if let Some(version) = managers.lost_version(types, &request.api_version) {
        return Err(ApplyError::Invalid(format!(
            "request to convert CR to an invalid group/version: {version}"
        )));
    }

    let reset = FieldSet::of_fields(request.reset_fields.iter().map(String::as_str));
    let configuration = without_empty_time(applied);
    let identity = Identity::applier(&request.manager, request.subresource.as_deref());
    let before = managers.0.remove(&identity);
    let configured = fields_of(&configuration, merge_type).difference_with_all_under(&reset);
    let claimed = configured.clone().difference(&UNOWNED_FIELDS);
    let abandoned = match &before {
        Some(before) => before.fields.set().into_owned().difference(&claimed),
        None => FieldSet::default(),
    };
    managers.0.insert(
        identity.clone(),
        Ownership {
            fields: OwnedFields::Read(claimed),
            api_version: request.api_version.clone(),
            time: before.as_ref().and_then(|before| before.time.clone()),
        },
    );

    let merged = merge(&live, &configuration, merge_type);
    let mut result = match &before {
        Some(before) if !abandoned.is_empty() => {
            let others = managers.0.values().map(|ownership| ownership.fields.set());
            let wanted = others.fold(configured, |wanted, fields| wanted.union(&fields));
            drop_abandoned(&merged, &before.fields.set(), &wanted, merge_type)
        }
        _ => merged,
    };
    let changes = Changes::between(Cow::Borrowed(&live), Cow::Borrowed(&result), types, reset);
    let own = last_applied::fields_owned_by_client(&request.manager, &live, merge_type);
    let conflicts = conflicts(&managers, &identity, &changes, &own);
    if !conflicts.is_empty() && !request.force {
        return Err(ApplyError::Conflicts(conflicts));
    }
    managers.release(&changes, &identity);
    // Who only agrees with what is there has changed nothing at any time.
    if let Some(ownership) = managers.0.get_mut(&identity)
        && live != result
    {
        ownership.time.clone_from(&request.now);
    }
    managers.write(&mut result);
    last_applied::update_annotation(&request.manager, applied, &mut result);
    Ok(result)
}

/// Refuses an object that has errors.
fn check(errors: Option<String>, why: &str, object: &Value) -> Result<(), ApplyError> {
    let refuse = |errors| ApplyError::Invalid(format!("{why} ({}): {errors}", identify(object)));
    errors.map_or(Ok(()), |errors| Err(refuse(errors)))
}

/// An object, as errors name it.
fn identify(object: &Value) -> String {
    let text = |pointer: &str| {
        object
            .pointer(pointer)
            .and_then(Value::as_str)
            .unwrap_or_default()
    };
    format!(
        "{}/{}; {}, Kind={}",
        text("/metadata/namespace"),
        text("/metadata/name"),
        text("/apiVersion"),
        text("/kind")
    )
}

/// The owners of the live object. What nobody kept track of belongs to those before, as far as the
/// request can set it.
fn owners_before(
    live: Option<&Value>,
    request: &ApplyRequest,
    types: &TypeInfo,
) -> Result<Managers, ApplyError> {
    let Some(live) = live else {
        return Ok(Managers::default());
    };
    let managers = Managers::of_stored(live, types);
    if !managers.0.is_empty() {
        return Ok(managers);
    }
    let live = without_managed_fields(Some(live));
    if let Some(errors) = types.errors(&live) {
        return Err(ApplyError::Invalid(format!(
            "failed to create manager for existing fields: failed to convert new object ({}) to \
             smd typed: {errors}",
            identify(&live)
        )));
    }
    let request = UpdateRequest {
        manager: BEFORE_FIRST_APPLY.into(),
        subresource: request.subresource.clone(),
        api_version: request.api_version.clone(),
        now: request.now.clone(),
        reset_fields: request.reset_fields.clone(),
    };
    Ok(own_everything(&live, &request, types))
}

fn without_managed_fields(object: Option<&Value>) -> Value {
    let mut object = object.cloned().unwrap_or_else(|| json!({}));
    if let Some(Value::Object(metadata)) = object.get_mut("metadata") {
        metadata.shift_remove("managedFields");
    }
    object
}

/// Serialised objects carry an empty time of creation.
fn without_empty_time(applied: &Value) -> Cow<'_, Value> {
    let time = applied.pointer("/metadata/creationTimestamp");
    if time != Some(&Value::Null) {
        return Cow::Borrowed(applied);
    }
    let mut configuration = applied.clone();
    if let Some(Value::Object(metadata)) = configuration.get_mut("metadata") {
        metadata.shift_remove("creationTimestamp");
    }
    Cow::Owned(configuration)
}

/// Removes what the applier owned before and nobody wants now.
fn drop_abandoned(
    merged: &Value,
    owned_before: &FieldSet,
    wanted: &FieldSet,
    merge_type: &MergeType,
) -> Value {
    let owned_before = owned_before.with_named_parents(merge_type);
    let all = fields_of(merged, merge_type).with_named_parents(merge_type);
    let left_in = |object: &Value| fields_of(object, merge_type).with_named_parents(merge_type);
    let wanted = wanted.with_named_parents(merge_type);

    let pruned = remove(merged, &owned_before, merge_type);
    // Parents went with their children: what somebody wants comes back …
    let kept = left_in(&pruned).union(&wanted);
    let pruned = remove(merged, &all.clone().difference(&kept), merge_type);
    // … and so does what nobody ever owned.
    let abandoned = all
        .difference(&left_in(&pruned))
        .intersection(&owned_before);
    remove(merged, &abandoned, merge_type)
}

/// The changed fields that others own. `own` are fields that belong to the applier,
/// whatever the entries say.
fn conflicts(
    managers: &Managers,
    applier: &Identity,
    changes: &Changes<'_>,
    own: &FieldSet,
) -> Vec<Conflict> {
    managers
        .0
        .iter()
        .filter(|(identity, _)| *identity != applier)
        .flat_map(|(identity, ownership)| {
            let manager = identity.in_words();
            let seen = changes.seen_from(&ownership.api_version);
            let changed = seen.added.union(&seen.modified).difference(own);
            ownership
                .fields
                .intersection(&changed)
                .paths()
                .into_iter()
                .map(move |field| Conflict {
                    manager: manager.clone(),
                    field,
                })
        })
        .collect()
}
