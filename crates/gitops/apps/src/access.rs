//! The credentials of a new source: those of another source for the same registry account.

use nico_gitops::graph::SOURCE_GROUP;
use nico_gitops::kustomize::Object;
use nico_gitops::yaml::Node;
use serde_json::Value;

use crate::fields::set;
use crate::survey::Survey;

/// The fields of a source that name a Secret in its namespace.
const FIELDS: [&str; 3] = ["certSecretRef", "proxySecretRef", "secretRef"];

/// Adds the Secrets of a similar source to a new one in `namespace`. Returns a sentence about them.
pub(crate) fn inherit(
    survey: &Survey<'_>,
    source: &mut Value,
    url: &str,
    namespace: &str,
) -> Option<String> {
    let is_similar = |other: &&Object| {
        let theirs = other.spec(&["url"]).and_then(Node::text);
        other.group() == SOURCE_GROUP
            && other.kind() != "GitRepository"
            && theirs.is_some_and(|theirs| {
                account(theirs, other.kind())
                    == account(url, source["kind"].as_str().unwrap_or_default())
            })
            && !secrets(other).is_empty()
    };
    // A reference to a missing Secret would also stop a public chart.
    let is_usable = |other: &Object| {
        let exists = |name: &str| survey.graph.find("", "Secret", namespace, name).is_some();
        other.namespace() == namespace || secrets(other).iter().all(|(_, name)| exists(name))
    };
    let similar = survey
        .graph
        .objects()
        .map(|(_, object)| object)
        .filter(is_similar);
    let model = similar.min_by_key(|other| !is_usable(other))?;
    let (name, fields) = (model.display_name(), secrets(model));
    let listed = fields
        .iter()
        .map(|(field, secret)| format!("`{field}: {{name: {secret}}}`"));
    let listed = Vec::from_iter(listed).join(" and ");
    if !is_usable(model) {
        return Some(format!(
            "{name} has {listed}. If this chart needs that too, create the Secret in namespace {namespace} and add \
             the field to the new source."
        ));
    }
    for (field, secret) in fields {
        set(source, &["spec", field, "name"], secret.into());
    }
    Some(format!("The new source has {listed}, like {name}."))
}

fn secrets(source: &Object) -> Vec<(&'static str, &str)> {
    let named = |field: &'static str| Some((field, source.spec(&[field, "name"])?.text()?));
    FIELDS.into_iter().filter_map(named).collect()
}

/// The host of a URL and the first part of its path, which is the owner in a shared registry.
fn account<'a>(url: &'a str, kind: &str) -> Vec<&'a str> {
    let mut parts = Vec::from_iter(url.trim_end_matches('/').split('/').skip(2));
    // The URL of an OCIRepository ends with the chart.
    if kind == "OCIRepository" {
        parts.pop();
    }
    parts.truncate(2);
    parts
}
