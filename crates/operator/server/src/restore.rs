//! Pauses the operator after a restore, and resumes it.
//!
//! The machines may have changed since the backup was taken, so the restored objects must not be
//! applied to them unchecked.

use jiff::Timestamp;
use k8s_openapi::api::coordination::v1::Lease;
use kube::api::{ListParams, Patch, PatchParams};
use kube::{Api, Client, ResourceExt};
use nico_api::labels::{
    CLUSTER, CLUSTER_CONTROLLER, KUBECONFIGS, PAUSED_AFTER_RESTORE, REPEAT_FULL_INSTALL,
    SERVER_MOVE,
};
use nico_api::operator::LEASE;
use nico_api::{KubernetesCluster, NixosConfiguration};
use nico_apiserver_storage::Stored;
use nico_cluster_plan::plan::configuration::held;
use nico_cluster_plan::plan::readiness::has_run;
use serde_json::{Map, Value, json};

use crate::backup::Backup;
use crate::kubeconfigs::Registry;
use crate::login;
use crate::moving::{Stage, State};

const LEASES: &str = "coordination.k8s.io/leases/";
const CONFIGURATIONS: &str = "nio.homystack.com/nixosconfigurations/";
const CLUSTERS: &str = "nico.homystack.com/kubernetesclusters/";
const OPERATIONS: &str = "nio.homystack.com/machineoperations/";
const ETCD_RESTORES: &str = "nico.homystack.com/etcdrestores/";

/// Prepares a backup to be restored: pauses the operator, and removes all logins, MachineOperations,
/// EtcdRestores and requests to repeat a full install.
pub fn prepare(backup: &mut Backup) {
    let created = format!("{:.0}", backup.created());
    let logins = format!("/secrets/{}/{}", login::NAMESPACE, login::PREFIX);
    let dropped = [&*logins, OPERATIONS, ETCD_RESTORES];
    (backup.entries).retain(|entry| !dropped.iter().any(|it| entry.key.starts_with(it)));
    if !backup.entries.iter().any(is_lease) {
        let metadata = json!({"name": LEASE, "namespace": "default", "uid": uuid::Uuid::new_v4().to_string(), "creationTimestamp": created});
        let lease =
            json!({"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": metadata});
        backup.entries.push(Stored {
            key: format!("{LEASES}default/{LEASE}").into(),
            value: lease.to_string().into(),
            revision: backup.header.revision,
        });
    }
    renew_leases(backup, |annotations| {
        annotations.insert(PAUSED_AFTER_RESTORE.to_owned(), json!(created));
        annotations.remove(SERVER_MOVE);
    });
    for entry in &mut backup.entries {
        // A kubeconfig of a cluster may have been revoked since the backup.
        let stale = [
            (CONFIGURATIONS, REPEAT_FULL_INSTALL),
            (CLUSTERS, KUBECONFIGS),
        ];
        if let Some((_, key)) = stale.into_iter().find(|it| entry.key.starts_with(it.0)) {
            change(entry, |object| {
                if let Some(Value::Object(annotations)) =
                    object.pointer_mut("/metadata/annotations")
                {
                    annotations.remove(key);
                }
            });
        }
    }
}

fn is_lease(entry: &Stored) -> bool {
    entry.key.starts_with(LEASES) && entry.key.ends_with(&format!("/{LEASE}"))
}

/// Frees the operator's Lease, and edits its annotations.
pub(crate) fn renew_leases(backup: &mut Backup, edit: impl Fn(&mut Map<String, Value>)) {
    for entry in backup.entries.iter_mut().filter(|it| is_lease(it)) {
        change(entry, |lease| {
            let metadata = &mut lease["metadata"];
            let mut annotations = metadata["annotations"]
                .as_object()
                .cloned()
                .unwrap_or_default();
            edit(&mut annotations);
            metadata["annotations"] = annotations.into();
            // The UID identifies a server to its hosts, and the original may still run.
            metadata["uid"] = json!(uuid::Uuid::new_v4().to_string());
            lease["spec"] = json!({});
        });
    }
}

