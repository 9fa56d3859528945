//! Tests the Machine controller against the embedded API server and in-process SSH servers.

use std::net::SocketAddr;

use kube::api::{Patch, PatchParams};
use nico_api::machine::conditions::{HARDWARE_INSPECTED, REACHABLE, READY};
use nico_api::references::{PasswordReference, SecretReference};
use nico_api::{Machine, MachineSpec, labels};
use nico_ssh::fingerprint;
use nico_ssh::test_server::{Behaviour, Reply, TestServer, key, pem};
use serde_json::{Value, json};

use crate::environment::{self, Environment, HasReason, condition_of, reason_of};

const HOST: u8 = 1;
const USER: u8 = 2;
const OTHER: u8 = 3;

fn host() -> Behaviour {
    Behaviour::new(key(HOST)).authorize(&key(USER))
}

async fn start(behaviour: Behaviour) -> TestServer {
    TestServer::start(behaviour)
        .await
        .expect("the SSH server starts")
}

/// Returns the spec of a Machine at this address that uses the key in the Secret `ssh`.
pub(crate) fn at(address: SocketAddr) -> MachineSpec {
    MachineSpec {
        ip_address: Some(address.ip().to_string()),
        ssh_port: address.port().into(),
        ssh_user: "root".to_owned(),
        ssh_key_secret_ref: Some(SecretReference {
            name: "ssh".to_owned(),
            namespace: None,
        }),
        ..MachineSpec::default()
    }
}

fn is_ready(machine: &Machine) -> bool {
    condition_of(machine, READY).is_some_and(|ready| ready.status == "True")
}

#[tokio::test]
async fn a_new_machine_is_found_inspected_and_its_host_key_pinned() {
    let environment = Environment::start().await;
    let server = start(host()).await;
    environment.create_key("ssh", &key(USER)).await;
    environment.create("w-01", at(server.address())).await;

    let machine = environment.wait_for_machine("w-01", is_ready).await;
    let status = machine.status.as_ref().unwrap();
    assert!(machine.is_discoverable());
    assert_eq!(reason_of(&machine, REACHABLE), "Connected");
    assert_eq!(reason_of(&machine, HARDWARE_INSPECTED), "Inspected");
    assert_eq!(status.observed_generation, machine.metadata.generation);
    assert_eq!(
        machine.fact("architecture").and_then(Value::as_str),
        Some(std::env::consts::ARCH)
    );
    assert!(
        machine.fact("memory.mb").is_some_and(Value::is_u64),
        "{:?}",
        status.hardware_facts
    );
    assert_eq!(
        status.ssh_host_key_fingerprints,
        [fingerprint(key(HOST).public_key())]
    );

    let pins = environment
        .operator_secrets()
        .get("nio-known-hosts")
        .await
        .unwrap();
    let pin = &pins.data.unwrap()["default.w-01"].0;
    let host_key = key(HOST).public_key().to_openssh().unwrap();
    assert_eq!(String::from_utf8_lossy(pin).trim(), host_key.trim());
    environment.wait_for_event("w-01", "HostKeyPinned").await;
    environment.wait_for_event("w-01", "Connected").await;
}

#[tokio::test]
async fn a_wrong_key_is_reported_and_a_corrected_secret_is_used_immediately() {
    let environment = Environment::start().await;
    let server = start(host()).await;
    environment.create_key("ssh", &key(OTHER)).await;
    environment.create("w-01", at(server.address())).await;

    let machine = environment
        .wait_for_machine("w-01", HasReason(REACHABLE, "AuthenticationFailed"))
        .await;
    assert!(!machine.is_discoverable());
    let message = &condition_of(&machine, REACHABLE).unwrap().message;
    assert!(
        message.contains(&fingerprint(key(OTHER).public_key())),
        "{message}"
    );
    environment
        .wait_for_event("w-01", "AuthenticationFailed")
        .await;

    let corrected = json!({"stringData": {"ssh-privatekey": pem(&key(USER))}});
    let parameters = PatchParams::default();
    environment
        .secrets()
        .patch("ssh", &parameters, &Patch::Merge(corrected))
        .await
        .unwrap();
    environment.wait_for_machine("w-01", is_ready).await;
}

