//! The effects of calls. As Talos does, the model obeys also where that does harm.

use nico_talos_config::Component;
use nico_talos_plan::action::Mode;
use nico_talos_plan::request::TRY_TIMEOUT;
use nico_talos_plan::{Call, Note, Outcome};

use crate::machine::{Cordon, Fate, Image, Kind};
use crate::world::{Repository, World};

/// The name of each kind of call.
pub(crate) const KINDS: [&str; 20] = [
    "Note",
    "Evict",
    "DeleteNode",
    "PullInstaller",
    "PullComponent",
    "Snapshot",
    "Install",
    "Upgrade",
    "Reboot",
    "Rollback",
    "ForfeitLeadership",
    "Apply(NoReboot)",
    "Apply(Try)",
    "Apply(Staged)",
    "Configure",
    "Bootstrap",
    "RemoveMember",
    "Reset",
    "SetVersion",
    "SyncManifests",
];

/// The seconds for which a node keeps an unused image. A real node keeps it for an hour, and takes
/// that much longer for everything else.
const IMAGE_LIFE: u64 = 120;

fn unknown(why: &str) -> Outcome {
    Outcome::Unknown(why.to_owned())
}

fn failed(why: &str) -> Outcome {
    Outcome::Failed(why.to_owned())
}

impl World {
    /// Whether a call gets to the one who answers it.
    pub(crate) fn reaches(&self, node: usize, call: &Call) -> bool {
        let machine = &self.machines[node];
        match call {
            Call::Note { .. } | Call::Evict(_) | Call::DeleteNode | Call::SyncManifests => {
                self.api_since.is_some()
            }
            _ => self.answers(machine) && machine.is_configured != (*call == Call::Configure),
        }
    }

    /// Performs a call that has arrived. That of [`Call::Install`] goes on for a while.
    pub(crate) fn perform(&mut self, node: usize, call: &Call, repository: &Repository) -> Outcome {
        let (now, delay, fate) = (self.now, 1 + self.below(8), self.any_fate());
        let are_members_well = self.members.iter().all(|it| self.is_alive(it));
        let machine = &mut self.machines[node];
        match call {
            Call::Note { was, note } => {
                return self.write_note(node, was.as_deref(), note.as_deref());
            }
            Call::Evict(_) if now < machine.faults.budget => return unknown("too many requests"),
            Call::Evict(pod) => {
                let pods = machine.object.iter_mut().flat_map(|it| &mut it.pods);
                for (_, leaving) in pods.filter(|it| it.0.to_string() == pod.uid) {
                    leaving.get_or_insert(now);
                }
            }
            Call::DeleteNode => machine.object = None,
            Call::PullInstaller(image) => {
                machine.pulled = Some((Image::parse(image), now + IMAGE_LIFE));
            }
            Call::PullComponent(_) | Call::Snapshot | Call::SyncManifests => {}
            Call::Install(_) if !machine.has_lifecycle_service() => return failed("unimplemented"),
            Call::Install(_) if machine.installer.is_some() => {
                return failed("another upgrade runs");
            }
            Call::Install(image)
                if machine
                    .pulled
                    .is_none_or(|(it, until)| it != Image::parse(image) || until < now) =>
            {
                return failed("installer image not found in containerd store");
            }
            Call::Install(image) => {
                machine.slots[1 - machine.default] = None;
                machine.installer = Some((Image::parse(image), fate, now + 10 * delay));
                machine.installations += 1;
            }
            Call::Upgrade { .. } if machine.is_control_plane && !are_members_well => {
                return failed("etcd is not healthy");
            }
            Call::Upgrade { image, .. } => {
                machine.installations += usize::from(machine.sequence.is_none());
                machine.begin(Kind::Upgrade(Image::parse(image), fate), now, delay);
            }
            Call::Reboot { .. } => machine.begin(Kind::Reboot, now, delay),
            Call::Rollback if machine.slots[1 - machine.default].is_none() => {
                return failed("no previous installation");
            }
            Call::Rollback => {
                (machine.default, machine.sequence) = (1 - machine.default, None);
                machine.begin(Kind::Reboot, now, delay);
            }
            &Call::Reset {
                graceful,
                wipe_state,
            } => machine.begin(
                Kind::Reset {
                    graceful,
                    wipe_state,
                },
                now,
                delay,
            ),
            Call::Apply(mode) => return self.apply(node, *mode, repository),
            Call::SetVersion(component) => {
                machine.services[*component as usize].restart(repository.kubernetes, now);
                machine.persistent = machine.active;
            }
            Call::Configure => self.configure(node, repository),
            // AlreadyExists counts as done.
            Call::Bootstrap if machine.data.is_some() => {}
            Call::Bootstrap => {
                self.machines.iter_mut().for_each(|it| it.object = None);
                (self.members, self.lease) = (Vec::new(), None);
                self.add_member(node, None);
            }
            Call::RemoveMember(_) | Call::ForfeitLeadership if self.leader.is_none() => {
                return unknown("no leader");
            }
            Call::RemoveMember(id) => self.members.retain(|member| member.id != *id),
            Call::ForfeitLeadership => {
                let other = self
                    .voters()
                    .find(|it| it.node != node && self.is_alive(it));
                self.leader = other.map(|it| it.id).or(self.leader);
                self.term += 1;
            }
        }
        Outcome::Done
    }

    fn any_fate(&mut self) -> Fate {
        match (self.call_faults > 0, self.below(12)) {
            (true, 0) => Fate::Ill,
            (true, 1) => Fate::FallsBack,
            _ => Fate::Works,
        }
    }

    fn write_note(&mut self, node: usize, was: Option<&Note>, note: Option<&Note>) -> Outcome {
        let Some(object) = &mut self.machines[node].object else {
            return unknown("there is no Node");
        };
        let [had, has] = [was, note].map(|note| note.is_some_and(|it| it.cordoned));
        if object.note.as_ref() != was || (has && !had && object.cordon.is_some()) {
            return unknown("conflict");
        }
        object.note = note.cloned();
        if has || had {
            object.cordon = has.then_some(Cordon::Ours);
        }
        Outcome::Done
    }

    fn apply(&mut self, node: usize, mode: Mode, repository: &Repository) -> Outcome {
        let (machine, config) = (&mut self.machines[node], repository.config);
        if mode == Mode::Staged {
            machine.persistent = config;
            return Outcome::Done;
        }
        if machine.active.file != config.file {
            return failed("it needs a reboot");
        }
        if machine.is_control_plane && machine.active.sysctl != config.sysctl {
            let server = &mut machine.services[Component::ApiServer as usize];
            server.restart(server.version, self.now);
        }
        match mode {
            Mode::Try => machine.trial = Some((machine.active, self.now + TRY_TIMEOUT.as_secs())),
            _ => (machine.persistent, machine.trial) = (config, None),
        }
        machine.active = config;
        Outcome::Done
    }

    fn configure(&mut self, node: usize, repository: &Repository) {
        let machine = &mut self.machines[node];
        machine.slots = [Some((repository.image, Fate::Works)), None];
        (machine.running, machine.default, machine.is_configured) = (0, 0, true);
        (machine.active, machine.persistent) = (repository.config, repository.config);
        for service in &mut machine.services {
            (service.version, service.before) = (repository.kubernetes, repository.kubernetes);
        }
        machine.begin(Kind::Install, self.now, 0);
        machine
            .sequence
            .iter_mut()
            .for_each(|it| it.stops = it.starts);
    }
}
