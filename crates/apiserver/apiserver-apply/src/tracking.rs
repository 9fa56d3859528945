//! Ownership by creations, updates and patches.

use serde_json::{Value, json};

use super::changes::Changes;
use super::compare::Comparison;
use super::field_set::FieldSet;
use super::managers::{Identity, Managers, OwnedFields, Ownership, UNOWNED_FIELDS, managed_fields};
use super::types::TypeInfo;

/// A write that is not an apply.
#[derive(Debug, Clone)]
pub struct UpdateRequest {
    /// The name of the writer: `fieldManager`, or else the first word of the user agent.
    pub manager: String,
    /// The subresource that is written, `None` for the object itself.
    pub subresource: Option<String>,
    /// The API version that the writer uses, for example `apps/v1`.
    pub api_version: String,
    /// The present time in RFC 3339, to the second; none if it is not noted.
    pub now: Option<String>,
    /// Dotted paths of fields that this request cannot set, as the server resets them, for
    /// example `status` for an object with a status subresource.
    pub reset_fields: Vec<String>,
}

/// Notes in `after`'s managed fields who wrote what has changed since `before`, which is
/// nothing for a creation.
///
/// Managed fields that a client sends are taken instead of the stored ones if they can be
/// understood, except through a subresource; the list `[{}]` removes them all. Objects
/// without managed fields stay so until they are applied. They are taken from those that do not fit
/// the type, or were written in a version that is no more, as where a definition was changed.
///
/// Call it with the defaulted object, before the server sets fields of its own. If nothing
/// changes, entries and times stay as they are.
pub fn track_update(
    before: Option<&Value>,
    after: &mut Value,
    request: &UpdateRequest,
    types: &TypeInfo,
) {
    let managers = managers_of_update(before, after, request, types);
    let is_untracked = before.is_some() && managers.0.is_empty();
    let is_lost = managers.lost_version(types, &request.api_version).is_some();
    let errors = |object: &Value| types.errors(object).is_some();
    if is_untracked || is_lost || errors(after) || before.is_some_and(errors) {
        return Managers::default().write(after);
    }
    let nothing = json!({});
    let changes = changes(before.unwrap_or(&nothing), after, request, types);
    own_changes(managers, changes, request).write(after);
}

/// The owners from which an update starts.
fn managers_of_update(
    before: Option<&Value>,
    after: &Value,
    request: &UpdateRequest,
    types: &TypeInfo,
) -> Managers {
    let stored = || {
        let read = |before| Managers::of_stored(before, types);
        before.map_or_default(read)
    };
    let sent = managed_fields(after);
    if request.subresource.is_some() || sent == before.and_then(managed_fields) {
        return stored();
    }
    if sent == Some(&json!([{}])) {
        return Managers::default();
    }
    let sent = Managers::of_client(after, types);
    if sent.0.is_empty() { stored() } else { sent }
}

/// What a write changes.
fn changes<'a>(
    before: &'a Value,
    after: &'a Value,
    request: &UpdateRequest,
    types: &'a TypeInfo,
) -> Changes<'a> {
    let reset = FieldSet::of_fields(request.reset_fields.iter().map(String::as_str));
    Changes::between(types.complete(before), types.complete(after), types, reset)
}

/// Makes a writer the only owner of what it changed.
fn own_changes(mut managers: Managers, changes: Changes<'_>, request: &UpdateRequest) -> Managers {
    let identity = Identity::updater(
        &request.manager,
        &request.api_version,
        request.subresource.as_deref(),
    );
    managers.release(&changes, &identity);
    let Comparison {
        added,
        modified,
        removed,
    } = changes.comparison;
    if let Some(own) = managers.0.get_mut(&identity) {
        own.fields.remove(&removed);
    }
    let written = added.and(modified).difference(&UNOWNED_FIELDS);
    if written.is_empty() {
        return managers;
    }
    let fields = match managers.0.remove(&identity) {
        Some(before) => before.fields.and(written),
        None => OwnedFields::Read(written),
    };
    let ownership = Ownership {
        fields,
        api_version: request.api_version.clone(),
        time: request.now.clone(),
    };
    managers.0.insert(identity, ownership);
    managers
}

/// Ownership of an object that has been written before anybody kept track of it.
pub(super) fn own_everything(
    object: &Value,
    request: &UpdateRequest,
    types: &TypeInfo,
) -> Managers {
    let nothing = json!({});
    let changes = changes(&nothing, object, request, types);
    own_changes(Managers::default(), changes, request)
}
