//! `networkInterfaces` as the documents of Talos 1.12, with the names that talhelper gives them in
//! `pkg/talos/networkconfig.go`.

use std::net::{IpAddr, SocketAddr};

use crate::error::Error;
use crate::files::Files;
use crate::yaml::{self, Checked as _, Value, Yaml};

pub(super) const DEVICE: &str = "interface deviceSelector addresses routes mtu dhcp dhcpOptions vip vlans bond bridge wireguard";

/// Fields of an interface that have no part in talhelper's documents.
pub(super) const OLD_FORM_ONLY: &str = "cidr ignore dummy bridgePort";

/// The same for nested fields.
const DROPPED: &str =
    "vip.hcloud vip.equinixMetal bond.primary bond.adActorSystem dhcpOptions.duidv6";

/// Fields of a selector, and what they match.
const SELECTORS: [(&str, &str); 5] = [
    ("hardwareAddr", "mac(link.hardware_addr)"),
    ("permanentAddr", "mac(link.permanent_addr)"),
    ("busPath", "link.bus_path"),
    ("driver", "link.driver"),
    ("pciID", "link.pciid"),
];

/// Fields of a bond that keep their name.
pub(super) const BOND: &str = "xmitHashPolicy lacpRate arpValidate arpAllTargets primaryReselect failOverMac adSelect miimon \
    updelay downdelay arpInterval minLinks lpInterval packetsPerSlave numPeerNotif allSlavesActive useCarrier \
    adActorSysPrio adUserPortKey";

pub(super) const BOND_RENAMED: [(&str, &str); 5] = [
    ("mode", "bondMode"),
    ("arpIPTarget", "arpIpTargets"),
    ("resendIgmp", "resendIGMP"),
    ("tlbDynamicLb", "tlbLogicalLb"),
    ("peerNotifyDelay", "peerNotifDelay"),
];

type Fields<'a> = Vec<(&'a str, Option<Yaml>)>;

/// A document of this kind, with those fields that have a value.
pub(super) fn document(kind: &str, at: &Yaml, fields: Fields<'_>) -> Yaml {
    let head = vec![
        ("apiVersion", Some(at.with_text("v1alpha1"))),
        ("kind", Some(at.with_text(kind))),
    ];
    at.with_fields([head, fields].concat())
}

fn named(kind: &str, name: &str, at: &Yaml, mut fields: Fields<'_>) -> Yaml {
    fields.insert(0, ("name", Some(at.with_text(name))));
    document(kind, at, fields)
}

/// Warns of the fields that talhelper leaves out of its documents. `ignore` is not among them: a card
/// without a document is left alone.
pub(super) fn warn_of_ignored_fields(devices: &[Yaml], files: &mut Files) {
    let links = devices
        .iter()
        .flat_map(|device| device.items_at("vlans").iter().chain([device]));
    for link in links {
        let own = OLD_FORM_ONLY.split(' ').filter(|key| *key != "ignore");
        let fields = own
            .chain(DROPPED.split(' '))
            .map(|path| (path, link.at(path)));
        let endpoints = link.items_at("wireguard.peers").iter().map(|peer| {
            let name = peer.field("endpoint").filter(|it| !is_socket_address(it));
            ("endpoint", name)
        });
        for (path, value) in fields.chain(endpoints) {
            let Some(value) = value.filter(|it| !it.is_false()) else {
                continue;
            };
            let advice = match path {
                "endpoint" => ", unless it is an IP address with a port",
                _ if path.starts_with("vip.") => {
                    ", so the provider is not told where the virtual IP is; configure it in a patch"
                }
                _ => "",
            };
            files.warn(format!(
                "{}: talhelper ignores `{path}` for Talos 1.12 and later{advice}",
                value.place()
            ));
        }
    }
}

fn is_socket_address(value: &Yaml) -> bool {
    value
        .text()
        .is_some_and(|it| it.parse::<SocketAddr>().is_ok())
}

