//! Ingresses and EndpointSlices: defaults and validation.

use std::net::IpAddr;

use serde_json::Value;

use crate::Cause;

use super::values::{items, items_mut, set_default, text};
use super::{endpoints, names, references};

const PATH_TYPES: &[&str] = &["Exact", "ImplementationSpecific", "Prefix"];
const ADDRESS_TYPES: &[&str] = &["FQDN", "IPv4", "IPv6"];
const PROTOCOLS: &[&str] = &["SCTP", "TCP", "UDP"];
/// The annotation that said of which class an Ingress is before there was a field for that.
pub const INGRESS_CLASS: &str = "kubernetes.io/ingress.class";
/// What no path may have in it, in the order in which it is looked for.
const NOT_IN_PATHS: &[&str] = &["//", "/./", "/../", "%2f", "%2F"];
const NOT_AT_THE_END: &[&str] = &["/..", "/."];

/// The ports of a slice have a name, which may be empty.
pub(crate) fn slice_defaults(slice: &mut Value) {
    for port in items_mut(slice.get_mut("ports")) {
        set_default(port, "name", "".into());
        set_default(port, "protocol", "TCP".into());
    }
}

/// A slice has addresses of one type.
pub(crate) fn validate_slice(slice: &Value) -> Vec<Cause> {
    let mut causes = Vec::new();
    let of = &slice["addressType"];
    match text(of) {
        "" => causes.push(Cause::required("addressType", "")),
        known if ADDRESS_TYPES.contains(&known) => {}
        _ => causes.push(Cause::not_supported("addressType", of, ADDRESS_TYPES)),
    }
    for (index, endpoint) in items(&slice["endpoints"]).enumerate() {
        let field = format!("endpoints[{index}].addresses");
        if items(&endpoint["addresses"]).next().is_none() {
            causes.push(Cause::required(
                field.as_str(),
                "must contain at least 1 address",
            ));
        }
        for (number, address) in items(&endpoint["addresses"]).enumerate() {
            causes.extend(validate_address(text(of), address, &field, number));
        }
        let hostname = &endpoint["hostname"];
        if !hostname.is_null() {
            let field = format!("endpoints[{index}].hostname");
            let problems = names::label(text(hostname)).into_iter();
            causes.extend(problems.map(|why| Cause::invalid(&field, hostname, why)));
        }
    }
    causes.extend(validate_slice_ports(&slice["ports"]));
    causes
}

/// An address is of the type of its slice, and others can reach it.
fn validate_address(of: &str, address: &Value, path: &str, number: usize) -> Vec<Cause> {
    let field = format!("{path}[{number}]");
    if !ADDRESS_TYPES.contains(&of) {
        return Vec::new();
    }
    if of == "FQDN" {
        let name = text(address);
        let name = name.strip_suffix('.').unwrap_or(name);
        let mut problems = names::subdomain(name);
        if problems.is_empty() && !name.contains('.') {
            let why = "should be a domain with at least two segments separated by dots";
            problems.push(why.to_owned());
        }
        let why = problems.join(",");
        return match (name.is_empty(), why.is_empty()) {
            (true, _) => vec![Cause::required(field, "")],
            (_, true) => Vec::new(),
            _ => vec![Cause::invalid(field, address, why)],
        };
    }
    let Ok(ip) = text(address).parse::<IpAddr>() else {
        let why = "must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)";
        return vec![Cause::invalid(field, address, why)];
    };
    let mut causes = Vec::new();
    if (of == "IPv4" && !ip.is_ipv4()) || (of == "IPv6" && !ip.is_ipv6()) {
        let why = format!("must be an {of} address");
        causes.push(Cause::invalid(path, address, why));
    }
    let problem = endpoints::place_problem(ip);
    causes.extend(problem.map(|why| Cause::invalid(field, address, why)));
    causes
}