/// Revokes all kubeconfigs and ServiceAccount tokens in a backup. A backup does not know about
/// revocations that happened after it was created.
pub fn revoke_kubeconfigs(backup: &mut Backup) {
    let now = Timestamp::now();
    let access = &mut backup.header.access;
    let registry = access.get_or_insert_with(|| Registry::of_earlier_release(now));
    registry.revoke(|_| true, now);
    registry.revoke_tokens(now);
}

fn change(entry: &mut Stored, change: impl FnOnce(&mut Value)) {
    let mut object = serde_json::from_slice(&entry.value).expect("a backup contains valid JSON");
    change(&mut object);
    entry.value = object.to_string().into();
}

/// Returns the Leases, in all namespaces, that are marked as paused after a restore.
///
/// # Errors
/// Returns errors from the Kubernetes API.
pub async fn paused_leases(client: &Client) -> kube::Result<Vec<Lease>> {
    let by_name = ListParams::default().fields(&format!("metadata.name={LEASE}"));
    let mut leases = Api::<Lease>::all(client.clone())
        .list(&by_name)
        .await?
        .items;
    leases.retain(|lease| lease.annotations().contains_key(PAUSED_AFTER_RESTORE));
    Ok(leases)
}

/// Allows the operator to become leader again. Returns `false` if it was not paused. This also cancels a move.
///
/// # Errors
/// Returns errors from the Kubernetes API. The operator then stays paused, and the call can be
/// repeated.
pub async fn resume(client: &Client) -> kube::Result<bool> {
    // A move leaves the data as it is, so nothing has to be held.
    if let Some(state) = State::read(client).await?
        && let Some(stage) = state.stage()
    {
        if let Stage::Left(url) = stage {
            return Err(kube::Error::Service(crate::Error::Moved(url).into()));
        }
        return state.set(client, None).await.map(|()| true);
    }
    let leases = paused_leases(client).await?;
    if !leases.is_empty() {
        let forgotten = nico_sync::forget_commits(client).await;
        forgotten.map_err(|error| kube::Error::Service(error.into()))?;
        hold_configurations(client).await?;
    }
    for lease in &leases {
        let api = Api::<Lease>::namespaced(client.clone(), &lease.namespace().unwrap_or_default());
        let unpause =
            Patch::Merge(json!({"metadata": {"annotations": {PAUSED_AFTER_RESTORE: null}}}));
        api.patch(LEASE, &PatchParams::default(), &unpause).await?;
    }
    Ok(!leases.is_empty())
}

/// Puts the NixosConfigurations of running clusters on hold, without touching their hosts. They pin the commit from the
/// time of the backup, and would revert all machines to it at once. A machine that runs another system than the desired one
/// is then updated by a normal rollout, and one that is no longer needed leaves in the ordinary way.
async fn hold_configurations(client: &Client) -> kube::Result<()> {
    let clusters = Api::<KubernetesCluster>::all(client.clone())
        .list(&ListParams::default())
        .await?;
    let running: Vec<String> = clusters
        .iter()
        .filter(|it| it.metadata.deletion_timestamp.is_none())
        .filter(|it| {
            it.status
                .as_ref()
                .is_some_and(|status| status.kubeconfig_secret.is_some())
        })
        .filter_map(ResourceExt::uid)
        .collect();
    let with_cluster_label = ListParams::default().labels(CLUSTER);
    for configuration in Api::<NixosConfiguration>::all(client.clone())
        .list(&with_cluster_label)
        .await?
    {
        let is_member = configuration
            .owner_references()
            .iter()
            .any(|owner| running.contains(&owner.uid));
        if is_member && has_run(&configuration) && !configuration.is_removal_approved() {
            hold(client, &configuration).await?;
        }
    }
    Ok(())
}

async fn hold(client: &Client, stale: &NixosConfiguration) -> kube::Result<()> {
    let name = stale.name_any();
    let api = Api::<NixosConfiguration>::namespaced(
        client.clone(),
        &stale.namespace().unwrap_or_default(),
    );
    api.patch(
        &name,
        &PatchParams::apply(CLUSTER_CONTROLLER).force(),
        &Patch::Apply(held(stale)),
    )
    .await?;
    let no_status = Patch::Merge(json!({"status": null}));
    api.patch_status(&name, &PatchParams::default(), &no_status)
        .await
        .map(drop)
}
