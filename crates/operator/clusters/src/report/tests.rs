//! Compares the output of the commands with the files in `golden/`. Set `NICO_WRITE_GOLDEN=1` to
//! rewrite the files, and review the diff.

use std::path::Path;

use nico_api::explanation::Explanation;
use nico_api::labels::POWER_REVOKED;
use nico_api::machine::PowerState;
use nico_api::names::MachineName;
use nico_api::node_change::Drain;
use nico_cluster_plan::observed::{KubeconfigState, Node, Problem, Source, View, Workload};
use nico_cluster_plan::plan::Intervals;
use nico_drain::DrainedPod;
use nico_terminal::tree::Line;
use serde_json::{from_value, json};

use crate::fixtures::{World, at, name, named, reachable};
use crate::report::machine_state::MachineState;
use crate::report::plan_report::{self, PlanReport, PlanState};
use crate::report::snapshot::{Known, Snapshot};
use crate::report::status::{self, StatusReport};
use crate::report::{changes, text};

const WIDTH: usize = 80;

fn compare(file: &str, lines: &[Line]) {
    let plain: Vec<String> = lines.iter().map(Line::plain).collect();
    for line in &plain {
        assert!(line.chars().count() <= WIDTH, "{line:?} is too wide");
    }
    let text = format!("{}\n", plain.join("\n"));
    let path = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("src/report/golden")
        .join(file);
    if std::env::var_os("NICO_WRITE_GOLDEN").is_some() {
        std::fs::write(&path, &text).unwrap();
    }
    let expected = std::fs::read_to_string(&path).unwrap_or_default();
    assert!(
        text == expected,
        "{file} is now:\n{text}\nand was:\n{expected}"
    );
}

/// Three control plane nodes and two workers that all run commit `aaaa…`.
fn five() -> World {
    let machines = ["cp-01", "cp-02", "cp-03", "w-01", "w-02"];
    let mut world = World::new(
        named(&machines[..3]),
        Some(named(&machines[3..])),
        &machines,
    )
    .applied()
    .with_secrets();
    world.observed.workload = reachable(machines.map(node).to_vec());
    world.step();
    world
}

fn node(name: &str) -> Node {
    Node {
        name: name.to_owned(),
        ready: true,
        is_tainted: name.starts_with("cp"),
        kubelet_version: Some("v1.32.4+k3s1".to_owned()),
        ..Node::default()
    }
}

/// Returns the observed state of the workload cluster.
fn view(world: &mut World) -> &mut View {
    match &mut world.observed.workload {
        Workload::Reachable(view) => view,
        other => panic!("expected a reachable cluster, found {other:?}"),
    }
}

/// Returns the observed state of one Node.
fn observed_node<'a>(world: &'a mut World, name: &str) -> &'a mut Node {
    let mut nodes = view(world).nodes.iter_mut();
    nodes.find(|node| node.name == name).unwrap()
}

/// Simulates a push of commit `bbbb…`.
fn push(world: &mut World) {
    world.observed.source = Source::Resolved {
        repository: "https://git.example/clusters.git".parse().unwrap(),
        commit: "b".repeat(40).parse().unwrap(),
    };
}

/// Returns a cluster whose worker w-01 is being drained. `held_by` names the PodDisruptionBudget
/// that blocks the eviction of the worker's Pod, if any.
fn draining(held_by: Option<&str>) -> World {
    let mut world = five();
    push(&mut world);
    world.step();
    world.apply_all();
    let attempt = world
        .plan()
        .actions
        .iter()
        .find_map(|action| match action {
            nico_cluster_plan::action::Action::DrainNode { attempt, .. } => Some(attempt.clone()),
            _ => None,
        })
        .unwrap();
    let node = observed_node(&mut world, "w-01");
    node.unschedulable = true;
    node.drain = Some(Drain {
        since: at(980),
        attempt,
        cordoned: true,
    });
    let pod = DrainedPod {
        namespace: "shop".to_owned(),
        name: "db-0".to_owned(),
        uid: "pod-uid".to_owned(),
        is_leaving: false,
        has_empty_dir: false,
        held_by: held_by.map(ToOwned::to_owned),
        has_controller: true,
    };
    view(&mut world)
        .draining
        .insert("w-01".to_owned(), vec![pod]);
    world
}

