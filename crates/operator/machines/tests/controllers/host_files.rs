//! Tests host files, which are copied directly to the host and must stay out of the Nix store.

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::api::DeleteParams;
use kube::{Api, CustomResourceExt};
use nico_api::nixos_configuration::Outcome;
use nico_api::nixos_configuration::conditions::{READY, STALLED};
use nico_api::{NixosConfiguration, condition};
use serde_json::{Value, json};

use crate::support::lab::Lab;
use crate::support::{eventually, message, wait_until_deleted};

const TOKEN: &str = "host-token-0123456789";

/// A fake `switch-to-configuration` that logs the content of `/var/lib/nio/files/deep/token`. If the
/// token is `bad`, the script makes a systemd unit fail. If the token is `slow`, the script waits while
/// `/var/hold` exists.
const SWITCH: &str = r#"#!/bin/sh
system=$(readlink -f "$0")
system=${system%/bin/switch-to-configuration}
token=$(cat /var/lib/nio/files/deep/token 2>&1)
echo "$1 $token" >>/var/log/switches
[ "$1" != boot ] || exit 0
ln -sfn "$system" /run/current-system
systemctl reset-failed
[ "$token" != bad ] || {
    echo 'the token is refused'
    systemd-run --quiet --unit=reader --service-type=oneshot false
    exit 4
}
while [ "$token" = slow ] && [ -e /var/hold ]; do sleep 0.05; done
"#;

fn file(path: &str, change: &Value) -> Value {
    let mut file = json!({
        "path": path, "valueType": "SecretRef",
        "secretRef": {"name": "join", "key": "token"},
    });
    for (field, value) in change.as_object().unwrap() {
        file[field] = value.clone();
    }
    file
}

