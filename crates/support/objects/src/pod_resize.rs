//! In-place resizing of Pods: resize policies, and the subresource `resize`.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::Cause;

use super::pod_annotations::MIRROR;
use super::pods::quality_of_service;
use super::values::{fields, items, items_mut, put, text};

/// What can be changed.
const RESOURCES: &[&str] = &["cpu", "memory"];
const POLICIES: &[&str] = &["NotRequired", "RestartContainer"];
const AMOUNTS: &[&str] = &["limits", "requests"];
const LISTS: &[&str] = &["containers", "initContainers"];

/// Problems of what a container says about changes; `path` leads to the container.
pub(crate) fn validate_policies(container: &Value, spec: &Value, path: &str) -> Vec<Cause> {
    let path = format!("{path}.resizePolicy");
    let mut causes = Vec::new();
    let mut seen = BTreeSet::new();
    for (index, policy) in items(&container["resizePolicy"]).enumerate() {
        let (resource, restart) = (&policy["resourceName"], &policy["restartPolicy"]);
        if !seen.insert(text(resource)) {
            causes.push(Cause::duplicate(format!("{path}[{index}]"), resource));
        }
        // These problems do not say of which policy they are.
        for (value, known) in [(resource, RESOURCES), (restart, POLICIES)] {
            match text(value) {
                "" => causes.push(Cause::required(path.as_str(), "")),
                name if known.contains(&name) => {}
                _ => causes.push(Cause::not_supported(path.as_str(), value, known)),
            }
        }
        if spec["restartPolicy"] == "Never" && restart != "NotRequired" {
            let why = "must be 'NotRequired' when `restartPolicy` is 'Never'";
            causes.push(Cause::invalid(path.as_str(), restart, why));
        }
    }
    causes
}

/// Takes over what the subresource changes, and leaves the rest of the spec as it was. Lists with
/// other containers are left for [`validate`] to refuse.
pub(crate) fn take_over(pod: &mut Value, old: &Value) {
    let wanted = std::mem::replace(&mut pod["spec"], old["spec"].clone());
    for list in LISTS {
        if !names(&wanted[*list]).eq(names(&old["spec"][*list])) {
            put(&mut pod["spec"], list, wanted.get(*list).cloned());
            continue;
        }
        let resized = items(&wanted[*list]);
        for (container, wanted) in items_mut(pod["spec"].get_mut(*list)).zip(resized) {
            for field in ["resources", "resizePolicy"] {
                put(container, field, wanted.get(field).cloned());
            }
        }
    }
}

fn names(containers: &Value) -> impl Iterator<Item = &str> {
    items(containers).map(|container| text(&container["name"]))
}

/// What is wrong with a change through the subresource.
pub(crate) fn validate(pod: &Value, old: &Value) -> Vec<Cause> {
    let (spec, was) = (&pod["spec"], &old["spec"]);
    let fixed = [
        ("static", !old["metadata"]["annotations"][MIRROR].is_null()),
        ("windows", was["os"]["name"] == "windows"),
    ];
    if let Some((whose, _)) = fixed.iter().find(|(_, is_so)| *is_so) {
        // This is how a path to the whole object looks.
        return vec![Cause::forbidden(
            "[]",
            format!("{whose} pods cannot be resized"),
        )];
    }
    let mut causes = Vec::new();
    let quality = quality_of_service(spec);
    if quality != quality_of_service(was) {
        let why = "Pod QOS Class may not change as a result of resizing";
        causes.push(Cause::invalid("spec", &quality.into(), why));
    }
    if !is_supported(&old["status"]) {
        let why = "Pod running on node without support for resize";
        causes.push(Cause::forbidden("spec", why));
    }
    let lists = LISTS.iter();
    let others: Vec<Cause> = lists
        .flat_map(|list| other_containers(spec, was, list))
        .collect();
    if !others.is_empty() {
        causes.extend(others);
        return causes;
    }
    for list in LISTS {
        for (index, (new, old)) in items(&spec[*list]).zip(items(&was[*list])).enumerate() {
            causes.extend(validate_container(new, old, list, index));
        }
    }
    causes
}

/// Nodes that can do it tell what their containers have.
fn is_supported(status: &Value) -> bool {
    let mut containers = items(&status["containerStatuses"]);
    let running = containers.find(|container| container["state"]["running"].is_object());
    running.is_none_or(|container| container["resources"].is_object())
}

fn other_containers(new: &Value, old: &Value, list: &str) -> Vec<Cause> {
    let field = format!("spec.{list}");
    if names(&new[list]).count() != names(&old[list]).count() {
        let why = format!("{list} may not be added or removed on resize");
        return vec![Cause::forbidden(field, why)];
    }
    let pairs = names(&new[list]).zip(names(&old[list])).enumerate();
    let renamed = pairs.filter(|(_, (new, old))| new != old);
    let why = format!("{list} may not be renamed or reordered on resize");
    renamed
        .map(|(index, _)| Cause::forbidden(format!("{field}[{index}].name"), &why))
        .collect()
}

