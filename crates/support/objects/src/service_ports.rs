//! Validation of the ports of Services.

use serde_json::{Value, json};

use crate::Cause;

use super::names;
use super::values::{items, text};

const PROTOCOLS: &[&str] = &["SCTP", "TCP", "UDP"];
const RANGE: &str = "must be between 1 and 65535, inclusive";

/// Problems of all ports in the `spec` of a Service.
pub(crate) fn validate(spec: &Value) -> Vec<Cause> {
    let ports = &spec["ports"];
    let count = items(ports).count();
    let mut causes = Vec::new();
    if count == 0 && spec["clusterIP"] != "None" && spec["type"] != "ExternalName" {
        causes.push(Cause::required("spec.ports", ""));
    }
    for (index, port) in items(ports).enumerate() {
        let path = format!("spec.ports[{index}]");
        let before: Vec<&Value> = items(ports).take(index).collect();
        if text(&port["name"]).is_empty() && count > 1 {
            causes.push(Cause::required(format!("{path}.name"), ""));
        }
        causes.extend(validate_port(port, &path));
        if port["nodePort"].as_u64().is_some_and(|number| number != 0)
            && spec["type"] == "ClusterIP"
        {
            let why = "may not be used when `type` is 'ClusterIP'";
            causes.push(Cause::forbidden(format!("{path}.nodePort"), why));
        }
        causes.extend(repeated(port, &before, &path));
    }
    causes
}

fn validate_port(port: &Value, path: &str) -> Vec<Cause> {
    let invalid = |name: &str, value: &Value, problems: Vec<String>| {
        let field = format!("{path}.{name}");
        let cause = |why| Cause::invalid(field.as_str(), value, why);
        problems.into_iter().map(cause).collect::<Vec<_>>()
    };
    let named = |field: &str, rule: fn(&str) -> Vec<String>| match text(&port[field]) {
        "" => Vec::new(),
        name => invalid(field, &port[field], rule(name)),
    };
    let mut causes = named("name", names::label);
    let number = port["port"].as_i64().unwrap_or_default();
    causes.extend(invalid("port", &number.into(), out_of_range(number)));
    let protocol = text(&port["protocol"]);
    if !PROTOCOLS.contains(&protocol) {
        let field = format!("{path}.protocol");
        causes.push(Cause::not_supported(field, &protocol.into(), PROTOCOLS));
    }
    match port["targetPort"].as_i64() {
        Some(number) => {
            causes.extend(invalid("targetPort", &number.into(), out_of_range(number)));
        }
        None => causes.extend(named("targetPort", names::port)),
    }
    let application = &port["appProtocol"];
    if !application.is_null() {
        let problems = names::qualified(text(application));
        causes.extend(invalid("appProtocol", application, problems));
    }
    causes
}

fn out_of_range(number: i64) -> Vec<String> {
    let wrong = !(1..=65535).contains(&number);
    wrong.then(|| RANGE.to_owned()).into_iter().collect()
}

/// A name is there once, and so is a number with its protocol.
fn repeated(port: &Value, before: &[&Value], path: &str) -> Vec<Cause> {
    let is_there = |fields: &[&str]| {
        let is_same = |other: &&Value| fields.iter().all(|field| other[*field] == port[*field]);
        before.iter().any(is_same)
    };
    let mut causes = Vec::new();
    if !text(&port["name"]).is_empty() && is_there(&["name"]) {
        causes.push(Cause::duplicate(format!("{path}.name"), &port["name"]));
    }
    if is_there(&["protocol", "port"]) {
        let value = json!({"protocol": port["protocol"], "port": port["port"]});
        causes.push(Cause::duplicate(path, &value));
    }
    let number = &port["nodePort"];
    if number.as_u64().is_some_and(|number| number != 0) && is_there(&["protocol", "nodePort"]) {
        causes.push(Cause::duplicate(format!("{path}.nodePort"), number));
    }
    causes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ports_are_needed_named_and_unique() {
        let port =
            |name: &str, number: i64| json!({"name": name, "port": number, "protocol": "TCP"});
        let on_node = |name: &str, number: i64| {
            let mut port = port(name, number);
            port["nodePort"] = 30000.into();
            port
        };
        for (of, ports, wrong) in [
            ("ClusterIP", json!([]), "spec.ports"),
            ("ExternalName", json!([]), ""),
            ("ClusterIP", json!([port("", 80)]), ""),
            (
                "ClusterIP",
                json!([port("", 80), port("", 81)]),
                "spec.ports[0].name spec.ports[1].name",
            ),
            (
                "ClusterIP",
                json!([port("a", 80), port("b", 80)]),
                "spec.ports[1]",
            ),
            (
                "ClusterIP",
                json!([port("a", 80), port("a", 81)]),
                "spec.ports[1].name",
            ),
            (
                "NodePort",
                json!([on_node("a", 80), on_node("b", 81)]),
                "spec.ports[1].nodePort",
            ),
            (
                "ClusterIP",
                json!([on_node("", 80)]),
                "spec.ports[0].nodePort",
            ),
            ("ClusterIP", json!([port("", 70000)]), "spec.ports[0].port"),
            (
                "ClusterIP",
                json!([{"port": 80, "protocol": "TCP", "appProtocol": ""}]),
                "spec.ports[0].appProtocol spec.ports[0].appProtocol",
            ),
        ] {
            let causes = validate(&json!({"type": of, "ports": ports}));
            let found: Vec<&str> = causes.iter().map(|cause| cause.field.as_str()).collect();
            assert_eq!(found.join(" "), wrong, "{of}: {ports}");
        }
    }
}
