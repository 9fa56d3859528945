//! Plays restores and recoveries against a model of hosts and etcd.
//!
//! Between any two actions, the operator may be killed, any host may lose power or return, a script may fail or
//! lose its connection, and the user may cancel. The model is stricter than etcd: old members are never told that
//! they were removed.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use jiff::Timestamp;
use nico_api::etcd_restore::{Mark, Part, RestoreInProgress, RestoreStep};
use nico_api::machine_operation::OperationPhase;
use nico_distribution::{ApiServer, Distribution, Inspection, LocalEtcd, Stage, Survey};
use nico_etcd::{Member, MemberId, Report};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::guard;
use super::plan::{self, Action};
use super::proposal::Host;
use crate::archive::Manifest;
use crate::error::Error;

const RUNS: u64 = 3000;
const STEPS: usize = 300;

/// An etcd cluster, numbered by its creation.
type Cluster = usize;

#[derive(Clone, Debug, Default)]
struct Node {
    is_on: bool,
    /// Counts the returns from a loss of power.
    boots: u32,
    has_system: bool,
    data: Option<Cluster>,
    /// The data that a restore has set aside.
    replaced: Option<Cluster>,
    restore: String,
    stage: Stage,
    is_fenced: bool,
    /// Lifts the fence until the next boot.
    has_permit: bool,
    backup: Option<String>,
    mark: Option<Mark>,
    /// The rest of the guard's plan, with the mark that it was made for.
    guard: VecDeque<(guard::Action, Mark)>,
}

impl Node {
    fn runs(&self) -> Option<Cluster> {
        self.data
            .filter(|_| self.is_on && self.has_system && (!self.is_fenced || self.has_permit))
    }

    fn put_back(&mut self, keeps: Option<&String>) {
        if keeps == Some(&self.restore) {
            self.replaced = None;
        } else if self.stage == Stage::Replaced {
            self.data = self.replaced.take();
        }
    }

    fn stop(&mut self, id: &str, keeps: Option<&String>) {
        (self.is_fenced, self.has_permit) = (true, false);
        if self.restore != id || self.stage == Stage::Released {
            self.put_back(keeps);
            (self.restore, self.stage) = (id.to_owned(), Stage::Stopped);
        }
    }

    fn is_current(&self) -> bool {
        self.mark.iter().all(|it| it.part == Part::Rejoining)
    }

    fn clean_up(&mut self) {
        if self.is_on && self.stage == Stage::Released {
            (self.restore, self.backup) = (String::new(), None);
        }
    }

    fn release(&mut self) {
        (self.stage, self.is_fenced, self.has_permit) = (Stage::Released, false, false);
        (self.replaced, self.backup) = (None, None);
    }
}

struct World {
    random: StdRng,
    nodes: Vec<Node>,
    /// The members of each cluster.
    members: Vec<BTreeSet<usize>>,
    /// The cluster whose data counts.
    current: Cluster,
    /// The EtcdRestore, without its hosts.
    restore: Option<plan::Observed>,
    restores: usize,
    /// The last restore that has revoked the kubeconfigs.
    revoked: String,
    /// The rest of the restore's plan, with the state that it was made for.
    pending: (VecDeque<Action>, plan::Observed),
    /// The boots that a plan has seen when it decided to start its first node. NICO cannot stop a later one in time.
    seen: BTreeMap<usize, u32>,
    has_faults: bool,
    log: Vec<String>,
    outcomes: BTreeSet<String>,
}

impl World {
    fn new(seed: u64) -> Self {
        let mut random = StdRng::seed_from_u64(seed);
        let size = [1, 3, 3, 3, 5][random.random_range(0..5)];
        let node = Node {
            is_on: true,
            has_system: true,
            data: Some(0),
            ..Node::default()
        };
        let mut nodes = vec![node; size];
        for node in nodes.iter_mut().skip(random.random_range(0..=size)) {
            match random.random_range(0..3) {
                0 => (node.data, node.has_system) = (None, false),
                _ => node.is_on = false,
            }
        }
        Self {
            random,
            nodes,
            members: vec![(0..size).collect()],
            current: 0,
            restore: None,
            restores: 0,
            revoked: String::new(),
            pending: Default::default(),
            seen: BTreeMap::new(),
            has_faults: true,
            log: vec![],
            outcomes: BTreeSet::new(),
        }
    }

    fn happens(&mut self, probability: f64) -> bool {
        self.has_faults && self.random.random_bool(probability)
    }