pub(super) fn documents(devices: &[Yaml]) -> Result<Vec<Yaml>, Error> {
    let mut taken: Vec<String> = Vec::new();
    for device in devices {
        taken.extend(device.text_of("interface")?.map(str::to_owned));
    }
    let mut documents = Vec::new();
    for device in devices {
        let name = name(device, &mut taken)?;
        if let Some(selector) = device.field("deviceSelector") {
            documents.push(alias(&name, selector)?);
        }
        let mut fields = addressing(device)?;
        let kind = if let Some(bond) = device.field("bond") {
            fields.extend(bond_fields(&name, bond, &mut documents)?);
            "BondConfig"
        } else if let Some(bridge) = device.field("bridge") {
            bridge.as_fields()?;
            let filtering = bridge.at("vlan.vlanFiltering").filter(|it| !it.is_false());
            fields.push(("vlan", filtering.map(|it| it.under("filtering"))));
            fields.push(("links", bridge.field("interfaces").cloned()));
            fields.push(("stp", bridge.field("stp").cloned()));
            "BridgeConfig"
        } else if let Some(wireguard) = device.field("wireguard") {
            fields.extend(wireguard_fields(wireguard)?);
            "WireguardConfig"
        } else {
            "LinkConfig"
        };
        if fields.iter().any(|(_, value)| value.is_some()) {
            documents.push(named(kind, &name, device, fields));
        }
        documents.extend(services(&name, device)?);
        for vlan in device.list("vlans")? {
            let id = vlan.required("vlanId")?;
            let own = format!("{name}.{}", id.as_text()?);
            let mut fields = vec![
                ("vlanID", Some(id.clone())),
                ("parent", Some(vlan.with_text(&name))),
            ];
            fields.extend(addressing(vlan)?);
            documents.push(named("VLANConfig", &own, vlan, fields));
            documents.extend(services(&own, vlan)?);
        }
    }
    Ok(documents)
}

/// The name of an interface. One that is only selected gets the first free name for its kind.
fn name(device: &Yaml, taken: &mut Vec<String>) -> Result<String, Error> {
    if let Some(name) = device.text_of("interface")? {
        return Ok(name.to_owned());
    }
    if device.field("deviceSelector").is_none() {
        return Err(
            device.invalid("the interface has neither `interface` nor `deviceSelector`; add one")
        );
    }
    let kinds = [("bond", "bond"), ("bridge", "br"), ("wireguard", "wg")];
    let kind = kinds.iter().find(|(key, _)| device.field(key).is_some());
    let prefix = kind.map_or("ethSel", |(_, prefix)| prefix);
    let mut names = (0..=taken.len()).map(|number| format!("{prefix}{number}"));
    let name = names.find(|name| !taken.contains(name)).unwrap_or_default();
    taken.push(name.clone());
    Ok(name)
}

fn alias(name: &str, selector: &Yaml) -> Result<Yaml, Error> {
    selector.only("hardwareAddr permanentAddr busPath driver pciID physical")?;
    let mut conditions = Vec::new();
    for (key, property) in SELECTORS {
        conditions.extend(
            selector
                .text_of(key)?
                .map(|pattern| format!("glob(\"{pattern}\", {property})")),
        );
    }
    if selector.field("physical").is_some() {
        let sign = if selector.flag("physical")? {
            "=="
        } else {
            "!="
        };
        conditions.push(format!("link.type {sign} 1"));
    }
    let Some((_, first)) = selector
        .as_fields()?
        .first()
        .filter(|_| !conditions.is_empty())
    else {
        return Err(selector.invalid("the selector is empty; add `hardwareAddr` or another field"));
    };
    let expression = first.with_text(conditions.join(" && ")).under("match");
    Ok(named(
        "LinkAliasConfig",
        name,
        selector,
        vec![("selector", Some(expression))],
    ))
}

/// The value of a field, unless it is zero, which Go cannot tell from none.
fn not_zero(owner: &Yaml, key: &str) -> Option<Yaml> {
    owner
        .field(key)
        .filter(|value| value.text() != Some("0"))
        .cloned()
}