/// Ports are told apart by their names.
fn validate_slice_ports(ports: &Value) -> Vec<Cause> {
    let mut causes = Vec::new();
    let mut known = Vec::new();
    for (index, port) in items(ports).enumerate() {
        let at = |field: &str| format!("ports[{index}].{field}");
        let (name, protocol) = (&port["name"], &port["protocol"]);
        if !text(name).is_empty() {
            let problems = names::label(text(name)).into_iter();
            causes.extend(problems.map(|why| Cause::invalid(at("name"), name, why)));
        }
        if known.contains(&text(name)) {
            causes.push(Cause::duplicate(at("name"), name));
        }
        known.push(text(name));
        if !PROTOCOLS.contains(&text(protocol)) {
            let field = at("protocol");
            causes.push(Cause::not_supported(field, protocol, PROTOCOLS));
        }
        let application = &port["appProtocol"];
        if !application.is_null() {
            let problems = names::qualified(text(application)).into_iter();
            causes.extend(problems.map(|why| Cause::invalid(at("appProtocol"), application, why)));
        }
    }
    causes
}

/// A slice keeps its type.
pub(crate) fn validate_slice_update(slice: &Value, old: &Value) -> Option<Cause> {
    let of = &slice["addressType"];
    let is_same = *of == old["addressType"];
    (!is_same).then(|| Cause::invalid("addressType", of, "field is immutable"))
}

/// An Ingress leads somewhere. `old` is what it was before an update.
pub(crate) fn validate_ingress(ingress: &Value, old: Option<&Value>) -> Vec<Cause> {
    let spec = &ingress["spec"];
    let mut causes = Vec::new();
    let (class, named) = (
        &ingress["metadata"]["annotations"][INGRESS_CLASS],
        &spec["ingressClassName"],
    );
    if old.is_none() && class.is_string() && named.is_string() && class != named {
        let why = "must match `ingressClassName` when both are specified";
        causes.push(Cause::invalid(
            format!("annotations.{INGRESS_CLASS}"),
            class,
            why,
        ));
    }
    let backend = &spec["defaultBackend"];
    if items(&spec["rules"]).next().is_none() && backend.is_null() {
        let why = "either `defaultBackend` or `rules` must be specified";
        causes.push(Cause::invalid("spec", &spec["rules"], why));
    }
    if !backend.is_null() {
        causes.extend(validate_backend(backend, "spec.defaultBackend"));
    }
    for (index, rule) in items(&spec["rules"]).enumerate() {
        let path = format!("spec.rules[{index}]");
        causes.extend(validate_host(&rule["host"], &format!("{path}.host")));
        if rule["http"].is_null() {
            continue;
        }
        let field = format!("{path}.http.paths");
        if items(&rule["http"]["paths"]).next().is_none() {
            causes.push(Cause::required(field.clone(), ""));
        }
        for (index, path) in items(&rule["http"]["paths"]).enumerate() {
            causes.extend(validate_path(path, &format!("{field}[{index}]")));
        }
    }
    for (index, secured) in items(&spec["tls"]).enumerate() {
        let path = format!("spec.tls[{index}]");
        for (index, host) in items(&secured["hosts"]).enumerate() {
            let plain = text(host).strip_prefix("*.").unwrap_or(text(host));
            let field = format!("{path}.hosts[{index}]");
            let problems = names::subdomain(plain).into_iter();
            causes.extend(problems.map(|why| Cause::invalid(&field, host, why)));
        }
        let secret = &secured["secretName"];
        if !text(secret).is_empty() {
            let field = format!("{path}.secretName");
            let problems = names::subdomain(text(secret)).into_iter();
            causes.extend(problems.map(|why| Cause::invalid(&field, secret, why)));
        }
    }
    if !named.is_null() {
        let problems = names::subdomain(text(named)).into_iter();
        causes.extend(problems.map(|why| Cause::invalid("spec.ingressClassName", named, why)));
    }
    causes
}

