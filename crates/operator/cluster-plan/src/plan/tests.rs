//! Tests of the whole planner, one reconcile at a time.

mod adoption;
mod boot;
mod failures;
mod identity;
mod outages;
mod pods;
mod protection;
mod renaming;
mod restore;
mod rollback;
mod secrets;
mod settings;

use nico_api::kubernetes_cluster::{Phase, conditions as kind};
use nico_api::{condition, labels};

use super::Intervals;
use super::known::topology::without_join;
use crate::action::Action;
use crate::fixtures::{World, at, by_label, name, named, reachable};
use crate::observed::{KubeconfigState, Node, OwnedSecret, Problem, Source};
use kube::ResourceExt;
use nico_api::reason::ClusterReason;

fn action_names(world: &World) -> Vec<String> {
    world
        .plan()
        .actions
        .iter()
        .map(|action| match action {
            Action::AddFinalizer => "finalizer".to_owned(),
            Action::Claim { machine, .. } => format!("claim {machine}"),
            Action::Release { machine, .. } => format!("release {machine}"),
            Action::Adopt { orphan, ran: true } => format!("adopt {}", orphan.name),
            Action::Adopt { orphan, ran: false } => format!("adopt new {}", orphan.name),
            Action::SetSecretOwner { secret, owned } => {
                format!("owner of {}: {owned}", secret.name)
            }
            Action::CreateJoinToken => "join token".to_owned(),
            Action::RestoreJoinToken { copy } => format!("join token from {copy}"),
            Action::CopySecret { copy, .. } => format!("copy {copy}"),
            Action::CreateMachineKey { machine, .. } => format!("key {machine}"),
            Action::CreateConfiguration(written) if written.spec.hold => {
                format!("create staged {}", written.spec.machine_ref.name)
            }
            Action::CreateConfiguration(written) => {
                format!("create {}", written.spec.machine_ref.name)
            }
            Action::UpdateConfiguration(written) => {
                format!("update {}", written.spec.machine_ref.name)
            }
            Action::StageConfiguration(written) => {
                format!("stage {}", written.spec.machine_ref.name)
            }
            Action::UpdateJoinTarget(written) => {
                format!("retarget {}", written.spec.machine_ref.name)
            }
            Action::CompleteUpdate(written) => {
                format!("complete {}", written.spec.machine_ref.name)
            }
            Action::RollBackConfiguration { configuration, .. } => {
                format!("roll back {}", configuration.spec.machine_ref.name)
            }
            Action::RecordFailure { configuration, .. } => {
                format!("record failure {}", configuration.spec.machine_ref.name)
            }
            Action::DrainNode { node, .. } => format!("drain {node}"),
            Action::EvictPod { name, .. } => format!("evict {name}"),
            Action::RestoreNode { node, .. } => format!("restore {node}"),
            Action::DeleteNode { node, .. } => format!("delete node {node}"),
            Action::DeleteConfiguration { machine, .. } => format!("remove {machine}"),
            Action::RetryConfiguration { machine, .. } => format!("retry {machine}"),
            Action::MarkInstalled { machine, .. } => format!("installed {machine}"),
            Action::PublishKubeconfig(_) => "publish".to_owned(),
            Action::RenewKubeconfig { kubeconfig, .. } => {
                format!("renew from {}", kubeconfig.machine())
            }
            Action::DeleteSecret { name, .. } => format!("delete {name}"),
            Action::RemoveFinalizer => "finish".to_owned(),
            other => other.describe("home").what,
        })
        .collect()
}

fn condition(world: &World, kind: &str) -> (String, String, String) {
    let status = world.plan().status;
    let found = condition::find(&status.conditions, kind).unwrap();
    (
        found.status.clone(),
        found.reason.clone(),
        found.message.clone(),
    )
}

fn home() -> World {
    World::new(
        named(&["cp-01", "cp-02", "cp-03"]),
        Some(by_label("w", 2)),
        &["cp-01", "cp-02", "cp-03", "w-01", "w-02"],
    )
}

fn push(world: &mut World, digit: &str) {
    world.observed.source = Source::Resolved {
        repository: "https://git.example/clusters.git".parse().unwrap(),
        commit: digit.repeat(40).parse().unwrap(),
    };
}

