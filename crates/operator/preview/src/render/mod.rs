//! Renders a preview for a terminal and for a pull request. Both list machines with the same changes together.

mod markdown;
#[cfg(test)]
mod tests;
mod text;

use nico_api::kubernetes_cluster::Change;
use nico_terminal::text::{count, list};

use crate::report::{
    Changes, ClusterPreview, FileAction, MachinePreview, Outcome, PackageChange, Reboot, Step,
    UnitAction, UnitChange, VersionChange,
};
pub use markdown::{markdown, markdown_error};
pub use text::text;

/// Returns the machines that have the same outcome and the same changes, errors first and unchanged machines last.
fn groups(cluster: &ClusterPreview) -> Vec<Vec<&MachinePreview>> {
    let mut groups: Vec<Vec<&MachinePreview>> = Vec::new();
    for machine in &cluster.machines {
        let is_alike = |other: &MachinePreview| {
            other.outcome == machine.outcome && other.changes == machine.changes
        };
        match groups.iter_mut().find(|group| is_alike(group[0])) {
            Some(group) => group.push(machine),
            None => groups.push(vec![machine]),
        }
    }
    groups.sort_by_key(|group| match group[0].outcome {
        Outcome::Error => 0,
        Outcome::Install | Outcome::Remove => 1,
        Outcome::Join | Outcome::Update | Outcome::Release => 2,
        Outcome::Unchanged => 3,
    });
    groups
}

fn names<'a>(group: &[&'a MachinePreview]) -> Vec<&'a str> {
    group.iter().map(|it| it.name.as_str()).collect()
}

fn short(commit: &str) -> &str {
    commit.get(..7).unwrap_or(commit)
}

/// Names the previewed revision. `quote` protects the user's text.
fn revision(cluster: &ClusterPreview, quote: impl Fn(&str) -> String) -> String {
    let revision = &cluster.revision;
    let commit = short(&revision.commit);
    match (&revision.reference, revision.uncommitted.len()) {
        (Some(name), _) if revision.commit.starts_with(name) => format!("commit {commit}"),
        (Some(name), _) => format!("{} ({commit})", quote(name)),
        (None, 0) => format!("the working tree ({commit})"),
        (None, number) => format!(
            "the working tree ({commit} and {})",
            count(number, "changed file")
        ),
    }
}

/// The result in one line: the changes, or else the reason why the revision cannot be rolled out.
pub fn verdict(cluster: &ClusterPreview) -> Result<String, String> {
    let error = cluster.machines.iter().find_map(|it| {
        let cause = it
            .changes
            .error
            .as_ref()?
            .lines()
            .next()
            .unwrap_or_default();
        Some(format!("{} does not evaluate: {cause}", it.name))
    });
    match error.or_else(|| cluster.rollout.refusal.clone()) {
        Some(cause) => Err(cause),
        None => Ok(summary(cluster)),
    }
}

/// Counts the machines for each outcome.
fn summary(cluster: &ClusterPreview) -> String {
    let count = |holds: &dyn Fn(&MachinePreview) -> bool| {
        cluster.machines.iter().filter(|it| holds(it)).count()
    };
    let with = |outcome| count(&|it| it.outcome == outcome);
    let rebooting = |reboot| count(&|it| it.changes.reboot == reboot);
    if with(Outcome::Unchanged) == cluster.machines.len() {
        let subject = if cluster.nodes.is_empty() {
            "machine"
        } else {
            "system"
        };
        return format!("No {subject} changes.");
    }
    let parts = [
        (with(Outcome::Error), "with an error"),
        (with(Outcome::Update), "to update"),
        (rebooting(Reboot::Yes), "to reboot"),
        (rebooting(Reboot::Required), "to reboot by hand"),
        (with(Outcome::Join), "to add"),
        (with(Outcome::Install), "to erase and add"),
        (with(Outcome::Remove), "to remove"),
        (with(Outcome::Release), "to release"),
        (with(Outcome::Unchanged), "unchanged"),
    ];
    let parts = parts.iter().filter(|(count, _)| *count > 0);
    let parts = Vec::from_iter(parts.map(|(count, words)| format!("{count} {words}")));
    format!("Machines: {}.", parts.join(", "))
}

