//! Describes the differences between two status reports, one difference per line. Used when the output
//! cannot be redrawn, for example when it goes to a pipe.

use std::collections::BTreeMap;

use nico_api::explanation::Explanation;
use nico_terminal::text::printable;

use super::inventory::Inventory;
use super::status::{ClusterReport, MachineReport, StatusReport};
use super::text::{self, short};

/// Returns a line for each change from `before` to `after`. Without `before`, everything is new.
pub fn between(before: Option<&StatusReport>, after: &StatusReport) -> Vec<String> {
    difference(&before.map_or_default(lines_of), &lines_of(after))
}

/// Like [`between`], for two lists of machines.
pub fn between_inventories(before: Option<&Inventory>, after: &Inventory) -> Vec<String> {
    let lines_of = |report: &Inventory| {
        let machines = report.machines.iter().map(|machine| {
            let reasons = machine.reasons.iter().filter(|_| !machine.is_explained);
            let reasons: String = reasons.map(|it| format!("; {it}")).collect();
            (
                format!("{}/{}", machine.namespace, machine.name),
                format!("{}{reasons}", machine.state),
            )
        });
        let clusters = report
            .clusters
            .iter()
            .filter(|it| !it.notices.is_empty())
            .map(|it| {
                (
                    format!("cluster {}/{}", it.namespace, it.cluster),
                    of_notices(it).trim().to_owned(),
                )
            });
        let netboot = (!report.netboot.is_empty())
            .then(|| ("network boot".to_owned(), report.netboot.join("; ")));
        warnings(&report.unread, report.operator.clone())
            .chain(netboot)
            .chain(clusters)
            .chain(machines)
            .collect()
    };
    difference(&before.map_or_default(lines_of), &lines_of(after))
}

fn difference(known: &BTreeMap<String, String>, now: &BTreeMap<String, String>) -> Vec<String> {
    let gone = known
        .keys()
        .filter(|subject| !now.contains_key(*subject))
        .map(|subject| format!("{subject}: gone"));
    let changed = now
        .iter()
        .filter(|(subject, line)| known.get(*subject) != Some(line))
        .map(|(subject, line)| format!("{subject}: {line}"));
    let lines = changed.chain(gone);
    lines
        .map(|line| printable(&line.replace('\n', " ")))
        .collect()
}

/// Summarizes each cluster, machine and warning of a report in one line, keyed by its subject.
fn lines_of(report: &StatusReport) -> BTreeMap<String, String> {
    let clusters = report.clusters.iter().flat_map(|cluster| {
        let path = format!("{}/{}", cluster.namespace, cluster.name);
        let machines = cluster
            .machines()
            .map(|machine| {
                (
                    format!("{path} {}", machine.name),
                    of_machine(machine, &cluster.explanation),
                )
            })
            .collect::<Vec<_>>();
        std::iter::once((path, of_cluster(cluster))).chain(machines)
    });
    let syncs = report.syncs.iter().map(|sync| {
        let details: String = sync.details.iter().map(|it| format!("; {it}")).collect();
        let subject = format!("Git sync {}", text::sync_name(sync));
        (subject, format!("{}{details}", sync.headline))
    });
    let server_warnings = Some(report.server_warnings.join("; ")).filter(|it| !it.is_empty());
    let general = [
        ("API", report.api.clone()),
        ("server failure", report.server_failure.clone()),
        ("server warning", server_warnings),
    ];
    let general = general.into_iter();
    warnings(&report.unread, report.operator.clone())
        .chain(general.filter_map(|(subject, line)| Some((subject.to_owned(), line?))))
        .chain(syncs)
        .chain(clusters)
        .collect()
}

fn warnings(unread: &[String], operator: Option<String>) -> impl Iterator<Item = (String, String)> {
    let unread = unread.iter().map(|what| match what.split_once(": ") {
        Some((subject, why)) => (subject.to_owned(), why.to_owned()),
        None => (what.clone(), "not read".to_owned()),
    });
    unread.chain(operator.map(|absence| ("warning".to_owned(), absence)))
}

fn of_cluster(cluster: &ClusterReport) -> String {
    let (control_plane, workers) = (&cluster.control_plane, &cluster.data_plane);
    let counts = format!(
        "control plane {}/{}, workers {}/{}",
        control_plane.ready_nodes, control_plane.total, workers.ready_nodes, workers.total
    );
    let explanation = &cluster.explanation;
    format!(
        "{}, {counts}; {}{}",
        cluster.state(),
        explanation.activity,
        of_notices(explanation)
    )
}

fn of_notices(explanation: &Explanation) -> String {
    let notices = explanation.notices.iter();
    String::from_iter(
        notices.map(|it| format!(" {}: {}. {}", it.reason, it.headline(), it.next_step)),
    )
}

fn of_machine(machine: &MachineReport, explanation: &Explanation) -> String {
    let mut parts = vec![match &machine.revision {
        Some(revision) => format!("{:?} {}", machine.state, short(revision)),
        None => format!("{:?}", machine.state),
    }];
    if explanation.covers(&machine.name) {
        return parts.concat();
    }
    if let Some(configuration) = &machine.configuration
        && let Some(why) = &configuration.waits_for
    {
        let revision = short(&configuration.revision);
        parts.push(format!("{} {revision}: {why}", configuration.state));
    }
    parts.extend(machine.waits_for.iter().cloned());
    parts.join("; ")
}
