//! Reads the NixosConfigurations of a namespace.

use std::collections::BTreeMap;

use kube::{Resource, ResourceExt};
use nico_api::NixosConfiguration;
use nico_api::names::MachineName;

use crate::ownership::Ownership;
use crate::triggers::GuardedConfiguration;

use super::{ObserveError, Observer};

impl Observer {
    pub(super) fn configured_by_others(
        &self,
        namespace: &str,
        ownership: &Ownership<'_>,
    ) -> BTreeMap<MachineName, String> {
        self.configurations
            .state()
            .iter()
            .filter(|guard| guard.meta().namespace.as_deref() == Some(namespace))
            .filter(|guard| !ownership.has_configuration(guard))
            .filter_map(|guard| {
                let configuration = guard.0.as_ref().ok()?;
                let machine = configuration.spec.machine_ref.name.parse().ok()?;
                Some((machine, configuration.name_any()))
            })
            .collect()
    }
}

/// Returns the configurations by name. Fails if any cannot be deserialized, because no decision
/// would then be safe.
pub(super) fn readable(
    found: Vec<GuardedConfiguration>,
) -> Result<BTreeMap<String, NixosConfiguration>, ObserveError> {
    let read = |guard: GuardedConfiguration| {
        let name = guard.name_any();
        match guard.0 {
            Ok(configuration) => Ok((name, configuration)),
            Err(invalid) => Err(ObserveError::Configuration {
                name,
                problem: invalid.error,
            }),
        }
    };
    found.into_iter().map(read).collect()
}
