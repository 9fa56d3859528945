//! Diagnoses the network from the packets that have arrived, and from those that have not.

use std::collections::VecDeque;
use std::net::Ipv4Addr;

use jiff::{SignedDuration, Timestamp};

use crate::admission::{MAX_PENDING, Refusal};
use crate::mac::Mac;

/// The time after which a missing packet is reported.
const SILENCE: SignedDuration = SignedDuration::from_mins(2);

/// The time for which an incident is reported.
const MEMORY: SignedDuration = SignedDuration::from_mins(15);

/// The maximum number of incidents that are reported.
const MAX_INCIDENTS: usize = 5;

/// The tool that manages the firewall of this host.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Firewall {
    Nixos,
    Firewalld,
    Ufw,
    Iptables,
}

/// Something that keeps a machine from booting.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Incident {
    Refused(Refusal),
    Unsupported(Mac, u16),
    /// The given iPXE lacks this file.
    NoLoader(&'static str),
    OtherServer(Ipv4Addr),
}

/// What has been heard on the interface.
#[derive(Debug, Default)]
pub(crate) struct Traffic {
    /// The start of an invitation since which no machine has been heard.
    silent_since: Option<Timestamp>,
    /// The oldest offer after which its machine has not asked for a script.
    open_offer: Option<(Mac, Timestamp)>,
    incidents: VecDeque<(Incident, Timestamp)>,
}

impl Traffic {
    pub(crate) fn invited(&mut self, now: Timestamp) {
        *self = Self {
            silent_since: Some(now),
            ..Self::default()
        };
    }

    pub(crate) fn heard(&mut self) {
        self.silent_since = None;
    }

    pub(crate) fn offered(&mut self, mac: Mac, now: Timestamp) {
        self.open_offer = self
            .open_offer
            .filter(|it| now < it.1 + MEMORY)
            .or(Some((mac, now)));
    }

    pub(crate) fn asked_for_script(&mut self, mac: Mac) {
        self.heard();
        self.open_offer = self.open_offer.filter(|it| it.0 != mac);
    }

    pub(crate) fn record(&mut self, incident: Incident, now: Timestamp) {
        if incident.describe().is_none() {
            return;
        }
        match self.incidents.iter_mut().find(|it| it.0 == incident) {
            Some(known) => known.1 = now,
            None => self.incidents.push_back((incident, now)),
        }
        if self.incidents.len() > MAX_INCIDENTS {
            self.incidents.pop_front();
        }
    }

    /// The problems during an invitation. At other times, nobody expects a machine to boot.
    pub(crate) fn problems(
        &self,
        interface: &str,
        port: u16,
        firewall: Firewall,
        now: Timestamp,
    ) -> Vec<String> {
        let open = format!(
            "open UDP ports 67, 69 and 4011 and TCP port {port}: `{}`",
            firewall.command(interface, port)
        );
        let silence = self.silent_since.filter(|it| now >= *it + SILENCE).map(|_| {
            format!("no DHCP request has arrived on {interface} since the invitation; if a machine has tried to \
                boot, connect it to the same network, and {open}")
        });
        let offer = self
            .open_offer
            .filter(|it| (it.1 + SILENCE..it.1 + MEMORY).contains(&now));
        let offer = offer.map(|(mac, _)| {
            format!(
                "{mac} got a boot offer, but has not started iPXE; disable its \
            Secure Boot, and {open}"
            )
        });
        let recent = self.incidents.iter().filter(|it| now < it.1 + MEMORY);
        (silence.into_iter().chain(offer))
            .chain(recent.filter_map(|it| it.0.describe()))
            .collect()
    }
}

