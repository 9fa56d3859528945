//! The true state of a host: its system, its kubelet, and its control plane processes.

use nico_api::NixosConfigurationSpec;
use nico_api::machine_operation::ShutdownStep;
use nico_cluster_plan::role::Role;

use crate::commits::Commit;
use crate::events::{Component, Distribution, LATEST_BREAK, Quality};
use crate::world::Plug;

/// Seconds from an activation or a restart of the units until Kubernetes works again.
const RESTART: i64 = 8;

/// Seconds from power-on until Kubernetes works again.
const BOOT: i64 = 30;

/// An activated NixOS system that runs Kubernetes.
#[derive(Clone, Debug)]
pub(crate) struct System {
    pub(crate) spec: NixosConfigurationSpec,
    pub(crate) commit: Commit,
    /// The number of the system's cluster.
    pub(crate) cluster: usize,
    pub(crate) distribution: Distribution,
    pub(crate) role: Role,
    /// The number of the system's join token.
    pub(crate) token: u32,
}

/// The Kubernetes data on a disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Data {
    pub(crate) cluster: usize,
    /// The etcd member that the data belongs to. The member may have been removed since.
    pub(crate) member: Option<u64>,
}

/// The origin of the last stop or restart of a host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cause {
    Nico {
        /// Whether the host worked until then.
        was_serving: bool,
    },
    /// A power cut, a lost disk, or a join that is not complete.
    Environment,
}

/// Whether a user has replaced the system that NICO activated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Drift {
    None,
    /// No probe has reached the host since.
    Unnoticed,
    Probed,
}

/// The progress of a host that needs credentials to join.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Join {
    /// The host has joined, or needs no credentials.
    Done,
    /// Kubernetes does not run.
    Waiting,
    /// An attempt has started the host's etcd member as a learner, and has then failed.
    Halfway,
}

/// The true state of a host.
#[derive(Clone, Debug)]
pub(crate) struct Host {
    /// The host's number, by which a bad commit selects the host that it breaks.
    pub(crate) number: usize,
    pub(crate) has_power: bool,
    pub(crate) plug: Plug,
    /// The time at which the timer of a stop shuts the host down.
    pub(crate) shutdown_at: Option<i64>,
    /// The steps of a stop that have not yet unmounted the host's volumes.
    pub(crate) mounts: Vec<ShutdownStep>,
    /// Whether the host was told to power off, and has not got that far.
    pub(crate) hangs: bool,
    pub(crate) is_ssh_up: bool,
    /// The time at which a commit has cut off SSH until the next boot. A worker with an odd number has lost its whole network.
    pub(crate) locked_out_at: Option<i64>,
    /// A failure of the API server alone, which a restart clears.
    pub(crate) has_api_server_fault: bool,
    pub(crate) system: Option<System>,
    pub(crate) data: Option<Data>,
    pub(crate) join: Join,
    /// Whether the host's Node or etcd member was removed. Neither is recreated until Kubernetes restarts.
    pub(crate) was_removed: bool,
    /// Whether NICO broke the working host by activating a bad revision.
    pub(crate) was_broken_by_update: bool,
    pub(crate) cause: Cause,
    /// Identifies the installation on the host's disk, like the credentials of its kubelet.
    pub(crate) installation: usize,
    /// The content of `/etc/machine-id`.
    pub(crate) machine_id: usize,
    pub(crate) drift: Drift,
    /// Whether Kubernetes cannot start until another commit is activated.
    pub(crate) is_stranded: bool,
    /// The last configuration generation that failed, and its number of failures.
    pub(crate) failures: (Option<i64>, u32),
    /// The number of boots, which serves as the boot ID.
    pub(crate) boots: u64,
    /// The time at which the SSH server starts.
    pub(crate) booted_at: i64,
    /// Whether containers survive from before the last activation.
    has_containers: bool,
    /// The time at which the Kubernetes processes start.
    pub(crate) up_at: i64,
    /// The time of the last activation that restarted nothing.
    pub(crate) changed_at: i64,
    /// The boot default, while the running system has booted on trial.
    pub(crate) fallback: Option<System>,
    /// The expiry of the host's certificates, if the run simulates them.
    pub(crate) certificate_expiry: Option<i64>,
}

impl Host {
    pub(crate) fn new(number: usize) -> Self {
        Self {
            number,
            has_power: true,
            plug: Plug::default(),
            shutdown_at: None,
            mounts: vec![],
            hangs: false,
            is_ssh_up: true,
            locked_out_at: None,
            has_api_server_fault: false,
            system: None,
            data: None,
            join: Join::Done,
            was_removed: false,
            was_broken_by_update: false,
            cause: Cause::Environment,
            installation: 0,
            machine_id: 0,
            drift: Drift::None,
            is_stranded: false,
            failures: (None, 0),
            boots: 0,
            booted_at: 0,
            has_containers: false,
            up_at: 0,
            changed_at: 0,
            fallback: None,
            certificate_expiry: None,
        }
    }

    pub(crate) fn can_be_reached(&self, now: i64) -> bool {
        self.has_power
            && !self.hangs
            && self.is_ssh_up
            && self.locked_out_at.is_none()
            && now >= self.booted_at
    }

    /// The host's system, if it belongs to this cluster.
    pub(crate) fn system_of(&self, cluster: usize) -> Option<&System> {
        self.system.as_ref().filter(|it| it.cluster == cluster)
    }

    pub(crate) fn is_control_plane(&self) -> bool {
        let system = self.system.as_ref();
        system.is_some_and(|system| system.role == Role::ControlPlane)
    }

