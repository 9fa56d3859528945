//! Verifies a node after its reboot: by boot id, version and readiness, never by the answer to a call.

use super::memory::Topic;
use super::turn::{Flow, Turn, action, write};
use crate::action::{Call, Next, Stop};
use crate::cluster::{Host, Machine, Node};
use crate::note::{Note, Work};
use crate::{gate, refusals};

impl Turn<'_> {
    /// The next step of a node that is in hand. It never passes: its last step removes the note.
    pub(super) fn finish(&mut self, node: &Node, note: &Note) -> Flow {
        match &node.machine {
            Machine::Configured(host) if host.has_rebooted_since(note) => {
                self.verify(node, host, note)
            }
            Machine::Configured(host) => self.approach_reboot(node, host, note),
            Machine::Maintenance { .. } if note.work == Work::Reset => {
                self.remove_member(node)?;
                self.act(node, [Call::DeleteNode])
            }
            Machine::Maintenance { .. } | Machine::Foreign => self.act(node, [write(node, None)]),
            Machine::Off(reason) => {
                let hint = match note.work {
                    Work::Reset => " (in maintenance mode it gets its address from DHCP)",
                    _ => "",
                };
                let trouble = format!("has not come back{hint}: {reason}");
                self.await_end_of(node, Topic::Boot, Some(trouble))
            }
        }
    }

    fn verify(&mut self, node: &Node, host: &Host, note: &Note) -> Flow {
        // Where the reset has failed, or never began, being ill is no reason to wait.
        let is_reset_due = note.work == Work::Reset && self.is_agreed(node);
        if let Some(trouble) = gate::trouble(self.cluster, node).filter(|_| !is_reset_due) {
            // What `apply` has shown may be the cure, or has to come before one.
            if !host.is_going_down() {
                self.configure(node)?;
                self.install_new_nodes()?;
            }
            let waited = self.await_end_of(node, Topic::Boot, Some(trouble));
            return waited.map_err(|next| match next {
                Next::Stop(stop) => Next::Stop(self.with_way_out(node, host, note, stop)),
                other => other,
            });
        }
        if let Some(reason) = miss(host, note) {
            return self.let_go(node, format!("{} {reason}", node.name));
        }
        // Pods that are bound to this Node keep Flux from being ready while it is cordoned.
        if note.cordoned {
            let uncordoned = Note {
                cordoned: false,
                ..note.clone()
            };
            return self.act(node, [write(node, Some(uncordoned))]);
        }
        let unready = self.unready_flux(node)?.iter();
        let broken = Vec::from_iter(
            unready
                .filter(|it| !note.unready_flux.contains(it))
                .cloned(),
        );
        if !broken.is_empty() && !is_reset_due {
            let reason = format!(
                "not ready since the reboot of {}: {}",
                node.name,
                broken.join(", ")
            );
            self.pause(
                &node.name,
                Topic::Flux,
                self.request.patience.ready,
                &reason,
            )?;
            return self.let_go(node, reason);
        }
        self.act(node, [write(node, None)])
    }

    /// Stops, and leaves a node that works to itself.
    fn let_go(&self, node: &Node, reason: String) -> Flow {
        Err(Next::Stop(Stop {
            reason,
            cleanup: vec![action(node, write(node, None))],
            suspect: Some(node.name.clone()),
            is_late: false,
        }))
    }

    /// The end of waiting for a node that stays ill.
    fn with_way_out(&self, node: &Node, host: &Host, note: &Note, mut stop: Stop) -> Stop {
        if note.installer().is_some_and(|it| host.runs(&it)) {
            let advice = match refusals::of_rollback(self.cluster, node) {
                None => format!(
                    "run `{}` to roll it back",
                    Work::Rollback.command(&node.name)
                ),
                Some(reason) => format!("it cannot be rolled back: {reason}"),
            };
            stop.reason += &format!(". It runs Talos {}; {advice}", host.version);
        }
        // It may have rebooted without the wipe: the same command has to be able to begin anew.
        if note.work == Work::Rejoin && note.rebooting {
            stop.cleanup.push(action(node, write(node, None)));
        }
        stop
    }
}

/// Why a node did not boot the image that it was to, to follow its name.
fn miss(host: &Host, note: &Note) -> Option<String> {
    let running = host.version;
    if note.work == Work::Rollback && note.rebooting {
        let is_same = note.version == running.to_string() && note.schematic == host.schematic();
        return is_same
            .then(|| format!("did not boot its previous image and still runs Talos {running}"));
    }
    let is_confirmed = note.installation.as_ref().is_some_and(|it| it.confirmed);
    let wanted = note
        .installer()
        .filter(|it| is_confirmed && !host.runs(it))?;
    Some(format!(
        "did not boot {wanted}: Talos fell back to {running}"
    ))
}