/// Addresses, routes and MTU, which all kinds of links have.
fn addressing(link: &Yaml) -> Result<Fields<'static>, Error> {
    let mut addresses = Vec::new();
    for address in link.list("addresses")? {
        let prefix = match address.as_text()?.parse() {
            Ok(IpAddr::V4(alone)) => address.with_text(format!("{alone}/32")),
            Ok(IpAddr::V6(alone)) => address.with_text(format!("{alone}/128")),
            Err(_) => prefix(address)?,
        };
        addresses.push(prefix.under("address"));
    }
    let mut routes = Vec::new();
    for route in link.list("routes")? {
        let network = route.field("network");
        let network = network.map(prefix).transpose()?;
        routes.push(route.with_fields(vec![
            (
                "destination",
                network.filter(|network| !matches!(network.text(), Some("0.0.0.0/0" | "::/0"))),
            ),
            ("gateway", route.field("gateway").map(address).transpose()?),
            ("source", route.field("source").map(address).transpose()?),
            ("metric", not_zero(route, "metric")),
            ("mtu", not_zero(route, "mtu")),
        ]));
    }
    Ok(vec![
        ("addresses", yaml::list_of(addresses)),
        ("routes", yaml::list_of(routes)),
        ("mtu", not_zero(link, "mtu")),
    ])
}

/// An address as Go prints it.
fn address(value: &Yaml) -> Result<Yaml, Error> {
    let address = value.as_text()?.parse::<IpAddr>();
    Ok(value.with_text(
        address
            .map_err(|_| value.invalid("this is not an IP address"))?
            .to_string(),
    ))
}

/// An address with the length of its prefix, as Go prints it.
fn prefix(value: &Yaml) -> Result<Yaml, Error> {
    let parsed = value
        .as_text()?
        .split_once('/')
        .and_then(|(address, length)| {
            let (address, length) = (address.parse::<IpAddr>().ok()?, length.parse::<u8>().ok()?);
            (length <= if address.is_ipv4() { 32 } else { 128 })
                .then(|| format!("{address}/{length}"))
        });
    let wrong =
        || value.invalid("this is not an IP address with a prefix length, such as 192.0.2.1/24");
    Ok(value.with_text(parsed.ok_or_else(wrong)?))
}

/// DHCP and the virtual address of a link.
fn services(name: &str, link: &Yaml) -> Result<Vec<Yaml>, Error> {
    let mut documents = Vec::new();
    if link.flag("dhcp")? {
        let nothing = link.with(Value::Null);
        let options = link.field("dhcpOptions").unwrap_or(&nothing);
        let has_ipv4 = options.field("ipv4").is_none() || options.flag("ipv4")?;
        for (kind, is_on) in [
            ("DHCPv4Config", has_ipv4),
            ("DHCPv6Config", options.flag("ipv6")?),
        ] {
            let fields = vec![("routeMetric", not_zero(options, "routeMetric"))];
            let at = link.required("dhcp")?;
            documents.extend(is_on.then(|| named(kind, name, at, fields)));
        }
    }
    if let Some(vip) = link.field("vip") {
        let ip = vip.required("ip")?;
        documents.push(named(
            "Layer2VIPConfig",
            ip.as_text()?,
            ip,
            vec![("link", Some(ip.with_text(name)))],
        ));
    }
    Ok(documents)
}

/// The fields of a bond. The aliases of its selected members are added to `documents`.
fn bond_fields(
    name: &str,
    bond: &Yaml,
    documents: &mut Vec<Yaml>,
) -> Result<Fields<'static>, Error> {
    let mut links = bond.list("interfaces")?.to_vec();
    for (index, selector) in bond.list("deviceSelectors")?.iter().enumerate() {
        let member = format!("{name}-m{index}");
        documents.push(alias(&member, selector)?);
        links.push(selector.with_text(member));
    }
    let names = BOND
        .split_whitespace()
        .map(|key| (key, key))
        .chain(BOND_RENAMED);
    let mut fields: Fields<'_> = names.map(|(old, new)| (new, not_zero(bond, old))).collect();
    fields.push(("links", yaml::list_of(links)));
    Ok(fields)
}

fn wireguard_fields(wireguard: &Yaml) -> Result<Fields<'static>, Error> {
    let keys = "privateKey listenPort firewallMark";
    let mut peers = Vec::new();
    for peer in wireguard.list("peers")? {
        let mut fields = peer.as_fields()?.to_vec();
        fields.retain(|(key, value)| key != "endpoint" || is_socket_address(value));
        peers.push(peer.with(Value::Map(fields)));
    }
    let fields = keys.split(' ').map(|key| (key, not_zero(wireguard, key)));
    Ok(fields.chain([("peers", yaml::list_of(peers))]).collect())
}
