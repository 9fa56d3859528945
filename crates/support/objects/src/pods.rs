//! Validation of Pods and pod templates.

use serde_json::{Value, json};

use crate::Cause;

use super::values::{items, items_mut, put, text};
use super::{
    containers, labels, pod_annotations, pod_parts, pod_placement, pod_resize, pod_topology,
    pod_volumes,
};

pub(crate) use super::pod_defaults::{pod_defaults, spec_defaults, template_defaults};

/// The metadata that the subresources for containers leave as it was.
const METADATA: &[&str] = &["labels", "annotations", "finalizers", "ownerReferences"];

/// A new Pod is pending.
pub fn before_create(pod: &mut Value) {
    pod_placement::tolerate_short_outages(&mut pod["spec"]);
    pod_topology::select_own_labels(pod);
    pod["status"] = json!({"phase": "Pending", "qosClass": quality_of_service(&pod["spec"])});
    if items(&pod["spec"]["schedulingGates"]).next().is_some() {
        pod["status"]["conditions"] = json!([{
            "type": "PodScheduled",
            "status": "False",
            "reason": "SchedulingGated",
            "message": "Scheduling is blocked due to non-empty scheduling gates",
        }]);
    }
}

/// Who writes a status need not know the quality of service, nor the generations that were seen.
fn keep_what_is_unsaid(status: &mut Value, old: &Value) {
    let keep = |new: &mut Value, old: &Value, field: &str| {
        if new[field].is_null() {
            put(new, field, old.get(field).cloned());
        }
    };
    keep(status, old, "qosClass");
    keep(status, old, "observedGeneration");
    for condition in items_mut(status.get_mut("conditions")) {
        let same = items(&old["conditions"]).find(|old| old["type"] == condition["type"]);
        if let Some(old) = same {
            keep(condition, old, "observedGeneration");
        }
    }
}

/// What the server gave a Pod stays. The subresources change their part of the spec only; `podIP`
/// and `podIPs` say the same.
pub fn before_update(pod: &mut Value, old: &Value, subresource: Option<&str>) {
    if matches!(subresource, Some("ephemeralcontainers" | "resize")) {
        for field in METADATA {
            let was = old["metadata"].get(*field).cloned();
            put(&mut pod["metadata"], field, was);
        }
    }
    match subresource {
        None => {
            pod_placement::tolerate_short_outages(&mut pod["spec"]);
            for field in ["priority", "preemptionPolicy"] {
                if pod["spec"][field].is_null() {
                    put(&mut pod["spec"], field, old["spec"].get(field).cloned());
                }
            }
        }
        Some("ephemeralcontainers") => {
            let containers = pod["spec"].get("ephemeralContainers").cloned();
            pod["spec"] = old["spec"].clone();
            put(&mut pod["spec"], "ephemeralContainers", containers);
        }
        Some("resize") => pod_resize::take_over(pod, old),
        Some("status") => keep_what_is_unsaid(&mut pod["status"], &old["status"]),
        _ => {}
    }
    let status = &mut pod["status"];
    let ip = text(&status["podIP"]).to_owned();
    if let Value::Object(map) = status {
        map.retain(|_, value| !value.is_null());
    }
    if !ip.is_empty() {
        let first = status["podIPs"][0]["ip"].as_str() == Some(&ip);
        if !first {
            status["podIPs"] = json!([{"ip": ip}]);
        }
    } else if let Some(ip) = status.pointer("/podIPs/0/ip").cloned() {
        status["podIP"] = ip;
    }
}

