//! Validation of the names in a CustomResourceDefinition: of the group, of the kind, and of the
//! definition itself.

use serde_json::Value;

use crate::values::{items, text};
use crate::{Cause, names};

use super::status::is_established;

/// The annotation by which a definition in a group of the community says that it may be there.
const APPROVAL: &str = "api-approved.kubernetes.io";

/// Where it is explained.
const APPROVAL_RULES: &str = "https://github.com/kubernetes/enhancements/pull/1111";

/// Whether the community has approved a definition in one of its groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Approval {
    /// It says where.
    Given,
    /// It says that it has not.
    Refused,
    /// It says nothing.
    Missing,
    /// It says something else.
    Invalid,
}

/// What may not change any more: where objects are stored follows from it.
pub(super) fn kept_names(crd: &Value, old: &Value) -> Vec<Cause> {
    let established = is_established(old);
    [
        ("/spec/scope", established),
        ("/spec/names/kind", established),
        ("/spec/group", true),
        ("/spec/names/plural", true),
    ]
    .into_iter()
    .filter(|(pointer, kept)| *kept && crd.pointer(pointer) != old.pointer(pointer))
    .map(|(pointer, _)| {
        let field = pointer[1..].replace('/', ".");
        let value = crd.pointer(pointer).unwrap_or(&Value::Null);
        Cause::invalid(field, value, "field is immutable")
    })
    .collect()
}

/// The object is named after what it defines. So is what its name is to begin with, if it says that.
pub(super) fn name_of_object(crd: &Value) -> Vec<Cause> {
    let (spec, metadata) = (&crd["spec"], &crd["metadata"]);
    let wanted = format!(
        "{}.{}",
        text(&spec["names"]["plural"]),
        text(&spec["group"])
    );
    let why = "must be spec.names.plural+\".\"+spec.group";
    ["name", "generateName"]
        .into_iter()
        .filter(|field| *field == "name" || !text(&metadata[field]).is_empty())
        .filter(|field| text(&metadata[field]) != wanted)
        .map(|field| Cause::invalid(format!("metadata.{field}"), &metadata[field], why))
        .collect()
}

/// What the annotation of a definition in a group of the community says, in the words of the
/// condition that tells it. None for other groups.
pub fn approval(crd: &Value) -> Option<(Approval, String)> {
    let group = text(&crd["spec"]["group"]);
    let is_of = |domain: &str| group == domain || group.ends_with(&format!(".{domain}"));
    if !is_of("k8s.io") && !is_of("kubernetes.io") {
        return None;
    }
    let said = text(&crd["metadata"]["annotations"][APPROVAL]);
    let is_address = said.split_once("://").is_some_and(|(scheme, rest)| {
        !scheme.is_empty() && !rest.starts_with(['/', '?']) && !rest.is_empty()
    });
    let needed = format!("protected groups must have approval annotation {APPROVAL:?}");
    Some(if said.is_empty() {
        (Approval::Missing, format!("{needed}, see {APPROVAL_RULES}"))
    } else if said.starts_with("unapproved") {
        (Approval::Refused, format!("not approved: {said:?}"))
    } else if is_address {
        (Approval::Given, format!("approved in {said}"))
    } else {
        let either = "with either a URL or a reason starting with \"unapproved\"";
        let why = format!("{needed} {either}, see {APPROVAL_RULES}");
        (Approval::Invalid, why)
    })
}

/// What is wrong with the approval. Nothing new can be wrong with one that stays.
pub(super) fn validate_approval(crd: &Value, old: Option<&Value>) -> Option<Cause> {
    let (state, why) = approval(crd)?;
    if old.and_then(approval).is_some_and(|(was, _)| was == state) {
        return None;
    }
    let field = format!("metadata.annotations[{APPROVAL}]");
    match state {
        Approval::Missing => Some(Cause::required(field, &why)),
        Approval::Invalid => {
            let said = &crd["metadata"]["annotations"][APPROVAL];
            Some(Cause::invalid(field, said, why))
        }
        Approval::Given | Approval::Refused => None,
    }
}

/// What is wrong with the group.
pub(super) fn validate_group(crd: &Value) -> Vec<Cause> {
    let group = text(&crd["spec"]["group"]);
    if group.is_empty() {
        return vec![Cause::required("spec.group", "")];
    }
    let mut causes = invalid_name("spec.group", group, &names::subdomain(group));
    if causes.is_empty() && !group.contains('.') {
        let why = "should be a domain with at least one dot";
        causes.push(Cause::invalid("spec.group", &group.into(), why));
    }
    causes
}

/// A required value that must be one of a few.
pub(super) fn one_of(field: &str, value: &Value, known: &[&str]) -> Option<Cause> {
    match text(value) {
        "" => Some(Cause::required(field, "")),
        found if known.contains(&found) => None,
        _ => Some(Cause::not_supported(field, value, known)),
    }
}

/// One cause for all that is wrong with a name.
pub(super) fn invalid_name(field: &str, name: &str, problems: &[String]) -> Vec<Cause> {
    if problems.is_empty() {
        return Vec::new();
    }
    vec![Cause::invalid(field, &name.into(), problems.join(","))]
}

/// The names of the kind that a definition must have.
pub(super) fn missing_names(names: &Value) -> Vec<Cause> {
    ["plural", "singular", "kind", "listKind"]
        .into_iter()
        .filter(|field| text(&names[field]).is_empty())
        .map(|field| Cause::required(format!("spec.names.{field}"), ""))
        .collect()
}

/// What is wrong with the names of the kind that stand at `at`, which may be missing.
pub(super) fn validate_names(given: &Value, at: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    for field in ["plural", "singular", "kind", "listKind"] {
        let value = text(&given[field]);
        let problems = match field {
            _ if value.is_empty() => continue,
            // Kinds are checked without regard to case.
            "kind" | "listKind" => names::label_1035(&value.to_lowercase()),
            _ => names::label_1035(value),
        };
        causes.extend(invalid_name(&format!("{at}.{field}"), value, &problems));
    }
    let kind = text(&given["kind"]);
    if !kind.is_empty() && given["listKind"] == kind {
        let why = "kind and listKind may not be the same";
        causes.push(Cause::invalid(format!("{at}.listKind"), &kind.into(), why));
    }
    for list in ["shortNames", "categories"] {
        for (index, name) in items(&given[list]).enumerate() {
            let field = format!("{at}.{list}[{index}]");
            let name = text(name);
            causes.extend(invalid_name(&field, name, &names::label_1035(name)));
        }
    }
    causes
}
