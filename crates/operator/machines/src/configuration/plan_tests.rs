//! Tests the planning rules.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use nico_api::labels::{
    CLUSTER, CONFIGURATION_FINALIZER, FORCE_REMOVE, RECONCILE_AT, REMOVAL_APPROVED, ROLE,
};
use nico_api::nixos_configuration::Step;
use nico_api::nixos_configuration::conditions::READY;
use nico_api::{MachineStatus, NixosConfigurationSpec};
use nico_git::Credentials;
use proptest::prelude::*;

use super::super::desired::Request;
use super::super::files::Files;
use super::super::progress::{Applied, Failure};
use super::*;

#[path = "plan/turn_tests.rs"]
mod turns;

const POLICY: RequeuePolicy = RequeuePolicy {
    interval: Duration::from_secs(120),
    backoff: Backoff::RECONCILE,
    jitter: 1.0,
};

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(second).unwrap()
}

/// Returns a configuration `web` that requests commit aaa… on the unclaimed Machine `m`.
fn observed() -> Observed {
    let spec = NixosConfigurationSpec {
        git_repo: Some("https://git.example/a.git".to_owned()),
        reference: "main".to_owned(),
        flake: "#web".to_owned(),
        on_remove_flake: Some("#minimal".to_owned()),
        machine_ref: nico_api::references::LocalReference {
            name: "m".to_owned(),
        },
        ..NixosConfigurationSpec::default()
    };
    let mut configuration = NixosConfiguration::new("web", spec);
    configuration.metadata.generation = Some(1);
    configuration.metadata.finalizers = Some(vec![CONFIGURATION_FINALIZER.to_owned()]);
    Observed {
        reset: None,
        is_deleted_indirectly: false,
        desired: Some(Ok(desired(&configuration, Purpose::Install, 'a'))),
        configuration,
        machine: Some(Machine::default()),
        holder: Holder::Unclaimed,
        previous_machine: None,
    }
}

fn desired(configuration: &NixosConfiguration, purpose: Purpose, commit: char) -> Desired {
    Desired::new(
        configuration,
        Request::read(configuration, purpose).unwrap(),
        Credentials::Anonymous,
        commit.to_string().repeat(40).parse().unwrap(),
        Files::default(),
    )
}

fn desired_of(observed: &Observed) -> &Desired {
    observed.desired.as_ref().unwrap().as_ref().unwrap()
}

/// Returns the same configuration during an attempt that started at second 100.
fn attempted(step: impl FnOnce(&mut Progress, &Desired)) -> Observed {
    let mut observed = observed();
    observed.holder = Holder::This;
    let mut progress = progress(&observed.configuration, Purpose::Install);
    progress.start(desired_of(&observed), at(100), 0, at(100));
    step(&mut progress, desired_of(&observed));
    observed.configuration.status = Some(progress.status().clone());
    observed
}

fn applied() -> Observed {
    attempted(|progress, desired| {
        progress.enter(Step::Activate, at(101));
        let system = "/nix/store/aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa-system";
        let applied = Applied {
            system: system.parse().unwrap(),
            generation: Some(1),
            reboot_required: None,
            runs_until_reboot: None,
            failed_units: Vec::new(),
            remark: None,
        };
        progress.succeed(desired, &applied, at(110));
    })
}

fn failure(category: Category) -> Failure {
    Failure {
        reason: ConfigurationReason::EvaluationFailed,
        message: "no".to_owned(),
        category,
        is_rolled_back: false,
    }
}

fn failed(step: Step, category: Category) -> Observed {
    attempted(|progress, _| {
        progress.enter(step, at(105));
        progress.fail(&failure(category), at(110));
    })
}

fn deleted(mut observed: Observed) -> Observed {
    observed.configuration.metadata.deletion_timestamp = Some(Time(at(200)));
    let desired = desired(&observed.configuration, Purpose::Remove, 'a');
    observed.desired = Some(Ok(desired));
    observed
}

/// Returns the short names of the planned actions.
fn actions(observed: &Observed, now: i64) -> Vec<&'static str> {
    names(&plan(observed, &POLICY, at(now)))
}