/// Reports an error that the machine's configuration does not retry.
fn stall(world: &mut World, machine: &str, reason: &str, message: &str) {
    world.report_not_ready(machine, reason, message);
    let configuration = world.configuration(machine);
    condition::set(
        &mut configuration.status.as_mut().unwrap().conditions,
        "Stalled",
        condition::ConditionStatus::True,
        "WaitingForChange",
        "",
        configuration.metadata.generation,
        at(1),
    );
}

#[test]
fn a_cluster_is_created_in_the_order_finalizer_claims_token_configurations() {
    let mut world = home();
    world.observed.cluster.metadata.finalizers = None;
    assert_eq!(action_names(&world), ["finalizer"]);
    world.observed.cluster.metadata.finalizers = home().observed.cluster.metadata.finalizers;
    assert_eq!(
        action_names(&world),
        ["claim cp-01", "claim cp-02", "claim cp-03"]
    );
    world.step();
    assert_eq!(action_names(&world), ["claim w-01", "claim w-02"]);
    world.step();
    assert_eq!(action_names(&world), ["join token"]);
    world.step();
    assert_eq!(
        action_names(&world),
        [
            "create cp-01",
            "create staged cp-02",
            "create staged cp-03",
            "create w-01",
            "create w-02"
        ]
    );
    world.step();
    assert_eq!(action_names(&world), [""; 0]);
}

#[test]
fn every_configuration_of_a_cluster_carries_the_same_topology_and_the_pinned_commit() {
    let mut world = home();
    for _ in 0..4 {
        world.step();
    }
    let files: Vec<_> = world
        .observed
        .configurations
        .values()
        .map(|c| without_join(c.spec.additional_files[0].inline.as_ref().unwrap()))
        .collect();
    assert!(files.windows(2).all(|pair| pair[0] == pair[1]));
    assert!(files[0].contains("w-02"));
    assert!(
        world
            .observed
            .configurations
            .values()
            .all(|c| c.spec.reference == "a".repeat(40))
    );
}

#[test]
fn nothing_is_created_while_the_source_is_not_resolved() {
    let mut world = home();
    world.observed.source = Source::Unresolved(Problem {
        reason: ClusterReason::RepositoryNotFound,
        message: "there is no Git repository at https://git.example/none".to_owned(),
        needs_change: true,
    });
    world.step();
    world.step();
    assert_eq!(action_names(&world), ["join token"]);
    assert_eq!(
        condition(&world, kind::SOURCE_RESOLVED).1,
        "RepositoryNotFound"
    );
    assert_eq!(condition(&world, kind::READY).1, "RepositoryNotFound");
    assert_eq!(world.plan().status.phase, Some(Phase::Failed));
}

/// A brief outage of the Git server must not resume the rollout of a commit that has failed.
#[test]
fn no_update_starts_while_the_source_is_not_resolved() {
    let mut world = home().applied().with_secrets();
    let unresolved = Source::Unresolved(Problem {
        reason: ClusterReason::GitUnreachable,
        message: "git.example is unreachable".to_owned(),
        needs_change: false,
    });
    push(&mut world, "b");
    let pushed = world.observed.source.clone();
    world.step();
    world.apply_all();
    assert_eq!(action_names(&world), ["update w-01"]);
    world.observed.source = unresolved.clone();
    assert_eq!(action_names(&world), [""; 0]);
    assert_eq!(condition(&world, kind::ROLLING_OUT).1, "Updating");

    world.observed.source = pushed;
    world.step();
    world.report_not_ready("w-01", "RolledBack", "status 4");
    world.step();
    world.apply("w-01");
    world.step();
    assert_eq!(condition(&world, kind::ROLLING_OUT).1, "NodeFailed");
    world.observed.source = unresolved;
    assert_eq!(action_names(&world), [""; 0]);
    assert_eq!(condition(&world, kind::ROLLING_OUT).1, "NodeFailed");
}

/// Plans until no actions remain, with machines that apply immediately. Returns the actions, except the final cleanup.
fn run(world: &mut World) -> Vec<String> {
    let mut done = vec![];
    for _ in 0..60 {
        let changes = action_names(world);
        if changes.is_empty() {
            return done;
        }
        done.extend(
            changes
                .into_iter()
                .filter(|it| !it.starts_with("remove the records")),
        );
        world.step();
        world.apply_all();
    }
    panic!("the planner does not converge: {done:?}");
}

