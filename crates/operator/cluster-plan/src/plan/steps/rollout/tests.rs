//! Tests for the rules of a rollout, mostly as tables of small clusters. This file has the fixtures.

mod blame;
mod control_plane;
mod credentials;
mod defragmenting;
mod disruptions;
mod drain;
mod etcd;
mod failures;
mod gates;
mod health;
mod joining;
mod order;
mod outages;
mod permits;
mod placement;
mod removal;
mod restarts;
mod staging;
mod trials;
mod unknowns;
mod versions;
mod waves;
mod windows;

use std::collections::BTreeMap;

use nico_api::kubernetes_cluster::{
    Drain as DrainStrategy, FailurePolicy, RolloutOrder, RolloutStrategy,
};
use nico_api::node_change::health_check::Phase;
use nico_api::node_change::{Drain, FailedStep, NodeChange};
use nico_api::reason::BlockerReason;
use nico_api::{MachineOperation, NixosConfigurationSpec};
use nico_distribution::{ApiServer, Distribution, LocalEtcd};
use nico_drain::DrainedPod;

use super::*;
use crate::fixtures::at;
use crate::observed::{EtcdMember, Node, View, Workload};
use crate::plan::known::etcd::{Membership, Peer};
use crate::plan::known::evidence::Evidence;
use crate::plan::known::facts::Facts;
use crate::plan::known::host::Host;
use crate::plan::known::join::JoinState;
use crate::plan::known::place::Departure;
use crate::plan::known::readiness::{
    ApplyError, ConfigurationState, EmptyDisk, NodeState, Progress, StagedRevision,
};
use crate::role::Role;
use EtcdMember::{Healthy, Joining, Unhealthy};

const ATTEMPT: &str = "this";
const NOW: i64 = 10_000;

/// Builds a machine from three words: its name, which implies the role; its state in the rollout, such
/// as `old`, `staged` or `current`; and the state of its Node, `ready`, `down` or `missing`.
pub(in crate::plan) fn member(line: &str) -> MachineState {
    let words: Vec<&str> = line.split(' ').collect();
    let [name, state, health] = words[..] else {
        panic!("{line}");
    };
    let progress = |error| Progress {
        message: "the configuration's message".to_owned(),
        reason: None,
        step: None,
        error,
    };
    let since = |seconds: i64| Some(at(NOW - seconds));
    let configuration = match state {
        "none" => ConfigurationState::Absent,
        "new" | "new-old" | "new-staged" => ConfigurationState::New(progress(ApplyError::None)),
        "new-failed" => ConfigurationState::New(progress(ApplyError::NotActivated)),
        "staging" if health == "down" => {
            ConfigurationState::Staging(progress(ApplyError::Unreachable))
        }
        "staging" => ConfigurationState::Staging(progress(ApplyError::None)),
        "stalled" => ConfigurationState::Staging(progress(ApplyError::Stalled)),
        "staged" | "draining" => ConfigurationState::Staged(StagedRevision::default()),
        "staged-same" => ConfigurationState::Staged(StagedRevision {
            is_running: true,
            ..StagedRevision::default()
        }),
        "changing" => ConfigurationState::Behind(progress(ApplyError::None)),
        "not-activated" => ConfigurationState::Behind(progress(ApplyError::NotActivated)),
        "old" | "activated" | "verified" | "updated" | "current" | "failed" | "drifted" => {
            ConfigurationState::Applied
        }
        _ => panic!("{line}"),
    };
    let in_progress = matches!(
        state,
        "changing" | "not-activated" | "activated" | "verified"
    );
    let failure = || Failure {
        attempt: ATTEMPT.to_owned(),
        step: FailedStep::Activate,
        message: "status 4".to_owned(),
        ..Failure::default()
    };
    MachineState {
        machine: name.parse().unwrap(),
        facts: Facts::default(),
        departure: None,
        placement: Default::default(),

        role: match name.starts_with("cp") {
            true => Role::ControlPlane,
            false => Role::Worker,
        },
        configuration,
        updated: !matches!(state, "none" | "new-old" | "old" | "failed"),
        has_drifted: state == "drifted",
        references_secret_directly: false,
        has_old_token: false,
        has_old_settings: false,
        runs_desired: false,
        has_old_members: false,
        joins_with_proven_commit: false,
        has_joined_with_proven_commit: false,
        runs_commit: matches!(
            state,
            "drifted" | "updated" | "current" | "activated" | "verified"
        ),

        node: match health {
            "down" => NodeState::NotReady("kubelet stopped posting status".to_owned()),
            "missing" => NodeState::Missing(String::new()),
            _ => NodeState::Ready,
        },
        is_fresh: true,
        is_on_hold: matches!(
            state,
            "new-staged" | "staging" | "stalled" | "staged" | "staged-same" | "draining"
        ),
        disk: EmptyDisk::default(),
        observed_node: (health != "missing").then(|| Node {
            name: name.to_owned(),
            ready: health == "ready",
            is_tainted: name.starts_with("cp"),
            drain: (state == "draining").then_some(Drain {
                since: at(NOW - 10),
                attempt: ATTEMPT.to_owned(),
                cordoned: true,
            }),
            ..Node::default()
        }),
        awaits_reboot: false,
        may_reboot: false,
        has_deferred_reboot: false,
        host: Host {
            is_available: true,
            ..Host::default()
        },
        join: JoinState::default(),
        operations: vec![],
        record: NodeChange {
            health_check: HealthCheck {
                phase: if state == "verified" {
                    Phase::Passed
                } else {
                    Phase::Pending
                },
                ..HealthCheck::default()
            },
            changing_since: in_progress.then(|| since(10)).flatten(),
            failure: (state == "failed").then(failure),
            previous: (!state.starts_with("new") && state != "current")
                .then(|| NixosConfigurationSpec::default().into()),
            ..NodeChange::default()
        },
    }
}

