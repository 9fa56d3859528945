//! Decides whether a Machine duplicates another one. Performs no I/O.
//!
//! No single ID identifies a host. Clones may share the SSH host key and `/etc/machine-id`, some
//! hosts renew the machine ID at every boot, and containers share the boot ID. Two Machines are
//! therefore the same host if they have the same boot ID and also agree on another ID. Different
//! boot IDs prove nothing unless both are current, because the host may have rebooted in between.

use std::cmp::Reverse;

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::{Machine, labels};

/// The IDs of a Machine's host, and the fields that decide which Machine keeps a shared host.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Host {
    pub(super) uid: String,
    pub(super) namespace: String,
    pub(super) name: String,
    pub(super) created: Option<Timestamp>,
    /// The jump hosts, the address and the port.
    pub(super) endpoint: String,
    pub(super) ids: Ids,
    /// A cluster has claimed the Machine.
    pub(super) is_claimed: bool,
    /// A configuration has changed the host through this Machine, or may be doing so.
    pub(super) is_configured: bool,
    pub(super) standing: Standing,
}

/// The IDs that a probe found.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Ids {
    pub(super) boot_id: Option<String>,
    pub(super) machine_id: Option<String>,
    pub(super) system_uuid: Option<String>,
    /// Fingerprints of the trusted SSH host keys.
    pub(super) host_keys: Vec<String>,
}

/// The result of the last comparison with the other Machines.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) enum Standing {
    /// No probe has reached the host.
    #[default]
    Unknown,
    Unique,
    Duplicate,
}

/// The result of comparing the recorded IDs of two Machines.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Likeness {
    Same,
    Different,
    /// The other Machine's host must be asked for its current boot ID.
    Undecided {
        /// The host counts as the same if the other Machine is unreachable, as after a change of
        /// address.
        is_presumed: bool,
    },
}

/// The reason why a Machine must not be used. Machines are named as by [`Host::shown_to`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Duplicate {
    /// Both Machines reach the same host.
    Proven(String),
    /// The host has the IDs of a Machine that is unreachable.
    Presumed(String),
    /// The host runs the configuration of a deleted Machine, and its cluster may still be draining it.
    Deleted {
        machine: String,
        configuration: String,
    },
}

impl Host {
    pub(super) fn of(machine: &Machine) -> Self {
        let (spec, status, facts) = (&machine.spec, machine.status.as_ref(), machine.facts());
        let jumps = spec.proxy_jump.iter();
        let hops = jumps.map(|jump| (jump.hostname.as_str(), jump.port()));
        let hops = hops.chain([(machine.address().unwrap_or_default(), spec.port())]);
        let standing = match machine.duplicate() {
            Some(_) => Standing::Duplicate,
            None if machine.is_identified() => Standing::Unique,
            None => Standing::Unknown,
        };
        Self {
            uid: machine.uid().unwrap_or_default(),
            namespace: machine.namespace().unwrap_or_default(),
            name: machine.name_any(),
            created: machine.creation_timestamp().map(|time| time.0),
            endpoint: Vec::from_iter(hops.map(|(host, port)| format!("{host}:{port}"))).join(" "),
            ids: Ids {
                boot_id: facts.boot_id().map(str::to_owned),
                machine_id: facts.machine_id().map(str::to_owned),
                system_uuid: facts.system_uuid().map(str::to_owned),
                host_keys: status.map_or_else(Vec::new, |it| it.ssh_host_key_fingerprints.clone()),
            },
            is_claimed: machine.label(labels::CLUSTER).is_some(),
            is_configured: status.is_some_and(|status| status.applied_commit.is_some())
                || machine.has_configuration() && standing == Standing::Unique,
            standing,
        }
    }

    fn is_in_use(&self) -> bool {
        self.is_claimed || self.is_configured
    }

    /// Returns whether the Machine has been used, or found to be unique. Only proof makes such a
    /// Machine a duplicate, so that a clone that is powered off never blocks a working machine.
    pub(super) fn is_established(&self) -> bool {
        match self.standing {
            Standing::Unique => true,
            Standing::Unknown => self.is_in_use(),
            Standing::Duplicate => false,
        }
    }

