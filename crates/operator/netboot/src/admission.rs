//! Decides which machines may boot the installer.

use std::net::Ipv4Addr;

use jiff::Timestamp;
use kube::ResourceExt;
use nico_api::machine::conditions::REACHABLE;
use nico_api::{Machine, condition};

use crate::mac::Mac;

/// The maximum number of pending Machines that network boot creates.
pub(crate) const MAX_PENDING: usize = 256;

/// The part of a Machine that network boot needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Known {
    pub(crate) namespace: String,
    pub(crate) name: String,
    pub(crate) uid: String,
    pub(crate) created: Timestamp,
    pub(crate) address: Option<Ipv4Addr>,
    /// The MAC address and the words of its boot from the network.
    pub(crate) boot: Option<(Mac, String)>,
    /// The MAC addresses that the host has reported over SSH.
    macs: Vec<Mac>,
    pub(crate) is_pending: bool,
    /// Whether its installer has yet to be reached for the first time.
    pub(crate) awaits_contact: bool,
    is_installed: bool,
    pub(crate) is_unreachable: bool,
}

impl Known {
    pub(crate) fn of(machine: &Machine) -> Self {
        let boot = machine
            .boot()
            .and_then(|it| Some((it.mac.parse().ok()?, it.words)));
        let conditions = machine.status.as_ref().map_or(&[][..], |it| &it.conditions);
        Self {
            namespace: machine.namespace().unwrap_or_default(),
            name: machine.name_any(),
            uid: machine.uid().unwrap_or_default(),
            created: machine.creation_timestamp().map_or_default(|it| it.0),
            address: machine.address().and_then(|it| it.parse().ok()),
            boot,
            macs: machine
                .facts()
                .mac_addresses()
                .filter_map(|it| it.parse().ok())
                .collect(),
            is_pending: machine.is_pending(),
            awaits_contact: machine.is_booting() && machine.spec.ssh_host_keys.is_empty(),
            is_installed: machine.is_installed(),
            is_unreachable: condition::find(conditions, REACHABLE)
                .is_some_and(|it| it.status == "False"),
        }
    }

    pub(crate) fn is_lost(&self) -> bool {
        self.awaits_contact || self.is_unreachable
    }

    pub(crate) fn has_booted_with(&self, mac: Mac) -> bool {
        self.boot.as_ref().is_some_and(|it| it.0 == mac)
    }
}

/// The reason why a machine must not boot the installer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Refusal {
    /// It is this Machine, which is installed.
    Installed {
        name: String,
        is_unreachable: bool,
    },
    NotInvited,
    TooManyPending,
}

/// Machines are told apart by their MAC addresses alone, because many mainboards have no UUID, or all the same.
pub(crate) fn decide<'a>(
    machines: impl Iterator<Item = &'a Known> + Clone,
    mac: Mac,
    is_invited: bool,
) -> Result<(), Refusal> {
    let own = || {
        machines
            .clone()
            .filter(|it| it.has_booted_with(mac) || it.macs.contains(&mac))
    };
    if let Some(installed) = own().find(|it| it.is_installed) {
        return Err(Refusal::Installed {
            name: installed.name.clone(),
            is_unreachable: installed.is_unreachable,
        });
    }
    // An installer is lost with the power, so a machine that has booted one may do so again.
    if !is_invited && !own().any(|it| it.boot.is_some()) {
        return Err(Refusal::NotInvited);
    }
    let others =
        machines.filter(|it| it.is_pending && it.boot.is_some() && !it.has_booted_with(mac));
    match others.count() < MAX_PENDING {
        true => Ok(()),
        false => Err(Refusal::TooManyPending),
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use nico_api::labels;
    use serde_json::json;

    use super::*;

    pub(crate) fn mac(number: u16) -> Mac {
        let [high, low] = number.to_be_bytes();
        Mac([2, 0, 0, 0, high, low])
    }

    /// A Machine at 10.0.0.1 with the MAC address `number`, described by words.
    pub(crate) fn known(number: u16, words: &str) -> Known {
        let has = |word| words.split(' ').any(|it| it == word);
        let mac = mac(number).to_string();
        let os =
            json!({"id": "nixos", "variantId": if has("installer") { "installer" } else { "" }});
        let mut machine = json!({
            "metadata": {"name": "m", "uid": number.to_string(), "labels": {}, "annotations": {}},
            "spec": {"ipAddress": "10.0.0.1"},
            "status": {"hasConfiguration": has("configured"), "discoverable": !has("booting")},
        });
        if has("booted") {
            machine["metadata"]["annotations"][labels::BOOT] =
                json!({"mac": mac, "words": "a-b"}).to_string().into();
        }
        if has("pending") {
            machine["metadata"]["labels"][labels::ENROLMENT] = labels::PENDING.into();
        }
        if !has("booting") {
            machine["spec"]["sshHostKeys"] = json!(["key"]);
            machine["status"]["hardwareFacts"] =
                json!({"os": os, "network": {"interfaces": [{"mac": mac}]}});
        }
        Known {
            is_unreachable: has("unreachable"),
            ..Known::of(&serde_json::from_value(machine).unwrap())
        }
    }

    #[test]
    fn unknown_machines_need_an_invitation_and_installed_ones_never_boot() {
        let installed = || {
            Err(Refusal::Installed {
                name: "m".to_owned(),
                is_unreachable: false,
            })
        };
        for (machine, uninvited, invited) in [
            (
                known(2, "booted installer pending"),
                Err(Refusal::NotInvited),
                Ok(()),
            ),
            (known(1, "installer"), Err(Refusal::NotInvited), Ok(())),
            (known(1, "booted pending booting"), Ok(()), Ok(())),
            (known(1, "booted installer pending"), Ok(()), Ok(())),
            (known(1, "booted installer"), Ok(()), Ok(())),
            (
                known(1, "booted installer configured"),
                installed(),
                installed(),
            ),
            (known(1, "booted"), installed(), installed()),
            (known(1, "pending"), installed(), installed()),
        ] {
            let decide = |is_invited| decide([&machine].into_iter(), mac(1), is_invited);
            assert_eq!(
                (decide(false), decide(true)),
                (uninvited, invited),
                "{machine:?}"
            );
        }
    }

    #[test]
    fn at_the_limit_only_pending_machines_boot_again() {
        let machines = Vec::from_iter((0..256).map(|it| known(it, "booted pending booting")));
        assert_eq!(decide(machines.iter(), mac(255), true), Ok(()));
        assert_eq!(
            decide(machines.iter(), mac(256), true),
            Err(Refusal::TooManyPending)
        );
        assert_eq!(decide(machines[1..].iter(), mac(256), true), Ok(()));
    }
}
