//! Changes that people make to Machines and clusters. What Git owns is not changed.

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

/// Field managers of changes by hand, which nothing repeats.
const BY_HAND: [&str; 3] = [EDITOR, "kubectl-edit", "kubectl-patch"];

/// How often a change is made anew because a controller wrote in between.
const TRIES: usize = 5;

/// Labels to set, and without a value those to remove.
pub type LabelChanges = BTreeMap<String, Option<String>>;

/// A kind whose objects can be changed.
pub trait Editable:
    Resource<DynamicType = ()> + Clone + Debug + Serialize + DeserializeOwned
{
}

impl<K> Editable for K where
    K: Resource<DynamicType = ()> + Clone + Debug + Serialize + DeserializeOwned
{
}

/// Reads labels as `kubectl label` does, apart by commas or spaces: `role=worker, rack-`.
///
/// # Errors
/// When a word is neither `name=value` nor `name-`, or one of NICO's own labels.
pub fn parse_labels(text: &str) -> Result<LabelChanges, Error> {
    let words = text.split([',', ' ', '\t']).filter(|word| !word.is_empty());
    words
        .map(
            |word| match (word.split_once('='), word.strip_suffix('-')) {
                _ if word.starts_with("nico.homystack.com/") => Err(Error::Refused(format!(
                    "{word:?} is a label that NICO sets itself"
                ))),
                (Some((name, value)), _) => Ok((name.to_owned(), Some(value.to_owned()))),
                (None, Some(name)) => Ok((name.to_owned(), None)),
                (None, None) => Err(Error::Refused(format!(
                    "{word:?} is no label: write name=value, or name- to remove one"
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

/// Refuses a change of an object in which a tool that applies files owns `fields`, a JSON pointer into
/// `fieldsV1`.
pub(crate) fn refuse_if_in_git<K: Editable>(changed: &K, fields: &str) -> Result<(), Error> {
    let owner = changed.managed_fields().iter().find_map(|entry| {
        entry.fields_v1.as_ref()?.0.pointer(fields)?;
        entry.manager.clone().filter(|it| !BY_HAND.contains(&&**it))
    });
    owner.map_or(Ok(()), |manager| {
        Err(Error::OwnedByGit {
            object: format!("{} {}", K::kind(&()), changed.name_any()),
            manager,
            yaml: manifests::yaml(changed),
        })
    })
}

/// Changes spec or labels of an object, and gives it.
///
/// # Errors
/// [`Error::OwnedByGit`] with the YAML to commit, or what the API says.
pub async fn edit<K: Editable>(
    api: &Api<K>,
    name: &str,
    change: impl Fn(&mut K),
) -> Result<K, Error> {
    edit_unless_in_git(api, name, "/f:spec", change).await
}

pub(crate) async fn edit_unless_in_git<K: Editable>(
    api: &Api<K>,
    name: &str,
    fields: &str,
    change: impl Fn(&mut K),
) -> Result<K, Error> {
    let mut tries = 1;
    loop {
        let mut object = api.get(name).await?;
        change(&mut object);
        refuse_if_in_git(&object, fields)?;
        match api.replace(name, &by_hand(), &object).await {
            Err(kube::Error::Api(status)) if status.code == 409 && tries < TRIES => tries += 1,
            written => return Ok(written?),
        }
    }
}

/// Sets an annotation that asks a controller for something, also on what Git owns.
///
/// # Errors
/// What the API says.
pub async fn annotate<K: Editable>(
    api: &Api<K>,
    name: &str,
    annotation: &str,
    value: &str,
) -> Result<K, Error> {
    let patch = Patch::Merge(json!({"metadata": {"annotations": {annotation: value}}}));
    Ok(api.patch(name, &PatchParams::apply(EDITOR), &patch).await?)
}

/// Has an object reconciled now, and what is stalled tried again.
///
/// # Errors
/// What the API says.
pub async fn reconcile<K: Editable>(api: &Api<K>, name: &str) -> Result<K, Error> {
    annotate(api, name, RECONCILE_AT, &Timestamp::now().to_string()).await
}

/// Publishes what a person did.
pub async fn record(events: &Events, object: &impl Editable, reason: &'static str, note: String) {
    let event = Event {
        kind: EventKind::Normal,
        reason,
        action: "Edit",
        note,
    };
    events.publish(object, event).await;
}

pub(crate) fn by_hand() -> PostParams {
    PostParams {
        field_manager: Some(EDITOR.to_owned()),
        ..PostParams::default()
    }
}
