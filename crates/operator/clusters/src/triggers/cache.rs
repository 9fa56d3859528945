//! Strips objects of the fields that the watch caches do not need.

use kube::Resource;
use nico_api::NixosConfigurationSpec;

use super::{GuardedConfiguration, GuardedMachine};

/// Strips the large fields that this controller does not use from a Machine before it is cached.
pub(crate) fn strip_machine(guard: &mut GuardedMachine) {
    guard.meta_mut().managed_fields = None;
    if let Ok(machine) = &mut guard.0
        && let Some(status) = &mut machine.status
    {
        status.nix_facter_result = None;
        if let Some(facts) = &mut status.hardware_facts {
            nico_api::machine::retain_identifying(facts);
        }
    }
}

/// Strips a NixosConfiguration before it is cached, keeping only its identity, ownership and
/// `machineRef`.
pub(crate) fn strip_configuration(guard: &mut GuardedConfiguration) {
    guard.meta_mut().managed_fields = None;
    guard.meta_mut().annotations = None;
    if let Ok(configuration) = &mut guard.0 {
        configuration.status = None;
        configuration.spec = NixosConfigurationSpec {
            machine_ref: std::mem::take(&mut configuration.spec.machine_ref),
            ..NixosConfigurationSpec::default()
        };
    }
}