/// Returns the objects as they are after the operator has written the planned status.
fn snapshot(world: &World) -> Snapshot {
    let mut cluster = world.observed.cluster.clone();
    cluster.status = Some(world.plan().status);
    let machines = world.observed.machines.values();
    let configurations = world.observed.configurations.values().cloned();
    Snapshot {
        leases: Known::default(),
        clusters: Known::of([cluster]),
        machines: Known::of(machines.map(|machine| machine.as_ref().clone())),
        configurations: Known::of(configurations.map(|mut configuration| {
            configuration.metadata.namespace = Some("default".to_owned());
            configuration
        })),
        ..Snapshot::default()
    }
}

fn report(world: &World) -> StatusReport {
    status::report(&snapshot(world), at(1060))
}

fn state_of(report: &StatusReport, machine: &str) -> MachineState {
    let cluster = &report.clusters[0];
    [
        &cluster.control_plane.machines,
        &cluster.data_plane.machines,
        &cluster.leaving,
    ]
    .into_iter()
    .flatten()
    .find(|report| report.name == machine)
    .unwrap_or_else(|| panic!("{machine} is not shown"))
    .state
}

fn preview(world: &World) -> PlanReport {
    plan_report::of(&world.observed, &Intervals::default(), at(1000))
}

#[test]
fn a_node_that_fails_soon_after_a_rollout_names_its_commit() {
    for (finished, is_named) in [(900, true), (-9000, false)] {
        let mut world = five();
        let status = world.observed.cluster.status.as_mut().unwrap();
        status.history = from_value(json!([
            {"commit": "a".repeat(40), "result": "Succeeded", "finishedAt": at(finished)},
            {"commit": "9".repeat(40), "result": "Succeeded"},
        ]))
        .unwrap();
        status.rollout = Some(Default::default());
        observed_node(&mut world, "w-01").ready = false;
        let notice = report(&world).clusters[0].explanation.notices[0].clone();
        assert_eq!(
            notice.what == "w-01 is not ready after the update to aaaaaaa",
            is_named,
            "{notice:?}"
        );
        assert_eq!(notice.next_step.contains("`nico rollback "), is_named);
    }
}

#[test]
fn status_of_a_healthy_cluster() {
    let report = report(&five());
    assert!(report.clusters[0].ready);
    compare("status-ready.txt", &text::of_status(&report, WIDTH));
}

#[test]
fn status_of_a_starting_cluster() {
    let mut world = World::new(
        named(&["cp-01", "cp-09"]),
        Some(named(&["w-01"])),
        &["cp-01", "w-01"],
    );
    world.step();
    let report = report(&world);
    assert_eq!(state_of(&report, "cp-09"), MachineState::Missing);
    compare("status-starting.txt", &text::of_status(&report, WIDTH));
}

#[test]
fn status_while_a_drain_is_blocked() {
    let report = report(&draining(Some("db")));
    assert_eq!(state_of(&report, "w-01"), MachineState::Draining);
    assert_eq!(state_of(&report, "cp-01"), MachineState::Prepared);
    compare("status-drain-blocked.txt", &text::of_status(&report, WIDTH));
}

#[test]
fn status_after_a_bad_commit() {
    let report = report(&failed());
    assert_eq!(state_of(&report, "w-01"), MachineState::Failed);
    compare("status-failed.txt", &text::of_status(&report, WIDTH));
}

/// Returns a cluster whose worker w-01 failed to activate the new commit and was rolled back.
fn failed() -> World {
    let mut world = five();
    world.observed.workload = Workload::NotQueried;
    push(&mut world);
    world.step();
    world.apply_all();
    world.step();
    world.report_not_ready(
        "w-01",
        "RolledBack",
        "switch-to-configuration exited with code 4: k3s.service did not start",
    );
    world.step();
    world.apply("w-01");
    world
}

/// Returns a cluster whose worker w-01 does not respond.
fn with_silent_host() -> World {
    let mut world = five();
    world.change("w-01", |machine| {
        let status = machine.status.get_or_insert_default();
        status.discoverable = Some(false);
        nico_api::condition::set(
            &mut status.conditions,
            nico_api::machine::conditions::REACHABLE,
            nico_api::condition::ConditionStatus::False,
            "TimedOut",
            "no response from 10.0.0.4 port 22 within 5 s",
            None,
            at(700),
        );
    });
    let node = observed_node(&mut world, "w-01");
    node.ready = false;
    node.message = "Kubelet stopped posting node status.".to_owned();
    world
}

