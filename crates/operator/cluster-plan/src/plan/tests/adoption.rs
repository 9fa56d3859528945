//! Clusters that were already running when NICO took them over.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::ResourceExt;
use nico_api::kubernetes_cluster::{InstallMode, conditions as kind};
use nico_api::labels::{ADOPTED, ADOPTION_CONFIRMED, JOIN_TARGET};
use nico_api::machine::conditions::NEEDS_CLEANUP;
use nico_api::node_change::Drain;
use nico_api::reason::MachineReason;
use nico_distribution::{ApiServer, Distribution, Inspection, LocalEtcd};
use nico_etcd::{Member, MemberId, Report};
use serde_json::json;

use super::{action_names, condition, push};
use crate::fixtures::{World, at, name, named, reachable};
use crate::observed::{FlakeEvaluation, KubeconfigState, Node, OwnedSecret, Workload};
use crate::plan::queries;

const SERVERS: [&str; 3] = ["cp-01", "cp-02", "cp-03"];
const MACHINES: [&str; 4] = ["cp-01", "cp-02", "cp-03", "w-01"];
const NOTHING: [&str; 0] = [];

type Change = fn(&mut World);

fn agent() -> Inspection {
    Inspection {
        distribution: Some(Distribution::K3s),
        api_server: ApiServer::NotReady("k3s has not written k3s.yaml".to_owned()),
        etcd: LocalEtcd::NoData,
        ..Inspection::default()
    }
}

fn empty() -> Inspection {
    Inspection {
        etcd: LocalEtcd::NoData,
        ..Inspection::default()
    }
}

fn server(id: u64, members: &[u64]) -> Inspection {
    let member = |id: &u64| Member {
        id: MemberId(*id),
        name: format!("cp-0{id}"),
        ..Member::default()
    };
    Inspection {
        api_server: ApiServer::Ready,
        etcd: LocalEtcd::Running(Report {
            id: MemberId(id),
            leader: Some(MemberId(members[0])),
            members: members.iter().map(member).collect(),
            ..Report::default()
        }),
        ..agent()
    }
}

fn inspect(world: &mut World, machine: &str, host: Inspection) {
    let observed = &mut world.observed;
    match machine.starts_with("cp") {
        true => drop(observed.inspections.insert(name(machine), Ok(host))),
        false => drop(observed.worker_inspections.insert(name(machine), host)),
    }
}

fn nodes(world: &mut World) -> &mut Vec<Node> {
    match &mut world.observed.workload {
        Workload::Reachable(view) => &mut view.nodes,
        _ => unreachable!(),
    }
}

/// A running cluster whose machines are claimed and inspected, with the kubeconfig and without a join token.
fn pending() -> World {
    let all = ["cp-01", "cp-02", "cp-03", "cp-04", "w-01", "w-02"];
    let mut world = World::new(named(&SERVERS), Some(named(&["w-01"])), &all);
    let spec = &mut world.observed.cluster.spec;
    (spec.adopted, spec.install_mode) = (true, InstallMode::Never);
    while !world.step().actions.is_empty() {}
    let mut world = world.with_secrets();
    world.observed.join_token = OwnedSecret::Missing;
    let ready = |name: &str| Node {
        name: name.to_owned(),
        ready: true,
        ..Node::default()
    };
    world.observed.workload = reachable(MACHINES.map(ready).to_vec());
    for (id, machine) in (1..).zip(SERVERS) {
        inspect(&mut world, machine, server(id, &[1, 2, 3]));
    }
    inspect(&mut world, "w-01", agent());
    world
}

fn confirmed() -> World {
    let mut world = pending();
    let annotations = world.observed.cluster.annotations_mut();
    annotations.insert(ADOPTION_CONFIRMED.to_owned(), "a".repeat(40));
    world
}

fn adopted() -> World {
    let mut world = confirmed();
    world.step();
    for machine in MACHINES {
        world.configuration(machine).spec.hold = false;
    }
    world.apply_all();
    world.step();
    assert_eq!(ready(&world).0, "AllReady");
    world.back_up();
    world
}

fn ready(world: &World) -> (String, String) {
    let (_, reason, message) = condition(world, kind::READY);
    (reason, message)
}

