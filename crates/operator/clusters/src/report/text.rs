//! Renders reports as lines of text. Performs no I/O.

mod plan;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use nico_api::git_sync::{Severity, Summary};
use nico_api::kubernetes_cluster::{Change, Phase, Rollback, conditions};
use nico_api::reason::ClusterReason;
use nico_terminal::tree::{Branch, Line, Span, Tone, list, set};

use super::inventory::Inventory;
use super::status::{ClusterReport, Concern, ConfigurationReport, MachineReport, StatusReport};

pub use crate::naming::short;
pub use plan::of_plan;

/// Formats the time since `since` in a single unit, such as `9m`.
pub fn age(since: Timestamp, now: Timestamp) -> String {
    nico_terminal::age::of(now.duration_since(since).as_secs())
}

/// Renders the output of `nico status`.
pub fn of_status(report: &StatusReport, width: usize) -> Vec<Line> {
    let now = report.observed_at.0;
    let roots: Vec<Branch> = report
        .clusters
        .iter()
        .map(|cluster| cluster_branch(cluster, now))
        .collect();
    // These lines come first, because `--watch` cuts off what does not fit the terminal.
    let mut lines = operator(report.server_failure.as_deref(), width);
    for warning in &report.server_warnings {
        let text = format!("Server warning: {warning}");
        lines.extend(list("", &[Span::new(Tone::Busy, text)], width));
    }
    for sync in &report.syncs {
        let text = format!("Git sync {}: {}", sync_name(sync), sync.headline);
        lines.extend(list("", &[Span::new(sync_tone(sync), text)], width));
        lines.extend(list("  ", &plain(&sync.details), width));
    }
    if !roots.is_empty() {
        lines.extend(set(&["NAME", "STATE", "REVISION", "SINCE"], &roots, width));
    } else if report.unread.is_empty() {
        lines.extend(list("", &["No clusters found.".into()], width));
    }
    lines.extend(unread(&report.unread, width));
    lines.extend(operator(report.operator.as_deref(), width));
    lines.extend(api(report.api.as_deref(), width));
    lines
}

/// Renders the line that names the API that a report is about.
pub fn api(url: Option<&str>, width: usize) -> Vec<Line> {
    let line = url.map(|url| Span::new(Tone::Faint, format!("API: {url}")));
    list("", line.as_slice(), width)
}

/// Returns the name of a Git sync, with its namespace unless that is `default`.
pub fn sync_name(sync: &Summary) -> String {
    match sync.namespace.as_str() {
        "default" => sync.name.clone(),
        namespace => format!("{namespace}/{}", sync.name),
    }
}

/// Returns the display style of a Git sync's state.
pub fn sync_tone(sync: &Summary) -> Tone {
    match sync.severity {
        Severity::Ok => Tone::Plain,
        Severity::Waiting | Severity::Warning => Tone::Busy,
        Severity::Error => Tone::Bad,
    }
}

/// Describes the rollback of a cluster, and how it ends.
pub fn rollback(cluster: &str, rollback: &Rollback) -> String {
    format!(
        "rollback: pinned to {} instead of {} until a newer commit arrives, or you run `nico rollback {cluster} --cancel`",
        short(&rollback.commit),
        short(&rollback.instead_of)
    )
}

/// Renders the table of `nico machines`.
pub fn of_inventory(report: &Inventory, with_namespaces: bool, width: usize) -> Vec<Line> {
    let rows: Vec<Branch> = report
        .machines
        .iter()
        .map(|machine| Branch {
            name: match with_namespaces {
                true => Span::new(
                    Tone::Strong,
                    format!("{}/{}", machine.namespace, machine.name),
                ),
                false => Span::new(Tone::Strong, &machine.name),
            },
            cells: vec![
                Span::new(machine.tone, &machine.state),
                machine.cluster.as_deref().unwrap_or("-").into(),
                (&*machine.address).into(),
                (&*machine.hardware).into(),
            ],
            notes: faint(&machine.reasons),
            branches: vec![],
        })
        .collect();
    let mut lines = match rows.is_empty() {
        true => list("", &["No machines were found.".into()], width),
        false => set(
            &["NAME", "STATE", "CLUSTER", "ADDRESS", "HARDWARE"],
            &rows,
            width,
        ),
    };
    lines.extend(unread(&report.unread, width));
    lines.extend(operator(report.operator.as_deref(), width));
    lines.extend(api(report.api.as_deref(), width));
    lines
}

