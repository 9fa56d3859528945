//! The etcd members of a cluster, matched with its machines.
//!
//! The member list comes from etcd itself, queried on the control plane hosts. If that is impossible,
//! as with an unknown distribution, the list is inferred from Nodes and Pods.

use std::collections::{BTreeMap, BTreeSet};

use nico_api::NixosConfiguration;
use nico_api::kubernetes_cluster::{EtcdClusterStatus, EtcdMemberStatus};
use nico_api::names::MachineName;
use nico_distribution::{ApiServer, LocalEtcd};
use nico_etcd::{EtcdStatus, Health, Member, MemberId, Quorum, Report};

use crate::observed::{Etcd, EtcdMember, Node, Workload};

use super::identity::is_same;
use super::inventory::{Inventory, MachineView};
use super::readiness::has_run;

/// The etcd cluster on the control plane nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Membership {
    /// The members.
    pub peers: Vec<Peer>,
    /// The types of the active alarms.
    pub alarms: Vec<String>,
    /// Whether hosts responded, but none of their members has a leader.
    pub is_leaderless: bool,
}

/// A member of etcd.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Peer {
    /// The ID; `None` if the member is only inferred.
    pub id: Option<MemberId>,
    /// The member's name, or its peer URL if it has never started.
    pub name: String,
    /// The machine that runs the member, or ran it.
    pub machine: Option<MachineName>,
    /// Whether the member does not vote yet.
    pub is_learner: bool,
    /// Whether the member is the leader.
    pub is_leader: bool,
    /// Whether the member follows a leader, and so counts toward the quorum.
    pub is_up: bool,
    /// Whether the member cannot be queried, so that `is_up` rests on the status of its Node.
    pub is_presumed: bool,
    /// The reason why the member is unhealthy. The caller prepends the member's name.
    pub problem: Option<String>,
}

impl Membership {
    /// The members; `None` if neither the hosts nor the Kubernetes API show any.
    pub fn of(inventory: &Inventory<'_>) -> Option<Self> {
        match EtcdStatus::from_reports(&own_reports(inventory)) {
            Some(status) => Some(observed(inventory, &status)),
            None => from_last_status(inventory).or_else(|| inferred(inventory)),
        }
    }

    /// Whether the list came from etcd itself, as opposed to being inferred.
    pub fn is_observed(&self) -> bool {
        self.peers.iter().any(|peer| peer.id.is_some())
    }

    /// Whether the list is current: it came from an etcd that has a quorum.
    pub(super) fn is_reliable(&self) -> bool {
        self.is_observed() && self.quorum().holds()
    }

    /// Whether etcd has a leader, and therefore a quorum, even if NICO can confirm the health of too few members.
    pub(super) fn has_leader(&self) -> bool {
        self.peers.iter().any(|peer| peer.is_leader)
    }

    /// The member of a machine.
    pub fn peer_of(&self, machine: &MachineName) -> Option<&Peer> {
        self.peers.iter().find(|peer| peer.is_of(machine))
    }

    /// The voters, and how many of them are up.
    pub fn quorum(&self) -> Quorum {
        let voters = self.peers.iter().filter(|peer| !peer.is_learner);
        Quorum {
            voters: voters.clone().count(),
            healthy: voters.filter(|peer| peer.is_up).count(),
        }
    }

    /// The value of `status.etcd`; `None` for inferred members.
    pub fn status(&self) -> Option<EtcdClusterStatus> {
        let member = |peer: &Peer| {
            Some(EtcdMemberStatus {
                id: peer.id?.to_string(),
                name: peer.name.clone(),
                machine: peer.machine.as_ref().map(ToString::to_string),
                learner: peer.is_learner,
                healthy: peer.problem.is_none(),
                message: peer.problem.clone(),
            })
        };
        let leader = self.peers.iter().find(|peer| peer.is_leader);
        self.is_observed().then(|| EtcdClusterStatus {
            members: self.peers.iter().filter_map(member).collect(),
            leader: leader.map(|peer| peer.name.clone()),
            alarms: self.alarms.clone(),
        })
    }
}

impl Peer {
    /// Whether the member belongs to the machine.
    pub fn is_of(&self, machine: &MachineName) -> bool {
        self.machine.as_ref() == Some(machine)
    }

