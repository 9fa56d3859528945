//! A control plane that comes back with another CA.

use kube::ResourceExt;
use nico_api::EtcdBackup;
use nico_api::etcd_backup::Trigger;
use nico_api::kubernetes_cluster::{Phase, conditions as kind};
use nico_api::labels::APPROVED_INCARNATION;
use serde_json::{from_value, json};

use super::condition;
use crate::action::Action;
use crate::fixtures::{World, at, contents, kubeconfig, reachable};
use crate::kubeconfig::Kubeconfig;
use crate::observed::{KubeconfigState, Workload};

fn of_empty_cluster() -> Kubeconfig {
    kubeconfig("cp-01", contents("other", "key", None))
}

fn find(world: &mut World, found: Option<Kubeconfig>) {
    if let KubeconfigState::Published(published) = &mut world.observed.kubeconfig {
        published.found = found;
    }
}

fn lost(has_secret: bool) -> World {
    let mut world = World::of_one_control_plane().applied().with_secrets();
    world.step();
    let empty = of_empty_cluster().contents().incarnation();
    for (second, incarnation, trigger) in [
        (500, "own", Trigger::Schedule),
        (600, "undone", Trigger::Restore),
        (900, &empty, Trigger::Schedule),
    ] {
        let status =
            json!({"phase": "Succeeded", "incarnation": incarnation, "startedAt": at(second)});
        world.observed.backups.push(EtcdBackup {
            status: from_value(status).unwrap(),
            ..EtcdBackup::request(&world.observed.cluster, trigger, at(second))
        });
    }
    world.observed.workload = Workload::Unreachable {
        is_rejected: true,
        since: at(990),
        last_nodes: None,
        message: "unknown issuer".to_owned(),
    };
    match has_secret {
        true => find(&mut world, Some(of_empty_cluster())),
        false => world.observed.kubeconfig = KubeconfigState::Verified(of_empty_cluster()),
    }
    world
}

#[test]
fn another_ca_fails_the_cluster_until_a_user_approves_it() {
    for has_secret in [true, false] {
        let mut world = lost(has_secret);
        let plan = world.plan();
        assert_eq!(
            (plan.actions, plan.status.phase),
            (vec![], Some(Phase::Failed))
        );
        let (_, reason, message) = condition(&world, kind::READY);
        assert_eq!(reason, "DataLost");
        assert!(
            message.ends_with(&world.observed.backups[0].name_any()),
            "{message}"
        );

        let approved = of_empty_cluster().contents().incarnation();
        let annotations = world.observed.cluster.annotations_mut();
        annotations.insert(APPROVED_INCARNATION.to_owned(), approved);
        assert!(world.plan().actions.iter().any(|it| matches!(
            it,
            Action::PublishKubeconfig(_) | Action::RenewKubeconfig { .. }
        )));
    }
}

#[test]
fn the_loss_is_remembered_until_the_own_ca_responds() {
    let mut world = lost(true);
    world.observed.cluster.status = Some(world.plan().status);
    find(&mut world, None);
    let last = world.plan().status.last_backup.unwrap();
    assert_eq!(last.name, world.observed.backups[0].name_any());
    assert_eq!(condition(&world, kind::READY).1, "DataLost");
    world.observed.workload = reachable(vec![]);
    assert_ne!(condition(&world, kind::READY).1, "DataLost");
}
