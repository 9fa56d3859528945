//! Renders the report of `nico status`.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use nico_api::kubernetes_cluster::{Change, conditions};
use nico_api::reason::ClusterReason;
use nico_terminal::tree::{Branch, Line, Span, Tone, list, set};

use crate::report::status::{
    ClusterReport, Concern, ConfigurationReport, MachineReport, StatusReport,
};

use super::{
    age, api, cluster_tone, faint, operator, plain, rollback, short, sync_name, sync_tone, unread,
};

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

fn cluster_branch(cluster: &ClusterReport, now: Timestamp) -> Branch {
    let revision = cluster
        .revision
        .as_ref()
        .map_or("-", |revision| short(&revision.commit));
    let pin = cluster.rollback.iter();
    let pin = pin.map(|it| Span::new(Tone::Busy, rollback(&cluster.name, it)));
    let (failures, concerns): (Vec<_>, Vec<_>) =
        (cluster.waits_for.iter()).partition(|it| it.reason == ClusterReason::NodeFailed.as_str());
    // The cause of a failure comes first, without the progress that the next line shows.
    let cause = |concern: &Concern| {
        let message = cluster.rollout.as_ref().and_then(|it| it.message.clone());
        let message = message
            .filter(|it| concern.message.ends_with(it))
            .unwrap_or_else(|| concern.message.clone());
        note(
            &Concern {
                message,
                ..concern.clone()
            },
            now,
        )
    };
    let mut notes: Vec<Span> = failures.into_iter().map(cause).chain(pin).collect();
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
    notes.extend(concerns.into_iter().map(|concern| note(concern, now)));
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
            distribution(cluster, now),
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

/// Describes the distribution, the health of its etcd, and its last backup.
fn distribution(cluster: &ClusterReport, now: Timestamp) -> Option<String> {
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
    if let Some(backup) = &cluster.last_backup {
        text += &format!(", backed up {} ago", age(backup.time.0, now));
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

fn since(since: Option<&Time>, now: Timestamp) -> Span {
    match since {
        Some(since) => Span::new(Tone::Plain, age(since.0, now)),
        None => "-".into(),
    }
}
