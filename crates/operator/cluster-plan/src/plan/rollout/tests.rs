//! Tests for the rules of a rollout, mostly as tables of small clusters. This file has the fixtures.

mod coming_and_going;
mod disruptions;
mod drain;
mod etcd;
mod health;
mod joining;

use nico_api::MachineOperation;
use nico_api::NixosConfigurationSpec;
use nico_api::kubernetes_cluster::{
    Drain as DrainStrategy, FailurePolicy, RolloutOrder, RolloutStrategy,
};
use nico_api::reason::BlockerReason;
use nico_distribution::{ApiServer, Distribution, LocalEtcd};

use super::super::marks::Marks;
use super::super::readiness::{
    ConfigurationState, EmptyDisk, NodeState, Obstacle, Prepared, Progress,
};
use super::*;
use crate::fixtures::at;
use crate::observed::{Drain, DrainedPod, EtcdMember, Node, View, Workload};
use crate::plan::etcd::{Membership, Peer};
use crate::plan::health_check::Phase;
use crate::plan::host::{Host, Operation};
use crate::role::Role;
use EtcdMember::{Healthy, Joining, Unhealthy};

const ATTEMPT: &str = "this";
const NOW: i64 = 10_000;

/// Builds a machine from three words: its name, which implies the role; its state in the rollout, such
/// as `old`, `staged` or `current`; and the state of its Node, `ready` or `down`.
pub(super) fn member(line: &str) -> MachineState {
    let words: Vec<&str> = line.split(' ').collect();
    let [name, state, health] = words[..] else {
        panic!("{line}");
    };
    let progress = |obstacle| Progress {
        message: "the configuration's message".to_owned(),
        step: None,
        obstacle,
    };
    let since = |seconds: i64| Some(at(NOW - seconds));
    let configuration = match state {
        "none" => ConfigurationState::Absent,
        "new" | "new-old" | "held" => ConfigurationState::New(progress(Obstacle::None)),
        "refused" => ConfigurationState::New(progress(Obstacle::NotActivated)),
        "staging" if health == "down" => {
            ConfigurationState::Staging(progress(Obstacle::Unreachable))
        }
        "staging" => ConfigurationState::Staging(progress(Obstacle::None)),
        "stalled" => ConfigurationState::Staging(progress(Obstacle::Stalled)),
        "staged" | "draining" => ConfigurationState::Staged(Prepared::default()),
        "staged-same" => ConfigurationState::Staged(Prepared {
            is_running: true,
            ..Prepared::default()
        }),
        "changing" => ConfigurationState::Behind(progress(Obstacle::None)),
        "not-activated" => ConfigurationState::Behind(progress(Obstacle::NotActivated)),
        "old" | "activated" | "arrived" | "current" | "failed" => ConfigurationState::Applied,
        _ => panic!("{line}"),
    };
    let in_progress = matches!(
        state,
        "changing" | "not-activated" | "activated" | "arrived"
    );
    let failure = || Failure {
        attempt: ATTEMPT.to_owned(),
        step: "Activate".to_owned(),
        message: "status 4".to_owned(),
    };
    MachineState {
        machine: name.parse().unwrap(),
        role: match name.starts_with("cp") {
            true => Role::ControlPlane,
            false => Role::Worker,
        },
        configuration,
        updated: !matches!(state, "none" | "new-old" | "old" | "failed"),
        follows_a_secret: false,
        has_old_token: false,
        runs_wanted: false,
        runs_commit: matches!(state, "current" | "activated" | "arrived"),
        node: match health {
            "down" => NodeState::NotReady("kubelet stopped posting status".to_owned()),
            _ => NodeState::Ready,
        },
        is_fresh: true,
        is_held: matches!(
            state,
            "held" | "staging" | "stalled" | "staged" | "staged-same" | "draining"
        ),
        disk: EmptyDisk::default(),
        seen: Some(Node {
            name: name.to_owned(),
            ready: health == "ready",
            repels_pods: name.starts_with("cp"),
            drain: (state == "draining").then_some(Drain {
                since: at(NOW - 10),
                attempt: ATTEMPT.to_owned(),
                cordoned: true,
            }),
            ..Node::default()
        }),
        awaits_reboot: false,
        host: Host {
            is_available: true,
            ..Host::default()
        },
        operations: vec![],
        marks: Marks {
            health_check: HealthCheck {
                phase: if state == "arrived" {
                    Phase::Passed
                } else {
                    Phase::Pending
                },
                ..HealthCheck::default()
            },
            changing_since: in_progress.then(|| since(10)).flatten(),
            failure: (state == "failed").then(failure),
            ..Marks::default()
        }
        .with_previous(&NixosConfigurationSpec::default()),
    }
}