/// Who is ended last when a Node has too little: those who ask for what they use.
pub(super) fn quality_of_service(spec: &Value) -> &'static str {
    let containers = || items(&spec["containers"]).chain(items(&spec["initContainers"]));
    let resources =
        |container: &Value, kind: &str, name: &str| container["resources"][kind].get(name).cloned();
    let counted = ["cpu", "memory"];
    let any = containers().any(|c| {
        counted.iter().any(|name| {
            resources(c, "limits", name).is_some() || resources(c, "requests", name).is_some()
        })
    });
    if !any {
        return "BestEffort";
    }
    let all = containers().all(|c| {
        counted.iter().all(|name| {
            let limit = resources(c, "limits", name);
            limit.is_some() && limit == resources(c, "requests", name)
        })
    });
    if all { "Guaranteed" } else { "Burstable" }
}

/// What is wrong with a Pod.
pub fn validate(pod: &Value, old: Option<&Value>) -> Vec<Cause> {
    let annotations = &pod["metadata"]["annotations"];
    let mut causes = pod_annotations::validate(annotations, &pod["spec"], "metadata.annotations");
    causes.extend(validate_spec(&pod["spec"], "spec"));
    if old.is_none() && items(&pod["spec"]["ephemeralContainers"]).next().is_some() {
        let why = "cannot be set on create";
        causes.push(Cause::forbidden("spec.ephemeralContainers", why));
    }
    let gated = items(&pod["spec"]["schedulingGates"]).next().is_some();
    if old.is_none() && gated && !text(&pod["spec"]["nodeName"]).is_empty() {
        let why = "cannot be set until all schedulingGates have been cleared";
        causes.push(Cause::forbidden("spec.nodeName", why));
    }
    causes
}

/// What is wrong with a template of Pods; `path` leads to it. Of its metadata, the problems leave
/// out `metadata` itself.
pub(crate) fn validate_template(template: &Value, path: &str) -> Vec<Cause> {
    let (metadata, spec) = (&template["metadata"], &template["spec"]);
    let mut causes = labels::labels(&metadata["labels"], &format!("{path}.labels"));
    causes.extend(labels::annotations(
        &metadata["annotations"],
        &format!("{path}.annotations"),
    ));
    causes.extend(pod_annotations::validate(
        &metadata["annotations"],
        spec,
        &format!("{path}.annotations"),
    ));
    causes.extend(validate_spec(spec, &format!("{path}.spec")));
    if items(&spec["ephemeralContainers"]).next().is_some() {
        let why = "ephemeral containers not allowed in pod template";
        let field = format!("{path}.spec.ephemeralContainers");
        causes.push(Cause::forbidden(field, why));
    }
    causes
}

fn validate_spec(spec: &Value, path: &str) -> Vec<Cause> {
    let (volumes, mut causes) = pod_volumes::validate(spec, path);
    causes.extend(containers::validate(spec, &volumes, path));
    causes.extend(pod_parts::validate_pod(spec, path));
    causes.extend(pod_placement::validate(spec, path));
    causes
}

/// Only images, deadlines and additional tolerations of a Pod may change, and what a subresource
/// is for.
pub fn validate_update(pod: &Value, old: &Value, subresource: Option<&str>) -> Vec<Cause> {
    match subresource {
        Some("ephemeralcontainers") => {
            let mut causes = ephemeral_containers_kept(pod, old);
            causes.extend(missing_targets(&pod["spec"]));
            return causes;
        }
        Some("resize") => return pod_resize::validate(pod, old),
        _ => {}
    }
    let count = |pod: &Value, list: &str| items(&pod["spec"][list]).count();
    for list in ["containers", "initContainers"] {
        if count(pod, list) != count(old, list) {
            let why = "pod updates may not add or remove containers";
            return vec![Cause::forbidden(format!("spec.{list}"), why)];
        }
    }
    let annotations = |pod: &Value| pod["metadata"]["annotations"].clone();
    let (new, was) = (annotations(pod), annotations(old));
    let mut causes = pod_annotations::validate_update(&new, &was, "metadata.annotations");
    causes.extend(missing_images(pod));
    let images = causes.len();
    causes.extend(pod_parts::validate_update(pod, old));
    causes.extend(pod_placement::validate_update(pod, old));
    if causes.len() > images || frozen(pod, old) == frozen(old, old) {
        return causes;
    }
    let why = "pod updates may not change fields other than `spec.containers[*].image`,\
               `spec.initContainers[*].image`,`spec.activeDeadlineSeconds`,`spec.tolerations` \
               (only additions to existing tolerations),`spec.terminationGracePeriodSeconds` \
               (allow it to be set to 1 if it was previously negative)";
    causes.push(Cause::forbidden("spec", why));
    causes
}

