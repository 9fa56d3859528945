//! The age keys of backups.

use std::collections::BTreeMap;
use std::io::{self, Write};

use k8s_openapi::api::core::v1::Secret;
use kube::api::{ObjectMeta, PostParams};
use kube::{Api, Client};
use nico_api::etcd_backup::Storage;
use nico_sops::{Identity, KeyKind, Recipient};

use crate::environment::{secret, text_of};
use crate::error::Error;

/// The Secret for the clusters without `backup.keyRef`. It has no owner, because backups outlive their cluster.
const DEFAULT_SECRET: &str = "nico-backup-key";

/// The keys in one Secret. A backup is encrypted to all of them.
#[derive(Clone, Debug)]
pub(crate) struct Keys {
    /// The place of the keys, for messages.
    pub(crate) source: String,
    pub(crate) identities: Vec<Identity>,
}

impl Keys {
    /// Returns a writer that encrypts to all keys.
    pub(crate) fn encrypt<W: Write>(&self, output: W) -> io::Result<age::stream::StreamWriter<W>> {
        let recipients = self
            .identities
            .iter()
            .filter_map(|it| Recipient::parse(it.recipient()));
        let recipients = Vec::from_iter(recipients);
        let encryptor = age::Encryptor::with_recipients(recipients.iter().map(|it| it as _));
        encryptor.map_err(io::Error::other)?.wrap_output(output)
    }

    pub(crate) async fn read(
        client: &Client,
        namespace: &str,
        storage: &Storage,
    ) -> Result<Self, Error> {
        let name = storage
            .key_ref
            .as_ref()
            .map_or(DEFAULT_SECRET, |it| &it.name);
        let secret = secret(client, namespace, name).await?;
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
            source: format!("Secret {name}"),
            identities,
        })
    }

    /// Like [`Self::read`], but creates the default Secret if it is missing.
    pub(crate) async fn read_or_create(
        client: &Client,
        namespace: &str,
        storage: &Storage,
    ) -> Result<Self, Error> {
        let secrets = Api::<Secret>::namespaced(client.clone(), namespace);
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
        Self::read(client, namespace, storage).await
    }
}
