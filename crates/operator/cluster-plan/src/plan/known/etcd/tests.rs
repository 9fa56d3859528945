//! Tests for the etcd member list in the status, which is built from the hosts' reports.

use nico_api::condition;
use nico_api::kubernetes_cluster::conditions::{CONTROL_PLANE_READY, ETCD_HEALTHY, READY};
use nico_distribution::{ApiServer, Distribution, Inspection, LocalEtcd};
use nico_etcd::{Member, Report};

use super::*;
use crate::fixtures::{World, at, name, named, reachable};
use crate::observed::{Node, Workload};

const THREE: [&str; 3] = ["cp-01", "cp-02", "cp-03"];

/// The report of member `id` in a cluster whose member N has the address of the Nth machine.
fn running(id: u64, leader: Option<u64>, members: &[u64]) -> LocalEtcd {
    let member = |id: &u64| Member {
        id: MemberId(*id),
        name: format!("member-{id}"),
        peer_urls: vec![format!("https://10.0.0.{id}:2380")],
        is_learner: false,
    };
    LocalEtcd::Running(Report {
        id: MemberId(id),
        leader: leader.map(MemberId),
        term: id,
        members: members.iter().map(member).collect(),
        ..Report::default()
    })
}

fn inspect(world: &mut World, machine: &str, etcd: LocalEtcd) {
    let inspection = Inspection {
        distribution: Some(Distribution::K3s),
        api_server: ApiServer::Ready,
        etcd,
        ..Inspection::default()
    };
    world
        .observed
        .inspections
        .insert(name(machine), Ok(inspection));
}

fn healthy(members: &[u64]) -> World {
    let mut world = World::new(named(&THREE), None, &THREE)
        .applied()
        .with_secrets();
    let node = |name: &str| Node {
        name: name.to_owned(),
        ready: true,
        ..Node::default()
    };
    world.observed.workload = reachable(THREE.map(node).to_vec());
    for (id, machine) in (1..).zip(THREE) {
        inspect(&mut world, machine, running(id, Some(2), members));
    }
    world.observed.cluster.status = Some(world.plan().status);
    world
}

fn condition_text(world: &World, kind: &str) -> String {
    let conditions = world.plan().status.conditions;
    let found = condition::find(&conditions, kind).unwrap();
    format!("{}: {}", found.reason, found.message)
}

#[test]
fn the_status_has_the_distribution_the_members_and_the_leader() {
    let world = healthy(&[1, 2, 3]);
    let status = world.plan().status;
    assert_eq!(status.distribution.unwrap(), "k3s");
    let etcd = status.etcd.unwrap();
    assert_eq!(etcd.leader.unwrap(), "member-2");
    let machines = etcd.members.into_iter().map(|it| it.machine.unwrap());
    assert_eq!(Vec::from_iter(machines), THREE);
    assert_eq!(
        condition_text(&world, ETCD_HEALTHY),
        "EtcdMembersHealthy: 3 of 3 members are healthy"
    );
}

fn inspection<'a>(world: &'a mut World, machine: &str) -> &'a mut Inspection {
    let inspection = world.observed.inspections.get_mut(&name(machine));
    inspection.unwrap().as_mut().unwrap()
}

#[test]
fn a_control_plane_node_without_its_scheduler_is_not_ready() {
    let mut world = healthy(&[1, 2, 3]);
    inspection(&mut world, "cp-02").component_problem = Some("no scheduler".to_owned());
    let condition = condition_text(&world, CONTROL_PLANE_READY);
    assert!(
        condition.starts_with("ControlPlaneDegraded: 2"),
        "{condition}"
    );
    assert!(
        condition.ends_with("is not ready: no scheduler"),
        "{condition}"
    );
    // `nico plan` inspects no hosts.
    world.observed.cluster.status = Some(world.plan().status);
    world.observed.inspections.clear();
    assert_eq!(condition_text(&world, CONTROL_PLANE_READY), condition);
}

#[test]
fn an_outage_is_blamed_on_the_virtual_ip_only_if_every_node_lacks_it() {
    for (third, is_blamed) in [(Some(false), true), (Some(true), false), (None, false)] {
        let mut world = healthy(&[1, 2, 3]);
        world.observed.workload = Workload::Unreachable {
            since: at(900),
            last_nodes: None,
            is_rejected: false,
            message: "it is unreachable".to_owned(),
        };
        for (machine, holds) in THREE.into_iter().zip([Some(false), Some(false), third]) {
            inspection(&mut world, machine).holds_virtual_ip = holds;
        }
        crate::plan::queries::explain_outage(&mut world.observed);
        let ready = condition_text(&world, READY);
        assert_eq!(
            ready.contains("no node holds the virtual IP"),
            is_blamed,
            "{ready}"
        );
    }
}

