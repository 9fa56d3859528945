//! Manual changes to Machines and clusters. A change that the next sync from Git would undo is rejected.

use std::collections::BTreeMap;
use std::fmt::Debug;

use k8s_openapi::api::core::v1::Secret;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ManagedFieldsEntry;
use k8s_openapi::jiff::Timestamp;
use kube::api::{Patch, PatchParams, PostParams};
use kube::{Api, Resource, ResourceExt};
use nico_api::kubernetes_cluster::Rollback;
use nico_api::labels::{MAINTENANCE, PAUSED, RECONCILE_AT, ROLLBACK};
use nico_api::{KubernetesCluster, Machine, git_sync};
use nico_runtime::events::{Event, EventKind, Events};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::error::Error;
use crate::manifests;

/// The field manager of these changes.
const EDITOR: &str = "nico";

/// Field managers of one-off manual changes. No tool reapplies the fields that they own, so editing those is safe.
const MANUAL_MANAGERS: [&str; 3] = [EDITOR, "kubectl-edit", "kubectl-patch"];

/// The whole spec, as a pointer into `fieldsV1`.
const SPEC: &str = "/f:spec";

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

/// Returns the tool that applies an object's spec from a file: a GitSync, Flux or `nico apply`, for example.
pub fn applied_by(object: &impl Editable) -> Option<String> {
    let sync = git_sync::managed_by(object.meta()).map(|name| format!("GitSync {name}"));
    sync.or_else(|| owner_of(object, SPEC))
}

/// Like [`applied_by`], for a Secret whose data NICO may have generated, or a controller may own.
pub(crate) fn secret_applied_by(secret: &Secret) -> Option<String> {
    let is_applied = |it: &&ManagedFieldsEntry| {
        it.operation.as_deref() == Some("Apply")
            || it.manager.as_deref() == Some("kubectl-client-side-apply")
    };
    let mut owners = secret.owner_references().iter();
    let owner = owners.find(|it| it.kind != KubernetesCluster::kind(&()));
    let manager = || {
        secret
            .managed_fields()
            .iter()
            .find(is_applied)?
            .manager
            .clone()
    };
    applied_by(secret)
        .or(owner.map(|it| format!("{} {}", it.kind, it.name)))
        .or_else(manager)
}

/// Returns the field manager of a tool that applies manifests and owns `fields`, which is a JSON pointer into the
/// `fieldsV1` of a `managedFields` entry.
fn owner_of(object: &impl Editable, fields: &str) -> Option<String> {
    object.managed_fields().iter().find_map(|entry| {
        entry.fields_v1.as_ref()?.0.pointer(fields)?;
        entry
            .manager
            .clone()
            .filter(|it| !MANUAL_MANAGERS.contains(&&**it))
    })
}

/// Rejects a change if a tool that applies manifests owns the affected `fields`.
pub(crate) fn reject_if_managed_from_git<K: Editable>(
    changed: &K,
    fields: &str,
) -> Result<(), Error> {
    let owner = match fields {
        SPEC => applied_by(changed),
        _ => owner_of(changed, fields),
    };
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
    edit_unless_managed_from_git(api, name, SPEC, change).await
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
    let patch = json!({"metadata": {"annotations": {annotation: value}}});
    merge(api, name, patch).await
}

/// Adds machines to those whose removal is approved.
///
/// # Errors
/// If an API request fails.
pub async fn approve_removals(
    api: &Api<KubernetesCluster>,
    cluster: &str,
    machines: &[String],
) -> Result<(), Error> {
    let current = api.get_opt(cluster).await?;
    if let Some(current) = current {
        let mut approved = current.approved_removals();
        approved.extend(machines.iter().map(String::as_str));
        annotate(
            api,
            cluster,
            nico_api::labels::APPROVED_REMOVALS,
            &Vec::from_iter(approved).join(" "),
        )
        .await?;
    }
    Ok(())
}

