//! Ownership by writes of a scale.

use serde_json::Value;

use super::field_set::FieldSet;
use super::managers::{Identity, Managers, OwnedFields, Ownership};
use super::tracking::UpdateRequest;
use super::types::TypeInfo;

/// Notes in `after`'s managed fields who has set the replicas, which are at the path `replicas`.
///
/// Scales are objects of their own with one field that can be owned. So nobody keeps track of
/// replicas that nobody owned before, and nobody owns none at all, which scales leave out.
pub fn track_scale(
    before: &Value,
    after: &mut Value,
    replicas: &str,
    request: &UpdateRequest,
    types: &TypeInfo,
) {
    let wanted = after.pointer(&replicas.replace('.', "/"));
    let is_wanted = wanted.and_then(Value::as_i64).unwrap_or_default() != 0;
    let replicas = FieldSet::of_fields([replicas.trim_start_matches('.')]);
    let mut managers = Managers::of_stored(before, types);
    let mut was_owned = false;
    for ownership in managers.0.values_mut() {
        was_owned |= !ownership.fields.intersection(&replicas).is_empty();
        ownership.fields.remove(&replicas);
    }
    if was_owned && is_wanted {
        let identity = Identity::updater(
            &request.manager,
            &request.api_version,
            request.subresource.as_deref(),
        );
        let ownership = Ownership {
            fields: OwnedFields::Read(replicas),
            api_version: request.api_version.clone(),
            time: request.now.clone(),
        };
        managers.0.insert(identity, ownership);
    }
    managers.write(after);
}
