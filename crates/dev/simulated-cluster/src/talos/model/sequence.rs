//! Sequences: their lock, their phases, and the calls that begin them.
//!
//! After `v1alpha1_sequencer.go` and `v1alpha1_priority_lock.go` of machined. A call is answered
//! before its sequence has done anything; if the lock is taken, only an event says so.

use nico_talos_api::messages::{ErrorCode, MachineStage, RebootMode, SequenceAction};

use super::machine::{Drain, Happening, Power, Sequence, Step, SystemDisk, Wipe};
use super::record::{Defect, Point, Violation};
use super::refusal::Refusal;
use super::world::World;

/// What became of a step.
enum Outcome {
    Done,
    Waits,
    Failed(String),
}

/// The names of phase and task in the events of a step.
fn names(step: &Step) -> Option<(&'static str, &'static str)> {
    Some(match step {
        Step::Pass(_) | Step::AwaitServices => return None,
        Step::AwaitConfiguration => ("config", "runningMaintenance"),
        Step::InstallFirst => ("install", "install"),
        Step::StartServices => ("startEverything", "startAllServices"),
        Step::Drain => ("drain", "cordonAndDrainNode"),
        Step::LeaveEtcd => ("leave", "leaveEtcd"),
        Step::StopPods => ("cleanup", "stopAllPods"),
        Step::StopServices => ("stopServices", "stopServicesForUpgrade"),
        Step::Upgrade(_) => ("upgrade", "upgrade"),
        Step::Wipe(Wipe {
            whole_disk: true, ..
        }) => ("reset", "resetSystemDisk"),
        Step::Wipe(_) => ("resetSpec", "resetSystemDiskSpec"),
        Step::StopEverything => ("stopEverything", "stopAllServices"),
        Step::End(Power::Off) => ("shutdown", "shutdown"),
        Step::End(_) => ("reboot", "reboot"),
    })
}

/// The steps that take a machine down; Pods are stopped, not drained.
fn stopping(before: Vec<Step>, after: Vec<Step>, power: Power) -> Vec<Step> {
    [
        vec![Step::Pass(Point::Stopping)],
        before,
        vec![Step::StopPods, Step::StopServices],
        after,
        vec![Step::StopEverything, Step::End(power)],
    ]
    .concat()
}

impl World {
    /// Returns the actor id, as all calls here do.
    pub(crate) fn reboot(&mut self, index: usize, mode: RebootMode) -> String {
        let steps = match mode {
            RebootMode::Force if self.machines[index].system.version.minor >= 12 => {
                vec![Step::Pass(Point::Stopping), Step::End(Power::Cycle)]
            }
            RebootMode::Powercycle => stopping(vec![], vec![], Power::Cycle),
            RebootMode::Default | RebootMode::Force => stopping(vec![], vec![], Power::Kexec),
        };
        self.request(index, "reboot", &["boot", "reboot", "reset"], steps)
    }

    /// A reboot that interrupts anything, as after a rollback or an apply.
    pub(super) fn take_over_and_reboot(&mut self, index: usize) {
        let steps = stopping(vec![], vec![], Power::Kexec);
        self.begin(index, "reboot", "", steps);
    }

    pub(crate) fn shutdown(&mut self, index: usize, force: bool) -> String {
        let before = if force { vec![] } else { vec![Step::Drain] };
        let (actor, steps) = (self.uuid(), stopping(before, vec![], Power::Off));
        self.begin(index, "shutdown", &actor, steps);
        actor
    }

    /// The old upgrade, which does everything by itself.
    pub(crate) fn upgrade(
        &mut self,
        index: usize,
        image: &str,
        stage: bool,
        checks_etcd: bool,
        mode: RebootMode,
    ) -> Result<String, Refusal> {
        self.pull_installer(index, image).map_err(|why| {
            Refusal::plain(format!("error validating installer image {image:?}: {why}"))
        })?;
        if checks_etcd && self.boot(index)?.control_plane {
            self.validate_etcd_for_upgrade(index)?;
        }
        let power = match mode {
            RebootMode::Powercycle => Power::Cycle,
            RebootMode::Default | RebootMode::Force => Power::Kexec,
        };
        if stage {
            self.machines[index].disk.staged_upgrade = Some(image.to_owned());
            let steps = stopping(vec![], vec![], power);
            return Ok(self.request(index, "stageUpgrade", &["boot"], steps));
        }
        let upgrade = Step::Upgrade(image.to_owned());
        let steps = stopping(vec![Step::Drain], vec![upgrade], power);
        Ok(self.request(index, "upgrade", &["boot"], steps))
    }

