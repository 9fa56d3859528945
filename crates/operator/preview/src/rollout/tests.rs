use nico_api::kubernetes_cluster::RolloutOrder;
use nico_api::settings::{Risk, SettingChange};
use nico_cluster_plan::fixtures::{World as Fixture, at, name, named, reachable};
use nico_cluster_plan::observed::{Node, Source, Workload};
use serde_json::{Value, json};

use super::*;

const CONTROL_PLANE: [&str; 3] = ["cp-01", "cp-02", "cp-03"];
const WORKERS: [&str; 3] = ["w-01", "w-02", "w-03"];

/// A running cluster whose etcd leader is `cp-01`, two free machines, and a new commit.
fn cluster() -> Fixture {
    let members = [CONTROL_PLANE, WORKERS].concat();
    let all = [&members[..], &["cp-04", "w-04"]].concat();
    let mut fixture = Fixture::new(named(&CONTROL_PLANE), Some(named(&WORKERS)), &all)
        .applied()
        .with_secrets();
    let nodes = members.iter().map(|name| Node {
        name: (*name).to_owned(),
        ready: true,
        kubelet_version: Some("v1.33.1".to_owned()),
        ..Node::default()
    });
    fixture.observed.workload = reachable(nodes.collect());
    for _ in 0..3 {
        fixture.step();
        fixture.apply_all();
    }
    let member = |(id, name)| json!({"id": format!("{}", id + 1), "name": name, "machine": name, "learner": false, "healthy": true});
    let members = Vec::from_iter(CONTROL_PLANE.iter().enumerate().map(member));
    let status = fixture.observed.cluster.status.as_mut().unwrap();
    status.etcd = serde_json::from_value(json!({"members": members, "leader": "cp-01"})).unwrap();
    if let Source::Resolved { commit, .. } = &mut fixture.observed.source {
        *commit = "b".repeat(40).parse().unwrap();
    }
    fixture
}

fn set_strategy(fixture: &mut Fixture, strategy: Value) {
    fixture.observed.cluster.spec.rollout = serde_json::from_value(strategy).unwrap();
}

/// Predicts a rollout of this Kubernetes version that changes the machines whose names contain `changed`.
fn predicted(fixture: &Fixture, changed: &str, version: &str) -> Prediction {
    let expected = fixture.observed.machines.keys().map(|machine| {
        let expected = Expected {
            differences: None,
            settings: vec![],
            startup_files: vec![],
            changes: machine.as_str().contains(changed),
            from: Some("1.33.1".to_owned()),
            to: Some(version.to_owned()),
        };
        (machine.clone(), expected)
    });
    predict(&fixture.observed, &expected.collect(), at(2000))
}

fn steps(prediction: &Prediction) -> String {
    let steps = prediction.rollout.steps.iter().map(|step| {
        let machines = step.machines.join("+");
        match step.change {
            Change::Update => machines,
            other => format!("{other:?}:{machines}"),
        }
    });
    Vec::from_iter(steps).join(" ")
}

#[test]
fn the_order_the_batches_and_the_drains_are_those_of_the_planner() {
    for (strategy, changed, version, expected, drained) in [
        (
            json!(null),
            "-",
            "1.33.1",
            "w-01 w-02 w-03 cp-02 cp-03 cp-01",
            6,
        ),
        (
            json!(null),
            "-",
            "1.34.0",
            "cp-02 cp-03 cp-01 w-01 w-02 w-03",
            6,
        ),
        (
            json!({"maxUnavailableWorkers": 2}),
            "w-",
            "1.33.1",
            "w-01+w-02 w-03",
            3,
        ),
        (
            json!({"drain": {"enabled": false}}),
            "-02",
            "1.33.1",
            "w-02 cp-02",
            0,
        ),
        (json!({"minHealthyTime": "1h"}), "w-03", "1.33.1", "w-03", 1),
        (json!(null), "none", "1.33.1", "", 0),
    ] {
        let mut fixture = cluster();
        set_strategy(&mut fixture, strategy);
        for is_queried in [true, false] {
            if !is_queried {
                fixture.observed.workload = Workload::NotQueried;
            }
            let prediction = predicted(&fixture, changed, version);
            assert_eq!(steps(&prediction), expected);
            assert_eq!(prediction.drained.len(), drained, "{expected}");
            assert_eq!(prediction.rollout.blockers, [""; 0], "{expected}");
            assert_eq!(
                prediction.remarks.is_empty(),
                is_queried,
                "{:?}",
                prediction.remarks
            );
        }
    }
    let order = predicted(&cluster(), "-", "1.34.0").rollout.order.unwrap();
    assert_eq!(order.first, RolloutOrder::ControlPlaneFirst);
    assert_eq!(order.why, "Kubernetes is upgraded from 1.33.1 to 1.34.0");
}

#[test]
fn machines_leave_after_all_updates_and_joins() {
    let mut fixture = cluster();
    let spec = &mut fixture.observed.cluster.spec;
    spec.control_plane = named(&["cp-02", "cp-03", "cp-04"]);
    spec.data_plane = Some(named(&["w-01", "w-02", "w-04"]));
    let prediction = predicted(&fixture, "w-01", "1.33.1");
    assert_eq!(prediction.rollout.blockers, [""; 0]);
    // The new machines join with the proven commit, so they wait for no update.
    assert_eq!(
        steps(&prediction),
        "Join:cp-04 Join:w-04 w-01 Remove:w-03 Remove:cp-01"
    );
    let members = members(&fixture.observed, at(2000));
    let names = Vec::from_iter(members.iter().map(|it| it.name.as_str()));
    assert_eq!(names, ["cp-02", "cp-03", "cp-04", "w-01", "w-02", "w-04"]);
    for spec in members.into_iter().map(|it| it.spec.unwrap()) {
        let topology = spec.additional_files[0].inline.clone().unwrap();
        assert!(
            topology.contains("w-04") && !topology.contains("w-03"),
            "{topology}"
        );
    }
}

