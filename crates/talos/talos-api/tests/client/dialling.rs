//! Telling machines apart, and finding them.

use std::path::Path;
use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use nico_simulated_cluster::talos::Options;
use nico_talos_api::resources::{MachineType, Stage};
use nico_talos_api::{Address, Context, Credentials, Dialer, Dialled, ErrorKind, discover};
use serde_json::Value;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpListener;
use tokio::process::Command;

use crate::Lab;

fn kind(dialled: &Dialled) -> &'static str {
    match dialled {
        Dialled::Ours(_) => "ours",
        Dialled::Maintenance { .. } => "maintenance",
        Dialled::Foreign { .. } => "foreign",
        Dialled::Refused { .. } => "refused",
        Dialled::Off { .. } => "off",
    }
}

#[tokio::test]
async fn a_dial_tells_ours_from_maintenance_from_other_secrets_from_off() {
    let lab = Lab::start(Options::new("1.13", 1, 3)).await;
    lab.cluster.replace_disk("worker-1").await;
    lab.cluster.give_other_secrets("worker-2").await;
    lab.cluster.power_off("worker-3").await;
    for (node, with_credentials, without, call) in [
        ("cp-1", "ours", "foreign", None),
        (
            "worker-1",
            "maintenance",
            "maintenance",
            Some(ErrorKind::Untrusted),
        ),
        ("worker-2", "foreign", "foreign", Some(ErrorKind::Untrusted)),
        ("worker-3", "off", "off", Some(ErrorKind::Unreachable)),
    ] {
        let (dialer, address) = (lab.context.dialer(), lab.address(node));
        // Callers dial in tasks of their own.
        let dialled = tokio::spawn(async move { dialer.dial(&address).await });
        let dialled = dialled.await.unwrap();
        assert_eq!(kind(&dialled), with_credentials, "{}", dialled.reason());
        let dialled = Dialer::anonymous().dial(&lab.address(node)).await;
        assert_eq!(kind(&dialled), without, "{}", dialled.reason());
        let error = lab.client(node).version().await.err();
        assert_eq!(
            error.map(|it| (it.kind, it.was_sent)),
            call.map(|it| (it, false))
        );
    }
}

#[tokio::test]
async fn a_server_that_is_no_talos_is_refused_and_a_mute_one_is_off() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address: Address = listener.local_addr().unwrap().to_string().parse().unwrap();
    let answer = async {
        let (mut stream, _) = listener.accept().await.unwrap();
        stream.write_all(b"SSH-2.0-OpenSSH\r\n").await.unwrap();
        stream
    };
    let dialer = Dialer::anonymous();
    let (dialled, _open) = tokio::join!(dialer.dial(&address), answer);
    assert_eq!(kind(&dialled), "refused", "{}", dialled.reason());
    let brief = Duration::from_millis(50);
    let dialled = dialer.with_timeouts(brief, brief).dial(&address).await;
    assert_eq!(
        (kind(&dialled), dialled.reason()),
        ("off", "no response within 50ms")
    );
}

#[tokio::test]
async fn a_node_of_ours_behind_an_address_that_its_certificate_lacks_is_not_called_foreign() {
    let lab = Lab::start(Options::new("1.13", 1, 0)).await;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address: Address = listener.local_addr().unwrap().to_string().parse().unwrap();
    let node = (lab.cluster.address("cp-1"), nico_talos_api::PORT);
    tokio::spawn(async move {
        while let Ok((mut near, _)) = listener.accept().await {
            let mut far = tokio::net::TcpStream::connect(node).await.unwrap();
            tokio::spawn(async move { tokio::io::copy_bidirectional(&mut near, &mut far).await });
        }
    });
    let dialled = lab.context.dialer().dial(&address).await;
    assert_eq!(kind(&dialled), "refused", "{}", dialled.reason());
    assert!(dialled.reason().contains("certSANs"), "{dialled:?}");
}