#[test]
fn a_new_commit_is_staged_everywhere_then_activated_on_workers_then_on_control_planes() {
    let mut world = home().applied().with_secrets();
    push(&mut world, "b");
    let machines = ["w-01", "w-02", "cp-01", "cp-02", "cp-03"];
    let in_turn = machines
        .iter()
        .flat_map(|machine| [format!("update {machine}"), format!("complete {machine}")]);
    let staged = ["cp-01", "cp-02", "cp-03", "w-01", "w-02"].map(|name| format!("stage {name}"));
    let expected: Vec<String> = staged.into_iter().chain(in_turn).collect();
    assert_eq!(run(&mut world), expected);
    assert_eq!(condition(&world, kind::ROLLING_OUT).1, "Finished");
    assert_eq!(
        world.plan().status.revision.unwrap().short_commit,
        "bbbbbbb"
    );
}

#[test]
fn during_a_rollout_the_cluster_is_not_ready_but_keeps_its_phase() {
    let mut world = home().applied().with_secrets();
    world.step();
    assert_eq!(world.plan().status.phase, Some(Phase::Ready));
    push(&mut world, "b");
    for (reason, applies) in [("Staging", false), ("Staging", true), ("Updating", false)] {
        assert_eq!(condition(&world, kind::READY).1, reason);
        assert_eq!(condition(&world, kind::ROLLING_OUT).0, "True");
        assert_eq!(world.plan().status.phase, Some(Phase::Ready));
        world.step();
        if applies {
            world.apply_all();
        }
    }
    assert_eq!(
        action_names(&world),
        [""; 0],
        "no action while w-01 is not ready"
    );
    let status = world.plan().status;
    assert_eq!(status.rollout.unwrap().current, ["w-01"]);
    assert_eq!(status.phase, Some(Phase::Ready));
}

#[test]
fn nothing_is_changed_while_the_cluster_is_paused() {
    let mut world = home().applied();
    push(&mut world, "b");
    world.observed.cluster.spec.paused = true;
    assert_eq!(action_names(&world), [""; 0]);
    assert_eq!(condition(&world, kind::PAUSED).0, "True");
}

#[test]
fn a_pause_reaches_the_configurations_that_have_never_been_applied() {
    let mut world = World::of_one_control_plane_and_one_worker();
    for _ in 0..4 {
        world.step();
    }
    world.apply("cp-01");
    let pauses = |world: &World| {
        let mut names = action_names(world);
        names.retain(|it| it.contains("NixosConfiguration"));
        names
    };
    assert_eq!(pauses(&world), [""; 0]);

    world.observed.cluster.spec.paused = true;
    assert_eq!(pauses(&world), ["pause NixosConfiguration home-w-01"]);
    let annotations = world.configuration("w-01").annotations_mut();
    annotations.insert(labels::PAUSED.to_owned(), "true".to_owned());
    assert_eq!(pauses(&world), [""; 0]);

    world.observed.cluster.spec.paused = false;
    assert_eq!(pauses(&world), ["resume NixosConfiguration home-w-01"]);
}

#[test]
fn a_machine_that_may_not_be_wiped_is_left_alone_and_reported() {
    let mut world = home();
    world.change("cp-02", |machine| {
        let facts = serde_json::json!({"os": {"id": "debian", "name": "Debian"}});
        machine.status.as_mut().unwrap().hardware_facts = facts.as_object().cloned();
    });
    world.step();
    world.step();
    assert!(!action_names(&world).contains(&"create cp-02".to_owned()));
    let (_, reason, message) = condition(&world, kind::CONTROL_PLANE_READY);
    assert_eq!(reason, "MachineNotInstallable");
    assert!(message.contains("cp-02 runs Debian"), "{message}");
}

