//! The Pod tests after a join, and a cluster without a CNI plugin.

use super::condition;
use crate::fixtures::{World, at, name, reachable};
use crate::observed::Node;
use crate::observed::components::{Component, Kind, POD_ADMISSION, POD_START, State};
use crate::plan::queries::nodes_to_test;

fn with_node(change: impl FnOnce(&mut Node)) -> World {
    let mut world = World::of_one_control_plane().applied().with_secrets();
    let mut node = Node {
        name: "cp-01".to_owned(),
        ready: true,
        has_runtime: true,
        ..Node::default()
    };
    change(&mut node);
    world.observed.workload = reachable(vec![node]);
    world.observed.cluster.status.as_mut().unwrap().revision = None;
    world
}

fn find(world: &mut World, results: &[(&str, bool)]) {
    let components = results.iter().map(|&(name, works)| Component {
        kind: if name.contains('/') {
            Kind::DaemonSet
        } else {
            Kind::Test
        },
        name: name.to_owned(),
        state: if works {
            State::Up(String::new())
        } else {
            State::Down("fails".to_owned())
        },
        restarted: None,
    });
    world
        .observed
        .pod_tests
        .insert(name("cp-01"), Ok(components.collect()));
    world.step();
}

#[test]
fn a_new_cluster_is_ready_once_a_pod_can_start_and_other_failures_are_only_reported() {
    for (results, reason) in [
        (&[(POD_START, false)][..], "WaitingForPods"),
        (
            &[(POD_START, true), ("kube-system/kube-proxy", false)],
            "AllReady",
        ),
        (&[(POD_ADMISSION, false)], "AllReady"),
    ] {
        let mut world = with_node(|_| ());
        find(&mut world, results);
        let test = &mut world
            .observed
            .cluster
            .status
            .as_mut()
            .unwrap()
            .pod_tests
            .as_mut()
            .unwrap()
            .pending[0];
        assert!(test.problems.is_empty());
        test.since.0 = at(970);
        assert_eq!(
            world.step().status.pod_tests.unwrap().pending[0]
                .problems
                .len(),
            1
        );
        assert_eq!(condition(&world, "Ready").1, reason);
        assert_eq!(nodes_to_test(&world.observed, &[]).len(), 1);

        find(&mut world, &[(POD_START, true), ("apps/exporter", false)]);
        world.observed.pod_tests.clear();
        world.step();
        assert_eq!(condition(&world, "Ready").1, "AllReady");
        assert!(nodes_to_test(&world.observed, &[]).is_empty());

        find(&mut world, results);
        assert_eq!(condition(&world, "Ready").1, "AllReady");
    }
}

#[test]
fn a_cni_plugin_is_missing_once_a_built_in_one_would_have_started() {
    for (since, reason) in [(971, "NodesNotReady"), (970, "WaitingForCni")] {
        let world = with_node(|node| {
            (node.ready, node.ready_changed) = (false, Some(at(since)));
            node.message = "NetworkReady=false reason:NetworkPluginNotReady".to_owned();
        });
        assert_eq!(condition(&world, "NodesHealthy").1, reason);
    }
}
