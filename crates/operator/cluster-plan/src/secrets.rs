//! The Secrets that the machines of a cluster use, and the copies that are delivered to them.
//!
//! A NixosConfiguration is reapplied as soon as a Secret that it references changes, so all machines
//! of a cluster would change at once. The configurations therefore reference immutable copies. A new
//! value in a Secret creates a new copy, which a rollout delivers to one machine at a time. Deleting
//! a Secret changes nothing on the machines.
//!
//! The key with which NICO logs in is never copied. Each machine gets a key that is derived from it.

use std::collections::BTreeMap;

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::node_change::NodeChange;
use nico_api::{KubernetesCluster, Machine, NixosConfiguration, NixosConfigurationSpec};
use nico_distribution::TokenId;

use crate::naming;

/// The key of the join token's Secret that has the token before the current one.
pub const PREVIOUS_TOKEN: &str = "previous-token";

/// The key of that Secret that has the last token that a restore has brought back.
pub const RESTORED_TOKEN: &str = "restored-token";

/// Whether a cluster's Secrets should have an owner reference: only while its deletion resets its hosts.
///
/// A restore from backup gives the cluster a new uid. With an owner reference to the old uid, Kubernetes
/// would garbage-collect the Secrets, which NICO needs to manage the running cluster again. The controller
/// therefore deletes the Secrets itself. The owner reference that is set during deletion matters only if
/// someone removes the cluster's finalizer.
pub fn have_owner(cluster: &KubernetesCluster) -> bool {
    cluster.metadata.deletion_timestamp.is_some()
        && !cluster.is_protected()
        && !cluster.is_deletion_paused()
}

/// The names of the copies that are delivered to machines, by the name of the original Secret.
pub type DeliveredCopies = BTreeMap<String, String>;

/// The observed state of the Secrets that the machines use.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Secrets {
    /// The name of the copy for each Secret's current content, by Secret name. Omits Secrets that do
    /// not exist or have no keys that machines use.
    pub current: BTreeMap<String, String>,
    /// The copies that exist, by name.
    pub copies: BTreeMap<String, SecretCopy>,
    /// The join token in the cluster's Secret.
    pub token: Option<TokenId>,
    /// Whether a restore has brought that token back.
    pub is_token_restored: bool,
}

/// A copy of a Secret.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SecretCopy {
    /// The name of the original Secret.
    pub of: String,
    /// The copy's uid, so that a new Secret with the same name is not deleted.
    pub uid: String,
    /// The copy's creation time.
    pub created: Option<Timestamp>,
}

impl Secrets {
    /// The copy of a Secret to deliver to machines: the one with the current content, or the newest
    /// one if the Secret was deleted.
    pub(crate) fn copy_to_deliver(&self, secret: &str) -> Option<&str> {
        let current = self.current.get(secret).map(String::as_str);
        current.or_else(|| self.last_copy(secret))
    }

    /// The Secret with the key to deliver to a machine: the one that is derived from the current content of
    /// `login`, or the newest one if that Secret was deleted.
    pub(crate) fn key_to_deliver(
        &self,
        cluster: &str,
        machine: &str,
        login: &str,
    ) -> Option<String> {
        match self.current.get(login) {
            Some(login) => Some(naming::machine_key_copy(machine, cluster, login)),
            None => self
                .last_copy(&naming::machine_key(machine))
                .map(Into::into),
        }
    }

    /// The newest copy of a Secret.
    pub(crate) fn last_copy(&self, secret: &str) -> Option<&str> {
        let copies = self.copies.iter().filter(|(_, copy)| copy.of == secret);
        let last = copies.max_by_key(|(_, copy)| copy.created)?;
        Some(last.0)
    }
}

/// The name of the Secret with the key that NICO logs in to a machine with, if it is in the cluster's namespace.
pub fn login_of<'a>(cluster: &KubernetesCluster, machine: &'a Machine) -> Option<&'a str> {
    let reference = machine.spec.ssh_key_secret_ref.as_ref()?;
    let is_near = reference.namespace.is_none() || reference.namespace == cluster.namespace();
    is_near.then_some(&*reference.name)
}

/// The name of the Secret from which a machine's own key is derived, if the cluster delivers such a key.
pub(crate) fn key_source<'a>(cluster: &KubernetesCluster, machine: &'a Machine) -> Option<&'a str> {
    login_of(cluster, machine).filter(|_| cluster.spec.delivers_ssh_key())
}

/// The spec that the machine runs, as opposed to one that is only staged.
pub(crate) fn active_spec<'a>(
    configuration: &'a NixosConfiguration,
    record: &'a NodeChange,
) -> &'a NixosConfigurationSpec {
    record
        .previous
        .as_deref()
        .filter(|_| configuration.spec.hold)
        .unwrap_or(&configuration.spec)
}

/// Whether a configuration references a Secret, or may need it for a rollback.
pub(crate) fn names(configuration: &NixosConfiguration, secret: &str) -> bool {
    references(&configuration.spec, secret) || {
        let record = NodeChange::of(configuration);
        record.unreadable.is_some() || record.earlier_specs().any(|it| references(it, secret))
    }
}

pub(crate) fn references(spec: &NixosConfigurationSpec, secret: &str) -> bool {
    let files = spec.additional_files.iter();
    let mut references = files.filter_map(|file| file.secret_ref.as_ref());
    references.any(|reference| reference.name == secret)
}