#[tokio::test]
async fn a_client_of_maintenance_mode_keeps_to_the_key_that_it_saw() {
    for version in ["1.12", "1.13"] {
        let options = Options {
            maintenance: true,
            ..Options::new(version, 1, 1)
        };
        let lab = Lab::start(options).await;
        let (dialer, address) = (Dialer::anonymous(), lab.address("cp-1"));
        let Dialled::Maintenance {
            client,
            fingerprint,
        } = dialer.dial(&address).await
        else {
            panic!("it is not in maintenance mode");
        };
        let node = lab.cluster.node("cp-1");
        assert_eq!(client.version().await.unwrap().tag, node.version);
        assert_eq!(
            client.machine_status().await.unwrap().stage,
            Stage::Maintenance
        );
        assert_eq!(client.system_disk().await.unwrap(), None);

        let given = [fingerprint.to_string().parse().unwrap()];
        assert_eq!(
            kind(&dialer.dial_pinned(&address, &given).await),
            "maintenance"
        );
        let other = dialer.dial_pinned(&lab.address("worker-1"), &given).await;
        assert_eq!(kind(&other), "refused", "{}", other.reason());

        lab.cluster.power_off("cp-1").await;
        lab.cluster.power_on("cp-1");
        lab.cluster
            .until("cp-1 is up", |it| it.node("cp-1").stage == "maintenance")
            .await;
        let calls = lab.cluster.calls().len();
        let error = client.reconnected().disks().await.unwrap_err();
        assert_eq!((error.kind, error.was_sent), (ErrorKind::Untrusted, false));
        assert!(error.message.contains(&fingerprint.to_string()), "{error}");
        assert_eq!(lab.cluster.calls().len(), calls);
    }
}

#[tokio::test]
async fn a_fingerprint_is_the_one_that_talosctl_takes() {
    let options = Options {
        maintenance: true,
        ..Options::new("1.12", 1, 1)
    };
    let lab = Lab::start(options).await;
    let dialled = Dialer::anonymous().dial(&lab.address("cp-1")).await;
    let Dialled::Maintenance { fingerprint, .. } = dialled else {
        panic!("{}", dialled.reason());
    };
    let file = lab.cluster.directory().join("any.yaml");
    std::fs::write(&file, "version: v1alpha1\n").unwrap();
    for (node, is_reached) in [("cp-1", true), ("worker-1", false)] {
        let mut command = Command::new("talosctl");
        command
            .args(["apply-config", "--insecure", "--dry-run", "--file"])
            .arg(&file);
        command.arg(format!("--nodes={}", lab.address(node)));
        command.arg(format!("--cert-fingerprint={fingerprint}"));
        command.env("HOME", lab.cluster.directory());
        let output = match command.output().await {
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
                return nico_requirements::skip("talosctl is not installed");
            }
            output => output.unwrap(),
        };
        let calls = lab.cluster.calls_of(node);
        let was_called = calls.iter().any(|call| call.name == "ApplyConfiguration");
        assert_eq!(was_called, is_reached, "{output:?}");
    }
}

#[tokio::test]
async fn credentials_have_their_role_and_those_of_the_secrets_are_an_administrators() {
    let lab = Lab::start(Options::new("1.13", 1, 0)).await;
    let address = lab.address("cp-1");
    let reader = lab.cluster.talosconfig("os:reader");
    let reader = Context::parse(reader.as_bytes(), Path::new("reader"), None).unwrap();
    let client = reader.dialer().client(&address).unwrap();
    client.version().await.unwrap();
    let error = client.active_configuration().await.unwrap_err();
    assert_eq!(error.kind, ErrorKind::PermissionDenied);

    let configuration = lab.cluster.node("cp-1").configuration.unwrap();
    let documents: Vec<Value> = serde_saphyr::from_multiple(&configuration).unwrap();
    let issue = |section: &str| {
        let part = |name| documents[0][section]["ca"][name].as_str().unwrap();
        let [crt, key] = ["crt", "key"].map(|name| BASE64_STANDARD.decode(part(name)).unwrap());
        Dialer::new(Credentials::issue(&crt, &key, Duration::from_mins(5)).unwrap())
    };
    let dialled = issue("machine").dial(&address).await;
    let active = dialled.client().unwrap().active_configuration().await;
    assert!(*active.unwrap() == configuration);
    assert_eq!(kind(&issue("cluster").dial(&address).await), "foreign");
}

#[tokio::test]
async fn discovery_finds_the_other_nodes_and_gives_each_once() {
    let lab = Lab::start(Options::new("1.13", 3, 1)).await;
    lab.cluster.power_off("worker-1").await;
    let given = ["cp-2", "worker-1", "cp-2"].map(|node| lab.address(node));
    let dialer = lab.context.dialer();
    let nodes = tokio::spawn(async move { discover(&dialer, &given).await });
    let nodes = nodes.await.unwrap();
    let found = nodes.iter().map(|node| {
        let name = node.name.as_deref().unwrap_or("unnamed");
        assert_eq!(node.address, lab.address(name));
        (name, node.machine_type, kind(&node.dialled))
    });
    let expected = [
        ("cp-1", MachineType::ControlPlane, "ours"),
        ("cp-2", MachineType::ControlPlane, "ours"),
        ("cp-3", MachineType::ControlPlane, "ours"),
        ("worker-1", MachineType::Worker, "off"),
    ];
    assert_eq!(found.collect::<Vec<_>>(), expected);
}
