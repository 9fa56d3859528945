//! Tests for commits that change nothing, or nothing that Pods need.

use nico_api::kubernetes_cluster::HarmlessChanges;

use super::*;

/// A cluster with these machines, and twenty staged workers.
fn case(lines: &[&str], differences: Option<&str>) -> Case {
    let workers = Vec::from_iter((10..30).map(|it| format!("w-{it} staged ready")));
    let mut case = Case::of(&Vec::from_iter(
        lines
            .iter()
            .copied()
            .chain(workers.iter().map(String::as_str)),
    ))
    .drained();
    case.strategy.harmless_changes = Some(HarmlessChanges {
        packages: vec![],
        units: vec!["backup.*".to_owned(), "ker*".to_owned()],
        files: vec![],
    });
    for machine in &mut case.members {
        machine.record.health_check.harmless = machine.record.changing_since.is_some();
        if let ConfigurationState::Staged(staged) = &mut machine.configuration {
            staged.differences = differences.map(|it| it.split(' ').map(str::to_owned).collect());
        }
    }
    case
}

#[test]
fn only_what_is_known_to_be_harmless_needs_no_drain() {
    for (differences, expected) in [
        (Some("/etc/motd sw backup.timer"), "activate w-10"),
        (Some("/etc/motd k3s.service"), "drain w-10"),
        (Some("/etc/new"), "drain w-10"),
        (Some("kernel"), "drain w-10"),
        (None, "drain w-10"),
    ] {
        let mut case = case(&[], differences);
        assert_eq!(case.moves(), [expected], "{differences:?}");
        case.strategy.harmless_changes = None;
        assert_eq!(case.moves(), ["drain w-10"]);
    }
}

#[test]
fn waves_grow_with_the_workers_that_have_passed_and_stop_at_one_that_is_down() {
    for (states, expected) in [
        ("changing ready", 0),
        ("current ready", 1),
        ("updated ready", 4),
        ("updated ready,changing ready", 3),
        (&["updated ready"; 5].join(","), 16),
        ("updated ready,changing down", 0),
        ("updated ready,current down", 0),
    ] {
        let lines = Vec::from_iter(
            states
                .split(',')
                .zip(1..)
                .map(|(state, it)| format!("w-0{it} {state}")),
        );
        let moves = case(
            &Vec::from_iter(lines.iter().map(String::as_str)),
            Some("/etc/motd"),
        )
        .moves();
        assert_eq!(
            moves.iter().filter(|it| it.starts_with("activate")).count(),
            expected,
            "{states}"
        );
    }
}

#[test]
fn control_plane_nodes_go_one_by_one() {
    let mut case = case(
        &[
            "cp-01 updated ready",
            "cp-02 staged ready",
            "cp-03 staged ready",
        ],
        Some("/etc/motd"),
    );
    case.members.truncate(3);
    assert_eq!(case.moves(), ["activate cp-02"]);
}

#[test]
fn a_commit_that_changes_nothing_is_recorded_everywhere_at_once() {
    let mut case = case(&["cp-01 staged ready", "cp-02 staged ready"], None);
    for machine in &mut case.members {
        machine.configuration = ConfigurationState::Staged(StagedRevision {
            is_running: true,
            is_unchanged: true,
            ..StagedRevision::default()
        });
    }
    assert_eq!(
        case.moves()
            .iter()
            .filter(|it| it.starts_with("record"))
            .count(),
        22
    );
}

#[test]
fn only_a_disruptive_change_announces_an_outage_of_the_api() {
    for (differences, expected) in [("/etc/motd", false), ("k3s.service", true)] {
        let mut case = case(&["cp-01 staged ready"], Some(differences));
        case.members.retain(|it| it.machine.as_str() == "cp-01");
        let remarks = case.step().remarks;
        assert_eq!(
            remarks.iter().any(|it| it.contains("API is down")),
            expected,
            "{remarks:?}"
        );
    }
}