#[test]
fn a_new_cluster_starts_with_its_init_node() {
    let all = [CONTROL_PLANE, WORKERS].concat();
    let fixture = Fixture::new(named(&CONTROL_PLANE), Some(named(&WORKERS)), &all);
    let prediction = predicted(&fixture, "-", "1.33.1");
    assert_eq!(prediction.rollout.blockers, [""; 0]);
    assert_eq!(
        steps(&prediction),
        "Join:cp-01 Join:w-01+w-02+w-03 Join:cp-02 Join:cp-03"
    );
}

#[test]
fn a_rollout_that_would_not_finish_names_its_blocker() {
    type Preparation = fn(&mut Fixture);
    let table: [(Preparation, &str, &str, &str, usize); 5] = [
        (|_| {}, "1.35.0", "", "more than one minor version", 6),
        (
            |it| it.observed.cluster.spec.paused = true,
            "1.33.1",
            "w-01 w-02 w-03 cp-02 cp-03 cp-01",
            "nico resume home",
            0,
        ),
        (
            |it| it.change("w-02", |it| it.spec.maintenance = true),
            "1.33.1",
            "",
            "w-02 is not staged",
            6,
        ),
        (
            |it| {
                it.change("cp-03", |it| {
                    it.status.as_mut().unwrap().discoverable = Some(false);
                });
                if let Workload::Reachable(view) = &mut it.observed.workload {
                    view.nodes[2].ready = false;
                }
            },
            "1.33.1",
            "w-01 w-02 w-03",
            "cp-03 is not healthy",
            3,
        ),
        (
            |it| drop(it.observed.machines.remove(&name("w-03"))),
            "1.33.1",
            "w-01 w-02 cp-02 cp-03 cp-01",
            "w-03",
            0,
        ),
    ];
    for (prepare, version, expected, blocker, waiting) in table {
        let mut fixture = cluster();
        prepare(&mut fixture);
        let prediction = predicted(&fixture, "-", version);
        let Rollout { blockers, .. } = &prediction.rollout;
        assert_eq!(steps(&prediction), expected, "{blockers:?}");
        assert!(blockers.concat().contains(blocker), "{blockers:?}");
        assert_eq!(prediction.rollout.waiting.len(), waiting, "{blockers:?}");
    }
}

#[test]
fn controllers_without_a_node_are_updated_without_a_drain() {
    let mut fixture = cluster();
    if let Workload::Reachable(view) = &mut fixture.observed.workload {
        view.nodes.retain(|node| node.name.starts_with("w-"));
    }
    let servers = CONTROL_PLANE.map(|name| json!({"machine": name, "ready": true}));
    let status = fixture.observed.cluster.status.as_mut().unwrap();
    status.machines_without_node = CONTROL_PLANE.map(str::to_owned).into();
    status.api_servers = serde_json::from_value(json!(servers)).unwrap();
    for workload in [fixture.observed.workload.clone(), Workload::NotQueried] {
        fixture.observed.workload = workload;
        let prediction = predicted(&fixture, "-", "1.34.0");
        assert_eq!(steps(&prediction), "cp-02 cp-03 cp-01 w-01 w-02 w-03");
        assert_eq!(prediction.drained.len(), WORKERS.len());
    }
}

#[test]
fn windows_and_gates_are_mentioned_and_do_not_hide_the_steps() {
    let mut fixture = cluster();
    let maintenance = json!({"timeZone": "UTC", "windows": [{"start": "22:00", "end": "23:00"}]});
    set_strategy(
        &mut fixture,
        json!({"maintenance": maintenance, "gates": [{"name": "ceph"}], "soakTime": "1h"}),
    );
    let prediction = predicted(&fixture, "w-", "1.33.1");
    assert_eq!(steps(&prediction), "w-01 w-02 w-03");
    let remarks = prediction.remarks.join("; ");
    for part in [
        "opens on Thursday, 1970-01-01, at 22:00",
        "its gates: ceph",
        "soak time",
    ] {
        assert!(remarks.contains(part), "{remarks}");
    }
}

#[test]
fn changes_to_nodes_are_listed_and_are_no_rollout() {
    let mut fixture = cluster();
    let node =
        json!({"labels": {"disk": "ssd"}, "taints": [{"key": "gpu", "effect": "NoExecute"}]});
    fixture.change("w-02", |it| {
        it.spec.node = serde_json::from_value(node).unwrap();
    });
    let prediction = predicted(&fixture, "none", "1.33.1");
    assert_eq!(
        prediction.nodes,
        [
            "w-02 gets the label disk=ssd",
            "w-02 gets the taint gpu:NoExecute",
            "w-02 is drained before its NoExecute taint"
        ]
    );
    assert_eq!(prediction.rollout, Rollout::default());
}

#[test]
fn a_critical_setting_is_a_blocker_and_the_steps_are_those_after_its_approval() {
    let change = SettingChange {
        summary: "a changes".to_owned(),
        risk: Some(Risk::default()),
        restarts_workers: true,
    };
    let expected = Expected {
        changes: true,
        settings: vec![change],
        ..Expected::default()
    };
    let expected = CONTROL_PLANE.map(|it| (name(it), expected.clone()));
    let prediction = predict(&cluster().observed, &expected.into(), at(2000));
    assert_eq!(steps(&prediction), "cp-02 cp-03 cp-01 w-01 w-02 w-03");
    let blockers = prediction.rollout.blockers;
    assert!(
        matches!(&blockers[..], [it] if it.starts_with("a changes, which needs `nico approve home`")),
        "{blockers:?}"
    );
}