#[test]
fn a_silent_host_with_a_distrusted_plug_can_still_be_started() {
    let mut world = with_silent_host();
    world.change("w-01", |machine| {
        let http = json!({"stateURL": "http://plug", "onURL": "http://plug/on", "offURL": "http://plug/off"});
        machine.spec.power = from_value(json!({"http": http})).unwrap();
        let status = machine.status.get_or_insert_default();
        status.power.get_or_insert_default().state = PowerState::PoweredOn;
        let doubt = (POWER_REVOKED.to_owned(), "w-02 failed".to_owned());
        machine.metadata.annotations = Some([doubt].into());
    });
    let notice = report(&world).clusters[0].explanation.notices[0].clone();
    let advice = "feeds only this machine, run `nico machines power cycle w-01";
    assert!(notice.next_step.contains(advice), "{notice:?}");
}

#[test]
fn status_while_a_machine_is_off_and_another_leaves() {
    let mut world = with_silent_host();
    world.start_removal("w-02");
    let report = report(&world);
    assert_eq!(state_of(&report, "w-01"), MachineState::NotReady);
    assert_eq!(state_of(&report, "w-02"), MachineState::Leaving);
    compare("status-machine-off.txt", &text::of_status(&report, WIDTH));
}

#[test]
fn a_failed_reset_is_not_left_to_a_later_commit() {
    let mut world = five();
    world.start_removal("w-02");
    world.report_not_ready("w-02", "RolledBack", "the activation has failed");
    let status = world.configuration("w-02").status.as_mut().unwrap();
    status.last_attempt = from_value(json!({"step": "Activate", "outcome": "RolledBack"})).unwrap();
    let name = world.configuration("w-02").metadata.name.clone().unwrap();
    let notice = report(&world).clusters[0].explanation.notices[0].clone();
    assert!(notice.what.ends_with("failed to reset w-02"), "{notice:?}");
    for verb in ["delete --force", "reconcile"] {
        let command = format!("`nico {verb} nixconf/{name}");
        assert!(notice.next_step.contains(&command), "{notice:?}");
    }
}

#[test]
fn a_commit_that_no_node_runs_any_more_is_not_named() {
    let mut snapshot = snapshot(&five());
    let mut cluster = snapshot.clusters.iter().next().unwrap().clone();
    let status = cluster.status.as_mut().unwrap();
    status.revision.as_mut().unwrap().commit = "9".repeat(40);
    snapshot.clusters = Known::of([cluster]);
    let report = status::report(&snapshot, at(1060));
    assert_eq!(
        report.clusters[0].explanation.service,
        "5 of 5 nodes are ready."
    );
}