impl Incident {
    /// Returns `None` for what happens in a healthy network.
    fn describe(&self) -> Option<String> {
        Some(match self {
            Self::Refused(
                Refusal::NotInvited
                | Refusal::Installed {
                    is_unreachable: false,
                    ..
                },
            ) => return None,
            Self::Refused(Refusal::Installed { name, .. }) => format!(
                "{name} has asked to boot from the network, but is installed; if it has a new disk, run `nico \
                 machines remove {name}`, and start it again"
            ),
            Self::Refused(Refusal::TooManyPending) => format!(
                "{MAX_PENDING} machines are pending, so no further one may boot; accept or remove some; those that \
                 never respond are removed after an hour"
            ),
            Self::Unsupported(mac, firmware) => format!(
                "{mac} has an unsupported firmware (architecture type {firmware}); boot it from a NixOS installer, \
                 and run `nico machines add`"
            ),
            Self::NoLoader(name) => format!(
                "a machine needs {name}, which the directory of --ipxe lacks; add the file, and restart the server"
            ),
            Self::OtherServer(address) => format!(
                "{address} also answers boot requests, so machines may boot from it; turn off its network boot, or \
                 give it the settings that --print-dnsmasq prints"
            ),
        })
    }
}

impl Firewall {
    fn command(self, interface: &str, port: u16) -> String {
        let udp =
            |command: fn(u16) -> String, separator| [67, 69, 4011].map(command).join(separator);
        match self {
            Self::Nixos => format!(
                "{} && sudo nixos-firewall-tool open tcp {port}",
                udp(
                    |it| format!("sudo nixos-firewall-tool open udp {it}"),
                    " && "
                )
            ),
            Self::Firewalld => format!(
                "sudo firewall-cmd {} --add-port={port}/tcp",
                udp(|it| format!("--add-port={it}/udp"), " ")
            ),
            Self::Ufw => {
                let allow = format!("sudo ufw allow in on {interface} to any port");
                format!("{allow} 67,69,4011 proto udp && {allow} {port} proto tcp")
            }
            Self::Iptables => {
                let insert = format!("sudo iptables -I INPUT -i {interface} -j ACCEPT -p");
                format!(
                    "{insert} udp -m multiport --dports 67,69,4011 && {insert} tcp --dport {port}"
                )
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::admission::tests::mac;

    fn at(seconds: i64) -> Timestamp {
        Timestamp::from_second(seconds).unwrap()
    }

    fn problems(traffic: &Traffic, seconds: i64) -> String {
        traffic
            .problems("eth0", 6480, Firewall::Firewalld, at(seconds))
            .join("\n")
    }

    #[test]
    fn two_minutes_of_silence_name_the_ports_and_the_command_that_opens_them() {
        let mut traffic = Traffic::default();
        traffic.invited(at(0));
        assert_eq!(problems(&traffic, 119), "");
        let command = "`sudo firewall-cmd --add-port=67/udp --add-port=69/udp --add-port=4011/udp --add-port=6480/tcp`";
        assert!(problems(&traffic, 120).ends_with(command));
        traffic.heard();
        assert_eq!(problems(&traffic, 120), "");
    }

    #[test]
    fn an_offer_that_leads_nowhere_is_reported_until_its_machine_starts_ipxe() {
        let mut traffic = Traffic::default();
        traffic.offered(mac(1), at(0));
        traffic.offered(mac(1), at(100));
        traffic.asked_for_script(mac(2));
        assert!(problems(&traffic, 120).starts_with("02:00:00:00:00:01 got a boot offer"));
        assert_eq!(problems(&traffic, 900), "");
        traffic.asked_for_script(mac(1));
        assert_eq!(problems(&traffic, 120), "");
    }

    #[test]
    fn incidents_are_limited_and_expire_and_a_healthy_machine_causes_none() {
        let mut traffic = Traffic::default();
        let installed = |is_unreachable| {
            Incident::Refused(Refusal::Installed {
                name: "w".to_owned(),
                is_unreachable,
            })
        };
        traffic.record(installed(false), at(0));
        assert_eq!(problems(&traffic, 0), "");
        for number in 0..1000 {
            traffic.record(Incident::Unsupported(mac(number), 6), at(0));
        }
        traffic.record(installed(true), at(10));
        assert_eq!(problems(&traffic, 10).lines().count(), MAX_INCIDENTS);
        assert!(problems(&traffic, 900).starts_with("w has asked to boot"));
        assert_eq!(problems(&traffic, 910), "");
    }
}
