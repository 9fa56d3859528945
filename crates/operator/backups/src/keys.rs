//! The age keys of backups.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::Secret;
use kube::api::{ObjectMeta, PostParams};
use nico_api::etcd_backup::Storage;
use nico_sops::{Identity, KeyKind};

use crate::environment::{Environment, text_of};
use crate::error::Error;

/// The Secret for the clusters without `backup.keyRef`. It has no owner, because backups outlive their cluster.
const DEFAULT_SECRET: &str = "nico-backup-key";

/// The keys in one Secret. A backup is encrypted to all of them.
#[derive(Clone, Debug)]
pub(crate) struct Keys {
    pub(crate) secret: String,
    pub(crate) identities: Vec<Identity>,
}

impl Keys {
    pub(crate) async fn read(
        environment: &Environment,
        namespace: &str,
        storage: &Storage,
    ) -> Result<Self, Error> {
        let name = storage
            .key_ref
            .as_ref()
            .map_or(DEFAULT_SECRET, |it| &it.name);
        let secret = environment.secret(namespace, name).await?;
        let names = secret.data.iter().flat_map(BTreeMap::keys);
        let texts = names
            .filter(|it| it.ends_with(".agekey"))
            .filter_map(|it| text_of(&secret, it));
        let identities = Vec::from_iter(texts.flat_map(|it| Vec::from_iter(Identity::all(&it))));
        if identities.is_empty() {
            return Err(Error::Failed(format!(
                "Secret {name} has no age key under a name that ends with .agekey"
            )));
        }
        Ok(Self {
            secret: name.to_owned(),
            identities,
        })
    }

    /// Like [`Self::read`], but creates the default Secret if it is missing.
    pub(crate) async fn read_or_create(
        environment: &Environment,
        namespace: &str,
        storage: &Storage,
    ) -> Result<Self, Error> {
        let secrets = environment.api::<Secret>(namespace);
        if storage.key_ref.is_none() && secrets.get_opt(DEFAULT_SECRET).await?.is_none() {
            let key = Identity::generate(KeyKind::Classic).to_text();
            let secret = Secret {
                metadata: ObjectMeta {
                    name: Some(DEFAULT_SECRET.to_owned()),
                    ..ObjectMeta::default()
                },
                string_data: Some([("backup.agekey".to_owned(), key)].into()),
                ..Secret::default()
            };
            match secrets.create(&PostParams::default(), &secret).await {
                Err(kube::Error::Api(status)) if status.code == 409 => {}
                created => drop(created?),
            }
        }
        Self::read(environment, namespace, storage).await
    }
}