pub(in crate::plan) fn reinstalled() -> Evidence {
    Evidence {
        has_new_machine_id: true,
        has_lost_data: Some(true),
        ..Evidence::default()
    }
}

struct Case {
    members: Vec<MachineState>,
    hosts: BTreeMap<String, Evidence>,
    excluded: Vec<MachineState>,
    leaving: Vec<MachineState>,
    workload: Workload,
    strategy: RolloutStrategy,
    paused: bool,
    closed_window: Option<crate::plan::permitted::window::Closed>,
    awaited_backup: Option<&'static str>,
    distribution: Option<Distribution>,
    etcd: Option<Membership>,
    requested: Vec<MachineOperation>,
    restarts: BTreeMap<MachineName, Need>,
}

impl Case {
    /// A reachable cluster with draining disabled.
    fn of(lines: &[&str]) -> Self {
        let members: Vec<MachineState> = lines.iter().map(|line| member(line)).collect();
        let nodes = members
            .iter()
            .filter_map(|member| member.observed_node.clone());
        Self {
            workload: Workload::Reachable(View {
                nodes: nodes.collect(),
                ..View::default()
            }),
            members,
            hosts: BTreeMap::new(),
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
            closed_window: None,
            awaited_backup: None,
            distribution: None,
            etcd: None,
            requested: vec![],
            restarts: BTreeMap::new(),
        }
    }

    /// Adds leaving machines in the notation of [`member`]. The prefix `gone` marks a deleted Machine.
    fn leaving(mut self, lines: &[&str]) -> Self {
        for line in lines {
            let mut member = member(line.trim_start_matches("gone "));
            member.departure = Some(match line.starts_with("gone ") {
                true => Departure::Forced,
                false => Departure::Deselected,
            });
            self.view().nodes.extend(member.observed_node.clone());
            self.leaving.push(member);
        }
        self
    }

    fn drained(mut self) -> Self {
        self.strategy.drain.enabled = true;
        self
    }

    fn machine(&mut self, name: &str) -> &mut MachineState {
        let mut members = self.members.iter_mut();
        members.find(|it| it.machine.as_str() == name).unwrap()
    }

    fn host(&mut self, name: &str) -> &mut Evidence {
        self.hosts.entry(name.to_owned()).or_default()
    }

    fn view(&mut self) -> &mut View {
        match &mut self.workload {
            Workload::Reachable(view) => view,
            other => panic!("{other:?}"),
        }
    }

    /// Adds etcd members as NICO infers them from Nodes, without IDs or a leader.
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

    /// Sets a known distribution, and adds members as etcd itself lists them. IDs count from 1, and the first
    /// member is the leader.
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

