//! Cells of Services, Ingresses and what belongs to them.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::objects;

use super::{NONE, items, joined, or, or_none, text};

/// How many addresses, ports or hosts a cell lists before it only counts.
const SHOWN: usize = 3;

/// A cell of a kind that has to do with the network.
pub(super) fn cell(kind: &str, heading: &str, object: &Value) -> Value {
    let spec = &object["spec"];
    match (kind, heading) {
        ("Service", "Type") => text(&spec["type"]).into(),
        ("Service", "Cluster-IP") => or(&spec["clusterIPs"][0], NONE),
        ("Service", "External-IP") => external_addresses(object).into(),
        ("Service", "Port(s)") => or_none(joined(items(&spec["ports"]).map(port), ",")),
        ("Service", "Selector") => or_none(objects::selector_text(&spec["selector"])),
        ("Endpoints", _) => endpoints(object).into(),
        ("EndpointSlice", "AddressType") => text(&object["addressType"]).into(),
        ("EndpointSlice", "Ports") => {
            let port = |port: &Value| match (&port["port"], &port["name"]) {
                (Value::Null, Value::Null) => "*".to_owned(),
                (Value::Null, name) => text(name).to_owned(),
                (number, _) => number.to_string(),
            };
            cut(&items(&object["ports"]).map(port).collect::<Vec<_>>())
                .filter(|ports| !ports.is_empty())
                .unwrap_or_else(|| "<unset>".to_owned())
                .into()
        }
        ("EndpointSlice", "Endpoints") => {
            let addresses = items(&object["endpoints"]).flat_map(|it| items(&it["addresses"]));
            let addresses: Vec<String> = addresses.map(|it| text(it).to_owned()).collect();
            cut(&addresses)
                .unwrap_or_else(|| "<unset>".to_owned())
                .into()
        }
        ("Ingress", "Class") => or(&spec["ingressClassName"], NONE),
        ("Ingress", "Hosts") => hosts(&spec["rules"]).into(),
        ("Ingress", "Address") => balanced_at(object).into(),
        ("Ingress", "Ports") => match items(&spec["tls"]).next() {
            Some(_) => "80, 443".into(),
            None => "80".into(),
        },
        ("IngressClass", "Controller") => text(&spec["controller"]).into(),
        ("IngressClass", "Parameters") => parameters(&spec["parameters"]).into(),
        ("NetworkPolicy", "Pod-Selector") => or_none(objects::selector_text(&spec["podSelector"])),
        ("ServiceCIDR", "CIDRs") => joined(items(&spec["cidrs"]).map(text), ",").into(),
        ("IPAddress", "ParentRef") => parent(&spec["parentRef"]).into(),
        _ => Value::Null,
    }
}

fn port(port: &Value) -> String {
    let (number, protocol) = (&port["port"], text(&port["protocol"]));
    match port["nodePort"].as_i64().unwrap_or_default() {
        0 => format!("{number}/{protocol}"),
        node => format!("{number}:{node}/{protocol}"),
    }
}

/// Where a Service is reached from outside.
fn external_addresses(service: &Value) -> String {
    let spec = &service["spec"];
    let mut addresses: Vec<String> = items(&spec["externalIPs"])
        .map(|address| text(address).to_owned())
        .collect();
    match text(&spec["type"]) {
        "ExternalName" => return text(&spec["externalName"]).to_owned(),
        "LoadBalancer" => {
            let balanced = balanced_at(service);
            if !balanced.is_empty() {
                addresses.insert(0, balanced);
            }
            if addresses.is_empty() {
                return "<pending>".to_owned();
            }
        }
        _ if addresses.is_empty() => return NONE.to_owned(),
        _ => {}
    }
    addresses.join(",")
}

/// The addresses or names of the load balancer.
fn balanced_at(object: &Value) -> String {
    let points = items(&object["status"]["loadBalancer"]["ingress"]);
    let places = points.map(|point| match text(&point["ip"]) {
        "" => text(&point["hostname"]),
        address => address,
    });
    let places: BTreeSet<&str> = places.filter(|place| !place.is_empty()).collect();
    joined(places, ",")
}

fn endpoints(object: &Value) -> String {
    let mut shown = Vec::new();
    for subset in items(&object["subsets"]) {
        let addresses = || items(&subset["addresses"]).map(|address| text(&address["ip"]));
        if items(&subset["ports"]).next().is_none() {
            shown.extend(addresses().map(str::to_owned));
        }
        for port in items(&subset["ports"]) {
            let port = &port["port"];
            shown.extend(addresses().map(|address| {
                if address.contains(':') {
                    format!("[{address}]:{port}")
                } else {
                    format!("{address}:{port}")
                }
            }));
        }
    }
    match items(&object["subsets"]).next() {
        Some(_) => cut(&shown).unwrap_or_default(),
        None => NONE.to_owned(),
    }
}

