//! Objects as the operator leaves them at moments in the life of a cluster.

use jiff::{SignedDuration, Timestamp};
use nico_api::labels;
use nico_clusters::report::snapshot::{Known, Snapshot};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

pub(super) const OLD: &str = "c8460c5a1f0e4b7d9c2a6e8f0b1d3c5e7a9f2b4d";
pub(super) const NEW: &str = "a31dffd07b2c4e6a8d0f1e3c5b7a9d2f4e6c8a0b";
pub(super) const FIRST: &str = "5e91b20d4c6f8a0e2b1d3f5a7c9e0b2d4f6a8c1e";

pub(super) const TYPO: &str =
    "cannot evaluate the flake output NAME: nix failed with exit status: 1:
error:
       … while evaluating the attribute 'config.system.build.toplevel'

       error: undefined variable 'pkg'
       at /nix/store/9f7mz2b0xxwk4nqg5d3y1lw9vcz4jp8s-source/modules/base.nix:14:34:
           13|   services.openssh.enable = true;
           14|   environment.systemPackages = [ pkg.htop ];
             |                                  ^";

/// Where a machine is on its way to [`NEW`].
#[derive(Clone, Copy, PartialEq)]
pub(super) enum At {
    Pending,
    Available,
    Unreachable,
    /// At a step of its first configuration, with the step's progress.
    Joining(&'static str, Option<(&'static str, i64)>),
    Failed(&'static str, &'static str),
    Staged,
    Activating,
    Verifying,
    Done,
}

pub(super) fn now() -> Timestamp {
    Timestamp::from_second(1_800_000_000).unwrap()
}

pub(super) fn ago(seconds: i64) -> Timestamp {
    now() - SignedDuration::from_secs(seconds)
}

fn condition(kind: &str, status: &str, reason: &str, message: &str, seconds: i64) -> Value {
    json!({"type": kind, "status": status, "reason": reason, "message": message, "lastTransitionTime": ago(seconds)})
}

fn is_member(at: At) -> bool {
    !matches!(at, At::Pending | At::Available | At::Unreachable)
}

fn machine(index: usize, name: &str, at: At) -> Value {
    let facts: Value = serde_json::from_str(include_str!(
        "../../../../../machines/src/facts/fixtures/nixos.json"
    ))
    .unwrap();
    let role = if name.starts_with("cp") {
        "control-plane"
    } else {
        "worker"
    };
    let labels = match at {
        At::Pending => json!({labels::ENROLMENT: labels::PENDING}),
        _ if is_member(at) => json!({labels::CLUSTER: "home", labels::ROLE: role, "rack": "2"}),
        _ => json!({"role": role}),
    };
    let condition = match at {
        At::Unreachable => condition(
            "Reachable",
            "False",
            "TimedOut",
            "cannot connect to the host within 10 s",
            300,
        ),
        _ => condition("Ready", "True", "Available", "", 9000),
    };
    json!({
        "metadata": {"namespace": "default", "name": name, "labels": labels},
        "spec": {"ipAddress": format!("10.0.{}.{}", index / 200, 11 + index % 200)},
        "status": {"hardwareFacts": facts, "conditions": [condition]},
    })
}

fn configuration(index: usize, name: &str, at: At) -> Value {
    let varied = i64::try_from(index * 7 % 11).unwrap();
    let (step, outcome, reason) = match at {
        At::Joining(step, _) => (step, None, "InProgress"),
        At::Failed(step @ "Evaluate", _) => (step, Some("Failed"), "EvaluationFailed"),
        At::Failed(step, _) => (step, Some("Failed"), "BuildFailed"),
        At::Staged => ("Copy", Some("Succeeded"), "Staged"),
        At::Activating => ("Activate", None, "InProgress"),
        _ => ("Record", Some("Succeeded"), "Applied"),
    };
    let (message, progress) = match at {
        At::Failed(_, message) => (Some(message.replace("NAME", name)), None),
        At::Joining(_, progress) => (None, progress),
        _ => (None, None),
    };
    let is_applied = reason == "Applied";
    let mut conditions = vec![condition(
        "Ready",
        if is_applied { "True" } else { "False" },
        reason,
        message.as_deref().unwrap_or("applying the configuration"),
        20,
    )];
    let ends = [
        ("Evaluated", "Evaluate", 246 - varied / 2),
        ("Built", "Build", 190 - varied),
        ("Copied", "Copy", 170 - 2 * varied),
    ];
    let finished = ends
        .into_iter()
        .take_while(|it| it.1 != step || at == At::Staged);
    conditions
        .extend(finished.map(|(kind, _, seconds)| condition(kind, "True", kind, "", seconds)));
    let healthy = json!({"phase": "Healthy", "since": ago(19), "lease": ago(19)}).to_string();
    let annotations = match at {
        At::Activating => json!({labels::CHANGING_SINCE: ago(8)}),
        At::Verifying => json!({labels::CHANGING_SINCE: ago(40), labels::HEALTH_CHECK: healthy}),
        _ => json!({}),
    };
    let applied = (!matches!(at, At::Joining(..))).then_some(if is_applied { NEW } else { OLD });
    json!({
        "metadata": {"namespace": "default", "name": format!("home-{name}"), "uid": name, "generation": 1, "labels": {labels::CLUSTER: "home"}, "annotations": annotations,
            "ownerReferences": [{"apiVersion": "nico.homystack.com/v1alpha1", "kind": "KubernetesCluster", "name": "home", "uid": "1"}]},
        "spec": {"flake": format!("#{name}"), "ref": NEW, "machineRef": {"name": name}, "hold": matches!(at, At::Staged | At::Failed(..))},
        "status": {
            "observedGeneration": 1, "appliedCommit": applied, "lastAppliedTime": applied.map(|_| ago(60)), "conditions": conditions,
            "lastAttempt": {"commit": NEW, "startedAt": ago(255), "step": step, "outcome": outcome, "message": message,
                            "progress": progress.map(|it| it.0), "percent": progress.map(|it| it.1)},
        },
    })
}