/// As images may change, they are looked at once more than the rest of the spec.
fn missing_images(pod: &Value) -> Vec<Cause> {
    let mut causes = Vec::new();
    for list in ["containers", "initContainers"] {
        for (index, container) in items(&pod["spec"][list]).enumerate() {
            if text(&container["image"]).is_empty() {
                causes.push(Cause::required(format!("spec.{list}[{index}].image"), ""));
            }
        }
    }
    causes
}

/// The part of the spec that may not change, given what it was.
fn frozen(pod: &Value, old: &Value) -> Value {
    let mut spec = pod["spec"].clone();
    for list in ["containers", "initContainers"] {
        for container in items_mut(spec.get_mut(list)) {
            container["image"] = Value::Null;
        }
    }
    if let Value::Object(map) = &mut spec {
        // An account has two names for one thing. What may change of the others is said elsewhere.
        for field in [
            "activeDeadlineSeconds",
            "tolerations",
            "schedulingGates",
            "serviceAccount",
        ] {
            map.shift_remove(field);
        }
        if pod_placement::is_held_back(&old["spec"]) {
            map.shift_remove("nodeSelector");
        }
        // What counts as one second may say so.
        let grace = "terminationGracePeriodSeconds";
        let counted = old["spec"][grace].as_i64().map(|seconds| seconds.max(1));
        if counted == Some(1) && map.get(grace).is_some_and(|seconds| seconds == 1) {
            map.insert(grace.to_owned(), old["spec"][grace].clone());
        }
        map.sort_keys();
    }
    spec
}

/// An ephemeral container looks into one that is there from the beginning.
fn missing_targets(spec: &Value) -> Vec<Cause> {
    let mut causes = Vec::new();
    for (index, container) in items(&spec["ephemeralContainers"]).enumerate() {
        let target = &container["targetContainerName"];
        let mut others = items(&spec["containers"]).chain(items(&spec["initContainers"]));
        if !text(target).is_empty() && !others.any(|other| other["name"] == *target) {
            let field = format!("spec.ephemeralContainers[{index}].targetContainerName");
            causes.push(Cause::not_found(field, target));
        }
    }
    causes
}