#[tokio::test]
async fn missing_credentials_are_reported_and_used_once_created() {
    let environment = Environment::start().await;
    let server = start(host()).await;
    environment.create("w-01", at(server.address())).await;
    let machine = environment
        .wait_for_machine("w-01", HasReason(REACHABLE, "MissingCredentials"))
        .await;
    let message = &condition_of(&machine, REACHABLE).unwrap().message;
    assert!(message.contains("Secret default/ssh"), "{message}");
    assert!(message.contains("ssh-privatekey"), "{message}");

    environment.create_key("ssh", &key(USER)).await;
    environment.wait_for_machine("w-01", is_ready).await;
}

#[tokio::test]
async fn a_misnamed_secret_key_is_not_used() {
    let environment = Environment::start().await;
    let server = start(host()).await;
    environment
        .create_secret("ssh", &[("id_ed25519", &pem(&key(USER)))])
        .await;
    environment.create("w-01", at(server.address())).await;
    let machine = environment
        .wait_for_machine("w-01", HasReason(REACHABLE, "MissingCredentials"))
        .await;
    let message = &condition_of(&machine, REACHABLE).unwrap().message;
    assert!(message.contains("id_ed25519"), "{message}");
}

#[tokio::test]
async fn an_invalid_key_is_distinguished_from_a_missing_one() {
    let environment = Environment::start().await;
    let server = start(host()).await;
    environment
        .create_secret("ssh", &[("ssh-privatekey", "hunter2")])
        .await;
    environment.create("w-01", at(server.address())).await;
    let machine = environment
        .wait_for_machine("w-01", HasReason(REACHABLE, "InvalidCredentials"))
        .await;
    let message = &condition_of(&machine, REACHABLE).unwrap().message;
    assert!(!message.contains("hunter2"), "{message}");
}

#[tokio::test]
async fn the_password_is_read_from_the_named_secret_key() {
    let environment = Environment::start().await;
    let server = start(Behaviour {
        password: Some("sesame".to_owned()),
        ..host()
    })
    .await;
    environment
        .create_secret("login", &[("pin", "sesame\n"), ("other", "hunter2")])
        .await;
    let password = PasswordReference {
        name: "login".to_owned(),
        namespace: None,
        key: "pin".to_owned(),
    };
    let spec = MachineSpec {
        ssh_key_secret_ref: None,
        ssh_password_secret_ref: Some(password),
        ..at(server.address())
    };
    environment.create("w-01", spec).await;
    environment.wait_for_machine("w-01", is_ready).await;
}

#[tokio::test]
async fn a_secret_of_another_namespace_is_refused() {
    let environment = Environment::start().await;
    let server = start(host()).await;
    let elsewhere = SecretReference {
        name: "ssh".to_owned(),
        namespace: Some("kube-system".to_owned()),
    };
    let spec = MachineSpec {
        ssh_key_secret_ref: Some(elsewhere),
        ..at(server.address())
    };
    environment.create("w-01", spec).await;
    let machine = environment
        .wait_for_machine("w-01", HasReason(REACHABLE, "CrossNamespaceSecret"))
        .await;
    let message = &condition_of(&machine, REACHABLE).unwrap().message;
    assert!(
        message.contains("NIO_ALLOW_CROSS_NAMESPACE_SECRETS"),
        "{message}"
    );
    assert_eq!(server.logins(), 0);
}

