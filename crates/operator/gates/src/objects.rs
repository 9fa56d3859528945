//! Gates that evaluate an expression for objects of the workload cluster.

use kube::api::{DynamicObject, ListParams};
use kube::core::{GroupVersion, Selector};
use kube::discovery::{Scope, pinned_kind};
use kube::error::DiscoveryError;
use kube::{Api, Client, ResourceExt};
use nico_api::kubernetes_cluster::GateObjects;
use nico_apiserver_schema::Predicate;
use serde_json::json;

use crate::cause;

/// The parts of a gate's spec that can be invalid.
pub(crate) struct Query {
    version: GroupVersion,
    selector: Selector,
    predicate: Predicate,
}

impl Query {
    /// The error has the name of the invalid field, and its problem.
    pub(crate) fn of(spec: &GateObjects) -> Result<Self, (&'static str, String)> {
        let version: GroupVersion =
            (spec.api_version.parse()).map_err(|error| ("apiVersion", format!("{error}")))?;
        if version.group.is_empty() && spec.kind == "Secret" {
            return Err((
                "kind",
                "the status would reveal the content of Secrets".to_owned(),
            ));
        }
        if let Some((field, advice)) = mistake(spec, &version) {
            return Err((field, advice.to_owned()));
        }
        let selector = Selector::try_from(spec.selector.clone().unwrap_or_default());
        Ok(Self {
            version,
            selector: selector.map_err(|error| ("selector", error.to_string()))?,
            predicate: Predicate::parse(&spec.expression).map_err(|error| ("expression", error))?,
        })
    }
}

/// Finds a value that no object can match, and returns its field with advice.
fn mistake(spec: &GateObjects, version: &GroupVersion) -> Option<(&'static str, &'static str)> {
    let is_word = |text: &str| {
        text.chars()
            .all(|it| it.is_ascii_alphanumeric() || it == '-')
    };
    let is_lowercase = |text: &str| is_word(text) && text == text.to_lowercase();
    if version.group.is_empty() && version.version != "v1"
        || version.version.is_empty()
        || !is_lowercase(&version.version)
    {
        Some((
            "apiVersion",
            "write the group and the version, such as apps/v1, or v1",
        ))
    } else if !is_word(&spec.kind) || is_lowercase(&spec.kind) {
        Some(("kind", "write it as in a manifest, such as Deployment"))
    } else if spec
        .namespace
        .as_deref()
        .is_some_and(|it| !is_lowercase(it))
    {
        Some((
            "namespace",
            "name one namespace, or omit the field for all namespaces",
        ))
    } else if spec
        .name
        .as_ref()
        .is_some_and(|it| it.is_empty() || it.contains(['*', '?', ',', '/', '$']))
    {
        Some(("name", "name one object, or use a selector for several"))
    } else {
        None
    }
}

/// Returns the reason why the gate is closed as an error.
pub(crate) async fn check(client: &Client, spec: &GateObjects) -> Result<(), String> {
    let query =
        Query::of(spec).map_err(|(field, problem)| format!("its {field} is invalid: {problem}"))?;
    let kind = &spec.kind;
    let failed = |error| match error {
        kube::Error::Discovery(DiscoveryError::MissingKind(_)) => unknown_kind(spec),
        kube::Error::Api(status) if status.code == 404 => unknown_kind(spec),
        other => format!("cannot list the {kind} objects: {}", cause(&other)),
    };
    let discovered = pinned_kind(client, &query.version.clone().with_kind(kind)).await;
    let (resource, capabilities) = discovered.map_err(failed)?;
    let api: Api<DynamicObject> = match (&spec.namespace, capabilities.scope) {
        (Some(namespace), Scope::Namespaced) => {
            Api::namespaced_with(client.clone(), namespace, &resource)
        }
        _ => Api::all_with(client.clone(), &resource),
    };
    let mut parameters = ListParams::default().labels_from(&query.selector);
    parameters.field_selector = spec.name.as_ref().map(|it| format!("metadata.name={it}"));
    judge(
        spec,
        &query,
        &api.list(&parameters).await.map_err(failed)?.items,
    )
}

fn unknown_kind(spec: &GateObjects) -> String {
    format!(
        "the cluster has no kind {} in {}",
        spec.kind, spec.api_version
    )
}

fn judge(spec: &GateObjects, query: &Query, objects: &[DynamicObject]) -> Result<(), String> {
    let kind = &spec.kind;
    if objects.is_empty() {
        return Err(format!("no {kind} matches"));
    }
    let mut failures = objects.iter().filter_map(|object| {
        let mut value = json!(object);
        // The items of a list of a built-in kind lack these fields.
        (value["apiVersion"], value["kind"]) = (json!(spec.api_version), json!(kind));
        let result = query.predicate.holds(&value);
        (result != Ok(true)).then(|| (object, result.err()))
    });
    let Some((object, error)) = failures.next() else {
        return Ok(());
    };
    let namespace = object.namespace().map_or_else(String::new, |it| it + "/");
    let subject = match failures.count() {
        0 => format!("{kind} {namespace}{}", object.name_any()),
        more => format!("{kind} {namespace}{} and {more} more", object.name_any()),
    };
    Err(match error {
        None => format!("the expression is false for {subject}"),
        Some(ref error) if let Some((_, key)) = error.split_once("no such key: ") => format!(
            "the expression fails for {subject}: {error}; give a field that may be absent a default, as in `.?{key}.orValue(0)`"
        ),
        Some(error) => format!("the expression fails for {subject}: {error}"),
    })
}

#[cfg(test)]
mod tests;
