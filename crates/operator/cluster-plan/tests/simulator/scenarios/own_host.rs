//! Scripted runs in which NICO runs on one of the nodes.

use super::*;

fn runs_on(host: usize, setup: &Setup, events: &[Event]) -> World {
    world_after(
        setup,
        &[&[Event::RunNicoOn(host), Event::Probe], events].concat(),
    )
}

#[test]
fn a_bad_commit_stops_before_it_reaches_the_own_host() {
    // The only worker would otherwise be the first node, and host 0 the first of the control plane.
    for (host, workers) in [(3, 1), (3, 2), (0, 0), (1, 0)] {
        let push = push_that_breaks(Component::Kubelet, 0);
        let mut world = runs_on(host, &Setup::one_cluster(K3s, 3, workers), &[push]);
        let own = world.host_name(host);
        for event in [run(1, 6); 200] {
            world.apply_event(&event).unwrap();
            assert!(world.hosts[&own].works(world.now), "{}", world.recent_log());
        }
        assert_eq!(
            world.clusters[0].object.status.as_ref().unwrap().phase,
            Some(Phase::Failed)
        );
    }
}

#[test]
fn a_good_commit_reaches_the_own_host_in_every_place() {
    for (control_planes, workers, host) in [(1, 0, 0), (1, 1, 0), (1, 1, 1), (3, 2, 2), (3, 2, 3)] {
        for quality in [Quality::Good, Quality::Upgrade] {
            let setup = Setup::one_cluster(Kubeadm, control_planes, workers);
            let mut world = runs_on(host, &setup, &[Event::Push(0, quality)]);
            world.converge().unwrap();
            assert_eq!(world.own_host, Some(host));
        }
    }
}

#[test]
fn a_removal_and_a_deletion_wait_until_the_server_has_moved() {
    for (host, event) in [(4, Event::Scale(0, 1)), (0, Event::DeleteCluster(0))] {
        let mut world = runs_on(host, &Setup::one_cluster(K3s, 3, 2), &[event, WORK]);
        assert!(
            world.hosts.values().all(|it| it.works(world.now)),
            "{}",
            world.recent_log()
        );
        world.recover_and_converge().unwrap();
        assert_eq!(world.own_host, None);
    }
}