#[tokio::test]
async fn a_closed_port_is_reported_and_a_corrected_spec_is_used_immediately() {
    let environment = Environment::start().await;
    let server = start(host()).await;
    environment.create_key("ssh", &key(USER)).await;
    let free = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let closed = free.local_addr().unwrap();
    drop(free);
    environment.create("w-01", at(closed)).await;
    environment
        .wait_for_machine("w-01", HasReason(REACHABLE, "ConnectionRefused"))
        .await;

    let corrected = json!({"spec": {"sshPort": server.address().port()}});
    environment.patch("w-01", corrected).await;
    environment.wait_for_machine("w-01", is_ready).await;
}

#[tokio::test]
async fn unresponsive_machines_do_not_delay_others() {
    let environment = Environment::start_with(|settings| settings.probe_concurrency = 2).await;
    let silent = start(Behaviour {
        silent: true,
        ..host()
    })
    .await;
    let server = start(host()).await;
    environment.create_key("ssh", &key(USER)).await;
    for number in 0..6 {
        environment
            .create(&format!("silent-{number}"), at(silent.address()))
            .await;
    }
    environment.create("w-01", at(server.address())).await;
    environment.wait_for_machine("w-01", is_ready).await;
    for number in 0..6 {
        let machine = environment.machine(&format!("silent-{number}")).await;
        assert!(
            condition_of(&machine, REACHABLE).is_none(),
            "the probe is still waiting for a response"
        );
    }
}

#[tokio::test]
async fn a_silent_machine_times_out() {
    let environment = Environment::start_with(|settings| {
        settings.probe_timeout = std::time::Duration::from_millis(200);
    })
    .await;
    let silent = start(Behaviour {
        silent: true,
        ..host()
    })
    .await;
    environment.create_key("ssh", &key(USER)).await;
    environment.create("w-01", at(silent.address())).await;
    let machine = environment
        .wait_for_machine("w-01", HasReason(REACHABLE, "TimedOut"))
        .await;
    assert!(!machine.is_discoverable());
}

#[tokio::test]
async fn a_machine_whose_shell_fails_is_not_discoverable() {
    let environment = Environment::start().await;
    let broken = |_: &str| Reply::Output {
        status: 127,
        stdout: Vec::new(),
        stderr: b"sh: not found".to_vec(),
    };
    let server = start(host().on_command(broken)).await;
    environment.create_key("ssh", &key(USER)).await;
    environment.create("w-01", at(server.address())).await;
    let machine = environment
        .wait_for_machine("w-01", HasReason(REACHABLE, "CommandFailed"))
        .await;
    let message = &condition_of(&machine, REACHABLE).unwrap().message;
    assert!(message.contains("sh: not found"), "{message}");
}

#[tokio::test]
async fn a_changed_host_key_is_refused_until_the_user_names_the_new_one() {
    let environment = Environment::start().await;
    let server = start(host()).await;
    let address = server.address();
    environment.create_key("ssh", &key(USER)).await;
    environment.create("w-01", at(address)).await;
    environment.wait_for_machine("w-01", is_ready).await;
    drop(server);

    let reinstalled = Behaviour::new(key(OTHER)).authorize(&key(USER));
    let server = environment::listen_again(address, reinstalled).await;
    environment
        .annotate("w-01", labels::RECONCILE_AT, "now")
        .await;
    let machine = environment
        .wait_for_machine("w-01", HasReason(REACHABLE, "HostKeyChanged"))
        .await;
    assert!(!machine.is_discoverable());
    let seen = fingerprint(key(OTHER).public_key());
    let message = &condition_of(&machine, REACHABLE).unwrap().message;
    assert!(
        message.contains(&seen) && message.contains(labels::RESET_HOST_KEY),
        "{message}"
    );
    assert_eq!(
        server.logins(),
        0,
        "NICO must not log in to a host with an untrusted key"
    );

    let wrong = fingerprint(key(USER).public_key());
    environment
        .annotate("w-01", labels::RESET_HOST_KEY, &wrong)
        .await;
    environment
        .annotate("w-01", labels::RESET_HOST_KEY, &seen)
        .await;
    let machine = environment.wait_for_machine("w-01", is_ready).await;
    assert_eq!(machine.status.unwrap().ssh_host_key_fingerprints, [seen]);
    environment.wait_for_event("w-01", "HostKeyReplaced").await;
}

