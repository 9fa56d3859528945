//! Objects of a cluster by name, and the values of its Secrets, which are never shown.

use nico_gitops::graph::Graph;
use nico_gitops::kustomize::Object;
use nico_gitops::secrecy::secret_values;

/// The object that is applied under a name, or else one that is only written: that may still lack its namespace.
pub(crate) fn find<'a>(
    graph: &'a Graph,
    (group, kind): (&str, &str),
    namespace: &str,
    name: &str,
) -> Option<&'a Object> {
    let is_meant = |object: &&Object| {
        let is_near = namespace.is_empty() || [namespace, ""].contains(&object.namespace());
        object.is(group, kind) && object.name() == name && is_near
    };
    let applied = graph.find(group, kind, namespace, name);
    applied.or_else(|| graph.rest.iter().find(is_meant))
}

/// `NAMESPACE/NAME`.
pub(crate) fn full_name(object: &Object) -> String {
    match object.namespace() {
        "" => object.name().to_owned(),
        namespace => format!("{namespace}/{}", object.name()),
    }
}

/// The values of the Secrets that are not encrypted, the longest first. Variables bring them into other objects.
pub(crate) fn secrets(graph: &Graph) -> Vec<String> {
    let fields = graph.of_kind("", "Secret").flat_map(|secret| {
        let data = ["data", "stringData"].into_iter();
        data.filter_map(|key| secret.node.field(key))
    });
    let values = fields
        .flat_map(secret_values)
        .map(|(_, value)| value.replace('\n', ""));
    let mut values: Vec<_> = values.filter(|value| !value.is_empty()).collect();
    values.sort_by_key(|value| std::cmp::Reverse(value.len()));
    values
}
