//! Services: defaults and validation.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::Cause;

use super::addresses::{self, uses_node_ports};
use super::values::{items, items_mut, put, remove, set_default, text};
use super::{cidr, endpoints, names, service_ports, service_types};

const TYPES: &[&str] = &["ClusterIP", "ExternalName", "LoadBalancer", "NodePort"];
/// The versions of the Internet Protocol.
const FAMILIES: &[&str] = &["IPv4", "IPv6"];

/// The usual ways of a Service.
pub fn defaults(service: &mut Value) {
    set_default(service, "spec", json!({}));
    let spec = &mut service["spec"];
    set_default(spec, "type", "ClusterIP".into());
    set_default(spec, "sessionAffinity", "None".into());
    if spec["sessionAffinity"] == "None" {
        remove(spec, "sessionAffinityConfig");
    }
    let seconds = spec.pointer("/sessionAffinityConfig/clientIP/timeoutSeconds");
    if spec["sessionAffinity"] == "ClientIP" && seconds.is_none_or(Value::is_null) {
        spec["sessionAffinityConfig"] = json!({"clientIP": {"timeoutSeconds": 10800}});
    }
    if spec["type"] != "ExternalName" {
        set_default(spec, "internalTrafficPolicy", "Cluster".into());
    }
    if is_reachable(spec) {
        set_default(spec, "externalTrafficPolicy", "Cluster".into());
    }
    if spec["clusterIPs"].is_null() && !text(&spec["clusterIP"]).is_empty() {
        spec["clusterIPs"] = json!([spec["clusterIP"]]);
    }
    if spec["type"] == "LoadBalancer" {
        set_default(spec, "allocateLoadBalancerNodePorts", true.into());
    }
    for port in items_mut(spec.get_mut("ports")) {
        set_default(port, "protocol", "TCP".into());
        let number = port["port"].clone();
        if port["targetPort"] == 0 || port["targetPort"] == "" {
            remove(port, "targetPort");
        }
        set_default(port, "targetPort", number);
    }
    set_default(service, "status", json!({"loadBalancer": {}}));
    if service["spec"]["type"] == "LoadBalancer" {
        for point in items_mut(service.pointer_mut("/status/loadBalancer/ingress")) {
            if !text(&point["ip"]).is_empty() {
                set_default(point, "ipMode", "VIP".into());
            }
        }
    }
}

/// Nobody has balanced a new Service yet.
pub fn before_create(service: &mut Value) {
    service["status"] = json!({"loadBalancer": {}});
}

/// An update that leaves out what was given keeps it, as long as the type needs it. One that
/// changes the type gives up what the new type does not need, unless it changes that as well.
pub fn before_update(service: &mut Value, old: &Value) {
    let (spec, was) = (&mut service["spec"], &old["spec"]);
    if !is_external(spec) && !is_external(was) {
        for field in ["clusterIP", "clusterIPs", "ipFamilies", "ipFamilyPolicy"] {
            if spec[field].is_null() {
                put(spec, field, was.get(field).cloned());
            }
        }
    }
    if uses_node_ports(spec) && uses_node_ports(was) {
        keep_node_ports(spec, was);
    }
    if addresses::needs_health_check(spec) && addresses::needs_health_check(was) {
        let port = was["healthCheckNodePort"].clone();
        set_default(spec, "healthCheckNodePort", port);
    }
    // Old clients only know the first address.
    if spec["clusterIP"] != was["clusterIP"] && spec["clusterIPs"] == was["clusterIPs"] {
        match text(&spec["clusterIP"]) {
            "" => remove(spec, "clusterIPs"),
            address => spec["clusterIPs"] = json!([address]),
        }
    }
    drop_unneeded(spec, was);
    if spec["type"] != "LoadBalancer" {
        service["status"]["loadBalancer"] = json!({});
    }
}

fn is_external(spec: &Value) -> bool {
    spec["type"] == "ExternalName"
}

/// Ports are known by their names. What another port has taken over is not given back.
fn keep_node_ports(spec: &mut Value, was: &Value) {
    let number = |port: &Value| port["nodePort"].as_u64().filter(|number| *number != 0);
    let taken: Vec<u64> = items(&spec["ports"]).filter_map(number).collect();
    for port in items_mut(spec.get_mut("ports")) {
        let mut known = items(&was["ports"]);
        let same = known.find(|known| text(&known["name"]) == text(&port["name"]));
        if number(port).is_none()
            && let Some(number) = same.and_then(number).filter(|it| !taken.contains(it))
        {
            port["nodePort"] = number.into();
        }
    }
}

