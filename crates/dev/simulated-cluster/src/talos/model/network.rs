//! Whether a machine has its address, by the rules of Talos' network controllers.
//!
//! Only the first of its two cards has a cable. It gets the machine's address from DHCP or from the
//! configuration, directly or through a bond, a bridge or a VLAN. After `operator_config.go`,
//! `link_alias_config.go` and `device_config.go` in `controllers/network`.

use std::net::Ipv4Addr;

use serde_json::{Value, json};

use super::configuration::{Configuration, items, text};
use super::hardware::mac_address;
use super::selector::{evaluate, glob};

const CARD: &str = "enp1s0";

/// One of these documents turns off the default DHCP of all cards (`RunDefaultDHCPOperators`).
const LINKS: [&str; 10] = [
    "LinkConfig",
    "BondConfig",
    "BridgeConfig",
    "VLANConfig",
    "DummyLinkConfig",
    "WireguardConfig",
    "VRFConfig",
    "VethConfig",
    "DHCPv4Config",
    "DHCPv6Config",
];

fn card(address: Ipv4Addr, number: u8) -> Value {
    let mac = mac_address(address, number);
    json!({"hardware_addr": mac, "permanent_addr": mac, "bus_path": format!("0000:0{number}:00.0"),
        "driver": "igc", "pciid": "8086:125C", "type": 1, "kind": ""})
}

/// Whether a `deviceSelector` takes the card. It takes every card that matches.
fn selects(selector: &Value, card: &Value) -> bool {
    let fields = [
        ("hardwareAddr", "hardware_addr"),
        ("permanentAddr", "permanent_addr"),
        ("busPath", "bus_path"),
        ("driver", "driver"),
        ("pciID", "pciid"),
    ];
    let matches = |(key, field): (&str, &str)| match text(&selector[key]) {
        "" => true,
        pattern => glob(pattern, text(&card[field])),
    };
    selector.is_object() && selector["physical"] != false && fields.into_iter().all(matches)
}

/// The alias of the first card, and the messages about aliases that are skipped.
fn alias(
    configuration: &Configuration,
    cards: &[Value; 2],
    log: &mut Vec<String>,
) -> Option<String> {
    let mut aliases = Vec::from_iter(
        configuration
            .documents
            .iter()
            .filter(|it| it["kind"] == "LinkAliasConfig"),
    );
    aliases.sort_by_key(|it| text(&it["name"]));
    aliases.into_iter().find_map(|alias| {
        let name = text(&alias["name"]);
        let matches = |card| evaluate(text(&alias["selector"]["match"]), "link", card) == Ok(true);
        if cards.iter().all(matches) && !name.contains("%d") {
            log.push(format!(
                "link selector matched multiple links, skipping {{\"alias\": {name:?}}}"
            ));
            return None;
        }
        matches(&cards[0]).then(|| name.replace("%d", "0"))
    })
}

/// Whether a machine with this configuration answers at its address. Adds Talos' messages to `log`.
pub(super) fn has_address(
    configuration: &Configuration,
    address: Ipv4Addr,
    log: &mut Vec<String>,
) -> bool {
    let cards = [card(address, 1), card(address, 2)];
    let mut names = Vec::from_iter([CARD.to_owned()].into_iter().chain(alias(
        configuration,
        &cards,
        log,
    )));
    let is_own = |value: &Value| text(value).split('/').next() == Some(&address.to_string());
    let is_among = |names: &[String], name: &Value| names.iter().any(|it| name == it);
    let has_member =
        |names: &[String], list: &Value| items(list).iter().any(|it| is_among(names, it));
    let (mut is_configured, mut has_address) = (false, false);

    for device in items(&configuration.machine()["network"]["interfaces"]) {
        let is_master = has_member(&names, &device["bond"]["interfaces"])
            || has_member(&names, &device["bridge"]["interfaces"])
            || items(&device["bond"]["deviceSelectors"])
                .iter()
                .any(|it| selects(it, &cards[0]));
        if is_master
            || is_among(&names, &device["interface"])
            || selects(&device["deviceSelector"], &cards[0])
        {
            is_configured = true;
            names.extend(device["interface"].as_str().map(str::to_owned));
            let mut links = items(&device["vlans"]).iter().chain([device]);
            has_address |= device["ignore"] != true
                && links.any(|link| {
                    (link["dhcp"] == true && link["dhcpOptions"]["ipv4"] != false)
                        || is_own(&link["cidr"])
                        || items(&link["addresses"]).iter().any(is_own)
                });
        }
    }

    let links = Vec::from_iter(
        configuration
            .documents
            .iter()
            .filter(|it| LINKS.contains(&text(&it["kind"]))),
    );
    while let Some(above) = links.iter().find(|link| {
        !is_among(&names, &link["name"])
            && (has_member(&names, &link["links"]) || is_among(&names, &link["parent"]))
    }) {
        let Some(name) = above["name"].as_str() else {
            break;
        };
        names.push(name.to_owned());
    }
    has_address |= links
        .iter()
        .filter(|link| is_among(&names, &link["name"]))
        .any(|link| {
            link["kind"] == "DHCPv4Config"
                || (link["up"] != false
                    && items(&link["addresses"])
                        .iter()
                        .any(|it| is_own(&it["address"])))
        });
    has_address || (links.is_empty() && !is_configured)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_address_follows_the_configuration() {
        let old =
            |interfaces: &str| format!("machine: {{network: {{interfaces: [{interfaces}]}}}}");
        let alias = |condition: &str| {
            format!(
                "{{kind: LinkAliasConfig, name: lan, selector: {{match: {condition:?}}}}}\n---\n\
                 {{kind: DHCPv4Config, name: lan}}"
            )
        };
        let bond = "{kind: BondConfig, name: bond0, links: [enp1s0]}\n---\n\
                    {kind: VLANConfig, name: bond0.7, parent: bond0, addresses: [{address: 192.0.2.1/24}]}";
        for (text, expected) in [
            (old(""), true),
            (
                old("{interface: enp2s0, addresses: [198.51.100.1/24]}"),
                true,
            ),
            (
                "{kind: LinkConfig, name: enp2s0, mtu: 9000}".to_owned(),
                false,
            ),
            (old("{interface: enp1s0, mtu: 9000}"), false),
            (old("{interface: enp1s0, addresses: [192.0.2.2/24]}"), false),
            (old("{interface: enp1s0, dhcp: true, ignore: true}"), false),
            (old("{deviceSelector: {driver: 'i*'}, dhcp: true}"), true),
            (alias("link.driver == 'igc'"), false),
            (alias("glob('*:01:01', mac(link.hardware_addr))"), true),
            (bond.to_owned(), true),
        ] {
            let configuration = Configuration::parse(text.as_bytes()).unwrap();
            let address = Ipv4Addr::new(192, 0, 2, 1);
            assert_eq!(
                has_address(&configuration, address, &mut Vec::new()),
                expected,
                "{text}"
            );
        }
    }
}
