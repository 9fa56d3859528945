//! The part of the status about the exposure of the cluster's secrets.
//!
//! A secret that was exposed stays readable in old store paths, and anyone may have copied it. So it counts as
//! exposed until it is replaced.

use std::collections::BTreeSet;

use nico_api::NixosConfigurationSpec;
use nico_api::kubernetes_cluster::SecretFile;
use nico_api::nixos_configuration::Delivery;
use nico_api::node_change::NodeChange;
use nico_api::reason::ClusterReason as Reason;

use super::{ConditionState, Report};
use crate::naming;
use crate::plan::known::history::last_status;
use crate::secrets::{active_spec, login_of, references};

impl Report<'_> {
    /// The condition `SecretsProtected`, and the names for `status.exposedSecrets`.
    pub(super) fn secrets(&self) -> (ConditionState, Vec<String>) {
        let observed = self.observed;
        let mut exposed = BTreeSet::from_iter(last_status(observed).exposed_secrets);
        let (mut specs, mut pending) = (Vec::new(), 0);
        for configuration in observed.configurations.values() {
            // Parsing the record is expensive, and only a staged configuration has its active spec there.
            let record = configuration
                .spec
                .hold
                .then(|| NodeChange::of(configuration));
            let active = record.map(|record| active_spec(configuration, &record).clone());
            let active = active.unwrap_or_else(|| configuration.spec.clone());
            pending += usize::from(exposed_by(&active).next().is_some());
            specs.push(active);
        }
        // A spec from before the copies names the Secret itself.
        let copy = |name: &str| {
            observed
                .secrets
                .copy_to_deliver(name)
                .unwrap_or(name)
                .to_owned()
        };
        exposed.extend(specs.iter().flat_map(exposed_by).map(copy));
        exposed.retain(|copy| {
            specs.iter().any(|it| references(it, copy)) || self.may_be_current(copy)
        });
        (self.condition(&exposed, pending), Vec::from_iter(exposed))
    }

    /// Whether `copy` may still have the content of the join token, or of a key with which NICO logs in.
    fn may_be_current(&self, copy: &str) -> bool {
        let observed = self.observed;
        let tokens = naming::join_token(&observed.name());
        let machines = self.assessment.members.iter();
        let machines = machines.filter_map(|it| observed.machines.get(&it.machine));
        let logins = machines.filter_map(|it| login_of(&observed.cluster, it));
        logins
            .chain([&*tokens])
            .any(|secret| match observed.secrets.current.get(secret) {
                Some(current) => current == copy,
                None => copy == secret || naming::are_copies(copy, secret),
            })
    }

    /// `pending` is the number of machines that still get a secret in a way that exposes it.
    fn condition(&self, exposed: &BTreeSet<String>, pending: usize) -> ConditionState {
        let cluster = &self.observed.cluster;
        let rotate_token = cluster.command("rotate-token");
        let tokens = naming::join_token(&self.observed.name());
        let is_token = |copy: &String| *copy == tokens || naming::are_copies(copy, &tokens);
        let (has_token, has_key) = (exposed.iter().any(is_token), !exposed.iter().all(is_token));
        let rotate_key = "replace NICO's SSH key with `nico machines rotate-key`";
        let (reason, message) = if self.observed.secrets.is_token_restored {
            let message = format!(
                "a restore has made an earlier join token valid again; NICO rotates it once the cluster is Ready, unless \
                 its Secret is in Git, which needs {rotate_token}"
            );
            (Reason::JoinTokenRestored, message)
        } else if !cluster.spec.unsafe_secrets_in_nix_store.is_empty() {
            let message =
                "spec.unsafeSecretsInNixStore puts secrets into the world-readable Nix store";
            (Reason::SecretsInNixStore, message.to_owned())
        } else if pending > 0 {
            let total = self.observed.configurations.len();
            let message = format!(
                "{pending} of {total} machines still run with exposed secrets; wait for the rollout"
            );
            (Reason::MigrationPending, message)
        } else if has_token {
            let key = if has_key {
                format!(", and {rotate_key}")
            } else {
                String::new()
            };
            let step = match last_status(self.observed).distribution.as_deref() {
                Some("kubeadm" | "k0s") => format!("give Secret {tokens} new values"),
                _ => format!("replace it with {rotate_token}"),
            };
            (
                Reason::SecretsInNixStore,
                format!("the join token was in the world-readable Nix store; {step}{key}"),
            )
        } else if has_key {
            (
                Reason::SshKeyOnMachines,
                format!("a private SSH key was exposed; {rotate_key}"),
            )
        } else {
            let message =
                "only root on the hosts can read the secrets, and no host has NICO's SSH key";
            return ConditionState::new(true, Reason::DeliveredToHosts, message);
        };
        ConditionState::new(false, reason, message)
    }
}

/// The Secrets that a machine's spec puts into the Nix store, and NICO's own key if the spec delivers it.
fn exposed_by(spec: &NixosConfigurationSpec) -> impl Iterator<Item = &str> {
    let own_key = naming::machine_key(&spec.machine_ref.name);
    spec.additional_files.iter().filter_map(move |file| {
        let name = &file.secret_ref.as_ref()?.name;
        let is_login = file.path == SecretFile::MachineSshKey.path() && !name.starts_with(&own_key);
        (file.deliver == Delivery::Flake || is_login).then_some(&**name)
    })
}