    /// The running members of a cluster, if they are a quorum.
    fn quorum(&self, cluster: Cluster) -> Option<Vec<usize>> {
        let members = &self.members[cluster];
        let running = Vec::from_iter(
            members
                .iter()
                .copied()
                .filter(|it| self.nodes[*it].runs() == Some(cluster)),
        );
        (running.len() * 2 > members.len()).then_some(running)
    }

    fn quorums(&self) -> Vec<Vec<usize>> {
        (0..self.members.len())
            .filter_map(|it| self.quorum(it))
            .collect()
    }

    fn survey(&self, index: usize) -> Option<Survey> {
        let node = Some(&self.nodes[index]).filter(|it| it.is_on)?;
        let has_leader = node.runs().and_then(|it| self.quorum(it)).is_some();
        let report = Report {
            leader: has_leader.then_some(MemberId(1)),
            members: vec![Member::default()],
            ..Report::default()
        };
        Some(Survey {
            inspection: Inspection {
                distribution: node.has_system.then_some(Distribution::K3s),
                api_server: if has_leader {
                    ApiServer::Ready
                } else {
                    ApiServer::Unknown
                },
                etcd: match (node.runs(), node.data) {
                    (Some(_), _) => LocalEtcd::Running(report),
                    (None, Some(_)) => LocalEtcd::Down(String::new()),
                    (None, None) => LocalEtcd::NoData,
                },
                ..Inspection::default()
            },
            restore: node.restore.clone(),
            stage: node.stage,
            is_fenced: node.is_fenced && !node.has_permit,
            backup: node.backup.clone(),
            has_system: node.has_system,
            ..Survey::default()
        })
    }

    fn server(&self) -> Option<usize> {
        (0..self.nodes.len()).find(|it| {
            self.nodes[*it].is_current() && self.survey(*it).is_some_and(|it| it.serves())
        })
    }

    fn request(&mut self, has_backup: bool) {
        self.restores += 1;
        let manifest = Manifest {
            distribution: Some("k3s".to_owned()),
            ..Manifest::default()
        };
        self.restore = Some(plan::Observed {
            id: format!("restore-{}", self.restores),
            backup: has_backup.then(|| "backup".to_owned()),
            manifest: has_backup.then_some(Ok(manifest)),
            undo_name: Some("undo".to_owned()),
            is_approved: true,
            is_down: true,
            ..plan::Observed::default()
        });
    }

    fn step_restore(&mut self) {
        let Some(restore) = &self.restore else {
            return;
        };
        let Some(action) = self.pending.0.pop_front() else {
            let host = |(index, node): (usize, &Node)| Host {
                name: index.to_string(),
                is_selected: true,
                mark: node.mark.clone(),
                survey: self.survey(index),
            };
            let observed = plan::Observed {
                hosts: self.nodes.iter().enumerate().map(host).collect(),
                ..restore.clone()
            };
            let actions = plan::plan(&observed, Timestamp::UNIX_EPOCH);
            if actions.contains(&Action::Start) {
                self.seen = self
                    .nodes
                    .iter()
                    .enumerate()
                    .filter(|(_, it)| it.is_on)
                    .map(|(index, it)| (index, it.boots))
                    .collect();
            }
            self.pending = (actions.into(), observed);
            return;
        };
        self.log.push(match &action {
            Action::Report(it) => format!("{:?} {:?}", it.step, it.message),
            other => format!("{other:?}"),
        });
        if let Err(error) = self.perform(&action) {
            self.log.push(format!("{error:?}"));
            self.pending.0 =
                plan::after_error(&self.pending.1, &action, &error, Timestamp::UNIX_EPOCH).into();
        }
    }

