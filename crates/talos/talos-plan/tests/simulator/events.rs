//! Faults, changes of the repository, and the commands that people give.

use std::time::Duration;

use nico_talos_config::Version;
use nico_talos_plan::{Goal, Patience, Request};

use crate::machine::{Cordon, Fate, Faults};
use crate::world::World;

/// A command with short limits, so that few steps are spent on waiting.
pub(crate) fn request(goal: Goal, nodes: &[&str]) -> Request {
    Request {
        goal,
        nodes: nodes.iter().map(ToString::to_string).collect(),
        patience: Patience {
            drain: Duration::from_secs(60),
            boot: Duration::from_secs(180),
            ready: Duration::from_secs(90),
            ..Patience::default()
        },
        ..Request::default()
    }
}

/// The commands that a message names.
pub(crate) fn named_commands(message: &str) -> Vec<Request> {
    let quoted = message
        .split('`')
        .filter_map(|it| it.strip_prefix("nico talos "));
    let parse = |command: &str| match Vec::from_iter(command.split(' '))[..] {
        ["apply"] => request(Goal::Apply, &[]),
        ["upgrade"] => request(Goal::Upgrade, &[]),
        ["rollback", node] => request(Goal::Rollback, &[node]),
        ["reset", "--cluster"] => request(Goal::ResetCluster, &[]),
        ["reset", "--rejoin", node] => request(Goal::Rejoin, &[node]),
        ["reset", node] => request(Goal::Reset, &[node]),
        _ => panic!("there is no command `nico talos {command}`"),
    };
    quoted.map(parse).collect()
}

impl World {
    /// Mostly a command that has something to do, after a change of the repository if none has.
    pub(crate) fn any_request(&mut self, oldest: Version) -> Request {
        if self.one_in(2) {
            self.change_repository(oldest);
        }
        let goal = match self.below(40) {
            0..12 => Goal::Apply,
            12..26 => Goal::Upgrade,
            26..30 => Goal::UpgradeKubernetes,
            30..34 => Goal::Rollback,
            34..37 => Goal::Reset,
            37..39 => Goal::Rejoin,
            _ => Goal::ResetCluster,
        };
        let mut request = request(goal, &[]);
        let is_named = matches!(goal, Goal::Rollback | Goal::Reset | Goal::Rejoin);
        if is_named || (goal != Goal::ResetCluster && self.one_in(6)) {
            for _ in 0..=self.below(3) / 2 {
                let node = self.any_node();
                request.nodes.push(self.machines[node].name.clone());
            }
        }
        request.bootstrap = goal == Goal::Apply && !self.one_in(3);
        self.vary(request)
    }

    /// The same command with other flags.
    pub(crate) fn vary(&mut self, mut request: Request) -> Request {
        let (accepts_ill, accepts_any, any) = (self.one_in(3), self.one_in(6), self.any_node());
        for (node, machine) in self.machines.iter().enumerate() {
            let is_well = self.has_kubelet(machine)
                && !self.is_ill(machine)
                && machine
                    .object
                    .as_ref()
                    .is_some_and(|it| it.cordon.is_none());
            if (accepts_ill && !is_well) || (accepts_any && node == any) {
                request.accepted.push(machine.name.clone());
            }
        }
        request.accepts_outage = !self.one_in(3);
        request.patience.total = self
            .one_in(12)
            .then(|| Duration::from_secs(self.below(300)));
        request
    }

    /// The versions stay within two minors, also going back.
    pub(crate) fn change_repository(&mut self, oldest: Version) {
        let (what, value) = (self.below(10), self.below(4) as u32);
        let repository = &mut self.repository;
        match what {
            0..4 => {
                let newer = Version::new(
                    1,
                    oldest.minor + value / 2,
                    value % 2 + value / 2 * repository.image.version.patch,
                );
                repository.image.version = if what == 0 {
                    newer
                } else {
                    newer.max(repository.image.version)
                };
            }
            4 => repository.image.schematic ^= 1,
            5 => {
                repository.kubernetes =
                    Version::new(1, 33 + value / 2, value % 2).max(repository.kubernetes);
            }
            6 => repository.config.sysctl ^= 1,
            7 => repository.config.network = value as u8,
            8 => repository.config.file ^= 1,
            _ => repository.config.disk ^= 1,
        }
        let repository = *repository;
        self.tell(|| format!("{repository:?}"));
    }