/// Containers that run until the end can get more or less cpu and memory, but not none.
fn validate_container(new: &Value, old: &Value, list: &str, index: usize) -> Vec<Cause> {
    let is_initial = list == "initContainers";
    if is_initial && new["restartPolicy"] != "Always" {
        let changes = new["resources"] != old["resources"] || changes_more(new, old);
        let why = "resources for non-sidecar init containers are immutable";
        let cause = changes.then(|| Cause::forbidden("spec", why));
        return cause.into_iter().collect();
    }
    let mut causes = Vec::new();
    for amounts in ["requests", "limits"] {
        let (new, old) = (&new["resources"][amounts], &old["resources"][amounts]);
        if fields(old).any(|(name, _)| new.get(name).is_none()) {
            let field = format!("spec.{list}[{index}].resources.{amounts}");
            let why = format!("resource {amounts} cannot be removed");
            causes.push(Cause::forbidden(field, why));
        }
    }
    if changes_more(new, old) {
        let whose = if is_initial {
            " for sidecar containers"
        } else {
            ""
        };
        let why = format!("only cpu and memory resources{whose} are mutable");
        causes.push(Cause::forbidden("spec", why));
    }
    causes
}

/// Whether anything but cpu and memory changes.
fn changes_more(new: &Value, old: &Value) -> bool {
    fn others(container: &Value) -> BTreeSet<(&str, &str, &str)> {
        let mut others = BTreeSet::new();
        for list in AMOUNTS {
            let amounts = fields(&container["resources"][*list]);
            let amounts = amounts.map(|(name, amount)| (*list, name.as_str(), text(amount)));
            others.extend(amounts.filter(|(_, name, _)| !RESOURCES.contains(name)));
        }
        others
    }
    new["resizePolicy"] != old["resizePolicy"] || others(new) != others(old)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn found(causes: &[Cause]) -> Vec<&str> {
        causes.iter().map(|cause| cause.field.as_str()).collect()
    }

    fn pod(containers: &Value) -> Value {
        json!({"spec": {"containers": containers}})
    }

    #[test]
    fn only_cpu_and_memory_change_and_stay() {
        let container = |requests: Value, policy: Value| json!([{"name": "a", "resizePolicy": policy, "resources": {"requests": requests}}]);
        let requests = |cpu: &str, storage: &str| json!({"cpu": cpu, "ephemeral-storage": storage});
        let old = pod(&container(requests("1", "1Gi"), Value::Null));
        let policy = json!([{"resourceName": "cpu"}]);
        for (requests, policy, wrong) in [
            (requests("2", "1Gi"), Value::Null, &[][..]),
            (requests("2", "2Gi"), Value::Null, &["spec"]),
            (requests("2", "1Gi"), policy, &["spec"]),
            (
                json!({"ephemeral-storage": "1Gi"}),
                Value::Null,
                &["spec", "spec.containers[0].resources.requests"],
            ),
        ] {
            let mut new = pod(&container(requests, policy));
            take_over(&mut new, &old);
            assert_eq!(found(&validate(&new, &old)), wrong, "{new}");
        }
    }

    #[test]
    fn the_containers_stay_the_same() {
        let old = pod(&json!([{"name": "a", "image": "i"}]));
        for (containers, wrong) in [
            (json!([{"name": "a", "image": "other"}]), &[][..]),
            (json!([{"name": "b"}]), &["spec.containers[0].name"]),
            (json!([{"name": "a"}, {"name": "b"}]), &["spec.containers"]),
            (
                json!([{"name": "a", "resources": {"requests": {"cpu": "1"}}}]),
                &["spec"],
            ),
        ] {
            let mut new = pod(&containers);
            take_over(&mut new, &old);
            assert_eq!(found(&validate(&new, &old)), wrong, "{containers}");
        }
    }

    #[test]
    fn who_sets_up_a_pod_does_not_get_more_for_it() {
        let initial = |restart: &str, cpu: &str| {
            let resources = json!({"requests": {"cpu": cpu}});
            json!({"spec": {"initContainers": [
                {"name": "b", "restartPolicy": restart, "resources": resources}]}})
        };
        assert!(validate(&initial("Always", "2"), &initial("Always", "1")).is_empty());
        let causes = validate(&initial("", "2"), &initial("", "1"));
        assert_eq!(found(&causes), ["spec"]);
    }

    #[test]
    fn a_container_says_once_whether_it_starts_anew() {
        let policy = |of: &str, then: &str| json!({"resourceName": of, "restartPolicy": then});
        let again = policy("cpu", "RestartContainer");
        for (policies, restart, wrong) in [
            (json!([again]), "Always", &[][..]),
            (json!([again]), "Never", &["c.resizePolicy"]),
            (
                json!([policy("disk", "Odd")]),
                "Always",
                &["c.resizePolicy", "c.resizePolicy"],
            ),
            (json!([again, again]), "Always", &["c.resizePolicy[1]"]),
        ] {
            let container = json!({"resizePolicy": policies});
            let causes = validate_policies(&container, &json!({"restartPolicy": restart}), "c");
            assert_eq!(found(&causes), wrong, "{policies}");
        }
    }
}
