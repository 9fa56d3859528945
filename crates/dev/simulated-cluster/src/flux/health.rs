//! Waits for objects, by the rules of kstatus (kubernetes-sigs/cli-utils).

use std::time::Duration;

use serde_json::Value;
use tokio::time::Instant;

use super::context::Context;
use crate::api::{condition, name, namespace, text};

/// How often objects are looked at whose kinds are not watched.
const LOOK: Duration = Duration::from_millis(500);

/// As `Deployment/flux-system/helm-controller`.
pub(super) fn describe(object: &Value) -> String {
    match (text(&object["kind"]), namespace(object)) {
        (kind, "") => format!("{kind}/{}", name(object)),
        (kind, namespace) => format!("{kind}/{namespace}/{}", name(object)),
    }
}

fn status(object: &Value) -> &'static str {
    let (status, is) = (&object["status"], |kind| {
        condition(object, kind)["status"] == "True"
    });
    let count = |value: &Value| value.as_u64().unwrap_or_default();
    let observed = &status["observedGeneration"];
    let is_current = match text(&object["kind"]) {
        _ if !observed.is_null() && *observed != object["metadata"]["generation"] => false,
        _ if is("Reconciling") => false,
        _ if is("Stalled") => return "Failed",
        "Deployment" | "StatefulSet" => {
            count(&status["readyReplicas"]) == count(&object["spec"]["replicas"])
        }
        "DaemonSet" => {
            !observed.is_null()
                && count(&status["numberReady"]) == count(&status["desiredNumberScheduled"])
        }
        "CustomResourceDefinition" => is("Established"),
        _ => is("Ready") || condition(object, "Ready").is_null(),
    };
    if is_current { "Current" } else { "InProgress" }
}

/// A wait that goes on over several rounds.
pub(super) struct Wait {
    /// Those that were not yet seen to be current.
    objects: Vec<Value>,
    pub since: Instant,
    timeout: Duration,
}

impl Wait {
    pub(super) fn new(objects: Vec<Value>, timeout: Duration) -> Self {
        Self {
            objects,
            since: Instant::now(),
            timeout,
        }
    }

    /// None while it goes on.
    pub(super) async fn poll(&mut self, context: &mut Context) -> Option<Result<(), String>> {
        let mut pending = Vec::new();
        for object in std::mem::take(&mut self.objects) {
            let (version, kind) = (text(&object["apiVersion"]), text(&object["kind"]));
            let found = context
                .find(version, kind, (namespace(&object), name(&object)))
                .await;
            let status = found.ok().flatten().map_or("NotFound", |it| status(&it));
            let line = format!("{} status: '{status}'", describe(&object));
            match status {
                "Current" => continue,
                "Failed" => {
                    return Some(Err(format!(
                        "failed early due to stalled resources: [{line}]"
                    )));
                }
                _ => pending.push(line),
            }
            self.objects.push(object);
        }
        if pending.is_empty() {
            return Some(Ok(()));
        }
        context.wake_at(Instant::now() + LOOK);
        let late = self.since.elapsed() >= self.timeout;
        late.then(|| Err(format!("timeout waiting for: [{}]", pending.join(", "))))
    }
}