fn names(plan: &Plan) -> Vec<&'static str> {
    plan.actions
        .iter()
        .map(|action| match action {
            Action::FollowTrial(..) => "follow the trial",
            Action::StageReset(_) => "stage the reset",
            Action::AddFinalizer => "add finalizer",
            Action::RemoveFinalizer => "remove finalizer",
            Action::ReportAbandonedHost => "report abandoned host",
            Action::Report(_) => "report",
            Action::Claim(_) => "claim",
            Action::Apply(_) => "apply",
            Action::RemoveFiles { .. } => "remove files",
            Action::StopKubernetes { .. } => "stop kubernetes",
            Action::Leave { .. } => "leave",
            Action::Release {
                left_behind: None, ..
            } => "release",
            Action::Release { .. } => "release dirty",
            Action::ReleaseRunning(_) => "release running",
        })
        .collect()
}

/// Returns the reason and message of the `Ready` condition that the plan writes.
fn reported(observed: &Observed, now: i64) -> (String, String) {
    let plan = plan(observed, &POLICY, at(now));
    let Some(Action::Report(progress)) = plan.actions.last() else {
        panic!("{:?} reports nothing", names(&plan));
    };
    let ready = condition::find(&progress.status().conditions, READY).unwrap();
    (ready.reason.clone(), ready.message.clone())
}

#[test]
fn a_new_configuration_gets_its_finalizer_and_its_machine_before_the_host_is_touched() {
    let mut new = observed();
    new.configuration.metadata.finalizers = None;
    assert_eq!(actions(&new, 0), ["add finalizer", "claim", "apply"]);
}

#[test]
fn a_machine_claimed_by_another_configuration_is_not_changed() {
    let mut second = observed();
    second.holder = Holder::Other("first".to_owned());
    assert_eq!(actions(&second, 0), ["report"]);
    let (reason, message) = reported(&second, 0);
    assert_eq!(reason, "MachineInUse");
    assert!(message.contains("NixosConfiguration first"), "{message}");
}

#[test]
fn a_missing_machine_is_reported_by_name() {
    let mut lost = observed();
    lost.machine = None;
    let (reason, message) = reported(&lost, 0);
    assert_eq!(reason, "MachineNotFound");
    assert!(message.contains("Machine m"), "{message}");
}

#[test]
fn a_machine_in_maintenance_is_not_changed_and_stays_ready() {
    let in_maintenance = |mut observed: Observed| {
        observed.machine.as_mut().unwrap().spec.maintenance = true;
        observed
    };
    assert_eq!(
        reported(&in_maintenance(observed()), 0).0,
        "MachineInMaintenance"
    );
    assert_eq!(reported(&in_maintenance(applied()), 200).0, "Applied");
    assert_eq!(
        actions(&in_maintenance(deleted(applied())), 200),
        ["report"]
    );
}

#[test]
fn a_pause_stops_a_first_configuration_unless_its_activation_has_started() {
    let paused = |mut observed: Observed| {
        let configuration = &mut observed.configuration;
        (configuration.labels_mut()).insert(CLUSTER.to_owned(), "home".to_owned());
        (configuration.annotations_mut()).insert(PAUSED.to_owned(), "true".to_owned());
        observed
    };
    let interrupted = |step| paused(attempted(|progress, _| progress.enter(step, at(101))));
    for observed in [
        paused(observed()),
        interrupted(Step::Build),
        paused(failed(Step::Activate, Category::Transient)),
    ] {
        assert_eq!(reported(&observed, 10_000).0, "ClusterPaused");
    }
    assert_eq!(actions(&interrupted(Step::Activate), 200), ["apply"]);
}

#[test]
fn a_blocker_is_reported_and_nothing_is_applied() {
    let mut observed = observed();
    observed.desired = Some(Err(Blocker {
        step: Some(Step::Files),
        reason: ConfigurationReason::SecretNotFound,
        message: "Secret default/join does not exist".to_owned(),
        category: Category::Waiting,
        retry_in: None,
    }));
    assert_eq!(actions(&observed, 0), ["report"]);
    assert_eq!(reported(&observed, 0).0, "SecretNotFound");
}

