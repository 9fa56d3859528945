//! Joins with credentials: the effect of a `Join` operation on its host and on etcd.

use nico_api::MachineOperation;
use nico_api::names::MachineName;

use super::World;
use crate::coverage::Situation;
use crate::host::{Cause, Data, Join};

impl World {
    /// Creates the credentials and runs the host's `join` hook. Returns whether the host has joined.
    /// If `fails`, a control plane node gets as far as adding its etcd member.
    pub(super) fn join_with_credentials(
        &mut self,
        operation: &MachineOperation,
        machine: &MachineName,
        fails: bool,
    ) -> bool {
        let host = &self.hosts[machine];
        let Some(system) = host.system.as_ref().filter(|_| host.join != Join::Done) else {
            return true;
        };
        let number = system.cluster;
        let through = &operation.spec.join.as_ref().unwrap().through;
        let through: MachineName = through.name.parse().unwrap();
        let has_credentials = self.machines.contains_key(&through)
            && self.hosts[&through].can_be_reached(self.now)
            && self.api_server_works(number, &through);
        if !has_credentials || host.is_stranded {
            return false;
        }
        let has_joined = match host.is_control_plane() {
            true => self.join_etcd(number, machine, fails),
            false => !fails,
        };
        if !has_joined {
            return false;
        }
        let host = self.hosts.get_mut(machine).unwrap();
        host.join = Join::Done;
        host.cause = Cause::Environment;
        host.restart(self.now);
        host.data.get_or_insert(Data {
            cluster: number,
            member: None,
        });
        self.coverage.record(match host.is_control_plane() {
            true => Situation::ControlPlaneJoinedWithCredentials,
            false => Situation::WorkerJoinedWithCredentials,
        });
        true
    }

    /// Adds the machine's member, or resumes with the one that an earlier attempt has started.
    fn join_etcd(&mut self, number: usize, machine: &MachineName, fails: bool) -> bool {
        if self.has_member_data(number, machine) {
            self.coverage.record(Situation::JoinResumed);
            return !fails;
        }
        if !self.accepts_member(number, machine) {
            return false;
        }
        if fails && self.steps.is_multiple_of(2) {
            // The attempt ends before the member has started.
            self.clusters[number].etcd.add_learner(machine);
            self.coverage.record(Situation::JoinLeftMemberBehind);
            return false;
        }
        self.add_learner(number, machine);
        self.hosts.get_mut(machine).unwrap().join = Join::Halfway;
        !fails
    }
}