    /// Returns whether this Machine keeps the host if `other` refers to it too. `owner` is the
    /// namespace and name of the Machine that the host itself has recorded.
    ///
    /// The creation time comes last, because a restore from a backup resets it.
    pub(super) fn outranks(&self, other: &Self, owner: Option<(&str, &str)>) -> bool {
        let rank = |host: &Self| {
            let rights = (
                host.is_in_use(),
                host.is_named(owner),
                host.is_claimed,
                host.standing == Standing::Unique,
            );
            (rights, Reverse(host.created))
        };
        let by_name = (&other.namespace, &other.name).cmp(&(&self.namespace, &self.name));
        rank(self).cmp(&rank(other)).then(by_name).is_gt()
    }

    fn is_named(&self, name: Option<(&str, &str)>) -> bool {
        name == Some((&self.namespace, &self.name))
    }

    /// Compares this host, whose IDs are current, with the recorded IDs of `other`.
    pub(super) fn compare(&self, other: &Self, owner: Option<(&str, &str)>) -> Likeness {
        let (own, theirs) = (&self.ids, &other.ids);
        if own.is_same_host(theirs) {
            return Likeness::Same;
        }
        let firmware = agree(&own.system_uuid, &theirs.system_uuid);
        if self.standing == Standing::Unique || firmware == Some(false) {
            return Likeness::Different;
        }
        let has_key = own.shares_key(theirs);
        let has_id = agree(&own.machine_id, &theirs.machine_id) == Some(true);
        let is_owner = other.is_named(owner);
        if !(has_key || has_id || is_owner || self.endpoint == other.endpoint) {
            return Likeness::Different;
        }
        let looks_alike = match other.standing {
            Standing::Unknown => is_owner,
            _ => has_key && (has_id || is_owner || firmware == Some(true)),
        };
        Likeness::Undecided {
            is_presumed: looks_alike && !self.is_established(),
        }
    }

    /// Returns the Machine's name for a message about `other`.
    pub(super) fn shown_to(&self, other: &Self) -> String {
        match self.namespace == other.namespace {
            true => self.name.clone(),
            false => format!("{}/{}", self.namespace, self.name),
        }
    }
}

impl Ids {
    /// Returns whether both sets of IDs were read from the same host during the same boot.
    pub(super) fn is_same_host(&self, other: &Self) -> bool {
        // Clones of a running virtual machine differ only in the firmware UUID.
        agree(&self.system_uuid, &other.system_uuid) != Some(false)
            && agree(&self.boot_id, &other.boot_id) == Some(true)
            && agree(&self.machine_id, &other.machine_id).unwrap_or_else(|| self.shares_key(other))
    }

    fn shares_key(&self, other: &Self) -> bool {
        let mut keys = self.host_keys.iter();
        keys.any(|key| other.host_keys.contains(key))
    }
}

/// Returns whether two IDs are equal, or `None` if one is unknown.
fn agree<T: PartialEq>(one: &Option<T>, other: &Option<T>) -> Option<bool> {
    Some(one.as_ref()? == other.as_ref()?)
}

impl Duplicate {
    /// Returns the condition message.
    pub(super) fn message(&self) -> String {
        match self {
            Self::Proven(other) => format!(
                "the host already belongs to Machine {other}; delete this Machine. To rename the host \
                 instead, remove {other} from its cluster, wait until it is released, then delete it"
            ),
            Self::Presumed(other) => format!(
                "the host appears to be that of Machine {other}, which is unreachable; if the host \
                 has a new address, set it in {other} and delete this Machine, and if it is a clone, \
                 start {other} or give the clone its own SSH host key"
            ),
            Self::Deleted {
                machine,
                configuration,
            } => format!(
                "the host still runs NixosConfiguration {configuration} of the deleted Machine \
                 {machine}; wait until its cluster has removed it, or if it has no cluster, set its \
                 spec.machineRef to this Machine"
            ),
        }
    }
}

#[cfg(test)]
mod tests;