struct Case {
    members: Vec<MachineState>,
    excluded: Vec<MachineState>,
    leaving: Vec<Leaving>,
    workload: Workload,
    strategy: RolloutStrategy,
    paused: bool,
    distribution: Option<Distribution>,
    etcd: Option<Membership>,
    requested: Vec<MachineOperation>,
}

impl Case {
    /// A reachable cluster with draining disabled.
    fn of(lines: &[&str]) -> Self {
        let members: Vec<MachineState> = lines.iter().map(|line| member(line)).collect();
        let nodes = members.iter().filter_map(|member| member.seen.clone());
        Self {
            workload: Workload::Answers(View {
                nodes: nodes.collect(),
                ..View::default()
            }),
            members,
            excluded: vec![],
            leaving: vec![],
            strategy: RolloutStrategy {
                drain: DrainStrategy {
                    enabled: false,
                    ..DrainStrategy::default()
                },
                ..RolloutStrategy::default()
            },
            paused: false,
            distribution: None,
            etcd: None,
            requested: vec![],
        }
    }

    /// Adds leaving machines in the notation of [`member`]. The prefix `gone` marks a deleted Machine.
    fn leaving(mut self, lines: &[&str]) -> Self {
        for line in lines {
            let (line, has_machine) = match line.strip_prefix("gone ") {
                Some(line) => (line, false),
                None => (*line, true),
            };
            let member = member(line);
            self.view().nodes.extend(member.seen.clone());
            self.leaving.push(Leaving {
                machine: member,
                has_machine,
                is_claimed: has_machine,
            });
        }
        self
    }

    fn drained(mut self) -> Self {
        self.strategy.drain.enabled = true;
        self
    }

    fn view(&mut self) -> &mut View {
        match &mut self.workload {
            Workload::Answers(view) => view,
            other => panic!("{other:?}"),
        }
    }

    /// etcd members that are inferred from Nodes.
    fn etcd(mut self, members: &[(&str, EtcdMember)]) -> Self {
        let peer = |(name, state): &(&str, EtcdMember)| Peer {
            name: (*name).to_owned(),
            machine: name.parse().ok(),
            is_learner: *state == Joining,
            is_up: *state == Healthy,
            problem: (*state == Unhealthy).then(|| "is not healthy".to_owned()),
            ..Peer::default()
        };
        self.etcd = Some(Membership {
            peers: members.iter().map(peer).collect(),
            ..Membership::default()
        });
        self
    }

    /// A known distribution, with etcd's own member list. IDs count from 1, and the first member leads.
    fn observed(mut self, distribution: Distribution, members: &[(&str, EtcdMember)]) -> Self {
        self = self.etcd(members);
        self.distribution = Some(distribution);
        for (id, peer) in (1..).zip(self.peers()) {
            peer.id = Some(MemberId(id));
            peer.is_leader = id == 1;
        }
        self
    }

    fn peers(&mut self) -> &mut Vec<Peer> {
        &mut self.etcd.as_mut().unwrap().peers
    }

    fn reasons(&self) -> Vec<BlockerReason> {
        let blocked = self.step().blocked;
        blocked.iter().map(|it| it.blocker.reason()).collect()
    }

    fn waits_for(&self) -> String {
        let blocked = self.step().blocked;
        Vec::from_iter(blocked.iter().map(ToString::to_string)).join("; ")
    }

    fn silent(mut self) -> Self {
        self.workload = Workload::Unreachable {
            is_refusal: false,
            since: at(NOW),
            last_nodes: None,
            message: "connection timed out".to_owned(),
        };
        for member in &mut self.members {
            member.is_fresh = false;
        }
        self
    }

    fn step(&self) -> RolloutPlan {
        plan(&RolloutInput {
            machines: &self.members,
            excluded: &self.excluded,
            released: &[],
            has_lost_kubeconfig: false,
            distribution: self.distribution,
            etcd: self.etcd.as_ref(),
            requested: &Vec::from_iter(&self.requested),
            leaving: &self.leaving,
            is_complete: true,
            workload: &self.workload,
            strategy: &self.strategy,
            attempt: ATTEMPT,
            is_resolved: true,
            order_so_far: None,
            paused: self.paused,
            now: at(NOW),
        })
    }