#[test]
fn hosts_are_queried_before_they_have_a_configuration() {
    let mut world = pending();
    assert_eq!(
        queries::workers_to_inspect(&world.observed, at(1000)),
        [name("w-01")]
    );
    world.observed.kubeconfig = KubeconfigState::Missing(None);
    world.observed.workload = Workload::NotQueried;
    assert_eq!(
        queries::hosts_to_inspect(&world.observed),
        SERVERS.map(name)
    );
    assert_eq!(
        queries::first_kubeconfig(&world.observed),
        SERVERS.map(name)
    );
}

#[test]
fn the_operator_evaluates_every_system_before_it_asks_for_the_confirmation() {
    let outputs = |world: &World| {
        let configurations = queries::configurations_to_evaluate(&world.observed);
        Vec::from_iter(configurations.into_iter().map(|it| it.spec.flake))
    };
    assert_eq!(outputs(&pending()), MACHINES.map(|it| format!("#{it}")));
    assert_eq!(outputs(&adopted()), NOTHING);
    for (evaluation, reason) in [
        (FlakeEvaluation::Running, "AdoptionEvaluating"),
        (
            FlakeEvaluation::Failed("denied".to_owned()),
            "AdoptionBlocked",
        ),
    ] {
        let mut world = pending();
        world.observed.evaluation = evaluation;
        assert_eq!(ready(&world).0, reason);
    }
}

#[test]
fn nothing_happens_until_the_current_commit_is_confirmed() {
    let mut moved = confirmed();
    push(&mut moved, "b");
    for (world, expected) in [
        (pending(), "one running cluster"),
        (moved, "now at bbbbbbb"),
    ] {
        assert_eq!(action_names(&world), NOTHING);
        let (reason, message) = ready(&world);
        assert_eq!(reason, "AdoptionPending");
        assert!(message.contains(expected), "{message}");
    }
}

#[test]
fn one_unverified_machine_keeps_all_from_being_adopted() {
    let cases: [(&str, Change); 11] = [
        ("w-01 has no Node", |it| drop(nodes(it).pop())),
        ("w-01 has no Node", |it| {
            nodes(it).pop();
            inspect(it, "w-01", empty());
        }),
        ("w-01 has a Node that is not Ready", |it| {
            nodes(it)[3].ready = false;
        }),
        ("w-01 is not the host of Node w-01", |it| {
            nodes(it)[3].machine_id = Some("1".repeat(32));
            let facts = json!({"system": {"machineId": "2".repeat(32)}});
            it.change("w-01", |machine| {
                machine.status.get_or_insert_default().hardware_facts = facts.as_object().cloned();
            });
        }),
        ("w-01 is listed as a worker", |it| {
            inspect(it, "w-01", server(4, &[1, 2, 3, 4]));
        }),
        ("w-01 cannot be inspected", |it| {
            it.observed.worker_inspections.clear();
        }),
        ("cp-02 is listed as a control plane node", |it| {
            inspect(it, "cp-02", agent());
        }),
        ("cp-01 is listed as a control plane node", |it| {
            inspect(it, "cp-01", empty());
        }),
        ("cp-03 is not in the same etcd cluster as cp-01", |it| {
            inspect(it, "cp-03", server(9, &[9]));
        }),
        ("cp-01 cannot be verified without a kubeconfig", |it| {
            it.observed.kubeconfig = KubeconfigState::Missing(None);
            it.observed.workload = Workload::NotQueried;
        }),
        ("w-09", |it| {
            it.observed.cluster.spec.data_plane = Some(named(&["w-01", "w-09"]));
        }),
    ];
    for (expected, change) in cases {
        let mut world = confirmed();
        change(&mut world);
        assert_eq!(action_names(&world), NOTHING, "{expected}");
        let (reason, message) = ready(&world);
        assert_eq!(reason, "AdoptionBlocked", "{expected}: {message}");
        assert!(message.contains(expected), "{expected}: {message}");
    }
}

