//! The part of the status about the exposure of the cluster's secrets.

use nico_api::kubernetes_cluster::conditions::SECRETS_PROTECTED;
use nico_api::nixos_configuration::Delivery;
use nico_api::node_change::NodeChange;
use nico_api::reason::ClusterReason as Reason;
use nico_api::{NixosConfiguration, NixosConfigurationSpec, condition};

use super::{ConditionState, Report};
use crate::plan::desired::configuration::SSH_KEY_FILE;
use crate::secrets::{Exposure, ROTATION_ADVICE};

impl Report<'_> {
    pub(super) fn secrets_protected(&self) -> ConditionState {
        let cluster = &self.observed.cluster;
        if self.observed.secrets.is_token_restored {
            let message = format!(
                "a restore has made an earlier join token valid again; replace it with {}",
                cluster.command("rotate-token")
            );
            return ConditionState::new(false, Reason::JoinTokenRestored, message);
        }
        if let Some(exposure) = Exposure::of(&cluster.spec) {
            return ConditionState::new(false, exposure.reason(), exposure.to_string());
        }
        let delivers_key = cluster.spec.delivers_ssh_key();
        let exposes = |spec: &NixosConfigurationSpec| {
            spec.additional_files.iter().any(|file| {
                file.secret_ref.is_some() && file.deliver == Delivery::Flake
                    || file.path == SSH_KEY_FILE && !delivers_key
            })
        };
        // Parsing the previous specs is expensive, and matters only during a migration.
        let conditions = cluster.status.as_ref().map_or(&[][..], |it| &it.conditions);
        let is_migrating = !condition::is_true(conditions, SECRETS_PROTECTED);
        let is_pending = |configuration: &&NixosConfiguration| {
            exposes(&configuration.spec)
                || is_migrating && NodeChange::of(configuration).earlier_specs().any(exposes)
        };
        let configurations = &self.observed.configurations;
        let pending = configurations.values().filter(is_pending).count();
        if pending > 0 {
            let total = configurations.len();
            let message = format!(
                "{pending} of {total} machines still get their secrets the previous way; wait for the rollout, \
                 then {ROTATION_ADVICE}"
            );
            return ConditionState::new(false, Reason::MigrationPending, message);
        }
        let message = match delivers_key {
            true => "the join token and, as requested, NICO's SSH key are written to the hosts",
            false => "the join token is written to the hosts, and NICO's SSH key is not delivered",
        };
        ConditionState::new(true, Reason::DeliveredToHosts, message)
    }
}
