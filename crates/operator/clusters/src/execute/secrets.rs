//! Writes a cluster's Secrets.

use std::collections::BTreeMap;

use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::ResourceExt;
use nico_api::labels;
use nico_cluster_plan::kubeconfig::Kubeconfig;
use nico_cluster_plan::naming;
use nico_cluster_plan::observed::ObjectVersion;
use nico_cluster_plan::plan::configuration::{
    BOOTSTRAP_TOKEN, JOIN_TOKEN, SSH_KEY, SSH_PUBLIC_KEY, owner,
};
use nico_distribution::Tokens;
use rand::RngExt;
use serde_json::json;

use crate::secrets::{copy_of, for_machines};

use super::requests::patch_if_exists;
use super::{ExecuteError, Executor, failed_to};

impl Executor<'_> {
    pub(super) async fn set_secret_owner(
        &self,
        secret: &ObjectVersion,
        owned: bool,
    ) -> Result<(), ExecuteError> {
        let owners = owner(self.cluster).filter(|_| owned);
        let patch = json!({"metadata": {
            "resourceVersion": secret.version,
            "ownerReferences": owners.map(|owner| [owner]),
        }});
        let task = format!("set the owner of Secret {}", secret.name);
        patch_if_exists(&self.api::<Secret>(), &secret.name, &patch, task).await
    }

    /// Creates the join token Secret. The tokens that were not `found` on a host are generated.
    pub(super) async fn create_join_token(
        &self,
        found: Option<&Tokens>,
    ) -> Result<(), ExecuteError> {
        let name = naming::join_token(&self.cluster.name_any());
        let bytes = |token: String| ByteString(token.into_bytes());
        let join = found.map_or_else(|| random_text(48), |it| it.join.clone());
        let bootstrap = found.and_then(|it| it.bootstrap.clone());
        let data = [
            (JOIN_TOKEN, bytes(join)),
            (
                BOOTSTRAP_TOKEN,
                bytes(bootstrap.unwrap_or_else(bootstrap_token)),
            ),
        ]
        .into();
        let secret = self.new_secret(&name, data, BTreeMap::new());
        self.create_if_absent(&secret).await
    }

    /// Recreates the join token Secret from its copy.
    pub(super) async fn restore_join_token(&self, copy: &str) -> Result<(), ExecuteError> {
        let copy = self.secret(copy).await?;
        let name = naming::join_token(&self.cluster.name_any());
        let secret = self.new_secret(&name, for_machines(&copy), BTreeMap::new());
        self.create_if_absent(&secret).await
    }

    pub(super) async fn copy_secret(&self, name: &str, copy: &str) -> Result<(), ExecuteError> {
        let source = self.secret(name).await?;
        if copy_of(&self.cluster.name_any(), &source).as_deref() != Some(copy) {
            let name = name.to_owned();
            return Err(ExecuteError::SecretChanged { name });
        }
        self.create_copy(name, copy, for_machines(&source)).await
    }

    /// Derives the key, so that a server that takes the cluster over with the same `login` finds the same keys.
    pub(super) async fn create_machine_key(
        &self,
        machine: &str,
        login: &str,
        copy: &str,
    ) -> Result<(), ExecuteError> {
        let (cluster, source) = (self.cluster.name_any(), self.secret(login).await?);
        let is_as_planned = copy_of(&cluster, &source)
            .is_some_and(|it| naming::machine_key_copy(machine, &cluster, &it) == copy);
        let Some(key) = for_machines(&source)
            .remove(SSH_KEY)
            .filter(|_| is_as_planned)
        else {
            let name = login.to_owned();
            return Err(ExecuteError::SecretChanged { name });
        };
        let namespace = self.cluster.namespace().unwrap_or_default();
        let (private, public) = nico_ssh::derive_key(&key.0, &format!("{namespace}/{machine}"));
        let data = [
            (SSH_KEY, ByteString(private.as_bytes().to_vec())),
            (
                SSH_PUBLIC_KEY,
                ByteString(format!("{public}\n").into_bytes()),
            ),
        ];
        self.create_copy(&naming::machine_key(machine), copy, data.into())
            .await
    }

    async fn create_copy(
        &self,
        of: &str,
        copy: &str,
        data: BTreeMap<&str, ByteString>,
    ) -> Result<(), ExecuteError> {
        let annotations = [(labels::COPY_OF.to_owned(), of.to_owned())].into();
        let secret = Secret {
            immutable: Some(true),
            ..self.new_secret(copy, data, annotations)
        };
        self.create_if_absent(&secret).await
    }

    async fn secret(&self, name: &str) -> Result<Secret, ExecuteError> {
        let found = self.api::<Secret>().get_opt(name).await;
        let found = found.map_err(failed_to(format!("read Secret {name}")))?;
        found.ok_or_else(|| ExecuteError::SecretChanged {
            name: name.to_owned(),
        })
    }

    pub(super) async fn publish(&self, kubeconfig: &Kubeconfig) -> Result<(), ExecuteError> {
        let name = naming::kubeconfig(&self.cluster.name_any());
        let text = kubeconfig.to_bytes();
        let machine = kubeconfig.machine().to_string();
        let annotations = [(labels::KUBECONFIG_MACHINE.to_owned(), machine)].into();
        let data = [("kubeconfig", text.clone()), ("value", text)].into();
        let secret = self.new_secret(&name, data, annotations);
        self.create_if_absent(&secret).await
    }

    /// Replaces the kubeconfig in its Secret, unless the Secret has changed since it was read. The
    /// update is atomic: readers see either the old or the new kubeconfig.
    pub(super) async fn renew(
        &self,
        kubeconfig: &Kubeconfig,
        version: &str,
    ) -> Result<(), ExecuteError> {
        let name = naming::kubeconfig(&self.cluster.name_any());
        let text = kubeconfig.to_bytes();
        let patch = json!({
            "metadata": {
                "resourceVersion": version,
                "annotations": {labels::KUBECONFIG_MACHINE: kubeconfig.machine().as_str()},
            },
            "data": {"kubeconfig": text, "value": text},
        });
        let task = format!("update Secret {name}");
        patch_if_exists(&self.api::<Secret>(), &name, &patch, task).await
    }

    /// Builds a Secret for the cluster. See [`have_owner`](nico_cluster_plan::secrets::have_owner)
    /// for why it has no owner reference yet.
    fn new_secret(
        &self,
        name: &str,
        data: BTreeMap<&str, ByteString>,
        annotations: BTreeMap<String, String>,
    ) -> Secret {
        let cluster = naming::label_value(&self.cluster.name_any());
        Secret {
            metadata: ObjectMeta {
                name: Some(name.to_owned()),
                labels: Some([(labels::CLUSTER.to_owned(), cluster)].into()),
                annotations: Some(annotations).filter(|annotations| !annotations.is_empty()),
                ..ObjectMeta::default()
            },
            type_: Some("Opaque".to_owned()),
            data: Some(
                data.into_iter()
                    .map(|(key, value)| (key.to_owned(), value))
                    .collect(),
            ),
            ..Secret::default()
        }
    }
}

/// Generates a kubeadm bootstrap token: two groups of 6 and 16 lower-case letters and digits, separated
/// by a dot. k3s and RKE2 servers reject this format, so they use a separate token without a dot.
fn bootstrap_token() -> String {
    format!("{}.{}", random_text(6), random_text(16))
}

/// Generates random lower-case letters and digits, seeded from the operating system.
fn random_text(length: usize) -> String {
    const ALPHABET: &[u8] = b"abcdefghijklmnopqrstuvwxyz0123456789";
    let mut random = rand::rng();
    (0..length)
        .map(|_| char::from(ALPHABET[random.random_range(0..ALPHABET.len())]))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bootstrap_token_is_random_and_has_the_kubeadm_format() {
        let token = bootstrap_token();
        let (id, secret) = token.split_once('.').unwrap();
        assert_eq!((id.len(), secret.len()), (6, 16));
        let is_plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
        assert!(token.replace('.', "").chars().all(is_plain), "{token}");
        assert_ne!(token, bootstrap_token());
    }
}
