//! Holds the operator after a restore, and resumes it.
//!
//! A backup does not know what happened after it, so nothing in it may act on a machine as it is.

use k8s_openapi::api::coordination::v1::Lease;
use kube::api::{DeleteParams, ListParams, Patch, PatchParams};
use kube::{Api, Client, ResourceExt};
use nico_api::labels::{CLUSTER, HELD, REPEAT_FULL_INSTALL};
use nico_api::operator::LEASE;
use nico_api::{KubernetesCluster, NixosConfiguration};
use nico_apiserver::storage::Stored;
use nico_clusters::plan::readiness::has_run;
use serde_json::{Value, json};

use crate::backup::Backup;
use crate::login;

const LEASES: &str = "coordination.k8s.io/leases/";
const CONFIGURATIONS: &str = "nio.homystack.com/nixosconfigurations/";
const OPERATIONS: &str = "nio.homystack.com/machineoperations/";

/// Prepares a backup for its restore: no operator leads, and no request to wipe a disk, no
/// MachineOperation and no login comes back.
pub fn prepare(backup: &mut Backup) {
    let created = format!("{:.0}", backup.created());
    let logins = format!("/secrets/{}/{}", login::NAMESPACE, login::PREFIX);
    backup
        .entries
        .retain(|entry| !entry.key.starts_with(&logins) && !entry.key.starts_with(OPERATIONS));
    let is_lease =
        |entry: &Stored| entry.key.starts_with(LEASES) && entry.key.ends_with(&format!("/{LEASE}"));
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
    for entry in &mut backup.entries {
        if is_lease(entry) {
            change(entry, |lease| {
                lease["metadata"]["annotations"][HELD] = json!(created);
                lease["spec"] = json!({});
            });
        } else if entry.key.starts_with(CONFIGURATIONS) {
            change(entry, |configuration| {
                if let Some(Value::Object(annotations)) =
                    configuration.pointer_mut("/metadata/annotations")
                {
                    annotations.remove(REPEAT_FULL_INSTALL);
                }
            });
        }
    }
}

fn change(entry: &mut Stored, change: impl FnOnce(&mut Value)) {
    let mut object = serde_json::from_slice(&entry.value).expect("a backup holds JSON");
    change(&mut object);
    entry.value = object.to_string().into();
}

/// The Leases that hold an operator, in all namespaces.
///
/// # Errors
/// What the API says.
pub async fn held(client: &Client) -> kube::Result<Vec<Lease>> {
    let by_name = ListParams::default().fields(&format!("metadata.name={LEASE}"));
    let mut leases = Api::<Lease>::all(client.clone())
        .list(&by_name)
        .await?
        .items;
    leases.retain(|lease| lease.annotations().contains_key(HELD));
    Ok(leases)
}

/// Lets the operator lead; `false` when it was not held.
///
/// # Errors
/// What the API says. The operator stays held then, and asking again goes on.
pub async fn resume(client: &Client) -> kube::Result<bool> {
    let leases = held(client).await?;
    if !leases.is_empty() {
        forget_pinned_commits(client).await?;
    }
    for lease in &leases {
        let api = Api::<Lease>::namespaced(client.clone(), &lease.namespace().unwrap_or_default());
        let release = Patch::Merge(json!({"metadata": {"annotations": {HELD: null}}}));
        api.patch(LEASE, &PatchParams::default(), &release).await?;
    }
    Ok(!leases.is_empty())
}

/// The configurations of a running cluster pin the commit of the backup's day, and would take all machines back
/// to it at once. They are deleted without touching a host. The cluster makes them again, held, and what differs
/// then is a rollout.
async fn forget_pinned_commits(client: &Client) -> kube::Result<()> {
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
    let of_clusters = ListParams::default().labels(CLUSTER);
    for configuration in Api::<NixosConfiguration>::all(client.clone())
        .list(&of_clusters)
        .await?
    {
        let is_member = configuration
            .owner_references()
            .iter()
            .any(|owner| running.contains(&owner.uid));
        if is_member
            && has_run(&configuration)
            && configuration.metadata.deletion_timestamp.is_none()
        {
            let (namespace, name) = (
                configuration.namespace().unwrap_or_default(),
                configuration.name_any(),
            );
            let api = Api::<NixosConfiguration>::namespaced(client.clone(), &namespace);
            let unguarded = Patch::Merge(json!({"metadata": {"finalizers": null}}));
            api.patch(&name, &PatchParams::default(), &unguarded)
                .await?;
            api.delete(&name, &DeleteParams::default()).await?;
        }
    }
    Ok(())
}