#[test]
fn the_requeue_delay_of_a_blocker_grows_up_to_the_interval() {
    let mut observed = observed();
    observed.machine = None;
    let first = plan(&observed, &POLICY, at(0));
    assert_eq!(first.requeue, Some(POLICY.backoff.base));
    let Some(Action::Report(progress)) = first.actions.last() else {
        panic!("{:?}", names(&first));
    };
    observed.configuration.status = Some(progress.status().clone());
    let requeue = |now| plan(&observed, &POLICY, at(now)).requeue;
    assert_eq!(requeue(30), Some(Duration::from_secs(30)));
    assert_eq!(requeue(10_000), Some(POLICY.interval));
}

#[test]
fn a_git_server_that_is_down_does_not_make_a_running_host_unready() {
    let mut observed = applied();
    observed.desired = Some(Err(Blocker {
        step: Some(Step::Source),
        reason: ConfigurationReason::GitUnreachable,
        message: "no route".to_owned(),
        category: Category::Transient,
        retry_in: Some(Duration::from_secs(7)),
    }));
    assert_eq!(reported(&observed, 200).0, "Applied");
    let requeue = plan(&observed, &POLICY, at(200)).requeue;
    assert_eq!(requeue, Some(Duration::from_secs(7)));
}

#[test]
fn an_up_to_date_host_is_only_requeued() {
    let observed = applied();
    let plan = plan(&observed, &POLICY, at(200));
    assert_eq!(names(&plan), ["report"]);
    let Action::Report(progress) = &plan.actions[0] else {
        panic!("no report");
    };
    let status = observed.configuration.status.as_ref();
    assert_eq!(Some(progress.status()), status, "nothing is written");
    assert!(plan.requeue.unwrap() <= POLICY.interval);
}

#[test]
fn the_configuration_is_applied_again_after_a_new_commit_or_a_lost_claim() {
    let mut pushed = applied();
    pushed.desired = Some(Ok(desired(&pushed.configuration, Purpose::Install, 'b')));
    assert_eq!(actions(&pushed, 200), ["apply"]);
    let mut unclaimed = applied();
    unclaimed.holder = Holder::Unclaimed;
    assert_eq!(actions(&unclaimed, 200), ["claim", "apply"]);
}

#[test]
fn an_attempt_interrupted_by_a_killed_operator_is_resumed() {
    for step in [Step::Source, Step::Build, Step::Activate, Step::Confirm] {
        let left = attempted(|progress, _| progress.enter(step, at(105)));
        let plan = plan(&left, &POLICY, at(500));
        let Some(Action::Apply(attempt)) = plan.actions.last() else {
            panic!("{step:?}: {:?}", names(&plan));
        };
        assert_eq!(attempt.started_at, at(100), "{step:?}");
        assert_eq!(attempt.resumed_from, Some(step));
    }
}

#[test]
fn a_transient_failure_is_retried_after_the_backoff() {
    let failed = failed(Step::Copy, Category::Transient);
    let early = plan(&failed, &POLICY, at(112));
    assert_eq!(names(&early), [""; 0]);
    assert_eq!(early.requeue, Some(Duration::from_secs(3)));
    let due = plan(&failed, &POLICY, at(115));
    let Some(Action::Apply(attempt)) = due.actions.last() else {
        panic!("{:?}", names(&due));
    };
    assert_eq!((attempt.failures, attempt.started_at), (1, at(115)));
}

#[test]
fn transient_failures_are_retried_indefinitely_at_most_ten_minutes_apart() {
    let mut observed = failed(Step::Copy, Category::Transient);
    let mut now = 110;
    let mut waits = Vec::new();
    for _ in 0..30 {
        let early = plan(&observed, &POLICY, at(now));
        assert_eq!(names(&early), [""; 0]);
        let wait = early.requeue.unwrap().as_secs();
        waits.push(wait);
        now += i64::try_from(wait).unwrap();
        let due = plan(&observed, &POLICY, at(now));
        let Some(Action::Apply(next)) = due.actions.last() else {
            panic!("{:?}", names(&due));
        };
        let mut progress = next.progress.clone();
        progress.start(&next.desired, next.started_at, next.failures, at(now));
        progress.enter(Step::Copy, at(now));
        progress.fail(&failure(Category::Transient), at(now));
        observed.configuration.status = Some(progress.status().clone());
    }
    assert_eq!(waits[..8], [5, 10, 20, 40, 80, 160, 320, 600]);
    assert!(waits[8..].iter().all(|wait| *wait == 600), "{waits:?}");
}

