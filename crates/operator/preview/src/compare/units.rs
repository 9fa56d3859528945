//! Predicts what NixOS's `switch-to-configuration` does with each unit.
//!
//! The rules are those of `collect_unit_changes` and `handle_modified_unit` in nixpkgs'
//! `switch-to-configuration-ng`. That program starts all active targets again, which starts the units that they newly
//! want, and systemd passes a stop on to dependent units. Both are included here.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use super::mounts;
use super::unit_file::UnitFile;
use super::unit_set::{State, UnitSet};
use crate::report::UnitAction::{self, Reload, Restart, Skip, Start, Stop};
use crate::report::UnitChange;
use crate::system::Systemd;

struct Switch<'a> {
    old: UnitSet<'a>,
    new: UnitSet<'a>,
    changes: BTreeMap<String, UnitChange>,
}

/// Returns the affected units, sorted by action and name.
pub(super) fn compare(old: &Systemd, new: &Systemd) -> Vec<UnitChange> {
    let mounts = mounts::compare(old.fstab.as_deref(), new.fstab.as_deref());
    let (Some(old), Some(new)) = (UnitSet::of(old), UnitSet::of(new)) else {
        return mounts;
    };
    let names = [&old, &new].map(|set| set.units.keys().chain(&set.started));
    let names = BTreeSet::from_iter(names.into_iter().flatten().cloned());
    let mut switch = Switch {
        old,
        new,
        changes: mounts.into_iter().map(|it| (it.name.clone(), it)).collect(),
    };
    names.iter().for_each(|name| switch.compare(name));
    switch.stop_dependents();
    // Targets and slices only group other units.
    let is_group = |name: &str| name.ends_with(".target") || name.ends_with(".slice");
    let changes = switch.changes.into_values();
    let mut changes = Vec::from_iter(changes.filter(|it| !is_group(&it.name)));
    changes.sort_by_key(|it| (it.if_active, it.action));
    changes
}

