//! Opens the file of an EtcdBackup.

use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;
use nico_api::EtcdBackup;

use crate::archive::{self, Manifest};
use crate::environment::Environment;
use crate::error::Error;
use crate::keys::Keys;
use crate::storage::Repository;

/// Returns the storage and the keys of a successful backup, which may be one of another cluster.
pub(crate) async fn open_backup(
    environment: &Environment,
    namespace: &str,
    name: &str,
) -> Result<(Repository, Keys), Error> {
    let backup = environment
        .api::<EtcdBackup>(namespace)
        .get_opt(name)
        .await?;
    let Some(backup) = backup.filter(EtcdBackup::is_good) else {
        return Err(Error::Failed(format!(
            "there is no successful backup {name}; see `nico etcd backups`"
        )));
    };
    let storage = backup.status.clone().unwrap_or_default().storage;
    let repository = Repository::open(
        environment,
        namespace,
        &backup.spec.cluster_ref.name,
        &storage,
    )
    .await?;
    Ok((repository, keys_of(environment, &backup).await?))
}

/// The key that a user has unsealed for this backup, or else those of its cluster.
async fn keys_of(environment: &Environment, backup: &EtcdBackup) -> Result<Keys, Error> {
    let (namespace, status) = (
        backup.namespace().unwrap_or_default(),
        backup.status.clone().unwrap_or_default(),
    );
    let secrets = environment.api::<Secret>(&namespace);
    let unsealed = secrets.get_opt(&backup.key_secret()).await?;
    let is_own = |secret: &Secret| {
        secret
            .owner_references()
            .iter()
            .any(|it| Some(&it.uid) == backup.metadata.uid.as_ref())
    };
    if let Some(secret) = unsealed.filter(is_own) {
        return Keys::of(&secret);
    }
    let advice = match status.sealed_key {
        Some(_) => "; pass an SSH key that was root on the control plane with --ssh-key",
        None => "",
    };
    match Keys::read(&environment.context.client, &namespace, &status.storage).await {
        Ok(keys) => Ok(Keys {
            source: keys.source + advice,
            ..keys
        }),
        Err(Error::Failed(cause)) => Err(Error::Failed(cause + advice)),
        Err(error) => Err(error),
    }
}

pub(crate) async fn verify(
    environment: &Environment,
    namespace: &str,
    name: &str,
) -> Result<Manifest, Error> {
    let (repository, keys) = open_backup(environment, namespace, name).await?;
    repository
        .read(name, move |file| archive::verify(file, &keys))
        .await
}