#[tokio::test]
async fn only_the_host_keys_listed_in_the_spec_are_trusted() {
    let environment = Environment::start().await;
    let server = start(host()).await;
    environment.create_key("ssh", &key(USER)).await;
    let trusting = |seed: u8| MachineSpec {
        ssh_host_keys: vec![key(seed).public_key().to_openssh().unwrap()],
        ..at(server.address())
    };
    environment.create("right", trusting(HOST)).await;
    environment.create("wrong", trusting(OTHER)).await;
    environment.wait_for_machine("right", is_ready).await;
    environment
        .wait_for_machine("wrong", HasReason(REACHABLE, "HostKeyChanged"))
        .await;
    let pins = environment
        .operator_secrets()
        .get_opt("nio-known-hosts")
        .await
        .unwrap();
    assert_eq!(pins, None, "keys from the spec are not pinned again");
}

#[tokio::test]
async fn status_fields_of_other_controllers_are_preserved() {
    let environment = Environment::start().await;
    let server = start(host()).await;
    environment.create_key("ssh", &key(OTHER)).await;
    environment.create("w-01", at(server.address())).await;
    environment
        .wait_for_machine("w-01", HasReason(REACHABLE, "AuthenticationFailed"))
        .await;
    let applied = json!({
        "hasConfiguration": true,
        "appliedConfiguration": "w-01",
        "conditions": [{
            "type": "NeedsCleanup", "status": "False", "reason": "Clean", "message": "",
            "lastTransitionTime": "2026-01-01T00:00:00Z",
        }],
    });
    let machine = environment.machine("w-01").await;
    let manager = labels::CONFIGURATION_CONTROLLER;
    nico_runtime::status::apply(&environment.client, manager, &machine, applied)
        .await
        .unwrap();

    let corrected = json!({"stringData": {"ssh-privatekey": pem(&key(USER))}});
    let parameters = PatchParams::default();
    environment
        .secrets()
        .patch("ssh", &parameters, &Patch::Merge(corrected))
        .await
        .unwrap();
    let machine = environment.wait_for_machine("w-01", is_ready).await;
    assert!(machine.has_configuration());
    assert_eq!(reason_of(&machine, "NeedsCleanup"), "Clean");
}

#[tokio::test]
async fn writing_the_status_starts_no_probe() {
    let environment = Environment::start().await;
    let server = start(host()).await;
    environment.create_key("ssh", &key(USER)).await;
    environment.create("w-01", at(server.address())).await;
    let before = environment.wait_for_machine("w-01", is_ready).await;
    for round in 1..=3 {
        assert_eq!(server.logins(), round, "each annotation started one probe");
        environment
            .annotate("w-01", labels::RECONCILE_AT, &round.to_string())
            .await;
        environment::with_timeout(server.wait_for_logins(round + 1)).await;
    }
    let after = environment.wait_for_machine("w-01", is_ready).await;
    assert_eq!(
        after.status.unwrap().conditions,
        before.status.unwrap().conditions
    );
}

#[tokio::test]
async fn reachability_follows_an_outage_and_a_recovery() {
    let environment = Environment::start_with(|settings| {
        settings.discovery_interval = std::time::Duration::from_millis(100);
    })
    .await;
    let server = start(host()).await;
    let address = server.address();
    environment.create_key("ssh", &key(USER)).await;
    environment.create("w-01", at(address)).await;
    environment.wait_for_machine("w-01", is_ready).await;
    drop(server);
    let machine = environment
        .wait_for_machine("w-01", |machine: &Machine| !machine.is_discoverable())
        .await;
    assert_eq!(reason_of(&machine, REACHABLE), "ConnectionRefused");
    let _server = environment::listen_again(address, host()).await;
    environment.wait_for_machine("w-01", is_ready).await;
}