fn drop_unneeded(spec: &mut Value, was: &Value) {
    let mut unneeded = Vec::new();
    if is_external(spec) && !is_external(was) {
        unneeded.extend(["clusterIP", "clusterIPs", "ipFamilies", "ipFamilyPolicy"]);
    }
    if is_reachable(was) && !is_reachable(spec) {
        unneeded.push("externalTrafficPolicy");
    }
    if addresses::needs_health_check(was) && !addresses::needs_health_check(spec) {
        unneeded.push("healthCheckNodePort");
    }
    if was["type"] == "LoadBalancer" && spec["type"] != "LoadBalancer" {
        unneeded.extend(["allocateLoadBalancerNodePorts", "loadBalancerClass"]);
    }
    for field in unneeded {
        if spec[field] == was[field] {
            remove(spec, field);
        }
    }
    let ports = |spec: &Value| -> BTreeSet<u64> {
        let ports = items(&spec["ports"]);
        ports.filter_map(|port| port["nodePort"].as_u64()).collect()
    };
    if uses_node_ports(was) && !uses_node_ports(spec) && ports(spec) == ports(was) {
        for port in items_mut(spec.get_mut("ports")) {
            remove(port, "nodePort");
        }
    }
}

/// Whether traffic comes from outside of the cluster.
fn is_reachable(spec: &Value) -> bool {
    let by_address = || items(&spec["externalIPs"]).next().is_some();
    match text(&spec["type"]) {
        "NodePort" | "LoadBalancer" => true,
        "ClusterIP" => by_address(),
        _ => false,
    }
}

/// What is wrong with a Service.
pub fn validate(service: &Value) -> Vec<Cause> {
    let spec = &service["spec"];
    let mut causes = service_ports::validate(spec);
    validate_addresses(spec, &mut causes);
    causes.extend(validate_traffic(spec));
    for (key, value) in super::values::fields(&spec["selector"]) {
        for why in names::qualified(key) {
            causes.push(Cause::invalid("spec.selector", &key.as_str().into(), why));
        }
        for why in names::label_value(text(value)) {
            causes.push(Cause::invalid("spec.selector", value, why));
        }
    }
    let affinity = text(&spec["sessionAffinity"]);
    if !["ClientIP", "None"].contains(&affinity) {
        let known = ["ClientIP", "None"];
        causes.push(Cause::not_supported(
            "spec.sessionAffinity",
            &affinity.into(),
            &known,
        ));
    }
    if !TYPES.contains(&text(&spec["type"])) {
        causes.push(Cause::not_supported("spec.type", &spec["type"], TYPES));
    }
    causes.extend(service_types::validate(spec));
    causes
}

/// `clusterIP` is the first of `clusterIPs`.
fn validate_addresses(spec: &Value, causes: &mut Vec<Cause>) {
    if spec["type"] == "ExternalName" {
        return;
    }
    let (first, all) = (text(&spec["clusterIP"]), &spec["clusterIPs"]);
    if first.is_empty() && items(all).next().is_some() {
        let why = "must be empty when `clusterIP` is not specified";
        causes.push(Cause::invalid("spec.clusterIPs", all, why));
    } else if !first.is_empty() && all[0] != first {
        let why = "first value must match `clusterIP`";
        causes.push(Cause::invalid("spec.clusterIPs", all, why));
    }
    let mut families = BTreeSet::new();
    for (index, family) in items(&spec["ipFamilies"]).enumerate() {
        let field = format!("spec.ipFamilies[{index}]");
        if !FAMILIES.contains(&text(family)) {
            causes.push(Cause::not_supported(field.as_str(), family, FAMILIES));
        }
        if !families.insert(text(family)) {
            causes.push(Cause::duplicate(field, family));
        }
    }
    for (index, address) in items(all).enumerate() {
        if index == 0 && address == "None" {
            if items(all).count() > 1 {
                let why = "'None' must be the first and only value";
                causes.push(Cause::invalid("spec.clusterIPs", all, why));
            }
        } else if text(address).parse::<std::net::IpAddr>().is_err() {
            let why = "must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)";
            let field = format!("spec.clusterIPs[{index}]");
            causes.push(Cause::invalid(field, address, why));
        }
    }
}

