//! NICO's own drains keep a replica of each application that can have one, and the webhook that all Pods need.

use crate::events::Component;
use crate::world::World;
use crate::world::workloads::{Admission, Pod};

/// Checked before a Pod is evicted.
pub(crate) fn of_eviction(world: &World, number: usize, pod: &Pod) -> Result<(), String> {
    let cluster = &world.clusters[number];
    let (index, workloads) = (pod.application, &cluster.workloads);
    if world.serves(number, pod) && workloads.applications[index].broken_after.is_some() {
        return Err(format!(
            "a ready Pod is evicted, and no replacement can start: {pod:?}"
        ));
    }
    if !world.serves(number, pod) || world.ready_replicas(number, index) > 1 {
        return Ok(());
    }
    let can_move = |it: &Pod| world.place(number, it, pod.node.as_ref()).is_some();
    let is_stranded = match workloads.applications[index].admission {
        Admission::None => false,
        Admission::OfOthers => !can_move(pod),
        Admission::OfAll => true,
    };
    if is_stranded {
        return Err(format!(
            "the last Pod of the webhook is evicted, and cannot be replaced: {pod:?}"
        ));
    }
    let could_serve = |other: &Pod| match &other.node {
        _ if workloads.applications[index].shares_volume => false,
        Some(node) if other.node != pod.node && !other.is_ending() => {
            !world.hosts[node].is_broken(Component::Workload, world.now)
        }
        _ => can_move(other),
    };
    let mut others =
        (workloads.pods.iter()).filter(|it| it.application == index && !std::ptr::eq(*it, pod));
    match cluster.object.spec.rollout().workload_timeout().is_some() && others.any(could_serve) {
        true => Err(format!(
            "the last ready replica is evicted, although another could serve: {pod:?}"
        )),
        false => Ok(()),
    }
}