    /// A sentence about a member that is unhealthy or does not vote; `None` for a healthy voter.
    pub fn describe_problem(&self) -> Option<String> {
        let learner = self.is_learner.then_some("does not vote yet");
        let problem = learner.or(self.problem.as_deref())?;
        Some(match (&self.machine, self.id) {
            (Some(machine), _) => format!("the etcd member of {machine} {problem}"),
            (None, None) => format!("the etcd member {} {problem}", self.name),
            (None, Some(id)) => format!(
                "the etcd member {} (ID {id}) belongs to no machine of the cluster and {problem}",
                self.name
            ),
        })
    }
}

fn local_etcd<'a>(view: &MachineView<'a>) -> Option<&'a LocalEtcd> {
    Some(&view.inspected()?.etcd)
}

fn report_of<'a>(view: &MachineView<'a>) -> Option<&'a Report> {
    match local_etcd(view)? {
        LocalEtcd::Running(report) => Some(report),
        _ => None,
    }
}

/// The hosts' etcd reports that come from members of this cluster's etcd. The reports are filtered because
/// a machine may run a different etcd cluster: before it has joined, or after it was reinstalled and
/// initialized a cluster of its own.
fn own_reports<'a>(inventory: &Inventory<'a>) -> Vec<&'a Report> {
    let has_activated =
        |configuration: &NixosConfiguration| has_run(configuration) || !configuration.spec.hold;
    let all = inventory
        .iter()
        .filter_map(|(_, view)| Some((view, report_of(view)?)));
    let (ours, others): (Vec<_>, Vec<_>) = all.partition(|(view, _)| match view.configuration {
        Some(configuration) => has_activated(configuration),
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
    if reports
        .iter()
        .any(|it| !it.members.is_empty() && is_known(it))
    {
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

fn observed(inventory: &Inventory<'_>, status: &EtcdStatus) -> Membership {
    let peer = |(member, health): &(Member, Health)| {
        let machine = machine_of(inventory, status, member);
        let problem = match health {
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

/// The machine that reported the member's ID, or else the one with the member's name or address.
fn machine_of<'a>(
    inventory: &'a Inventory<'_>,
    status: &EtcdStatus,
    member: &Member,
) -> Option<&'a MachineName> {
    let id_of = |view: &MachineView<'_>| report_of(view).map(|report| report.id);
    let is_listed = |id| status.members.iter().any(|(member, _)| member.id == id);
    let by_id = inventory
        .iter()
        .find(|(_, view)| id_of(view) == Some(member.id));
    let by_name = || {
        let mut unidentified = inventory
            .iter()
            .filter(|(_, view)| !id_of(view).is_some_and(is_listed));
        unidentified.find(|(name, view)| {
            let address = view.machine.and_then(|machine| machine.spec.address());
            let of_node = view.node.into_iter().flat_map(names_of_node);
            // Without a Node, only the host knows the name that it gives its member.
            let nodeless = view.machine.filter(|_| view.is_nodeless);
            let own_name = nodeless.and_then(|machine| machine.facts().hostname());
            let names = of_node.chain(address).chain(own_name);
            is_known_as(member, names.chain([name.as_str()]))
                || view.is_nodeless && was_member_of(inventory, member.id, name)
        })
    };
    by_id.or_else(by_name).map(|(name, _)| name)
}

/// Whether the last status attributes a member to a machine.
fn was_member_of(inventory: &Inventory<'_>, id: MemberId, machine: &MachineName) -> bool {
    let status = inventory.observed.cluster.status.iter();
    let mut members = status.flat_map(|it| &it.etcd).flat_map(|it| &it.members);
    members.any(|it| it.machine.as_deref() == Some(machine.as_str()) && it.id == id.to_string())
}

fn names_of_node(node: &Node) -> impl Iterator<Item = &str> {
    node.addresses
        .iter()
        .chain([&node.name])
        .map(String::as_str)
}

/// Whether any of `names` matches the member's name or the host in one of its peer URLs.
fn is_known_as<'a>(member: &Member, mut names: impl Iterator<Item = &'a str>) -> bool {
    let node = without_suffix(&member.name);
    let hosts = member.peer_urls.iter().filter_map(|url| {
        let (host, _port) = url.split_once("://")?.1.rsplit_once(':')?;
        Some(host.trim_matches(['[', ']']))
    });
    let own: Vec<&str> = hosts.chain([node, &member.name]).collect();
    names.any(|name| own.iter().any(|own| is_same(own, name)))
}

/// A member's name without the eight hexadecimal digits that k3s and RKE2 append to the name of its Node.
fn without_suffix(name: &str) -> &str {
    let is_suffix = |text: &str| text.len() == 8 && text.bytes().all(|it| it.is_ascii_hexdigit());
    match name.rsplit_once('-') {
        Some((node, suffix)) if is_suffix(suffix) => node,
        _ => name,
    }
}

/// Whether the last status lists a member for a machine, which may have neither a claim nor a configuration.
pub(super) fn was_listed(inventory: &Inventory<'_>, machine: &MachineName) -> bool {
    let status = inventory.observed.cluster.status.iter();
    let mut members = status.flat_map(|it| &it.etcd).flat_map(|it| &it.members);
    members.any(|it| {
        is_same(
            it.machine.as_deref().unwrap_or(without_suffix(&it.name)),
            machine.as_str(),
        )
    })
}

/// The members in the last status, for use when no member responds. `nico plan` inspects no hosts,
/// so it takes the members' health from the status too.
fn from_last_status(inventory: &Inventory<'_>) -> Option<Membership> {
    let last = inventory.observed.cluster.status.as_ref()?.etcd.as_ref()?;
    let is_inspected = !inventory.observed.inspections.is_empty();
    let states = || inventory.iter().filter_map(|(_, view)| local_etcd(view));
    let is_down = |etcd: &LocalEtcd| matches!(etcd, LocalEtcd::Down(_));
    let mut hosts = inventory.observed.inspections.values().flatten();
    let has_no_visible_etcd = matches!(inventory.observed.workload, Workload::Reachable(_))
        && hosts.any(|it| it.etcd != LocalEtcd::NoData || it.api_server == ApiServer::Ready)
        && states().all(|it| matches!(it, LocalEtcd::NoData | LocalEtcd::Unknown))
        && inventory.observed.inspections.values().all(Result::is_ok);
    if has_no_visible_etcd {
        // The cluster works without an etcd that NICO can see.
        return None;
    }
    let peer = |member: &EtcdMemberStatus| Peer {
        id: member.id.parse().ok(),
        name: member.name.clone(),
        machine: member.machine.as_deref().and_then(|it| it.parse().ok()),
        is_learner: member.learner,
        is_leader: !is_inspected && last.leader.as_ref() == Some(&member.name),
        is_up: !is_inspected && member.healthy,
        is_presumed: false,
        problem: match is_inspected {
            true => Some(Health::NoAnswer.to_string()),
            false => member.message.clone(),
        },
    };
    Some(Membership {
        peers: last.members.iter().map(peer).collect(),
        alarms: last.alarms.clone(),
        is_leaderless: match is_inspected {
            true => states().any(is_down),
            false => last.leader.is_none(),
        },
    })
}

fn inferred(inventory: &Inventory<'_>) -> Option<Membership> {
    let Workload::Reachable(view) = &inventory.observed.workload else {
        return None;
    };
    let Etcd::Members(members) = &view.etcd else {
        return None;
    };
    let machines: BTreeMap<&str, &MachineName> = inventory
        .iter()
        .filter_map(|(name, view)| match view.node {
            Some(node) => Some((node.name.as_str(), name)),
            None => view.is_nodeless.then_some((name.as_str(), name)),
        })
        .collect();
    let peer = |(node, state): (&String, &EtcdMember)| Peer {
        name: node.clone(),
        machine: machines.get(node.as_str()).copied().cloned(),
        is_learner: *state == EtcdMember::Joining,
        is_up: *state == EtcdMember::Healthy,
        problem: (*state == EtcdMember::Unhealthy).then(|| "is not healthy".to_owned()),
        ..Peer::default()
    };
    Some(Membership {
        peers: members.iter().map(peer).collect(),
        ..Membership::default()
    })
}

#[cfg(test)]
mod tests;
