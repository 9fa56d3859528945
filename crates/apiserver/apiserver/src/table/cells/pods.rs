//! Cells of Pods.

use jiff::Timestamp;
use serde_json::{Value, json};

use crate::table::age::age;

use super::{NONE, items, or, text};

/// A cell of a Pod.
pub(super) fn cell(heading: &str, pod: &Value, now: Timestamp) -> Value {
    let status = &pod["status"];
    match heading {
        "Ready" => {
            let containers = Containers::of(pod);
            format!("{}/{}", containers.ready, containers.total).into()
        }
        "Status" => Containers::of(pod).state.into(),
        "Restarts" => {
            let Restarts { count, last } = Containers::of(pod).restarts;
            match last {
                "" => count.to_string().into(),
                _ if count == 0 => "0".into(),
                last => format!("{count} ({} ago)", age(last, now)).into(),
            }
        }
        "IP" => or(
            &status["podIPs"][0]["ip"],
            text(&or(&status["podIP"], NONE)),
        ),
        "Node" => or(&pod["spec"]["nodeName"], NONE),
        "Nominated Node" => or(&status["nominatedNodeName"], NONE),
        "Readiness Gates" => readiness_gates(pod).into(),
        _ => Value::Null,
    }
}

/// What the row of a Pod says beside its cells: Pods that are done can be left out.
pub(crate) fn conditions(pod: &Value) -> Option<Value> {
    let (reason, message) = match text(&pod["status"]["phase"]) {
        "Succeeded" => ("Succeeded", "The pod has completed successfully."),
        "Failed" => ("Failed", "The pod failed."),
        _ => return None,
    };
    Some(json!([
        {"type": "Completed", "status": "True", "reason": reason, "message": message}
    ]))
}

fn readiness_gates(pod: &Value) -> String {
    let open = |gate: &&Value| has_condition(pod, text(&gate["conditionType"]));
    let gates = || items(&pod["spec"]["readinessGates"]);
    match gates().count() {
        0 => NONE.to_owned(),
        count => format!("{}/{count}", gates().filter(open).count()),
    }
}

fn has_condition(pod: &Value, kind: &str) -> bool {
    let mut conditions = items(&pod["status"]["conditions"]);
    conditions.any(|condition| condition["type"] == kind && condition["status"] == "True")
}

/// How often containers began again, and when one did last.
#[derive(Clone, Copy, Default)]
struct Restarts<'a> {
    count: i64,
    last: &'a str,
}

impl<'a> Restarts<'a> {
    fn add(&mut self, container: &'a Value) {
        self.count += container["restartCount"].as_i64().unwrap_or_default();
        let ended = text(&container["lastState"]["terminated"]["finishedAt"]);
        self.last = self.last.max(ended);
    }
}

/// What the containers of a Pod say together.
struct Containers<'a> {
    ready: usize,
    total: usize,
    restarts: Restarts<'a>,
    state: String,
}

impl<'a> Containers<'a> {
    fn of(pod: &'a Value) -> Self {
        let (spec, status) = (&pod["spec"], &pod["status"]);
        let sidecars = items(&spec["initContainers"]).filter(|it| it["restartPolicy"] == "Always");
        let mut containers = Self {
            ready: 0,
            total: items(&spec["containers"]).count() + sidecars.count(),
            restarts: Restarts::default(),
            state: text(&or(&status["reason"], text(&status["phase"]))).to_owned(),
        };
        let gated = |condition: &Value| {
            condition["type"] == "PodScheduled" && condition["reason"] == "SchedulingGated"
        };
        if items(&status["conditions"]).any(gated) {
            containers.state = "SchedulingGated".to_owned();
        }
        if !containers.begin(pod) || has_condition(pod, "Initialized") {
            containers.run(pod);
        }
        if !pod["metadata"]["deletionTimestamp"].is_null() {
            if status["reason"] == "NodeLost" {
                containers.state = "Unknown".to_owned();
            } else if !matches!(text(&status["phase"]), "Succeeded" | "Failed") {
                containers.state = "Terminating".to_owned();
            }
        }
        containers
    }

    /// Looks at the containers that come first; returns whether one of them is not done. What is
    /// counted afterwards are the restarts of those that go on, or of all if it is not yet time.
    fn begin(&mut self, pod: &'a Value) -> bool {
        let spec = &pod["spec"];
        let mut of_sidecars = Restarts::default();
        for (index, container) in items(&pod["status"]["initContainerStatuses"]).enumerate() {
            let goes_on = items(&spec["initContainers"])
                .any(|it| it["name"] == container["name"] && it["restartPolicy"] == "Always");
            self.restarts.add(container);
            if goes_on {
                of_sidecars.add(container);
            }
            let ended = &container["state"]["terminated"];
            if ended.is_object() && ended["exitCode"].as_i64().unwrap_or_default() == 0 {
                continue;
            }
            if goes_on && container["started"] == true {
                self.ready += usize::from(container["ready"] == true);
                continue;
            }
            let waits_for = text(&container["state"]["waiting"]["reason"]);
            self.state = if ended.is_object() {
                format!("Init:{}", end(ended))
            } else if !waits_for.is_empty() && waits_for != "PodInitializing" {
                format!("Init:{waits_for}")
            } else {
                format!("Init:{index}/{}", items(&spec["initContainers"]).count())
            };
            if has_condition(pod, "Initialized") {
                self.restarts = of_sidecars;
            }
            return true;
        }
        self.restarts = of_sidecars;
        false
    }