type Change = fn(&mut NixosConfiguration);

#[test]
fn a_new_spec_commit_or_annotation_resets_the_backoff() {
    let spec: Change = |it| it.spec.flake = "#other".to_owned();
    let annotation: Change = |it| {
        let now = (RECONCILE_AT.to_owned(), "now".to_owned());
        it.metadata.annotations = Some([now].into());
    };
    let changes: [(Change, char); 3] = [(spec, 'a'), (annotation, 'a'), (|_| {}, 'b')];
    for category in [Category::Transient, Category::InvalidInput] {
        for (change, commit) in changes {
            let mut observed = failed(Step::Build, category);
            assert_eq!(actions(&observed, 111), [""; 0]);
            change(&mut observed.configuration);
            let desired = desired(&observed.configuration, Purpose::Install, commit);
            observed.desired = Some(Ok(desired));
            let plan = plan(&observed, &POLICY, at(111));
            let Some(Action::Apply(attempt)) = plan.actions.last() else {
                panic!("{:?}", names(&plan));
            };
            assert_eq!((attempt.failures, attempt.started_at), (0, at(111)));
        }
    }
}

#[test]
fn a_rollback_has_a_longer_backoff_than_a_failure() {
    let rolled_back = attempted(|progress, _| {
        progress.enter(Step::Confirm, at(105));
        let failure = Failure {
            reason: ConfigurationReason::RolledBack,
            message: "the activation was not confirmed".to_owned(),
            category: Category::Transient,
            is_rolled_back: true,
        };
        progress.fail(&failure, at(110));
    });
    let wait = plan(&rolled_back, &POLICY, at(110)).requeue.unwrap();
    assert!(wait > Duration::from_secs(60), "{wait:?}");
    assert_eq!(actions(&rolled_back, 110 + 81), ["apply"]);
}

#[test]
fn drift_is_reported_and_then_corrected() {
    let mut drifted = applied();
    let facts = serde_json::json!({"nixos": {"currentSystem": "/nix/store/other"}});
    drifted.machine.as_mut().unwrap().status = Some(MachineStatus {
        hardware_facts: facts.as_object().cloned(),
        last_hardware_scan_time: Some(Time(at(150))),
        ..MachineStatus::default()
    });
    assert_eq!(actions(&drifted, 151), ["report"]);
    let (reason, message) = reported(&drifted, 151);
    assert_eq!(reason, "Drifted");
    assert!(message.contains("/nix/store/other"), "{message}");
    let plan = plan(&drifted, &POLICY, at(151));
    let Some(Action::Report(progress)) = plan.actions.last() else {
        panic!("{:?}", names(&plan));
    };
    drifted.configuration.status = Some(progress.status().clone());
    assert_eq!(actions(&drifted, 156), ["apply"]);
    drifted.machine.as_mut().unwrap().spec.maintenance = true;
    assert_eq!(actions(&drifted, 156), ["report"]);
}

#[test]
fn invalid_input_is_not_retried_until_it_changes() {
    let mut failed = failed(Step::Evaluate, Category::InvalidInput);
    assert_eq!(actions(&failed, 1_000_000), [""; 0]);
    failed.desired = Some(Ok(desired(&failed.configuration, Purpose::Install, 'b')));
    assert_eq!(actions(&failed, 111), ["apply"]);
}

#[test]
fn a_machine_that_becomes_reachable_is_retried_immediately() {
    let mut failed = attempted(|progress, _| {
        progress.enter(Step::Copy, at(105));
        let failure = Failure {
            reason: ConfigurationReason::MachineNotReachable,
            message: "no route".to_owned(),
            category: Category::Transient,
            is_rolled_back: false,
        };
        progress.fail(&failure, at(110));
    });
    assert_eq!(actions(&failed, 111), [""; 0]);
    failed.machine.as_mut().unwrap().status = Some(MachineStatus {
        discoverable: Some(true),
        last_seen_time: Some(Time(at(111))),
        ..MachineStatus::default()
    });
    assert_eq!(actions(&failed, 111), ["apply"]);
}