    fn moves(&self) -> Vec<String> {
        let word = |what: &Move| match what {
            Move::Create => "create",
            Move::StageJoin => "prepare",
            Move::Readopt => "take up",
            Move::Join => "join",
            Move::UpdateJoinTarget => "inform",
            Move::Correct => "correct",
            Move::Unstage => "return",
            Move::Stage => "stage",
            Move::RecordHealth(_) => "record health of",
            Move::RemoveEtcdMember { .. } => "remove a member from",
            Move::Activate(_) => "activate",
            Move::Complete => "settle",
            Move::RollBack(_) => "roll back",
            Move::NoteFailure(_) => "note failure",
            Move::Remove => "remove",
            Move::Act(Action::DrainNode { .. }) => "drain",
            Move::Act(Action::EvictPod { .. }) => "evict",
            Move::Act(Action::RestoreNode { .. }) => "restore",
            Move::Act(Action::DeleteNode { .. }) => "delete node of",
            Move::Act(Action::DeleteNodePassword { .. }) => "delete password of",
            Move::Act(Action::ApproveOperation { .. }) => "reboot",
            Move::Act(Action::RecordOperationHealth { .. }) => "record health after reboot of",
            Move::Act(Action::DeleteOperation { .. }) => "delete operation of",
            Move::Act(other) => panic!("{other:?}"),
        };
        self.step()
            .moves
            .iter()
            .map(|(machine, what)| format!("{} {machine}", word(what)))
            .collect()
    }
}

fn moves(lines: &[&str]) -> Vec<String> {
    Case::of(lines).moves()
}

const NOTHING: [&str; 0] = [];

#[test]
fn the_revision_is_staged_everywhere_before_the_first_update() {
    let table: &[(&[&str], &[&str])] = &[
        (
            &["cp-01 old ready", "w-01 old ready"],
            &["stage cp-01", "stage w-01"],
        ),
        (&["cp-01 staged ready", "w-01 old ready"], &["stage w-01"]),
        (&["cp-01 staged ready", "w-01 staging ready"], &[]),
        (
            &["cp-01 staged ready", "w-01 staged ready"],
            &["activate w-01"],
        ),
    ];
    for (lines, expected) in table {
        assert_eq!(moves(lines), *expected, "{lines:?}");
    }
}

#[test]
fn a_flake_that_does_not_evaluate_for_one_node_changes_none() {
    let case = Case::of(&[
        "cp-01 staged ready",
        "w-01 stalled ready",
        "w-02 staged ready",
    ]);
    assert_eq!(case.moves(), NOTHING);
    let State::Failed { machine, .. } = case.step().state else {
        panic!("{:?}", case.step());
    };
    assert_eq!(machine.as_str(), "w-01");
}

#[test]
fn an_unreachable_machine_that_is_down_does_not_block_staging() {
    let mut case = Case::of(&[
        "cp-01 staged ready",
        "w-01 staging down",
        "w-02 staged ready",
    ]);
    assert_eq!(case.moves(), NOTHING, "w-01 uses up the budget");
    assert_eq!(case.step().state, State::Unhealthy);
    case.strategy.max_unavailable_workers =
        k8s_openapi::apimachinery::pkg::util::intstr::IntOrString::Int(2);
    assert_eq!(case.moves(), ["activate w-02"]);
}

#[test]
fn workers_are_updated_one_at_a_time_before_control_plane_nodes() {
    let table: &[(&[&str], &[&str])] = &[
        (
            &[
                "cp-01 staged ready",
                "w-01 staged ready",
                "w-02 staged ready",
            ],
            &["activate w-01"],
        ),
        (
            &[
                "cp-01 staged ready",
                "w-01 changing down",
                "w-02 staged ready",
            ],
            &[],
        ),
        (
            &[
                "cp-01 staged ready",
                "w-01 arrived ready",
                "w-02 staged ready",
            ],
            &["settle w-01"],
        ),
        (
            &[
                "cp-01 staged ready",
                "w-01 current ready",
                "w-02 staged ready",
            ],
            &["activate w-02"],
        ),
        (
            &[
                "cp-01 staged ready",
                "cp-02 staged ready",
                "w-01 current ready",
            ],
            &["activate cp-01"],
        ),
        (
            &[
                "cp-01 current ready",
                "cp-02 staged ready",
                "w-01 current ready",
            ],
            &["activate cp-02"],
        ),
        (&["cp-01 current ready", "w-01 current ready"], &[]),
    ];
    for (lines, expected) in table {
        assert_eq!(moves(lines), *expected, "{lines:?}");
    }
}