fn operator(absence: Option<&str>, width: usize) -> Vec<Line> {
    let warning = absence.map(|absence| Span::new(Tone::Bad, sentence(absence)));
    list("", warning.as_slice(), width)
}

fn unread(unread: &[String], width: usize) -> Vec<Line> {
    if unread.is_empty() {
        return vec![];
    }
    let sentences: Vec<Span> = unread
        .iter()
        .map(|sentence| Span::new(Tone::Plain, &**sentence))
        .collect();
    let mut lines = vec![Line(vec![Span::new(Tone::Bad, "Could not be read:")])];
    lines.extend(list("  ", &sentences, width));
    lines
}

/// Returns the display style of a cluster's state.
pub fn cluster_tone(cluster: &ClusterReport) -> Tone {
    match cluster.phase {
        Some(Phase::Ready) if cluster.ready => Tone::Good,
        Some(Phase::Failed) => Tone::Bad,
        _ if cluster.silent => Tone::Bad,
        _ => Tone::Busy,
    }
}

fn cluster_branch(cluster: &ClusterReport, now: Timestamp) -> Branch {
    let revision = cluster
        .revision
        .as_ref()
        .map_or("-", |revision| short(&revision.commit));
    let pin = cluster.rollback.iter();
    let pin = pin.map(|it| Span::new(Tone::Busy, rollback(&cluster.name, it)));
    let mut notes: Vec<Span> = pin.collect();
    if let Some(rollout) = &cluster.rollout {
        let since = rollout
            .started_at
            .as_ref()
            .map(|started| format!(", started {} ago", age(started.0, now)));
        notes.push(Span::new(
            Tone::Plain,
            format!(
                "rollout of {}: {} of {} nodes updated{}",
                short(&rollout.target_commit),
                rollout.updated,
                rollout.total,
                since.unwrap_or_default()
            ),
        ));
    }
    notes.extend(cluster.activity.iter().map(|it| Span::new(Tone::Busy, it)));
    notes.extend(cluster.waits_for.iter().map(|concern| note(concern, now)));
    let warnings = cluster.warnings.iter();
    notes.extend(warnings.map(|it| Span::new(Tone::Busy, format!("warning: {it}"))));
    // The condition messages include the blockers of a rollout, but not those of a reboot.
    let reboots = cluster
        .blockers
        .iter()
        .filter(|it| it.change == Change::Reboot);
    notes.extend(reboots.map(|blocker| Span::new(Tone::Faint, &blocker.message)));
    let planes = [
        (
            "control plane",
            &cluster.control_plane,
            distribution(cluster),
        ),
        ("workers", &cluster.data_plane, None),
    ]
    .into_iter()
    .filter(|(_, plane, _)| plane.total > 0 || !plane.machines.is_empty())
    .map(|(name, plane, note)| {
        let is_healthy = plane.ready == plane.total;
        Branch {
            name: name.into(),
            cells: vec![
                Span::new(
                    if is_healthy { Tone::Good } else { Tone::Busy },
                    format!("{}/{} ready", plane.ready, plane.total),
                ),
                Span::new(
                    Tone::Plain,
                    format!("{}/{} updated", plane.updated, plane.total),
                ),
            ],
            notes: faint(note.as_slice()),
            branches: machines(&plane.machines, now),
        }
    });
    let mut branches: Vec<Branch> = planes.collect();
    if !cluster.leaving.is_empty() {
        branches.push(Branch {
            name: "leaving".into(),
            branches: machines(&cluster.leaving, now),
            ..Branch::default()
        });
    }
    Branch {
        name: Span::new(
            Tone::Strong,
            format!("{}/{}", cluster.namespace, cluster.name),
        ),
        cells: vec![
            Span::new(cluster_tone(cluster), cluster.state()),
            revision.into(),
            since(cluster.since.as_ref(), now),
        ],
        notes,
        branches,
    }
}

