//! What the drain of a Node would do to the Pods that run on it now, for `nico plan`.

use std::collections::BTreeMap;

use kube::ResourceExt;
use nico_api::Machine;
use nico_api::labels::OUTSIDE_LOGIN;
use nico_api::names::MachineName;

use crate::observed::Observed;
use crate::observed::pods::{Owner, Pods, Resident};
use crate::plan::known::inventory::Inventory;
use crate::plan::known::listing::list;
use crate::plan::known::webhooks::last_backends;
use crate::plan::permitted::workloads::UNPROVEN;

/// Describes the machine of a cluster on which NICO itself runs.
pub fn own_host<'a>(
    machines: impl IntoIterator<Item = &'a Machine>,
) -> Option<(&'a Machine, String)> {
    let machines = Vec::from_iter(machines);
    let own = *machines.iter().find(|it| it.runs_nico())?;
    let was_unchecked = (own.annotations().get(OUTSIDE_LOGIN)).is_some_and(|it| it == "false");
    let consequence = match machines.len() {
        1 => "the only node, so an update that locks other hosts out is not noticed",
        _ if was_unchecked => {
            "which is updated last; no other node could log in before its last update, so a lock-out was not ruled out"
        }
        _ => "which is updated last",
    };
    Some((
        own,
        format!("NICO runs on {}, {consequence}", own.name_any()),
    ))
}

/// Does the same for an observed cluster.
pub fn own_host_of(observed: &Observed) -> Option<String> {
    let inventory = Inventory::of(observed);
    let members = inventory
        .iter()
        .filter(|(_, view)| view.configuration.is_some());
    own_host(members.filter_map(|(_, view)| view.machine)).map(|(_, message)| message)
}

/// Returns one sentence for each effect of draining these machines. There are none unless the Pods of all Nodes were requested.
pub fn of<'a>(
    observed: &Observed,
    machines: impl IntoIterator<Item = &'a MachineName>,
) -> Vec<String> {
    let (strategy, inventory) = (observed.cluster.spec.rollout(), Inventory::of(observed));
    // The only Node of a cluster is never drained.
    let view = observed.workload.view();
    let view = view.filter(|it| strategy.drain.enabled && it.nodes.len() > 1);
    let nodes = Vec::from_iter(machines.into_iter().filter_map(|it| inventory.get(it).node));
    let pods = match view.and_then(|it| it.all_pods.as_deref()) {
        Some(Ok(pods)) => pods,
        Some(Err(cause)) if !nodes.is_empty() => {
            return vec![format!(
                "the effects of the drains are unknown, because the Pods cannot be read: {cause}"
            )];
        }
        Some(Err(_)) | None => return vec![],
    };
    // The Pods are elsewhere by the time that the next Node is drained.
    let mut all = view.iter().flat_map(|it| &it.nodes);
    let is_one_drained = all.any(|it| it.drain.is_some());
    let nodes = nodes
        .into_iter()
        .filter(|it| !is_one_drained || it.drain.is_some());
    let keeps_last = strategy.workload_timeout().is_some();
    Vec::from_iter(nodes.flat_map(|node| of_node(pods, &node.name, keeps_last)))
}

fn of_node(pods: &Pods, node: &str, keeps_last: bool) -> Vec<String> {
    let mut staying = last_backends(pods, node, |_| true);
    staying.retain(|it| it.reason_to_stay.is_some());
    let is_stuck = |pod: &&Resident| {
        keeps_last && pod.is_ready && pods.workload_of(pod).is_some_and(|it| it.is_unproven)
    };
    let stuck = pods
        .on(node)
        .iter()
        .filter(is_stuck)
        .map(|it| (it, UNPROVEN.to_owned()));
    let staying = Vec::from_iter(
        staying
            .iter()
            .map(|it| (it.pod, it.to_string()))
            .chain(stuck),
    );
    let is_evicted = |pod: &&Resident| staying.iter().all(|(it, _)| it.uid != pod.uid);
    let evicted = Vec::from_iter(pods.on(node).iter().filter(is_evicted));
    let (pinned, moving) = outages(pods, node, &evicted, keeps_last);
    let jobs = Vec::from_iter(evicted.iter().filter_map(|it| it.ends_job.as_ref()));

    let left = (staying.iter())
        .map(|(pod, cause)| format!("leaves {} running, because it {cause}", pod.name));
    let effects = [
        (pinned, "takes down", "until the node is back"),
        (moving, "takes down", "until a replacement is ready"),
        (jobs, "ends the Job", "for good"),
    ];
    let effects = (effects.into_iter())
        .filter(|(names, ..)| !names.is_empty())
        .map(|(names, verb, time)| format!("{verb} {} {time}", list(&names)));
    Vec::from_iter((left.chain(effects)).map(|effect| format!("a drain of {node} {effect}")))
}

