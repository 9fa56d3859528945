//! Removals that wait for a user, and hosts that have the data of an earlier cluster.

use kube::ResourceExt;
use nico_api::kubernetes_cluster::conditions::READY;
use nico_api::labels::APPROVED_REMOVALS;
use nico_distribution::{EarlierCluster, Inspection, Tokens};

use super::{action_names, condition, home};
use crate::action::Action;
use crate::fixtures::{World, by_label, name, named};

/// A cluster whose workers were not selected in the order of their names.
fn running() -> World {
    let (workers, all) = (["w-01", "w-03", "w-02"], ["cp-01", "w-01", "w-02", "w-03"]);
    let mut world = World::new(named(&["cp-01"]), Some(named(&workers)), &all)
        .applied()
        .with_secrets();
    world.join();
    assert_eq!(scale(&mut world, 3), [""; 0]);
    world
}

/// Returns the machines whose removal waits.
fn scale(world: &mut World, count: i32) -> Vec<String> {
    world.observed.cluster.spec.data_plane = Some(by_label("w", count));
    let plan = world.plan();
    let pending = Vec::from_iter(
        plan.status
            .pending_removals
            .iter()
            .map(|it| it.machine.clone()),
    );
    assert!(
        pending.is_empty() || plan.actions.is_empty(),
        "{:?}",
        plan.actions
    );
    world.observed.cluster.status = Some(plan.status);
    pending
}

#[test]
fn most_of_a_role_waits_and_a_revert_leaves_no_trace() {
    assert_eq!(scale(&mut running(), 2), [""; 0]);
    let mut world = running();
    let before = world.plan();
    assert_eq!(scale(&mut world, 1), ["w-02", "w-03"]);
    assert_eq!(scale(&mut world, 3), [""; 0]);
    assert_eq!(world.plan(), before);
}

#[test]
fn a_volume_counts_until_its_removal_is_approved_and_an_approval_covers_one_edit() {
    let mut world = running();
    let host = Inspection {
        volumes: vec!["/photos".to_owned()],
        ..Inspection::default()
    };
    world.observed.worker_inspections.insert(name("w-02"), host);
    assert_eq!(scale(&mut world, 2), ["w-02"]);
    world.observed.worker_inspections.clear();
    assert_eq!(scale(&mut world, 2), ["w-02"], "the host is unreachable");
    let annotations = world.observed.cluster.annotations_mut();
    annotations.insert(APPROVED_REMOVALS.to_owned(), "w-02".to_owned());
    assert_eq!(scale(&mut world, 2), [""; 0]);
    assert!(action_names(&world).contains(&"stage w-01".to_owned()));
    scale(&mut world, 3);
    assert_eq!(world.plan().actions, [Action::KeepApprovals(vec![])]);
}

#[test]
fn a_host_with_etcd_data_never_gets_a_new_token() {
    let empty = || Ok(EarlierCluster::default());
    let data = |token: Option<&str>| {
        Ok(EarlierCluster {
            needs_token: true,
            tokens: token.map(|it| Tokens {
                join: it.to_owned(),
                bootstrap: None,
            }),
            configuration: None,
        })
    };
    for (hosts, expected) in [
        ([empty(), empty()], Ok("join token")),
        (
            [empty(), data(Some("a"))],
            Ok("create Secret home-join-token with the token of cp-02"),
        ),
        ([data(Some("a")), data(Some("b"))], Err("which token")),
        ([empty(), data(None)], Err("which token")),
        (
            [empty(), Err("no route".to_owned())],
            Err("cannot check cp-02"),
        ),
    ] {
        let mut world = home();
        while !world.plan().actions.contains(&Action::CreateJoinToken) {
            assert_ne!(world.step().actions, []);
        }
        world.observed.surveys = ["cp-01", "cp-02"]
            .map(name)
            .into_iter()
            .zip(hosts)
            .collect();
        assert_eq!(action_names(&world), Vec::from_iter(expected));
        let (.., message) = condition(&world, READY);
        assert!(
            expected.err().is_none_or(|it| message.contains(it)),
            "{message}"
        );
    }
}
