//! The backups that a server takes of itself: daily, after changes, and to a bucket.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use kube::{Api, Client};
use nico_api::machine::conditions::RUNS_NICO;
use nico_api::reason::ClusterReason;
use nico_api::{KubernetesCluster, labels};
use nico_apiserver_storage::{Change, Durable, Revision, Storage};
use nico_runtime::causes::chain;
use serde_json::{Value, json};
use tokio::time::{sleep, timeout};

use crate::access::Manager;
use crate::backup::Backup;
use crate::error::Error;
use crate::login;
use crate::status::Source;

const CLUSTERS: &str = "nico.homystack.com/kubernetesclusters/";

/// The delay after a change, so that one backup covers the changes that belong together.
const DELAY: Duration = Duration::from_secs(5);
const RETRY: Duration = Duration::from_mins(1);

/// The sources from which backups are created.
pub(crate) struct BackupSource {
    pub(crate) access: Arc<Manager>,
    pub(crate) storage: Arc<Durable>,
    pub(crate) client: Client,
}

impl BackupSource {
    pub(crate) async fn backup(&self) -> Result<Backup, Error> {
        let mut backup = self.access.directory.backup_of(&*self.storage).await?;
        // The list in memory also has the revocations that could not be stored.
        backup.header.access = Some(self.access.registry.borrow().clone());
        Ok(backup)
    }

    /// Writes a backup into the data directory. `format` is that of the time in its name.
    async fn save(&self, kind: &'static str, format: &str) -> io::Result<()> {
        let backup = self.backup().await.map_err(io::Error::other)?;
        let (directory, time) = (
            self.access.directory.clone(),
            backup.created().strftime(format).to_string(),
        );
        let saved =
            tokio::task::spawn_blocking(move || directory.save_backup(kind, &time, &backup));
        saved.await?.map_err(io::Error::other)
    }

    /// Shows the result of a backup in the server's status. Returns whether it has succeeded.
    pub(crate) fn report(&self, source: Source, task: &str, result: &io::Result<()>) -> bool {
        let warning = result
            .as_ref()
            .err()
            .map(|it| format!("cannot {task}: {}", chain(it)));
        if let Some(warning) = &warning {
            tracing::warn!("{warning}");
        }
        self.access.monitor.warn(source, warning);
        result.is_ok()
    }

    pub(crate) async fn revision(&self) -> Revision {
        self.storage.revision().await.unwrap_or_default()
    }

    /// Waits until the backup that was attempted at `revision` is outdated, or has to be retried.
    pub(crate) async fn wait(&self, mut revision: Revision, has_succeeded: bool) {
        let change = async {
            // After an error, changes may have been missed.
            while let Ok(next) = self.storage.changes("", revision).await
                && !next.changes.iter().any(|it| matters(it))
            {
                revision = next.revision;
            }
        };
        match has_succeeded {
            true => change.await,
            false => timeout(RETRY, change).await.unwrap_or_default(),
        }
        sleep(DELAY).await;
    }
}

/// Whether a change is one that a restored server could not work out again from its hosts.
fn matters(change: &Change) -> bool {
    let logins = format!("/secrets/{}/{}", login::NAMESPACE, login::PREFIX);
    let is_secret = change.key.starts_with("/secrets/") && !change.key.starts_with(&logins);
    let essence = |value: &[u8]| essence(&serde_json::from_slice(value).ok()?);
    (is_secret || change.key.contains(".homystack.com/"))
        && change.before.as_ref().and_then(|it| essence(&it.value))
            != change.after.as_deref().and_then(essence)
}

fn essence(object: &Value) -> Option<Value> {
    let (metadata, status) = (&object["metadata"], &object["status"]);
    // The status of a cluster repeats the failures of the objects that it owns.
    metadata["ownerReferences"].as_null()?;
    let mut annotations = metadata["annotations"]
        .as_object()
        .cloned()
        .unwrap_or_default();
    annotations.remove(labels::SYNCED_COMMIT);
    let history = status["history"].as_array().into_iter().flatten();
    let failures = history.filter(|it| it["result"] == "Failed");
    let failures = Vec::from_iter(failures.map(|it| &it["startedAt"]));
    // These two make the copies on other nodes outdated.
    let mut conditions = status["conditions"].as_array().into_iter().flatten();
    let runs_nico = conditions.any(|it| it["type"] == RUNS_NICO);
    let etcd_backup = &status["location"];
    Some(json!([
        runs_nico,
        etcd_backup,
        object["spec"],
        object["data"],
        metadata["labels"],
        annotations,
        deployed(status),
        failures,
        status["rollout"]["failure"]["attempt"],
        status["promotion"]["lastRequest"],
        status["authority"],
    ]))
}

