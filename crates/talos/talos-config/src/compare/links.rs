//! The items of `machine.network.interfaces` as the documents of Talos 1.12.
//!
//! A field without an equal moves along under its old name, and is compared like any other.

use nico_yaml::{Node, Value};

use super::tree::{PRESENCE, add, presence, shift, take_all, take_items};
use crate::configuration::Configuration;
use crate::selector;

/// A name for the link that an expression selects.
#[derive(Clone)]
pub(super) struct Alias {
    name: String,
    expression: String,
}

/// Fields of bonds, bridges and WireGuard links that have another name in their document.
const RENAMED: [(&str, &str); 7] = [
    ("interfaces", "links"),
    ("mode", "bondMode"),
    ("arpIPTarget", "arpIpTargets"),
    ("resendIgmp", "resendIGMP"),
    ("tlbDynamicLb", "tlbLogicalLb"),
    ("peerNotifyDelay", "peerNotifDelay"),
    ("vlan.vlanFiltering", "vlan.filtering"),
];

/// The aliases that a configuration has as documents.
pub(super) fn written_aliases(configuration: &Configuration) -> Vec<Alias> {
    let aliases = configuration.all("LinkAliasConfig").filter_map(|alias| {
        Some(Alias {
            name: alias.text_at("name")?.to_owned(),
            expression: selector::respelled(alias.text_at("selector.match")?),
        })
    });
    aliases.collect()
}

struct Links<'a> {
    tree: &'a mut Node,
    /// Those of the other side. A selector has no name of its own, and takes the one it has there.
    known: &'a [Alias],
    /// The expressions of all selectors of this side.
    expressions: Vec<String>,
    aliases: Vec<Alias>,
}

/// Translates the interfaces, and gives the aliases that their selectors have become.
pub(super) fn translate(tree: &mut Node, known: &[Alias]) -> Vec<Alias> {
    let devices = take_items(tree, "machine.network.interfaces");
    let selectors = devices.iter().flat_map(|device| {
        device
            .at("deviceSelector")
            .into_iter()
            .chain(device.items_at("bond.deviceSelectors"))
    });
    let mut links = Links {
        tree,
        known,
        expressions: selectors.map(expression).collect(),
        aliases: Vec::new(),
    };
    for device in devices {
        links.device(device);
    }
    let aliases = links.aliases;
    forget_bare_links(tree);
    aliases
}

fn expression(selector: &Node) -> String {
    selector::expression(selector).unwrap_or_else(|| {
        let mut selector = selector.clone();
        selector.sort();
        nico_yaml::write_flow(&selector)
    })
}

