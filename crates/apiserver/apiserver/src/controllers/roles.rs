//! Roles and bindings: creates the default ones, and keeps the policy up to date with what is
//! stored.

use std::sync::Arc;
use std::time::Duration;

use crate::access::{GROUP, GROUP_PREFIX, roles_and_bindings};
use crate::state::Api;
use crate::status::Status;
use crate::verbs;
use nico_apiserver_storage::{Revision, StorageError};

/// How long to wait before what failed is tried again.
const RETRY: Duration = Duration::from_millis(500);

/// Makes the roles and bindings that every cluster has, where they are missing.
///
/// # Errors
/// If the storage does not work.
pub(crate) async fn create(api: &Arc<Api>) -> Result<(), Status> {
    for object in roles_and_bindings() {
        let plural = match object["kind"].as_str() {
            Some("ClusterRole") => "clusterroles",
            _ => "clusterrolebindings",
        };
        let Some(kind) = api.registry.find(GROUP, "v1", plural) else {
            continue;
        };
        match verbs::create_object(api, &kind, None, object).await {
            Err(status) if status.reason != "AlreadyExists" => return Err(status),
            _ => {}
        }
    }
    Ok(())
}

/// Follows roles and bindings until the server ends. `seen` is the revision up to which they are
/// known.
pub(crate) async fn follow(api: Arc<Api>, mut seen: Revision) {
    loop {
        let step = tokio::select! {
            () = api.shutdown.cancelled() => return,
            step = api.storage.changes(GROUP_PREFIX, seen) => step,
        };
        match step {
            Ok(changes) => {
                for change in &changes.changes {
                    api.access.note(&change.key, change.after.as_deref());
                }
                seen = changes.revision;
            }
            Err(error) => {
                tracing::debug!(%error, "cannot watch roles and bindings; listing them again");
                match load(&api).await {
                    Ok(revision) => seen = revision,
                    Err(_) => tokio::time::sleep(RETRY).await,
                }
            }
        }
    }
}

/// Reads all roles and bindings; returns the revision at which they were read.
///
/// # Errors
/// If the storage does not work.
pub(crate) async fn load(api: &Api) -> Result<Revision, StorageError> {
    let page = api.storage.list(GROUP_PREFIX, None, None, None).await?;
    api.access.replace_rules(
        page.entries
            .iter()
            .map(|stored| (&*stored.key, &*stored.value)),
    );
    Ok(page.revision)
}
