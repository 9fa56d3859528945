//! The labels and taints of Nodes.

use nico_api::labels::UNINITIALIZED;
use nico_api::machine::NodeSettings;
use nico_api::names::MachineName;
use nico_api::node_change::DrainKind;
use nico_cluster_plan::action::Action;
use nico_cluster_plan::observed::Observed;
use nico_cluster_plan::plan::Plan;

use super::pods;
use crate::cluster::{CONTROL_PLANE, Cluster};
use crate::view::POD_START;
use crate::world::World;

fn has_taint(settings: &NodeSettings, key: &str) -> bool {
    settings.taints.iter().any(|it| it.key == key)
}

/// Whether a Node has exactly what its Machine declares, apart from what a user or its distribution has added.
fn is_as_declared(
    world: &World,
    cluster: &Cluster,
    name: &MachineName,
    actual: &NodeSettings,
) -> bool {
    let machine = &world.machines[name];
    let (mut declared, mut actual) = (
        *machine.spec.node.clone().unwrap_or_default(),
        actual.clone(),
    );
    let domain = cluster.object.failure_domain(machine);
    declared
        .labels
        .extend(domain.map(|it| ("topology.kubernetes.io/zone".to_owned(), it.to_owned())));
    actual.labels.remove("manual");
    actual
        .taints
        .retain(|it| !it.key.ends_with("out-of-service") && it.key != CONTROL_PLANE);
    (declared.labels, declared.taints) == (actual.labels, actual.taints)
}

pub(super) fn of_plan(
    world: &World,
    number: usize,
    observed: &Observed,
    plan: &Plan,
) -> Result<(), String> {
    let cluster = &world.clusters[number];
    let mut emptied = 0;
    for action in &plan.actions {
        if let Action::DrainNode {
            machine, attempt, ..
        } = action
            && DrainKind::parse(attempt) == DrainKind::Taint
            && cluster.nodes[machine].drain.is_none()
            && cluster
                .operator
                .evicted_at
                .is_some_and(|it| world.now < it + POD_START)
        {
            return Err(format!(
                "{machine} is drained for a taint before the evicted Pods run"
            ));
        }
        let Action::EditNode { machine, edit, .. } = action else {
            continue;
        };
        let node = &cluster.nodes[machine];
        let (before, mut after) = (&*node.settings, (*node.settings).clone());
        edit.apply(&mut after);
        let is_new = has_taint(before, UNINITIALIZED);
        let evicts = !is_new && !has_taint(before, "gpu") && has_taint(&after, "gpu");
        let is_fencing = edit.taints.keys().any(|it| it.contains("out-of-service"));
        emptied += usize::from(evicts);
        let violation = if before.labels.get("manual") != after.labels.get("manual") {
            "loses a label that NICO has not set"
        } else if node.is_reserved()
            && !has_taint(&after, CONTROL_PLANE)
            && observed.cluster.spec.data_plane().size() > 0
        {
            "is opened to ordinary Pods in a cluster with workers"
        } else if is_new
            && !has_taint(&after, UNINITIALIZED)
            && !is_as_declared(world, cluster, machine, &after)
        {
            "takes Pods before it has its settings"
        } else if observed.cluster.is_paused() && !is_new && !is_fencing {
            "is edited while its cluster is paused"
        } else if !evicts {
            continue;
        } else if pods::undrained(world, number, observed).contains_key(machine) {
            "is tainted without a drain"
        } else if emptied > 1 {
            "is tainted together with another Node"
        } else if empties_most(cluster, plan, machine)
            && !observed
                .cluster
                .approved_removals()
                .contains(&*format!("{machine}/gpu:NoExecute"))
        {
            "is emptied like most Nodes, without an approval"
        } else {
            continue;
        };
        return Err(format!("{machine} {violation}"));
    }
    Ok(())
}

fn empties_most(cluster: &Cluster, plan: &Plan, next: &MachineName) -> bool {
    let selected = plan
        .status
        .selected_control_plane_machines
        .iter()
        .chain(&plan.status.selected_data_plane_machines);
    let nodes =
        Vec::from_iter(selected.filter_map(|it| cluster.nodes.get_key_value(&it.parse().unwrap())));
    let emptied = nodes
        .iter()
        .filter(|(name, it)| *name == next || has_taint(&it.settings, "gpu"));
    emptied.count() * 2 > nodes.len()
}

pub(super) fn of_final_state(world: &World, cluster: &Cluster) -> Result<(), String> {
    let reserved = cluster.nodes.values().filter(|it| it.is_reserved()).count();
    let has_workers = cluster.object.spec.data_plane().size() > 0;
    if !has_workers && reserved > 0 && cluster.nodes.keys().all(|it| cluster.selects(it)) {
        return Err("the cluster has no workers, and a Node takes no Pods".to_owned());
    }
    let mut nodes = cluster.nodes.iter().filter(|it| cluster.selects(it.0));
    match nodes.find(|(name, it)| !is_as_declared(world, cluster, name, &it.settings)) {
        Some((name, node)) => Err(format!(
            "the Node {name} is not as declared: {:?}, {:?}",
            node.settings,
            cluster.object.status.as_ref().map(|it| &it.blockers)
        )),
        None => Ok(()),
    }
}
