//! Tests the restart of the services that read the join token from a host file.

use kube::api::{Patch, PatchParams};
use nico_api::labels::{CHANGING_SINCE, CLUSTER, NONDISRUPTIVE_GENERATION};
use nico_api::nixos_configuration::conditions::READY;
use serde_json::{Value, json};

use crate::support::lab::Lab;
use crate::support::{eventually, message};

/// A fake `switch-to-configuration` that restarts nothing, and fails while `/var/fail` exists.
const SWITCH: &str = r#"#!/bin/sh
system=$(readlink -f "$0")
[ ! -e /var/fail ] || exit 1
[ "$1" = boot ] || ln -sfn "${system%/bin/switch-to-configuration}" /run/current-system
"#;

/// Starts a service that logs the token at each start.
const START_READER: &str = "mkdir -p /etc/systemd/system
cat >/etc/systemd/system/reader.service <<'END'
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/sh -c 'grep . /var/lib/nio/files/join-token >>/var/log/tokens'
END
systemctl daemon-reload && systemctl start reader";

const TOKENS: &str = "xargs </var/log/tokens";

#[tokio::test(flavor = "multi_thread")]
async fn a_restart_survives_a_failed_activation_and_waits_for_the_turn_of_a_node() {
    let Some(lab) = Lab::start().await else {
        return;
    };
    let cluster = &lab.cluster;
    cluster.repository.write("switch", SWITCH);
    cluster.repository.commit();
    cluster.secret("join", "token", "first").await;
    let _operator = cluster.operator();
    let file = json!({
        "path": "join-token", "valueType": "SecretRef", "deliver": "Host",
        "secretRef": {"name": "join", "key": "token"},
    });
    let spec = json!({"activation": {"rollback": false}, "additionalFiles": [file]});
    cluster.configuration("web", "m", spec).await;
    cluster.wait_for_reason("web", "Applied").await;
    lab.on_host(START_READER);

    // The failed activation has replaced the file, so the next one finds no difference in it.
    lab.on_host("touch /var/fail");
    cluster.secret("join", "token", "second").await;
    cluster.wait_for_reason("web", "ActivationFailed").await;
    assert_eq!(lab.on_host("cat /var/lib/nio/files/join-token"), "second");
    assert_eq!(lab.on_host(TOKENS), "first");
    lab.on_host("rm /var/fail");
    let applied = cluster.wait_for_reason("web", "Applied").await;
    assert_eq!(lab.on_host(TOKENS), "first second");
    lab.until("[ ! -e /run/nio ]");

    // From here on, the test plays the cluster controller.
    let api = cluster.configurations();
    let patch = async |patch: Value| {
        let (parameters, patch) = (PatchParams::default(), Patch::Merge(patch));
        api.patch("web", &parameters, &patch).await.unwrap();
    };
    lab.on_host("printf edited >/var/lib/nio/files/join-token");
    let generation = (applied.metadata.generation.unwrap() + 1).to_string();
    let topology = json!({"path": "cluster.nix", "valueType": "Inline", "inline": "{}"});
    patch(json!({
        "metadata": {"labels": {CLUSTER: "home"}, "annotations": {NONDISRUPTIVE_GENERATION: generation}},
        "spec": {"additionalFiles": [file, topology]},
    }))
    .await;
    let refused = cluster.wait_for_reason("web", "Drifted").await;
    assert!(message(&refused, READY).contains("join token"));
    assert_eq!(lab.on_host("cat /var/lib/nio/files/join-token"), "edited");
    assert_eq!(lab.on_host(TOKENS), "first second");

    patch(json!({"spec": {"hold": true}})).await;
    eventually(&api, "web", |it| {
        it.status.as_ref().unwrap().staged.is_some()
    })
    .await;
    patch(json!({
        "metadata": {"annotations": {CHANGING_SINCE: "2026-01-01T00:00:00Z"}},
        "spec": {"hold": false},
    }))
    .await;
    cluster.wait_for_reason("web", "Applied").await;
    assert_eq!(lab.on_host(TOKENS), "first second second");
}
