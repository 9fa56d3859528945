//! Opens the file of an EtcdBackup.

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
    let storage = backup.status.unwrap_or_default().storage;
    let repository = Repository::open(
        environment,
        namespace,
        &backup.spec.cluster_ref.name,
        &storage,
    )
    .await?;
    Ok((
        repository,
        Keys::read(&environment.context.client, namespace, &storage).await?,
    ))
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
