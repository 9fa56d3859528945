//! Regression tests for the defects of this crate's predecessor, homystack/NIO. Each numbered
//! comment describes a defect of the predecessor, and the tests after it show that NICO does not
//! have it.

use std::io::Write;
use std::net::SocketAddr;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use k8s_openapi::api::core::v1::Secret;
use kube::api::{Api, Patch, PatchParams};
use nico_api::condition;
use nico_api::nixos_configuration::Step;
use nico_api::nixos_configuration::conditions::{READY, SOURCE_READY, STALLED};
use nico_git_server::GitServer;
use nico_ssh::test_server::{Behaviour, Reply, TestServer, key, pem};
use prometheus_client::encoding::text::encode;
use serde_json::{Value, json};

use crate::support::lab::Lab;
use crate::support::{self, Cluster, eventually, git_is_missing, message, wait_until_deleted};

/// Returns a loopback address on which nothing listens.
fn unused_address() -> SocketAddr {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    listener.local_addr().unwrap()
}

// 1. NIO records an installation in `hasFullInstall` but checks `fullDiskInstallCompleted`, so
//    every reconcile of a `fullInstall` configuration reinstalls the host.

#[tokio::test(flavor = "multi_thread")]
async fn defect_01_a_completed_full_install_is_never_repeated() {
    if let Err(missing) = nico_sandbox::tools::check(&[]) {
        nico_requirements::skip(&missing.to_string());
        return;
    }
    let cluster = Cluster::start().await;
    let started = cluster.base_path().join("started");
    let installer = cluster.base_path().join("nixos-anywhere");
    std::fs::write(
        &installer,
        format!("#!/bin/sh\ntouch {}\n", started.display()),
    )
    .unwrap();
    let executable = std::os::unix::fs::PermissionsExt::from_mode(0o755);
    std::fs::set_permissions(&installer, executable).unwrap();
    // Nothing listens at this address, so an attempt stops at the first step that connects.
    cluster.machine("m", "127.0.0.1").await;
    cluster
        .secret("machine-key", "ssh-privatekey", &pem(&key(1)))
        .await;
    let install = json!({"fullInstall": true, "additionalFiles": [
        {"path": "token", "valueType": "Inline", "inline": "x"},
    ]});
    cluster.configuration("web", "m", install).await;
    let completed = json!({"status": {"fullDiskInstallCompleted": true}});
    let parameters = PatchParams::default();
    cluster
        .configurations()
        .patch_status("web", &parameters, &Patch::Merge(completed))
        .await
        .unwrap();
    let _operator = cluster.operator_with(|settings| settings.configurations.installer = installer);
    let attempted = cluster.wait_for_reason("web", "MachineNotReachable").await;
    let status = attempted.status.unwrap();
    let step = status.last_attempt.unwrap().step;
    assert_eq!(step, Some(Step::Copy), "an ordinary apply");
    assert_eq!(status.full_disk_install_completed, Some(true));
    assert!(!started.exists(), "the disk was erased again");
}

// 2. NIO resolves `ref`, but then clones and applies the default branch instead.

#[tokio::test(flavor = "multi_thread")]
async fn defect_02_the_commit_that_was_looked_up_is_the_one_that_runs() {
    let Some(lab) = Lab::start().await else {
        return;
    };
    let repository = &lab.cluster.repository;
    repository.git(&["checkout", "--quiet", "-b", "release"]);
    repository.write("hosts/content", "released ");
    let released = repository.commit();
    repository.git(&["checkout", "--quiet", "main"]);
    repository.write("hosts/content", "unreleased ");
    repository.commit();
    let _operator = lab.cluster.operator();
    let release = json!({"ref": "release"});
    lab.cluster.configuration("web", "m", release).await;
    lab.cluster.wait_for_commit("web", &released).await;
    assert_eq!(lab.activations(), ["released"]);
}

// 3. A `SecretRef` without a key uses whichever key of the Secret comes first.

