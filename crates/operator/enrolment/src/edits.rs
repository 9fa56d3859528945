//! Manual changes to Machines and clusters. Changes to objects that are managed from Git are rejected.

use std::collections::BTreeMap;
use std::fmt::Debug;

use k8s_openapi::jiff::Timestamp;
use kube::api::{Patch, PatchParams, PostParams};
use kube::{Api, Resource, ResourceExt};
use nico_api::labels::RECONCILE_AT;
use nico_runtime::events::{Event, EventKind, Events};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::json;

use crate::error::Error;
use crate::manifests;

/// The field manager of these changes.
const EDITOR: &str = "nico";

/// Field managers of one-off manual changes. No tool reapplies the fields that they own, so editing those is safe.
const MANUAL_MANAGERS: [&str; 3] = [EDITOR, "kubectl-edit", "kubectl-patch"];

/// The maximum number of attempts at an update. An update is retried when it conflicts with a controller's write.
const MAX_ATTEMPTS: usize = 5;

/// Label changes by name: `Some` sets the label, and `None` removes it.
pub type LabelChanges = BTreeMap<String, Option<String>>;

/// A resource type that this module can edit.
pub trait Editable:
    Resource<DynamicType = ()> + Clone + Debug + Serialize + DeserializeOwned
{
}

impl<K> Editable for K where
    K: Resource<DynamicType = ()> + Clone + Debug + Serialize + DeserializeOwned
{
}

/// Parses label changes in the syntax of `kubectl label`, separated by commas or spaces: `role=worker, rack-`.
///
/// # Errors
/// If an entry is neither `name=value` nor `name-`, or names a label that NICO manages.
pub fn parse_labels(text: &str) -> Result<LabelChanges, Error> {
    let words = text.split([',', ' ', '\t']).filter(|word| !word.is_empty());
    words
        .map(
            |word| match (word.split_once('='), word.strip_suffix('-')) {
                _ if word.starts_with("nico.homystack.com/") => Err(Error::Refused(format!(
                    "cannot change {word:?}: NICO manages this label"
                ))),
                (Some((name, value)), _) => Ok((name.to_owned(), Some(value.to_owned()))),
                (None, Some(name)) => Ok((name.to_owned(), None)),
                (None, None) => Err(Error::Refused(format!(
                    "invalid label {word:?}; use name=value to set a label, or name- to remove it"
                ))),
            },
        )
        .collect()
}

/// Sets and removes labels.
pub fn relabel(object: &mut impl ResourceExt, changes: &LabelChanges) {
    for (name, value) in changes {
        match value {
            Some(value) => object.labels_mut().insert(name.clone(), value.clone()),
            None => object.labels_mut().remove(name),
        };
    }
}

/// Rejects a change if the affected fields are owned by a tool that applies manifests, such as Flux or `nico apply`.
/// `fields` identifies them as a JSON pointer into the `fieldsV1` of a `managedFields` entry.
pub(crate) fn reject_if_managed_from_git<K: Editable>(
    changed: &K,
    fields: &str,
) -> Result<(), Error> {
    let owner = changed.managed_fields().iter().find_map(|entry| {
        entry.fields_v1.as_ref()?.0.pointer(fields)?;
        entry
            .manager
            .clone()
            .filter(|it| !MANUAL_MANAGERS.contains(&&**it))
    });
    owner.map_or(Ok(()), |manager| {
        Err(Error::OwnedByGit {
            object: format!("{} {}", K::kind(&()), changed.name_any()),
            manager,
            yaml: manifests::yaml(changed),
        })
    })
}

/// Changes the spec or labels of an object and returns the updated object.
///
/// # Errors
/// [`Error::OwnedByGit`] with the YAML to commit, or an error from the API server.
pub async fn edit<K: Editable>(
    api: &Api<K>,
    name: &str,
    change: impl Fn(&mut K),
) -> Result<K, Error> {
    edit_unless_managed_from_git(api, name, "/f:spec", change).await
}

pub(crate) async fn edit_unless_managed_from_git<K: Editable>(
    api: &Api<K>,
    name: &str,
    fields: &str,
    change: impl Fn(&mut K),
) -> Result<K, Error> {
    let mut attempt = 1;
    loop {
        let mut object = api.get(name).await?;
        change(&mut object);
        reject_if_managed_from_git(&object, fields)?;
        match api.replace(name, &post_params(), &object).await {
            Err(kube::Error::Api(status)) if status.code == 409 && attempt < MAX_ATTEMPTS => {
                attempt += 1;
            }
            written => return Ok(written?),
        }
    }
}

/// Sets an annotation that requests an action from a controller. This is allowed on objects managed from Git.
///
/// # Errors
/// If the API request fails.
pub async fn annotate<K: Editable>(
    api: &Api<K>,
    name: &str,
    annotation: &str,
    value: &str,
) -> Result<K, Error> {
    let patch = Patch::Merge(json!({"metadata": {"annotations": {annotation: value}}}));
    Ok(api.patch(name, &PatchParams::apply(EDITOR), &patch).await?)
}

/// Requests an immediate reconciliation of an object, which also retries stalled work.
///
/// # Errors
/// If the API request fails.
pub async fn reconcile<K: Editable>(api: &Api<K>, name: &str) -> Result<K, Error> {
    annotate(api, name, RECONCILE_AT, &Timestamp::now().to_string()).await
}

/// Records a user's action as an Event on the object.
pub async fn record(events: &Events, object: &impl Editable, reason: &'static str, note: String) {
    let event = Event {
        kind: EventKind::Normal,
        reason,
        action: "Edit",
        note,
    };
    events.publish(object, event).await;
}

pub(crate) fn post_params() -> PostParams {
    PostParams {
        field_manager: Some(EDITOR.to_owned()),
        ..PostParams::default()
    }
}