    pub(crate) fn reset(
        &mut self,
        index: usize,
        graceful: bool,
        reboot: bool,
        wipe: Wipe,
    ) -> String {
        let machine = &mut self.machines[index];
        let mute = machine.suffers(&Defect::ResetNeverAnswers);
        let mut before = Vec::new();
        if let Some(boot) = &mut machine.boot {
            boot.mute |= mute;
            before.extend(graceful.then_some(Step::Drain));
            before.extend((graceful && boot.control_plane).then_some(Step::LeaveEtcd));
        }
        // A disk without Talos does not boot: somebody has to come with boot media.
        let power = match reboot && !wipe.whole_disk {
            true => Power::Cycle,
            false => Power::Off,
        };
        let steps = stopping(before, vec![Step::Wipe(wipe)], power);
        self.request(index, "reset", &["boot"], steps)
    }

    /// Begins a sequence if none runs, or one that it `interrupts`.
    fn request(
        &mut self,
        index: usize,
        name: &'static str,
        interrupts: &[&str],
        steps: Vec<Step>,
    ) -> String {
        let actor = self.uuid();
        let boot = self.machines[index].boot.as_ref();
        let running = boot.and_then(|boot| boot.sequence.as_ref());
        if running.is_some_and(|running| !interrupts.contains(&running.name)) {
            let error = (ErrorCode::Locked, "sequence not started: locked".to_owned());
            let refusal = Happening::Sequence(name, SequenceAction::Noop, Some(error));
            self.publish(index, &actor, refusal);
            self.machines[index].log(format!("{name} failed: locked"));
        } else {
            self.begin(index, name, &actor, steps);
        }
        actor
    }

    /// Begins a sequence, and cancels the one that runs.
    pub(super) fn begin(
        &mut self,
        index: usize,
        name: &'static str,
        actor: &str,
        steps: Vec<Step>,
    ) {
        self.end(
            index,
            Some((ErrorCode::Canceled, "context canceled".into())),
        );
        let Some(boot) = &mut self.machines[index].boot else {
            return;
        };
        boot.stage = match name {
            "install" => MachineStage::Installing,
            "reboot" => MachineStage::Rebooting,
            "shutdown" => MachineStage::ShuttingDown,
            "reset" => MachineStage::Resetting,
            "upgrade" | "stageUpgrade" => MachineStage::Upgrading,
            _ => MachineStage::Booting,
        };
        boot.drain = Drain::Idle;
        boot.log.push(format!("{name} sequence: started"));
        boot.sequence = Some(Sequence {
            name,
            actor: actor.to_owned(),
            steps: steps.into(),
            announced: false,
        });
        let start = Happening::Sequence(name, SequenceAction::Start, None);
        self.publish(index, actor, start);
    }

    fn end(&mut self, index: usize, error: Option<(ErrorCode, String)>) {
        let boot = self.machines[index].boot.as_mut();
        let Some(Sequence { name, actor, .. }) = boot.and_then(|boot| boot.sequence.take()) else {
            return;
        };
        let outcome = error.as_ref().map_or("done", |(_, why)| why);
        self.machines[index].log(format!("{name} sequence: {outcome}"));
        if let Some((code, why)) = error {
            let error = Some((code, format!("sequence failed: {why}")));
            let failure = Happening::Sequence(name, SequenceAction::Noop, error);
            self.publish(index, &actor, failure);
        }
        let stop = Happening::Sequence(name, SequenceAction::Stop, None);
        self.publish(index, &actor, stop);
    }

    fn sequence(&mut self, index: usize) -> Option<&mut Sequence> {
        self.machines[index].boot.as_mut()?.sequence.as_mut()
    }

    /// Does the next step of the sequence that runs; false if that has to wait.
    pub(super) fn run_sequence(&mut self, index: usize) -> bool {
        let Some(sequence) = self.sequence(index) else {
            return false;
        };
        let Some(step) = sequence.steps.front().cloned() else {
            return false;
        };
        let actor = sequence.actor.clone();
        let begins = !std::mem::replace(&mut sequence.announced, true);
        let (phase, task) = names(&step).unzip();
        let events = |start| {
            let task = task.map(|task| Happening::Task(task, start));
            [phase.map(|phase| Happening::Phase(phase, start)), task]
        };
        for event in events(true).into_iter().flatten().filter(|_| begins) {
            self.publish(index, &actor, event);
        }
        match self.perform(index, step) {
            Outcome::Waits => return begins,
            Outcome::Failed(why) => {
                // machined answers each failed sequence with a reboot.
                self.end(index, Some((ErrorCode::Fatal, why)));
                let steps = vec![Step::StopEverything, Step::End(Power::Cycle)];
                self.begin(index, "reboot", "", steps);
            }
            Outcome::Done => {
                for event in events(false).into_iter().flatten().rev() {
                    self.publish(index, &actor, event);
                }
                self.advance(index);
            }
        }
        true
    }