/// Describes the distribution and the health of its etcd.
fn distribution(cluster: &ClusterReport) -> Option<String> {
    let mut text = match cluster.distribution.as_deref()? {
        "unknown" => "unknown distribution".to_owned(),
        name => name.to_owned(),
    };
    if let Some(etcd) = &cluster.etcd {
        let healthy = etcd.members.iter().filter(|member| member.healthy).count();
        let leader = etcd
            .members
            .iter()
            .find(|it| Some(&it.name) == etcd.leader.as_ref());
        let leader = leader.map_or("none", |it| it.machine.as_ref().unwrap_or(&it.name));
        text += &format!(
            ", etcd {healthy}/{} healthy, leader {leader}",
            etcd.members.len()
        );
    }
    Some(text)
}

fn note(concern: &Concern, now: Timestamp) -> Span {
    const STUCK: [ClusterReason; 6] = [
        ClusterReason::EtcdQuorumLost,
        ClusterReason::NodeFailed,
        ClusterReason::VersionChangeRefused,
        ClusterReason::DrainBlocked,
        ClusterReason::ConfigurationFailed,
        ClusterReason::JoinFailed,
    ];
    let is_stuck = STUCK.iter().any(|reason| concern.reason == reason.as_str());
    let tone = match concern.condition.as_str() {
        _ if is_stuck => Tone::Bad,
        conditions::PAUSED => Tone::Busy,
        _ => Tone::Faint,
    };
    let Concern {
        condition, reason, ..
    } = concern;
    // Join the lines to keep the note short. The full output of a failed tool is shown under its
    // NixosConfiguration.
    let text = format!(
        "{condition} {reason} for {}: {}",
        age(concern.since.0, now),
        concern.message.replace('\n', " ")
    );
    Span::new(tone, text)
}

fn machines(machines: &[MachineReport], now: Timestamp) -> Vec<Branch> {
    machines
        .iter()
        .map(|machine| Branch {
            name: (&*machine.name).into(),
            cells: vec![
                Span::new(machine.state.tone(), format!("{:?}", machine.state)),
                machine.revision.as_deref().map_or("-", short).into(),
                since(machine.since.as_ref(), now),
            ],
            notes: faint(&machine.waits_for),
            branches: machine
                .configuration
                .iter()
                .map(|configuration| configuration_branch(configuration, now))
                .collect(),
        })
        .collect()
}

fn configuration_branch(configuration: &ConfigurationReport, now: Timestamp) -> Branch {
    Branch {
        name: (&*configuration.name).into(),
        cells: vec![
            (&*configuration.state).into(),
            short(&configuration.revision).into(),
            since(configuration.since.as_ref(), now),
        ],
        notes: faint(configuration.waits_for.as_slice()),
        branches: vec![],
    }
}

fn faint(sentences: &[String]) -> Vec<Span> {
    sentences
        .iter()
        .map(|sentence| Span::new(Tone::Faint, &**sentence))
        .collect()
}

fn since(since: Option<&Time>, now: Timestamp) -> Span {
    match since {
        Some(since) => Span::new(Tone::Plain, age(since.0, now)),
        None => "-".into(),
    }
}

fn plain(sentences: &[String]) -> Vec<Span> {
    sentences
        .iter()
        .map(|sentence| Span::new(Tone::Plain, &**sentence))
        .collect()
}

/// Turns a phrase into a sentence by capitalizing it and adding a period.
pub fn sentence(phrase: &str) -> String {
    let mut letters = phrase.chars();
    let first: String = letters
        .next()
        .into_iter()
        .flat_map(char::to_uppercase)
        .collect();
    format!("{first}{}.", letters.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_commit_is_shortened_and_a_branch_is_not() {
        assert_eq!(short(&"a1".repeat(20)), "a1a1a1a");
        assert_eq!(short("release-2026"), "release-2026");
    }
}