/// The workloads that lose all their ready Pods: those that cannot run elsewhere, and those that can.
fn outages<'a>(
    pods: &Pods,
    node: &str,
    evicted: &[&'a Resident],
    keeps_last: bool,
) -> (Vec<&'a String>, Vec<&'a String>) {
    let mut by_owner = BTreeMap::<&Owner, Vec<&Resident>>::new();
    for pod in evicted.iter().filter(|it| it.is_ready) {
        if let Some(owner) = &pod.owner {
            by_owner.entry(owner).or_default().push(pod);
        }
    }
    let (mut pinned, mut moving) = (vec![], vec![]);
    for (owner, own) in by_owner {
        let replicas = pods.workloads.get(&owner.controller.uid).into_iter();
        let mut replicas = replicas.flat_map(|it| &it.pods);
        if replicas.any(|it| it.serves() && !it.is_on(node)) {
            continue;
        }
        if own.iter().all(|it| it.is_pinned) {
            pinned.push(&owner.name);
        } else if own.len() == 1 || !keeps_last || own.iter().all(|it| pods.shares_volume(node, it))
        {
            moving.push(&owner.name);
        }
    }
    (pinned, moving)
}

#[cfg(test)]
mod tests {
    use nico_api::kubernetes_cluster::PodController;

    use super::*;
    use crate::fixtures::{World, name, named};
    use crate::observed::pods::{Backend, Replica, ReplicaState, Replicas, Webhook};
    use crate::observed::{Node, View, Workload};

    fn drain_of_worker(pods: Result<Pods, String>) -> Vec<String> {
        let machines = ["cp-01", "w-01"];
        let mut world = World::new(named(&["cp-01"]), Some(named(&["w-01"])), &machines).applied();
        let node = |name: &str| Node {
            name: name.to_owned(),
            ready: true,
            ..Node::default()
        };
        world.observed.workload = Workload::Reachable(View {
            nodes: machines.map(node).into(),
            all_pods: Some(Box::new(pods)),
            ..View::default()
        });
        of(&world.observed, [&name("w-01")])
    }

    fn pod_of(workload: &str) -> Resident {
        let controller = PodController {
            uid: workload.to_owned(),
            ..PodController::default()
        };
        Resident {
            uid: format!("{workload}-0"),
            name: format!("a/{workload}-0"),
            owner: Some(Owner {
                name: format!("a/{workload}"),
                controller,
            }),
            is_ready: true,
            ..Resident::default()
        }
    }

    #[test]
    fn each_effect_is_named_and_a_workload_with_a_replica_elsewhere_is_not() {
        let residents = vec![
            pod_of("web"),
            pod_of("queue"),
            Resident {
                is_pinned: true,
                ..pod_of("db")
            },
            Resident {
                is_pinned: true,
                ..pod_of("policy")
            },
            Resident {
                owner: None,
                ends_job: Some("a/export".to_owned()),
                ..pod_of("export")
            },
        ];
        let elsewhere = Replica {
            name: "web-1".to_owned(),
            node: Some("cp-01".to_owned()),
            state: ReplicaState::Ready,
        };
        let web = Replicas {
            pods: vec![elsewhere],
            ..Replicas::default()
        };
        let backend = Backend {
            uid: "policy-0".to_owned(),
            node: "w-01".to_owned(),
            is_ready: true,
        };
        let pods = Pods {
            residents: [("w-01".to_owned(), residents)].into(),
            workloads: [("web".to_owned(), web)].into(),
            webhooks: vec![Webhook {
                name: "policy".to_owned(),
                backends: vec![backend],
            }],
            ..Pods::default()
        };
        assert_eq!(
            drain_of_worker(Ok(pods)),
            [
                "a drain of w-01 leaves a/policy-0 running, because it is the last Pod of the webhook policy, and no other Node can run it",
                "a drain of w-01 takes down a/db until the node is back",
                "a drain of w-01 takes down a/queue until a replacement is ready",
                "a drain of w-01 ends the Job a/export for good",
            ]
        );
    }

    #[test]
    fn pods_that_cannot_be_read_do_not_pass_for_a_harmless_drain() {
        assert_eq!(drain_of_worker(Ok(Pods::default())), [""; 0]);
        assert_eq!(
            drain_of_worker(Err("pods is forbidden".to_owned())),
            [
                "the effects of the drains are unknown, because the Pods cannot be read: pods is forbidden"
            ]
        );
    }
}
