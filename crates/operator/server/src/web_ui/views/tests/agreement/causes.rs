//! Notices follow from typed causes, and are ranked by harm.

use std::hash::{DefaultHasher, Hash, Hasher};

use nico_api::explanation::Notice;
use nico_cluster_plan::observed::LocalVolume;
use serde_json::Value;

use super::*;

impl Case {
    fn cut_power(&mut self) -> &mut Self {
        self.world.change("w-01", |machine| {
            let status = machine.status.get_or_insert_default();
            status.discoverable = Some(false);
            condition::set(
                &mut status.conditions,
                "Reachable",
                ConditionStatus::False,
                "Unreachable",
                "no route",
                None,
                at(900),
            );
        });
        self.stop_kubelet()
    }

    fn record(&mut self, key: &str, value: &str) -> &mut Self {
        let annotations = self.world.configuration("w-01").annotations_mut();
        annotations.insert(key.to_owned(), value.to_owned());
        self.world.step();
        self
    }

    fn downgrade(&mut self) {
        self.push().world.apply_all();
        self.view().nodes[0].kubelet_version = Some("v1.31.0".to_owned());
        let staged =
            json!({"commit": "b".repeat(40), "systemPath": "new", "kubernetesVersion": "1.30.4"});
        self.world
            .configuration("cp-01")
            .status
            .get_or_insert_default()
            .staged = serde_json::from_value(staged).unwrap();
    }
}

const DOWN: &str = "w-01 is not ready: no route. Check that the host is on";

/// Situations, with a part of each notice in order.
const RANKED: [(Situation, &[&str]); 12] = [
    (|it| _ = it.push().cut_power(), &[DOWN]),
    (|it| _ = it.push().advance().cut_power(), &[DOWN]),
    (
        |it| _ = it.fail_to_activate().cut_power(),
        &[DOWN, "failed to activate"],
    ),
    (
        |it| {
            it.push()
                .fail(&ALL, ["Evaluate", "EvaluationFailed"], TYPO, "")
                .cut_power();
        },
        &[DOWN, "failed to evaluate"],
    ),
    (
        |it| {
            it.push()
                .advance()
                .cut_power()
                .settle()
                .record(labels::CHANGING_SINCE, &at(0).to_string());
        },
        &[DOWN, "w-01 went down during the update"],
    ),
    (
        |it| _ = it.push().advance().record(labels::HEALTH_CHECK, "{"),
        &["Correct or remove the annotation"],
    ),
    (
        |it| {
            it.stop_kubelet().view().nodes[3].machine_id = Some("old".to_owned());
            it.world.change("w-01", |machine| {
                let facts = machine
                    .status
                    .get_or_insert_default()
                    .hardware_facts
                    .get_or_insert_default();
                facts.insert("system".to_owned(), json!({"machineId": "new"}));
            });
        },
        &["delete the Node"],
    ),
    (Case::downgrade, &["Set `rollout.allowVersion: 1.30.4`"]),
    (
        |it| it.set_rollout(json!({"order": "WorkersFirst"})).downgrade(),
        &["cp-01 would be downgraded"],
    ),
    (
        |it| {
            it.set_rollout(json!({"allowVersion": "1.30.4"}))
                .downgrade();
        },
        &[],
    ),
    (
        |it| {
            it.push().view().recovered_at = Some(at(999));
            it.advance();
        },
        &[],
    ),
    (
        |it| {
            let check =
                json!({"phase": "Passed", "gates": {"began": at(990), "openSince": at(990)}});
            it.set_rollout(json!({"soakTime": "1h"}))
                .push()
                .advance()
                .settle()
                .record(labels::HEALTH_CHECK, &check.to_string());
        },
        &["NICO then continues by itself"],
    ),
];

fn snapshot_of(prepare: Situation) -> Snapshot {
    let mut case = Case::new();
    prepare(&mut case);
    case.snapshot()
}

fn notices(snapshot: &Snapshot) -> Vec<Notice> {
    status::report(snapshot, at(1000))
        .clusters
        .remove(0)
        .explanation
        .notices
}

#[test]
fn each_cause_has_its_advice_and_a_host_that_is_down_comes_first() {
    for (prepare, expected) in RANKED {
        let notices = notices(&snapshot_of(prepare));
        let texts = Vec::from_iter(
            notices
                .iter()
                .map(|it| format!("{}. {}", it.headline(), it.next_step)),
        );
        let agree = texts
            .iter()
            .zip(expected)
            .all(|(text, part)| text.contains(part));
        assert!(
            agree && texts.len() == expected.len(),
            "{expected:?}: {texts:#?}"
        );
    }
}

