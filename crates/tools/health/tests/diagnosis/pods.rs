//! Pods in the states that a real kubelet and scheduler report.

use nico_health::issue::Severity;
use nico_health::report::ReportedIssue;
use serde_json::{Value, json};

use crate::fixture::{ago, issues_of};

/// A run of a container between two times, in seconds ago.
fn ended(exit_code: i32, start: i64, end: i64) -> Value {
    json!({"terminated": {
        "exitCode": exit_code, "reason": "Error", "startedAt": ago(start), "finishedAt": ago(end),
    }})
}

fn running(start: i64) -> Value {
    json!({"running": {"startedAt": ago(start)}})
}

fn pod(is_ready: bool, restarts: u32, state: &Value, last: &Value) -> Value {
    json!({
        "apiVersion": "v1", "kind": "Pod",
        "metadata": {"name": "app", "namespace": "default", "creationTimestamp": ago(90_000)},
        "status": {
            "phase": "Running",
            "conditions": [{
                "type": "Ready",
                "status": if is_ready { "True" } else { "False" },
                "lastTransitionTime": ago(20),
            }],
            "containerStatuses": [
                {"name": "main", "restartCount": restarts, "state": state, "lastState": last},
            ],
        },
    })
}

#[track_caller]
fn only_issue(object: Value) -> ReportedIssue {
    let mut issues = issues_of(vec![object]);
    assert_eq!(issues.len(), 1, "{issues:?}");
    issues.remove(0)
}

#[test]
fn a_crash_loop_is_found_in_every_phase_of_its_cycle() {
    let back_off = json!({"waiting": {"reason": "CrashLoopBackOff"}});
    for (is_ready, state, last) in [
        (false, back_off, ended(3, 21, 20)),
        (false, ended(3, 21, 20), ended(3, 321, 320)),
        (false, ended(0, 21, 20), ended(0, 321, 320)),
        (false, running(60), ended(3, 361, 360)),
        (true, running(1), ended(3, 302, 301)),
    ] {
        let issue = only_issue(pod(is_ready, 8, &state, &last));
        assert_eq!(issue.id, "pod-crash-looping", "{state}");
    }
}

#[test]
fn a_container_that_recovered_completed_or_rarely_crashes_is_no_crash_loop() {
    let mut init = pod(true, 0, &running(10), &json!({}));
    init["status"]["initContainerStatuses"] = json!([
        {"name": "init", "restartCount": 8, "state": ended(0, 21, 20), "lastState": ended(0, 321, 320)},
    ]);
    for (name, pod) in [
        ("recovered", pod(true, 8, &running(60), &ended(3, 361, 360))),
        (
            "completed",
            pod(false, 8, &ended(0, 21, 20), &ended(3, 321, 320)),
        ),
        (
            "rare",
            pod(false, 8, &ended(3, 9_000, 20), &ended(3, 20_000, 9_000)),
        ),
        (
            "rebooted",
            pod(false, 8, &running(5), &ended(255, 9_000, 100)),
        ),
        ("no back-off", pod(true, 8, &running(5), &ended(3, 8, 6))),
        ("young", pod(true, 3, &running(1), &ended(3, 22, 21))),
        ("init", init),
    ] {
        assert_eq!(issues_of(vec![pod]), [], "{name}");
    }
}

#[test]
fn a_loop_of_out_of_memory_kills_stays_critical_between_them() {
    let mut killed = ended(137, 310, 301);
    killed["terminated"]["reason"] = json!("OOMKilled");
    let issue = only_issue(pod(true, 8, &running(1), &killed));
    assert_eq!(
        (issue.id, issue.severity),
        ("pod-out-of-memory", Severity::Critical)
    );
}

#[test]
fn a_wrong_command_is_named_and_no_log_is_suggested() {
    let error = r#"exec: "/absent": no such file or directory"#;
    let failed = |end| {
        json!({"terminated": {
            "exitCode": 128, "reason": "StartError", "message": error,
            "startedAt": "1970-01-01T00:00:00Z", "finishedAt": ago(end),
        }})
    };
    for (state, last) in [
        (
            json!({"waiting": {"reason": "CrashLoopBackOff"}}),
            failed(60),
        ),
        (
            json!({"waiting": {"reason": "RunContainerError", "message": error}}),
            json!({}),
        ),
        (failed(5), failed(305)),
    ] {
        let issue = only_issue(pod(false, 7, &state, &last));
        assert!(issue.message.ends_with(error), "{issue:?}");
        assert!(issue.fix.contains("command") && !issue.fix.contains("kubectl logs"));
    }
}

#[test]
fn a_node_explains_an_unschedulable_pod_only_if_the_pod_could_have_run_on_it() {
    let taint = json!([{"key": "node-role.kubernetes.io/control-plane", "effect": "NoSchedule"}]);
    let requests = |requests| json!({"containers": [{"resources": {"requests": requests}}]});
    let tolerant = json!({"tolerations": [{"key": taint[0]["key"], "operator": "Exists"}]});
    let none = json!([{"key": "node.kubernetes.io/unreachable", "effect": "NoSchedule"}]);
    for (spec, taints, refused, is_explained) in [
        (
            requests(json!({"cpu": "3500m", "memory": "1Gi"})),
            &none,
            300,
            true,
        ),
        (requests(json!({"cpu": "64"})), &none, 300, false),
        (requests(json!({"memory": "9Gi"})), &none, 300, false),
        (json!({"nodeSelector": {"disk": "ssd"}}), &none, 300, true),
        (json!({"nodeSelector": {"disk": "hdd"}}), &none, 300, false),
        (json!({}), &taint, 300, false),
        (tolerant, &taint, 300, true),
        (json!({}), &none, 7_200, false),
    ] {
        let node = json!({
            "apiVersion": "v1", "kind": "Node",
            "metadata": {"name": "down", "labels": {"disk": "ssd"}},
            "spec": {"taints": taints},
            "status": {
                "allocatable": {"cpu": "4", "memory": "8Gi"},
                "conditions": [{"type": "Ready", "status": "Unknown", "lastTransitionTime": ago(600)}],
            },
        });
        let pod = json!({
            "apiVersion": "v1", "kind": "Pod",
            "metadata": {"name": "app", "namespace": "default"},
            "spec": spec,
            "status": {"phase": "Pending", "conditions": [{
                "type": "PodScheduled", "status": "False", "lastTransitionTime": ago(refused),
                "message": "0/2 nodes are available: 1 Insufficient cpu, 1 node(s) had untolerated taint(s).",
            }]},
        });
        let issues = issues_of(vec![node, pod]);
        let issue = issues.iter().find(|it| it.id == "pod-unschedulable");
        let has_cause = issue.map(|it| it.cause.is_some());
        assert_eq!(has_cause, Some(is_explained), "{spec} {taints} {refused}");
    }
}

#[test]
fn the_advice_for_refused_pods_fits_the_cause() {
    for (cause, advice) in [
        (
            r#"error looking up service account apps/absent: serviceaccount "absent" not found"#,
            "create the ServiceAccount in namespace apps",
        ),
        (
            "exceeded quota: cpu, requested: cpu=2",
            "ResourceQuota of namespace apps",
        ),
    ] {
        let issue = only_issue(json!({
            "apiVersion": "apps/v1", "kind": "Deployment",
            "metadata": {"name": "web", "namespace": "apps"},
            "spec": {"replicas": 1},
            "status": {"conditions": [{
                "type": "ReplicaFailure", "status": "True",
                "message": format!("pods \"web-\" is forbidden: {cause}"),
            }]},
        }));
        assert!(issue.fix.contains(advice), "{issue:?}");
    }
}
