//! Clusters whose management cluster was restored from a backup.

use nico_api::kubernetes_cluster::conditions as kind;
use nico_api::labels::RESTORED;

use super::{action_names, condition, home};
use crate::action::Action;
use crate::fixtures::{World, named, reachable};
use crate::observed::{Node, OwnedSecret, Workload};
use kube::ResourceExt;

const MACHINES: [&str; 5] = ["cp-01", "cp-02", "cp-03", "w-01", "w-02"];

/// A healthy cluster whose NixosConfigurations Kubernetes has garbage-collected.
fn without_configurations() -> World {
    let mut world = home().applied().with_secrets();
    world.observed.workload = reachable(MACHINES.map(ready).to_vec());
    world.observed.configurations.clear();
    world.observed.cluster.status = None;
    world
}

fn ready(name: &str) -> Node {
    Node {
        name: name.to_owned(),
        ready: true,
        ..Node::default()
    }
}

#[test]
fn running_machines_get_their_configurations_back_without_an_activation() {
    let mut world = without_configurations();
    assert_eq!(
        action_names(&world),
        MACHINES.map(|it| format!("create staged {it}"))
    );
    world.step();
    for configuration in world.observed.configurations.values() {
        assert!(configuration.spec.hold && !configuration.spec.full_install);
        assert!(configuration.annotations().contains_key(RESTORED));
    }
}

#[test]
fn a_machine_without_a_node_joins_only_after_the_others_are_readopted() {
    let mut world = without_configurations();
    let Workload::Reachable(view) = &mut world.observed.workload else {
        unreachable!()
    };
    view.nodes.retain(|node| node.name != "w-01");
    let expected = ["cp-01", "cp-02", "cp-03", "w-02"].map(|it| format!("create staged {it}"));
    assert_eq!(
        action_names(&world),
        expected,
        "w-01 waits, because the control plane may run an older Kubernetes version"
    );
}

#[test]
fn no_new_token_is_generated_for_machines_that_have_one() {
    let mut world = without_configurations();
    world.observed.join_token = OwnedSecret::Missing;
    world.observed.secrets = Default::default();
    assert_eq!(action_names(&world), [""; 0]);
    let (truth, reason, message) = condition(&world, kind::READY);
    assert_eq!(
        (&*truth, &*reason),
        ("False", "SecretNotFound"),
        "{message}"
    );
}

#[test]
fn a_running_control_plane_node_is_not_released_before_its_replacements_work() {
    let mut world = without_configurations();
    world.observed.cluster.spec.control_plane = named(&["cp-01", "cp-02", "cp-04"]);
    let actions = world.plan().actions;
    let is_removal = |it: &Action| matches!(it, Action::DeleteNode { .. } | Action::Release { .. });
    assert!(!actions.iter().any(is_removal), "{actions:?}");

    world.observed.cluster.spec.control_plane = named(&["cp-01"]);
    let actions = world.plan().actions;
    assert_eq!(
        actions.iter().filter(|it| is_removal(it)).count(),
        2,
        "one at a time: {actions:?}"
    );
}
