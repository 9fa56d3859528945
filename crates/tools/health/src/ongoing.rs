//! Operations in progress that are no problems: rollouts, drains, maintenance, reconciles of Flux.
//! Pure.

use jiff::Timestamp;
use nico_api::explanation::{Explanation, Level};
use nico_api::labels;
use nico_api::node_change::Drain;
use serde::Serialize;

use crate::detect::nico::reference;
use crate::facts::flux::FluxObject;
use crate::facts::meta::{Condition, condition};
use crate::facts::nico::Configuration;
use crate::issue::{Layer, ObjectRef};
use crate::world::World;
use crate::world::index::all_flux;

/// Something that is under way.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Ongoing {
    /// With what.
    pub object: ObjectRef,
    /// The part of the cluster.
    pub layer: Layer,
    /// What.
    pub message: String,
    /// Since when, where that is known.
    pub since: Option<Timestamp>,
}

/// All that is under way, what concerns most at the front.
pub(crate) fn of(world: &World) -> Vec<Ongoing> {
    let clusters = world.server.clusters.iter().filter_map(cluster);
    let nodes = world.nodes.iter().filter_map(|node| {
        let since = Drain::in_annotations(&node.metadata.annotations)?.since;
        Some(Ongoing {
            object: node.reference(),
            layer: Layer::Nodes,
            message: "NICO has cordoned it for a change to its machine".to_owned(),
            since: (since != Timestamp::UNIX_EPOCH).then_some(since),
        })
    });
    let configurations = world.configurations.iter().filter_map(configuration);
    let machines = world.machines.iter().filter(|one| one.is_in_maintenance());
    let machines = machines.map(|machine| Ongoing {
        object: machine.reference(),
        layer: Layer::Nico,
        message: "is in maintenance: NICO does not change it".to_owned(),
        since: None,
    });
    let applied = all_flux(world).filter_map(applied);
    [
        clusters.collect::<Vec<_>>(),
        nodes.collect(),
        configurations.collect(),
        machines.collect(),
        applied.collect(),
    ]
    .into_iter()
    .flat_map(in_order)
    .collect()
}

fn in_order(mut ongoing: Vec<Ongoing>) -> Vec<Ongoing> {
    ongoing.sort_by(|one, other| one.object.cmp(&other.object));
    ongoing
}

/// A change of a cluster that is in progress, and a pause or a rollback that a user has to end.
fn cluster(cluster: &Explanation) -> Option<Ongoing> {
    let requests = cluster.notices.iter().filter(|it| it.level == Level::Info);
    let requests = requests.map(|it| format!("{}. {}", it.headline(), it.next_step));
    let activity = cluster.in_progress.then(|| cluster.activity.clone());
    let sentences = Vec::from_iter(requests.chain(activity));
    (!sentences.is_empty()).then(|| Ongoing {
        object: reference(cluster),
        layer: Layer::Nico,
        message: sentences.join(" "),
        since: None,
    })
}

/// A machine that is changed and belongs to no cluster, which would tell it.
fn configuration(configuration: &Configuration) -> Option<Ongoing> {
    let ready = condition(&configuration.status.conditions, "Ready")?;
    let is_single = configuration.metadata.label(labels::CLUSTER).is_none();
    let is_ongoing = is_single && !ready.is_true() && configuration.is_under_way();
    is_ongoing.then(|| Ongoing {
        object: configuration.reference(),
        layer: Layer::Nico,
        message: format!("is being applied: {}", Condition::words(ready)),
        since: ready.last_transition_time,
    })
}

/// What Flux is applying. That a source is fetched again every minute is not worth to be told.
fn applied(object: &dyn FluxObject) -> Option<Ongoing> {
    let reference = object.reference();
    let ready = condition(&object.status().conditions, "Ready")?;
    let is_applied = matches!(reference.kind.as_str(), "Kustomization" | "HelmRelease")
        && ready.status == "Unknown"
        && !object.is_suspended()
        && object.deleted_at().is_none();
    is_applied.then(|| Ongoing {
        object: reference,
        layer: Layer::Flux,
        message: format!("Flux is applying it: {}", ready.words()),
        since: ready.last_transition_time,
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn rollouts_drains_and_maintenance_are_told_and_what_is_done_is_not() {
        let machine = |name: &str, maintenance: bool| {
            json!({
                "apiVersion": "nio.homystack.com/v1alpha1", "kind": "Machine",
                "metadata": {"name": name, "namespace": "default"},
                "spec": {"maintenance": maintenance},
            })
        };
        let node = json!({
            "apiVersion": "v1", "kind": "Node",
            "metadata": {"name": "w-01", "annotations": {labels::DRAINING_SINCE: "soon"}},
        });
        let kustomization = |name: &str, ready: &str| {
            json!({
                "apiVersion": "kustomize.toolkit.fluxcd.io/v1", "kind": "Kustomization",
                "metadata": {"name": name, "namespace": "flux-system"},
                "status": {"conditions": [
                    {"type": "Ready", "status": ready, "message": "runs health checks"},
                ]},
            })
        };
        let objects = vec![
            kustomization("new", "Unknown"),
            kustomization("old", "True"),
            machine("resting", true),
            machine("working", false),
            node,
        ];
        let (mut world, _) = World::default().with_objects(objects);
        let paused = json!([{"what": "the cluster is paused", "nextStep": "Resume it."}]);
        world.server.clusters = serde_json::from_value(json!([
            {"namespace": "default", "cluster": "rolling", "inProgress": true, "activity": "Rolling out a."},
            {"namespace": "default", "cluster": "paused", "notices": paused},
            {"namespace": "default", "cluster": "done", "activity": "Commit a is deployed."},
        ]))
        .unwrap();
        let told: Vec<String> = of(&world)
            .iter()
            .map(|one| format!("{}: {}", one.object, one.message))
            .collect();
        let expected = [
            "KubernetesCluster default/paused: the cluster is paused. Resume it.",
            "KubernetesCluster default/rolling: Rolling out a.",
            "Node w-01: NICO has cordoned it for a change to its machine",
            "Machine default/resting: is in maintenance: NICO does not change it",
            "Kustomization flux-system/new: Flux is applying it: runs health checks",
        ];
        assert_eq!(told, expected);
    }
}
