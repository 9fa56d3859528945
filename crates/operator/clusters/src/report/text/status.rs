//! Renders the report of `nico status`.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use nico_api::explanation::Explanation;
use nico_api::git_sync::Summary;
use nico_api::kubernetes_cluster::Change;
use nico_terminal::tree::{Branch, Line, Span, Tone, list, set};

use crate::report::backups::caveats;
use crate::report::status::{ClusterReport, MachineReport, StatusReport};

use super::explanation::{ends_with_cause, of_explanations};
use super::{age, api, cluster_tone, faint, operator, plain, short, sync_name, sync_tone, unread};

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
    let explanations = Vec::from_iter(report.clusters.iter().map(|it| &it.explanation));
    lines.extend(of_explanations(explanations.iter().copied(), width));
    for sync in &report.syncs {
        lines.extend(of_sync(sync, &explanations, width));
    }
    if !roots.is_empty() {
        lines.extend(set(&["NAME", "STATE", "REVISION", "SINCE"], &roots, width));
    } else if report.unread.is_empty() {
        lines.extend(list("", &["No clusters found.".into()], width));
    }
    lines.extend(unread(&report.unread, width));
    lines.extend(operator(report.operator.as_deref(), width));
    for warning in &report.warnings {
        lines.extend(list(
            "",
            &[Span::new(Tone::Busy, format!("Warning: {warning}"))],
            width,
        ));
    }
    for warning in &report.server_warnings {
        let text = format!("Server warning: {warning}");
        lines.extend(list("", &[Span::new(Tone::Busy, text)], width));
    }
    lines.extend(api(report.api.as_deref(), width));
    lines
}

/// Renders the state of a Git sync, without the details that the notices of clusters have.
fn of_sync(sync: &Summary, explanations: &[&Explanation], width: usize) -> Vec<Line> {
    let mut details = sync.details.clone();
    details.retain(|detail| !explanations.iter().any(|it| it.repeats(detail)));
    let text = format!("Git sync {}: {}", sync_name(sync), sync.headline);
    let headline = Some(Span::new(sync_tone(sync), text));
    let headline = headline.filter(|_| !explanations.iter().any(|it| it.repeats(&sync.headline)));
    [
        list("", headline.as_slice(), width),
        list("  ", &plain(&details), width),
    ]
    .concat()
}

fn cluster_branch(cluster: &ClusterReport, now: Timestamp) -> Branch {
    let revision = cluster.running().map_or("-", short);
    let explanation = &cluster.explanation;
    let is_busy = explanation.in_progress || !cluster.ready && explanation.notices.is_empty();
    let mut notes = Vec::from_iter(is_busy.then(|| Span::new(Tone::Plain, &explanation.activity)));
    let warnings = cluster.warnings.iter();
    notes.extend(warnings.map(|it| Span::new(Tone::Busy, format!("warning: {it}"))));
    let caveats = cluster.last_backup.iter().flat_map(caveats);
    notes.extend(caveats.map(|it| Span::new(Tone::Faint, it)));
    notes.extend(
        cluster
            .own_host
            .iter()
            .map(|it| Span::new(Tone::Faint, &it.message)),
    );
    // The activity names the blockers of a rollout, but not those of a reboot.
    let reboots = cluster.blockers.iter();
    let reboots = reboots
        .filter(|it| it.change == Change::Reboot && !ends_with_cause(explanation, &it.message));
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
        let is_healthy = plane.ready_nodes == plane.total;
        Branch {
            name: name.into(),
            cells: vec![
                Span::new(
                    if is_healthy { Tone::Good } else { Tone::Busy },
                    format!("{}/{} ready", plane.ready_nodes, plane.total),
                ),
                Span::new(
                    Tone::Plain,
                    format!("{}/{} updated", plane.updated, plane.total),
                ),
            ],
            notes: faint(note.as_slice()),
            branches: machines(&plane.machines, explanation, now),
        }
    });
    let mut branches: Vec<Branch> = planes.collect();
    if !cluster.leaving.is_empty() {
        branches.push(Branch {
            name: "leaving".into(),
            branches: machines(&cluster.leaving, explanation, now),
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
        let bucket = backup
            .location
            .as_ref()
            .and_then(|it| it.strip_prefix("s3://")?.split('/').next());
        match bucket {
            Some(bucket) => text += &format!(" to s3://{bucket}"),
            None if !backup.copies.is_empty() => {
                text += &format!(" to {}", backup.copies.join(", "));
            }
            None => {}
        }
    }
    Some(text)
}

/// Renders machines. Those that a notice names get no notes, so that their cause appears once.
fn machines(machines: &[MachineReport], explanation: &Explanation, now: Timestamp) -> Vec<Branch> {
    let branch = |machine: &MachineReport| {
        let notes = |notes: &[String]| match explanation.covers(&machine.name) {
            true => vec![],
            false => faint(notes),
        };
        let configuration = machine.configuration.iter().map(|it| Branch {
            name: (&*it.name).into(),
            cells: vec![
                (&*it.state).into(),
                short(&it.revision).into(),
                since(it.since.as_ref(), now),
            ],
            notes: notes(it.waits_for.as_slice()),
            branches: vec![],
        });
        Branch {
            name: (&*machine.name).into(),
            cells: vec![
                Span::new(machine.state.tone(), format!("{:?}", machine.state)),
                machine.revision.as_deref().map_or("-", short).into(),
                since(machine.since.as_ref(), now),
            ],
            notes: [
                faint(machine.placement().as_slice()),
                notes(&machine.waits_for),
            ]
            .concat(),
            branches: configuration.collect(),
        }
    };
    machines.iter().map(branch).collect()
}

fn since(since: Option<&Time>, now: Timestamp) -> Span {
    match since {
        Some(since) => Span::new(Tone::Plain, age(since.0, now)),
        None => "-".into(),
    }
}