/// Lists the files under a directory that contain the token.
fn holders(directory: &Path) -> String {
    let found = Command::new("grep")
        .args(["-rlF", TOKEN])
        .arg(directory)
        .output()
        .unwrap();
    String::from_utf8(found.stdout).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_host_file_is_written_before_activation_then_updated_and_finally_removed() {
    let Some(lab) = Lab::start().await else {
        return;
    };
    let cluster = &lab.cluster;
    cluster.repository.write("switch", SWITCH);
    cluster.repository.commit();
    cluster.secret("join", "token", TOKEN).await;
    let _operator = cluster.operator();
    let owned = json!({"owner": "nobody:nogroup", "mode": "0640"});
    let files = json!({"additionalFiles": [
        file("deep/token", &json!({})), file("owned", &owned),
    ]});
    cluster.configuration("web", "m", files).await;
    let status = cluster
        .wait_for_reason("web", "Applied")
        .await
        .status
        .unwrap();
    assert_eq!(status.host_files, ["deep/token", "owned"]);
    assert_eq!(
        lab.on_host("grep -v boot /var/log/switches"),
        format!("test {TOKEN}")
    );
    let described = "cd /var/lib/nio/files/ && stat -c '%n %a %U:%G' . deep deep/token owned";
    assert_eq!(
        lab.on_host(described),
        ". 711 root:root\ndeep 711 root:root\ndeep/token 400 root:root\nowned 640 nobody:nogroup"
    );
    assert_eq!(lab.on_host("grep -rlF host-token /nix"), "");
    assert_eq!(holders(cluster.base_path()), "");

    // New file content triggers an activation even though the system is unchanged.
    cluster.secret("join", "token", "another").await;
    let api = cluster.configurations();
    let changed = eventually(&api, "web", |it| {
        let now = it.status.as_ref().unwrap();
        now.additional_files_hash != status.additional_files_hash
    })
    .await;
    let both = format!("test {TOKEN}\ntest another");
    assert_eq!(lab.on_host("grep -v boot /var/log/switches"), both);
    assert_eq!(changed.status.unwrap().system_path, status.system_path);
    assert_eq!(lab.on_host("ls /var/lib/nio/sets | wc -l"), "1");

    // The flake reads `./token`, for which Git has a stand-in.
    let with = |more: Value| json!({"additionalFiles": [file("deep/token", &json!({})), file("owned", &owned), more]});
    cluster
        .configuration("web", "m", with(file("token", &json!({}))))
        .await;
    let refusal = message(
        &cluster.wait_for_reason("web", "EvaluationFailed").await,
        READY,
    );
    for words in [
        "hosts/flake.nix:28 reads token",
        "\"/var/lib/nio/files/token\"",
        "`unsafeInNixStore: true`",
    ] {
        assert!(refusal.contains(words), "{refusal}");
    }
    assert_eq!(lab.on_host("grep -v boot /var/log/switches"), both);

    // A new file in the flake changes neither the system nor the host's files, so nothing is activated.
    let in_flake = file("exposed", &json!({"unsafeInNixStore": true}));
    cluster.configuration("web", "m", with(in_flake)).await;
    cluster.wait_for_reason("web", "Applied").await;
    assert_eq!(lab.on_host("grep -v boot /var/log/switches"), both);

    // A file that is removed from the spec is removed from the host.
    let fewer = json!({"additionalFiles": [file("deep/token", &json!({}))]});
    cluster.configuration("web", "m", fewer).await;
    eventually(&api, "web", |it| {
        it.status.as_ref().unwrap().host_files == ["deep/token"]
    })
    .await;
    let listed = "cd /var/lib/nio/files/ && find . -type f";
    assert_eq!(lab.on_host(listed), "./deep/token");

    cluster.delete("web").await;
    wait_until_deleted(&api, "web").await;
    assert_eq!(lab.on_host("find /var/lib/nio -type f -o -type l"), "");
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_removal_flake_files_are_removed_once_the_host_is_reachable() {
    let Some(mut lab) = Lab::start().await else {
        return;
    };
    lab.cluster.secret("join", "token", TOKEN).await;
    let _operator = lab.cluster.operator();
    let spec = json!({
        "onRemoveFlake": null,
        "additionalFiles": [file("secret", &json!({}))],
    });
    lab.cluster.configuration("web", "m", spec).await;
    lab.cluster.wait_for_reason("web", "Applied").await;
    assert_eq!(lab.on_host("cat /var/lib/nio/files/secret"), TOKEN);
    tokio::task::block_in_place(|| lab.sandbox.host_mut("m").unwrap().power_off());
    lab.cluster.delete("web").await;
    let stuck = lab
        .cluster
        .wait_for_reason("web", "MachineNotReachable")
        .await;
    let text = message(&stuck, READY);
    assert!(text.contains("/var/lib/nio/files"), "{text}");
    tokio::task::block_in_place(|| lab.sandbox.host_mut("m").unwrap().power_on()).unwrap();
    wait_until_deleted(&lab.cluster.configurations(), "web").await;
    assert_eq!(lab.on_host("find /var/lib/nio -type f -o -type l"), "");
}

#[tokio::test(flavor = "multi_thread")]
async fn deleting_the_crd_leaves_the_system_and_its_files_on_the_host() {
    let Some(lab) = Lab::start().await else {
        return;
    };
    let cluster = &lab.cluster;
    cluster.secret("join", "token", TOKEN).await;
    let _operator = cluster.operator();
    let files = json!({"additionalFiles": [file("secret", &json!({}))]});
    cluster.configuration("web", "m", files).await;
    cluster.wait_for_reason("web", "Applied").await;
    let state = || lab.on_host("readlink /run/current-system; cat /var/lib/nio/files/secret");
    let before = state();
    let definitions = Api::<CustomResourceDefinition>::all(cluster.machines().into_client());
    let name = NixosConfiguration::crd_name();
    definitions
        .delete(name, &DeleteParams::default())
        .await
        .unwrap();
    wait_until_deleted(&definitions, name).await;
    assert_eq!(state(), before);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missing_file_owner_is_reported_and_retried() {
    let Some(lab) = Lab::start().await else {
        return;
    };
    let cluster = &lab.cluster;
    cluster.secret("join", "token", TOKEN).await;
    let _operator = cluster.operator();
    let files = json!({"additionalFiles": [file("secret", &json!({"owner": "nosuchuser"}))]});
    cluster.configuration("web", "m", files).await;
    let failed = eventually(&cluster.configurations(), "web", |it| {
        let attempt = it.status.as_ref().and_then(|it| it.last_attempt.as_ref());
        attempt.is_some_and(|attempt| attempt.finished_at.is_some())
    })
    .await;
    let text = message(&failed, READY);
    assert!(text.contains("nosuchuser"), "{text}");
    // The retry does not repeat the activation.
    lab.until("[ $(grep -c . /var/log/switches) -ge 2 ]");
    assert_eq!(lab.activations(), ["one"]);
    // Once the user exists, the next attempt succeeds.
    lab.on_host("echo nosuchuser:x:4711:4711::/:/bin/false >>/etc/passwd");
    cluster.wait_for_reason("web", "Applied").await;
    assert_eq!(
        lab.on_host("stat -Lc '%u %a' /var/lib/nio/files/secret"),
        "4711 400"
    );
    assert_eq!(lab.activations(), ["one"]);
}

/// Starts a host that runs a system with the token `first`.
async fn with_first_token(activation: &Value) -> Option<Lab> {
    let lab = Lab::start().await?;
    let cluster = &lab.cluster;
    cluster.repository.write("switch", SWITCH);
    cluster.repository.commit();
    cluster.secret("join", "token", "first").await;
    let operator = cluster.operator();
    let files = json!({
        "activation": activation, "additionalFiles": [file("deep/token", &json!({}))],
    });
    cluster.configuration("web", "m", files).await;
    cluster.wait_for_reason("web", "Applied").await;
    operator.shut_down().await;
    Some(lab)
}

const SHOWN: &str = "cat /var/lib/nio/files/deep/token; echo; ls /var/lib/nio/sets | wc -l";

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_activation_restores_the_previous_files() {
    let Some(lab) = with_first_token(&json!({})).await else {
        return;
    };
    let cluster = &lab.cluster;
    let _operator = cluster.operator();
    cluster.secret("join", "token", "bad").await;
    let failed = eventually(&cluster.configurations(), "web", |it| {
        condition::is_true(&it.status.as_ref().unwrap().conditions, STALLED)
    })
    .await;
    let attempt = failed.status.as_ref().unwrap().last_attempt.clone();
    assert_eq!(attempt.unwrap().outcome, Some(Outcome::RolledBack));
    let text = cluster.message_with_log(&failed, READY).await;
    assert!(text.contains("the token is refused"), "{text}");
    // The old system was reactivated with the old files, and the new files were removed.
    assert_eq!(lab.on_host("tail -n 1 /var/log/switches"), "test first");
    lab.until("[ ! -e /var/lib/nio/activation ]");
    assert_eq!(lab.on_host(SHOWN), "first\n1");

    cluster.secret("join", "token", "good").await;
    cluster.wait_for_reason("web", "Applied").await;
    assert_eq!(lab.on_host(SHOWN), "good\n1");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unconfirmed_activation_restores_the_previous_files_without_the_operator() {
    let Some(lab) = with_first_token(&json!({"confirmTimeout": "3s"})).await else {
        return;
    };
    let cluster = &lab.cluster;
    lab.on_host("touch /var/hold");
    let operator = cluster.operator();
    cluster.secret("join", "token", "slow").await;
    lab.until("grep -q 'test slow' /var/log/switches");
    operator.kill().await;
    lab.on_host("rm /var/hold");
    lab.until("[ \"$(cat /var/lib/nio/files/deep/token)\" = first ]");
    lab.until("[ \"$(tail -n 1 /var/log/switches)\" = 'test first' ]");
    lab.until("[ ! -e /run/nio ]");
    assert_eq!(lab.on_host(SHOWN), "first\n1");

    // The next operator process reports the rollback and retries.
    let _operator = cluster.operator();
    let is_reported = |it: &NixosConfiguration| {
        let attempt = it.status.as_ref().unwrap().last_attempt.as_ref();
        attempt.is_some_and(|it| it.rollbacks == Some(1))
    };
    eventually(&cluster.configurations(), "web", is_reported).await;
    lab.until("[ \"$(cat /var/lib/nio/files/deep/token)\" = slow ]");
    cluster.wait_for_reason("web", "Applied").await;
    assert_eq!(lab.on_host(SHOWN), "slow\n1");
}

/// A `chown` wrapper that pauses the step that sets the owners of the active host files. That step runs
/// after the activation has been confirmed.
const CHOWN: &str = r#"#!/bin/sh
case $2 in
/var/lib/nio/files/*)
    touch /var/reached
    while [ -e /var/hold ]; do sleep 0.05; done
    ;;
esac
exec /usr/bin/chown "$@"
"#;

#[tokio::test(flavor = "multi_thread")]
async fn a_file_change_is_activated_once_even_if_its_success_was_not_recorded() {
    let Some(mut lab) = with_first_token(&json!({})).await else {
        return;
    };
    tokio::task::block_in_place(|| {
        let host = lab.sandbox.host_mut("m").unwrap();
        host.power_off();
        let disk = host.disk();
        let config = disk.join("etc/ssh/sshd_config");
        let text = std::fs::read_to_string(&config).unwrap();
        let text = text.replace("SetEnv PATH=", "SetEnv PATH=/var/programs:");
        std::fs::write(&config, text).unwrap();
        std::fs::create_dir(disk.join("var/programs")).unwrap();
        let chown = disk.join("var/programs/chown");
        std::fs::write(&chown, CHOWN).unwrap();
        std::fs::set_permissions(&chown, Permissions::from_mode(0o755)).unwrap();
        host.power_on().unwrap();
    });
    let cluster = &lab.cluster;
    lab.on_host("touch /var/hold");
    let operator = cluster.operator();
    cluster.secret("join", "token", "second").await;
    lab.until("[ -e /var/reached ]");
    operator.kill().await;
    lab.on_host("rm /var/hold");
    let _operator = cluster.operator();
    eventually(&cluster.configurations(), "web", |it| {
        let attempt = it.status.as_ref().unwrap().last_attempt.as_ref();
        attempt.is_some_and(|it| it.outcome == Some(Outcome::Succeeded))
    })
    .await;
    let times = "grep -c 'test second' /var/log/switches";
    assert_eq!(lab.on_host(times), "1");
    assert_eq!(lab.on_host(SHOWN), "second\n1");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_input_that_reads_a_secret_beside_the_flake_is_named() {
    let Some(lab) = Lab::start().await else {
        return;
    };
    let (cluster, input) = (&lab.cluster, tempfile::tempdir().unwrap());
    let read = r#"root: if builtins.pathExists (root + "/other") then "with" else "without""#;
    std::fs::write(input.path().join("default.nix"), read).unwrap();
    let path = input.path().display();
    let flake = std::fs::read_to_string(cluster.repository.path().join("hosts/flake.nix")).unwrap();
    let inputs = format!(
        "inputs.lib = {{ url = \"path:{path}\"; flake = false; }}; outputs = {{ self, lib }}:"
    );
    let flake = flake.replace("outputs = { self }:", &inputs);
    let flake = flake.replace("builtins.readFile ./token", "import lib ./.");
    cluster.repository.write("hosts/flake.nix", &flake);
    cluster.repository.commit();
    cluster.secret("join", "token", TOKEN).await;
    let _operator = cluster.operator();
    let files = json!({"additionalFiles": [file("other", &json!({}))]});
    cluster.configuration("web", "m", files).await;
    let refused = cluster.wait_for_reason("web", "EvaluationFailed").await;
    let refusal = message(&refused, READY);
    assert!(
        refusal.contains("default.nix:1 of the input lib reads other"),
        "{refusal}"
    );
    assert!(lab.activations().is_empty());
}
