//! The age keys of backups.

use std::collections::BTreeMap;
use std::io::{self, Write};

use k8s_openapi::api::core::v1::Secret;
use kube::api::{ObjectMeta, PostParams};
use kube::{Api, Client, ResourceExt};
use nico_api::etcd_backup::Storage;
use nico_sops::{Identity, KeyKind, Recipient};

use crate::environment::{secret, text_of};
use crate::error::Error;
use crate::ssh_keys::Authorized;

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
    /// Returns a writer that encrypts to all keys, and to the SSH keys.
    pub(crate) fn encrypt<W: Write>(
        &self,
        output: W,
        ssh: &Authorized,
    ) -> io::Result<age::stream::StreamWriter<W>> {
        let recipients = self
            .identities
            .iter()
            .filter_map(|it| Recipient::parse(it.recipient()));
        let recipients = Vec::from_iter(recipients);
        let recipients = recipients.iter().map(|it| it as _).chain(ssh.recipients());
        let encryptor = age::Encryptor::with_recipients(recipients);
        encryptor.map_err(io::Error::other)?.wrap_output(output)
    }

    /// Whether the user has chosen post-quantum keys, which an SSH key beside them would defeat.
    pub(crate) fn are_post_quantum(&self) -> bool {
        self.identities
            .iter()
            .all(|it| it.kind() == KeyKind::PostQuantum)
    }

    pub(crate) fn as_age(&self) -> Vec<&dyn age::Identity> {
        self.identities.iter().map(Identity::as_age).collect()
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
        Self::of(&secret(client, namespace, name).await?)
    }

    pub(crate) fn of(secret: &Secret) -> Result<Self, Error> {
        let name = secret.name_any();
        let names = secret.data.iter().flat_map(BTreeMap::keys);
        let texts = names
            .filter(|it| it.ends_with(".agekey"))
            .filter_map(|it| text_of(secret, it));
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
