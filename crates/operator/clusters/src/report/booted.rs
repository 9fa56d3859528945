//! Describes the pending machines that have booted from the network. Performs no I/O.

use k8s_openapi::jiff::{SignedDuration, Timestamp};
use kube::ResourceExt;
use nico_api::Machine;
use nico_api::netboot::Boot;
use nico_terminal::tree::Tone;
use serde_json::Value;

/// The time in which an installer responds, even on a slow machine.
const BOOT_TIMEOUT: SignedDuration = SignedDuration::from_mins(10);

/// The state of a machine whose installer has not responded yet, with its reason.
pub(super) fn booting(
    machine: &Machine,
    boot: &Boot,
    now: Timestamp,
) -> (&'static str, Tone, String) {
    let words = &boot.words;
    match machine
        .creation_timestamp()
        .is_some_and(|it| now >= it.0 + BOOT_TIMEOUT)
    {
        false => (
            "Booting",
            Tone::Busy,
            format!("{words} is starting the installer"),
        ),
        true => (
            "BootFailed",
            Tone::Bad,
            format!(
                "{words} has not responded within ten minutes of loading the installer; look at its screen: does it \
                 have less than 1.5 GB of memory, is Secure Boot on, or does its network card need firmware?"
            ),
        ),
    }
}

/// What a person should know about a machine's likeness to `others` before accepting it.
pub(super) fn likenesses<'a>(
    machine: &Machine,
    boot: &Boot,
    others: impl Iterator<Item = (&'a Machine, Option<&'a Boot>)>,
) -> Vec<String> {
    let (own_serial, own_disks) = (serial(machine, Some(boot)), disks(machine));
    let likeness = |(other, other_boot): (&Machine, Option<&Boot>)| {
        let name = other.name_any();
        let has_same_mac = other_boot.is_some_and(|it| it.mac == boot.mac);
        let has_same_serial = own_serial.is_some() && serial(other, other_boot) == own_serial;
        let has_same_disk = disks(other).iter().any(|it| own_disks.contains(it));
        // A machine that responds is another one, whatever it has in common.
        let is_gone = !other.is_pending() && !other.is_discoverable();
        let replace = format!(
            "to install it in place of {name}, run `nico machines remove {name}`, and accept it with `--name {name}`"
        );
        if has_same_mac && !other.is_pending() && !other.is_installed() {
            Some(format!(
                "it is {name} after another boot; accept it with `--name {name}` to trust its new host key"
            ))
        } else if is_gone && has_same_serial && !has_same_disk {
            Some(format!("same serial number as {name}, new disk; {replace}"))
        } else if is_gone && has_same_disk {
            Some(format!(
                "same disk as {name}, new mainboard or network card; to keep its system, boot from that disk and \
                 correct the address of {name}; {replace}"
            ))
        } else if boot.uuid.is_some() && other_boot.is_some_and(|it| it.uuid == boot.uuid) {
            Some(format!(
                "same UUID as {name}; NICO tells them apart by their MAC addresses"
            ))
        } else {
            None
        }
    };
    others
        .filter(|it| {
            it.0.namespace() == machine.namespace() && it.0.name_any() != machine.name_any()
        })
        .filter_map(likeness)
        .take(2)
        .collect()
}

/// The serial number, unless it is a placeholder such as `Default string`.
fn serial<'a>(machine: &'a Machine, boot: Option<&'a Boot>) -> Option<&'a str> {
    let serial = machine
        .facts()
        .serial()
        .or(boot.and_then(|it| it.serial.as_deref()));
    serial.filter(|it| it.contains(|digit| matches!(digit, '1'..='9')))
}

/// The serial numbers of the disks.
fn disks(machine: &Machine) -> Vec<&str> {
    let disks = machine.fact("storage.disks").and_then(Value::as_array);
    disks
        .into_iter()
        .flatten()
        .filter_map(|it| it["serial"].as_str())
        .collect()
}

#[cfg(test)]
mod tests {
    use nico_api::labels;
    use serde_json::json;

    use super::*;

    /// Parses `NAME STATE MAC UUID SERIAL DISK`.
    fn machine(text: &str) -> Machine {
        let [name, state, mac, uuid, serial, disk] = Vec::from_iter(text.split(' '))[..] else {
            panic!("{text}");
        };
        let boot =
            json!({"mac": mac, "words": "blue-otter", "uuid": Some(uuid).filter(|it| *it != "-")});
        let facts = json!({"system": {"serial": serial}, "storage": {"disks": [{"serial": disk}]}});
        serde_json::from_value(json!({
            "metadata": {
                "name": name, "creationTimestamp": "1970-01-01T00:00:00Z",
                "labels": {labels::ENROLMENT: state}, "annotations": {labels::BOOT: boot.to_string()},
            },
            "spec": {},
            "status": {"discoverable": state == "up", "hasConfiguration": state != "accepted", "hardwareFacts": facts},
        }))
        .unwrap()
    }

    #[test]
    fn a_machine_that_resembles_another_one_says_how() {
        let new = machine("new pending m1 u1 S1 d1");
        for (other, expected) in [
            ("cp accepted m1 u1 S1 d1", "it is cp after another boot"),
            ("cp down m2 u1 S1 d2", "same serial number as cp, new disk"),
            ("cp down m2 u2 S2 d1", "same disk as cp, new mainboard"),
            ("cp up m2 u2 S1 d1", ""),
            ("cp pending m2 u1 S1 d2", "same UUID as cp"),
            ("cp pending m2 - S2 d2", ""),
        ] {
            let other = machine(other);
            let found = likenesses(
                &new,
                &new.boot().unwrap(),
                [(&other, other.boot().as_ref())].into_iter(),
            )
            .concat();
            assert!(
                found.starts_with(expected) && found.is_empty() == expected.is_empty(),
                "{found}"
            );
        }
    }

    #[test]
    fn an_installer_that_does_not_respond_is_reported_after_ten_minutes() {
        let machine = machine("new pending m1 u1 S1 d1");
        let state = |seconds| {
            booting(
                &machine,
                &machine.boot().unwrap(),
                Timestamp::from_second(seconds).unwrap(),
            )
        };
        assert_eq!(state(599).0, "Booting");
        assert!(
            matches!(state(600), ("BootFailed", Tone::Bad, reason) if reason.contains("1.5 GB"))
        );
    }
}
