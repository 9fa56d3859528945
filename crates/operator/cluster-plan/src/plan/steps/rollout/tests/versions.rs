//! Tests for the order of the roles, and for refused version changes.

use nico_api::kubernetes_cluster::Rollback;

use super::*;
use crate::plan::permitted::order::decide;

fn member(line: &str) -> MachineState {
    let words: Vec<&str> = line.split(' ').collect();
    let [name, from, to] = words[..] else {
        panic!("{line}")
    };
    MachineState {
        configuration: ConfigurationState::Staged(StagedRevision {
            kubernetes_version: (to != "-").then(|| to.to_owned()),
            is_running: false,
            ..StagedRevision::default()
        }),
        observed_node: Some(Node {
            kubelet_version: (from != "-").then(|| from.to_owned()),
            ..Node::default()
        }),
        ..super::member(&format!("{name} staged ready"))
    }
}

fn ordered(order: RolloutOrder) -> RolloutStrategy {
    RolloutStrategy {
        order,
        ..RolloutStrategy::default()
    }
}

fn first(lines: &[&str]) -> Result<RolloutOrder, String> {
    let members: Vec<MachineState> = lines.iter().map(|line| member(line)).collect();
    decide(&ordered(RolloutOrder::Auto), None, &members, None)
        .map(|order| order.first)
        .map_err(|it| it.to_string())
}

#[test]
fn control_plane_nodes_go_first_in_a_kubernetes_upgrade() {
    use RolloutOrder::{ControlPlaneFirst, WorkersFirst};
    let table: &[(&[&str], RolloutOrder)] = &[
        (
            &["cp-01 v1.30.1+k3s1 1.31.0", "w-01 v1.30.1+k3s1 1.31.0"],
            ControlPlaneFirst,
        ),
        (
            &["cp-01 v1.31.0 1.31.0", "w-01 v1.30.1 1.31.0"],
            ControlPlaneFirst,
        ),
        (
            &["cp-01 v1.31.0 1.31.2", "w-01 v1.31.0 1.31.2"],
            ControlPlaneFirst,
        ),
        (
            &["cp-01 v1.31.0 1.31.0", "w-01 v1.31.0 1.31.0"],
            WorkersFirst,
        ),
        (&["w-01 v1.31.0 1.30.0"], WorkersFirst),
        (&["cp-01 v1.31.0 -", "w-01 - 1.31.0"], WorkersFirst),
    ];
    for (lines, expected) in table {
        assert_eq!(first(lines), Ok(*expected), "{lines:?}");
    }
}

#[test]
fn control_plane_nodes_go_first_when_the_join_token_changes() {
    let mut members = [
        member("cp-01 v1.31.0 1.31.0"),
        member("w-01 v1.31.0 1.31.0"),
    ];
    members[1].has_old_token = true;
    let order = decide(&ordered(RolloutOrder::Auto), None, &members, None).unwrap();
    assert_eq!(order.first, RolloutOrder::ControlPlaneFirst);
}

#[test]
fn a_rollout_keeps_its_order_while_the_versions_are_unknown() {
    use RolloutOrder::{Auto, ControlPlaneFirst, WorkersFirst};
    for (line, so_far, expected) in [
        ("cp-01 - 1.31.0", Some(ControlPlaneFirst), ControlPlaneFirst),
        ("cp-01 - 1.31.0", None, WorkersFirst),
        (
            "cp-01 v1.31.0 1.31.0",
            Some(ControlPlaneFirst),
            WorkersFirst,
        ),
    ] {
        let order = decide(&ordered(Auto), so_far, &[member(line)], None).unwrap();
        assert_eq!(order.first, expected, "{line} {so_far:?}");
    }
}

#[test]
fn skipping_a_minor_version_or_downgrading_the_control_plane_is_refused() {
    for (line, word) in [
        ("cp-01 v1.30.1 1.32.0", "more than one minor"),
        ("cp-01 v1.31.2 1.31.0", "downgraded"),
    ] {
        let refusal = first(&[line]).unwrap_err();
        assert!(refusal.contains(word), "{refusal}");
        assert!(refusal.contains("rollout.allowVersion"), "{refusal}");
        let explicit = decide(
            &ordered(RolloutOrder::WorkersFirst),
            None,
            &[member(line)],
            None,
        );
        assert!(explicit.unwrap_err().risk().contains(word));
        let target = line.rsplit(' ').next().unwrap();
        for (allowed, goes_ahead) in [
            (target, true),
            (&format!("v{target}+k3s1"), true),
            (&target[..4], true),
            ("1.29.0", false),
            ("yes", false),
        ] {
            let strategy = RolloutStrategy {
                allow_version: Some(allowed.to_owned()),
                ..RolloutStrategy::default()
            };
            let order = decide(&strategy, None, &[member(line)], None);
            assert_eq!(order.is_ok(), goes_ahead, "{line} {allowed}");
        }
    }
}