#[test]
fn a_full_installation_is_recorded_on_the_machine_once() {
    let mut world = World::of_one_control_plane().applied();
    world
        .configuration("cp-01")
        .status
        .as_mut()
        .unwrap()
        .full_disk_install_completed = Some(true);
    assert_eq!(action_names(&world), ["installed cp-01"]);
    world.change("cp-01", |machine| {
        let key = nico_api::labels::FULL_INSTALLATION_APPLIED.to_owned();
        machine
            .metadata
            .annotations
            .get_or_insert_default()
            .insert(key, "home-cp-01".to_owned());
    });
    assert_eq!(action_names(&world), [""; 0]);
}

#[test]
fn a_failed_configuration_fails_the_cluster_until_it_is_fixed() {
    let mut world = World::of_one_control_plane();
    for _ in 0..3 {
        world.step();
    }
    stall(
        &mut world,
        "cp-01",
        "EvaluationFailed",
        "attribute 'cp-01' missing",
    );
    let (_, reason, message) = condition(&world, kind::READY);
    assert_eq!(reason, "ConfigurationFailed");
    assert!(
        message.contains("cp-01 EvaluationFailed: attribute 'cp-01' missing"),
        "{message}"
    );
    assert_eq!(world.plan().status.phase, Some(Phase::Failed));
    push(&mut world, "b");
    assert_eq!(action_names(&world), ["update cp-01"]);
    world.step();
    assert_eq!(world.plan().status.phase, Some(Phase::Provisioning));
}

#[test]
fn a_cluster_is_ready_once_its_nodes_are_ready_and_its_kubeconfig_is_published() {
    let mut world = World::of_one_control_plane_and_one_worker();
    assert_eq!(world.plan().status.phase, Some(Phase::Provisioning));
    for _ in 0..4 {
        world.step();
    }
    world.apply("cp-01");
    assert_eq!(world.plan().status.phase, Some(Phase::ControlPlaneReady));
    world.apply("w-01");
    assert_eq!(
        condition(&world, kind::READY).1,
        "WaitingForControlPlane",
        "no kubeconfig yet"
    );
    let mut world = world.with_secrets();
    let node = |name: &str, ready| Node {
        name: name.to_owned(),
        ready,
        ..Node::default()
    };
    world.observed.workload = reachable(vec![node("cp-01", true)]);
    assert_eq!(condition(&world, kind::READY).1, "WaitingForNodes");
    world.observed.workload = reachable(vec![node("cp-01", true), node("w-01", true)]);
    let plan = world.step();
    assert_eq!(plan.status.phase, Some(Phase::Ready));
    assert_eq!(plan.status.data_plane_ready.as_deref(), Some("1/1"));
    assert_eq!(
        plan.status.kubeconfig_secret.as_deref(),
        Some("home-kubeconfig")
    );
    assert_eq!(plan.requeue_after, Intervals::default().ready);
    world.observed.workload = reachable(vec![node("cp-01", true), node("w-01", false)]);
    assert_eq!(world.plan().status.phase, Some(Phase::ControlPlaneReady));
    assert_eq!(condition(&world, kind::NODES_HEALTHY).0, "False");
}

#[test]
fn a_removed_worker_leaves_once_all_other_machines_are_healthy() {
    let mut world = World::new(
        named(&["cp-01"]),
        Some(named(&["w-01", "w-02"])),
        &["cp-01", "w-01", "w-02"],
    )
    .applied();
    world.observed.cluster.spec.data_plane = Some(named(&["w-01"]));
    let seen = run(&mut world);
    assert_eq!(
        seen,
        [
            "stage cp-01",
            "stage w-01",
            "update w-01",
            "complete w-01",
            "update cp-01",
            "complete cp-01",
            "remove w-02"
        ]
    );
    world.finish_removal("w-02");
    // The claim is kept until the Nodes can be listed, because w-02 may still have a Node to delete.
    assert_eq!(action_names(&world), Vec::<String>::new());
    let selected = condition(&world, kind::MACHINES_SELECTED);
    assert!(
        selected.2.contains("cannot release w-02 until"),
        "{selected:?}"
    );
    world.observed.workload = reachable(vec![Node {
        name: "w-02".to_owned(),
        ..Node::default()
    }]);
    assert_eq!(action_names(&world), ["delete node w-02", "release w-02"]);
}