fn hosts(rules: &Value) -> String {
    let hosts = items(rules).map(|rule| text(&rule["host"]));
    let hosts: Vec<String> = hosts
        .filter(|host| !host.is_empty())
        .map(str::to_owned)
        .collect();
    cut(&hosts).unwrap_or_else(|| "*".to_owned())
}

fn parameters(reference: &Value) -> String {
    if reference.is_null() {
        return NONE.to_owned();
    }
    let group = match text(&reference["apiGroup"]) {
        "" => String::new(),
        group => format!(".{group}"),
    };
    let (kind, name) = (text(&reference["kind"]), text(&reference["name"]));
    format!("{kind}{group}/{name}")
}

fn parent(reference: &Value) -> String {
    if reference.is_null() {
        return NONE.to_owned();
    }
    let part = |field: &str, before: &str| match text(&reference[field]) {
        "" => String::new(),
        value => format!("{before}{value}"),
    };
    format!(
        "{}{}{}/{}",
        part("resource", ""),
        part("group", "."),
        part("namespace", "/"),
        text(&reference["name"])
    )
}

/// The first of a list, and how many more there are; none if it is empty.
fn cut(values: &[String]) -> Option<String> {
    let more = values.len().saturating_sub(SHOWN);
    let shown = values[..values.len() - more].join(",");
    match (values.len(), more) {
        (0, _) => None,
        (_, 0) => Some(shown),
        (_, more) => Some(format!("{shown} + {more} more...")),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn services_show_where_they_are_reached() {
        let balanced = json!({"loadBalancer": {"ingress": [{"hostname": "b"}, {"ip": "1.1.1.1"}]}});
        for (spec, status, expected) in [
            (json!({"type": "ClusterIP"}), json!({}), "<none>"),
            (
                json!({"type": "NodePort", "externalIPs": ["1.2.3.4", "1.2.3.5"]}),
                json!({}),
                "1.2.3.4,1.2.3.5",
            ),
            (json!({"type": "LoadBalancer"}), json!({}), "<pending>"),
            (
                json!({"type": "LoadBalancer", "externalIPs": ["1.2.3.4"]}),
                balanced,
                "1.1.1.1,b,1.2.3.4",
            ),
            (
                json!({"type": "ExternalName", "externalName": "a.b"}),
                json!({}),
                "a.b",
            ),
        ] {
            let service = json!({"spec": spec, "status": status});
            assert_eq!(cell("Service", "External-IP", &service), expected);
        }
    }

    #[test]
    fn endpoints_have_ports_and_long_lists_are_cut() {
        let addresses = json!([{"ip": "1.1.1.1"}, {"ip": "fd00::1"}]);
        let subset = |ports: Value| json!({"subsets": [{"addresses": addresses, "ports": ports}]});
        for (object, expected) in [
            (json!({}), "<none>"),
            (subset(json!([])), "1.1.1.1,fd00::1"),
            (subset(json!([{"port": 80}])), "1.1.1.1:80,[fd00::1]:80"),
            (
                subset(json!([{"port": 80}, {"port": 81}])),
                "1.1.1.1:80,[fd00::1]:80,1.1.1.1:81 + 1 more...",
            ),
        ] {
            assert_eq!(cell("Endpoints", "Endpoints", &object), expected);
        }
        let slice = json!({"ports": [{"port": 80}, {"name": "a"}, {}], "endpoints": []});
        assert_eq!(cell("EndpointSlice", "Ports", &slice), "80,a,*");
        assert_eq!(cell("EndpointSlice", "Endpoints", &slice), "<unset>");
        let any = json!({"ports": [{"name": ""}]});
        assert_eq!(cell("EndpointSlice", "Ports", &any), "<unset>");
    }

    #[test]
    fn an_ingress_without_hosts_takes_all() {
        let ingress = |rules: Value| json!({"spec": {"rules": rules, "tls": [{}]}});
        assert_eq!(cell("Ingress", "Hosts", &ingress(json!([{}]))), "*");
        let two = ingress(json!([{"host": "a"}, {}, {"host": "b"}]));
        assert_eq!(cell("Ingress", "Hosts", &two), "a,b");
        assert_eq!(cell("Ingress", "Ports", &two), "80, 443");
        let of_service = json!({"spec": {"parentRef": {
            "resource": "services", "namespace": "a", "name": "b"}}});
        assert_eq!(cell("IPAddress", "ParentRef", &of_service), "services/a/b");
    }
}