#[test]
fn a_claimed_worker_that_is_not_in_the_status_yet_is_not_shown_as_leaving() {
    let mut snapshot = snapshot(&five());
    let mut cluster = snapshot.clusters.iter().next().unwrap().clone();
    cluster.spec.data_plane =
        serde_json::from_str(r#"{"machineSelector": {}, "count": 2}"#).unwrap();
    cluster
        .status
        .as_mut()
        .unwrap()
        .selected_data_plane_machines
        .pop();
    snapshot.clusters = Known::of([cluster]);
    let report = &status::report(&snapshot, at(1000)).clusters[0];
    assert_eq!(
        (report.data_plane.machines.len(), report.leaving.len()),
        (2, 0)
    );
}

#[test]
fn status_with_permission_to_read_only_the_cluster() {
    let forbidden = |what: &str| {
        format!(
            "{what}.nio.homystack.com is forbidden: User \"guest\" cannot list resource \"{what}\" in API group \"nio.homystack.com\" in the namespace \"default\""
        )
    };
    let snapshot = Snapshot {
        machines: Known::unreadable(forbidden("machines")),
        configurations: Known::unreadable(forbidden("nixosconfigurations")),
        ..snapshot(&five())
    };
    let report = status::report(&snapshot, at(1060));
    assert_eq!(report.unread.len(), 2);
    assert_eq!(state_of(&report, "w-02"), MachineState::Ready);
    compare("status-few-rights.txt", &text::of_status(&report, WIDTH));
}

#[test]
fn the_line_output_reports_only_changes() {
    let before = report(&five());
    let after = report(&draining(Some("db")));
    let all = changes::between(None, &before);
    assert_eq!(all.len(), 6, "{all:?}");
    assert_eq!(changes::between(Some(&before), &before), [""; 0]);
    let lines = changes::between(Some(&before), &after);
    let of_worker = lines
        .iter()
        .find(|line| line.starts_with("default/home w-01: "));
    assert!(of_worker.unwrap().contains("Draining aaaaaaa"), "{lines:?}");
    let gone = changes::between(
        Some(&before),
        &StatusReport {
            clusters: vec![],
            ..before.clone()
        },
    );
    assert!(gone.contains(&"default/home: gone".to_owned()), "{gone:?}");
}

#[test]
fn reports_round_trip_through_json() {
    let report = report(&draining(Some("db")));
    let json = serde_json::to_string(&report).unwrap();
    assert_eq!(serde_json::from_str::<StatusReport>(&json).unwrap(), report);
    let report = preview(&draining(None));
    let json = serde_json::to_string(&report).unwrap();
    assert_eq!(serde_json::from_str::<PlanReport>(&json).unwrap(), report);
}

#[test]
fn plan_of_a_healthy_cluster() {
    let report = preview(&five());
    assert!(report.is_settled(), "{report:?}");
    compare("plan-settled.txt", &text::of_plan(&report, WIDTH));
}

#[test]
fn plan_of_a_new_cluster() {
    let mut world = World::new(
        named(&["cp-01"]),
        Some(named(&["w-01"])),
        &["cp-01", "w-01"],
    );
    compare("plan-new.txt", &text::of_plan(&preview(&world), WIDTH));
    world.step();
    compare("plan-claimed.txt", &text::of_plan(&preview(&world), WIDTH));
    world.step();
    world.apply_all();
    compare(
        "plan-kubeconfig.txt",
        &text::of_plan(&preview(&world), WIDTH),
    );
}

#[test]
fn plan_after_a_push() {
    let mut world = five();
    push(&mut world);
    compare("plan-staging.txt", &text::of_plan(&preview(&world), WIDTH));
    world.step();
    world.apply_all();
    let report = preview(&world);
    assert_eq!(report.later, ["w-02", "cp-01", "cp-02", "cp-03"]);
    compare("plan-drain.txt", &text::of_plan(&report, WIDTH));
}

#[test]
fn plan_while_a_node_is_drained() {
    compare(
        "plan-evict.txt",
        &text::of_plan(&preview(&draining(None)), WIDTH),
    );
    let report = preview(&draining(Some("db")));
    assert_eq!(report.state, PlanState::DrainBlocked);
    compare("plan-drain-blocked.txt", &text::of_plan(&report, WIDTH));
}

#[test]
fn plan_after_a_bad_commit() {
    let report = preview(&failed());
    assert_eq!(report.state, PlanState::Failed);
    compare("plan-failed.txt", &text::of_plan(&report, WIDTH));
}

#[test]
fn plan_with_an_unreachable_cluster_or_source() {
    let mut world = five();
    push(&mut world);
    world.observed.workload = Workload::Unreachable {
        is_rejected: false,
        since: at(1000),
        last_nodes: None,
        message: "the workload cluster is unreachable: no route to host".to_owned(),
    };
    compare(
        "plan-unreachable.txt",
        &text::of_plan(&preview(&world), WIDTH),
    );
    world.observed.source = Source::Unresolved(Problem {
        reason: nico_api::reason::ClusterReason::GitUnreachable,
        message: "git.example did not respond".to_owned(),
        needs_change: false,
    });
    world.observed.kubeconfig = KubeconfigState::Missing(None);
    world.observed.workload = Workload::NotQueried;
    compare(
        "plan-no-source.txt",
        &text::of_plan(&preview(&world), WIDTH),
    );
}

#[test]
fn a_plan_has_a_step_for_each_action_of_the_controller() {
    let mut deleted = draining(None);
    deleted.observed.cluster.metadata.deletion_timestamp = Some(
        k8s_openapi::apimachinery::pkg::apis::meta::v1::Time(at(990)),
    );
    let mut shrunk = five();
    shrunk.observed.cluster.spec.data_plane = Some(named(&["w-01"]));
    for world in [
        five(),
        draining(None),
        draining(Some("db")),
        failed(),
        deleted,
        shrunk,
    ] {
        let report = preview(&world);
        assert_eq!(report.steps.len(), world.plan().actions.len(), "{report:?}");
        for step in &report.steps {
            let machine: Option<MachineName> = step.machine.as_deref().map(name);
            assert!(!step.what.is_empty() && !step.why.is_empty(), "{step:?}");
            assert!(
                machine.is_none_or(
                    |machine| format!("{} {}", step.what, step.why).contains(machine.as_str())
                ),
                "{step:?}"
            );
        }
    }
}

#[test]
fn the_status_shows_a_rollback_the_git_sync_and_the_problems_of_the_server() {
    let mut world = five();
    world.observed.secrets.is_token_restored = true;
    let pin = serde_json::json!({"commit": "9".repeat(40), "insteadOf": "a".repeat(40)});
    let annotations = kube::ResourceExt::annotations_mut(&mut world.observed.cluster);
    annotations.insert(nico_api::labels::ROLLBACK.to_owned(), pin.to_string());
    let sync = serde_json::json!({
        "metadata": {"name": "main", "namespace": "default"},
        "spec": {"gitRepo": "https://git.example/clusters.git"},
        "status": {"pendingRemovals": ["Machine/w-03"]},
    });
    let mut cluster = world.observed.cluster.clone();
    cluster.status = Some(world.plan().status);
    let mut snapshot = Snapshot {
        clusters: Known::of([cluster]),
        leases: Known::of([]),
        syncs: Known::of([serde_json::from_value(sync).unwrap()]),
        ..snapshot(&world)
    };
    snapshot.server.failure = Some("the disk is full".to_owned());
    snapshot.server.warnings = vec!["nix is too old".to_owned()];
    let report = status::report(&snapshot, at(1060));
    assert_eq!(report.operator, None);
    let lines = text::of_status(&report, usize::MAX);
    let screen = String::from_iter(lines.iter().map(Line::plain));
    let log = super::changes::between(None, &report).concat();
    for words in [
        "he disk is full",
        "nix is too old",
        "nico machines remove w-03",
        "pinned to 9999999 instead of aaaaaaa",
    ] {
        assert!(screen.contains(words) && log.contains(words), "{words}");
    }
    assert!(screen.contains("nico rotate-token home"), "{screen}");
}

#[test]
fn an_ineffective_field_of_an_operation_is_shown_until_it_has_finished() {
    let warnings = ["Pending", "Succeeded"].map(|phase| {
        let operation = serde_json::json!({
            "metadata": {"name": "a"}, "status": {"phase": phase},
            "spec": {"machineRef": {"name": "w-01"}, "type": "Reboot", "netboot": true},
        });
        let snapshot = Snapshot {
            operations: Known::of([serde_json::from_value(operation).unwrap()]),
            ..Snapshot::default()
        };
        status::report(&snapshot, at(0)).warnings.concat()
    });
    assert_eq!(
        warnings,
        [
            "MachineOperation a: spec.netboot has no effect with `type: Reboot`",
            ""
        ]
    );
}

#[test]
fn a_kubeconfig_that_expires_soon_is_a_warning_with_advice() {
    let mut world = five();
    assert_eq!(report(&world).clusters[0].warnings, [""; 0]);
    if let KubeconfigState::Published(published) = &mut world.observed.kubeconfig {
        published.contents = Ok(crate::fixtures::contents("ca", "key", Some((0, 1100))));
    }
    let report = report(&world);
    assert!(report.clusters[0].ready);
    let lines = text::of_status(&report, usize::MAX);
    let screen = String::from_iter(lines.iter().map(Line::plain));
    for words in ["expires at 1970-01-01T00:18:20Z", "nico restart"] {
        assert!(screen.contains(words), "{screen}");
    }
}

fn explain(
    world: &World,
    edit: impl FnOnce(&mut nico_api::KubernetesClusterStatus),
) -> Explanation {
    let mut cluster = world.observed.cluster.clone();
    edit(cluster.status.insert(world.plan().status));
    let snapshot = Snapshot {
        clusters: Known::of([cluster]),
        ..snapshot(world)
    };
    status::report(&snapshot, at(1060))
        .clusters
        .remove(0)
        .explanation
}

#[test]
fn without_an_etcd_leader_no_node_is_blamed_or_counted_as_ready() {
    let mut world = five();
    observed_node(&mut world, "cp-03").ready = false;
    let members =
        ["cp-01", "cp-02", "cp-03"].map(|it| json!({"id": "1", "name": it, "healthy": false}));
    let explanation = explain(&world, |it| {
        it.etcd = from_value(json!({"members": members})).unwrap();
    });
    assert_eq!(
        explanation.notices[0].what,
        "no etcd member reports a leader"
    );
    assert!(
        explanation.service.contains("cannot tell"),
        "{explanation:?}"
    );
}

#[test]
fn a_server_that_fails_after_a_restore_is_shown_with_its_error() {
    let mut world = five();
    let mark = json!({"restore": "1", "distribution": "k3s", "part": "Returning", "isStale": true});
    let machine =
        std::sync::Arc::make_mut(world.observed.machines.get_mut(&name("cp-02")).unwrap());
    machine
        .metadata
        .annotations
        .get_or_insert_default()
        .insert(nico_api::labels::RESTORE.to_owned(), mark.to_string());
    let servers = json!([{"machine": "cp-02", "ready": false, "message": "no default routes"}]);
    let explanation = format!(
        "{:?}",
        explain(&world, |it| it.api_servers = from_value(servers).unwrap())
    );
    assert!(
        explanation.contains("cp-02 has not joined yet: no default routes"),
        "{explanation}"
    );
}
