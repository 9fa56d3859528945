//! Tests attempts to apply a NixosConfiguration to a sandbox host. Such a host is a set of Linux
//! namespaces with its own address, `sshd` and `/nix`. The tests use the real `git`, `nix` and SSH.

use nico_api::condition;
use nico_api::nixos_configuration::Step;
use nico_api::nixos_configuration::conditions::{EVALUATED, STALLED};
use serde_json::json;

use crate::support::lab::Lab;
use crate::support::{eventually, message, wait_until_deleted};

const TOKEN: &str = "k3s-token-0123456789";

/// Returns spec fields that add the file `token`, whose content comes from the Secret `join`.
fn token() -> serde_json::Value {
    json!({"additionalFiles": [{
        "path": "token", "valueType": "SecretRef", "unsafeInNixStore": true,
        "secretRef": {"name": "join", "key": "token"},
    }]})
}

#[tokio::test(flavor = "multi_thread")]
async fn a_configuration_is_applied_updated_and_removed() {
    let Some(lab) = Lab::start().await else {
        return;
    };
    let cluster = &lab.cluster;
    let operator = cluster.operator();
    cluster.secret("join", "token", TOKEN).await;
    cluster.configuration("web", "m", token()).await;
    let ready = cluster.wait_for_reason("web", "Applied").await;
    let status = ready.status.unwrap();
    assert_eq!(
        lab.on_host("readlink -f /run/current-system"),
        status.system_path.unwrap()
    );
    assert_eq!(status.generation, Some(1));
    assert_eq!(lab.activations(), [format!("one {TOKEN}")]);
    let machine = cluster.machines().get("m").await.unwrap();
    let on_machine = machine.status.unwrap();
    assert_eq!(on_machine.applied_configuration.as_deref(), Some("web"));
    assert_eq!(on_machine.applied_commit, status.applied_commit);

    // A restarted operator does not reactivate an up-to-date host.
    operator.shut_down().await;
    let _operator = cluster.operator();
    cluster.repository.write("hosts/content", "two ");
    let second = cluster.repository.commit();
    cluster.wait_for_commit("web", &second).await;
    let both = [format!("one {TOKEN}"), format!("two {TOKEN}")];
    assert_eq!(lab.activations(), both);

    cluster.secret("join", "token", "another").await;
    eventually(&cluster.configurations(), "web", |it| {
        let hash = |it: &nico_api::NixosConfiguration| {
            it.status.as_ref().unwrap().additional_files_hash.clone()
        };
        hash(it) != status.additional_files_hash
    })
    .await;
    assert_eq!(lab.activations().last().unwrap(), "two another");
    assert_eq!(cluster.attempts(), 0, "an attempt left its directory");

    cluster.delete("web").await;
    wait_until_deleted(&cluster.configurations(), "web").await;
    assert_eq!(lab.activations().last().unwrap(), "minimal");
    let machine = cluster.machines().get("m").await.unwrap();
    let on_machine = machine.status.unwrap();
    assert_eq!(on_machine.has_configuration, Some(false));
    assert_eq!(on_machine.applied_configuration, None);
    assert_eq!(on_machine.applied_commit, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_attempt_killed_in_any_step_is_completed_by_the_next_process() {
    let Some(lab) = Lab::start().await else {
        return;
    };
    let cluster = &lab.cluster;
    cluster.configuration("web", "m", json!({})).await;
    let steps = [
        Step::Source,
        Step::Files,
        Step::Evaluate,
        Step::Build,
        Step::Copy,
        Step::Activate,
        Step::Confirm,
        Step::Record,
    ];
    for (number, step) in steps.into_iter().enumerate() {
        cluster
            .repository
            .write("hosts/content", &format!("{number} "));
        let commit = cluster.repository.commit();
        let operator = cluster.operator();
        eventually(&cluster.configurations(), "web", |it| {
            let attempt = it
                .status
                .as_ref()
                .and_then(|status| status.last_attempt.clone());
            attempt.is_some_and(|attempt| {
                attempt.commit.as_deref() == Some(&commit) && attempt.step >= Some(step)
            })
        })
        .await;
        operator.kill().await;
        let operator = cluster.operator();
        cluster.wait_for_commit("web", &commit).await;
        operator.kill().await;
        let expected = number.to_string();
        let activations = lab.activations();
        let times = activations.iter().filter(|line| **line == expected).count();
        assert_eq!(times, 1, "killed in {step:?}: {activations:?}");
    }
    let _operator = cluster.operator();
    cluster.delete("web").await;
    wait_until_deleted(&cluster.configurations(), "web").await;
    assert_eq!(cluster.attempts(), 0, "an attempt left its directory");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_activation_that_outlives_its_operator_is_waited_for_and_not_started_again() {
    let Some(lab) = Lab::start().await else {
        return;
    };
    let cluster = &lab.cluster;
    lab.on_host("touch /var/hold");
    let operator = cluster.operator();
    cluster.configuration("web", "m", json!({})).await;
    lab.until("[ -s /var/log/switches ]");
    operator.kill().await;
    let operator = cluster.operator();
    // The second process waits for the activation that the first one started.
    lab.until("grep -qa 'confir[m]' /proc/[0-9]*/cmdline 2>/dev/null");
    lab.on_host("rm /var/hold");
    cluster.wait_for_reason("web", "Applied").await;
    assert_eq!(lab.activations(), ["one"]);
    operator.shut_down().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_evaluation_error_is_reported_and_retried_after_a_fix() {
    let Some(lab) = Lab::start().await else {
        return;
    };
    let cluster = &lab.cluster;
    let _operator = cluster.operator();
    cluster.secret("join", "token", TOKEN).await;
    let good = std::fs::read_to_string(
        cluster
            .repository
            .url()
            .trim_start_matches("file://")
            .to_owned()
            + "/hosts/flake.nix",
    )
    .unwrap();
    cluster.repository.write(
        "hosts/flake.nix",
        "{ outputs = _: throw \"the token is ${builtins.readFile ./token}\"; }",
    );
    cluster.repository.commit();
    cluster.configuration("web", "m", token()).await;
    let failed = cluster.wait_for_reason("web", "EvaluationFailed").await;
    let text = message(&failed, EVALUATED);
    assert!(text.contains("the token is [redacted]"), "{text}");
    let status = failed.status.unwrap();
    assert!(condition::is_true(&status.conditions, STALLED));
    assert!(!serde_json::to_string(&status).unwrap().contains(TOKEN));

    cluster.repository.write("hosts/flake.nix", &good);
    let corrected = cluster.repository.commit();
    cluster.wait_for_commit("web", &corrected).await;
    assert_eq!(lab.activations().len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn removal_from_a_powered_off_host_waits_until_it_is_forced() {
    let Some(mut lab) = Lab::start().await else {
        return;
    };
    let _operator = lab.cluster.operator();
    lab.cluster.configuration("web", "m", json!({})).await;
    lab.cluster.wait_for_reason("web", "Applied").await;
    tokio::task::block_in_place(|| lab.sandbox.host_mut("m").unwrap().power_off());
    lab.cluster.delete("web").await;
    let stuck = lab
        .cluster
        .wait_for_reason("web", "MachineNotReachable")
        .await;
    let text = message(&stuck, "Ready");
    assert!(
        text.contains("nio.homystack.com/force-remove=true"),
        "{text}"
    );

    let annotation = "nio.homystack.com/force-remove";
    lab.cluster.annotate("web", annotation, "true").await;
    wait_until_deleted(&lab.cluster.configurations(), "web").await;
    let machine = lab.cluster.machines().get("m").await.unwrap();
    let conditions = &machine.status.as_ref().unwrap().conditions;
    assert!(
        condition::is_true(conditions, "NeedsCleanup"),
        "{conditions:?}"
    );
    assert!(!machine.has_configuration());

    // Applying another configuration clears `NeedsCleanup`.
    tokio::task::block_in_place(|| lab.sandbox.host_mut("m").unwrap().power_on()).unwrap();
    lab.cluster.configuration("next", "m", json!({})).await;
    lab.cluster.wait_for_reason("next", "Applied").await;
    let machine = lab.cluster.machines().get("m").await.unwrap();
    let conditions = &machine.status.as_ref().unwrap().conditions;
    assert_eq!(condition::find(conditions, "NeedsCleanup"), None);
}
