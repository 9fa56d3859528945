//! The transformers `namePrefix` and `nameSuffix`.

use crate::source::Location;

use super::object::Object;

/// True for kinds whose names have a meaning of their own, and are never changed.
fn is_kept(object: &Object) -> bool {
    let first = object.first_identity();
    match &*first.kind {
        "CustomResourceDefinition" | "Namespace" => true,
        "APIService" => first.group() == "apiregistration.k8s.io",
        _ => false,
    }
}

/// Adds a prefix to the name. `at` is the location of the prefix.
pub(super) fn prefix(object: &mut Object, prefix: &str, at: Location) {
    if !prefix.is_empty() && !is_kept(object) {
        object.affixes.prefixes.push(prefix.to_owned());
        let name = format!("{prefix}{}", object.name());
        object.rename(name, at);
    }
}

/// Adds a suffix to the name. `at` is the location of the suffix.
pub(super) fn suffix(object: &mut Object, suffix: &str, at: Location) {
    if !suffix.is_empty() && !is_kept(object) {
        object.affixes.suffixes.push(suffix.to_owned());
        let name = format!("{}{suffix}", object.name());
        object.rename(name, at);
    }
}
