//! Builds the member list when no member responds: from the last status, or from Nodes and Pods.

use std::collections::BTreeMap;

use nico_api::kubernetes_cluster::EtcdMemberStatus;
use nico_api::names::MachineName;
use nico_distribution::{ApiServer, LocalEtcd};
use nico_etcd::Health;

use crate::observed::{Etcd, EtcdMember, Workload};

use crate::plan::known::inventory::Inventory;

use super::reports::local_etcd;
use super::{Membership, Peer};

/// The members in the last status, for use when no member responds. `nico plan` inspects no hosts,
/// so it takes the members' health from the status too.
pub(super) fn from_last_status(inventory: &Inventory<'_>) -> Option<Membership> {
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
        space: None,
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

pub(super) fn inferred(inventory: &Inventory<'_>) -> Option<Membership> {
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
