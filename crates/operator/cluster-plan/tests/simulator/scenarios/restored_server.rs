//! A server that is restored from a backup of its whole state, and resumed.

use nico_cluster_plan::plan::configuration::held;

use super::*;

fn restore_server(world: &mut World) {
    for stale in world.clusters[0].configurations.values_mut() {
        let held = held(stale);
        stale.metadata.generation = stale.metadata.generation.map(|it| it + 1);
        stale.metadata.annotations = held.metadata.annotations;
        (stale.spec, stale.status) = (held.spec, None);
    }
    world.apply_event(&Event::Crash(0)).unwrap();
}

fn rejected_hosts(world: &World) -> usize {
    let systems = world.hosts.values().filter_map(|it| it.system.as_ref());
    let commits = systems.map(|it| crate::commits::systems(&it.spec.reference));
    commits.filter(|it| *it == world.clusters[0].head).count()
}

fn has_failed(world: &World) -> bool {
    let status = world.clusters[0].object.status.as_ref().unwrap();
    status.rollout.iter().any(|it| it.failure.is_some())
}

#[test]
fn a_rejected_system_is_not_activated_again() {
    for (distribution, component, after, delay) in [
        (K3s, Component::Kubelet, 0, 0),
        (K3s, Component::Kubelet, 0, 100),
        (Kubeadm, Component::ApiServer, 10, 0),
        (Kubeadm, Component::ApiServer, 10, 100),
        (K3s, Component::Kubelet, 200, 100),
    ] {
        let setup = Setup::one_cluster(distribution, 3, 2);
        let mut world = world_after(&setup, &[push_that_breaks(component, after)]);
        let step = |world: &mut World| {
            let outcome = world.round(5);
            outcome.unwrap_or_else(|it| panic!("{it}\n{}", world.recent_log()));
        };
        let failed = (0..500).find(|_| {
            step(&mut world);
            has_failed(&world)
        });
        assert!(failed.is_some(), "{}", world.recent_log());
        (0..delay).for_each(|_| step(&mut world));
        restore_server(&mut world);
        let mut most = rejected_hosts(&world);
        for _ in 0..200 {
            step(&mut world);
            let count = rejected_hosts(&world);
            assert!(
                count <= most,
                "{component:?} {after} {delay}\n{}",
                world.recent_log()
            );
            most = count;
        }
        assert!(has_failed(&world), "{}", world.recent_log());
        world.apply_event(&Event::Push(0, Quality::Good)).unwrap();
        let outcome = world.recover_and_converge();
        outcome.unwrap_or_else(|it| panic!("{it}\n{}", world.recent_log()));
    }
}