    fn unreachable(mut self) -> Self {
        self.workload = Workload::Unreachable {
            is_rejected: false,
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
        self.with_input(|_| {}, plan)
    }

    /// Calls `run` with the input of the planner, after `edit` has seen each machine with its facts.
    fn with_input<T>(
        &self,
        edit: impl Fn(&mut MachineState),
        run: impl FnOnce(&RolloutInput<'_>) -> T,
    ) -> T {
        let (mut members, mut excluded, mut leaving) = (
            self.members.clone(),
            self.excluded.clone(),
            self.leaving.clone(),
        );
        for machine in members.iter_mut().chain(&mut excluded).chain(&mut leaving) {
            let host = self.hosts.get(machine.machine.as_str()).cloned();
            let host = host.unwrap_or_default();
            machine.host.control_plane = host.control_plane();
            machine.host.problem = host.problem();
            machine.facts = Facts::of(machine, &host, self.etcd.as_ref());
            edit(machine);
        }
        run(&RolloutInput {
            replaced: &[],
            awaited_backup: self.awaited_backup,
            machines: &members,
            excluded: &excluded,
            released: &[],
            is_inspected: self.hosts.values().any(|it| it.inspection.is_some()),
            distribution: self.distribution,
            etcd: self.etcd.as_ref(),
            requested: &Vec::from_iter(&self.requested),
            leaving: &leaving,
            restarts: &self.restarts,
            is_complete: true,
            has_all_control_planes: true,
            workload: &self.workload,
            disturbed: &[],
            strategy: &self.strategy,
            gates: &self.strategy.gates,
            skips_soak: false,
            remediation: None,
            spares: &BTreeMap::new(),
            attempt: ATTEMPT,
            is_resolved: true,
            commit: None,
            inputs: None,
            unreadable: None,
            failure_so_far: None,
            started_at: Timestamp::default(),
            is_new_revision: false,
            order_so_far: None,
            rollback: None,
            removal_backup: self.awaited_backup,
            pending_removals: &[],
            pending_taints: &[],
            settings_blocker: None,
            paused: self.paused,
            closed_window: self.closed_window.as_ref(),
            now: at(NOW),
        })
    }

    /// The Pods whose eviction is requested.
    fn evictions(&self) -> Vec<String> {
        let moves = self.step().moves.into_iter();
        Vec::from_iter(moves.filter_map(|(_, step)| match step {
            Move::Act(Action::EvictPod { name, .. }) => Some(name),
            _ => None,
        }))
    }

    fn moves(&self) -> Vec<String> {
        let word = |what: &Move| match what {
            Move::Create(_) => "create",
            Move::StageJoin => "stage join of",
            Move::Readopt => "readopt",
            Move::Join(_) => "join",
            Move::RequestJoin { .. } => "request join of",
            Move::UpdateJoinTarget(_) => "retarget",
            Move::ReplaceFirstRevision(_) => "replace revision of",
            Move::Unstage => "unstage",
            Move::Stage => "stage",
            Move::Record => "record",
            Move::RecordHealth(_) => "record health of",
            Move::RemoveEtcdMember { .. } => "remove a member from",
            Move::Activate(..) => "activate",
            Move::Restart(..) => "restart",
            Move::Complete => "complete",
            Move::KeepTrial(_) => "keep",
            Move::FallBack(..) => "fall back",
            Move::ForgetPrevious => "forget previous spec of",
            Move::RestartCheck => "restart check of",
            Move::RollBack(_, Some(_)) => "roll back",
            Move::RollBack(_, None) => "defer rollback of",
            Move::Renew(_) => "renew permit of",
            Move::Release => "release",
            Move::Repair(..) => "repair",
            Move::RecordRemediation(_) => "record remediation of",
            Move::Taint(..) => "taint",
            Move::Act(Action::EditNode { .. }) => "edit",
            Move::Act(Action::WithdrawApproval(_)) => "withdraw approval of",
            Move::RecordFailure(_) => "record failure of",
            Move::Remove(_) => "remove",
            Move::Act(Action::DrainNode { .. }) => "drain",
            Move::Act(Action::EvictPod { .. }) => "evict",
            Move::Act(Action::RestoreNode { .. }) => "restore",
            Move::DeleteNode(..) => "delete node of",
            Move::Act(Action::DeleteNodePassword { .. }) => "delete password of",
            Move::Approve(operation, _) if operation.etcd_member.is_some() => "approve removal by",
            Move::Approve(..) => "reboot",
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
