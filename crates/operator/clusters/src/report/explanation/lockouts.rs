//! The notices about hosts that NICO has lost during an activation. No commit, rollback or retry can reach them.

use nico_api::explanation::{Level, Notice};
use nico_api::reason::ClusterReason;

use super::{Subject, short};
use crate::report::lane::Lane;

/// Replaces the other notices about each such host.
pub(super) fn add(subject: &Subject<'_>, notices: &mut Vec<Notice>) {
    for notice in subject.lanes.iter().filter_map(|it| notice(subject, it)) {
        notices.retain(|it| it.machines != notice.machines);
        notices.insert(0, notice);
    }
}

fn notice(subject: &Subject<'_>, lane: &Lane<'_>) -> Option<Notice> {
    let (name, configuration) = (&lane.machine.name, lane.configuration?);
    let machine = subject
        .snapshot
        .machines
        .get(&subject.report.namespace, name)?;
    let lockout = configuration.lockout(machine)?;
    let cycle = match machine.spec.power {
        Some(_) => format!(
            "run {}",
            subject.command("machines power cycle --force", name)
        ),
        None => "switch it off and on".to_owned(),
    };
    let next_step = match machine.facts().attended_boot() {
        Some(cause) => format!("Reboot it at its console. NICO does not, because {cause}."),
        None if configuration.reboots_after_lockout() => {
            format!("The host should reboot into its previous system. If it stays away, {cycle}.")
        }
        None => format!("To start its previous system, {cycle}."),
    };
    Some(Notice {
        level: Level::Error,
        reason: ClusterReason::NodesNotReady.to_string(),
        what: format!(
            "{name} has been unreachable since it activated commit {}",
            short(subject.report.origin_of(&lockout.commit))
        ),
        cause: "the commit may have locked NICO out, or the host has lost its power".to_owned(),
        commit: Some(lockout.commit.clone()),
        since: Some(lockout.since.clone()),
        machines: vec![name.clone()],
        next_step,
        ..Notice::default()
    })
}