#[tokio::test]
async fn an_invalid_machine_does_not_block_others() {
    let environment = Environment::start().await;
    environment.accept_any_machine().await;
    let server = start(host()).await;
    environment.create_key("ssh", &key(USER)).await;
    environment
        .create_raw("broken", json!({"hostname": ["not", "a", "name"]}))
        .await;
    environment.create("w-01", at(server.address())).await;
    environment.wait_for_machine("w-01", is_ready).await;
    let reported = environment.wait_for_event("broken", "InvalidSpec").await;
    assert!(reported.contains("is skipped until"), "{reported}");
}

#[tokio::test]
async fn gauges_track_the_existing_machines() {
    let environment = Environment::start().await;
    let server = start(host()).await;
    environment.create_key("ssh", &key(USER)).await;
    environment.create("w-01", at(server.address())).await;
    let spec = MachineSpec {
        ssh_key_secret_ref: None,
        ..at(server.address())
    };
    environment.create("w-02", spec).await;
    environment.wait_for_machine("w-01", is_ready).await;
    environment
        .wait_for_machine("w-02", HasReason(REACHABLE, "MissingCredentials"))
        .await;
    let gauge = |name: &str| format!("{name}{{namespace=\"default\"}}");
    environment
        .wait_for_metric(&format!("{} 2\n", gauge("nio_machines_total")))
        .await;
    environment
        .wait_for_metric(&format!("{} 1\n", gauge("nio_machines_discoverable")))
        .await;
    environment
        .wait_for_metric(&format!("{} 0\n", gauge("nio_machines_with_configuration")))
        .await;

    environment.delete("w-01").await;
    environment
        .wait_for_metric(&format!("{} 1\n", gauge("nio_machines_total")))
        .await;
    environment.delete("w-02").await;
    environment
        .wait_for_metrics(|text| !text.contains("namespace=\"default\""))
        .await;
}

#[tokio::test]
async fn a_shutdown_cancels_running_probes() {
    let environment = Environment::start().await;
    let (silent, server) = (
        start(Behaviour {
            silent: true,
            ..host()
        })
        .await,
        start(host()).await,
    );
    environment.create_key("ssh", &key(USER)).await;
    environment.create("silent", at(silent.address())).await;
    environment.create("w-01", at(server.address())).await;
    environment.wait_for_machine("w-01", is_ready).await;
    let stopped = std::time::Instant::now();
    environment.stop().await;
    let timeout = nico_machines::machine::Settings::default().probe_timeout;
    assert!(
        stopped.elapsed() < timeout,
        "the shutdown must not wait for the silent machine"
    );
}

#[tokio::test]
async fn credentials_never_appear_in_status_or_events() {
    let environment = Environment::start().await;
    let server = start(Behaviour {
        password: Some("sesame".to_owned()),
        ..host()
    })
    .await;
    let text = pem(&key(OTHER));
    environment
        .create_secret("ssh", &[("ssh-privatekey", &text), ("password", "hunter2")])
        .await;
    let password = PasswordReference {
        name: "ssh".to_owned(),
        namespace: None,
        key: "password".to_owned(),
    };
    let spec = MachineSpec {
        ssh_password_secret_ref: Some(password),
        ..at(server.address())
    };
    environment.create("w-01", spec).await;
    let machine = environment
        .wait_for_machine("w-01", HasReason(REACHABLE, "AuthenticationFailed"))
        .await;
    let event = environment
        .wait_for_event("w-01", "AuthenticationFailed")
        .await;
    let shown = format!("{machine:?} {event}");
    assert!(!shown.contains("hunter2"), "{shown}");
    for line in text.lines().filter(|line| !line.starts_with("-----")) {
        assert!(!shown.contains(line), "{shown}");
    }
}