    fn advance(&mut self, index: usize) {
        let Some(sequence) = self.sequence(index) else {
            return;
        };
        sequence.steps.pop_front();
        sequence.announced = false;
        if !sequence.steps.is_empty() {
            return;
        }
        let name = sequence.name;
        self.end(index, None);
        let machine = &mut self.machines[index];
        match (name, &mut machine.boot) {
            ("initialize", _) if machine.disk.device.is_some() => self.begin_boot(index),
            ("initialize", _) => {
                let steps = vec![
                    Step::Pass(Point::Installing),
                    Step::InstallFirst,
                    Step::StopEverything,
                    Step::End(Power::Kexec),
                ];
                self.begin(index, "install", "", steps);
            }
            (_, Some(boot)) => boot.stage = MachineStage::Running,
            (_, None) => {}
        }
    }

    fn perform(&mut self, index: usize, step: Step) -> Outcome {
        let until = |done| if done { Outcome::Done } else { Outcome::Waits };
        let tried =
            |result: Result<(), String>| result.map_or_else(Outcome::Failed, |()| Outcome::Done);
        let (now, drain_time) = (self.now, self.drain_time);
        let machine = &mut self.machines[index];
        let Some(boot) = &mut machine.boot else {
            return Outcome::Waits;
        };
        match step {
            Step::Pass(point) => return until(!machine.is_held(&point)),
            Step::AwaitConfiguration => {
                (boot.stage, boot.wants_api) = (MachineStage::Maintenance, true);
                return until(boot.active.is_some());
            }
            Step::InstallFirst => return tried(self.install_first(index)),
            Step::StartServices => self.start_services(index),
            Step::AwaitServices => return until(self.unhealthy_services(index).is_empty()),
            // When the time is up, the sequence goes on with the Pods that are left.
            Step::Drain => match boot.drain {
                Drain::Idle => {
                    boot.drain = Drain::Until(now + drain_time);
                    return Outcome::Waits;
                }
                Drain::Until(deadline) if now < deadline => return Outcome::Waits,
                Drain::Until(_) | Drain::Done => boot.drain = Drain::Done,
            },
            Step::LeaveEtcd => return tried(self.leave_etcd(index).map_err(|it| it.message)),
            Step::StopPods => self.stop_pods(index),
            Step::StopServices => self.stop_services(index),
            Step::Upgrade(image) => {
                if machine.is_held(&Point::Installing) {
                    return Outcome::Waits;
                }
                let failed = |why| format!("error running installer: exit code 1: {why}");
                return tried(self.install(index, &image, true).map_err(failed));
            }
            Step::Wipe(wipe) => wipe_disk(&mut machine.disk, wipe),
            Step::StopEverything => {
                if !matches!(
                    boot.stage,
                    MachineStage::Resetting | MachineStage::ShuttingDown
                ) {
                    boot.stage = MachineStage::Rebooting;
                }
                self.stop_services(index);
            }
            Step::End(power) => {
                self.stop_services(index);
                self.go_down(index, power);
            }
        }
        Outcome::Done
    }

    fn stop_pods(&mut self, index: usize) {
        let machine = &mut self.machines[index];
        let Some(boot) = &mut machine.boot else {
            return;
        };
        boot.static_pods.clear();
        if boot.kubelet.take().is_none() {
            return;
        }
        if !machine.evictable.is_empty() {
            self.violations.push(Violation::RebootWithPods {
                node: machine.name.clone(),
                pods: machine.evictable.clone(),
            });
        }
        self.publish(index, "", Happening::Service("kubelet", false));
    }

    fn stop_services(&mut self, index: usize) {
        self.stop_pods(index);
        self.stop_etcd(index);
        if let Some(boot) = &mut self.machines[index].boot
            && std::mem::take(&mut boot.cri)
        {
            self.publish(index, "", Happening::Service("cri", false));
        }
    }
}

fn wipe_disk(disk: &mut SystemDisk, wipe: Wipe) {
    if wipe.whole_disk {
        *disk = SystemDisk::default();
    }
    if wipe.state {
        disk.configuration = None;
    }
    if wipe.ephemeral {
        (disk.etcd, disk.snapshot) = (None, None);
        disk.images.clear();
    }
}
