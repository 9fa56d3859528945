//! The shares of the time between the request of a stop and its deadline.

use k8s_openapi::jiff::Timestamp;
use nico_api::kubernetes_cluster::Stop;
use nico_api::machine_operation::ShutdownStep::{
    self, Halt, ReleaseDisks, ReleaseShares, StopPods,
};

use crate::role::Role::{self, ControlPlane, Worker};

/// A moment of a stop, in percent of its time.
#[derive(Clone, Copy, Debug)]
pub(super) struct Percent(i32);

impl Percent {
    pub(super) fn of(self, stop: &Stop) -> Timestamp {
        stop.requested_at + stop.deadline.duration_since(stop.requested_at) * self.0 / 100
    }
}

/// The end of the backup, and of the wait for the hosts' timers.
pub(super) const PREPARATION_END: Percent = Percent(20);

/// The time at which the workers shut down without NICO.
pub(super) const WORKER_TIMER: Percent = Percent(75);

/// The time at which the control plane does.
const CONTROL_PLANE_TIMER: Percent = Percent(80);

/// The time at which the containers on NICO's own host are killed.
pub(super) const OWN_HOST_END: Percent = Percent(90);

/// The time after which a host that still runs is reported as hanging.
pub(super) const POWER_OFF_END: Percent = Percent(97);

/// The time that a host gets to kill its last containers and to report, before its wave ends.
const REPORTING_TIME: Percent = Percent(3);

pub(super) fn timer(role: Role) -> Percent {
    match role {
        Worker => WORKER_TIMER,
        ControlPlane => CONTROL_PLANE_TIMER,
    }
}

/// One step on many hosts at once.
#[derive(Clone, Copy, Debug)]
pub(super) struct Wave {
    pub(super) step: ShutdownStep,
    pub(super) roles: &'static [Role],
    /// The time at which the next wave begins at the latest.
    pub(super) end: Percent,
    pub(super) activity: &'static str,
}

/// Each wave ends what depends on the later ones, on whichever host those run. The server of a share may be an ordinary Pod, whose
/// data is on a network disk.
pub(super) const WAVES: [Wave; 6] = [
    Wave {
        step: ReleaseShares,
        roles: &[Worker, ControlPlane],
        end: Percent(35),
        activity: "unmounting network file systems",
    },
    Wave {
        step: ReleaseDisks,
        roles: &[Worker, ControlPlane],
        end: Percent(47),
        activity: "unmounting network disks",
    },
    Wave {
        step: StopPods,
        roles: &[Worker],
        end: Percent(55),
        activity: "ending the Pods on the workers",
    },
    Wave {
        step: StopPods,
        roles: &[ControlPlane],
        end: Percent(64),
        activity: "ending the Pods on the control plane",
    },
    Wave {
        step: Halt,
        roles: &[Worker],
        end: Percent(72),
        activity: "shutting down the workers",
    },
    Wave {
        step: Halt,
        roles: &[ControlPlane],
        end: Percent(82),
        activity: "shutting down the control plane",
    },
];

impl Wave {
    /// The time at which the hosts kill the containers that remain.
    pub(super) fn kill_time(self) -> Percent {
        Percent(self.end.0 - REPORTING_TIME.0)
    }
}