impl Switch<'_> {
    fn record(&mut self, name: &str, action: UnitAction, state: State, why: String) {
        let change = UnitChange {
            name: name.to_owned(),
            action,
            if_active: state == State::Unknown && action != Start,
            why,
        };
        // A socket can change itself and also be restarted for its service.
        if (self.changes.get(name)).is_none_or(|known| action < known.action) {
            self.changes.insert(name.to_owned(), change);
        }
    }

    fn compare(&mut self, name: &str) {
        let is_wanted = self.new.started.contains(name);
        let (old, new) = (self.old.file(name), self.new.file(name));
        let Some(old) = old else {
            if new.is_some() && is_wanted {
                self.record(name, Start, State::Inactive, "added".to_owned());
            }
            return;
        };
        let state = self.old.state(name, &old);
        // An instance whose drop-in is gone counts as removed, and only a unit that wants it starts it again.
        let has_lost_drop_in = name.contains('@')
            && self.old.units.contains_key(name)
            && !self.new.units.contains_key(name);
        let Some(new) = new.filter(|_| is_wanted || !has_lost_drop_in) else {
            if state != State::Inactive {
                match old.flag("Unit", "X-StopOnRemoval") {
                    Some(false) => self.record(name, Skip, state, "removed".to_owned()),
                    _ => self.record(name, Stop, state, "removed".to_owned()),
                }
            }
            return;
        };
        if is_wanted && !self.old.started.contains(name) {
            return self.record(name, Start, state, "enabled".to_owned());
        }
        if name.ends_with(".target") {
            if state == State::Active && new.flag("Unit", "X-StopOnReconfiguration") == Some(true) {
                self.record(name, Stop, state, String::new());
            }
            return;
        }
        let Some(difference) = old.difference(&new) else {
            if new.is_transient() && !new.has_conditions() && self.new.is_wanted_by_target(name) {
                self.record(
                    name,
                    Start,
                    state,
                    "unchanged; runs at every activation".to_owned(),
                );
            }
            return;
        };
        let action = match state {
            State::Inactive => is_wanted.then_some(Start),
            _ if !difference.needs_restart => Some(Reload),
            _ => self.modify(name, &new),
        };
        match action {
            Some(Stop) => {
                let why = format!("{}; its socket starts it again", difference.why);
                self.record(name, Stop, state, why);
            }
            Some(Skip) if name.ends_with(".socket") => {
                let why = format!("{}; may not work until you restart it", difference.why);
                self.record(name, Skip, state, why);
            }
            Some(action) => self.record(name, action, state, difference.why),
            None => {}
        }
    }

    /// Returns the action on an active unit whose changes a reload cannot apply.
    fn modify(&mut self, name: &str, new: &UnitFile) -> Option<UnitAction> {
        let (stem, kind) = name.rsplit_once('.')?;
        let is_set = |section, key| new.flag(section, key) == Some(true);
        let is_unset = |section, key| new.flag(section, key) == Some(false);
        Some(match kind {
            // systemd applies these changes when it reloads its configuration.
            "path" | "slice" => return None,
            "mount" if matches!(stem, "-" | "nix") => Reload,
            "socket" => Skip,
            _ if is_set("Service", "X-ReloadIfChanged") => Reload,
            _ if kind != "mount"
                && (is_unset("Service", "X-RestartIfChanged")
                    || is_set("Unit", "RefuseManualStop")
                    || is_set("Unit", "X-OnlyManualStart")) =>
            {
                Skip
            }
            "service" if !is_unset("Service", "X-StopIfChanged") => {
                let has_socket = self.restart_sockets(name, stem, new);
                let is_on_demand = has_socket && !is_set("Service", "X-NotSocketActivated");
                match is_on_demand && !self.new.started.contains(name) {
                    true => Stop,
                    false => Restart,
                }
            }
            _ => Restart,
        })
    }

    /// Restarts the sockets of a service that is stopped. Returns whether the new system has one of them.
    fn restart_sockets(&mut self, service: &str, stem: &str, new: &UnitFile) -> bool {
        let mut sockets = new.names("Service", &["Sockets"]);
        if sockets.is_empty() {
            let base = stem.split('@').next().unwrap_or(stem);
            sockets.push(format!("{base}.socket"));
        }
        sockets.retain(|socket| self.new.file(socket).is_some());
        for socket in &sockets {
            if let Some(old) = self.old.file(socket) {
                let state = self.old.state(socket, &old);
                self.record(socket, Restart, state, format!("{service} changed"));
            }
        }
        !sockets.is_empty()
    }

    /// Adds the units that systemd stops or restarts together with one that they need.
    fn stop_dependents(&mut self) {
        let goes_down = |it: &UnitChange| it.action <= Restart && !it.if_active;
        let down = self.changes.values().filter(|it| goes_down(it));
        let mut queue = Vec::from_iter(down.map(|it| it.name.clone()));
        let mut needs = BTreeMap::new();
        for name in &self.old.started {
            let file = self.old.file(name).unwrap_or_default();
            let mut needed = file.names("Unit", &["Requires", "BindsTo", "PartOf"]);
            for path in file.names("Unit", &["RequiresMountsFor"]) {
                needed.extend(
                    Path::new(&path)
                        .ancestors()
                        .filter_map(Path::to_str)
                        .map(mounts::unit_of),
                );
            }
            needs.insert(name.clone(), (needed, self.old.state(name, &file)));
        }
        while let Some(cause) = queue.pop() {
            let required_by = self.old.units.get(&cause).map(|it| &it.required_by);
            for (name, (needed, state)) in &needs {
                let depends =
                    needed.contains(&cause) || required_by.is_some_and(|it| it.contains(name));
                let is_known = (self.changes.get(name)).is_some_and(|it| it.action <= Restart);
                if depends && !is_known && *state != State::Inactive {
                    let action = match self.new.started.contains(name) {
                        true => Restart,
                        false => Stop,
                    };
                    self.record(name, action, *state, format!("depends on {cause}"));
                    queue.extend((*state == State::Active).then(|| name.clone()));
                }
            }
        }
    }
}