#[test]
fn a_removal_applies_its_flake_releases_the_machine_and_removes_the_finalizer() {
    let expected = ["apply", "release", "remove finalizer"];
    assert_eq!(actions(&deleted(applied()), 200), expected);
}

#[test]
fn a_removal_that_was_applied_is_not_applied_again() {
    let mut removed = deleted(applied());
    let mut progress = progress(&removed.configuration, Purpose::Remove);
    progress.start(desired_of(&removed), at(210), 0, at(210));
    let applied = Applied {
        system: "/nix/store/aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa-minimal"
            .parse()
            .unwrap(),
        generation: None,
        reboot_required: None,
        runs_until_reboot: None,
        failed_units: Vec::new(),
        remark: None,
    };
    progress.succeed(desired_of(&removed), &applied, at(220));
    removed.configuration.status = Some(progress.status().clone());
    assert_eq!(actions(&removed, 230), ["release", "remove finalizer"]);
}

#[test]
fn a_host_that_was_never_touched_needs_no_removal() {
    let claimed = deleted(failed(Step::Evaluate, Category::InvalidInput));
    assert_eq!(actions(&claimed, 200), ["release", "remove finalizer"]);
    let touched = deleted(failed(Step::Activate, Category::Transient));
    assert_eq!(
        actions(&touched, 200),
        ["apply", "release", "remove finalizer"]
    );
}

#[test]
fn without_a_removal_flake_the_machine_is_only_released() {
    let mut plain = deleted(applied());
    plain.desired = None;
    assert_eq!(actions(&plain, 200), ["release", "remove finalizer"]);
}

#[test]
fn without_a_removal_flake_host_files_are_still_removed() {
    let mut delivered = attempted(|progress, _| {
        progress.deliver(vec!["token".to_owned()]);
        progress.enter(Step::Copy, at(105));
    });
    delivered = deleted(delivered);
    let with_flake = ["apply", "release", "remove finalizer"];
    assert_eq!(actions(&delivered, 200), with_flake);
    delivered.desired = None;
    let without = ["remove files", "release", "remove finalizer"];
    assert_eq!(actions(&delivered, 200), without);
}

#[test]
fn a_forced_removal_releases_the_machine_and_marks_it_for_cleanup() {
    let force = |mut observed: Observed| {
        let forced = (FORCE_REMOVE.to_owned(), "true".to_owned());
        observed.configuration.metadata.annotations = Some([forced].into());
        observed
    };
    let forced = force(deleted(applied()));
    assert_eq!(actions(&forced, 200), ["release dirty", "remove finalizer"]);
    let untouched = force(deleted(failed(Step::Build, Category::Transient)));
    assert_eq!(actions(&untouched, 200), ["release", "remove finalizer"]);
}

/// Adds the labels of a cluster member with the given role.
fn of_cluster(role: &str, mut observed: Observed) -> Observed {
    let labels = [(CLUSTER, "home"), (ROLE, role)];
    let labels = labels.map(|(name, value)| (name.to_owned(), value.to_owned()));
    observed.configuration.metadata.labels = Some(labels.into());
    observed
}

/// Adds the labels of a cluster member, and the cluster's approval of its removal.
fn leaving_as(role: &str, observed: Observed) -> Observed {
    let mut observed = of_cluster(role, observed);
    observed.configuration.metadata.uid = Some("uid".to_owned());
    let annotations = observed.configuration.annotations_mut();
    annotations.insert(REMOVAL_APPROVED.to_owned(), "uid".to_owned());
    observed
}

#[test]
fn a_clusters_host_is_not_changed_without_an_approval_for_this_very_object() {
    for role in ["control-plane", "worker"] {
        let mut restored = leaving_as(role, deleted(applied()));
        restored.configuration.metadata.uid = Some("another".to_owned());
        for observed in [of_cluster(role, deleted(applied())), restored] {
            let actions = plan(&observed, &POLICY, at(200)).actions;
            assert!(
                matches!(
                    actions[..],
                    [Action::ReleaseRunning(_), Action::RemoveFinalizer]
                ),
                "{actions:?}"
            );
        }
    }
}