/// Where traffic to a Service comes from and where it goes.
fn validate_traffic(spec: &Value) -> Vec<Cause> {
    let mut causes = Vec::new();
    for (name, known) in [
        ("externalTrafficPolicy", &["Cluster", "Local"][..]),
        ("internalTrafficPolicy", &["Cluster", "Local"]),
        (
            "trafficDistribution",
            &["PreferClose", "PreferSameNode", "PreferSameZone"],
        ),
    ] {
        let policy = &spec[name];
        if !policy.is_null() && !known.contains(&text(policy)) {
            causes.push(Cause::not_supported(format!("spec.{name}"), policy, known));
        }
    }
    let policy = &spec["externalTrafficPolicy"];
    if !policy.is_null() && !is_reachable(spec) {
        let why = "may only be set for externally-accessible services";
        causes.push(Cause::invalid("spec.externalTrafficPolicy", policy, why));
    }
    for (index, address) in items(&spec["externalIPs"]).enumerate() {
        let problem = match text(address).parse() {
            Ok(ip) => endpoints::place_problem(ip),
            Err(_) => {
                Some("must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)".to_owned())
            }
        };
        let field = format!("spec.externalIPs[{index}]");
        causes.extend(problem.map(|why| Cause::invalid(field, address, why)));
    }
    // The path of this field is not its name.
    let path = "spec.LoadBalancerSourceRanges";
    let ranges = &spec["loadBalancerSourceRanges"];
    if !ranges.is_null() && spec["type"] != "LoadBalancer" {
        let why = "may only be used when `type` is 'LoadBalancer'";
        causes.push(Cause::forbidden(path, why));
    }
    for (index, range) in items(ranges).enumerate() {
        if cidr::address(text(range).trim()).is_none() {
            causes.push(cidr::invalid(format!("{path}[{index}]"), range));
        }
    }
    causes
}

/// The address of a Service stays.
pub fn validate_update(service: &Value, old: &Value) -> Vec<Cause> {
    let (new, old) = (&service["spec"], &old["spec"]);
    let external = |spec: &Value| spec["type"] == "ExternalName";
    if external(new) || external(old) || text(&old["clusterIP"]).is_empty() {
        return Vec::new();
    }
    if new["clusterIP"] == old["clusterIP"] {
        return Vec::new();
    }
    let why = "may not change once set";
    vec![Cause::invalid(
        "spec.clusterIPs[0]",
        &new["clusterIPs"],
        why,
    )]
}

#[cfg(test)]
mod tests {
    use super::super::addresses::Taken;
    use super::*;

    fn service(spec: &Value) -> Value {
        let mut service = json!({"metadata": {"uid": "a"}, "spec": spec});
        defaults(&mut service);
        before_create(&mut service);
        addresses::assign(&mut service, None, &mut Taken::default(), 0).expect("all is free");
        service
    }

    #[test]
    fn addresses_and_node_ports_are_given_out_where_the_type_needs_them() {
        let plain = service(&json!({"ports": [{"port": 80}]}));
        assert_eq!(plain["spec"]["clusterIPs"][0], plain["spec"]["clusterIP"]);
        assert_eq!(plain["spec"]["ports"][0]["targetPort"], 80);
        assert!(plain["spec"]["ports"][0]["nodePort"].is_null());
        let node = service(&json!({"type": "NodePort", "ports": [{"port": 80}, {"port": 81}]}));
        let port = |index: usize| node["spec"]["ports"][index]["nodePort"].as_u64();
        assert!(port(0) >= Some(30000) && port(0) != port(1));
        let headless = service(&json!({"clusterIP": "None"}));
        assert_eq!(headless["spec"]["clusterIPs"], json!(["None"]));
        let external = service(&json!({"type": "ExternalName", "externalName": "example.com"}));
        assert!(external["spec"]["clusterIP"].is_null());
    }

    #[test]
    fn who_stays_with_a_pod_does_so_for_some_hours() {
        for (config, seconds) in [
            (Value::Null, 10800),
            (json!({}), 10800),
            (json!({"clientIP": {"timeoutSeconds": 5}}), 5),
        ] {
            let mut service = json!({"spec": {"sessionAffinity": "ClientIP"}});
            if !config.is_null() {
                service["spec"]["sessionAffinityConfig"] = config;
            }
            defaults(&mut service);
            let config = &service["spec"]["sessionAffinityConfig"];
            assert_eq!(config["clientIP"]["timeoutSeconds"], seconds);
        }
    }

    #[test]
    fn an_update_keeps_what_was_given_out_and_cannot_change_it() {
        let old = service(&json!({"type": "NodePort", "ports": [{"port": 80}]}));
        let mut new = json!({"spec": {"type": "NodePort", "ports": [{"port": 80}]}});
        defaults(&mut new);
        before_update(&mut new, &old);
        assert_eq!(new["spec"]["clusterIP"], old["spec"]["clusterIP"]);
        assert_eq!(new["spec"]["ports"], old["spec"]["ports"]);
        addresses::assign(&mut new, Some(&old), &mut Taken::default(), 1).unwrap();
        assert_eq!(new["spec"]["clusterIPs"], old["spec"]["clusterIPs"]);
        new["spec"]["clusterIP"] = "10.0.0.9".into();
        assert_eq!(validate_update(&new, &old)[0].field, "spec.clusterIPs[0]");
    }

