//! Validation of containers: names, images, ports, resources.

use std::cmp::Ordering;
use std::collections::BTreeSet;

use serde_json::Value;

use crate::Cause;

use super::values::{fields, items, text};
use super::{
    container_hooks, container_mounts, container_variables, names, pod_resize, quantity,
    resource_claims, security_contexts,
};

const PULL_POLICIES: &[&str] = &["Always", "IfNotPresent", "Never"];
const TERMINATION_POLICIES: &[&str] = &["FallbackToLogsOnError", "File"];
const RESTART_POLICIES: &[&str] = &["Always", "Never", "OnFailure"];
const PROTOCOLS: &[&str] = &["SCTP", "TCP", "UDP"];
/// What a container for a closer look cannot have.
const NOT_EPHEMERAL: &[&str] = &[
    "ports",
    "livenessProbe",
    "readinessProbe",
    "startupProbe",
    "lifecycle",
    "resizePolicy",
    "restartPolicy",
    "restartPolicyRules",
];
/// The resources that a container can ask for, beside those with a domain.
const RESOURCES: &[&str] = &["cpu", "memory", "ephemeral-storage"];
/// What the containers of a pod can share, beside huge pages.
const SHARED: &[&str] = &["cpu", "memory"];
/// What is counted in whole objects.
pub(crate) const OBJECTS: &[&str] = &[
    "pods",
    "services",
    "replicationcontrollers",
    "resourcequotas",
    "secrets",
    "configmaps",
    "persistentvolumeclaims",
    "services.nodeports",
    "services.loadbalancers",
];

/// Problems of all containers of a pod; `path` leads to its spec. `volumes` are those of its volumes
/// that are good.
pub(crate) fn validate(spec: &Value, volumes: &[&Value], path: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    if items(&spec["containers"]).next().is_none() {
        causes.push(Cause::required(format!("{path}.containers"), ""));
    }
    let mut seen = BTreeSet::new();
    // A name that is taken is complained about in this order.
    for list in ["containers", "initContainers", "ephemeralContainers"] {
        let mut host_ports = BTreeSet::new();
        for (index, container) in items(&spec[list]).enumerate() {
            let path = format!("{path}.{list}[{index}]");
            causes.extend(named(container, &path, &mut seen));
            causes.extend(common(container, spec, volumes, &path));
            match list {
                "containers" => causes.extend(container_hooks::validate(container, spec, &path)),
                "initContainers" if container["restartPolicy"] == "Always" => {
                    causes.extend(container_hooks::validate(container, spec, &path));
                }
                "initContainers" => {
                    causes.extend(container_hooks::validate_initial(container, &path));
                    // They run one after the other.
                    host_ports.clear();
                }
                _ => causes.extend(not_ephemeral(container, &path)),
            }
            causes.extend(conflicts(container, &path, &mut host_ports));
        }
    }
    if spec["hostNetwork"] == true {
        causes.extend(ports_of_node(spec, path));
    }
    causes
}

/// Who only looks needs nothing of its own.
fn not_ephemeral(container: &Value, path: &str) -> Vec<Cause> {
    let set = NOT_EPHEMERAL.iter().copied();
    let mut set: Vec<String> = set
        .filter(|name| !container[name].is_null())
        .map(str::to_owned)
        .collect();
    if fields(&container["resources"]).next().is_some() {
        set.push("resources".to_owned());
    }
    for (index, mount) in items(&container["volumeMounts"]).enumerate() {
        let parts = ["subPath", "subPathExpr"].into_iter();
        let parts = parts.filter(|part| !text(&mount[*part]).is_empty());
        set.extend(parts.map(|part| format!("volumeMounts[{index}].{part}")));
    }
    let why = "cannot be set for an Ephemeral Container";
    let set = set.into_iter();
    set.map(|field| Cause::forbidden(format!("{path}.{field}"), why))
        .collect()
}

