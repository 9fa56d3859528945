//! Plans and statuses of a workload cluster that is unreachable or has just recovered.

use nico_api::kubernetes_cluster::{Phase, conditions as kind};

use super::{action_names, condition, push};
use crate::fixtures::{World, at, reachable};
use crate::observed::{Node, View, Workload};

/// A Ready Node.
fn ready_node(name: &str) -> Node {
    Node {
        name: name.to_owned(),
        ready: true,
        ..Node::default()
    }
}

/// A Ready cluster with one control plane node, and its list of Nodes.
fn solo() -> (World, Vec<Node>) {
    let mut world = World::of_one_control_plane().applied().with_secrets();
    let nodes = vec![ready_node("cp-01")];
    world.observed.workload = reachable(nodes.clone());
    world.step();
    (world, nodes)
}

/// A cluster that has been unreachable since second `since`. The current time is second 1000.
fn unreachable(since: i64, last_nodes: Option<Vec<Node>>) -> Workload {
    Workload::Unreachable {
        is_rejected: false,
        since: at(since),
        last_nodes,
        message: "refused".to_owned(),
    }
}

/// The conditions that depend on data from the workload cluster.
const OF_THE_CLUSTER: [&str; 3] = [kind::READY, kind::CONTROL_PLANE_READY, kind::NODES_HEALTHY];

fn assert_all(world: &World, expected: (&str, &str)) {
    for kind in OF_THE_CLUSTER {
        let (truth, reason, message) = condition(world, kind);
        assert!(
            truth == expected.0 && (expected.1.is_empty() || reason == expected.1),
            "{kind}: {truth} {reason} {message}"
        );
    }
}

#[test]
fn a_cluster_unreachable_for_a_minute_is_no_longer_ready_but_keeps_its_phase() {
    let (mut world, nodes) = solo();
    for (since, last_nodes, expected) in [
        (941, Some(nodes.clone()), ("True", "")),
        (941, None, ("True", "")),
        (940, Some(nodes), ("Unknown", "ClusterUnreachable")),
        (940, None, ("Unknown", "ClusterUnreachable")),
    ] {
        world.observed.workload = unreachable(since, last_nodes);
        assert_all(&world, expected);
        assert_eq!(world.plan().status.phase, Some(Phase::Ready));
    }
    push(&mut world, "b");
    assert_eq!(action_names(&world), ["stage cp-01"]);
    world.step();
    world.apply_all();
    assert_eq!(
        action_names(&world),
        [""; 0],
        "no update starts while the state is unknown"
    );
}

#[test]
fn an_operator_that_starts_during_an_outage_does_not_report_the_cluster_ready() {
    let (mut world, _) = solo();
    world.observed.workload = unreachable(900, None);
    world.step();
    // The new operator has made one request, and has no earlier response.
    world.observed.workload = unreachable(1000, None);
    assert_all(&world, ("Unknown", "ClusterUnreachable"));
    assert_eq!(world.plan().status.phase, Some(Phase::Ready));
}

#[test]
fn a_cluster_is_ready_only_once_its_nodes_were_seen() {
    let world = World::of_one_control_plane().applied();
    assert_eq!(
        world.plan().status.phase,
        Some(Phase::ControlPlaneReady),
        "no kubeconfig yet"
    );
    assert_eq!(world.plan().status.revision, None);
    let mut world = world.with_secrets();
    world.observed.workload = unreachable(990, None);
    for _ in 0..2 {
        assert_eq!(condition(&world, kind::READY).0, "Unknown");
        assert_eq!(condition(&world, kind::NODES_HEALTHY).0, "Unknown");
        assert_eq!(world.plan().status.phase, Some(Phase::ControlPlaneReady));
        world.step();
    }
    world.observed.workload = reachable(vec![ready_node("cp-01")]);
    let plan = world.step();
    assert_all(&world, ("True", ""));
    assert_eq!(plan.status.phase, Some(Phase::Ready));
    assert!(plan.status.revision.is_some());
}

#[test]
fn the_first_responses_after_a_long_outage_are_not_trusted() {
    let (mut world, nodes) = solo();
    world.observed.workload = unreachable(900, Some(nodes.clone()));
    world.step();
    let back = |since, nodes: &[Node]| {
        Workload::Reachable(View {
            nodes: nodes.to_vec(),
            recovered_at: Some(at(since)),
            ..View::default()
        })
    };
    world.observed.workload = back(911, &nodes);
    assert_all(&world, ("Unknown", "ClusterUnreachable"));
    world.step();
    assert!(
        world.observed.was_uncertain(),
        "the status must record the outage for a restarted operator"
    );
    let (_, _, message) = condition(&world, kind::READY);
    assert!(
        message.contains("reachable again at 1970-01-01T00:15:11Z"),
        "{message}"
    );
    assert_eq!(world.plan().status.phase, Some(Phase::Ready));
    let mut down = nodes.clone();
    down[0].ready = false;
    world.observed.workload = back(911, &down);
    assert_all(&world, ("False", ""));

    push(&mut world, "b");
    world.observed.workload = back(911, &nodes);
    world.step();
    world.apply_all();
    assert_eq!(
        action_names(&world),
        [""; 0],
        "no update starts while the state may be stale"
    );
    world.observed.workload = back(910, &nodes);
    assert_eq!(action_names(&world), ["update cp-01"]);
}

/// The machine may have registered a Node since the workload cluster last responded. If the claim were
/// released now, that Node would never be deleted.
#[test]
fn a_removed_machine_stays_claimed_until_the_nodes_can_be_listed() {
    let mut world = World::of_one_control_plane_and_one_worker()
        .applied()
        .with_secrets();
    world.observed.cluster.spec.data_plane = None;
    world.finish_removal("w-01");
    for (workload, expected) in [
        (unreachable(990, Some(vec![ready_node("cp-01")])), &[][..]),
        (unreachable(990, None), &[]),
        (
            reachable(vec![ready_node("cp-01"), ready_node("w-01")]),
            &["delete node w-01", "release w-01"],
        ),
        (reachable(vec![ready_node("cp-01")]), &["release w-01"]),
    ] {
        world.observed.workload = workload;
        let mut action_names = action_names(&world);
        action_names.retain(|word| word.ends_with("w-01"));
        assert_eq!(action_names, expected);
    }
}

#[test]
fn every_control_plane_node_offers_a_kubeconfig_while_a_commit_is_staged_or_has_failed() {
    let mut world = super::home().applied().with_secrets();
    super::push(&mut world, "b");
    world.step();
    world.apply("cp-01");
    world.report_not_ready("cp-02", "EvaluationFailed", "no such option");
    let sources = crate::plan::queries::first_kubeconfig(&world.observed);
    assert_eq!(
        sources,
        ["cp-01", "cp-02", "cp-03"].map(crate::fixtures::name)
    );
}
