//! Defaults of Pods and pod templates.

use serde_json::{Value, json};

use super::values::{items_mut, set_default, text};
use super::{images, volume_defaults};

const CONTAINER_LISTS: &[&str] = &["containers", "initContainers", "ephemeralContainers"];

/// Defaults of a Pod.
pub(crate) fn pod_defaults(pod: &mut Value) {
    if !pod["spec"].is_object() {
        pod["spec"] = json!({});
    }
    let spec = &mut pod["spec"];
    spec_defaults(spec);
    set_default(spec, "enableServiceLinks", true.into());
    set_default(spec, "serviceAccountName", "default".into());
    // The old name of the same field.
    let account = spec["serviceAccountName"].clone();
    spec["serviceAccount"] = account;
    if spec["hostNetwork"] == true {
        for list in ["containers", "initContainers"] {
            for container in items_mut(spec.get_mut(list)) {
                for port in items_mut(container.get_mut("ports")) {
                    let number = port["containerPort"].clone();
                    set_default(port, "hostPort", number);
                }
            }
        }
    }
    for list in CONTAINER_LISTS {
        for container in items_mut(spec.get_mut(*list)) {
            requests_from_limits(container);
        }
    }
}

/// Defaults of a template that is there for itself.
pub(crate) fn template_defaults(object: &mut Value) {
    set_default(object, "template", json!({}));
    set_default(&mut object["template"], "spec", json!({}));
    spec_defaults(&mut object["template"]["spec"]);
}

/// Defaults of the `spec` of Pods and of pod templates.
pub(crate) fn spec_defaults(spec: &mut Value) {
    for list in CONTAINER_LISTS {
        for container in items_mut(spec.get_mut(*list)) {
            container_defaults(container);
        }
    }
    for volume in items_mut(spec.get_mut("volumes")) {
        volume_defaults::pod_volume(volume);
    }
    set_default(spec, "restartPolicy", "Always".into());
    set_default(spec, "terminationGracePeriodSeconds", 30.into());
    set_default(spec, "dnsPolicy", "ClusterFirst".into());
    set_default(spec, "securityContext", json!({}));
    set_default(spec, "schedulerName", "default-scheduler".into());
}

fn container_defaults(container: &mut Value) {
    set_default(container, "resources", json!({}));
    set_default(
        container,
        "terminationMessagePath",
        "/dev/termination-log".into(),
    );
    set_default(container, "terminationMessagePolicy", "File".into());
    let policy = images::pull_policy(text(&container["image"]));
    set_default(container, "imagePullPolicy", policy.into());
    for port in items_mut(container.get_mut("ports")) {
        set_default(port, "protocol", "TCP".into());
    }
    volume_defaults::referred_fields(container.get_mut("env"), "/valueFrom/fieldRef");
    for hook in ["/lifecycle/postStart/httpGet", "/lifecycle/preStop/httpGet"] {
        let request = container.pointer_mut(hook);
        if let Some(request) = request.filter(|it| it.is_object()) {
            set_default(request, "path", "/".into());
            set_default(request, "scheme", "HTTP".into());
        }
    }
    for probe in ["livenessProbe", "readinessProbe", "startupProbe"] {
        if container[probe].is_object() {
            let probe = &mut container[probe];
            for (field, value) in [
                ("timeoutSeconds", 1),
                ("periodSeconds", 10),
                ("successThreshold", 1),
                ("failureThreshold", 3),
            ] {
                set_default(probe, field, value.into());
            }
            if probe["httpGet"].is_object() {
                set_default(&mut probe["httpGet"], "path", "/".into());
                set_default(&mut probe["httpGet"], "scheme", "HTTP".into());
            }
            if probe["grpc"].is_object() {
                set_default(&mut probe["grpc"], "service", "".into());
            }
        } else if let Value::Object(map) = container {
            map.shift_remove(probe);
        }
    }
}

fn requests_from_limits(container: &mut Value) {
    let Some(Value::Object(limits)) = container["resources"].get("limits").cloned() else {
        return;
    };
    set_default(&mut container["resources"], "requests", json!({}));
    for (resource, amount) in limits {
        set_default(&mut container["resources"]["requests"], &resource, amount);
    }
}