#[test]
fn the_configuration_of_a_deleted_machine_is_deleted_and_the_total_is_unchanged() {
    let mut world = World::new(
        named(&["cp-01"]),
        Some(by_label("w", 2)),
        &["cp-01", "w-01", "w-02"],
    )
    .applied();
    world.observed.machines.remove(&name("w-02"));
    world.approve(&["w-02"]);
    // w-02 is not removed until the Nodes can be listed, because it may still have a Node to delete.
    assert_eq!(action_names(&world), ["stage cp-01", "stage w-01"]);
    world.observed.workload = reachable(vec![]);
    assert!(
        action_names(&world).contains(&"remove w-02".to_owned()),
        "{:?}",
        action_names(&world)
    );
    assert_eq!(world.plan().status.data_plane.unwrap().total, 2);
    assert_eq!(
        condition(&world, kind::MACHINES_SELECTED).1,
        "NotEnoughMachines"
    );
}

#[test]
fn working_nodes_stay_if_several_machines_are_deleted() {
    for (deleted, leaves) in [
        (&["w-01"][..], true),
        (&["w-01", "w-02"], false),
        (&["w-01", "cp-03"], false),
    ] {
        let mut world = home().applied();
        let node = |name: &str| Node {
            name: name.to_owned(),
            ready: true,
            ..Node::default()
        };
        world.observed.workload = reachable(
            world
                .observed
                .machines
                .keys()
                .map(|it| node(it.as_str()))
                .collect(),
        );
        world
            .observed
            .machines
            .retain(|it, _| !deleted.contains(&it.as_str()));
        world.approve(deleted);
        assert_eq!(
            action_names(&world).contains(&"drain w-01".to_owned()),
            leaves,
            "{deleted:?}"
        );
    }
}

#[test]
fn a_join_token_that_cannot_be_used_stops_creation() {
    let mut world = World::of_one_control_plane();
    world.step();
    world.observed.join_token = OwnedSecret::Unusable(Problem {
        reason: ClusterReason::SecretNotFound,
        message: "Secret default/home-join-token has no key \"token\"".to_owned(),
        needs_change: true,
    });
    assert_eq!(action_names(&world), [""; 0]);
    assert_eq!(condition(&world, kind::READY).1, "SecretNotFound");
}

#[test]
fn the_transition_time_of_a_condition_changes_with_its_status_only() {
    let mut world = World::of_one_control_plane().applied();
    let time = |world: &World| {
        let status = world.observed.cluster.status.as_ref().unwrap();
        condition::find(&status.conditions, kind::READY)
            .unwrap()
            .last_transition_time
            .clone()
    };
    let before = time(&world);
    let later = super::plan(&world.observed, &Intervals::default(), at(5000));
    world.observed.cluster.status = Some(later.status.clone());
    assert_eq!(time(&world), before);
    let again = super::plan(&world.observed, &Intervals::default(), at(6000));
    assert_eq!(
        again.status, later.status,
        "an unchanged world gives an unchanged status"
    );
}

#[test]
fn deleting_a_partly_created_cluster_finds_its_configurations_without_the_status() {
    let mut world = World::of_one_control_plane_and_one_worker();
    for _ in 0..4 {
        world.step();
    }
    world.observed.cluster.status = None;
    world.observed.cluster.metadata.deletion_timestamp = Some(
        k8s_openapi::apimachinery::pkg::apis::meta::v1::Time(at(900)),
    );
    assert_eq!(action_names(&world), ["remove w-01"]);
    assert_eq!(world.plan().status.phase, Some(Phase::Deleting));
}

#[test]
fn a_kubeconfig_problem_is_reported() {
    let mut world = World::of_one_control_plane().applied();
    world.observed.kubeconfig = KubeconfigState::Missing(Some(Problem {
        reason: ClusterReason::KubeconfigNotFound,
        message: "cp-01: none of the known paths".to_owned(),
        needs_change: false,
    }));
    assert_eq!(
        condition(&world, kind::KUBECONFIG_AVAILABLE).1,
        "KubeconfigNotFound"
    );
    let requeue_after =
        |second| super::plan(&world.observed, &Intervals::default(), at(second)).requeue_after;
    assert_eq!(requeue_after(1010), Intervals::default().starting);
    assert_eq!(
        requeue_after(5000),
        Intervals::default().unready,
        "the cluster has been unready for a long time"
    );
}