    pub(crate) fn strike(&mut self) {
        let (now, node, kind) = (self.now, self.any_node(), self.below(32));
        let longest = if self.one_in(3) { 500 } else { 60 };
        let until = now + 20 + self.below(longest);
        let has_api = self.api_since.is_some();
        let are_members_well = self.voters().count() >= 3
            && self
                .members
                .iter()
                .all(|it| self.is_alive(it) && it.learner_since.is_none());
        let config = self.repository.config;
        let machine = &mut self.machines[node];
        machine.struck = now;
        let object = machine.object.as_mut().filter(|_| has_api);
        let what = match (kind, object) {
            (0..5, _) => {
                machine.restart(until.max(machine.booted));
                "dies"
            }
            (5..8, _) => set(&mut machine.faults.silence, until, "is cut off"),
            (8..10, _) => set(&mut machine.faults.illness, until, "is ill"),
            (10..14, _) => set(&mut machine.faults.budget, until + 100, "has a budget"),
            (14..16, _) => set(&mut machine.faults.etcd_down, until, "has no etcd"),
            (16, _) => set(&mut machine.faults.lag, until, "lags"),
            (17, _) => set(&mut machine.faults.alarm, until, "has an alarm"),
            (18..20, _) => set(&mut machine.faults.learning, until + 300, "is not promoted"),
            (20..22, _) => set(&mut self.api_fault, until, "sees the API go"),
            (22..24, _) => set(&mut self.flux_fault, until + 100, "sees Flux fail"),
            // A cordon in the place of ours could not be told from it.
            (24, Some(object)) if !object.note.as_ref().is_some_and(|it| it.cordoned) => {
                set(&mut object.cordon, Some(Cordon::Foreign), "is cordoned")
            }
            (25..29, Some(object)) => set(&mut object.cordon, None, "is uncordoned"),
            (29, _) => set(
                &mut machine.persistent,
                config,
                "gets a staged configuration",
            ),
            (30, _) if are_members_well || !machine.is_control_plane => {
                self.has_lost_data |= machine.is_control_plane;
                (machine.data, machine.is_configured) = (None, false);
                machine.restart(until.max(machine.booted));
                "is replaced"
            }
            (31, _) if are_members_well => {
                self.members.retain(|member| member.node != node);
                "is removed from etcd"
            }
            _ => return,
        };
        let name = machine.name.clone();
        self.tell(|| format!("{name} {what} (until {until})"));
    }

    /// Ends all faults. The repository gets the newest versions that are anywhere.
    pub(crate) fn heal(&mut self) {
        (
            self.call_faults,
            self.api_fault,
            self.flux_fault,
            self.bad_network,
        ) = (0, 0, 0, None);
        self.machines
            .iter_mut()
            .for_each(|it| it.faults = Faults::default());
        // Installers and sequences end, and Talos takes trials back.
        self.pass(600);
        for machine in &mut self.machines {
            for (image, fate) in machine.slots.iter_mut().flatten() {
                *fate = Fate::Works;
                self.repository.image.version = self.repository.image.version.max(image.version);
            }
            machine
                .object
                .iter_mut()
                .for_each(|it| _ = it.cordon.take_if(|it| *it == Cordon::Foreign));
            machine.installations = 0;
        }
        self.pass(10);
        self.tell(|| "the faults have ended".to_owned());
    }
}

fn set<T>(place: &mut T, value: T, what: &'static str) -> &'static str {
    *place = value;
    what
}
