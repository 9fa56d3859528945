//! The cluster-wide settings that a rollout changes, and what follows from them for each machine.

use std::collections::BTreeSet;

use nico_api::node_change::health_check::Effect;
use nico_api::settings::SettingChange;

use super::readiness::{ConfigurationState, MachineState};

/// The changes in the machine's staged system, if that is the desired one.
fn staged(machine: &MachineState) -> &[SettingChange] {
    match &machine.configuration {
        ConfigurationState::Staged(staged) if machine.updated => &staged.settings,
        _ => &[],
    }
}

/// Whether the machine's staged system has a change that needs an approval.
pub(crate) fn is_critical(machine: &MachineState) -> bool {
    staged(machine).iter().any(|it| it.risk.is_some())
}

/// The distinct changes that need an approval.
pub(crate) fn critical(machines: &[MachineState]) -> Vec<SettingChange> {
    let mut changes = Vec::from_iter(
        machines
            .iter()
            .flat_map(staged)
            .filter(|it| it.risk.is_some())
            .cloned(),
    );
    changes.sort_by(|one, other| one.summary.cmp(&other.summary));
    changes.dedup();
    changes
}

/// The effects of the machine's update. One that replaces an unfinished update has the effects of that too: it is
/// compared with the unfinished system, but would be rolled back to the one before.
pub(crate) fn effects(machine: &MachineState) -> BTreeSet<Effect> {
    let mut effects = machine.record.health_check.effects.clone();
    effects.retain(|it| !matches!(it, Effect::Restart | Effect::KeepsToken));
    for change in staged(machine) {
        effects.insert(Effect::ClusterWide);
        effects.extend(change.is_irreversible().then_some(Effect::Irreversible));
        effects.extend(change.restarts_workers.then_some(Effect::OutdatesWorkers));
    }
    effects.extend(machine.has_old_settings.then_some(Effect::Restart));
    effects
}

/// Finds the workers that have to restart in their turn, to read the settings of the control plane.
pub(crate) fn find_outdated_workers(machines: &mut [MachineState]) {
    let is_changing = machines
        .iter()
        .any(|it| effects(it).contains(&Effect::OutdatesWorkers));
    for worker in machines.iter_mut().filter(|it| !it.is_control_plane()) {
        let is_waiting = matches!(
            worker.configuration,
            ConfigurationState::Staging(_) | ConfigurationState::Staged(_)
        );
        worker.has_old_settings = is_waiting && (is_changing || worker.record.has(Effect::Restart));
    }
}

/// A remark for each file for which Kubernetes is going to restart.
pub(crate) fn restarts(machines: &[MachineState]) -> Vec<String> {
    let files =
        machines
            .iter()
            .filter(|it| it.updated)
            .flat_map(|machine| match &machine.configuration {
                ConfigurationState::Staged(staged) => &staged.startup_files[..],
                _ => &[],
            });
    let remark = |file| {
        format!(
            "Kubernetes restarts on each node where {file} changes, because it reads that only when it starts"
        )
    };
    BTreeSet::from_iter(files).into_iter().map(remark).collect()
}
