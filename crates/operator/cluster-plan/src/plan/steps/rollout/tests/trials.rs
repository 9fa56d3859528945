//! Tests for the verdict on a trial boot.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use nico_api::nixos_configuration::Trial;

use super::*;

/// A cluster whose machines have all been on trial for some seconds, and whose Nodes report a boot ID.
fn on_trial(lines: &[&str], seconds: i64, reported: &str) -> Case {
    let mut case = Case::of(lines);
    for machine in &mut case.members {
        machine.host.trial = Some((
            Trial {
                boot_id: "new".to_owned(),
                since: Time(at(NOW - seconds)),
            },
            None,
        ));
        machine.observed_node.as_mut().unwrap().boot_id = Some(reported.to_owned());
    }
    case
}

#[test]
fn a_system_is_kept_only_once_its_node_is_healthy_in_this_boot() {
    for (line, seconds, reported, expected) in [
        ("w-01 current ready", 10, "new", ""),
        ("w-01 current ready", 40, "new", "keep w-01"),
        ("w-01 current ready", 40, "old", ""),
        ("w-01 activated ready", 40, "new", "record health of w-01"),
        ("w-01 current down", 500, "new", ""),
        ("w-01 current down", 600, "new", "fall back w-01"),
    ] {
        assert_eq!(
            on_trial(&[line], seconds, reported).moves().concat(),
            expected,
            "{line} {seconds}"
        );
    }
}

#[test]
fn no_worker_falls_back_in_an_outage_or_against_the_policy() {
    let mut case = on_trial(&["w-01 current down"], 600, "new");
    case.strategy.on_failure = nico_api::kubernetes_cluster::FailurePolicy::Stop;
    assert_eq!(case.moves(), NOTHING);
    assert_eq!(
        on_trial(&["w-01 current down"], 600, "new")
            .unreachable()
            .moves(),
        NOTHING
    );
}

#[test]
fn fallbacks_keep_the_quorum() {
    let mut case = on_trial(
        &[
            "cp-01 current down",
            "cp-02 current down",
            "cp-03 current down",
        ],
        600,
        "new",
    )
    .observed(
        Distribution::Kubeadm,
        &["cp-01", "cp-02", "cp-03"].map(|it| (it, Healthy)),
    );
    assert_eq!(case.moves(), ["fall back cp-01"]);
    case.machine("cp-01").host.trial.as_mut().unwrap().1 = Some(false);
    assert_eq!(case.moves(), NOTHING);
}
