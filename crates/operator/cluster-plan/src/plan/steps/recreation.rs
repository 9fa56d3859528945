//! Replaces the NixosConfigurations that someone other than the cluster has deleted.
//!
//! The replacement is a copy with the same spec, rollout annotations and status. The machine therefore keeps
//! its place in a rollout and the revision to roll back to, and neither its host nor Git has to be reachable.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::ResourceExt;
use nico_api::nixos_configuration::conditions::READY;
use nico_api::node_change::NodeChange;
use nico_api::reason::ConfigurationReason::InProgress;
use nico_api::{NixosConfiguration, condition, labels};

use crate::action::Action;
use crate::observed::{Claim, ObjectVersion, Observed, Workload};

use super::deletion;
use super::rollout::State;
use crate::plan::desired::configuration::without_user_fields;

/// Replaces deleted configurations, and deletes those whose approved removal was interrupted.
pub(crate) fn actions(observed: &Observed, rollout: &State) -> Vec<Action> {
    // During an outage, only its annotations may show that a failed machine needs repair.
    let has_ended = matches!(rollout, State::Failed { .. })
        && matches!(observed.workload, Workload::Reachable(_));
    let mut actions = vec![];
    for configuration in observed.configurations.values() {
        if configuration.is_removal_approved() {
            actions.extend(deletion::delete(configuration));
        } else if configuration.metadata.deletion_timestamp.is_some()
            && configuration.finalizers() == [labels::CONFIGURATION_FINALIZER]
            && !observed.is_being_removed(configuration)
            && is_claimed(observed, configuration)
            && !is_in_use(configuration, has_ended)
        {
            actions.push(Action::DiscardConfiguration(ObjectVersion {
                name: configuration.name_any(),
                version: configuration.resource_version().unwrap_or_default(),
            }));
            actions.push(Action::RecreateConfiguration(Box::new(copy(configuration))));
        }
    }
    actions
}

/// Without a claim, the configuration is the only record that the host belongs to the cluster.
fn is_claimed(observed: &Observed, configuration: &NixosConfiguration) -> bool {
    let name = configuration.spec.machine_ref.name.parse().ok();
    let machine = name.and_then(|name| observed.machines.get(&name));
    machine.is_some_and(|it| matches!(observed.claim(it), Claim::Ours(_)))
}

/// Whether an attempt or an update is in progress. The replacement takes several writes, and an operator
/// that stops between them must not lose the record of an update that may still fail.
fn is_in_use(configuration: &NixosConfiguration, has_rollout_ended: bool) -> bool {
    let status = configuration.status.as_ref();
    let status = status.filter(|it| it.observed_generation == configuration.metadata.generation);
    let ready = status.and_then(|it| condition::find(&it.conditions, READY));
    let record = NodeChange::of(configuration);
    ready.is_none_or(|it| it.reason == InProgress.as_str())
        || record.unreadable.is_some()
        || record.changing_since.is_some() && !has_rollout_ended
}

fn copy(deleted: &NixosConfiguration) -> NixosConfiguration {
    let ObjectMeta {
        name,
        namespace,
        labels,
        annotations,
        owner_references,
        ..
    } = deleted.metadata.clone();
    let mut copy = NixosConfiguration {
        metadata: ObjectMeta {
            name,
            namespace,
            labels,
            annotations,
            owner_references,
            ..ObjectMeta::default()
        },
        spec: without_user_fields(&deleted.spec),
        status: deleted.status.clone(),
    };
    // The generations of the new object start at 1.
    NodeChange {
        nondisruptive_generation: None,
        ..NodeChange::of(deleted)
    }
    .write_to(&mut copy);
    if let Some(status) = &mut copy.status {
        status.observed_generation = Some(1);
        for condition in &mut status.conditions {
            condition.observed_generation = Some(1);
        }
    }
    copy
}