#[test]
fn an_explicit_order_is_respected() {
    let mut case = Case::of(&["cp-01 staged ready", "w-01 staged ready"]);
    case.strategy.order = RolloutOrder::ControlPlaneFirst;
    assert_eq!(case.moves(), ["activate cp-01"]);
    let mut case = Case::of(&["cp-01 changing ready", "w-01 staged ready"]);
    case.strategy.order = RolloutOrder::ControlPlaneFirst;
    assert_eq!(case.moves(), NOTHING);
}

#[test]
fn a_machine_that_is_down_is_updated_first() {
    assert_eq!(
        moves(&[
            "cp-01 staged ready",
            "w-01 staged ready",
            "w-02 staged down"
        ]),
        ["activate w-02"]
    );
    assert_eq!(
        moves(&[
            "cp-01 staged ready",
            "cp-02 staged down",
            "w-01 staged ready"
        ]),
        ["activate cp-02", "activate w-01"]
    );
}

#[test]
fn a_control_plane_node_goes_down_only_while_all_others_are_healthy() {
    let others_down = Case::of(&[
        "cp-01 staged ready",
        "cp-02 current down",
        "cp-03 current ready",
    ]);
    assert_eq!(others_down.moves(), NOTHING);
    assert_eq!(others_down.step().state, State::Unhealthy);
    let three = [
        "cp-01 staged ready",
        "cp-02 current ready",
        "cp-03 current ready",
    ];
    let sick =
        Case::of(&three).etcd(&[("cp-01", Healthy), ("cp-02", Unhealthy), ("cp-03", Healthy)]);
    assert_eq!(sick.moves(), NOTHING);
    assert!(sick.waits_for().contains("etcd member of cp-02"));
    let well = Case::of(&three).etcd(&[("cp-01", Healthy), ("cp-02", Healthy), ("cp-03", Healthy)]);
    assert_eq!(well.moves(), ["activate cp-01"]);
    let mut unready = Case::of(&three);
    unready.view().not_ready = Some("etcd failed".to_owned());
    assert_eq!(unready.moves(), NOTHING);
    let joining = Case::of(&["cp-01 staged ready", "cp-02 new down"]);
    assert_eq!(joining.moves(), NOTHING);
}

#[test]
fn a_control_plane_node_that_is_down_is_not_restarted_while_the_quorum_needs_it() {
    let lines = [
        "cp-01 staged down",
        "cp-02 staged ready",
        "cp-03 staged ready",
    ];
    let counts =
        Case::of(&lines).etcd(&[("cp-01", Healthy), ("cp-02", Healthy), ("cp-03", Unhealthy)]);
    assert_eq!(counts.moves(), NOTHING);
    let does_not =
        Case::of(&lines).etcd(&[("cp-01", Unhealthy), ("cp-02", Healthy), ("cp-03", Healthy)]);
    assert_eq!(does_not.moves(), ["activate cp-01"]);
}

#[test]
fn one_or_two_control_plane_nodes_are_updated_with_a_warning() {
    for (lines, word) in [
        (&["cp-01 staged ready"][..], "only control plane"),
        (&["cp-01 staged ready", "cp-02 staged ready"], "no quorum"),
    ] {
        let step = Case::of(lines).step();
        assert_eq!(step.moves.len(), 1);
        assert!(
            step.remarks.iter().any(|remark| remark.contains(word)),
            "{step:?}"
        );
        assert!(
            step.remarks
                .iter()
                .any(|remark| remark.contains("no etcd members"))
        );
    }
}

