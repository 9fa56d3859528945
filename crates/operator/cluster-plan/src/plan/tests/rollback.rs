//! Tests of the history and of rollbacks.

use kube::ResourceExt;
use nico_api::kubernetes_cluster::{HistoryEntry, HistoryResult};
use nico_api::labels::{PAUSED, ROLLBACK};
use serde_json::json;

use super::{action_names, home, push};
use crate::fixtures::World;
use crate::plan::desired::rollback::propose;

/// A cluster whose nodes all run the commit `a…`.
fn established() -> World {
    let mut world = home().applied().with_secrets();
    world.step();
    world
}

fn roll_out(world: &mut World) {
    for _ in 0..20 {
        world.step();
        world.apply_all();
    }
}

fn roll_back(world: &mut World) {
    let proposal = propose(&world.observed.cluster, None).unwrap();
    let pin = serde_json::to_string(&proposal.rollback).unwrap();
    let annotations = world.observed.cluster.annotations_mut();
    annotations.insert(ROLLBACK.to_owned(), pin);
}

/// The history with one digit for each commit, such as `a<b Succeeded` for a rollback from b to a.
fn history(world: &World) -> Vec<String> {
    let describe = |entry: &HistoryEntry| {
        let from = entry.rollback_of.iter().flat_map(|it| ["<", &it[..1]]);
        let from = String::from_iter(from);
        format!("{}{from} {:?}", &entry.commit[..1], entry.result)
    };
    world.plan().status.history.iter().map(describe).collect()
}

#[test]
fn each_rollback_goes_further_back_until_a_new_commit_arrives() {
    let mut world = established();
    for digit in ["b", "c"] {
        push(&mut world, digit);
        roll_out(&mut world);
    }
    for commit in ["b", "a"] {
        roll_back(&mut world);
        roll_out(&mut world);
        assert_eq!(
            world.configuration("w-02").spec.reference,
            commit.repeat(40)
        );
    }
    assert_eq!(history(&world)[..2], ["a<b Succeeded", "b<c Succeeded"]);
    let refusal = propose(&world.observed.cluster, None).unwrap_err();
    assert!(refusal.contains("no earlier commit"), "{refusal}");

    push(&mut world, "d");
    assert_eq!(action_names(&world)[0], "end the rollback");
    assert_eq!(world.step().status.rollback, None);
    push(&mut world, "c");
    assert_eq!(history(&world)[..2], ["c InProgress", "d Superseded"]);
}

#[test]
fn a_rollback_skips_commits_that_failed_and_waits_while_the_cluster_is_paused() {
    let mut world = established();
    for digit in ["b", "c"] {
        push(&mut world, digit);
        world.step();
        world.report_not_ready("w-01", "EvaluationFailed", "no such option");
        world.step();
    }
    let annotations = world.observed.cluster.annotations_mut();
    annotations.insert(PAUSED.to_owned(), "true".to_owned());
    roll_back(&mut world);
    assert_eq!(action_names(&world), [""; 0]);
    world.step();
    let again = propose(&world.observed.cluster, None).unwrap();
    assert_eq!(again.rollback.commit, "a".repeat(40));
    assert_eq!(again.rollback.instead_of, "c".repeat(40));

    world.observed.cluster.annotations_mut().remove(PAUSED);
    roll_out(&mut world);
    assert_eq!(history(&world)[0], "a<c Succeeded");
}

#[test]
fn the_history_is_bounded_and_keeps_the_last_success() {
    let mut world = established();
    for digit in ["b", "c"].into_iter().cycle().take(30) {
        push(&mut world, digit);
        world.step();
    }
    let history = history(&world);
    assert_eq!((history.len(), &*history[19]), (20, "a Succeeded"));
}

#[test]
fn a_cluster_without_a_history_gets_one_and_no_rollout() {
    let mut world = established();
    let status = world.observed.cluster.status.as_mut().unwrap();
    status.history.clear();
    assert_eq!(history(&world), ["a Succeeded"]);
    assert_eq!(action_names(&world), [""; 0]);
    push(&mut world, "b");
    assert_eq!(history(&world), ["b InProgress", "a Succeeded"]);
}

#[test]
fn a_commit_is_chosen_by_its_prefix_and_a_downgrade_is_reported() {
    let mut cluster = established().observed.cluster;
    let entry = |(commit, version): (&str, &str)| HistoryEntry {
        commit: format!("{commit:0<40}"),
        result: HistoryResult::Succeeded,
        kubernetes_version: Some(version.to_owned()),
        ..HistoryEntry::default()
    };
    let entries = [("c", "1.31.10"), ("b1", "1.31.10"), ("b2", "1.31.9")];
    cluster.status.as_mut().unwrap().history = entries.map(entry).into();
    for (to, expected) in [
        ("B1", "Ok(None)"),
        ("b2", r#"Ok(Some(("1.31.10", "1.31.9")))"#),
        ("b", "more than one commit"),
        ("c", "--cancel"),
        ("d", "no commit"),
        ("", "no commit"),
    ] {
        let result = format!("{:?}", propose(&cluster, Some(to)).map(|it| it.downgrade));
        assert!(result.contains(expected), "{to}: {result}");
    }
}

#[test]
fn a_rollback_across_an_upgrade_of_etcd_names_the_backup() {
    let mut cluster = established().observed.cluster;
    let entry = |commit: &str, cause: Option<&str>, rollback_of: Option<&str>| {
        let mark = cause.map(|it| json!({"cause": it, "backup": "home-1"}));
        let entry = json!({"commit": commit, "result": "Succeeded", "irreversible": mark, "rollbackOf": rollback_of});
        serde_json::from_value(entry).unwrap()
    };
    for (later, is_dangerous) in [
        (vec![entry("b", Some("EtcdUpgraded"), None)], true),
        (
            vec![
                entry("c", None, None),
                entry("b", Some("EtcdUpgraded"), None),
            ],
            true,
        ),
        (vec![entry("b", Some("Setting"), None)], false),
        (
            vec![
                entry("c", None, Some("b")),
                entry("b", Some("EtcdUpgraded"), None),
            ],
            false,
        ),
        (vec![entry("b", None, None)], false),
    ] {
        let target = entry("a", Some("EtcdUpgraded"), None);
        cluster.status.as_mut().unwrap().history = [later, vec![target]].concat();
        let danger = propose(&cluster, Some("a")).unwrap().danger(&cluster);
        assert_eq!(
            danger.map(|it| it.ends_with("home-1")),
            is_dangerous.then_some(true),
            "{:?}",
            cluster.status
        );
    }
}
