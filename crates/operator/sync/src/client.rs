//! The operations behind `nico sync`, and those that `nico init` and the server need.

pub(crate) mod removal;
pub(crate) mod secrets;

use std::time::Duration;

use kube::api::{DeleteParams, ListParams, Patch, PatchParams, PostParams};
use kube::runtime::conditions::is_deleted;
use kube::runtime::wait::{Condition, await_condition};
use kube::{Api, Client, ResourceExt};
use nico_api::git_sync::READY;
use nico_api::reason::SyncReason;
use nico_api::{GitSync, GitSyncSpec, condition, labels};
use nico_clock as clock;
use serde_json::{Value, json};

use crate::object::{Key, Kind};
use crate::patch;

/// The reason why an operation on a GitSync failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The API has no GitSync resource.
    #[error(
        "cannot sync from Git: this API is not a NICO server; in a management cluster, apply the manifests with Flux or Argo CD"
    )]
    NotSupported,
    /// The GitSync does not exist.
    #[error(
        "there is no Git sync {name} in the namespace {namespace}; create it with `nico sync enable`"
    )]
    NotFound {
        /// The namespace.
        namespace: String,
        /// The name of the GitSync.
        name: String,
    },
    /// The controller did not respond to a request.
    #[error("the sync did not finish within {} s; run `nico status` to see whether the server is paused", .0.as_secs())]
    TimedOut(Duration),
    /// The operation is not possible in the current state. The text says why.
    #[error("{0}")]
    Refused(String),
    /// A request failed.
    #[error("cannot access the Git sync")]
    Api(#[from] kube::Error),
}

/// Creates a GitSync, with a new age key and webhook secret unless `spec` refers to others. If it exists, changes
/// its repository, reference and path, and those optional fields that `spec` sets.
///
/// # Errors
/// [`Error::NotSupported`] if the API is not a NICO server.
pub async fn enable(
    client: &Client,
    namespace: &str,
    name: &str,
    mut spec: GitSyncSpec,
) -> Result<GitSync, Error> {
    let existing = match get(client, namespace, name).await {
        Ok(sync) if sync.metadata.deletion_timestamp.is_some() => {
            return Err(Error::Refused(format!(
                "cannot enable the Git sync {name}: it is still being deleted; try again"
            )));
        }
        Ok(sync) => Some(sync.spec),
        Err(Error::NotFound { .. }) => None,
        Err(error) => return Err(error),
    };
    if let Some(existing) = &existing {
        spec.interval = existing.interval;
    }
    secrets::create_missing(client, namespace, name, &mut spec, existing.as_ref()).await?;
    let api: Api<GitSync> = Api::namespaced(client.clone(), namespace);
    Ok(match existing {
        Some(_) => {
            api.patch(
                name,
                &PatchParams::default(),
                &Patch::Merge(json!({"spec": spec})),
            )
            .await?
        }
        None => {
            api.create(&PostParams::default(), &GitSync::new(name, spec))
                .await?
        }
    })
}

/// Deletes a GitSync, and waits until its objects are released.
///
/// # Errors
/// If the request fails, or [`Error::TimedOut`].
pub async fn disable(client: &Client, sync: &GitSync, timeout: Duration) -> Result<(), Error> {
    let api: Api<GitSync> = Api::namespaced(client.clone(), &sync.namespace().unwrap_or_default());
    api.delete(&sync.name_any(), &DeleteParams::default())
        .await?;
    wait(
        api,
        &sync.name_any(),
        timeout,
        is_deleted(&sync.uid().unwrap_or_default()),
    )
    .await
    .map(drop)
}

async fn wait(
    api: Api<GitSync>,
    name: &str,
    timeout: Duration,
    until: impl Condition<GitSync>,
) -> Result<Option<GitSync>, Error> {
    let result = tokio::time::timeout(timeout, await_condition(api, name, until)).await;
    let result = result.map_err(|_| Error::TimedOut(timeout))?;
    result.map_err(|error| Error::Refused(format!("cannot wait for the sync: {error}")))
}

