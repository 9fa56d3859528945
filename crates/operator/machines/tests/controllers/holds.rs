//! Tests how other controllers decide when a system is activated on a sandbox host: with `spec.hold`,
//! and with the commit that the Git sync assigns.

use nico_api::NixosConfiguration;
use nico_api::condition;
use nico_api::labels::SYNCED_COMMIT;
use nico_api::nixos_configuration::conditions::{COPIED, READY};
use serde_json::{Value, json};

use crate::support::eventually;
use crate::support::lab::Lab;

const TOKEN: &str = "k3s-token-0123456789";

/// Returns the spec fields of the configuration `web`: `hold`, and the additional file `token`.
fn web(hold: bool) -> Value {
    json!({"hold": hold, "additionalFiles": [{
        "path": "token", "valueType": "SecretRef", "unsafeInNixStore": true,
        "secretRef": {"name": "join", "key": "token"},
    }]})
}

/// Waits until the status reports that this commit is staged.
async fn staged(lab: &Lab, commit: &str) -> NixosConfiguration {
    let configurations = lab.cluster.configurations();
    eventually(&configurations, "web", |configuration| {
        let status = configuration.status.as_ref();
        status.is_some_and(|status| {
            let ready = condition::find(&status.conditions, READY);
            let staged = status.staged.as_ref();
            staged.is_some_and(|staged| staged.commit == commit)
                && ready.is_some_and(|ready| ready.reason == "Staged" && ready.status == "False")
                && status.observed_generation == configuration.metadata.generation
        })
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_staged_system_is_activated_when_the_hold_is_lifted() {
    let Some(lab) = Lab::start().await else {
        return;
    };
    let cluster = &lab.cluster;
    let operator = cluster.operator();
    cluster.secret("join", "token", TOKEN).await;
    cluster.configuration("web", "m", web(false)).await;
    let first = cluster
        .wait_for_reason("web", "Applied")
        .await
        .status
        .unwrap();
    let running = first.system_path.clone().unwrap();
    let one = [format!("one {TOKEN}")];
    assert_eq!(lab.activations(), one);

    // A change during the hold is copied to the host but not activated.
    cluster.configuration("web", "m", web(true)).await;
    cluster.repository.write("hosts/content", "two ");
    let second = cluster.repository.commit();
    let held = staged(&lab, &second).await.status.unwrap();
    let waiting = held.staged.clone().unwrap().system_path;
    assert_ne!(waiting, running);
    assert_eq!(
        lab.on_host(&format!("cat {waiting}/content")),
        format!("two {TOKEN}")
    );
    assert_eq!(lab.on_host("readlink -f /run/current-system"), running);
    assert_eq!(lab.activations(), one);
    assert!(condition::is_true(&held.conditions, COPIED));
    assert_eq!(held.applied_commit, first.applied_commit);
    assert_eq!(held.system_path, first.system_path);
    let machine = cluster.machines().get("m").await.unwrap();
    assert_eq!(machine.status.unwrap().applied_commit, first.applied_commit);

    // After an operator restart, a newer commit replaces the staged system.
    operator.kill().await;
    let _operator = cluster.operator();
    cluster.repository.write("hosts/content", "three ");
    let third = cluster.repository.commit();
    staged(&lab, &third).await;
    assert_eq!(lab.on_host("readlink -f /run/current-system"), running);
    assert_eq!(lab.activations(), one);

    // Lifting the hold activates only the most recently staged system.
    cluster.configuration("web", "m", web(false)).await;
    let released = cluster.wait_for_commit("web", &third).await.status.unwrap();
    assert_eq!(released.staged, None);
    assert_eq!(
        lab.on_host("readlink -f /run/current-system"),
        released.system_path.unwrap()
    );
    let both = [format!("one {TOKEN}"), format!("three {TOKEN}")];
    assert_eq!(lab.activations(), both);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_synced_configuration_runs_the_synced_commit_instead_of_its_branch() {
    let Some(lab) = Lab::start().await else {
        return;
    };
    let cluster = &lab.cluster;
    let _operator = cluster.operator();
    cluster.configuration("web", "m", json!({})).await;
    let first = cluster.repository.git(&["rev-parse", "HEAD"]);
    let before = cluster.wait_for_commit("web", &first).await.status.unwrap();

    // The sync takes the configuration over, and after a restore it has no commit for a while.
    cluster.annotate("web", SYNCED_COMMIT, &first).await;
    let [second, _rejected] = ["two", "three"].map(|content| {
        cluster.repository.write("hosts/content", content);
        cluster.repository.commit()
    });
    cluster.annotate("web", SYNCED_COMMIT, "pending").await;
    cluster.wait_for_reason("web", "ReferenceNotFound").await;
    cluster.annotate("web", SYNCED_COMMIT, &first).await;
    let after = cluster.wait_for_commit("web", &first).await.status.unwrap();
    assert_eq!(after.system_path, before.system_path);
    assert_eq!(lab.activations(), ["one"]);

    cluster.annotate("web", SYNCED_COMMIT, &second).await;
    cluster.wait_for_commit("web", &second).await;
    assert_eq!(lab.activations(), ["one", "two"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_first_configuration_is_not_activated_during_a_hold() {
    let Some(lab) = Lab::start().await else {
        return;
    };
    let cluster = &lab.cluster;
    let _operator = cluster.operator();
    cluster.secret("join", "token", TOKEN).await;
    cluster.configuration("web", "m", web(true)).await;
    let commit = cluster.repository.git(&["rev-parse", "HEAD"]);
    let held = staged(&lab, &commit).await.status.unwrap();
    assert_eq!(held.applied_commit, None);
    assert_eq!(lab.activations(), [""; 0]);

    cluster.configuration("web", "m", web(false)).await;
    cluster.wait_for_commit("web", &commit).await;
    assert_eq!(lab.activations(), [format!("one {TOKEN}")]);
}