#[tokio::test]
async fn defect_03_an_ambiguous_secret_key_is_an_error() {
    let Some((cluster, _operator)) = Cluster::with_unreachable_machine().await else {
        return;
    };
    cluster
        .apply(json!({
            "apiVersion": "v1", "kind": "Secret", "metadata": {"name": "join"},
            "stringData": {"agent": "1", "server": "2"},
        }))
        .await;
    let file = json!({"path": "token", "valueType": "SecretRef", "secretRef": {"name": "join"}});
    let files = json!({"additionalFiles": [file]});
    cluster.configuration("web", "m", files).await;
    let refused = cluster.wait_for_reason("web", "InvalidSpec").await;
    let text = message(&refused, READY);
    assert!(text.contains(r#""agent", "server""#), "{text}");
    assert_eq!(refused.status.unwrap().last_attempt, None);
}

// 4. A missing Secret for an additional file is logged and the apply goes on without the file.

#[tokio::test]
async fn defect_04_a_missing_secret_for_an_additional_file_blocks_the_apply() {
    let Some((cluster, _operator)) = Cluster::with_unreachable_machine().await else {
        return;
    };
    for deliver in ["Flake", "Host"] {
        let file = json!({
            "path": "token", "valueType": "SecretRef", "deliver": deliver,
            "secretRef": {"name": "join", "key": "token"},
        });
        let files = json!({"additionalFiles": [file]});
        cluster
            .configuration(&deliver.to_lowercase(), "m", files)
            .await;
        let refused = cluster
            .wait_for_reason(&deliver.to_lowercase(), "SecretNotFound")
            .await;
        let text = message(&refused, READY);
        assert!(text.contains("Secret default/join"), "{text}");
        assert!(text.contains(r#"file "token""#), "{text}");
        assert_eq!(refused.status.unwrap().last_attempt, None);
    }
}

// 5. There is no finalizer logic for machines: a failing removal blocks forever without a message.

#[tokio::test]
async fn defect_05_a_failed_removal_is_reported_and_can_be_forced() {
    if git_is_missing() {
        return;
    }
    let cluster = Cluster::start().await;
    cluster.machine("m", "127.0.0.1").await;
    cluster
        .configuration("web", "m", json!({"gitRepo": "file:///no/such/repository"}))
        .await;
    // Simulate the state after an operator has applied the configuration.
    let applied = json!({"status": {"appliedCommit": "a".repeat(40), "targetMachine": "m"}});
    let held = json!({"status": {"hasConfiguration": true, "appliedConfiguration": "web"}});
    let parameters = PatchParams::default();
    let configurations = cluster.configurations();
    let machines = cluster.machines();
    let finalizer = json!({"metadata": {"finalizers": ["nio.homystack.com/remove"]}});
    configurations
        .patch("web", &parameters, &Patch::Merge(finalizer))
        .await
        .unwrap();
    configurations
        .patch_status("web", &parameters, &Patch::Merge(applied))
        .await
        .unwrap();
    machines
        .patch_status("m", &parameters, &Patch::Merge(held))
        .await
        .unwrap();

    let _operator = cluster.operator();
    cluster.delete("web").await;
    let stuck = cluster.wait_for_reason("web", "RepositoryNotFound").await;
    let text = message(&stuck, READY);
    assert!(text.contains("/no/such/repository"), "{text}");
    assert!(
        text.contains("nio.homystack.com/force-remove=true"),
        "{text}"
    );
    let conditions = &stuck.status.as_ref().unwrap().conditions;
    assert!(
        !condition::is_true(conditions, STALLED),
        "the removal must keep retrying"
    );

    let annotation = "nio.homystack.com/force-remove";
    cluster.annotate("web", annotation, "true").await;
    wait_until_deleted(&configurations, "web").await;
    let machine = machines.get("m").await.unwrap();
    let conditions = &machine.status.as_ref().unwrap().conditions;
    assert!(condition::is_true(conditions, "NeedsCleanup"));
    assert!(!machine.has_configuration());
}

// 6. Every cause of `discoverable: false` is reported as "missing SSH credentials".

#[tokio::test]
async fn defect_06_a_powered_off_machine_is_not_reported_as_missing_credentials() {
    let cluster = Cluster::start().await;
    let _operator = cluster.operator();
    cluster
        .secret("machine-key", "ssh-privatekey", &pem(&key(1)))
        .await;
    cluster.machine_at("off", unused_address()).await;
    cluster.machine_at("keyless", unused_address()).await;
    let keyless = json!({"spec": {"sshKeySecretRef": {"name": "no-such-secret"}}});
    cluster
        .machines()
        .patch("keyless", &PatchParams::default(), &Patch::Merge(keyless))
        .await
        .unwrap();
    let off = cluster.wait_for_reachable("off", "ConnectionRefused").await;
    assert!(!off.message.contains("credentials"), "{}", off.message);
    let keyless = cluster
        .wait_for_reachable("keyless", "MissingCredentials")
        .await;
    assert!(
        keyless.message.contains("no-such-secret"),
        "{}",
        keyless.message
    );
}

// 7. The SSH private key is put into an environment variable, and tokens are put into URLs that
//    Git logs.

const PASSWORD: &str = "correct-horse-battery";

/// The base64 encoding of `me:correct-horse-battery`, as in an `Authorization` header.
const IN_A_HEADER: &str = "bWU6Y29ycmVjdC1ob3JzZS1iYXR0ZXJ5";

/// Serves the cluster's repository with password authentication, and creates the matching Secret.
async fn server(cluster: &Cluster) -> GitServer {
    cluster
        .apply(json!({
            "apiVersion": "v1", "kind": "Secret", "metadata": {"name": "git"},
            "stringData": {"username": "me", "password": PASSWORD},
        }))
        .await;
    GitServer::start(cluster.repository.path(), Some(("me", PASSWORD)))
        .await
        .unwrap()
}

fn from(server: &GitServer) -> Value {
    json!({"gitRepo": server.url(".git"), "credentialsRef": {"name": "git"}})
}

/// Lists the process command lines, process environments and files under `directory` that contain
/// one of the needles.
fn places_with(needles: &[&str], directory: &Path) -> Vec<String> {
    let mut places: Vec<String> = std::fs::read_dir("/proc")
        .unwrap()
        .filter_map(|entry| entry.ok()?.file_name().into_string().ok())
        .filter(|name| name.bytes().all(|byte| byte.is_ascii_digit()))
        .flat_map(|pid| ["cmdline", "environ"].map(|file| format!("/proc/{pid}/{file}")))
        .filter(|path| {
            // A process may have exited since it was listed.
            let shown = std::fs::read(path).unwrap_or_default();
            let shown = String::from_utf8_lossy(&shown);
            needles.iter().any(|needle| shown.contains(needle))
        })
        .collect();
    // Pass the needles on standard input, so that they do not appear in grep's own command line.
    let mut search = Command::new("grep")
        .args(["-rlaF", "-f", "-"])
        .arg(directory)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let patterns = needles.join("\n");
    let mut input = search.stdin.take().unwrap();
    input.write_all(patterns.as_bytes()).unwrap();
    drop(input);
    let found = search.wait_with_output().unwrap();
    let found = String::from_utf8_lossy(&found.stdout);
    places.extend(found.lines().map(str::to_owned));
    places
}

#[tokio::test(flavor = "multi_thread")]
async fn defect_07_credentials_are_not_exposed_during_a_slow_fetch() {
    if git_is_missing() {
        return;
    }
    let cluster = Cluster::start().await;
    let server = server(&cluster).await;
    let _operator = cluster.operator();
    cluster.machine("m", "192.0.2.1").await;
    server.hold();
    cluster.configuration("web", "m", from(&server)).await;
    // `git` has logged in, and waits for the server.
    server.waits().await;
    let needles = [PASSWORD, IN_A_HEADER];
    let nowhere = Vec::<String>::new();
    assert_eq!(places_with(&needles, cluster.base_path()), nowhere);
    server.release();
    eventually(&cluster.configurations(), "web", |it| {
        let status = it.status.as_ref();
        status.is_some_and(|status| condition::is_true(&status.conditions, SOURCE_READY))
    })
    .await;
    assert_eq!(places_with(&needles, cluster.base_path()), nowhere);
}

// 8. Host keys are meant to be trusted on first use, but the first key is never stored.

#[tokio::test]
async fn defect_08_a_changed_host_key_is_refused_after_an_operator_restart() {
    let cluster = Cluster::start().await;
    cluster
        .secret("machine-key", "ssh-privatekey", &pem(&key(1)))
        .await;
    let server = TestServer::start(Behaviour::new(key(2)).authorize(&key(1)))
        .await
        .unwrap();
    cluster.machine_at("m", server.address()).await;
    let operator = cluster.operator();
    cluster.wait_for_reachable("m", "Connected").await;
    operator.shut_down().await;
    let secrets: Api<Secret> = Api::namespaced(cluster.client.clone(), "default");
    let stored = secrets.get("nio-known-hosts").await.unwrap().data.unwrap();
    let stored = String::from_utf8(stored["default.m"].0.clone()).unwrap();
    assert_eq!(stored.trim(), key(2).public_key().to_openssh().unwrap());

    let impostor = TestServer::start(Behaviour::new(key(3)).authorize(&key(1)))
        .await
        .unwrap();
    // The pinned key belongs to the Machine, so changing the port does not reset it.
    cluster.machine_at("m", impostor.address()).await;
    let _operator = cluster.operator();
    cluster.wait_for_reachable("m", "HostKeyChanged").await;
    assert_eq!(impostor.logins(), 0);
}

// 9. The whole apply is one shell string built from spec fields.

#[tokio::test]
async fn defect_09_a_spec_field_is_never_run_by_a_shell() {
    let Some((cluster, _operator)) = Cluster::with_unreachable_machine().await else {
        return;
    };
    let marker = cluster.base_path().join("marker");
    // The schema rejects spaces in a reference, but a shell command can use `${IFS}` instead.
    let touch = format!("touch${{IFS}}{}", marker.display());
    for reference in [
        format!("main;{touch}"),
        format!("$({touch})"),
        format!("`{touch}`"),
        format!("main|{touch}"),
        format!("'{touch}'"),
    ] {
        cluster
            .configuration("web", "m", json!({"ref": reference}))
            .await;
        let refused = cluster.wait_for_reason("web", "ReferenceNotFound").await;
        let text = message(&refused, READY);
        assert!(text.contains(&reference), "{text}");
        assert!(!marker.exists(), "{reference} was run");
        cluster.delete("web").await;
        wait_until_deleted(&cluster.configurations(), "web").await;
    }
}

#[tokio::test]
async fn defect_09_the_schema_rejects_shell_syntax_in_an_output_name() {
    let cluster = Cluster::start().await;
    for flake in ["#web; touch /tmp/x", "#$(id)", "#web`id`", "#web'"] {
        let configuration = json!({
            "apiVersion": "nio.homystack.com/v1alpha1", "kind": "NixosConfiguration",
            "metadata": {"name": "web"},
            "spec": {
                "gitRepo": cluster.repository.url(), "flake": flake, "machineRef": {"name": "m"},
            },
        });
        let api: Api<nico_api::NixosConfiguration> = cluster.configurations();
        let applied = api
            .patch(
                "web",
                &PatchParams::apply("test").force(),
                &Patch::Apply(configuration),
            )
            .await;
        let refused = applied.unwrap_err().to_string();
        assert!(refused.contains("spec.flake"), "{flake}: {refused}");
    }
}

// 10. Every reconcile of every machine clones the repository, evaluates the flake and starts the
// deployment tools with `nix run`.
// Batched evaluation is tested in `nix::tests`.

#[tokio::test(flavor = "multi_thread")]
async fn defect_10_many_configurations_share_one_lookup_and_one_fetch() {
    if git_is_missing() {
        return;
    }
    const NAMES: [&str; 8] = ["a", "b", "c", "d", "e", "f", "g", "h"];
    let cluster = Cluster::start().await;
    let server = server(&cluster).await;
    let _operator = cluster.operator_with(|settings| {
        settings.configurations.reconcile_interval = Duration::from_secs(3600);
    });
    for name in NAMES {
        cluster.machine(name, "192.0.2.1").await;
        cluster.configuration(name, name, from(&server)).await;
    }
    for name in NAMES {
        eventually(&cluster.configurations(), name, |it| {
            let status = it.status.as_ref();
            status.is_some_and(|status| condition::is_true(&status.conditions, SOURCE_READY))
        })
        .await;
    }
    // One request comes from `git ls-remote` and one from `git fetch`.
    assert_eq!(server.lookups(), 2);
}

// 11. Two configurations for one machine keep overwriting each other.

#[tokio::test]
async fn defect_11_a_second_configuration_does_not_get_the_machine_of_the_first() {
    let Some((cluster, _operator)) = Cluster::with_unreachable_machine().await else {
        return;
    };
    cluster.configuration("first", "m", json!({})).await;
    let holds = |machine: &nico_api::Machine| {
        let status = machine.status.as_ref();
        status.is_some_and(|it| it.applied_configuration.as_deref() == Some("first"))
    };
    eventually(&cluster.machines(), "m", holds).await;
    cluster.configuration("second", "m", json!({})).await;
    let refused = cluster.wait_for_reason("second", "MachineInUse").await;
    assert!(message(&refused, READY).contains("NixosConfiguration first"));
    assert_eq!(refused.status.unwrap().last_attempt, None);
    // Requesting a retry does not change which configuration owns the Machine.
    let annotation = "nio.homystack.com/reconcile-at";
    cluster.annotate("second", annotation, "now").await;
    cluster.annotate("first", annotation, "now").await;
    let machine = eventually(&cluster.machines(), "m", holds).await;
    assert!(holds(&machine));
    cluster.wait_for_reason("second", "MachineInUse").await;
}

// 12. Missing facts are reported as "unknown", and numbers are strings.

#[tokio::test]
async fn defect_12_facts_are_numbers_or_absent_and_never_the_word_unknown() {
    let cluster = Cluster::start().await;
    cluster
        .secret("machine-key", "ssh-privatekey", &pem(&key(1)))
        .await;
    let facts = "fact\tsystem.serial\tunknown\nfact\tsystem.vendor\tTo Be Filled By O.E.M.\n\
                 fact\tmemory.mb\t2048\nfact\tcpu.cores\tunknown\nfact\tuptime.days\t3\n\
                 disk\tsda\t2048\t1\tunknown\t\nend\n";
    let host = Behaviour::new(key(2))
        .authorize(&key(1))
        .on_command(move |command| {
            if command == "sh -s" {
                Reply::stdout("")
            } else {
                Reply::stdout(facts)
            }
        });
    let server = TestServer::start(host).await.unwrap();
    cluster.machine_at("m", server.address()).await;
    let _operator = cluster.operator();
    let inspected = eventually(&cluster.machines(), "m", |machine| {
        machine
            .status
            .as_ref()
            .is_some_and(|status| status.hardware_facts.is_some())
    })
    .await;
    let expected = json!({
        "memory": {"mb": 2048}, "uptime": {"days": 3},
        "storage": {"disks": [{"name": "sda", "sizeBytes": 1_048_576, "rotational": true}]},
    });
    let facts = inspected.status.unwrap().hardware_facts.unwrap();
    assert_eq!(serde_json::Value::Object(facts), expected);
}

// 13. Metrics gauges drift (incremented on every pass) and keep series of deleted objects.

#[tokio::test]
async fn defect_13_gauges_track_existing_objects_and_drop_deleted_ones() {
    let cluster = Cluster::start().await;
    cluster
        .secret("machine-key", "ssh-privatekey", &pem(&key(1)))
        .await;
    let server = TestServer::start(Behaviour::new(key(2)).authorize(&key(1)))
        .await
        .unwrap();
    let operator = cluster.operator();
    for name in ["a", "b"] {
        cluster.machine_at(name, server.address()).await;
        cluster.wait_for_reachable(name, "Connected").await;
    }
    // Let the same objects be probed several times.
    server.wait_for_logins(6).await;
    let metrics = || {
        let mut text = String::new();
        encode(&mut text, &operator.registry).unwrap();
        text
    };
    let total = "nio_machines_total{namespace=\"default\"}";
    assert!(metrics().contains(&format!("{total} 2\n")), "{}", metrics());
    for name in ["a", "b"] {
        let machines = cluster.machines();
        machines
            .delete(name, &kube::api::DeleteParams::default())
            .await
            .unwrap();
    }
    let forgotten = || {
        !metrics().contains("kind=\"Machine\",namespace=\"default\"")
            && !metrics().contains("nio_machines_total{")
            && !metrics().contains("nio_ssh_connections_total{")
    };
    assert!(support::eventually_true(forgotten).await, "{}", metrics());
}

// 14. Files added to the flake directory, including private keys, end up in the world-readable Nix
// store.

#[tokio::test(flavor = "multi_thread")]
async fn defect_14_a_host_file_is_not_in_any_store_or_on_the_operators_disk() {
    let Some(lab) = Lab::start().await else {
        return;
    };
    // Use a unique key: `places_with` searches all command lines, including those of concurrent tests.
    let key = format!("private-key-{}", std::process::id());
    let cluster = &lab.cluster;
    cluster.secret("key", "key", &key).await;
    let _operator = cluster.operator();
    let file = json!({
        "path": "key", "valueType": "SecretRef", "deliver": "Host",
        "secretRef": {"name": "key", "key": "key"},
    });
    let files = json!({"additionalFiles": [file]});
    cluster.configuration("web", "m", files).await;
    cluster.wait_for_reason("web", "Applied").await;
    assert_eq!(lab.on_host("cat /var/lib/nio/files/key"), key);
    assert_eq!(lab.on_host(&format!("grep -rlF {key} /nix")), "");
    assert_eq!(
        places_with(&[&key], cluster.base_path()),
        Vec::<String>::new()
    );
}