    /// Whether the host's system is a control plane that registers no Node.
    pub(crate) fn is_nodeless(&self) -> bool {
        let is_k0s = |system: &System| system.distribution == Distribution::K0s;
        self.is_control_plane() && self.system.as_ref().is_some_and(is_k0s)
    }

    /// Whether the units have started, which does not imply that they work.
    pub(crate) fn has_started(&self, now: i64) -> bool {
        let is_set_up = self.system.is_some() && self.join != Join::Waiting;
        let is_cut_off =
            self.locked_out_at.is_some() && !self.is_control_plane() && self.number % 2 == 1;
        self.has_power
            && !self.hangs
            && is_set_up
            && !is_cut_off
            && !self.is_stranded
            && now >= self.up_at
    }

    pub(crate) fn kubelet_works(&self, now: i64) -> bool {
        self.has_started(now) && !self.is_broken(Component::Kubelet, now)
    }

    /// Whether the etcd process runs. With kubeadm it is a container that outlives the kubelet.
    pub(crate) fn etcd_runs(&self, now: i64) -> bool {
        let is_kubeadm = |system: &System| system.distribution == Distribution::Kubeadm;
        let was_started = self.has_containers || !self.is_broken(Component::Kubelet, self.up_at);
        let outlives_kubelet = was_started && self.system.as_ref().is_some_and(is_kubeadm);
        self.is_control_plane()
            && self.has_started(now)
            && (outlives_kubelet || self.kubelet_works(now))
    }

    /// Whether the API server process runs. To be ready it also needs a quorum.
    pub(crate) fn api_server_runs(&self, now: i64) -> bool {
        self.etcd_runs(now)
            && !self.has_api_server_fault
            && !self.is_broken(Component::ApiServer, now)
    }

    /// Whether every process of the host's role runs.
    pub(crate) fn works(&self, now: i64) -> bool {
        self.kubelet_works(now) && (!self.is_control_plane() || self.api_server_runs(now))
    }

    /// Whether the host's system breaks a component, immediately or some seconds after each start.
    ///
    /// A broken API server is ignored if the distribution is unknown, because NICO cannot check it.
    pub(crate) fn has_bad_revision(&self) -> bool {
        let is_known = |system: &System| system.distribution != Distribution::Unknown;
        let is_checked = self.is_control_plane() && self.system.as_ref().is_some_and(is_known);
        let soon = self.up_at.max(self.changed_at) + LATEST_BREAK;
        self.is_broken(Component::Kubelet, soon)
            || (is_checked && self.is_broken(Component::ApiServer, soon))
    }

    /// Whether the host's system has broken it, later than a health check has to notice.
    pub(crate) fn has_failed_late(&self, now: i64) -> bool {
        self.is_broken(Component::Kubelet, now) && !self.has_bad_revision()
    }

    /// Whether Kubernetes cannot work with the commit that the host runs.
    pub(crate) fn needs_new_commit(&self) -> bool {
        self.is_stranded
            || self.is_broken(Component::Kubelet, i64::MAX)
            || self.is_control_plane() && self.is_broken(Component::ApiServer, i64::MAX)
    }

    pub(crate) fn is_broken(&self, which: Component, now: i64) -> bool {
        match self.system.as_ref().map(|system| system.commit.quality) {
            Some(Quality::Breaks {
                component,
                machine,
                after,
            }) => {
                component == which
                    && machine.is_none_or(|machine| machine == self.number)
                    && now >= self.up_at.max(self.changed_at) + after
            }
            _ => false,
        }
    }

    pub(crate) fn power(&mut self, on: bool, now: i64) {
        if on && (!self.has_power || self.hangs) {
            self.boot(now);
        }
        self.hangs = false;
        if !on {
            self.cause = Cause::Environment;
        }
        self.has_power = on;
    }

    pub(crate) fn boot(&mut self, now: i64) {
        if let Some(default) = self.fallback.take() {
            self.system = Some(default);
            self.drift = Drift::Unnoticed;
            self.was_broken_by_update = false;
        }
        self.restart(now);
        self.boots += 1;
        (self.shutdown_at, self.plug.is_owed) = (None, false);
        self.locked_out_at = None;
        self.booted_at = now + BOOT - RESTART;
        self.up_at = now + BOOT;
        self.has_containers = false;
    }

    /// Restarts the units of Kubernetes.
    pub(crate) fn restart(&mut self, now: i64) {
        self.has_containers = self.etcd_runs(now);
        self.up_at = self.up_at.max(now + RESTART);
        self.was_removed = false;
        self.has_api_server_fault = false;
    }

    /// Postpones the start of Kubernetes.
    pub(crate) fn delay_start(&mut self, seconds: i64) {
        self.up_at += seconds;
    }

    /// Marks Kubernetes as started now, to model an activation that takes longer than the startup.
    pub(crate) fn finish_start(&mut self, now: i64) {
        self.up_at = now;
    }

    /// Activates `#minimal`, which stops Kubernetes and deletes its data.
    pub(crate) fn reset(&mut self) {
        self.system = None;
        self.fallback = None;
        self.data = None;
        self.join = Join::Done;
        self.drift = Drift::None;
        self.is_stranded = false;
        self.was_broken_by_update = false;
        self.was_removed = false;
    }

    /// Hosts start as clones with one ID, but no two get the same new one.
    pub(crate) fn renew_machine_id(&mut self) {
        self.machine_id = (self.machine_id / 1000 + 1) * 1000 + self.number;
    }

    /// Replaces the disk and installs NixOS manually.
    pub(crate) fn reinstall(&mut self) {
        self.reset();
        self.cause = Cause::Environment;
        self.installation += 1;
        self.renew_machine_id();
        self.drift = Drift::Unnoticed;
    }
}
