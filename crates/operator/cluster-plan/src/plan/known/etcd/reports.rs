//! Builds the member list from the reports of the members on the hosts.

use std::collections::BTreeSet;

use nico_api::names::MachineName;
use nico_distribution::{ApiServer, LocalEtcd};
use nico_etcd::{EtcdStatus, Health, Member, MemberId, Report};

use crate::observed::{Node, Workload};
use crate::plan::known::disruptive_operation::is_defragmenting;

use crate::plan::known::inventory::{Inventory, MachineView};
use crate::plan::known::readiness::has_run;

use super::matching::{is_known_as, machine_of, names_of_node};
use super::{Membership, Peer};

pub(super) fn local_etcd<'a>(view: &MachineView<'a>) -> Option<&'a LocalEtcd> {
    Some(&view.inspected()?.etcd)
}

pub(super) fn report_of<'a>(view: &MachineView<'a>) -> Option<&'a Report> {
    match local_etcd(view)? {
        LocalEtcd::Running(report) => Some(report),
        _ => None,
    }
}

/// The hosts' etcd reports that come from members of this cluster's etcd. The reports are filtered because
/// a machine may run a different etcd cluster: before it has joined, or after it was reinstalled and
/// initialized a cluster of its own.
pub(super) fn own_reports<'a>(inventory: &Inventory<'a>) -> Vec<&'a Report> {
    let all = inventory
        .iter()
        .filter_map(|(_, view)| Some((view, report_of(view)?)));
    let (ours, others): (Vec<_>, Vec<_>) = all.partition(|(view, _)| match view.configuration {
        Some(it) if has_run(it) => true,
        // Until its first activation has ended, the host may still run an earlier cluster.
        Some(it) => !it.spec.hold && (view.node.is_some() || !inventory.has_control_plane_nodes()),
        // A restore of the management cluster may lose the configuration of a working machine.
        None => view.node.is_some_and(|node| node.ready),
    });
    let mut reports: Vec<&Report> = ours.into_iter().map(|(_, report)| report).collect();
    let has_status = (inventory.observed.cluster.status.iter()).any(|it| it.etcd.is_some());

    if reports.is_empty()
        && !has_status
        && !inventory.has_control_plane_nodes()
        && inventory.observed.has_responded()
    {
        // After such a restore, no Node identifies the members of a control plane that registers none.
        let nodeless = others.iter().filter(|(view, _)| view.is_nodeless);
        let nodeless = nodeless.map(|(_, report)| *report);
        reports.extend(nodeless.max_by_key(|report| report.members.len()));
    }
    let status = inventory.observed.cluster.status.iter();
    let known = status.flat_map(|it| &it.etcd).flat_map(|it| &it.members);
    let known: Vec<MemberId> = known.filter_map(|member| member.id.parse().ok()).collect();
    let is_known = |report: &&Report| {
        report.members.is_empty() || report.members.iter().any(|it| known.contains(&it.id))
    };
    // Only a cluster that responds can show that its etcd has been replaced.
    let is_outage = matches!(inventory.observed.workload, Workload::Unreachable { .. });
    let has_known = reports
        .iter()
        .any(|it| !it.members.is_empty() && is_known(it));
    if has_known || is_outage && !known.is_empty() {
        reports.retain(is_known);
    }
    // A report from any other host counts if its member is listed in an accepted report or in the last status.
    let listed = reports.iter().flat_map(|report| &report.members);
    let listed: Vec<MemberId> = listed.map(|member| member.id).chain(known).collect();
    let others = others.into_iter().map(|(_, report)| report);
    let is_new = |report: &&Report| reports.iter().all(|it| !std::ptr::eq(*it, *report));
    let others = Vec::from_iter(others.filter(|it| listed.contains(&it.id) && is_new(it)));
    reports.extend(others);
    reports
}

pub(super) fn observed(inventory: &Inventory<'_>, status: &EtcdStatus) -> Membership {
    let peer = |(member, health): &(Member, Health)| {
        let machine = machine_of(inventory, status, member);
        let view = machine.map(|it| inventory.get(it));
        let mut operations = view.iter().flat_map(|it| &it.operations);
        let is_blocked = operations.any(|it| is_defragmenting(it) && it.is_approved());
        let problem = match health {
            Health::Healthy if is_blocked => Some("is being defragmented".to_owned()),
            Health::Healthy => None,
            Health::NoAnswer => explain_no_response(inventory, machine, member),
            other => Some(other.to_string()),
        };
        Peer {
            id: Some(member.id),
            name: match (member.name.as_str(), member.peer_urls.first()) {
                ("", Some(url)) => url.clone(),
                (name, _) => name.to_owned(),
            },
            machine: machine.cloned(),
            space: view
                .and_then(report_of)
                .map(|it| it.space)
                .filter(|it| it.quota > 0),
            is_learner: member.is_learner,
            is_leader: status.leader == Some(member.id),
            is_presumed: *health == Health::NoAnswer,
            is_up: status.leader.is_some()
                && (problem.is_none() || matches!(health, Health::Alarm(_) | Health::Lagging(_))),
            problem,
        }
    };
    let mut peers: Vec<Peer> = status.members.iter().map(peer).collect();
    peers.sort_by(|one, other| one.name.cmp(&other.name));
    let alarms: BTreeSet<&String> = status.alarms.iter().map(|alarm| &alarm.name).collect();
    Membership {
        peers,
        alarms: alarms.into_iter().cloned().collect(),
        is_leaderless: status.leader.is_none(),
    }
}

/// Explains why a member did not respond. If NICO has no way to query the member, its Node decides:
/// the result is `None`, meaning healthy, while that Node is Ready.
fn explain_no_response(
    inventory: &Inventory<'_>,
    machine: Option<&MachineName>,
    member: &Member,
) -> Option<String> {
    let view = machine.map(|machine| inventory.get(machine));
    match view.and_then(|view| view.inspection) {
        Some(Err(_)) => return Some("is on a host that is unreachable over SSH".to_owned()),
        Some(Ok(inspection)) if inspection.etcd == LocalEtcd::NoData => {
            return Some("has no data on its host".to_owned());
        }
        Some(Ok(inspection)) if inspection.etcd != LocalEtcd::Unknown => {
            return Some(Health::NoAnswer.to_string());
        }
        Some(Ok(inspection)) if inspection.has_no_node => {
            let is_ready = inspection.api_server == ApiServer::Ready;
            return (!is_ready).then(|| Health::NoAnswer.to_string());
        }
        _ => {}
    }
    let node = match view {
        Some(view) => view.node,
        None => {
            let is_unowned = |node: &&Node| inventory.iter().all(|(_, it)| it.node != Some(node));
            let mut nodes = inventory.nodes.into_iter().flatten().filter(is_unowned);
            nodes.find(|node| is_known_as(member, names_of_node(node)))
        }
    };
    (!node.is_some_and(|node| node.ready)).then(|| Health::NoAnswer.to_string())
}
