//! The API and the etcd of a KubernetesCluster, with and without work in progress.

use nico_health::issue::Severity::{self, Critical, Warning};
use serde_json::{Value, json};

use crate::fixture::{ago, issues_of};

fn condition(kind: &str, status: &str, reason: &str, seconds: i64) -> Value {
    json!({"type": kind, "status": status, "reason": reason, "lastTransitionTime": ago(seconds)})
}

fn updating() -> Value {
    condition("RollingOut", "True", "Updating", 3_600)
}

fn cluster(conditions: &[Value]) -> Value {
    json!({
        "apiVersion": "nico.homystack.com/v1alpha1", "kind": "KubernetesCluster",
        "metadata": {"name": "home", "namespace": "default", "generation": 1},
        "spec": {},
        "status": {"observedGeneration": 1, "conditions": conditions},
    })
}

/// The control plane cp-1 while NICO reboots it.
fn rebooting() -> [Value; 2] {
    let labels =
        json!({"nico.homystack.com/cluster": "home", "nico.homystack.com/role": "control-plane"});
    let metadata = json!({"name": "cp-1", "namespace": "default", "labels": labels});
    [
        json!({
            "apiVersion": "nio.homystack.com/v1alpha1", "kind": "Machine", "metadata": metadata,
            "status": {"conditions": [condition("Ready", "False", "NotReachable", 200)]},
        }),
        json!({
            "apiVersion": "nio.homystack.com/v1alpha1", "kind": "NixosConfiguration", "metadata": metadata,
            "spec": {"machineRef": {"name": "cp-1"}},
            "status": {"conditions": [condition("Ready", "False", "InProgress", 300)]},
        }),
    ]
}

/// The cluster's issue, which must not be folded into the machine that is being changed.
#[track_caller]
fn verdict(cluster: Value) -> Option<(Severity, String)> {
    let issues = issues_of(rebooting().into_iter().chain([cluster]).collect());
    let issue = issues.into_iter().find(|it| it.object.name == "home")?;
    assert_eq!(issue.cause, None);
    Some((issue.severity, issue.message))
}

#[test]
fn work_in_progress_never_hides_an_outage() {
    let unreachable = |seconds| condition("NodesHealthy", "Unknown", "ClusterUnreachable", seconds);
    let waiting = condition("RollingOut", "True", "ClusterNotHealthy", 3_600);
    let mut paused = cluster(&[unreachable(300)]);
    paused["spec"]["paused"] = json!(true);
    let mut edited = cluster(&[unreachable(300)]);
    edited["metadata"]["generation"] = json!(2);
    for (cluster, expected) in [
        (cluster(&[updating(), unreachable(300)]), Critical),
        (cluster(&[updating(), unreachable(30)]), Warning),
        (cluster(&[waiting, unreachable(300)]), Critical),
        (paused, Critical),
        (edited, Critical),
    ] {
        let (severity, message) = verdict(cluster).expect("an issue");
        assert_eq!(severity, expected, "{message}");
        assert!(message.starts_with("its API does not respond"), "{message}");
    }
}

#[test]
fn an_api_server_that_is_not_ready_is_named_and_critical_if_it_is_the_last() {
    for (is_other_ready, expected) in [(true, Warning), (false, Critical)] {
        let mut not_ready = condition("ControlPlaneReady", "False", "ApiServerNotReady", 10);
        not_ready["message"] = json!("cp-1: connection refused");
        let mut cluster = cluster(&[updating(), not_ready]);
        cluster["status"]["apiServers"] = json!([
            {"machine": "cp-1", "ready": false}, {"machine": "cp-2", "ready": is_other_ready},
        ]);
        let (severity, message) = verdict(cluster).expect("an issue");
        assert_eq!(severity, expected);
        assert!(
            message.ends_with("(ApiServerNotReady): cp-1: connection refused"),
            "{message}"
        );
    }
}

#[test]
fn a_degraded_etcd_is_a_warning_unless_the_members_own_change_explains_it() {
    let down = |machine| json!({"machine": machine, "healthy": false});
    let learner = json!({"machine": "cp-4", "learner": true, "healthy": true});
    for (etcd, seconds, is_reported) in [
        (json!({"members": [down("cp-1")]}), 60, false),
        (json!({"members": [down("cp-2")]}), 60, false),
        (json!({"members": [down("cp-1"), down("cp-3")]}), 60, true),
        (
            json!({"members": [down("cp-1")], "alarms": ["NOSPACE"]}),
            60,
            true,
        ),
        (json!({"members": [{"healthy": false}]}), 60, true),
        (json!({"members": [learner]}), 60, false),
        (json!({"members": [learner]}), 3_600, true),
        (Value::Null, 60, false),
    ] {
        let degraded = condition("EtcdHealthy", "False", "EtcdDegraded", seconds);
        let mut cluster = cluster(&[updating(), degraded]);
        cluster["status"]["etcd"] = etcd.clone();
        cluster["status"]["blockers"] = json!([
            {"machine": "cp-2", "change": "Reboot", "reason": "NodeUnhealthy"},
            {"machine": "cp-3", "change": "Update", "reason": "AnotherChangeFirst"},
        ]);
        let severity = verdict(cluster).map(|(severity, _)| severity);
        assert_eq!(severity, is_reported.then_some(Warning), "{etcd} {seconds}");
    }
    let idle = cluster(&[condition("EtcdHealthy", "False", "EtcdDegraded", 60)]);
    assert_eq!(verdict(idle).map(|(severity, _)| severity), Some(Warning));
}