fn named<'a>(container: &'a Value, path: &str, seen: &mut BTreeSet<&'a str>) -> Vec<Cause> {
    let (field, name) = (format!("{path}.name"), text(&container["name"]));
    if name.is_empty() {
        return vec![Cause::required(field, "")];
    }
    let problems = names::label(name).into_iter();
    let mut causes: Vec<Cause> = problems
        .map(|why| Cause::invalid(field.clone(), &name.into(), why))
        .collect();
    if !seen.insert(name) {
        causes.push(Cause::duplicate(field, &name.into()));
    }
    causes
}

fn common(container: &Value, spec: &Value, volumes: &[&Value], path: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    let image = text(&container["image"]);
    if image.is_empty() {
        causes.push(Cause::required(format!("{path}.image"), ""));
    } else if image.trim() != image {
        let why = "must not have leading or trailing whitespace";
        causes.push(Cause::invalid(format!("{path}.image"), &image.into(), why));
    }
    causes.extend(ports(container, path));
    for (name, known) in [
        ("imagePullPolicy", PULL_POLICIES),
        ("terminationMessagePolicy", TERMINATION_POLICIES),
        ("restartPolicy", RESTART_POLICIES),
    ] {
        let policy = text(&container[name]);
        if !policy.is_empty() && !known.contains(&policy) {
            let field = format!("{path}.{name}");
            causes.push(Cause::not_supported(field, &policy.into(), known));
        }
    }
    causes.extend(container_variables::validate(container, path));
    causes.extend(container_mounts::validate(container, volumes, path));
    let (resources, field) = (&container["resources"], format!("{path}.resources"));
    causes.extend(amounts(resources, &field));
    causes.extend(resource_claims::validate_use(resources, spec, &field));
    causes.extend(pod_resize::validate_policies(container, spec, path));
    causes.extend(security_contexts::validate_container(container, spec, path));
    causes
}

fn ports(container: &Value, path: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    let mut seen = BTreeSet::new();
    for (index, port) in items(&container["ports"]).enumerate() {
        let field = |name: &str| format!("{path}.ports[{index}].{name}");
        let name = text(&port["name"]);
        if !name.is_empty() {
            for why in names::port(name) {
                causes.push(Cause::invalid(field("name"), &name.into(), why));
            }
            if !seen.insert(name) {
                causes.push(Cause::duplicate(field("name"), &name.into()));
            }
        }
        let why = "must be between 1 and 65535, inclusive";
        match port["containerPort"].as_i64().unwrap_or_default() {
            0 => causes.push(Cause::required(field("containerPort"), "")),
            1..=65535 => {}
            other => causes.push(Cause::invalid(field("containerPort"), &other.into(), why)),
        }
        let host = port["hostPort"].as_i64().unwrap_or_default();
        if !(0..=65535).contains(&host) {
            causes.push(Cause::invalid(field("hostPort"), &host.into(), why));
        }
        let protocol = text(&port["protocol"]);
        if !PROTOCOLS.contains(&protocol) {
            let value = protocol.into();
            causes.push(Cause::not_supported(field("protocol"), &value, PROTOCOLS));
        }
    }
    causes
}

/// In the network of the Node, a container has the port that it listens on.
fn ports_of_node(spec: &Value, path: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    for (index, container) in items(&spec["containers"]).enumerate() {
        for (port, ports) in items(&container["ports"]).enumerate() {
            let host = &ports["hostPort"];
            let given = host.as_i64().is_some_and(|number| number != 0);
            if given && *host != ports["containerPort"] {
                let field = format!("{path}.containers[{index}].ports[{port}].hostPort");
                let why = "must match `containerPort` when `hostNetwork` is true";
                causes.push(Cause::invalid(field, host, why));
            }
        }
    }
    causes
}

/// Two containers that run at once cannot have the same port of the Node.
fn conflicts(container: &Value, path: &str, taken: &mut BTreeSet<String>) -> Vec<Cause> {
    let mut causes = Vec::new();
    for (index, port) in items(&container["ports"]).enumerate() {
        let Some(number) = port["hostPort"].as_i64().filter(|number| *number != 0) else {
            continue;
        };
        let (protocol, address) = (text(&port["protocol"]), text(&port["hostIP"]));
        let port = format!("{protocol}/{address}/{number}");
        if !taken.insert(port.clone()) {
            let field = format!("{path}.ports[{index}].hostPort");
            causes.push(Cause::duplicate(field, &port.into()));
        }
    }
    causes
}

