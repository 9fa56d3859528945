//! Endpoints: defaults and validation.

use std::net::IpAddr;

use serde_json::Value;

use crate::Cause;

use super::names;
use super::values::{items, items_mut, set_default, text};

const PROTOCOLS: &[&str] = &["SCTP", "TCP", "UDP"];

/// Ports are of TCP.
pub(crate) fn defaults(endpoints: &mut Value) {
    for subset in items_mut(endpoints.get_mut("subsets")) {
        for port in items_mut(subset.get_mut("ports")) {
            set_default(port, "protocol", "TCP".into());
        }
    }
}

/// Every subset has addresses, and ports that can be told apart.
pub(crate) fn validate(endpoints: &Value) -> Vec<Cause> {
    let mut causes = Vec::new();
    for (index, subset) in items(&endpoints["subsets"]).enumerate() {
        let path = format!("subsets[{index}]");
        let mut is_empty = true;
        for list in ["addresses", "notReadyAddresses"] {
            for (index, address) in items(&subset[list]).enumerate() {
                is_empty = false;
                causes.extend(validate_address(
                    address,
                    &format!("{path}.{list}[{index}]"),
                ));
            }
        }
        if is_empty {
            let why = "must specify `addresses` or `notReadyAddresses`";
            causes.push(Cause::required(path.as_str(), why));
        }
        let several = items(&subset["ports"]).count() > 1;
        for (index, port) in items(&subset["ports"]).enumerate() {
            causes.extend(validate_port(
                port,
                several,
                &format!("{path}.ports[{index}]"),
            ));
        }
    }
    causes
}

fn validate_address(address: &Value, path: &str) -> Vec<Cause> {
    let field = |name: &str| format!("{path}.{name}");
    let mut causes = Vec::new();
    for why in address_problems(text(&address["ip"])) {
        causes.push(Cause::invalid(field("ip"), &address["ip"], why));
    }
    let host = text(&address["hostname"]);
    if !host.is_empty() {
        for why in names::label(host) {
            causes.push(Cause::invalid(field("hostname"), &host.into(), why));
        }
    }
    if let Some(node) = address["nodeName"].as_str() {
        for why in names::subdomain(node) {
            causes.push(Cause::invalid(field("nodeName"), &node.into(), why));
        }
    }
    causes
}

/// Problems of an address at which something is to be reached from other machines.
fn address_problems(address: &str) -> Vec<String> {
    let Ok(ip) = address.parse::<IpAddr>() else {
        return vec![
            "must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)".to_owned(),
            "must be a valid IP address".to_owned(),
        ];
    };
    place_problem(ip).into_iter().collect()
}

/// Why other machines cannot reach an address.
pub(crate) fn place_problem(ip: IpAddr) -> Option<String> {
    let why = if ip.is_unspecified() {
        format!("may not be unspecified ({ip})")
    } else if ip.is_loopback() {
        "may not be in the loopback range (127.0.0.0/8, ::1/128)".to_owned()
    } else if is_link_local(ip) {
        "may not be in the link-local range (169.254.0.0/16, fe80::/10)".to_owned()
    } else if is_link_local_multicast(ip) {
        "may not be in the link-local multicast range (224.0.0.0/24, ff02::/10)".to_owned()
    } else {
        return None;
    };
    Some(why)
}

fn is_link_local(ip: IpAddr) -> bool {
    match ip {
        IpAddr::V4(ip) => ip.is_link_local(),
        IpAddr::V6(ip) => ip.is_unicast_link_local(),
    }
}

fn is_link_local_multicast(ip: IpAddr) -> bool {
    match ip {
        IpAddr::V4(ip) => ip.octets()[..3] == [224, 0, 0],
        IpAddr::V6(ip) => ip.segments()[0] & 0xff0f == 0xff02,
    }
}

fn validate_port(port: &Value, needs_name: bool, path: &str) -> Vec<Cause> {
    let field = |name: &str| format!("{path}.{name}");
    let mut causes = Vec::new();
    let name = text(&port["name"]);
    if needs_name && name.is_empty() {
        causes.push(Cause::required(field("name"), ""));
    }
    if !name.is_empty() {
        for why in names::label(name) {
            causes.push(Cause::invalid(field("name"), &name.into(), why));
        }
    }
    let number = port["port"].as_i64().unwrap_or_default();
    if !(1..=65535).contains(&number) {
        let why = "must be between 1 and 65535, inclusive";
        causes.push(Cause::invalid(field("port"), &number.into(), why));
    }
    let protocol = &port["protocol"];
    match text(protocol) {
        "" => causes.push(Cause::required(field("protocol"), "")),
        known if PROTOCOLS.contains(&known) => {}
        _ => causes.push(Cause::not_supported(field("protocol"), protocol, PROTOCOLS)),
    }
    if let Some(of) = port["appProtocol"].as_str() {
        for why in names::qualified(of) {
            causes.push(Cause::invalid(field("appProtocol"), &of.into(), why));
        }
    }
    causes
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn problems(subset: &Value) -> Vec<String> {
        let causes = validate(&json!({"subsets": [subset]})).into_iter();
        causes
            .map(|cause| format!("{} {}", cause.field, cause.reason))
            .collect()
    }

    #[test]
    fn a_subset_has_addresses_that_can_be_reached() {
        assert_eq!(problems(&json!({})), ["subsets[0] FieldValueRequired"]);
        for (ip, bad) in [
            ("10.0.0.1", 0),
            ("fd00::1", 0),
            ("ten", 2),
            ("", 2),
            ("0.0.0.0", 1),
            ("127.0.0.1", 1),
            ("::1", 1),
            ("169.254.1.1", 1),
            ("fe80::1", 1),
            ("224.0.0.1", 1),
            ("ff02::1", 1),
        ] {
            assert_eq!(address_problems(ip).len(), bad, "{ip}");
        }
        let address = json!({"ip": "10.0.0.1", "hostname": "a.b", "nodeName": "A"});
        assert_eq!(
            problems(&json!({"notReadyAddresses": [address]})),
            [
                "subsets[0].notReadyAddresses[0].hostname FieldValueInvalid",
                "subsets[0].notReadyAddresses[0].nodeName FieldValueInvalid",
            ]
        );
    }

    #[test]
    fn several_ports_have_names() {
        let good = json!({"port": 80, "protocol": "TCP"});
        for (ports, expected) in [
            (json!([good]), &[][..]),
            (
                json!([good, {"port": 81, "protocol": "UDP", "name": "a"}]),
                &["ports[0].name FieldValueRequired"],
            ),
            (
                json!([{"port": 0, "protocol": "TCP"}]),
                &["ports[0].port FieldValueInvalid"],
            ),
            (
                json!([{"port": 1, "protocol": "IP"}]),
                &["ports[0].protocol FieldValueNotSupported"],
            ),
            (
                json!([{"port": 1, "protocol": "TCP", "name": "A", "appProtocol": "a b"}]),
                &[
                    "ports[0].name FieldValueInvalid",
                    "ports[0].appProtocol FieldValueInvalid",
                ],
            ),
        ] {
            let subset = json!({"addresses": [{"ip": "10.0.0.1"}], "ports": ports});
            let expected: Vec<String> = expected
                .iter()
                .map(|problem| format!("subsets[0].{problem}"))
                .collect();
            assert_eq!(problems(&subset), expected, "{ports}");
        }
    }
}