impl Links<'_> {
    fn device(&mut self, mut device: Node) {
        let selector = device.take("deviceSelector");
        let name = match (
            device.take("interface").filter(|name| !name.is_empty()),
            &selector,
        ) {
            (Some(name), None) => name.text().unwrap_or_default().to_owned(),
            (name, _) => {
                *device.entry("interface") = name.unwrap_or_default();
                self.alias(&selector.clone().unwrap_or_default(), "ethSel")
            }
        };
        for mut vlan in take_items(&mut device, "vlans") {
            shift(&mut vlan, "vlanId", "vlanID");
            let id = vlan.text_at("vlanID").unwrap_or_default().to_owned();
            *vlan.entry("parent") = vlan.with(Value::Text(name.clone()));
            if selector.is_some() {
                // The kernel's name of such a VLAN changes when a document takes over.
                *vlan.entry("name") = vlan.with(Value::Text("named after its link".to_owned()));
            }
            self.link("VLANConfig", &format!("{name}.{id}"), vlan);
        }
        let mut kind = match device.take("dummy") {
            Some(dummy) if dummy.is_true() => "DummyLinkConfig",
            _ => "LinkConfig",
        };
        for (field, special) in [
            ("bond", "BondConfig"),
            ("bridge", "BridgeConfig"),
            ("wireguard", "WireguardConfig"),
        ] {
            let Some(mut settings) = device.take(field) else {
                continue;
            };
            kind = special;
            if let Some(selectors) = settings
                .take("deviceSelectors")
                .filter(|list| !list.is_empty())
            {
                let mut members = take_items(&mut settings, "interfaces");
                for selector in selectors.items() {
                    let member = self.alias(selector, &format!("{name}-m"));
                    members.push(selector.with(Value::Text(member)));
                }
                *settings.entry("interfaces") = selectors.with(Value::List(members));
            }
            for (old, new) in RENAMED {
                shift(&mut settings, old, new);
            }
            add(self.tree, &format!("{kind}/{name}"), settings);
        }
        self.link(kind, &name, device);
    }

    /// Adds a link, with the documents for its DHCP clients and its VIP.
    fn link(&mut self, kind: &str, name: &str, mut link: Node) {
        if let Some(cidr) = link.take("cidr").filter(|cidr| !cidr.is_empty()) {
            let mut addresses = take_items(&mut link, "addresses");
            addresses.push(cidr.clone());
            *link.entry("addresses") = cidr.with(Value::List(addresses));
        }
        for route in link.entry("routes").items_mut() {
            shift(route, "network", "destination");
        }
        let dhcp = link.take("dhcp").unwrap_or_default();
        let mut options = link.take("dhcpOptions").unwrap_or_default();
        let [ipv4, ipv6] =
            ["ipv4", "ipv6"].map(|family| options.take(family).filter(|_| dhcp.is_true()));
        for (client, switch) in [
            ("DHCPv4Config", ipv4.unwrap_or(dhcp)),
            ("DHCPv6Config", ipv6.unwrap_or_default()),
        ] {
            let mut document = if switch.is_true() {
                options.clone()
            } else {
                Node::map()
            };
            *document.entry(PRESENCE) = switch;
            add(self.tree, &format!("{client}/{name}"), document);
        }
        if let Some(address) = link.take("vip.ip").filter(|address| !address.is_empty()) {
            let mut vip = Node::map();
            let kind = link.take("vip.hcloud").map_or("Layer2VIPConfig", |hcloud| {
                vip = hcloud;
                "HCloudVIPConfig"
            });
            let label = link.at("vip").and_then(|vip| vip.label.clone());
            let label = label.map(|label| {
                format!("{label}[{}].link", address.text().unwrap_or_default()).into()
            });
            let place = Node {
                label,
                ..address.clone()
            };
            *vip.entry("link") = place.with(Value::Text(name.to_owned()));
            *vip.entry(PRESENCE) = presence(&place);
            add(
                self.tree,
                &format!("{kind}/{}", address.text().unwrap_or_default()),
                vip,
            );
        }
        *link.entry(PRESENCE) = presence(&link);
        add(self.tree, &format!("{kind}/{name}"), link);
    }

    /// Adds the alias for a selector. Without a known name it gets the one that talhelper gives.
    fn alias(&mut self, selector: &Node, prefix: &str) -> String {
        let expression = expression(selector);
        let is_free = |name: &str| self.tree.get(&format!("LinkAliasConfig/{name}")).is_none();
        let is_reserved = |name: &str| {
            self.known
                .iter()
                .any(|alias| alias.name == name && self.expressions.contains(&alias.expression))
        };
        let known = self
            .known
            .iter()
            .filter(|alias| alias.expression == expression)
            .map(|alias| alias.name.clone());
        let fresh = (0..)
            .map(|number: usize| format!("{prefix}{number}"))
            .filter(|name| !is_reserved(name));
        let name = known
            .chain(fresh)
            .find(|name| is_free(name))
            .unwrap_or_default();
        let mut document = Node::map();
        let matching = document.entry_at("selector.match");
        *matching = selector.with(Value::Text(expression.clone()));
        matching.is_secret = selector.any(&|node| node.is_secret);
        *document.entry(PRESENCE) = presence(selector);
        add(self.tree, &format!("LinkAliasConfig/{name}"), document);
        self.aliases.push(Alias {
            name: name.clone(),
            expression,
        });
        name
    }
}

/// That a link is configured needs no saying where it has a DHCP client or a VLAN.
fn forget_bare_links(tree: &mut Node) {
    for (name, mut link) in take_all(tree, "LinkConfig") {
        let has_client = ["DHCPv4Config", "DHCPv6Config"].iter().any(|kind| {
            let client = tree.get(&format!("{kind}/{name}"));
            client
                .and_then(|client| client.get(PRESENCE))
                .is_some_and(Node::is_true)
        });
        if has_client
            || tree
                .fields()
                .iter()
                .any(|(_, other)| other.text_at("parent") == Some(&name))
        {
            link.remove(PRESENCE);
        }
        add(tree, &format!("LinkConfig/{name}"), link);
    }
}