/// Returns a GitSync.
///
/// # Errors
/// [`Error::NotSupported`], [`Error::NotFound`], or an error from the API server.
pub async fn get(client: &Client, namespace: &str, name: &str) -> Result<GitSync, Error> {
    let api: Api<GitSync> = Api::namespaced(client.clone(), namespace);
    let syncs = match api.list(&ListParams::default()).await {
        Err(kube::Error::Api(status)) if status.code == 404 => return Err(Error::NotSupported),
        syncs => syncs?,
    };
    let sync = syncs.into_iter().find(|it| it.name_any() == name);
    sync.ok_or_else(|| Error::NotFound {
        namespace: namespace.to_owned(),
        name: name.to_owned(),
    })
}

/// Lists the GitSyncs in one namespace or in all. An API that is not a NICO server has none.
///
/// # Errors
/// If the request fails.
pub async fn list(client: &Client, namespace: Option<&str>) -> Result<Vec<GitSync>, Error> {
    let api: Api<GitSync> = namespace.map_or_else(
        || Api::all(client.clone()),
        |it| Api::namespaced(client.clone(), it),
    );
    match api.list(&ListParams::default()).await {
        Err(kube::Error::Api(status)) if status.code == 404 => Ok(Vec::new()),
        syncs => Ok(syncs?.items),
    }
}

/// Starts a sync and returns the GitSync with its result. A suspended GitSync is returned as it is.
///
/// # Errors
/// As for [`get`], or [`Error::TimedOut`]. A rejected commit is not an error: the status reports it.
pub async fn sync_now(
    client: &Client,
    namespace: &str,
    name: &str,
    timeout: Duration,
) -> Result<GitSync, Error> {
    let sync = get(client, namespace, name).await?;
    annotate(
        client,
        &sync,
        labels::RECONCILE_AT,
        clock::now().to_string(),
    )
    .await?;
    // A webhook can replace the annotation. Its request is newer, so the answer to it is as good.
    let is_answered = |sync: Option<&GitSync>| {
        sync.is_none_or(|sync| {
            let request = sync.annotations().get(labels::RECONCILE_AT);
            sync.spec.suspend
                || sync.status.as_ref().is_some_and(|status| {
                    let ready = condition::find(&status.conditions, READY);
                    status.last_handled_reconcile_at.as_ref() == request
                        && status.observed_generation == sync.metadata.generation
                        && ready.is_some_and(|it| it.reason != SyncReason::Progressing.as_str())
                })
        })
    };
    let sync = wait(
        Api::namespaced(client.clone(), namespace),
        name,
        timeout,
        is_answered,
    )
    .await?;
    sync.ok_or_else(|| Error::NotFound {
        namespace: namespace.to_owned(),
        name: name.to_owned(),
    })
}

/// Allows the commit in the status of `sync` to erase the Machines that the status lists.
///
/// # Errors
/// If no erasure is pending, or the request fails.
pub async fn approve(client: &Client, sync: &GitSync) -> Result<(), Error> {
    let status = sync.status.clone().unwrap_or_default();
    let Some(commit) = status
        .last_attempted_commit
        .filter(|_| !status.pending_erasures.is_empty())
    else {
        return Err(Error::Refused(
            "no commit is waiting for approval".to_owned(),
        ));
    };
    annotate(
        client,
        sync,
        labels::APPROVED_ERASURES,
        format!("{commit} {}", status.pending_erasures.join(" ")),
    )
    .await
}

/// Checks that [`prune`] would delete `object`, and returns it in the spelling of the status.
///
/// # Errors
/// If the object's removal is not pending, or if it is a cluster or a Machine.
pub fn prunable(sync: &GitSync, object: &str) -> Result<String, Error> {
    let key = pending_removal(sync, object)?;
    if matches!(key.kind, Kind::Machine | Kind::KubernetesCluster) {
        let command = sync.removal_command(&key.to_string());
        return Err(Error::Refused(format!(
            "cannot prune {key}: its deletion needs further checks; run `{command}`"
        )));
    }
    Ok(key.to_string())
}