/// Containers for a closer look are added and stay as they are.
fn ephemeral_containers_kept(pod: &Value, old: &Value) -> Vec<Cause> {
    let field = "spec.ephemeralContainers";
    let find =
        |name: &Value| items(&pod["spec"]["ephemeralContainers"]).find(|c| c["name"] == *name);
    let mut causes = Vec::new();
    for container in items(&old["spec"]["ephemeralContainers"]) {
        let name = &container["name"];
        match find(name) {
            None => {
                let why = format!("existing ephemeral containers {name} may not be removed");
                causes.push(Cause::forbidden(field, why));
            }
            Some(now) if now != container => {
                let why = format!("existing ephemeral containers {name} may not be changed");
                causes.push(Cause::forbidden(field, why));
            }
            Some(_) => {}
        }
    }
    causes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_template_has_labels_as_a_pod_has() {
        let mut spec = json!({"containers": [{"name": "a", "image": "b"}]});
        spec_defaults(&mut spec);
        let template = |labels: Value| json!({"metadata": {"labels": labels}, "spec": spec});
        assert_eq!(validate_template(&template(json!({"a": "b"})), "t"), []);
        let causes = validate_template(&template(json!({"a": "b c"})), "t");
        let found: Vec<&str> = causes.iter().map(|cause| cause.field.as_str()).collect();
        assert_eq!(found, ["t.labels"]);
    }

    #[test]
    fn an_update_changes_images_and_little_else() {
        let pod = |image: &str, grace: i64| {
            json!({"spec": {"containers": [{"name": "a", "image": image}],
                "terminationGracePeriodSeconds": grace}})
        };
        let fields = |new: &Value, old: &Value| -> Vec<String> {
            let causes = validate_update(new, old, None).into_iter();
            causes.map(|cause| cause.field).collect()
        };
        assert!(fields(&pod("c", 5), &pod("b", 5)).is_empty());
        assert_eq!(
            fields(&pod("", 5), &pod("b", 5)),
            ["spec.containers[0].image"]
        );
        assert_eq!(fields(&pod("b", 1), &pod("b", 5)), ["spec"]);
        assert!(fields(&pod("b", 1), &pod("b", -5)).is_empty());
    }

    #[test]
    fn a_pod_that_is_held_back_has_no_node() {
        let mut pod = json!({"spec": {"containers": [{"name": "a", "image": "b"}],
            "schedulingGates": [{"name": "a"}]}});
        spec_defaults(&mut pod["spec"]);
        assert_eq!(validate(&pod, None), []);
        pod["spec"]["nodeName"] = "n".into();
        let causes = validate(&pod, None);
        let found: Vec<&str> = causes.iter().map(|cause| cause.field.as_str()).collect();
        assert_eq!(found, ["spec.nodeName"]);
    }

    #[test]
    fn a_status_keeps_what_its_writer_does_not_say() {
        let old = json!({"status": {"qosClass": "Burstable", "conditions": [
            {"type": "Ready", "status": "True", "observedGeneration": 2}]}});
        let mut pod = json!({"status": {"phase": "Running", "conditions": [
            {"type": "Ready", "status": "False"}]}});
        before_update(&mut pod, &old, Some("status"));
        assert_eq!(
            pod["status"],
            json!({"phase": "Running", "qosClass": "Burstable", "conditions": [
                {"type": "Ready", "status": "False", "observedGeneration": 2}]})
        );
    }

    #[test]
    fn a_subresource_changes_no_more_than_it_is_for() {
        let pod = |label: &str, image: &str| {
            json!({"metadata": {"labels": {"a": label}},
                "spec": {"containers": [{"name": "a", "image": image}]}})
        };
        let old = pod("old", "old");
        for subresource in ["ephemeralcontainers", "resize"] {
            let mut new = pod("new", "new");
            before_update(&mut new, &old, Some(subresource));
            assert_eq!(new["metadata"], old["metadata"], "{subresource}");
            assert_eq!(new["spec"], old["spec"], "{subresource}");
        }
    }

    #[test]
    fn who_looks_into_a_container_finds_one() {
        let pod = |target: &str| {
            let looking = json!([{"name": "b", "targetContainerName": target}]);
            json!({"spec": {"containers": [{"name": "a"}], "ephemeralContainers": looking}})
        };
        let causes = |target: &str| {
            let old = json!({"spec": {}});
            validate_update(&pod(target), &old, Some("ephemeralcontainers"))
        };
        assert_eq!(causes("a"), []);
        let lost = "spec.ephemeralContainers[0].targetContainerName";
        assert_eq!(causes("x")[0].field, lost);
    }

    #[test]
    fn quality_of_service_follows_requests_and_limits() {
        let spec = |resources: Value| json!({"containers": [{"resources": resources}]});
        let both = json!({"cpu": "1", "memory": "1Gi"});
        assert_eq!(quality_of_service(&spec(json!({}))), "BestEffort");
        assert_eq!(
            quality_of_service(&spec(json!({"limits": {"cpu": "1"}}))),
            "Burstable"
        );
        let equal = json!({"limits": both, "requests": both});
        assert_eq!(quality_of_service(&spec(equal)), "Guaranteed");
    }
}