    fn perform(&mut self, action: &Action) -> Result<(), Error> {
        let (fails, is_cut_off) = (self.happens(0.15), self.happens(0.1));
        let restore = self.restore.as_mut().unwrap();
        let first = restore
            .status
            .machine
            .as_ref()
            .map_or(0, |it| it.parse().unwrap());
        let (id, node) = (&restore.id, &mut self.nodes[first]);
        match action {
            Action::Report(status) => {
                if status.step == Some(RestoreStep::Completing)
                    && restore.status.step != status.step
                {
                    self.current = node.data.unwrap();
                }
                assert!(status.phase != Some(OperationPhase::Succeeded) || self.revoked == *id);
                restore.status = (**status).clone();
                return Ok(());
            }
            Action::SetFinalizer(false) => {
                self.outcomes.insert(format!(
                    "{:?} {:?} {}",
                    restore.status.phase,
                    restore.status.step,
                    restore.backup.is_some()
                ));
                self.restore = None;
                return Ok(());
            }
            Action::Mark(name, mark) => {
                self.nodes[name.parse::<usize>().unwrap()].mark = Some(mark.clone());
            }
            Action::Unmark => node.mark = None,
            Action::BackUp(_) => {
                restore.undo_result = Some(if fails {
                    Err("no space".to_owned())
                } else {
                    Ok(())
                });
            }
            Action::CleanUp => node.clean_up(),
            Action::SetFinalizer(true) | Action::Reconnect => {}
            _ if !node.is_on => return Err(Error::Interrupted("off".to_owned())),
            Action::Revoke if fails => return Err(Error::Failed("a webhook refuses".to_owned())),
            Action::Revoke => self.revoked.clone_from(id),
            Action::Upload => node.backup = Some(id.clone()),
            Action::Stop => node.stop(id, node.mark.clone().and_then(|it| it.keeps).as_ref()),
            Action::Start | Action::Complete if node.restore != *id => {
                return Err(Error::Failed("not stopped".to_owned()));
            }
            Action::Start => {
                assert!(
                    restore.status.undo_backup.is_none() || restore.undo_result == Some(Ok(()))
                );
                if node.stage == Stage::Stopped {
                    (node.replaced, node.stage) = (node.data.take(), Stage::Replaced);
                }
                if node.data.is_none() {
                    if fails || restore.backup.is_none() && node.replaced.is_none() {
                        return Err(Error::Failed("etcd does not start".to_owned()));
                    }
                    node.data = Some(self.members.len());
                    self.members.push([first].into());
                }
                node.has_permit = true;
            }
            Action::Complete => node.release(),
        }
        match is_cut_off {
            true => Err(Error::Interrupted("the response was lost".to_owned())),
            false => Ok(()),
        }
    }

    fn step_guard(&mut self, index: usize) {
        let (server, host, is_cut_off) = (self.server(), self.survey(index), self.happens(0.1));
        let node = &mut self.nodes[index];
        let Some((action, mark)) = node.guard.pop_front() else {
            if let Some(mark) = node.mark.clone() {
                let observed = guard::Observed {
                    mark: mark.clone(),
                    is_claimed: true,
                    host,
                    has_server: server.is_some(),
                };
                node.guard = guard::plan(&observed)
                    .into_iter()
                    .map(|it| (it, mark.clone()))
                    .collect();
            }
            return;
        };
        self.log
            .push(format!("{action:?} on {index} for {}", mark.restore));
        match action {
            _ if node.mark.as_ref() != Some(&mark) => node.guard.clear(),
            guard::Action::Unmark => node.mark = None,
            guard::Action::MarkRejoining => {
                node.mark = Some(Mark {
                    part: Part::Rejoining,
                    is_stale: false,
                    ..mark
                });
            }
            _ if !node.is_on => node.guard.clear(),
            guard::Action::Stop => node.stop(&mark.restore, mark.keeps.as_ref()),
            guard::Action::Resume => {
                node.put_back(mark.keeps.as_ref());
                node.release();
                node.clean_up();
            }
            guard::Action::Empty | guard::Action::Release if node.restore != mark.restore => {
                node.guard.clear();
            }
            guard::Action::Empty => {
                (node.data, node.replaced, node.stage) = (None, None, Stage::Emptied);
            }
            guard::Action::HandOver | guard::Action::Reconnect => {}
            guard::Action::Finish => node.clean_up(),
            guard::Action::Release => node.release(),
        }
        if is_cut_off {
            node.guard.clear();
        }
    }

    /// The cluster controller answers a restore and activates its first node. Otherwise it joins an empty node.
    fn step_cluster(&mut self) {
        let server = self.server().and_then(|it| self.nodes[it].data);
        match &mut self.restore {
            Some(restore) if restore.status.phase == Some(OperationPhase::Running) => {
                let node = &mut self.nodes[restore
                    .status
                    .machine
                    .as_ref()
                    .unwrap()
                    .parse::<usize>()
                    .unwrap()];
                node.has_system |= restore.status.needs_system && node.is_on;
                restore.answer = Some(RestoreInProgress::default());
            }
            _ => {
                let is_empty =
                    |it: &Node| it.is_on && it.data.is_none() && it.is_current() && !it.is_fenced;
                if let Some((cluster, index)) = server.zip(self.nodes.iter().position(is_empty)) {
                    (self.nodes[index].data, self.nodes[index].has_system) = (Some(cluster), true);
                    self.members[cluster].insert(index);
                }
            }
        }
    }