#[test]
fn a_fixed_order_gives_no_kubelet_a_newer_minor_version_than_the_api_servers() {
    use RolloutOrder::{ControlPlaneFirst, WorkersFirst};
    for (line, expected) in [
        ("w-01 v1.30.1 1.31.0", ControlPlaneFirst),
        ("w-01 v1.30.1 1.30.2", WorkersFirst),
    ] {
        let order = decide(&ordered(WorkersFirst), None, &[member(line)], None);
        assert_eq!(order.unwrap().first, expected, "{line}");
    }
}

#[test]
fn a_rollback_downgrades_the_control_plane_only_if_it_allows_that() {
    use RolloutOrder::{Auto, ControlPlaneFirst, WorkersFirst};
    for (configured, line, allow_downgrade, expected) in [
        (Auto, "cp-01 v1.31.2 1.31.2", false, Some(WorkersFirst)),
        (Auto, "w-01 v1.31.2 1.31.0", false, Some(WorkersFirst)),
        (Auto, "cp-01 v1.31.2 1.31.0", false, None),
        (ControlPlaneFirst, "cp-01 v1.31.2 1.31.0", false, None),
        (Auto, "cp-01 v1.31.2 1.31.0", true, Some(WorkersFirst)),
    ] {
        let rollback = Rollback {
            allow_downgrade,
            ..Rollback::default()
        };
        match decide(&ordered(configured), None, &[member(line)], Some(&rollback)) {
            Ok(order) => assert_eq!(Some(order.first), expected, "{line}"),
            Err(why) => assert!(expected.is_none() && why.advice().contains("--allow-downgrade")),
        }
    }
}

#[test]
fn only_a_new_version_on_a_serving_control_plane_node_waits_for_a_backup() {
    for (line, version, waits) in [
        ("cp-01 staged ready", "1.31.1", true),
        ("cp-01 staged ready", "1.30.9", true),
        ("cp-01 staged ready", "1.31.0", false),
        ("cp-01 staged down", "1.31.1", false),
        ("w-01 staged ready", "1.31.1", false),
    ] {
        let mut case = Case::of(&[line]);
        case.strategy.order = RolloutOrder::WorkersFirst;
        case.strategy.allow_version = Some(version.to_owned());
        case.awaited_backup = Some("etcd is being backed up first");
        let machine = &mut case.members[0];
        machine.configuration = member(&format!("cp-01 - {version}")).configuration;
        machine.observed_node.as_mut().unwrap().kubelet_version = Some("v1.31.0".to_owned());
        assert_eq!(
            case.reasons() == [BlockerReason::BackupFirst],
            waits,
            "{line} {version}"
        );
        assert_eq!(case.moves().is_empty(), waits, "{line} {version}");
    }
}

#[test]
fn a_removed_api_holds_only_a_minor_upgrade_that_has_not_begun() {
    for (running, staged, setting, waits) in [
        (["1.31.0", "1.31.0"], "1.32.1", "check", true),
        (["1.31.0", "1.31.0"], "1.32.1", "1.33", true),
        (["1.31.0", "1.31.0"], "1.32.1", "1.32", false),
        (["1.31.0", "1.31.0"], "1.31.1", "check", false),
        (["1.31.0", "1.32.1"], "1.32.1", "check", false),
    ] {
        let mut case = Case::of(&[
            "cp-01 staged ready",
            "cp-02 staged ready",
            "cp-03 staged ready",
        ]);
        case.strategy.allow_version = Some(setting.to_owned());
        case.view().removed_apis = vec!["a client has requested a.io/v1beta1 bs".to_owned()];
        for (machine, version) in case.members.iter_mut().zip(running.iter().cycle()) {
            machine.configuration = member(&format!("cp-01 - {staged}")).configuration;
            machine.observed_node.as_mut().unwrap().kubelet_version = Some((*version).to_owned());
        }
        assert_eq!(
            case.reasons().contains(&BlockerReason::RemovedApiInUse),
            waits,
            "{running:?} {staged} {setting}"
        );
        assert_eq!(
            case.moves().is_empty(),
            waits,
            "{running:?} {staged} {setting}"
        );
    }
}
