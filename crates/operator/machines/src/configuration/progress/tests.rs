use nico_api::NixosConfiguration;
use nico_git::Credentials;

use super::super::desired::Request;
use super::super::files::Files;
use super::*;

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(second).unwrap()
}

fn desired() -> Desired {
    let mut configuration = NixosConfiguration::default();
    configuration.spec.git_repo = Some("https://git.example/a.git".to_owned());
    configuration.spec.flake = "#web".to_owned();
    Desired::new(
        &configuration,
        Request::read(&configuration, Purpose::Install).unwrap(),
        Credentials::Anonymous,
        "a".repeat(40).parse().unwrap(),
        Files::default(),
    )
}

fn started() -> Progress {
    let mut progress = Progress::of(None, Some(3), "m", Purpose::Install);
    progress.start(&desired(), at(100), 0, at(100));
    progress
}

fn applied() -> Applied {
    Applied {
        system: "/nix/store/aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa-system"
            .parse()
            .unwrap(),
        generation: Some(7),
        reboot_required: Some(false),
        runs_until_reboot: None,
        failed_units: Vec::new(),
        remark: None,
    }
}

/// Returns the type, status and reason of each step's condition and of `Ready`.
fn shown(progress: &Progress) -> Vec<String> {
    STEPS
        .into_iter()
        .chain([READY])
        .filter_map(|kind| condition::find(&progress.status.conditions, kind))
        .map(|it| format!("{}={} {}", it.type_, it.status, it.reason))
        .collect()
}

#[test]
fn conditions_show_completed_current_and_pending_steps() {
    let mut progress = started();
    progress.enter(Step::Build, at(101));
    assert_eq!(
        shown(&progress),
        [
            "SourceReady=True Resolved",
            "Evaluated=True Evaluated",
            "Built=Unknown InProgress",
            "Copied=Unknown Pending",
            "Activated=Unknown Pending",
            "Ready=False InProgress",
        ]
    );
    assert!(!touched_the_host(progress.status()));
}

#[test]
fn the_host_counts_as_touched_once_activation_starts() {
    let mut progress = started();
    progress.enter(Step::Activate, at(101));
    assert!(touched_the_host(progress.status()));
    // A later attempt that stops earlier does not reset this.
    progress.start(&desired(), at(200), 0, at(200));
    assert!(touched_the_host(progress.status()));
}

#[test]
fn a_failure_shows_in_its_step_and_in_ready_and_is_counted() {
    let mut progress = started();
    progress.enter(Step::Evaluate, at(101));
    let failure = Failure {
        reason: ConfigurationReason::EvaluationFailed,
        message: "undefined variable".to_owned(),
        category: Category::InvalidInput,
        is_rolled_back: false,
    };
    progress.fail(&failure, at(102));
    assert_eq!(shown(&progress)[1], "Evaluated=False EvaluationFailed");
    assert_eq!(shown(&progress)[5], "Ready=False EvaluationFailed");
    assert!(condition::is_true(&progress.status.conditions, STALLED));
    let attempt = progress.status.last_attempt.unwrap();
    assert_eq!(attempt.outcome, Some(Outcome::Failed));
    assert_eq!(attempt.failures, Some(1));
    assert_eq!(attempt.message.as_deref(), Some("undefined variable"));
}

#[test]
fn a_rollback_is_reported_in_the_activated_condition_from_any_step() {
    let mut progress = started();
    for (step, rollbacks) in [(Step::Confirm, 1), (Step::Copy, 2)] {
        progress.start(&desired(), at(100), 0, at(100));
        progress.enter(step, at(101));
        let failure = Failure {
            reason: ConfigurationReason::RolledBack,
            message: "the activation was not confirmed".to_owned(),
            category: Category::Transient,
            is_rolled_back: true,
        };
        progress.fail(&failure, at(102));
        assert_eq!(shown(&progress)[4], "Activated=False RolledBack");
        assert_eq!(shown(&progress)[5], "Ready=False RolledBack");
        let attempt = progress.status.last_attempt.as_ref().unwrap();
        assert_eq!(attempt.outcome, Some(Outcome::RolledBack));
        assert_eq!(progress.rollbacks(), rollbacks);
    }
}

#[test]
fn a_success_updates_all_status_fields() {
    let mut progress = started();
    progress.succeed(&desired(), &applied(), at(110));
    assert!(shown(&progress).iter().all(|line| line.contains("=True")));
    let status = progress.status();
    assert_eq!(status.observed_generation, Some(3));
    assert_eq!(status.generation, Some(7));
    assert_eq!(status.applied_commit, Some("a".repeat(40)));
    assert_eq!(
        status.configuration_hash,
        Some(desired().configuration_hash)
    );
}

#[test]
fn activation_warnings_stay_in_the_messages_until_a_reboot() {
    let mut progress = started();
    let applied = Applied {
        reboot_required: Some(true),
        runs_until_reboot: "/nix/store/bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb-old"
            .parse()
            .ok(),
        failed_units: vec!["data.mount".to_owned()],
        remark: Some("data.mount still fails".to_owned()),
        ..applied()
    };
    progress.succeed(&desired(), &applied, at(110));
    let message = |progress: &Progress, kind| {
        let found = condition::find(&progress.status.conditions, kind);
        found.unwrap().message.clone()
    };
    for _ in 0..2 {
        let ready = message(&progress, READY);
        assert!(
            ready.contains("after a reboot; until then /nix/store/b"),
            "{ready}"
        );
        assert!(ready.ends_with("data.mount still fails"), "{ready}");
        assert_eq!(message(&progress, ACTIVATED), "data.mount still fails");
        progress.ready(at(120));
    }
    progress.rebooted();
    progress.ready(at(130));
    assert!(message(&progress, READY).ends_with("applied and confirmed"));
    assert_eq!(message(&progress, ACTIVATED), "");
    assert!(progress.status().failed_units.is_empty());
}

#[test]
fn the_host_counts_as_touched_once_the_installation_starts() {
    let mut progress = started();
    progress.enter(Step::Install, at(101));
    assert!(!touched_the_host(progress.status()));
    progress.install_started(at(102), "memory 2000 MB, disks vda");
    assert!(touched_the_host(progress.status()));
    assert_eq!(progress.status().full_disk_install_completed, Some(false));
    progress.start(&desired(), at(200), 0, at(200));
    let started_at = progress.status().full_install_started_time.as_ref();
    assert_eq!(started_at.map(|time| time.0), Some(at(102)));
}

#[test]
fn the_status_of_another_machine_is_discarded() {
    let mut progress = started();
    progress.succeed(&desired(), &applied(), at(110));
    let same = Progress::of(Some(progress.status()), Some(4), "m", Purpose::Install);
    assert!(touched_the_host(same.status()));
    let other = Progress::of(Some(progress.status()), Some(4), "n", Purpose::Install);
    assert!(!touched_the_host(other.status()));
    assert_eq!(other.status().target_machine.as_deref(), Some("n"));
}
