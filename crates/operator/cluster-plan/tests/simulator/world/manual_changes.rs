//! Changes to a host that NICO did not make: another system, machine ID, address or name.

use std::sync::Arc;

use kube::ResourceExt;
use nico_api::machine::conditions::DUPLICATE;
use nico_api::names::MachineName;
use nico_api::reason::MachineReason;
use nico_api::{condition, labels};

use super::{World, at};
use crate::coverage::Situation;
use crate::events::Distribution;
use crate::host::{Cause, Drift};

impl World {
    pub(super) fn switch_by_hand(&mut self, number: usize) {
        let name = self.host_name(number);
        let host = self.hosts.get_mut(&name).unwrap();
        if host.system.is_some() && host.has_power && host.drift == Drift::None {
            host.restart(self.now);
            host.cause = Cause::Environment;
            host.drift = Drift::Unnoticed;
        }
    }

    /// The host stays down for long enough that a probe can see the new ID before its Node does.
    pub(super) fn renew_machine_id(&mut self, number: usize) {
        let name = self.host_name(number);
        let host = self.hosts.get_mut(&name).unwrap();
        host.renew_machine_id();
        host.cause = Cause::Environment;
        host.boot(self.now);
        host.delay_start(120);
    }

    /// Applies to clusters of a known distribution that have been reachable. With any other distribution,
    /// NICO cannot tell a stopped control plane from a partition, and rightly changes nothing.
    pub(super) fn strand(&mut self, name: &MachineName) {
        let host = self.hosts.get_mut(name).unwrap();
        let is_known = host.system.as_ref().is_some_and(|system| {
            let cluster = &self.clusters[system.cluster];
            system.distribution != Distribution::Unknown && cluster.has_responded()
        });
        if is_known {
            host.is_stranded = true;
            host.cause = Cause::Environment;
        }
    }

    pub(super) fn rename(&mut self, number: usize) {
        let old = self.host_name(number);
        let new: MachineName = format!("{old}b").parse().unwrap();
        let Some(machine) = self.machines.get(&old) else {
            return;
        };
        if !self.machines.contains_key(&new) {
            let mut duplicate = (**machine).clone();
            duplicate.metadata.name = Some(new.to_string());
            duplicate.metadata.annotations = None;
            duplicate.labels_mut().remove(labels::CLUSTER);
            duplicate.labels_mut().remove(labels::ROLE);
            let status = duplicate.status.get_or_insert_default();
            status.has_configuration = Some(false);
            let (reason, message) = (
                MachineReason::DuplicateHost,
                format!("{old} is the same host"),
            );
            let conditions = &mut status.conditions;
            condition::set(
                conditions,
                DUPLICATE,
                true.into(),
                reason,
                message,
                None,
                at(self.now),
            );
            self.machines.insert(new, Arc::new(duplicate));
            return;
        }
        let is_known = self.clusters.iter().any(|cluster| {
            cluster.selects(&old)
                || cluster.configuration_of(&old).is_some()
                || cluster.nodes.contains_key(&old)
                || cluster.etcd.members.contains_key(&old)
                || cluster.joined().any(|(name, _)| name == old)
        });
        if is_known || machine.labels().contains_key(labels::CLUSTER) {
            return;
        }
        self.machines.remove(&old);
        self.operations
            .retain(|it| it.spec.machine_ref.name != old.as_str());
        let host = self.hosts.remove(&old).unwrap();
        self.hosts.insert(new.clone(), host);
        self.create_machine(&new);
        self.coverage.record(Situation::Renamed);
    }
}