/// Describes the outcome that the machines of a group share.
fn outcome(group: &[&MachinePreview]) -> String {
    let mut commits = Vec::from_iter(group.iter().filter_map(|it| it.running_commit.as_deref()));
    commits.sort_unstable();
    commits.dedup();
    match group[0].outcome {
        Outcome::Unchanged => "no change".to_owned(),
        Outcome::Update => format!("update from {}", list(commits.into_iter().map(short), 3)),
        Outcome::Join => "join the cluster".to_owned(),
        Outcome::Install => "ERASE THE DISKS, install NixOS and join the cluster".to_owned(),
        Outcome::Remove => "leave the cluster and reset".to_owned(),
        Outcome::Release => "stay in the cluster, but no longer managed by NICO".to_owned(),
        Outcome::Error => "evaluation fails".to_owned(),
    }
}

/// Says whether the machine reboots and why; `None` if the question does not arise.
fn reboot(machine: &MachinePreview) -> Option<String> {
    let changes = &machine.changes;
    let why = changes.reboot_reasons.join(", and ");
    let answer = match changes.reboot {
        Reboot::No => return (machine.outcome == Outcome::Update).then(|| "no".to_owned()),
        Reboot::Yes => format!("yes, because {why}"),
        Reboot::Required => {
            format!("needed, because {why}; NICO reboots only with rollout.reboot: IfNeeded")
        }
    };
    Some(match changes.deferred {
        true => format!("{answer}; nothing changes before the reboot"),
        false => answer,
    })
}

/// Whether the system changes in a way that none of the lists shows.
fn has_only_other_changes(machine: &MachinePreview) -> bool {
    machine.outcome == Outcome::Update && machine.changes == Changes::default()
}

const OTHER_CHANGES: &str = "the system changes, but not in its packages, units or /etc; an activation script or \
                             the commit in system.configurationRevision can cause this";

fn version_change(package: &PackageChange) -> &'static str {
    match package.change {
        VersionChange::Upgraded => "upgrade",
        VersionChange::Downgraded => "downgrade",
        VersionChange::Changed => "change",
        VersionChange::Added => "add",
        VersionChange::Removed => "remove",
    }
}

fn versions(package: &PackageChange) -> String {
    let sides = [&package.from, &package.to]
        .into_iter()
        .filter(|it| !it.is_empty());
    Vec::from_iter(sides.map(|it| it.join(", "))).join(" → ")
}

fn unit_action(unit: &UnitChange) -> String {
    let verb = match unit.action {
        UnitAction::Stop => "stop",
        UnitAction::Restart => "restart",
        UnitAction::Reload => "reload",
        UnitAction::Start => "start",
        UnitAction::Skip => return "no restart".to_owned(),
    };
    format!("{verb}{}", if unit.if_active { " if active" } else { "" })
}

fn file_action(action: FileAction) -> &'static str {
    match action {
        FileAction::Added => "add",
        FileAction::Changed => "change",
        FileAction::Removed => "remove",
    }
}

/// Lists what happens to the machines of a step.
fn step_actions(cluster: &ClusterPreview, step: &Step) -> String {
    let is_in_step = |it: &&MachinePreview| {
        step.machines.contains(&it.name)
            && (it.outcome == Outcome::Remove) == (step.change == Change::Remove)
    };
    let machines = Vec::from_iter(cluster.machines.iter().filter(is_in_step));
    let some = |verb: &str, holds: fn(&MachinePreview) -> bool| {
        let affected = Vec::from_iter(machines.iter().copied().filter(|it| holds(it)));
        match affected.len() {
            0 => None,
            count if count == machines.len() => Some(verb.to_owned()),
            _ => Some(format!("{verb} ({})", list(names(&affected), 5))),
        }
    };
    let main = match step.change {
        Change::Join => "join",
        Change::Remove => "remove",
        Change::Remediate => "repair",
        Change::Taint => "taint",
        Change::Defragment => "defragment",
        Change::Update | Change::Reboot => "activate",
    };
    let actions = [
        some("drain", |it| {
            it.drain && !matches!(it.outcome, Outcome::Join | Outcome::Install)
        }),
        some("erase and install", |it| it.outcome == Outcome::Install),
        Some(main.to_owned()),
        some("reboot", |it| it.changes.reboot == Reboot::Yes),
    ];
    Vec::from_iter(actions.into_iter().flatten()).join(", ")
}

/// Returns the notes about the cluster, starting with the files that Nix cannot see.
fn remarks(cluster: &ClusterPreview) -> Vec<String> {
    let untracked = &cluster.revision.untracked;
    let invisible = (!untracked.is_empty()).then(|| {
        format!(
            "Nix cannot see {}, because Git does not track {}; run `git add` to include {1}",
            list(untracked, 5),
            if untracked.len() == 1 { "it" } else { "them" }
        )
    });
    invisible
        .into_iter()
        .chain(cluster.remarks.clone())
        .collect()
}
