//! The way of one node to its reboot: cordon, drain, installation, the call. Its note says where it is.

use nico_drain::{Policy, Remaining};
use nico_talos_config::Installer;

use super::memory::Topic;
use super::turn::{Flow, Turn, action, replace, write};
use crate::action::{Call, Next, Outcome};
use crate::cluster::{Drift, Host, Node};
use crate::gate::{self, Disruption};
use crate::note::{Installation, Note, Work};
use crate::preview::{Kind, Way};

/// An installer whose caller is gone gets so many times [`crate::Patience::settle`] to end.
const INSTALLER_GRACE: u32 = 6;

/// A call that reboots gets so many times [`crate::Patience::settle`] to show, before it is repeated.
const REBOOT_GRACE: u32 = 3;

/// How often a run reboots one node: for the work of an earlier run, and for its own.
const REBOOTS: usize = 2;

impl Turn<'_> {
    /// Notes the work on a node, and cordons it.
    pub(super) fn take_in_hand(&mut self, node: &Node, host: &Host, work: Work) -> Flow {
        let (Some(object), Some(boot_id)) = (&node.object, &host.boot_id) else {
            return self.fail(
                node,
                "it has no Node in Kubernetes on which to record progress",
            );
        };
        let earlier = node.note();
        if let Some(earlier) = earlier.filter(|_| node.awaits_reboot()) {
            return self.unfinished(node, earlier);
        }
        let reboots = self.memory.calls(&node.name);
        let reboots =
            reboots.filter(|(call, outcome)| call.reboots() && **outcome == Outcome::Done);
        if reboots.count() >= REBOOTS {
            return self.fail(node, "it is still unchanged after several reboots");
        }
        let note = Note {
            work,
            boot_id: boot_id.clone(),
            version: host.version.to_string(),
            schematic: host.schematic().to_owned(),
            cordoned: earlier.is_some_and(|it| it.cordoned)
                || (self.cluster.drains(node) && !object.is_unschedulable),
            installation: None,
            rebooting: false,
            unready_flux: match earlier {
                Some(earlier) => earlier.unready_flux.clone(),
                None => self.unready_flux(node)?.to_vec(),
            },
        };
        self.act(node, [write(node, Some(note))])
    }

    /// The next step in the boot in which the note was written.
    pub(super) fn approach_reboot(&mut self, node: &Node, host: &Host, note: &Note) -> Flow {
        let (name, settle) = (&node.name, self.request.patience.settle);
        if host.is_going_down() {
            let trouble = format!("is {}", host.stage);
            return self.await_end_of(node, Topic::Boot, Some(trouble));
        }
        let is_resumed =
            self.request.continues(node) && self.shown.way(name, Kind::Resume) >= Some(Way::Reboot);
        if note.is_committed() && !is_resumed && !self.is_agreed(node) {
            return self.unfinished(node, note);
        }
        if note.rebooting {
            self.await_effect(settle * REBOOT_GRACE, &format!("{name} is about to reboot"))?;
            return self.act(node, [write(node, Some(before_the_call(host, note)))]);
        }
        match &note.installation {
            Some(installation) if !installation.confirmed => {
                let reason =
                    format!("an installer may still be running on {name} and would reboot it");
                self.await_effect(settle * INSTALLER_GRACE, &reason)?;
            }
            None if !self.is_still_wanted(node, note) => {
                return self.act(node, [write(node, None)]);
            }
            _ => {}
        }
        self.pass_gate(node, Disruption::Node)?;
        self.drain(node, note)?;
        if note.work == Work::Upgrade && note.installation.is_none() {
            let image = node.installer.to_string();
            let pull = Call::PullInstaller(image.clone());
            if host.has_lifecycle_service() {
                // Talos removes an unused image after about an hour, and this call pulls nothing.
                if self.memory.latest != Some(action(node, pull.clone())) {
                    return self.act(node, [pull]);
                }
                return self.install(node, note, &image);
            }
            self.once(node, pull)?;
        }
        if node.is_leader() && self.cluster.members().len() > 1 {
            self.once(node, Call::ForfeitLeadership)?;
        }
        self.reboot(node, host, note)
    }

    /// Whether this command has the same work in mind as the run that noted it.
    fn is_still_wanted(&self, node: &Node, note: &Note) -> bool {
        let is_needed = match note.work {
            Work::Upgrade => !node.is_upgraded(),
            Work::Apply => node.drift().is_some_and(Drift::is_staged),
            Work::Rollback | Work::Reset | Work::Rejoin => true,
        };
        is_needed && self.is_agreed(node) && self.refusal().is_none()
    }

    /// Stops at a reboot that lies ahead and was not shown.
    fn unfinished(&self, node: &Node, note: &Note) -> Flow {
        let command = note.work.command(&node.name);
        self.fail(
            node,
            format!("an earlier operation is unfinished; run `{command}` to resume it"),
        )
    }

    fn drain(&mut self, node: &Node, note: &Note) -> Flow {
        // Nobody would end the Pods of a Node that is not Ready.
        let object = node.object.as_ref().filter(|object| object.is_ready);
        let Some(object) = object.filter(|_| self.cluster.drains(node)) else {
            return Ok(());
        };
        if !object.is_unschedulable {
            let cordoned = Note {
                cordoned: true,
                ..note.clone()
            };
            return self.act(node, [write(node, Some(cordoned))]);
        }
        let policy = Policy {
            force: (self.request.force_drain, "--force-drain"),
            delete_empty_dir_data: (!self.request.keep_empty_dir_data, "--keep-emptydir-data"),
        };
        let remaining = Remaining::of(&object.pods, policy);
        if remaining.is_empty() {
            return Ok(());
        }
        let is_over =
            self.memory.waited(&node.name, Topic::Drain, self.now) >= self.request.patience.drain;
        if is_over || (self.is_interrupted && remaining.is_blocked) {
            return self.fail(node, format!("the drain did not finish: {remaining}"));
        }
        let evictions = remaining.evict.iter().cloned().map(Call::Evict);
        Err(Next::Wait {
            reason: format!("draining {}: {remaining}", node.name),
            meanwhile: evictions.map(|call| action(node, call)).collect(),
        })
    }

    fn install(&self, node: &Node, note: &Note, image: &str) -> Flow {
        let [before, after] = [false, true].map(|confirmed| with_image(note, image, confirmed));
        let calls = [
            write(node, Some(before.clone())),
            Call::Install(image.to_owned()),
            replace(Some(&before), Some(after)),
        ];
        self.act(node, calls)
    }

    fn reboot(&self, node: &Node, host: &Host, note: &Note) -> Flow {
        let mut noted = Note {
            rebooting: true,
            ..note.clone()
        };
        let image = match &note.installation {
            Some(installation) => installation.image.clone(),
            None => node.installer.to_string(),
        };
        let power_cycle = note.work == Work::Upgrade && self.is_first_of_its_hardware(host, &image);
        let calls = match note.work {
            Work::Upgrade if !host.has_lifecycle_service() => {
                noted = with_image(&noted, &image, false);
                let confirmed = replace(Some(&noted), Some(with_image(&noted, &image, true)));
                vec![Call::Upgrade { image, power_cycle }, confirmed]
            }
            Work::Upgrade | Work::Apply => vec![Call::Reboot { power_cycle }],
            Work::Rollback => vec![Call::Rollback],
            Work::Reset | Work::Rejoin => {
                let graceful = self.can_leave(node)?;
                let wipe_state = note.work == Work::Reset;
                vec![Call::Reset {
                    graceful,
                    wipe_state,
                }]
            }
        };
        self.act(node, [write(node, Some(noted))].into_iter().chain(calls))
    }

    /// An image may start by kexec and still not from the firmware (siderolabs/talos#14146).
    fn is_first_of_its_hardware(&self, host: &Host, image: &str) -> bool {
        let mut hosts = self.cluster.nodes.iter().filter_map(Node::host);
        let is_proven = |installer: Installer| {
            hosts.any(|other| other.hardware == host.hardware && other.runs(&installer))
        };
        !image.parse().is_ok_and(is_proven)
    }

    /// Whether a node can leave by itself. The member of one that cannot is removed first.
    fn can_leave(&self, node: &Node) -> Flow<bool> {
        if gate::trouble(self.cluster, node).is_none() {
            return Ok(true);
        }
        self.remove_member(node)?;
        Ok(false)
    }

    /// Passes when the other control planes do not list the node as a member of etcd.
    pub(super) fn remove_member(&self, node: &Node) -> Flow {
        let others = self
            .cluster
            .control_planes()
            .filter(|it| it.name != node.name);
        for (other, view) in others.filter_map(|it| Some((it, it.etcd()?))) {
            if let Some(member) = view.members.iter().find(|member| node.is(member)) {
                return self.act(other, [Call::RemoveMember(member.id)]);
            }
        }
        Ok(())
    }

    /// The objects of Flux that are not ready. They are not judged while a Node that was given up
    /// still has our cordon.
    pub(super) fn unready_flux(&mut self, node: &Node) -> Flow<&[String]> {
        let mut notes = self.cluster.nodes.iter().filter_map(Node::note);
        let is_due = self.cluster.unready_flux.is_none() && !notes.any(|note| note.cordoned);
        let trouble = is_due.then(|| "is waiting until the Flux resources can be read".to_owned());
        self.await_end_of(node, Topic::Flux, trouble)?;
        Ok(self.cluster.unready_flux.as_deref().unwrap_or_default())
    }
}

/// The note of a node whose reboot does not come. The old upgrade call installs nothing without one.
pub(super) fn before_the_call(host: &Host, note: &Note) -> Note {
    Note {
        rebooting: false,
        installation: note
            .installation
            .clone()
            .filter(|_| host.has_lifecycle_service()),
        ..note.clone()
    }
}

fn with_image(note: &Note, image: &str, confirmed: bool) -> Note {
    Note {
        installation: Some(Installation {
            image: image.to_owned(),
            confirmed,
        }),
        ..note.clone()
    }
}