#[test]
fn members_are_staged_with_an_unchanged_flake_and_only_the_users_token() {
    for (has_token, files) in [(false, &[][..]), (true, &["join-token"])] {
        let mut world = confirmed();
        world.observed.has_bootstrap_token = !has_token;
        if has_token {
            world.observed.join_token = OwnedSecret::Foreign;
            world.fill_secret("home-join-token", "1");
        }
        let mut actions = action_names(&world);
        actions.retain(|it| !it.starts_with("copy "));
        assert_eq!(actions, MACHINES.map(|it| format!("create staged {it}")));
        world.step();
        for configuration in world.observed.configurations.values() {
            let (spec, annotations) = (&configuration.spec, configuration.annotations());
            let paths = spec.additional_files.iter().map(|file| &*file.path);
            assert_eq!(Vec::from_iter(paths), files);
            assert!(spec.on_remove_flake.is_none() && !spec.full_install);
            assert!(annotations.contains_key(ADOPTED) && !annotations.contains_key(JOIN_TARGET));
        }
    }
}

#[test]
fn a_released_machine_can_be_adopted_again_but_not_claimed_by_a_new_cluster() {
    for (adopted, expected) in [(true, &["claim cp-01"][..]), (false, &[])] {
        let mut world = World::of_one_control_plane();
        world.observed.cluster.spec.adopted = adopted;
        world.change("cp-01", |machine| {
            let conditions = &mut machine.status.get_or_insert_default().conditions;
            let reason = MachineReason::Released;
            nico_api::condition::set(
                conditions,
                NEEDS_CLEANUP,
                true.into(),
                reason,
                "",
                None,
                at(1),
            );
        });
        assert_eq!(action_names(&world), expected);
    }
}

#[test]
fn an_empty_worker_joins_but_an_empty_control_plane_machine_does_not() {
    let mut world = adopted();
    let spec = &mut world.observed.cluster.spec;
    spec.control_plane = named(&["cp-04", "cp-01", "cp-02", "cp-03"]);
    spec.data_plane = Some(named(&["w-01", "w-02"]));
    world.step();
    inspect(&mut world, "cp-04", empty());
    inspect(&mut world, "w-02", empty());
    assert_eq!(action_names(&world), ["create w-02"]);
    assert_eq!(ready(&world).0, "AdoptionBlocked");
}

#[test]
fn a_reinstalled_control_plane_node_is_not_activated() {
    let mut world = adopted();
    inspect(&mut world, "cp-01", empty());
    nodes(&mut world)[0].ready = false;
    push(&mut world, "b");
    assert_eq!(
        action_names(&world),
        ["stage cp-02", "stage cp-03", "stage w-01"]
    );
    assert!(
        ready(&world)
            .1
            .starts_with("cp-01 has lost its Kubernetes data")
    );
}

#[test]
fn an_unlisted_machine_keeps_its_node_and_its_etcd_member() {
    let mut world = adopted();
    let spec = &mut world.observed.cluster.spec;
    (spec.control_plane, spec.data_plane) = (named(&["cp-01", "cp-02"]), None);
    nodes(&mut world)[3].drain = Some(Drain {
        since: at(900),
        attempt: "earlier".to_owned(),
        cordoned: true,
    });
    assert_eq!(
        action_names(&world),
        ["remove cp-03", "restore w-01", "remove w-01"]
    );
    nodes(&mut world)[3].drain = None;
    world.step();
    assert_eq!(action_names(&world), NOTHING);
    world.finish_removal("cp-03");
    world.finish_removal("w-01");
    assert_eq!(action_names(&world), ["release cp-03", "release w-01"]);
    world.step();
    world.observed.inspections.remove(&name("cp-03"));
    assert_eq!(action_names(&world), NOTHING);
    assert_eq!(ready(&world).0, "AllReady");
}

#[test]
fn a_deletion_is_reported_as_a_release() {
    let mut world = adopted();
    world.observed.cluster.metadata.deletion_timestamp = Some(Time(at(900)));
    assert_eq!(action_names(&world), ["remove w-01"]);
    assert_eq!(ready(&world).1, "releasing w-01; then the control plane");
}

#[test]
fn a_worker_that_turns_out_to_run_its_own_cluster_is_reported() {
    let mut world = adopted();
    nodes(&mut world).pop();
    assert_eq!(
        queries::workers_to_inspect(&world.observed, at(1000)),
        [name("w-01")]
    );
    inspect(&mut world, "w-01", server(9, &[9]));
    let (_, reason, message) = condition(&world, kind::READY);
    assert_eq!(reason, "AdoptionBlocked");
    assert!(message.contains("w-01 is listed as a worker"), "{message}");
}