fn cluster(members: &[(&str, At)]) -> Value {
    let count = |is_counted: fn(At) -> bool| members.iter().filter(|it| is_counted(it.1)).count();
    let (done, is_new, has_failed) = (
        count(|it| it == At::Done),
        count(|it| matches!(it, At::Joining(..))) > 0,
        count(|it| matches!(it, At::Failed(..))) > 0,
    );
    let is_done = done == members.len();
    let [control_plane, workers] = [true, false].map(|is_control_plane| {
        let plane = members.iter().filter(|it| it.0.starts_with("cp") == is_control_plane);
        let ready = plane.clone().filter(|it| !matches!(it.1, At::Joining(..) | At::Activating));
        let (names, ready) = (Vec::from_iter(plane.map(|it| it.0)), Vec::from_iter(ready.map(|it| it.0)));
        (json!({"ready": ready.len(), "total": names.len(), "updated": 0, "readyMachines": ready}), names)
    });
    let entry = |commit: &str,
                 result: &str,
                 start: i64,
                 end: Option<i64>,
                 version: Option<&str>| {
        json!({"commit": commit, "result": result, "startedAt": ago(start), "finishedAt": end.map(ago), "kubernetesVersion": version})
    };
    let mut history = vec![match (is_done, has_failed) {
        (true, _) => entry(NEW, "Succeeded", 4000, Some(3500), Some("1.33.4")),
        (_, true) => entry(NEW, "Failed", 260, Some(240), None),
        _ => entry(NEW, "InProgress", 260, None, None),
    }];
    if !is_new {
        history.push(entry(
            OLD,
            "Succeeded",
            260_000,
            Some(259_600),
            Some("1.33.3"),
        ));
        history.push(entry(
            FIRST,
            "Succeeded",
            900_000,
            Some(899_300),
            Some("1.33.3"),
        ));
    }
    let running = if is_done { NEW } else { OLD };
    let etcd = control_plane
        .1
        .iter()
        .map(|name| json!({"id": "1", "name": name, "learner": false, "healthy": true}));
    json!({
        "metadata": {"namespace": "default", "name": "home", "uid": "1", "generation": 1},
        "spec": {"gitRepo": "https://token@git.example/infra/clusters.git", "ref": "main", "controlPlane": {"machines": control_plane.1}, "dataPlane": {"machines": workers.1}},
        "status": {
            "observedGeneration": 1, "phase": if has_failed { "Failed" } else if is_new { "Provisioning" } else { "Ready" },
            "controlPlane": control_plane.0, "dataPlane": workers.0, "history": history,
            "selectedControlPlaneMachines": control_plane.1, "selectedDataPlaneMachines": workers.1,
            "distribution": (!is_new).then_some("k3s"), "etcd": (!is_new).then(|| json!({"members": Vec::from_iter(etcd)})),
            "revision": (!is_new).then(|| json!({"commit": running, "shortCommit": &running[..7], "configurationHash": ""})),
            "rollout": {"targetCommit": NEW, "targetHash": "", "updated": done, "total": members.len(), "startedAt": ago(260)},
            "conditions": [
                condition("RollingOut", "False", if is_done || is_new { "Finished" } else { "Updating" }, "", 260),
                condition("Ready", if is_done { "True" } else { "False" }, "Updating", "", 260),
            ],
        },
    })
}

fn parse<K: DeserializeOwned>(object: Value) -> K {
    serde_json::from_value(object).unwrap()
}

/// Returns these machines, and the cluster `home` if one of them is a member.
pub(super) fn snapshot(machines: &[(&str, At)]) -> Snapshot {
    let members = Vec::from_iter(machines.iter().copied().filter(|it| is_member(it.1)));
    Snapshot {
        clusters: Known::of((!members.is_empty()).then(|| parse(cluster(&members)))),
        machines: Known::of(
            machines
                .iter()
                .enumerate()
                .map(|(index, it)| parse(machine(index, it.0, it.1))),
        ),
        configurations: Known::of(
            members
                .iter()
                .enumerate()
                .map(|(index, it)| parse(configuration(index, it.0, it.1))),
        ),
        ..Snapshot::default()
    }
}