#[test]
fn no_healthy_node_is_disrupted_right_after_an_outage() {
    let back = |mut case: Case, seconds: i64| {
        case.view().back_since = Some(at(NOW - seconds));
        case
    };
    for lines in [
        &["cp-01 staged ready"][..],
        &["cp-01 current ready", "w-01 staged ready"],
        &["cp-01 current ready", "w-01 draining ready"],
    ] {
        let drained = || {
            let mut case = Case::of(lines);
            case.view().draining.insert("w-01".to_owned(), vec![]);
            case
        };
        let case = back(drained(), 89);
        assert_eq!(case.moves(), NOTHING, "{lines:?}");
        let waits_for = case.waits_for();
        assert!(
            waits_for.contains("became reachable again at"),
            "{waits_for}"
        );
        assert_eq!(back(drained(), 90).moves().len(), 1, "{lines:?}");
    }
    let leaves = || Case::of(&["cp-01 current ready"]).leaving(&["w-01 current ready"]);
    assert_eq!(back(leaves(), 89).moves(), NOTHING);
    assert_eq!(back(leaves(), 90).moves(), ["remove w-01"]);
    let down = back(Case::of(&["cp-01 current ready", "w-01 staged down"]), 1);
    assert_eq!(down.moves(), ["activate w-01"], "the update may repair it");
}

#[test]
fn no_healthy_node_is_disrupted_while_the_cluster_is_unreachable() {
    let silent = |lines: &[&str]| Case::of(lines).silent().moves();
    assert_eq!(
        silent(&["cp-01 staged ready", "w-01 staged ready"]),
        NOTHING
    );
    assert_eq!(
        silent(&["cp-01 staged down", "w-01 staged ready"]),
        ["activate cp-01"]
    );
    // An earlier rollout left the machine in an unknown state, which only an update can repair.
    let mut case = Case::of(&["cp-01 staged ready"]).silent();
    case.members[0].marks.changing_since = Some(at(NOW - 100));
    assert_eq!(case.moves(), ["activate cp-01"]);
}

#[test]
fn a_failed_node_is_rolled_back_and_stops_the_rollout() {
    let case = Case::of(&[
        "cp-01 staged ready",
        "w-01 not-activated ready",
        "w-02 staged ready",
    ]);
    assert_eq!(case.moves(), ["roll back w-01"]);
    let failed = Case::of(&[
        "cp-01 staged ready",
        "w-01 failed ready",
        "w-02 staged ready",
    ]);
    assert_eq!(failed.moves(), NOTHING);
    assert!(matches!(failed.step().state, State::Failed { .. }));
    let mut stop = Case::of(&[
        "cp-01 staged ready",
        "w-01 not-activated down",
        "w-02 staged ready",
    ]);
    stop.strategy.on_failure = FailurePolicy::Stop;
    assert_eq!(stop.moves(), NOTHING);
    assert!(matches!(stop.step().state, State::Failed { .. }));
}

#[test]
fn a_node_that_is_not_ready_in_time_fails_its_update() {
    let mut case = Case::of(&["w-01 changing down"]);
    assert_eq!(case.moves(), NOTHING);
    case.members[0].marks.changing_since = Some(at(NOW - 601));
    assert_eq!(case.moves(), ["roll back w-01"]);
    case.members[0].marks.previous = None;
    assert_eq!(case.moves(), ["note failure w-01"]);
}

#[test]
fn a_failure_of_another_rollout_does_not_count() {
    let mut case = Case::of(&["cp-01 current ready", "w-01 failed ready"]);
    case.members[1].marks.failure.as_mut().unwrap().attempt = "another".to_owned();
    assert_eq!(case.moves(), ["stage w-01"]);
}

#[test]
fn a_paused_rollout_completes_updates_in_progress_and_starts_no_others() {
    let paused = |lines: &[&str]| {
        let mut case = Case::of(lines);
        case.paused = true;
        case
    };
    assert_eq!(paused(&["w-01 old ready"]).moves(), NOTHING);
    assert_eq!(paused(&["w-01 staged ready"]).step().state, State::Paused);
    let mut draining = paused(&["w-01 draining ready", "w-02 staged ready"]);
    draining.view().draining.insert("w-01".to_owned(), vec![]);
    assert_eq!(draining.moves(), ["activate w-01"]);
    assert_eq!(
        paused(&["w-01 arrived ready", "w-02 staged ready"]).moves(),
        ["settle w-01"]
    );
}

fn pod(name: &str) -> DrainedPod {
    DrainedPod {
        namespace: "default".to_owned(),
        name: name.to_owned(),
        uid: "uid".to_owned(),
        is_leaving: false,
        has_empty_dir: false,
        has_controller: true,
        held_by: None,
    }
}
