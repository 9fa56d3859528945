//! Encrypts a backup of the NICO server with the key of a cluster's etcd backups, and keeps it beside them in a bucket.

use std::io::{self, Write};

use kube::{Client, ResourceExt};
use nico_api::KubernetesCluster;
use nico_api::etcd_backup::S3;
use nico_clock as clock;
use nico_cluster_plan::naming::incarnation;
use nico_sops::Identity;
use serde_json::json;

use crate::keys::Keys;
use crate::ssh_keys::Authorized;
use crate::storage::Repository;

const DAYS_TO_KEEP: usize = 7;
const SERIES: &str = "server-";

/// The keys with which a cluster's backups are encrypted.
pub struct BackupKeys(Keys);

impl BackupKeys {
    /// Reads the keys, and creates the default one if it is missing.
    pub async fn of(client: &Client, cluster: &KubernetesCluster) -> io::Result<Self> {
        let namespace = cluster.namespace().unwrap_or_default();
        let keys = Keys::read_or_create(client, &namespace, &cluster.spec.backup().storage).await;
        keys.map(Self).map_err(io::Error::other)
    }

    /// Returns the keys as the text of a key file.
    pub fn to_text(&self) -> String {
        self.0.identities.iter().map(Identity::to_text).collect()
    }

    /// Returns an age file.
    pub fn encrypt(&self, content: &[u8]) -> io::Result<Vec<u8>> {
        let mut file = self.0.encrypt(vec![], &Authorized::default())?;
        file.write_all(content)?;
        file.finish()
    }
}

/// Replaces today's backup of the server in the cluster's bucket. `ca` identifies the server, so that a new one never
/// displaces the backups of its predecessor.
///
/// # Errors
/// If the cluster has no bucket, or the bucket or the key cannot be used.
pub async fn store_server_backup(
    client: &Client,
    cluster: &KubernetesCluster,
    ca: &str,
    backup: &[u8],
) -> io::Result<()> {
    let (namespace, name) = (cluster.namespace().unwrap_or_default(), cluster.name_any());
    let s3 = (cluster.spec.backup().storage.s3)
        .ok_or_else(|| io::Error::other("its spec has no backup.s3"))?;
    let file = BackupKeys::of(client, cluster).await?.encrypt(backup)?;
    let series = format!("{SERIES}{}-", incarnation(ca.as_bytes()));
    let end = format!("{}.jsonl.age", clock::now().strftime("%F"));
    let stored = async {
        let bucket = Repository::open_bucket(client, &namespace, &name, &s3).await?;
        bucket
            .put_in_series(&series, &end, file, DAYS_TO_KEEP)
            .await
    };
    stored.await.map_err(io::Error::other)
}

/// Downloads the newest backup of a server from `BUCKET/[PREFIX/]NAMESPACE/CLUSTER`, with the `AWS_` variables of the environment.
pub async fn fetch_server_backup(location: &str) -> io::Result<Vec<u8>> {
    let parts = Vec::from_iter(location.split('/').filter(|it| !it.is_empty()));
    let [bucket, prefix @ .., namespace, cluster] = &parts[..] else {
        return Err(io::Error::other(
            "expected s3://BUCKET/[PREFIX/]NAMESPACE/CLUSTER",
        ));
    };
    let variable = |name| std::env::var(name).ok().filter(|it| !it.is_empty());
    let required =
        |name| variable(name).ok_or_else(|| io::Error::other(format!("{name} is not set")));
    let credentials = [
        required("AWS_ACCESS_KEY_ID")?,
        required("AWS_SECRET_ACCESS_KEY")?,
    ];
    let s3: S3 = serde_json::from_value(json!({
        "bucket": bucket, "prefix": (!prefix.is_empty()).then(|| prefix.join("/")), "credentialsRef": {"name": ""},
        "endpoint": variable("AWS_ENDPOINT_URL"), "region": variable("AWS_REGION"),
    }))?;
    let fetched = async {
        Repository::in_bucket(&s3, credentials, namespace, cluster)?
            .newest_of(SERIES)
            .await
    };
    fetched.await.map_err(io::Error::other)
}
