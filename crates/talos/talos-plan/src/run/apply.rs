//! `apply`: the repository's configuration onto nodes that have one, node by node.

use super::memory::Topic;
use super::turn::{Flow, Turn};
use crate::action::{Call, Mode};
use crate::cluster::{Drift, Host, Node, STATIC_PODS};
use crate::gate;
use crate::note::Work;
use crate::preview::{Kind, Way, describe_edit};
use crate::request::TRY_TIMEOUT;

impl Turn<'_> {
    pub(super) fn apply(&mut self) -> Flow {
        for node in self.planned() {
            // The note of a reboot cannot be seen without the API.
            if self.shown.way(&node.name, Kind::Config) == Some(Way::Reboot) {
                self.await_api()?;
            }
            self.configure(node)?;
        }
        Ok(())
    }

    /// Passes when the node has the repository's configuration for good, and works with it.
    pub(super) fn configure(&mut self, node: &Node) -> Flow {
        let name = &node.name;
        let Some(shown) = self.shown.way(name, Kind::Config) else {
            return Ok(());
        };
        let has_sent = |mode| self.memory.has_sent(name, |it| *it == Call::Apply(mode));
        let (was_tried, was_applied) = (has_sent(Mode::Try), has_sent(Mode::NoReboot));
        let is_changed = was_tried || was_applied;
        if is_changed && shown > Way::NoEffect {
            let reason = format!("{name} is loading its configuration");
            self.await_effect(self.request.patience.settle, &reason)?;
        }
        let Some((host, drift)) = node.host().zip(node.drift()) else {
            if was_tried && !was_applied {
                let reason = format!("{name} is unreachable until Talos reverts the configuration");
                self.await_effect(TRY_TIMEOUT, &reason)?;
            }
            return self.await_end_of(node, Topic::Ready, gate::trouble(self.cluster, node));
        };
        // A trial of what is staged looks final, and is taken back all the same.
        let is_on_trial = was_tried && !self.memory.has_done(name, &Call::Apply(Mode::NoReboot));
        let Some(way) = Way::of(drift).or(is_on_trial.then_some(Way::NoReboot)) else {
            return match is_changed && node.note().is_none() {
                true => self.await_working(node),
                false => Ok(()),
            };
        };
        let is_shown = |edit| self.shown.shows(name, Kind::Config, &describe_edit(edit));
        if way > shown.max(Way::NoReboot) || !drift.edits.iter().all(is_shown) {
            return self.fail(
                node,
                "its configuration has changed since the plan was shown",
            );
        }
        match way {
            Way::Try if was_tried => self.fail(
                node,
                "the new network configuration failed, and Talos has reverted it",
            ),
            // It answers on a new connection.
            Way::NoReboot if was_tried => {
                self.await_working(node)?;
                self.act(node, [Call::Apply(Mode::NoReboot)])
            }
            way => self.change(node, host, drift, way),
        }
    }

    fn change(&mut self, node: &Node, host: &Host, drift: &Drift, way: Way) -> Flow {
        self.begin()?;
        if gate::needs_api(self.request, node, way.disruption()) {
            self.await_api()?;
        }
        self.pass_gate(node, way.disruption())?;
        let mode = match way {
            Way::NoEffect | Way::NextUpgrade | Way::NoReboot => Mode::NoReboot,
            Way::Try => Mode::Try,
            _ if drift.is_staged() => return self.take_in_hand(node, host, Work::Apply),
            _ => Mode::Staged,
        };
        self.act(node, [Call::Apply(mode)])
    }

    /// Passes when a node is ready, and its static Pods run with their latest configuration.
    fn await_working(&mut self, node: &Node) -> Flow {
        if self.request.accepts(&node.name) {
            return Ok(());
        }
        self.await_api()?;
        let restarting = || {
            let object = node.object.as_ref().filter(|_| node.is_control_plane())?;
            let components = &node.host()?.components;
            let mut wanted = STATIC_PODS
                .into_iter()
                .filter(|it| components.contains_key(it));
            let missing = wanted.find(|it| !object.components.contains_key(it))?;
            Some(format!("has not restarted its {missing}"))
        };
        let trouble = gate::trouble(self.cluster, node).or_else(restarting);
        self.await_end_of(node, Topic::Ready, trouble)
    }
}
