//! The stage of a machine in a rollout.
//!
//! A [`Stage`] is any step of the update. *Staging* is one of them: building the new system and
//! copying it to the machine.

use k8s_openapi::jiff::Timestamp;
use nico_api::node_change::DrainKind;

use crate::plan::known::facts::Truth::Yes;
use crate::plan::known::readiness::{ConfigurationState, MachineState};

/// The stage of a machine in a rollout.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// The machine has never run a configuration, or runs the desired one and waits for credentials to
    /// join. The rollout skips it.
    Joining,
    /// The machine's configuration is being deleted.
    Leaving,
    /// The machine's NixosConfiguration does not specify the desired revision, or is missing
    /// although the machine has joined, or the host does not run it and has to activate it again.
    Outdated,
    /// The desired revision is being staged; the machine still runs the previous one.
    Staging,
    /// The desired revision is staged, and the machine is waiting for its turn.
    Staged,
    /// The machine's Node is being drained.
    Draining,
    /// The desired revision is being activated, or the health check after it is running.
    Changing {
        /// The start time of the activation.
        since: Timestamp,
    },
    /// The machine runs the desired revision and has passed its health check, but still has the
    /// rollout annotations.
    Verified,
    /// The machine needs no update in this rollout.
    Current,
    /// This rollout failed on the machine, which is not ready again yet.
    Failed,
    /// This rollout failed on the machine, which is ready again, normally on its previous revision.
    Recovered,
}

impl Stage {
    /// Whether the machine's update has started and is not complete.
    pub fn is_in_progress(self) -> bool {
        match self {
            Self::Draining | Self::Changing { .. } | Self::Verified | Self::Failed => true,
            Self::Joining
            | Self::Leaving
            | Self::Outdated
            | Self::Staging
            | Self::Staged
            | Self::Current
            | Self::Recovered => false,
        }
    }

    /// Whether the machine needs an update, is being updated, or has failed its update.
    pub(crate) fn is_part_of_rollout(self) -> bool {
        !matches!(self, Self::Joining | Self::Leaving | Self::Current)
    }
}

/// The stage of a machine in the rollout with the hash `attempt`.
pub(crate) fn of(member: &MachineState, attempt: &str) -> Stage {
    let annotations = &member.record;
    let is_failed = annotations.failure.iter().any(|it| it.attempt == attempt);
    let is_draining = member.is_drained_for(DrainKind::Rollout(attempt));
    let has_turn = annotations.changing_since.is_some() && annotations.failure.is_none();
    // New members wait for the result of a commit. Staging them would hide its failure, and activate it again.
    let keeps_turn = has_turn
        && member.has_old_members
        && member.awaits_health_check()
        && !member.awaits_permit();
    match &member.configuration {
        ConfigurationState::Absent if member.facts.has_joined == Yes => Stage::Outdated,
        ConfigurationState::Absent | ConfigurationState::New(_) => Stage::Joining,
        ConfigurationState::Removing => Stage::Leaving,
        _ if is_failed && member.is_settled() => Stage::Recovered,
        _ if is_failed => Stage::Failed,
        _ if !member.updated && !keeps_turn => Stage::Outdated,
        ConfigurationState::Applied if member.has_drifted => Stage::Outdated,
        // A Ready Node is part of the cluster, so its update still needs the health check.
        _ if member.awaits_join() && (!has_turn || member.facts.is_down()) => Stage::Joining,
        // A failed activation is not retried on the machine. It needs a turn of this rollout.
        ConfigurationState::Behind(progress) if progress.error.is_failure() && !has_turn => {
            Stage::Outdated
        }
        ConfigurationState::Staging(_) => Stage::Staging,
        // The staged system cannot be activated while the host is unavailable.
        ConfigurationState::Staged(_) if !member.host.is_available => Stage::Staging,
        ConfigurationState::Staged(_) if is_draining => Stage::Draining,
        ConfigurationState::Staged(_) => Stage::Staged,
        ConfigurationState::Behind(_) | ConfigurationState::Applied => {
            match member.record.changing_since {
                None => Stage::Current,
                Some(_) if member.is_up_to_date() && member.is_settled() => Stage::Verified,
                Some(since) => Stage::Changing { since },
            }
        }
    }
}