/// Removes an annotation that [`annotate`] has set.
///
/// # Errors
/// If the API request fails.
pub async fn remove_annotation<K: Editable>(
    api: &Api<K>,
    name: &str,
    annotation: &str,
) -> Result<K, Error> {
    merge(
        api,
        name,
        json!({"metadata": {"annotations": {annotation: null}}}),
    )
    .await
}

async fn merge<K: Editable>(api: &Api<K>, name: &str, patch: Value) -> Result<K, Error> {
    let parameters = PatchParams::apply(EDITOR);
    Ok(api.patch(name, &parameters, &Patch::Merge(patch)).await?)
}

/// Pauses or resumes a cluster in a way that applying its manifest again does not undo.
///
/// # Errors
/// If the cluster is to be resumed but its manifest pauses it, or the API request fails.
pub async fn set_paused(
    api: &Api<KubernetesCluster>,
    name: &str,
    is_on: bool,
) -> Result<KubernetesCluster, Error> {
    let patch = switch(&api.get(name).await?, "paused", PAUSED, is_on)?;
    merge(api, name, patch).await
}

/// Starts or ends the maintenance of a machine in a way that applying its manifest again does not undo.
///
/// # Errors
/// If the maintenance is to end but the machine is pending or its manifest sets the maintenance, or the API
/// request fails.
pub async fn set_maintenance(
    api: &Api<Machine>,
    name: &str,
    is_on: bool,
) -> Result<Machine, Error> {
    let machine = api.get(name).await?;
    if machine.is_pending() && !is_on {
        return Err(Error::Refused(format!(
            "cannot end the maintenance of {name}: it is pending; run `nico machines accept {name}`"
        )));
    }
    let mut patch = switch(&machine, "maintenance", MAINTENANCE, is_on)?;
    if !is_on {
        patch["metadata"]["annotations"][nico_api::labels::DRAINED] = Value::Null;
    }
    merge(api, name, patch).await
}

/// Returns the merge patch that turns a boolean `field` of the spec on or off.
///
/// Applying a manifest leaves alone the fields that it does not mention, and a GitSync changes these fields only
/// when they change in Git. Other tools would reset the field to the manifest's `false`, so in that case the
/// equivalent `annotation` is set.
fn switch<K: Editable>(
    object: &K,
    field: &str,
    annotation: &str,
    is_on: bool,
) -> Result<Value, Error> {
    let is_synced = git_sync::managed_by(object.meta()).is_some();
    let owner = owner_of(object, &format!("{SPEC}/f:{field}")).filter(|_| !is_synced);
    let is_set = json!(object)["spec"][field] == true;
    let annotate = |value: Option<&str>| json!({"annotations": {annotation: value}});
    Ok(match (is_on, owner) {
        (true, None) => json!({"spec": {field: true}}),
        (true, Some(_)) => json!({"metadata": annotate(Some("true"))}),
        (false, None) => json!({"metadata": annotate(None), "spec": {field: null}}),
        (false, Some(_)) if !is_set => json!({"metadata": annotate(None)}),
        (false, Some(manager)) => {
            return Err(Error::Refused(format!(
                "cannot change {} {}: its manifest, which {manager} applies, says `{field}: true`; remove that \
                 line and apply the manifest",
                K::kind(&()),
                object.name_any()
            )));
        }
    })
}

/// Requests a rollback, or cancels it with `None`. The request also retries a rollout that has failed.
///
/// # Errors
/// If the API request fails.
pub async fn set_rollback(
    api: &Api<KubernetesCluster>,
    name: &str,
    rollback: Option<&Rollback>,
) -> Result<KubernetesCluster, Error> {
    let annotations = json!({
        ROLLBACK: rollback.map(|rollback| json!(rollback).to_string()),
        RECONCILE_AT: Timestamp::now().to_string(),
    });
    merge(api, name, json!({"metadata": {"annotations": annotations}})).await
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

/// Returns the parameters of a manual change, whose fields stay editable.
pub fn post_params() -> PostParams {
    PostParams {
        field_manager: Some(EDITOR.to_owned()),
        ..PostParams::default()
    }
}