/// Deletes a configuration or a Secret that was removed from Git. `object` is `Kind/name`.
///
/// # Errors
/// As for [`prunable`], or if the request fails.
pub async fn prune(client: &Client, sync: &GitSync, object: &str) -> Result<(), Error> {
    let key = pending_removal(sync, &prunable(sync, object)?)?;
    let api = key.kind.api(client, &sync.namespace().unwrap_or_default());
    api.delete(&key.name, &DeleteParams::default()).await?;
    Ok(())
}

/// Keeps an object that was removed from Git, as if it had never been synced. `object` is `Kind/name`.
///
/// # Errors
/// If the object's removal is not pending, or the request fails.
pub async fn release(client: &Client, sync: &GitSync, object: &str) -> Result<(), Error> {
    let key = pending_removal(sync, object)?;
    let api = key.kind.api(client, &sync.namespace().unwrap_or_default());
    api.patch(
        &key.name,
        &PatchParams::default(),
        &Patch::Merge(patch::release()),
    )
    .await?;
    Ok(())
}

fn pending_removal(sync: &GitSync, object: &str) -> Result<Key, Error> {
    let pending = sync.status.clone().unwrap_or_default().pending_removals;
    Key::parse(object).filter(|key| pending.contains(&key.to_string())).ok_or_else(|| {
        let pending = if pending.is_empty() { "none".to_owned() } else { pending.join(", ") };
        Error::Refused(format!(
            "{object} is not among the objects that were removed from Git ({pending}); remove its manifest and push first"
        ))
    })
}

/// Marks the commits of all synced clusters and configurations as outdated, so that they wait for the next sync.
/// After a restore, they would otherwise be rolled back to the commit in the backup.
///
/// # Errors
/// If a request fails. The operation can be repeated.
pub async fn forget_commits(client: &Client) -> Result<(), Error> {
    let parameters = PatchParams::default();
    for sync in list(client, None).await? {
        let namespace = sync.namespace().unwrap_or_default();
        let forget = Patch::Merge(json!({"status": {"accepted": Value::Null}}));
        Api::<GitSync>::namespaced(client.clone(), &namespace)
            .patch_status(&sync.name_any(), &parameters, &forget)
            .await?;
        let selector =
            ListParams::default().labels(&format!("{}={}", labels::SYNC, sync.name_any()));
        let outdate =
            Patch::Merge(json!({"metadata": {"annotations": {labels::SYNCED_COMMIT: "pending"}}}));
        let removed = sync.status.unwrap_or_default().pending_removals;
        for kind in Kind::ALL.into_iter().filter(|kind| kind.has_flake()) {
            let api = kind.api(client, &namespace);
            for object in api.list_metadata(&selector).await? {
                let key = Key::new(kind, &object.name_any());
                // No sync will give an object that was removed from Git another commit.
                if object.annotations().contains_key(labels::SYNCED_COMMIT)
                    && !removed.contains(&key.to_string())
                {
                    api.patch(&key.name, &parameters, &outdate).await?;
                }
            }
        }
    }
    Ok(())
}

async fn annotate(
    client: &Client,
    sync: &GitSync,
    annotation: &str,
    value: String,
) -> Result<(), Error> {
    let api: Api<GitSync> = Api::namespaced(client.clone(), &sync.namespace().unwrap_or_default());
    nico_enrolment::edits::annotate(&api, &sync.name_any(), annotation, &value)
        .await
        .map_err(|error| {
            Error::Refused(format!(
                "cannot annotate the Git sync: {}",
                nico_runtime::causes::chain(&error)
            ))
        })?;
    Ok(())
}