/// Identifies the systems that a cluster has last deployed, whichever commits have named them since.
fn deployed(status: &Value) -> Value {
    let mut history = status["history"].as_array().into_iter().flatten();
    let entry = history
        .find(|it| it["result"] == "Succeeded")
        .unwrap_or(&status["revision"]);
    json!([
        entry.get("introducedBy").or(entry.get("commit")),
        status["revision"]["configurationHash"]
    ])
}

/// Writes one backup per day. Checks hourly, because a laptop can be asleep at any fixed time.
pub(crate) async fn daily(data: Arc<BackupSource>) {
    let mut status = data.access.monitor.subscribe();
    loop {
        let saved = data.save("daily-", "%F").await;
        data.report(
            Source::DailyBackup,
            "write the daily backup, retrying in an hour",
            &saved,
        );
        let recovery = async {
            status.wait_for(|it| it.failure.is_some()).await.ok();
            status.wait_for(|it| it.failure.is_none()).await.ok();
        };
        timeout(Duration::from_hours(1), recovery).await.ok();
    }
}

/// Writes a backup after each change. These do not replace the daily one, because the change may be a mistake.
pub(crate) async fn after_changes(data: Arc<BackupSource>) {
    // A server with clusters may have been stopped between a change and its backup.
    if let Ok(clusters) = data.storage.list(CLUSTERS, None, None, None).await
        && clusters.entries.is_empty()
    {
        data.wait(clusters.revision, true).await;
    }
    loop {
        let revision = data.revision().await;
        let saved = data.save("change-", "%Y%m%dT%H%M%SZ").await;
        let has_succeeded = data.report(Source::ChangeBackup, "back up the last change", &saved);
        data.wait(revision, has_succeeded).await;
    }
}

/// Stores a backup in the bucket of the cluster `name` after each change.
pub(crate) async fn to_bucket(
    data: Arc<BackupSource>,
    clusters: Api<KubernetesCluster>,
    name: String,
) {
    let task = format!("store the server's backup in the bucket of cluster {name}");
    loop {
        let revision = data.revision().await;
        let stored = upload(&data, &clusters, &name).await;
        data.wait(revision, data.report(Source::Bucket, &task, &stored))
            .await;
    }
}

async fn upload(
    data: &BackupSource,
    clusters: &Api<KubernetesCluster>,
    name: &str,
) -> io::Result<()> {
    let cluster = clusters.get_opt(name).await.map_err(io::Error::other)?;
    let cluster = cluster.ok_or_else(|| io::Error::other("the cluster does not exist"))?;
    let client = clusters.clone().into_client();
    // A restored server has the CA of the original, and so would overwrite its backup.
    let paused = crate::restore::paused_leases(&client)
        .await
        .map_err(io::Error::other)?;
    let mut conditions = cluster.status.iter().flat_map(|it| &it.conditions);
    if conditions.any(|it| it.reason == ClusterReason::ManagedByAnotherServer.as_str())
        || !paused.is_empty()
    {
        return Err(io::Error::other(
            "this server does not manage the cluster at present",
        ));
    }
    let backup = data.backup().await.map_err(io::Error::other)?;
    nico_backups::store_server_backup(
        &client,
        &cluster,
        &backup.header.certificates,
        &backup.encode(),
    )
    .await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_a_rollback_and_a_pause_are_worth_a_backup() {
        let annotated = |key: &str| json!({"metadata": {"annotations": {key: "a"}}});
        for (object, matters) in [
            (annotated(labels::ROLLBACK), true),
            (annotated(labels::PAUSED), true),
            (annotated(labels::MAINTENANCE), true),
            (annotated(labels::SYNCED_COMMIT), false),
            (
                json!({"status": {"rollout": {"failure": {"attempt": "a"}}}}),
                true,
            ),
            (json!({"status": {"history": [{"result": "Failed"}]}}), true),
            (
                json!({"status": {"history": [{"result": "InProgress"}]}}),
                false,
            ),
        ] {
            assert_eq!(essence(&object) != essence(&json!({})), matters, "{object}");
        }
    }

    #[test]
    fn only_a_commit_that_changes_a_system_is_worth_a_backup() {
        let status = |commit: &str, entry| {
            deployed(
                &json!({"revision": {"commit": commit, "configurationHash": "h"}, "history": [entry]}),
            )
        };
        let first = status("a", json!({"commit": "a", "result": "Succeeded"}));
        assert_eq!(
            first,
            status(
                "b",
                json!({"commit": "b", "introducedBy": "a", "result": "Succeeded"})
            )
        );
        assert_ne!(
            first,
            status("b", json!({"commit": "b", "result": "Succeeded"}))
        );
    }
}
