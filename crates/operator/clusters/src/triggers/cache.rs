//! Strips objects of the fields that the watch caches do not need.

use kube::{Resource, ResourceExt};
use nico_api::NixosConfigurationSpec;
use nico_api::labels::CLUSTER;

use super::{GuardedConfiguration, GuardedMachine};

/// Strips the large fields that this controller does not use from a Machine before it is cached.
pub(crate) fn strip_machine(guard: &mut GuardedMachine) {
    guard.meta_mut().managed_fields = None;
    let is_claimed = guard.labels().contains_key(CLUSTER);
    if let Ok(machine) = &mut guard.0
        && let Some(status) = &mut machine.status
    {
        status.nix_facter_result = None;
        if let Some(facts) = status.hardware_facts.as_mut().filter(|_| !is_claimed) {
            nico_api::machine::retain_identifying(facts);
        }
    }
}

/// Strips a NixosConfiguration before it is cached. One of no cluster keeps only its identity, ownership and
/// `machineRef`.
pub(crate) fn strip_configuration(guard: &mut GuardedConfiguration) {
    guard.meta_mut().managed_fields = None;
    if guard.labels().contains_key(CLUSTER) {
        return;
    }
    guard.meta_mut().annotations = None;
    if let Ok(configuration) = &mut guard.0 {
        configuration.status = None;
        configuration.spec = NixosConfigurationSpec {
            machine_ref: std::mem::take(&mut configuration.spec.machine_ref),
            ..NixosConfigurationSpec::default()
        };
    }
}