/// Problems of what a container asks for and of its limits.
pub(crate) fn amounts(resources: &Value, path: &str) -> Vec<Cause> {
    amounts_of(resources, resource_name, path)
}

/// Problems of what the containers of a pod share.
pub(crate) fn amounts_of_pod(resources: &Value, path: &str) -> Vec<Cause> {
    let shared_name = |name: &str, field: &str| {
        let is_shared = SHARED.contains(&name) || is_huge_pages(name);
        let cause = (!is_shared).then(|| Cause::not_supported(field, &name.into(), SHARED));
        cause.into_iter().collect()
    };
    amounts_of(resources, shared_name, path)
}

fn amounts_of(
    resources: &Value,
    name_problems: impl Fn(&str, &str) -> Vec<Cause>,
    path: &str,
) -> Vec<Cause> {
    let mut causes = Vec::new();
    let (limits, requests) = (&resources["limits"], &resources["requests"]);
    for (list, amounts) in [("limits", limits), ("requests", requests)] {
        for (name, amount) in fields(amounts) {
            let field = format!("{path}.{list}[{name}]");
            causes.extend(name_problems(name, &field));
            let problem = amount_problem(name, text(amount));
            causes.extend(problem.map(|why| Cause::invalid(field, amount, why)));
        }
    }
    for (name, request) in fields(requests) {
        let whole = is_extended(name) || is_huge_pages(name);
        let Some(limit) = limits.get(name) else {
            if whole {
                let why = "Limit must be set for non overcommitable resources";
                causes.push(Cause::required(format!("{path}.limits"), why));
            }
            continue;
        };
        let order = quantity::compare(text(request), text(limit));
        let wanted = match order {
            Some(Ordering::Less | Ordering::Greater) if whole => "equal to",
            Some(Ordering::Greater) => "less than or equal to",
            _ => continue,
        };
        let why = format!("must be {wanted} {name} limit of {}", text(limit));
        causes.push(Cause::invalid(format!("{path}.requests"), request, why));
    }
    let asks_for = |is_such: fn(&str) -> bool| {
        let mut asked = fields(limits).chain(fields(requests));
        asked.any(|(name, _)| is_such(name))
    };
    if asks_for(is_huge_pages) && !asks_for(|name| SHARED.contains(&name)) {
        causes.push(Cause::forbidden(path, "HugePages require cpu or memory"));
    }
    causes
}

fn is_huge_pages(resource: &str) -> bool {
    resource.starts_with("hugepages-")
}

/// Whether a resource belongs to others than Kubernetes. Nobody gets more of those than there is.
pub(crate) fn is_extended(resource: &str) -> bool {
    let domain = resource.split_once('/').map(|(domain, _)| domain);
    let is_foreign = |domain: &str| {
        let is_own = domain == "kubernetes.io" || domain.ends_with(".kubernetes.io");
        // Quotas call what is asked for by this name.
        !is_own && !domain.starts_with("requests.")
    };
    domain.is_some_and(is_foreign)
}

/// Why there cannot be so much of a resource.
pub(crate) fn amount_problem(resource: &str, amount: &str) -> Option<&'static str> {
    if quantity::compare(amount, "0").is_some_and(Ordering::is_lt) {
        Some("must be greater than or equal to 0")
    } else if (is_extended(resource) || OBJECTS.contains(&resource)) && !quantity::is_whole(amount)
    {
        Some("must be an integer")
    } else {
        None
    }
}

