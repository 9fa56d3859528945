use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use nico_api::machine_operation::OperationPhase;
use nico_api::{MachineOperation, labels};
use serde_json::json;

use super::*;
use crate::action::Action;
use crate::fixtures::{World, at};

/// An approved restore onto `cp-01`.
fn restoring(needs_system: bool) -> World {
    let mut world = World::of_one_control_plane_and_one_worker()
        .applied()
        .with_secrets();
    world.step();
    let mut restore = EtcdRestore::new("now", Default::default());
    restore.metadata.uid = Some("1".to_owned());
    let approval = (labels::APPROVED.to_owned(), "1".to_owned());
    restore.annotations_mut().extend([approval]);
    let status = restore.status.get_or_insert_default();
    status.phase = Some(OperationPhase::Running);
    status.started_at = Some(Time(at(900)));
    status.machine = Some("cp-01".to_owned());
    status.needs_system = needs_system;
    world.observed.restore = Some(restore);
    world
}

fn waits_for(world: &World) -> String {
    let restore = world.plan().status.restore.unwrap();
    restore.waits_for.unwrap_or_default()
}

#[test]
fn the_status_says_what_the_first_node_waits_for() {
    assert_eq!(waits_for(&restoring(false)), "");
    let mut world = restoring(true);
    let status = world.configuration("cp-01").status.as_mut().unwrap();
    status.running_system_path = Some("/nix/store/by-hand".to_owned());
    assert!(waits_for(&world).ends_with("run `nico machines reboot cp-01`"));
    for (reason, expected) in [
        ("InProgress", "cause"),
        ("BuildFailed", "BuildFailed: cause"),
    ] {
        world.report_not_ready("cp-01", reason, "cause");
        assert_eq!(waits_for(&world), expected);
    }
    world.configuration("cp-01").metadata.generation = Some(99);
    assert_eq!(waits_for(&world), "starting");
}

#[test]
fn only_a_first_node_without_kubernetes_may_reboot_during_a_restore() {
    for (machine, needs_system, is_approved) in [
        ("cp-01", true, true),
        ("cp-01", false, false),
        ("w-01", true, false),
    ] {
        let mut world = restoring(needs_system);
        let spec = json!({"type": "Reboot", "machineRef": {"name": machine}});
        let reboot = MachineOperation::new("reboot", serde_json::from_value(spec).unwrap());
        world.observed.operations.push(reboot);
        let actions = world.plan().actions;
        let approves = |it: &Action| matches!(it, Action::ApproveOperation { .. });
        assert_eq!(actions.iter().any(approves), is_approved, "{actions:?}");
    }
}
