//! Tests for the joins of hosts that need credentials.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use nico_api::MachineOperationStatus;
use nico_api::machine_operation::{OperationPhase, OperationType};

use super::*;
use crate::plan::known::join::FailedJoin;

impl Case {
    /// A kubeadm cluster in which the `waiting` machines run the desired revision and wait for credentials.
    /// The other control plane nodes are healthy voters.
    fn waiting(lines: &[&str], waiting: &[&str]) -> Self {
        let names = lines.iter().filter_map(|line| line.split(' ').next());
        let voters = names.filter(|name| name.starts_with("cp"));
        let voters = Vec::from_iter(voters.map(|name| (name, Healthy)));
        let mut case = Self::of(lines).observed(Distribution::Kubeadm, &voters);
        for name in waiting {
            let mut machine = member(&format!("{name} current down"));
            machine.node = NodeState::Missing(String::new());
            machine.observed_node = None;
            case.host(name).etcd = LocalEtcd::NoData;
            machine.join.is_needed = true;
            case.members.push(machine);
        }
        case
    }

    /// Records that an attempt of a machine failed `ago` seconds ago.
    fn failed(mut self, name: &str, number: u32, ago: i64) -> Self {
        let operation = crate::naming::join("home", name, number);
        self.machine(name).join.failure = Some(FailedJoin {
            operation,
            number,
            at: at(NOW - ago),
            message: "no route to host".to_owned(),
        });
        self.with_operation(name, number, OperationPhase::Failed)
    }

    fn with_operation(mut self, name: &str, number: u32, phase: OperationPhase) -> Self {
        let mut operation = MachineOperation::default();
        operation.metadata.name = Some(crate::naming::join("home", name, number));
        operation.spec.machine_ref.name = name.to_owned();
        operation.spec.type_ = OperationType::Join;
        operation.status = Some(MachineOperationStatus {
            phase: Some(phase),
            started_at: Some(Time(at(NOW))),
            ..MachineOperationStatus::default()
        });
        self.machine(name).join.is_running |= !operation.is_finished();
        self.requested.push(operation);
        self
    }

    fn with_learner(mut self, name: &str) -> Self {
        self.peers().push(Peer {
            id: Some(MemberId(9)),
            name: name.to_owned(),
            machine: name.parse().ok(),
            is_learner: true,
            ..Peer::default()
        });
        self
    }

    /// The requested joins, as `MACHINE THROUGH ATTEMPT`.
    fn joins(&self) -> Vec<String> {
        let moves = self.step().moves.into_iter();
        let joins = moves.filter_map(|(machine, step)| match step {
            Move::RequestJoin { through, attempt } => {
                Some(format!("{machine} {through} {attempt}"))
            }
            _ => None,
        });
        joins.collect()
    }
}

const ONE: [&str; 1] = ["cp-01 current ready"];
const TWO: [&str; 2] = ["cp-01 current ready", "cp-02 current ready"];

#[test]
fn control_planes_join_one_at_a_time_and_workers_together() {
    let case = || Case::waiting(&ONE, &["cp-02", "cp-03", "w-01", "w-02"]);
    assert_eq!(
        case().joins(),
        ["cp-02 cp-01 1", "w-01 cp-01 1", "w-02 cp-01 1"]
    );
    for phase in [OperationPhase::Pending, OperationPhase::Running] {
        let case = case().with_operation("cp-03", 1, phase);
        assert_eq!(case.joins(), ["w-01 cp-01 1", "w-02 cp-01 1"]);
        let waits_for = case.waits_for();
        assert!(
            waits_for.starts_with("cp-02 cannot join yet: cp-03 must join first"),
            "{waits_for}"
        );
    }
}

#[test]
fn the_number_of_workers_that_join_at_once_is_limited() {
    let names = Vec::from_iter((1..=20).map(|it| format!("w-{it:02}")));
    let names = Vec::from_iter(names.iter().map(String::as_str));
    let case = Case::waiting(&ONE, &names).with_operation("w-20", 1, OperationPhase::Running);
    assert_eq!(case.joins().len(), 7);
}

#[test]
fn a_join_waits_until_the_cluster_can_take_it() {
    type Change = fn(&mut Case);
    let table: [(Change, BlockerReason); 7] = [
        (|it| it.paused = true, BlockerReason::Paused),
        (
            |it| it.machine("cp-03").host.is_available = false,
            BlockerReason::StateUnknown,
        ),
        (
            |it| it.view().not_ready = Some("etcd".to_owned()),
            BlockerReason::ApiNotReady,
        ),
        (
            |it| it.peers()[1].problem = Some("is down".to_owned()),
            BlockerReason::EtcdMemberUnhealthy,
        ),
        (
            |it| *it.machine("cp-02") = member("cp-02 activated ready"),
            BlockerReason::AnotherChangeFirst,
        ),
        (
            |it| *it.machine("cp-02") = member("cp-02 staging ready"),
            BlockerReason::VersionSkew,
        ),
        (
            |it| {
                for name in ["cp-01", "cp-02"] {
                    it.host(name).api_server = ApiServer::NotReady(String::new());
                }
            },
            BlockerReason::ControlPlaneUnhealthy,
        ),
    ];
    for (change, reason) in table {
        let mut case = Case::waiting(&TWO, &["cp-03"]);
        change(&mut case);
        assert_eq!(case.joins(), NOTHING, "{reason:?}");
        assert_eq!(case.reasons()[0], reason);
    }
}