#[test]
fn a_server_that_fails_after_an_irreversible_update_gets_the_reason_and_the_backup() {
    let notice_at = |finished_at| {
        let mut case = Case::new();
        case.view().nodes[0].ready = false;
        let status = case.world.observed.cluster.status.as_mut().unwrap();
        let mark = json!({"cause": "EtcdUpgraded", "backup": "home-1"});
        status.history[0].irreversible = serde_json::from_value(mark).unwrap();
        status.history[0].finished_at = serde_json::from_value(json!(at(finished_at))).unwrap();
        let notices = notices(&case.snapshot());
        notices
            .into_iter()
            .find(|it| it.reason == "UpdateIrreversible")
    };
    let notice = notice_at(900).unwrap();
    assert_eq!(notice.machines, ["cp-01"]);
    assert!(
        notice.cause.contains("etcd") && notice.next_step.contains("home-1"),
        "{notice:?}"
    );
    assert_eq!(notice_at(100), None);
}

#[test]
fn the_notice_of_a_stopped_cluster_names_a_host_that_did_not_power_off() {
    let message = "the cluster is stopped, but w-01 did not power off";
    let mut snapshot = Case::new().snapshot();
    let mut cluster = snapshot.clusters.get("default", "home").unwrap().clone();
    let status = cluster.status.as_mut().unwrap();
    condition::set(
        &mut status.conditions,
        "Ready",
        ConditionStatus::False,
        "Stopped",
        message,
        None,
        at(900),
    );
    snapshot.clusters = Known::of([cluster]);
    let notices = notices(&snapshot);
    let notice = notices.iter().find(|it| it.reason == "Stopped").unwrap();
    assert_eq!((&*notice.what, &*notice.cause), (message, ""));
}

/// Replaces every message, also within annotations. Equal messages get different texts.
fn scramble(value: &mut Value, random: &mut DefaultHasher) {
    if let Value::Array(items) = value {
        items.iter_mut().for_each(|it| scramble(it, random));
    }
    let is_blocker = value.get("change").is_some();
    for (key, child) in value.as_object_mut().into_iter().flatten() {
        if matches!(key.as_str(), "message" | "componentProblem") || is_blocker && key == "cause" {
            key.hash(random);
            *child = json!(
                format!("{:x}; ", random.finish())
                    .repeat(1 + usize::from(random.finish().to_le_bytes()[0] % 4))
            );
        } else if let Some(mut inner @ Value::Object(_)) =
            child.as_str().and_then(|it| it.parse().ok())
        {
            scramble(&mut inner, random);
            *child = json!(inner.to_string());
        } else {
            scramble(child, random);
        }
    }
}

#[test]
fn random_messages_change_no_reason_level_machine_or_next_step() {
    let decisions = |snapshot: &Snapshot| {
        Vec::from_iter(
            notices(snapshot)
                .into_iter()
                .map(|it| (it.reason, it.level, it.machines, it.next_step)),
        )
    };
    let mut random = DefaultHasher::new();
    for prepare in NOTICES
        .map(|it| it.0)
        .into_iter()
        .chain(RANKED.map(|it| it.0))
    {
        let mut snapshot = snapshot_of(prepare);
        let before = decisions(&snapshot);
        macro_rules! scramble_all {
            ($($kind:ident),+) => {$(
                let mut objects = json!(Vec::from_iter(snapshot.$kind.iter()));
                scramble(&mut objects, &mut random);
                snapshot.$kind = Known::of(serde_json::from_value::<Vec<_>>(objects).unwrap());
            )+};
        }
        scramble_all!(clusters, machines, configurations, syncs);
        assert_eq!(decisions(&snapshot), before);
    }
}

#[test]
fn every_view_names_the_volume_that_a_removal_would_lose_and_the_command() {
    let mut case = Case::new();
    let spec = &mut case.world.observed.cluster.spec;
    spec.data_plane = Some(named(&["w-01"]));
    let volume = LocalVolume {
        claim: "shop/data-db-0".to_owned(),
        path: None,
    };
    case.view().local_volumes = Some([("w-02".to_owned(), vec![volume])].into());
    for (name, text) in case.views() {
        assert!(
            text.contains("shop/data-db-0") && text.contains("nico approve home"),
            "{name}:\n{text}"
        );
    }
}