    fn step(&mut self) {
        let index = self.random.random_range(0..self.nodes.len());
        match self.random.random_range(0..8) {
            0..3 => self.step_restore(),
            3..6 => self.step_guard(index),
            _ => self.step_cluster(),
        }
        if self.happens(0.03) {
            self.log.push("the operator is killed".to_owned());
            self.pending.0.clear();
            self.nodes.iter_mut().for_each(|it| it.guard.clear());
        }
        if self.happens(0.02) {
            self.switch(index, !self.nodes[index].is_on);
        }
        if self.restore.is_none() && self.happens(0.1) {
            let has_backup = self.random.random_bool(0.3);
            self.request(has_backup);
        }
        if self.happens(0.004)
            && let Some(restore) = &mut self.restore
        {
            restore.canceled = Some("canceled".to_owned());
        }
    }

    fn switch(&mut self, index: usize, is_on: bool) {
        self.log.push(format!("{index} is on: {is_on}"));
        let node = &mut self.nodes[index];
        if node.is_on != is_on {
            (node.is_on, node.has_permit, node.boots) = (is_on, false, node.boots + 1);
        }
    }

    fn has_copy(&self) -> bool {
        self.nodes
            .iter()
            .any(|it| [it.data, it.replaced].contains(&Some(self.current)))
    }

    /// A second quorum consists only of hosts that have booted unseen, and that the guard is about to stop.
    fn check_one_cluster(&self) -> Result<(), String> {
        let quorums = self.quorums();
        let is_returning = |index: &usize| {
            let node = &self.nodes[*index];
            !node.is_current() && !node.is_fenced && self.seen.get(index) != Some(&node.boots)
        };
        let clusters = quorums.iter().filter(|it| !it.iter().all(is_returning));
        if clusters.count() > 1 {
            Err(format!("two clusters: {quorums:?}"))
        } else {
            Ok(())
        }
    }

    fn run(&mut self, steps: usize) -> Result<(), String> {
        for _ in 0..steps {
            let had_copy = self.has_copy();
            self.step();
            self.check_one_cluster()?;
            if had_copy && !self.has_copy() {
                return Err("the last copy of the data is deleted".to_owned());
            }
        }
        Ok(())
    }

    /// Once the faults end, every node serves one cluster, after at most one more restore.
    fn converge(&mut self) -> Result<(), String> {
        self.has_faults = false;
        (0..self.nodes.len()).for_each(|it| self.switch(it, true));
        self.settle()?;
        if self.server().is_none() {
            self.request(true);
            self.settle()?;
        }
        match self.is_settled() {
            true => Ok(()),
            false => Err("the cluster does not converge".to_owned()),
        }
    }

    fn settle(&mut self) -> Result<(), String> {
        for _ in 0..STEPS * 5 {
            if self.is_settled() {
                break;
            }
            self.run(1)?;
        }
        Ok(())
    }

    fn is_settled(&self) -> bool {
        let serves = |it: &Node| it.mark.is_none() && it.runs() == Some(self.current);
        self.restore.is_none() && self.nodes.iter().all(serves)
    }
}

#[test]
fn no_fault_leaves_two_clusters_or_deletes_the_last_copy_of_the_data() {
    let number = |name| {
        std::env::var(name)
            .ok()
            .map(|it| it.parse::<u64>().unwrap())
    };
    let start = number("NICO_SIMULATOR_SEED").unwrap_or(0);
    let mut outcomes = BTreeSet::new();
    for seed in start..start + RUNS {
        let mut world = World::new(seed);
        if let Err(violation) = world.run(STEPS).and_then(|()| world.converge()) {
            world.log.dedup();
            panic!(
                "seed {seed}: {violation}\n{}\n{:?}",
                world.log.join("\n"),
                world.nodes
            );
        }
        outcomes.append(&mut world.outcomes);
    }
    for has_backup in [false, true] {
        for (phase, step) in [
            ("Succeeded", "Completing"),
            ("Failed", "Undoing"),
            ("Failed", "Completing"),
        ] {
            let outcome = format!("Some({phase}) Some({step}) {has_backup}");
            assert!(outcomes.contains(&outcome), "no run ended with {outcome}");
        }
    }
}