fn validate_host(host: &Value, field: &str) -> Vec<Cause> {
    let name = text(host);
    if name.is_empty() {
        return Vec::new();
    }
    if name.parse::<IpAddr>().is_ok() {
        let why = "must be a DNS name, not an IP address";
        return vec![Cause::invalid(field, host, why)];
    }
    let plain = name.strip_prefix("*.").unwrap_or(name);
    let problems = names::subdomain(plain).into_iter();
    problems
        .map(|why| Cause::invalid(field, host, why))
        .collect()
}

fn validate_path(path: &Value, field: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    let (of, at) = (&path["pathType"], &path["path"]);
    let place = text(at);
    let mut refuse = |why: String| {
        causes.push(Cause::invalid(format!("{field}.path"), at, why));
    };
    match text(of) {
        "Exact" | "Prefix" => {
            if !place.starts_with('/') {
                refuse("must be an absolute path".to_owned());
            }
            if !place.is_empty() {
                for part in NOT_IN_PATHS.iter().filter(|part| place.contains(**part)) {
                    refuse(format!("must not contain '{part}'"));
                }
                for end in NOT_AT_THE_END.iter().filter(|end| place.ends_with(**end)) {
                    refuse(format!("cannot end with '{end}'"));
                }
            }
        }
        "ImplementationSpecific" => {
            if !place.is_empty() && !place.starts_with('/') {
                refuse("must be an absolute path".to_owned());
            }
        }
        _ if of.is_null() => {
            let why = "pathType must be specified";
            return vec![Cause::required(format!("{field}.pathType"), why)];
        }
        _ => causes.push(Cause::not_supported(
            format!("{field}.pathType"),
            of,
            PATH_TYPES,
        )),
    }
    causes.extend(validate_backend(
        &path["backend"],
        &format!("{field}.backend"),
    ));
    causes
}

