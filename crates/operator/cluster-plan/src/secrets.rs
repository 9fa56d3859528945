//! The Secrets that the machines of a cluster use, and the copies that they are given.
//!
//! A NixosConfiguration follows its Secrets at once: those of a cluster would all change at the same
//! moment. So they name copies, which never change. Another value in a Secret makes another copy, and a
//! rollout brings that to one machine after the other; a Secret that is lost changes nothing.

use std::collections::BTreeMap;

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::labels::PREVIOUS_SPEC;
use nico_api::{KubernetesCluster, Machine, NixosConfiguration};

/// Whether the Secrets of a cluster have it as their owner: only while it is being deleted.
///
/// Kubernetes deletes an object whose owner has another uid, as each has after it was restored from a
/// backup. Without its Secrets no cluster can be taken up again, so they go by hand, and with their owner
/// only when somebody takes the finalizer off the cluster.
pub fn have_owner(cluster: &KubernetesCluster) -> bool {
    cluster.metadata.deletion_timestamp.is_some()
}

/// The copies that machines are given, by the names of the Secrets.
pub type Given = BTreeMap<String, String>;

/// What is known of the Secrets that the machines use.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Secrets {
    /// The name of the copy with the present content of each Secret, by the name of the Secret. One that
    /// does not exist, or has nothing for machines, is not there.
    pub current: BTreeMap<String, String>,
    /// The copies that exist, by name.
    pub copies: BTreeMap<String, SecretCopy>,
}

/// A copy of a Secret.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SecretCopy {
    /// The Secret of which it is one.
    pub of: String,
    /// Its uid, so that no other is deleted in its place.
    pub uid: String,
    /// When it was made.
    pub made: Option<Timestamp>,
}

impl Secrets {
    /// The copy that machines are given of a Secret: that with its present content, or the last one when it
    /// is lost.
    pub fn given_for(&self, secret: &str) -> Option<&str> {
        let current = self.current.get(secret).map(String::as_str);
        current.or_else(|| self.last_copy(secret))
    }

    /// The copy of a Secret that was made last.
    pub fn last_copy(&self, secret: &str) -> Option<&str> {
        let copies = self.copies.iter().filter(|(_, copy)| copy.of == secret);
        let last = copies.max_by_key(|(_, copy)| copy.made)?;
        Some(last.0)
    }
}

/// The Secret with the key of a machine, where a file of `cluster` can come from it: one of the same
/// namespace.
pub fn key_of<'a>(cluster: &KubernetesCluster, machine: &'a Machine) -> Option<&'a str> {
    let reference = machine.spec.ssh_key_secret_ref.as_ref()?;
    let is_near = reference.namespace.is_none() || reference.namespace == cluster.namespace();
    is_near.then_some(&*reference.name)
}

/// Whether a machine runs with a Secret, or a copy of it: what waits on it does not count.
pub fn runs_with(configuration: &NixosConfiguration, secret: &str) -> bool {
    let previous = configuration.annotations().get(PREVIOUS_SPEC);
    match previous.filter(|_| configuration.spec.hold) {
        Some(text) => text.contains(&format!("\"{secret}\"")),
        None => asks_for(configuration, secret),
    }
}

/// Whether a configuration asks for files from a Secret, or did before the rollout that it is in.
pub(crate) fn names(configuration: &NixosConfiguration, secret: &str) -> bool {
    // Read as text, for it holds the whole topology.
    let previous = configuration.annotations().get(PREVIOUS_SPEC);
    asks_for(configuration, secret)
        || previous.is_some_and(|text| text.contains(&format!("\"{secret}\"")))
}

fn asks_for(configuration: &NixosConfiguration, secret: &str) -> bool {
    let files = configuration.spec.additional_files.iter();
    let mut references = files.filter_map(|file| file.secret_ref.as_ref());
    references.any(|reference| reference.name == secret)
}