#[test]
fn a_member_without_a_node_or_machine_is_reported() {
    assert_eq!(
        condition_text(&healthy(&[1, 2, 3, 9]), ETCD_HEALTHY),
        "EtcdDegraded: the etcd member member-9 (ID 9) belongs to no machine of the cluster and does not respond"
    );
}

#[test]
fn another_etcd_on_a_control_plane_node_does_not_replace_the_member_list() {
    let mut world = healthy(&[1, 2, 3]);
    inspect(&mut world, "cp-03", running(7, Some(7), &[7]));
    assert_eq!(
        condition_text(&world, ETCD_HEALTHY),
        "EtcdDegraded: the etcd member of cp-03 does not respond"
    );
}

#[test]
fn a_lost_quorum_is_reported_even_while_the_last_reachable_member_restarts() {
    let lost = "EtcdQuorumLost: etcd has lost its quorum: 2 of 3 members are unreachable or have no data (cp-02, cp-03); \
                if they are lost for good, run `nico etcd recover home`";
    let mut world = healthy(&[1, 2, 3]);
    world.observed.workload = Workload::Unreachable {
        since: at(900),
        last_nodes: None,
        is_rejected: false,
        message: "connection timed out".to_owned(),
    };
    for machine in THREE {
        let off = Err("timed out".to_owned());
        world.observed.inspections.insert(name(machine), off);
    }
    let unknown = condition_text(&world, ETCD_HEALTHY);
    assert!(
        unknown.starts_with("EtcdNotObserved"),
        "the operator may be cut off: {unknown}"
    );
    for survivor in [
        running(1, None, &[1, 2, 3]),
        LocalEtcd::Down("refused".to_owned()),
    ] {
        inspect(&mut world, "cp-01", survivor);
        assert_eq!(
            [ETCD_HEALTHY, READY].map(|kind| condition_text(&world, kind)),
            [lost; 2]
        );
        assert_eq!(world.plan().status.control_plane_ready.unwrap(), "0/3");
    }
}

#[test]
fn members_are_observed_after_a_restore_has_lost_the_configurations() {
    let mut world = healthy(&[1, 2, 3]);
    world.observed.configurations.clear();
    world.observed.cluster.status = None;
    assert_eq!(world.plan().status.etcd.unwrap().members.len(), 3);
}

#[test]
fn a_running_control_plane_node_is_inspected_even_after_losing_its_claim() {
    let mut world = healthy(&[1, 2, 3]);
    world.change("cp-03", |machine| machine.metadata.labels = None);
    let hosts = crate::plan::queries::hosts_to_inspect(&world.observed);
    assert_eq!(hosts, THREE.map(name));
}

#[test]
fn another_cluster_on_one_host_is_not_mistaken_for_this_one_during_an_outage() {
    let mut world = healthy(&[1, 2]);
    world.observed.workload = Workload::Unreachable {
        is_rejected: false,
        since: at(900),
        last_nodes: None,
        message: "refused".to_owned(),
    };
    for machine in THREE {
        let error = Err("no route to host".to_owned());
        world.observed.inspections.insert(name(machine), error);
    }
    inspect(&mut world, "cp-03", running(7, Some(7), &[7]));
    let status = world.plan().status;
    assert_eq!(status.control_plane.unwrap().ready_machines, [""; 0]);
    let members = status.etcd.unwrap().members;
    assert_eq!(Vec::from_iter(members.iter().map(|it| &it.id)), ["1", "2"]);
}

#[test]
fn a_machine_that_has_yet_to_join_does_not_supply_the_member_list() {
    let mut world = healthy(&[1, 2, 3]);
    world.observed.cluster.status = None;
    for machine in THREE {
        inspect(&mut world, machine, LocalEtcd::Unknown);
    }
    inspect(&mut world, "cp-03", running(7, Some(7), &[7]));
    let mut configurations = world.observed.configurations.values_mut();
    configurations.next_back().unwrap().status = None;
    assert!(
        world.plan().status.etcd.is_some(),
        "the report of a machine with a Node counts"
    );
    let Workload::Reachable(view) = &mut world.observed.workload else {
        unreachable!()
    };
    view.nodes.pop();
    assert_eq!(world.plan().status.etcd, None);
}