    #[test]
    fn a_port_is_known_by_its_name() {
        let old = service(&json!({"type": "NodePort", "ports": [{"port": 80}]}));
        let given = &old["spec"]["ports"][0]["nodePort"];
        let mut new = json!({"spec": {"type": "NodePort", "ports": [{"port": 81}]}});
        before_update(&mut new, &old);
        assert_eq!(&new["spec"]["ports"][0]["nodePort"], given);
        let ports = json!([{"name": "a", "port": 80, "nodePort": given}, {"port": 81}]);
        let mut new = json!({"spec": {"type": "NodePort", "ports": ports}});
        before_update(&mut new, &old);
        assert!(new["spec"]["ports"][1]["nodePort"].is_null());
    }

    #[test]
    fn another_type_gives_up_what_it_does_not_need() {
        let given = json!({"type": "LoadBalancer", "loadBalancerClass": "a/b",
                           "ports": [{"port": 80}]});
        let old = service(&given);
        let mut new = old.clone();
        new["spec"]["type"] = "ClusterIP".into();
        before_update(&mut new, &old);
        for field in [
            "externalTrafficPolicy",
            "allocateLoadBalancerNodePorts",
            "loadBalancerClass",
        ] {
            assert!(new["spec"].get(field).is_none(), "{field}");
        }
        assert!(new["spec"]["ports"][0].get("nodePort").is_none());
        assert_eq!(new["spec"]["clusterIP"], old["spec"]["clusterIP"]);
        let mut new = old.clone();
        new["spec"]["type"] = "ClusterIP".into();
        new["spec"]["externalTrafficPolicy"] = "Local".into();
        before_update(&mut new, &old);
        assert_eq!(new["spec"]["externalTrafficPolicy"], "Local");
    }

    #[test]
    fn the_first_address_stands_for_all() {
        let old = service(&json!({"ports": [{"port": 80}]}));
        let mut new = old.clone();
        new["spec"]["clusterIP"] = "10.96.0.99".into();
        before_update(&mut new, &old);
        assert_eq!(new["spec"]["clusterIPs"], json!(["10.96.0.99"]));
    }

    #[test]
    fn traffic_goes_where_the_type_lets_it() {
        for (spec, field) in [
            (
                json!({"type": "NodePort", "externalTrafficPolicy": "Local"}),
                None,
            ),
            (
                json!({"type": "ClusterIP", "externalTrafficPolicy": "Local"}),
                Some("spec.externalTrafficPolicy"),
            ),
            (
                json!({"type": "ClusterIP", "internalTrafficPolicy": "Remote"}),
                Some("spec.internalTrafficPolicy"),
            ),
            (
                json!({"externalIPs": ["here"]}),
                Some("spec.externalIPs[0]"),
            ),
            (
                json!({"externalIPs": ["1.2.3.4", "127.0.0.1"]}),
                Some("spec.externalIPs[1]"),
            ),
            (
                json!({"type": "NodePort", "loadBalancerSourceRanges": ["10.0.0.0/8"]}),
                Some("spec.LoadBalancerSourceRanges"),
            ),
            (
                json!({"type": "LoadBalancer", "loadBalancerSourceRanges": ["here"]}),
                Some("spec.LoadBalancerSourceRanges[0]"),
            ),
        ] {
            let causes = validate_traffic(&spec);
            let fields: Vec<&str> = causes.iter().map(|cause| cause.field.as_str()).collect();
            assert_eq!(fields, field.into_iter().collect::<Vec<_>>(), "{spec}");
        }
    }

    #[test]
    fn the_addresses_are_addresses_and_agree() {
        let fields = |spec: Value| -> Vec<String> {
            let causes = validate(&json!({"spec": spec}));
            let addresses = causes.into_iter().map(|cause| cause.field);
            addresses
                .filter(|field| field.contains("clusterIP"))
                .collect()
        };
        assert_eq!(
            fields(json!({"clusterIPs": ["10.96.0.1"]})),
            ["spec.clusterIPs"]
        );
        let two = json!({"clusterIP": "10.96.0.1", "clusterIPs": ["10.96.0.2"]});
        assert_eq!(fields(two), ["spec.clusterIPs"]);
        let text = json!({"clusterIP": "here", "clusterIPs": ["here"]});
        assert_eq!(fields(text), ["spec.clusterIPs[0]"]);
        let none = json!({"clusterIP": "None", "clusterIPs": ["None", "10.96.0.1"]});
        assert_eq!(fields(none), ["spec.clusterIPs"]);
    }

    #[test]
    fn a_family_of_addresses_is_known_and_named_once() {
        let service = json!({"spec": {"ipFamilies": ["IPv4", "IPv4", "x"]}});
        let causes = validate(&service).into_iter().map(|cause| cause.field);
        let families: Vec<String> = causes.filter(|field| field.contains("Famil")).collect();
        assert_eq!(families, ["spec.ipFamilies[1]", "spec.ipFamilies[2]"]);
    }
}
