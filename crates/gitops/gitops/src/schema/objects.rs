//! API server validation of Kubernetes' own kinds, from `nico-objects`: fields that are valid on their own, and not
//! together.

use nico_objects::Cause;

use crate::certainty::Doubt;
use crate::kustomize::Object;
use crate::secrecy::is_stand_in;
use crate::source::Location;
use crate::yaml::{Field, Node, Value};

use super::validate::Problem;

/// Reported by `WKL002`.
const FOUND_ELSEWHERE: &str = "spec.strategy.rollingUpdate";

/// The annotation with which Flux Operator fills a Secret or ConfigMap from another one.
const COPY_FROM: &str = "fluxcd.controlplane.io/copyFrom";

/// Validates an object whose fields have the right types. Unknown values are not compared with others.
pub(super) fn check(object: &Object) -> Vec<Problem> {
    // The values of such a Secret are put in before it is applied.
    let data = object
        .node
        .get("data")
        .into_iter()
        .chain(object.node.get("stringData"));
    let has_reference = object.is("", "Secret")
        && data
            .flat_map(Node::children)
            .filter_map(Node::text)
            .any(|text| is_stand_in(text.trim()));
    let is_copy = object.metadata("annotations", COPY_FROM).is_some();
    let is_no_map = |key| {
        let pairs = object.node.path(&["metadata", key]);
        pairs.is_some_and(|it| !it.is_null() && !matches!(it.value, Value::Mapping(_)))
    };
    if has_reference
        || is_copy
        || ["labels", "annotations"].into_iter().any(is_no_map)
        || has_unknown(object.node.get("spec").unwrap_or(&object.node))
    {
        return Vec::new();
    }
    // An API server ignores the status of a new object, and nothing has checked its types.
    let mut node = object.node.clone();
    node.remove("status");
    let causes = nico_objects::problems(object.group(), object.kind(), node.to_json());
    let causes = causes.into_iter();
    let causes = causes.filter(|cause| cause.field != FOUND_ELSEWHERE);
    // The name and the annotations of a definition are compared with its `spec`.
    let metadata = object.node.get("metadata");
    let is_unclear = |cause: &Cause| {
        let part = cause.field.strip_prefix("metadata.");
        let part = part.and_then(|path| metadata?.get(path.split('[').next()?));
        part.is_some_and(has_unknown)
    };
    causes
        .filter(|cause| !is_unclear(cause))
        .map(|cause| Problem {
            doubt: depends_on_gate(object, &cause).then_some(Doubt::FeatureGate),
            ..Problem::new(
                place(&object.node, &cause.field),
                format!("`{}`: {}", cause.field, cause.message),
            )
        })
        .collect()
}

/// True for what the feature gates `HPAScaleToZero` and `StrictIPCIDRValidation` decide.
fn depends_on_gate(object: &Object, cause: &Cause) -> bool {
    let is_zero = || object.spec(&["minReplicas"]).and_then(Node::scalar_text) == Some("0");
    cause.field == "spec.minReplicas" && is_zero()
        || cause
            .message
            .ends_with("must not have bits set beyond the prefix length")
}

/// True if a value is unknown that validation looks at.
fn has_unknown(node: &Node) -> bool {
    let in_field = |field: &Field| match &*field.key {
        "args" | "command" | "description" | "image" => false,
        "env" => {
            let mut fields = field.node.items().iter().flat_map(Node::fields);
            fields.any(|field| &*field.key != "value" && has_unknown(&field.node))
        }
        key => key.contains("${") || has_unknown(&field.node),
    };
    node.is_unknown() || node.items().iter().any(has_unknown) || node.fields().iter().any(in_field)
}

/// The location of a field such as `spec.ports[0].name`; if it is missing, that of its nearest existing parent.
fn place(node: &Node, path: &str) -> Location {
    let mut at = node.at;
    let mut node = node;
    for part in path.split(['.', '[']) {
        let part = part.trim_end_matches(']');
        let item = part.parse().ok();
        let item = item.and_then(|index: usize| node.items().get(index));
        let field = node.field(part);
        let field = field.map(|field| (field.key_at, &field.node));
        let Some((next_at, next)) = field.or(item.map(|item| (item.at, item))) else {
            break;
        };
        (at, node) = (next_at, next);
    }
    at
}