/// What is wrong with the name of a resource that containers ask for.
pub(crate) fn resource_name(name: &str, field: &str) -> Vec<Cause> {
    let mut problems = names::qualified(name);
    let known = RESOURCES.contains(&name) || is_huge_pages(name);
    if problems.is_empty() && !name.contains('/') && !known {
        problems.push("must be a standard resource type or fully qualified".to_owned());
        problems.push("must be a standard resource for containers".to_owned());
    }
    let problems = problems.into_iter();
    problems
        .map(|why| Cause::invalid(field, &name.into(), why))
        .collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn found(causes: &[Cause]) -> Vec<&str> {
        causes.iter().map(|cause| cause.field.as_str()).collect()
    }

    fn with_image(mut container: Value) -> Value {
        container["image"] = "i".into();
        container
    }

    #[test]
    fn nothing_may_ask_for_more_than_its_limit() {
        let container = json!({"resources": {
            "requests": {"cpu": "1500m", "memory": "1Gi"}, "limits": {"cpu": "1", "memory": "1Gi"}}});
        let causes = common(&with_image(container), &json!({}), &[], "c");
        assert_eq!(found(&causes), ["c.resources.requests"]);
    }

    #[test]
    fn huge_pages_are_not_all_that_a_container_needs() {
        for (more, wrong) in [
            (json!({}), &["c.resources"][..]),
            (json!({"cpu": "1"}), &[]),
        ] {
            let mut limits = more.clone();
            limits["hugepages-2Mi"] = "2Mi".into();
            let container = with_image(json!({"resources": {"limits": limits}}));
            let causes = common(&container, &json!({}), &[], "c");
            assert_eq!(found(&causes), wrong, "{more}");
        }
    }

    #[test]
    fn who_only_looks_needs_nothing() {
        let looking = json!({"name": "a", "image": "i", "resources": {"limits": {"cpu": "1"}}});
        let spec = json!({"containers": [{"name": "b", "image": "i"}],
            "ephemeralContainers": [looking]});
        let expected = ["s.ephemeralContainers[0].resources"];
        assert_eq!(found(&validate(&spec, &[], "s")), expected);
    }

    #[test]
    fn ports_are_in_range_and_have_short_names() {
        let container = json!({"ports": [
            {"containerPort": 80, "protocol": "TCP", "name": "far-too-long-a-name"},
            {"protocol": "TCP"}, {"containerPort": 70000, "protocol": "X"}]});
        assert_eq!(
            found(&common(&with_image(container), &json!({}), &[], "c")),
            [
                "c.ports[0].name",
                "c.ports[1].containerPort",
                "c.ports[2].containerPort",
                "c.ports[2].protocol",
            ]
        );
    }

    #[test]
    fn of_what_others_define_all_is_asked_for_or_nothing() {
        let container = with_image(json!({"resources": {
            "requests": {"example.com/gpu": "1", "example.com/fpga": "1"},
            "limits": {"example.com/gpu": "2", "tpu": "1", "example.com/half": "500m"}}}));
        assert_eq!(
            found(&common(&container, &json!({}), &[], "c")),
            [
                "c.resources.limits[tpu]",
                "c.resources.limits[tpu]",
                "c.resources.limits[example.com/half]",
                "c.resources.requests",
                "c.resources.limits",
            ]
        );
    }

    #[test]
    fn the_container_that_comes_later_has_a_name_too_much() {
        let one = json!({"name": "a", "image": "i"});
        let spec =
            json!({"initContainers": [one], "containers": [one], "ephemeralContainers": [one]});
        assert_eq!(
            found(&validate(&spec, &[], "s")),
            ["s.initContainers[0].name", "s.ephemeralContainers[0].name"]
        );
    }

    #[test]
    fn ports_of_the_node_are_taken_once_by_those_that_run_at_once() {
        let container = |name: &str| {
            json!({"name": name, "image": "i", "ports": [
            {"containerPort": 80, "hostPort": 8080, "protocol": "TCP"}]})
        };
        let spec = json!({"containers": [container("a"), container("b")],
            "initContainers": [container("c"), container("d")]});
        assert_eq!(
            found(&validate(&spec, &[], "s")),
            ["s.containers[1].ports[0].hostPort"]
        );
        let shared = json!({"hostNetwork": true, "containers": [container("a")]});
        assert_eq!(
            found(&validate(&shared, &[], "s")),
            ["s.containers[0].ports[0].hostPort"]
        );
    }
}