    /// Looks at the containers that do the work; the first one that has something to say is heard.
    fn run(&mut self, pod: &'a Value) {
        let mut running = false;
        let statuses = pod["status"]["containerStatuses"].as_array();
        for container in statuses.into_iter().flatten().rev() {
            self.restarts.add(container);
            let state = &container["state"];
            let waits_for = text(&state["waiting"]["reason"]);
            if !waits_for.is_empty() {
                waits_for.clone_into(&mut self.state);
            } else if state["terminated"].is_object() {
                self.state = end(&state["terminated"]);
            } else if container["ready"] == true && state["running"].is_object() {
                running = true;
                self.ready += 1;
            }
        }
        if running && self.state == "Completed" {
            let ready = has_condition(pod, "Ready");
            self.state = if ready { "Running" } else { "NotReady" }.to_owned();
        }
    }
}

/// How a container ended.
fn end(terminated: &Value) -> String {
    let number = |field: &str| terminated[field].as_i64().unwrap_or_default();
    match (text(&terminated["reason"]), number("signal")) {
        ("", 0) => format!("ExitCode:{}", number("exitCode")),
        ("", signal) => format!("Signal:{signal}"),
        (reason, _) => reason.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cells(pod: &Value) -> [Value; 3] {
        let now = "2024-01-10T00:10:00Z".parse().unwrap();
        ["Ready", "Status", "Restarts"].map(|heading| cell(heading, pod, now))
    }

    fn pod(containers: &Value, first: &Value) -> Value {
        let named = |count: usize| -> Vec<Value> {
            (0..count)
                .map(|index| json!({"name": index.to_string()}))
                .collect()
        };
        let count = |list: &Value| list.as_array().map_or(0, Vec::len);
        json!({
            "spec": {"containers": named(count(containers)), "initContainers": named(count(first))},
            "status": {"phase": "Running", "containerStatuses": containers,
                       "initContainerStatuses": first},
        })
    }

    #[test]
    fn the_state_of_a_pod_is_that_of_its_containers() {
        let running = json!({"ready": true, "state": {"running": {}}});
        let done = json!({"state": {"terminated": {"reason": "Completed"}}});
        let failed = json!({"restartCount": 2, "state": {"terminated": {"exitCode": 3}},
            "lastState": {"terminated": {"finishedAt": "2024-01-10T00:05:00Z"}}});
        let waiting = json!({"state": {"waiting": {"reason": "ImagePullBackOff"}}});
        let initial = json!({"state": {"waiting": {"reason": "PodInitializing"}}});
        for (containers, first, expected) in [
            (
                json!([running, running]),
                json!([]),
                ["2/2", "Running", "0"],
            ),
            (
                json!([running, waiting]),
                json!([]),
                ["1/2", "ImagePullBackOff", "0"],
            ),
            (json!([running, done]), json!([]), ["1/2", "NotReady", "0"]),
            (
                json!([failed]),
                json!([]),
                ["0/1", "ExitCode:3", "2 (5m ago)"],
            ),
            (
                json!([initial]),
                json!([done, initial]),
                ["0/1", "Init:1/2", "0"],
            ),
            (
                json!([initial]),
                json!([failed]),
                ["0/1", "Init:ExitCode:3", "2 (5m ago)"],
            ),
            (
                json!([initial]),
                json!([waiting]),
                ["0/1", "Init:ImagePullBackOff", "0"],
            ),
        ] {
            assert_eq!(cells(&pod(&containers, &first)), expected);
        }
    }

    #[test]
    fn sidecars_count_as_containers() {
        let running = json!([{"name": "0", "ready": true, "state": {"running": {}}}]);
        let sidecar = json!([{"name": "0", "ready": true, "started": true, "restartCount": 1,
                              "state": {"running": {}}}]);
        let mut pod = pod(&running, &sidecar);
        pod["spec"]["initContainers"][0]["restartPolicy"] = "Always".into();
        assert_eq!(cells(&pod), ["2/2", "Running", "1"]);
    }

    #[test]
    fn pods_that_go_away_or_are_held_up_say_so() {
        let mut pod = pod(&json!([]), &json!([]));
        pod["status"]["conditions"] =
            json!([{"type": "PodScheduled", "status": "False", "reason": "SchedulingGated"}]);
        assert_eq!(cells(&pod)[1], "SchedulingGated");
        pod["metadata"]["deletionTimestamp"] = "2024-01-10T00:05:00Z".into();
        assert_eq!(cells(&pod)[1], "Terminating");
        pod["status"] = json!({"phase": "Succeeded"});
        assert_eq!(cells(&pod)[1], "Succeeded");
        assert_eq!(conditions(&pod).unwrap()[0]["reason"], "Succeeded");
    }
}
