//! Decides at which addresses to look for the machines that have booted from the network.
//!
//! Firmware, installer and installed system may each get another lease. A machine broadcasts the address that it
//! takes. In case that packet is missed, the subnet is scanned for a machine that is lost. Both are only hints, which
//! SSH has to confirm.

use std::collections::HashMap;
use std::net::Ipv4Addr;

use jiff::{SignedDuration, Timestamp};

use crate::admission::Known;

/// The time for which an address is tried, and a lost machine is scanned for.
const PERSISTENCE: SignedDuration = SignedDuration::from_mins(20);

/// The time until the first scan for a lost machine. It doubles with each scan.
const FIRST_SCAN: SignedDuration = SignedDuration::from_secs(10);

/// The maximum number of addresses that are tried for one machine.
const MAX_CANDIDATES: usize = 4;

/// The searches in progress, by the UID of their Machine.
#[derive(Debug, Default)]
pub(crate) struct Searches(HashMap<String, Search>);

#[derive(Debug, Default)]
struct Search {
    candidates: Vec<(Ipv4Addr, Timestamp)>,
    /// The time at which the machine was lost, and the time after that at which the next scan is due.
    lost: Option<(Timestamp, SignedDuration)>,
}

impl Searches {
    /// Records that a machine may have an address.
    pub(crate) fn hint(&mut self, machine: &Known, address: Ipv4Addr, now: Timestamp) {
        if machine.address == Some(address) && !machine.awaits_contact {
            return;
        }
        let candidates = &mut self.0.entry(machine.uid.clone()).or_default().candidates;
        candidates.retain(|it| it.0 != address);
        candidates.insert(0, (address, now));
        candidates.truncate(MAX_CANDIDATES);
    }

    /// Stops trying an address, because an SSH server there has settled the question.
    pub(crate) fn settle(&mut self, machine: &Known, address: Ipv4Addr) {
        if let Some(search) = self.0.get_mut(&machine.uid) {
            search.candidates.retain(|it| it.0 != address);
        }
    }

    /// Returns the addresses to try now, and whether to scan the subnet.
    pub(crate) fn next<'a>(
        &mut self,
        machines: impl Iterator<Item = &'a Known>,
        now: Timestamp,
    ) -> (Vec<(Known, Ipv4Addr)>, bool) {
        let mut before = std::mem::take(&mut self.0);
        let (mut attempts, mut is_scan_due) = (vec![], false);
        for machine in machines.filter(|it| it.boot.is_some()) {
            let mut search = before.remove(&machine.uid).unwrap_or_default();
            if machine.awaits_contact && search.lost.is_none() {
                search
                    .candidates
                    .extend(machine.address.map(|it| (it, now)));
                search.candidates.dedup_by_key(|it| it.0);
            }
            search.candidates.retain(|it| now < it.1 + PERSISTENCE);
            attempts.extend(search.candidates.iter().map(|it| (machine.clone(), it.0)));
            search.lost = machine
                .is_lost()
                .then(|| search.lost.unwrap_or((now, FIRST_SCAN)));
            if let Some((since, delay)) = &mut search.lost
                && *delay < PERSISTENCE
                && now >= *since + *delay
            {
                *delay *= 2;
                is_scan_due = true;
            }
            self.0.insert(machine.uid.clone(), search);
        }
        (attempts, is_scan_due)
    }
}

/// Whether a host's output of `ip address` shows the new address in place of the old one. A virtual IP, which is alone
/// in its subnet, belongs to the host only for now.
pub(crate) fn has_moved(addresses: &str, old: &str, new: &str) -> bool {
    let mut held = addresses
        .split_whitespace()
        .filter_map(|it| it.split_once('/'));
    held.clone().all(|it| it.0 != old)
        && held.any(|(address, prefix)| address == new && prefix != "32")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::admission::tests::known;

    fn at(seconds: i64) -> Timestamp {
        Timestamp::from_second(seconds).unwrap()
    }

    fn address(number: u8) -> Ipv4Addr {
        Ipv4Addr::new(10, 0, 0, number)
    }

    fn tried(searches: &mut Searches, machine: &Known, seconds: i64) -> Vec<u8> {
        let (attempts, _) = searches.next([machine].into_iter(), at(seconds));
        attempts.iter().map(|it| it.1.octets()[3]).collect()
    }

    #[test]
    fn an_installer_is_tried_at_the_address_of_its_firmware_and_at_those_that_it_requests() {
        let (mut searches, machine) = (Searches::default(), known(1, "booted pending booting"));
        assert_eq!(tried(&mut searches, &machine, 0), [1]);
        searches.hint(&machine, address(2), at(30));
        assert_eq!(tried(&mut searches, &machine, 30), [2, 1]);
        searches.settle(&machine, address(1));
        assert_eq!(tried(&mut searches, &machine, 31), [2]);
        assert!(tried(&mut searches, &machine, 1230).is_empty());
    }

    #[test]
    fn a_known_address_is_not_tried_and_a_flood_of_hints_is_limited() {
        let (mut searches, machine) = (Searches::default(), known(1, "booted"));
        searches.hint(&machine, address(1), at(0));
        assert!(tried(&mut searches, &machine, 0).is_empty());
        (2..=200).for_each(|it| searches.hint(&machine, address(it), at(0)));
        assert_eq!(tried(&mut searches, &machine, 0), [200, 199, 198, 197]);
    }

    #[test]
    fn a_virtual_ip_or_a_second_address_is_no_move() {
        for (addresses, expected) in [
            (
                "2: eth0 inet 10.0.0.12/24 brd 10.0.0.255 scope global dynamic eth0",
                true,
            ),
            (
                "2: eth0 inet 10.0.0.13/24\n2: eth0 inet 10.0.0.12/32",
                false,
            ),
            ("2: eth0 inet 10.0.0.1/24\n2: eth0 inet 10.0.0.12/24", false),
            ("", false),
        ] {
            assert_eq!(
                has_moved(addresses, "10.0.0.1", "10.0.0.12"),
                expected,
                "{addresses}"
            );
        }
    }

    #[test]
    fn the_subnet_is_scanned_only_for_a_lost_machine_and_not_forever() {
        for (words, expected) in [
            ("booted", &[][..]),
            ("unreachable", &[]),
            ("booted unreachable", &[10, 20, 40, 80, 160, 320, 640]),
        ] {
            let (mut searches, machine) = (Searches::default(), known(1, words));
            let scans = (0..5000).filter(|it| searches.next([&machine].into_iter(), at(*it)).1);
            assert_eq!(Vec::from_iter(scans), expected, "{words}");
        }
    }
}
