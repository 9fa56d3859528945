//! Kills the controller at each write of a sync, dry runs included. The write takes effect, but the controller never
//! sees the response.

use std::time::Duration;

use kube::api::DeleteParams;
use nico_api::labels;
use nico_apiserver::faults::{Fault, Nth, Rule, RuleHandle, Verb};
use serde_json::{Value, json};

use crate::lab::{Lab, machine, secret};

const USER: &str = "controller-that-is-killed";

/// Longer than the test runs.
const NEVER: Duration = Duration::from_secs(3600);

/// Returns the content of all objects, without what differs between two runs.
async fn state(lab: &Lab) -> Vec<Value> {
    let content = |it: Value| {
        json!([
            it["metadata"]["name"],
            it["metadata"]["labels"],
            it["metadata"]["annotations"],
            it["spec"],
            it["data"]
        ])
    };
    lab.objects().await.into_iter().map(content).collect()
}

#[tokio::test]
async fn a_sync_that_is_killed_at_any_write_is_completed_or_has_not_begun() {
    let mut lab = Lab::start().await;
    let [old, new, unused] = [("key", "old"), ("key", "new"), ("unused", "a")]
        .map(|(name, value)| secret(name, &format!("stringData: {{a: {value}}}\n")));
    let first = lab.push(&[
        ("cluster.yaml", &lab.cluster("")),
        ("machines.yaml", &machine("cp-01", "")),
        (
            "secrets.yaml",
            &lab.encrypted(&format!("{old}---\n{unused}")).await,
        ),
    ]);
    lab.sync("Synced").await;
    let before = state(&lab).await;
    let second = lab.push(&[
        ("cluster.yaml", &lab.cluster("  installMode: Always\n")),
        (
            "machines.yaml",
            &[machine("cp-01", "  sshPort: 2222\n"), machine("web", "")].join("---\n"),
        ),
        ("secrets.yaml", &lab.encrypted(&new).await),
    ]);
    let invalid = lab.push(&[("bad.yaml", "[")]);
    let approval = json!({"metadata": {"annotations": {labels::APPROVED_ERASURES: format!("{second} cp-01")}}});
    lab.git(&["reset", "--hard", &second]);
    lab.patch("GitSync/main", approval.clone()).await;
    lab.sync("Synced").await;
    let after = state(&lab).await;

    let mut outcomes = Vec::new();
    for write in 1.. {
        lab.git(&["reset", "--hard", &first]);
        lab.sync("Synced").await;
        lab.kill().await;
        lab.api("Machine/")
            .0
            .delete("web", &DeleteParams::default())
            .await
            .unwrap();
        assert_eq!(state(&lab).await, before);
        lab.git(&["reset", "--hard", &second]);
        lab.patch("GitSync/main", approval.clone()).await;

        let rule = |before, after, nth| {
            let rule = Rule::new(Fault::Latency { before, after })
                .verbs(Verb::WRITES)
                .user(USER)
                .nth(nth);
            let kinds = ["GitSync", "KubernetesCluster", "Machine", "Secret"];
            lab.plane
                .embedded()
                .unwrap()
                .faults()
                .add(kinds.into_iter().fold(rule, Rule::resource))
        };
        let rules = [
            rule(Duration::ZERO, NEVER, Nth::Only(write)),
            rule(NEVER, Duration::ZERO, Nth::From(write + 1)),
        ];
        lab.restart_as(USER).await;
        tokio::time::timeout(crate::lab::TIMEOUT, rules[0].hit(1))
            .await
            .unwrap()
            .unwrap();
        lab.kill().await;
        rules.iter().for_each(RuleHandle::remove);
        let was_last = lab.git_sync().await.summary().commit.as_ref() == Some(&second);

        // The hardest case: the next controller cannot simply apply the latest commit.
        lab.git(&["reset", "--hard", &invalid]);
        lab.restart_as("controller").await;
        lab.sync("InvalidManifests").await;
        let reached = state(&lab).await;
        assert!(
            reached == before || reached == after,
            "write {write}: {reached:#?}"
        );
        outcomes.push(reached == after);

        lab.git(&["reset", "--hard", &second]);
        let status = lab.sync("Synced").await;
        assert_eq!(
            (state(&lab).await, status.last_applied_commit.as_ref()),
            (after.clone(), Some(&second)),
            "write {write}"
        );
        assert_eq!(
            lab.get("GitSync/main").await["metadata"]["annotations"][labels::APPROVED_ERASURES],
            json!(null)
        );
        if was_last {
            break;
        }
    }
    // Four dry runs; then the accepted commit, four objects, the approval, the unused Secret and the status.
    assert_eq!(outcomes, [[false; 4].as_slice(), &[true; 8]].concat());
}
