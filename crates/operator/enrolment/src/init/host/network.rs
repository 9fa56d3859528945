//! Keeps a host's static addresses, routes and DNS servers.

use nico_boot::Facts;
use nico_boot::settings::{self, list, string};

use super::Draft;

/// Adds the network settings. Unless the host `runs_nixos`, NixOS may name its interfaces differently.
pub(super) fn add(draft: &mut Draft, facts: &Facts, runs_nixos: bool) {
    let (mut lines, mut gateways) = (Vec::new(), Vec::new());
    for (index, interface) in facts.interfaces.iter().enumerate() {
        let mut interface = interface.clone();
        let has_wired_address = facts.interfaces.iter().any(|it| it.kind.is_empty());
        match interface.kind.as_str() {
            // Switch ports of ARM boards, and USB gadgets, need no settings either.
            "" | "dsa" | "gadget" => {}
            "wlan" | "wwan" if has_wired_address => continue,
            kind => draft
                .to_do
                .push(format!("declare the {kind} interface {}", interface.name)),
        }
        let is_standard = ["en", "eth"]
            .iter()
            .any(|it| interface.name.starts_with(it));
        if interface.kind.is_empty()
            && !interface.addresses.is_empty()
            && !(runs_nixos && is_standard)
        {
            if is_standard {
                interface.name = format!("lan{index}");
            }
            lines.push(format!(
                "systemd.network.links.{} = {{ matchConfig.PermanentMACAddress = {}; linkConfig.Name = {}; }};",
                string(&format!("10-{}", interface.name)),
                string(&interface.mac),
                string(&interface.name)
            ));
        }
        lines.extend(settings::addresses(&interface));
        for route in interface
            .routes
            .iter()
            .filter(|it| it.destination.is_none())
        {
            let option = if route.via.is_ipv4() {
                "defaultGateway"
            } else {
                "defaultGateway6"
            };
            if gateways.contains(&option) {
                draft.to_do.push(format!(
                    "check the order of the default routes; the one via {} is left out",
                    route.via
                ));
                continue;
            }
            gateways.push(option);
            let name = string(&interface.name);
            lines.push(format!(
                "networking.{option} = {{ address = \"{}\"; interface = {name}; }};",
                route.via
            ));
        }
    }
    if !lines.is_empty() && !facts.interfaces.iter().any(|it| it.uses_dhcp) {
        if facts.nameservers.is_empty() {
            draft.to_do.push("set networking.nameservers".to_owned());
        }
        for (option, values) in [
            ("nameservers", &facts.nameservers),
            ("search", &facts.search_domains),
        ] {
            lines.extend(
                (!values.is_empty()).then(|| format!("networking.{option} = {};", list(values))),
            );
        }
    }
    draft.section("The static network settings that the host had.", lines);
}