fn validate_backend(backend: &Value, field: &str) -> Vec<Cause> {
    let (service, resource) = (&backend["service"], &backend["resource"]);
    if !resource.is_null() && !service.is_null() {
        let why = "cannot set both resource and service backends";
        return vec![Cause::invalid(field, &"".into(), why)];
    }
    if !resource.is_null() {
        return references::validate(resource, &format!("{field}.resource"));
    }
    if service.is_null() {
        let why = "resource or service backend is required";
        return vec![Cause::invalid(field, &"".into(), why)];
    }
    let mut causes = Vec::new();
    let name = &service["name"];
    if text(name).is_empty() {
        causes.push(Cause::required(format!("{field}.service.name"), ""));
    } else {
        for why in names::label(text(name)) {
            causes.push(Cause::invalid(format!("{field}.service.name"), name, why));
        }
    }
    let (port, number) = (text(&service["port"]["name"]), &service["port"]["number"]);
    match (port.is_empty(), number.as_i64().unwrap_or_default()) {
        (false, 0) => {
            for why in names::port(port) {
                let field = format!("{field}.service.port.name");
                causes.push(Cause::invalid(field, &port.into(), why));
            }
        }
        (false, _) => {
            let why = "cannot set both port name & port number";
            causes.push(Cause::invalid(field, &"".into(), why));
        }
        (true, 0) => causes.push(Cause::required(field, "port name or number is required")),
        (true, 1..=65535) => {}
        (true, _) => {
            let why = "must be between 1 and 65535, inclusive";
            let field = format!("{field}.service.port.number");
            causes.push(Cause::invalid(field, number, why));
        }
    }
    causes
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn found(causes: &[Cause]) -> Vec<&str> {
        causes.iter().map(|cause| cause.field.as_str()).collect()
    }

    #[test]
    fn an_ingress_has_hosts_paths_and_somewhere_to_go() {
        let service = json!({"service": {"name": "s", "port": {"number": 80}}});
        let ingress = |host: &str, path: Value| json!({"spec": {"rules": [{"host": host, "http": {"paths": [path]}}]}});
        let path = |of: &str, path: &str| json!({"pathType": of, "path": path, "backend": service});
        for (host, path, expected) in [
            ("a.example", path("Prefix", "/"), &[][..]),
            ("*.example", path("ImplementationSpecific", ""), &[]),
            ("10.0.0.1", path("Exact", "/a"), &["host"]),
            ("a..b", path("Exact", "/a"), &["host"]),
            ("", path("", "/"), &["http.paths[0].pathType"]),
            ("", path("Any", "/"), &["http.paths[0].pathType"]),
            ("", path("Exact", "a"), &["http.paths[0].path"]),
            (
                "",
                path("Prefix", "/a//b/.."),
                &["http.paths[0].path", "http.paths[0].path"],
            ),
            (
                "",
                json!({"pathType": "Exact", "path": "/", "backend": {"resource": {"kind": "A"}}}),
                &["http.paths[0].backend.resource.name"],
            ),
            (
                "",
                json!({"pathType": "Exact", "path": "/", "backend": {}}),
                &["http.paths[0].backend"],
            ),
        ] {
            let ingress = ingress(host, path);
            let expected: Vec<String> = expected
                .iter()
                .map(|field| format!("spec.rules[0].{field}"))
                .collect();
            assert_eq!(
                found(&validate_ingress(&ingress, None)),
                expected,
                "{ingress}"
            );
        }
        assert_eq!(
            found(&validate_ingress(&json!({"spec": {}}), None)),
            ["spec"]
        );
        let twofold = |class: &str| {
            json!({"metadata": {"annotations": {INGRESS_CLASS: class}},
                "spec": {"ingressClassName": "a",
                    "defaultBackend": {"resource": {"kind": "Bucket", "name": "b"}}}})
        };
        assert!(validate_ingress(&twofold("a"), None).is_empty());
        let other = twofold("b");
        let field = "annotations.kubernetes.io/ingress.class";
        assert_eq!(found(&validate_ingress(&other, None)), [field]);
        assert!(validate_ingress(&other, Some(&other)).is_empty());
        let unnamed = json!({"spec": {"ingressClassName": "", "defaultBackend": service}});
        let field = "spec.ingressClassName";
        assert_eq!(found(&validate_ingress(&unnamed, None)), [field]);
        let secured = json!({"spec": {
            "defaultBackend": service, "ingressClassName": "A",
            "tls": [{"hosts": ["*.a.example", "*.*"], "secretName": "B"}]}});
        assert_eq!(
            found(&validate_ingress(&secured, None)),
            [
                "spec.tls[0].hosts[1]",
                "spec.tls[0].secretName",
                "spec.ingressClassName"
            ]
        );
    }

    #[test]
    fn a_slice_keeps_its_type_of_addresses() {
        let slice = |of: &str| json!({"addressType": of, "endpoints": [{"addresses": ["a::1"]}]});
        assert!(validate_slice(&slice("IPv6")).is_empty());
        assert_eq!(found(&validate_slice(&slice("IPv5"))), ["addressType"]);
        assert!(validate_slice_update(&slice("IPv4"), &slice("IPv6")).is_some());
        let empty = json!({"addressType": "FQDN", "endpoints": [{}]});
        assert_eq!(found(&validate_slice(&empty)), ["endpoints[0].addresses"]);
        let mixed = json!({"addressType": "IPv4",
            "endpoints": [{"addresses": ["1.2.3.4", "x", "a::1", "127.0.0.1"], "hostname": "A"}],
            "ports": [{"name": "a", "protocol": "TCP"},
                {"name": "a", "protocol": "X", "appProtocol": "a b"}]});
        assert_eq!(
            found(&validate_slice(&mixed)),
            [
                "endpoints[0].addresses[1]",
                "endpoints[0].addresses",
                "endpoints[0].addresses[3]",
                "endpoints[0].hostname",
                "ports[1].name",
                "ports[1].protocol",
                "ports[1].appProtocol"
            ]
        );
        let names = json!({"addressType": "FQDN",
            "endpoints": [{"addresses": ["a.example", "a.example.", "a", ""]}]});
        assert_eq!(
            found(&validate_slice(&names)),
            ["endpoints[0].addresses[2]", "endpoints[0].addresses[3]"]
        );
    }
}
