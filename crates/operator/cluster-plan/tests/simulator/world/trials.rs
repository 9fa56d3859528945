//! Trial boots: a new kernel becomes the boot default only with the cluster's verdict.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use nico_api::nixos_configuration::Trial;

use super::{World, at};
use crate::configuration::machine_of;
use crate::coverage::Situation;
use crate::host::Cause;
use crate::invariants;

impl World {
    /// Passes the verdict on to the host, and reports its trial in the status.
    pub(super) fn advance_trial(&mut self, number: usize, name: &str) -> Result<(), String> {
        let cluster = &mut self.clusters[number];
        let Some(configuration) = cluster.configurations.get_mut(name) else {
            return Ok(());
        };
        let (machine, verdict) = (machine_of(configuration), configuration.trial_verdict());
        let host = self.hosts.get_mut(&machine).unwrap();
        let Some(status) = configuration
            .status
            .as_mut()
            .filter(|_| host.can_be_reached(self.now))
        else {
            return Ok(());
        };
        let boot_id = host.boots.to_string();
        let known = status.trial.take().filter(|it| it.boot_id == boot_id);
        match verdict.filter(|_| known.is_some()) {
            _ if host.fallback.is_none() => {}
            None => {
                status.trial = known.or(Some(Trial {
                    boot_id,
                    since: Time(at(self.now)),
                }));
            }
            Some(true) => {
                host.fallback = None;
                self.coverage.record(Situation::TrialPassed);
            }
            Some(false) => {
                invariants::pods::of_disruption(&machine, &cluster.decisions[&machine], true)?;
                host.boot(self.now);
                host.cause = Cause::Environment;
                self.add_to_timeline(&format!("{machine} falls back"));
            }
        }
        Ok(())
    }
}