#[test]
fn a_failed_join_is_retried_with_backoff_through_another_control_plane() {
    for (attempt, ago, expected) in [
        (1, 9, None),
        (1, 10, Some("w-01 cp-02 2")),
        (2, 19, None),
        (2, 20, Some("w-01 cp-01 3")),
        (99, 299, None),
        (99, 300, Some("w-01 cp-02 100")),
    ] {
        let case = Case::waiting(&TWO, &["w-01"]).failed("w-01", attempt, ago);
        assert_eq!(case.joins(), Vec::from_iter(expected), "{attempt} {ago}");
    }
    let case = Case::waiting(&ONE, &["cp-02", "cp-03"]).failed("cp-02", 1, 0);
    assert_eq!(case.moves(), ["request join of cp-03"]);
    let cause = "joining cp-02: attempt 1 failed, and will be retried: no route to host";
    assert!(case.waits_for().starts_with(cause));
}

#[test]
fn the_member_of_a_failed_join_is_removed_unless_the_host_can_resume() {
    let case = || Case::waiting(&ONE, &["cp-02", "cp-03"]).with_learner("cp-03");
    assert_eq!(case().moves(), ["remove a member from cp-01"]);
    let running = case().with_operation("cp-03", 1, OperationPhase::Running);
    assert_eq!(running.moves(), NOTHING);
    let mut has_data = case();
    has_data.host("cp-03").etcd = LocalEtcd::Down(String::new());
    assert_eq!(has_data.moves(), ["request join of cp-03"]);
}

#[test]
fn an_upgrade_does_not_wait_for_the_joins_that_wait_for_it() {
    let lines = ["cp-01 current ready", "cp-02 staged ready"];
    let case = Case::waiting(&lines, &["cp-03", "w-01"]);
    assert_eq!(case.moves(), ["activate cp-02"]);
}

#[test]
fn a_leaving_control_plane_serves_the_join_of_its_replacement() {
    let mut case = Case::waiting(&[], &["cp-02"])
        .leaving(&ONE)
        .observed(Distribution::Kubeadm, &[("cp-01", Healthy)]);
    assert_eq!(case.joins(), ["cp-02 cp-01 1"]);
    case.leaving[0].departure = Some(Departure::Unclaimed);
    assert_eq!(case.joins(), NOTHING);
}

#[test]
fn a_leaving_control_plane_removes_the_learner_of_a_failed_replacement() {
    let case = || {
        let case = Case::waiting(&[], &["cp-02"]).leaving(&ONE);
        case.observed(Distribution::Kubeadm, &[("cp-01", Healthy)])
    };
    let retried = case().with_learner("cp-02");
    assert_eq!(retried.moves(), ["remove a member from cp-01"]);

    let mut abandoned = case()
        .leaving(&["cp-03 current down"])
        .with_learner("cp-03");
    abandoned.leaving[1].join.is_needed = true;
    assert_eq!(abandoned.moves(), ["remove a member from cp-01"]);
}

#[test]
fn the_update_of_a_machine_outside_the_cluster_needs_no_health_check() {
    let mut case = Case::waiting(&ONE, &["w-01"]);
    case.machine("w-01").record.changing_since = Some(at(0));
    let moves = case.moves();
    assert_eq!(moves[1..], ["request join of w-01", "complete w-01"]);
}

#[test]
fn only_operations_that_still_matter_are_kept() {
    use OperationPhase::{Failed, Pending, Running, Succeeded};
    const DELETED: [&str; 1] = ["delete operation of w-01"];
    let joined = || Case::waiting(&["cp-01 current ready", "w-01 current ready"], &[]);
    for phase in [Succeeded, Failed] {
        assert_eq!(joined().with_operation("w-01", 1, phase).moves(), DELETED);
    }
    let waiting = || Case::waiting(&ONE, &["w-01"]);
    let second = waiting().failed("w-01", 2, 0);
    assert_eq!(second.moves(), NOTHING);
    assert_eq!(second.with_operation("w-01", 1, Failed).moves(), DELETED);
    for (phase, expected) in [(Pending, &DELETED[..]), (Running, &[])] {
        let mut case = waiting().with_operation("w-01", 1, phase);
        case.machine("w-01").host.is_available = false;
        assert_eq!(case.moves(), expected);
    }
}

#[test]
fn the_members_that_a_restore_has_emptied_join_in_any_state_of_the_rollout() {
    let states = [
        "current",
        "old",
        "staged",
        "stalled",
        "failed",
        "not-activated",
        "activated",
    ];
    for (first, others) in states
        .into_iter()
        .flat_map(|first| states.map(|others| (first, others)))
    {
        let mut case = Case::waiting(&[&format!("cp-01 {first} ready")], &["cp-02", "cp-03"]);
        case.host("cp-01").api_server = nico_distribution::ApiServer::Ready;
        for name in ["cp-02", "cp-03"] {
            let machine = case.machine(name);
            *machine = member(&format!("{name} {others} down"));
            (machine.join.is_needed, machine.host.is_emptied) = (true, true);
        }
        assert_eq!(case.joins(), ["cp-02 cp-01 1"], "{first} {others}");
        let case = case.with_operation("cp-02", 1, OperationPhase::Running);
        assert_eq!(case.joins(), [""; 0], "{first} {others}");
    }
}
