//! Tests for the rules that depend on etcd's member list.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use nico_api::MachineOperationStatus;
use nico_api::machine_operation::{OperationPhase, OperationType};

use super::*;

const TWO: [&str; 2] = ["cp-01 current ready", "cp-02 current ready"];

fn three(third: EtcdMember) -> [(&'static str, EtcdMember); 3] {
    [("cp-01", Healthy), ("cp-02", Healthy), ("cp-03", third)]
}

fn removal_of_third(phase: OperationPhase, finished_at: Option<i64>) -> MachineOperation {
    let mut operation = MachineOperation::default();
    operation.metadata.annotations =
        Some([(nico_api::labels::APPROVED.to_owned(), "true".to_owned())].into());
    operation.spec.machine_ref.name = "cp-01".to_owned();
    operation.spec.type_ = OperationType::RemoveEtcdMember;
    operation.spec.etcd_member = Some("3".to_owned());
    operation.status = Some(MachineOperationStatus {
        phase: Some(phase),
        message: Some("unhealthy cluster".to_owned()),
        finished_at: finished_at.map(|second| Time(at(second))),
        ..MachineOperationStatus::default()
    });
    operation
}

#[test]
fn the_leader_is_updated_last() {
    let lines = [
        "cp-01 staged ready",
        "cp-02 staged ready",
        "cp-03 staged ready",
    ];
    let case = Case::of(&lines).observed(Distribution::K3s, &three(Healthy));
    assert_eq!(case.moves(), ["activate cp-02"]);
}

#[test]
fn a_control_plane_node_is_stopped_only_after_its_member_has_left() {
    let leaving = || Case::of(&TWO).leaving(&["cp-03 current ready"]);
    let k3s = leaving().observed(Distribution::K3s, &three(Healthy));
    assert_eq!(k3s.moves(), ["delete node of cp-03"]);
    let mut kubeadm = leaving().observed(Distribution::Kubeadm, &three(Healthy));
    assert_eq!(kubeadm.moves(), ["remove a member from cp-01"]);
    kubeadm.requested = vec![removal_of_third(OperationPhase::Running, None)];
    assert_eq!(kubeadm.moves(), NOTHING);
    assert_eq!(kubeadm.reasons(), [BlockerReason::EtcdMemberRemains]);
    kubeadm.requested = vec![removal_of_third(OperationPhase::Succeeded, Some(NOW))];
    kubeadm.peers().pop();
    let last = [
        "delete node of cp-03",
        "remove cp-03",
        "delete operation of cp-01",
    ];
    assert_eq!(kubeadm.moves(), last);
}

#[test]
fn a_control_plane_node_that_has_left_etcd_is_stopped_even_if_the_api_is_unreachable() {
    let case = Case::of(&TWO).drained().leaving(&["cp-03 draining ready"]);
    let mut case = case
        .observed(Distribution::K3s, &three(Healthy)[..2])
        .unreachable();
    case.host("cp-03").etcd = LocalEtcd::Down("refused".to_owned());
    assert_eq!(case.moves(), ["remove cp-03"]);
}

#[test]
fn a_failed_removal_is_reported_and_retried() {
    let case = Case::of(&TWO).leaving(&["cp-03 current down"]);
    let mut case = case.observed(Distribution::Kubeadm, &three(Unhealthy));
    case.requested = vec![removal_of_third(OperationPhase::Failed, Some(NOW - 1))];
    assert_eq!(case.moves(), NOTHING);
    assert!(
        case.waits_for()
            .ends_with("could not be removed: unhealthy cluster")
    );
    case.requested = vec![removal_of_third(OperationPhase::Failed, Some(NOW - 5))];
    assert_eq!(case.moves(), ["delete operation of cp-01"]);
}

#[test]
fn the_member_of_a_wiped_machine_is_removed_before_the_machine_joins_again() {
    let emptied = |line, third| {
        let case = Case::of(&[TWO[0], TWO[1], line]);
        let mut case = case.observed(Distribution::K3s, &three(third));
        case.members[2].observed_node = None;
        case.host("cp-03").etcd = LocalEtcd::NoData;
        case
    };
    let case = emptied("cp-03 new-staged down", Unhealthy);
    assert_eq!(case.moves(), ["remove a member from cp-01"]);
    assert_eq!(case.reasons(), [BlockerReason::EtcdMemberRemains]);
    let joining = emptied("cp-03 new down", Joining);
    assert_eq!(
        joining.moves(),
        NOTHING,
        "a joining member has no data directory yet"
    );
}

#[test]
fn a_member_without_a_machine_is_reported_and_never_removed() {
    let case = Case::of(&["cp-01 staged ready", TWO[1]]);
    let mut case = case.observed(Distribution::Kubeadm, &three(Unhealthy));
    case.peers()[2].machine = None;
    assert_eq!(case.moves(), NOTHING);
    assert!(
        case.waits_for()
            .contains("cp-03 (ID 3) belongs to no machine")
    );
}

#[test]
fn a_stale_k3s_node_password_is_deleted_before_the_machine_joins_again() {
    let mut case = Case::of(&[TWO[0], "w-01 new-failed down"]);
    case.distribution = Some(Distribution::K3s);
    case.members[1].observed_node = None;
    let secret = ("w-01.node-password.k3s".to_owned(), "uid".to_owned());
    case.view().node_passwords.extend([secret]);
    assert_eq!(case.moves(), ["delete password of w-01"]);
}