#[test]
fn kubernetes_is_stopped_first_on_a_leaving_control_plane_node() {
    let mut leaving = leaving_as("control-plane", deleted(applied()));
    let machine = leaving.machine.clone().unwrap();
    assert!(removal::stops_kubernetes_first(
        &leaving.configuration,
        &machine
    ));
    leaving.desired = None;
    let first = plan(&leaving, &POLICY, at(200));
    assert_eq!(names(&first), ["stop kubernetes"]);
    assert_eq!(first.requeue, Some(Duration::ZERO));

    // Each attempt stops Kubernetes again, in case the host has rebooted.
    let status = leaving.configuration.status.as_mut().unwrap();
    status.kubernetes_stopped = Some(true);
    let leaving = deleted(leaving);
    assert!(!removal::stops_kubernetes_first(
        &leaving.configuration,
        &machine
    ));
    let expected = ["stop kubernetes", "apply", "leave", "remove finalizer"];
    assert_eq!(actions(&leaving, 200), expected);
}

#[test]
fn kubernetes_is_not_stopped_on_workers_or_untouched_hosts_or_during_maintenance() {
    let worker = leaving_as("worker", deleted(applied()));
    assert_eq!(
        actions(&worker, 200),
        ["apply", "leave", "remove finalizer"]
    );
    let mut maintained = leaving_as("control-plane", deleted(applied()));
    maintained.machine.as_mut().unwrap().spec.maintenance = true;
    assert_eq!(actions(&maintained, 200), ["report"]);
    let untouched = deleted(failed(Step::Build, Category::Transient));
    let untouched = leaving_as("control-plane", untouched);
    assert_eq!(actions(&untouched, 200), ["release", "remove finalizer"]);
}

#[test]
fn a_removal_completes_if_the_machine_is_deleted_or_claimed_by_another_configuration() {
    let mut gone = deleted(applied());
    gone.machine = None;
    assert_eq!(
        actions(&gone, 200),
        ["report abandoned host", "remove finalizer"]
    );
    let mut other = deleted(applied());
    other.holder = Holder::Other("second".to_owned());
    assert_eq!(actions(&other, 200), ["remove finalizer"]);
}

#[test]
fn a_blocked_removal_explains_how_to_force_it() {
    let mut stuck = deleted(applied());
    stuck.desired = Some(Err(Blocker {
        step: Some(Step::Source),
        reason: ConfigurationReason::RepositoryNotFound,
        message: "there is no repository".to_owned(),
        category: Category::Waiting,
        retry_in: None,
    }));
    let (_, message) = reported(&stuck, 200);
    assert!(message.contains("force-remove=true"), "{message}");
}

#[test]
fn a_moved_configuration_releases_its_previous_machine() {
    let mut moved = applied();
    moved.configuration.spec.machine_ref.name = "n".to_owned();
    moved.desired = Some(Ok(desired(&moved.configuration, Purpose::Install, 'a')));
    moved.holder = Holder::Unclaimed;
    moved.previous_machine = Some(Machine::default());
    assert_eq!(actions(&moved, 200), ["release dirty", "claim", "apply"]);
}

proptest! {
    /// In any state, only the holder of a Machine changes its host.
    #[test]
    fn no_apply_without_a_claim(
        is_deleted in any::<bool>(),
        holder in prop_oneof![
            Just(Holder::Unclaimed), Just(Holder::This), Just(Holder::Other("x".to_owned()))
        ],
        step in prop_oneof![Just(Step::Source), Just(Step::Build), Just(Step::Activate)],
        now in 0_i64..2_000,
    ) {
        let mut observed = failed(step, Category::Transient);
        observed.holder = holder.clone();
        if is_deleted {
            observed = deleted(observed);
        }
        let names = actions(&observed, now);
        if names.contains(&"apply") {
            prop_assert!(holder == Holder::This || names.contains(&"claim"));
            prop_assert!(!matches!(holder, Holder::Other(_)));
        }
    }
}
