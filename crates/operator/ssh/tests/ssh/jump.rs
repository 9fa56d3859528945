//! Machines behind jump hosts, with servers in this process and with the `ssh` program.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::process::Stdio;
use std::time::Duration;

use k8s_openapi::api::core::v1::Secret;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::Api;
use kube::api::PostParams;
use nico_api::references::SecretReference;
use nico_api::{JumpHost, Machine, MachineSpec};
use nico_runtime::category::{Categorized, Category};
use nico_runtime::causes::chain;
use nico_ssh::test_server::{Behaviour, TestServer, key, pem};
use nico_ssh::{
    Access, Bridge, ConnectError, Credentials, Deadlines, HostKeys, KNOWN_HOSTS_SECRET, Target,
    connect,
};
use nico_testbed::ControlPlane;
use tokio::process::Command;

const MACHINE: u8 = 1;
const JUMP: u8 = 2;
const USER: u8 = 3;
const OTHER: u8 = 4;

/// Long enough for a busy machine; nothing waits for it when all is well.
const PATIENCE: Duration = Duration::from_secs(60);
const DEADLINES: Deadlines = Deadlines {
    connect: PATIENCE,
    total: PATIENCE,
};

async fn machine() -> TestServer {
    let behaviour = Behaviour::new(key(MACHINE)).authorize(&key(USER));
    TestServer::start(behaviour).await.unwrap()
}

fn jump_host() -> Behaviour {
    Behaviour {
        forwards: true,
        ..Behaviour::new(key(JUMP)).authorize(&key(USER))
    }
}

/// Where nobody listens.
fn nowhere() -> SocketAddr {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    listener.local_addr().unwrap()
}

fn target(server: SocketAddr, host_key: u8, jump: Option<Target>) -> Target {
    Target {
        address: server.ip().to_string(),
        port: server.port(),
        user: "root".to_owned(),
        credentials: Credentials::default()
            .with_private_key(&pem(&key(USER)))
            .unwrap(),
        host_keys: HostKeys::Pinned(vec![key(host_key).public_key().clone()]),
        jump: jump.map(Box::new),
    }
}

#[tokio::test]
async fn a_machine_is_reached_through_any_number_of_jump_hosts() {
    let (first, second) = (
        TestServer::start(jump_host()).await.unwrap(),
        TestServer::start(jump_host()).await.unwrap(),
    );
    let machine = machine().await;
    let jump = target(
        second.address(),
        JUMP,
        Some(target(first.address(), JUMP, None)),
    );
    let session = connect(&target(machine.address(), MACHINE, Some(jump)), &DEADLINES)
        .await
        .unwrap();
    let said = session.run("cat", b"through", PATIENCE).await.unwrap();
    assert_eq!(said.stdout, b"through");
    assert_eq!((first.logins(), second.logins()), (1, 1));
    let shown = key(JUMP).public_key().clone();
    assert_eq!(session.jump_host_keys(), [shown.clone(), shown]);
}

#[tokio::test]
async fn what_is_wrong_with_the_jump_host_is_said_of_the_jump_host() {
    let machine = machine().await;
    let behind = |jump| target(machine.address(), MACHINE, Some(jump));
    let refusing = target(nowhere(), JUMP, None);
    let strict = Behaviour {
        forwards: false,
        ..jump_host()
    };
    let strict = TestServer::start(strict).await.unwrap();
    let stranger = Behaviour {
        authorized: vec![],
        ..jump_host()
    };
    let stranger = TestServer::start(stranger).await.unwrap();
    let jump = TestServer::start(jump_host()).await.unwrap();
    let silent = Behaviour {
        silent: true,
        ..jump_host()
    };
    let silent = TestServer::start(silent).await.unwrap();
    let short = Deadlines {
        connect: Duration::from_millis(300),
        total: Duration::from_millis(300),
    };
    for (jump, deadlines, words, category) in [
        (
            refusing,
            DEADLINES,
            "refused the connection",
            Category::Transient,
        ),
        (
            target(strict.address(), JUMP, None),
            DEADLINES,
            "AllowTcpForwarding",
            Category::InvalidInput,
        ),
        (
            target(stranger.address(), JUMP, None),
            DEADLINES,
            "authorized_keys on the jump host",
            Category::InvalidInput,
        ),
        (
            target(jump.address(), OTHER, None),
            DEADLINES,
            "presented the untrusted host key",
            Category::InvalidInput,
        ),
        (
            target(silent.address(), JUMP, None),
            short,
            "did not finish",
            Category::Transient,
        ),
    ] {
        let endpoint = format!("{}:{}", jump.address, jump.port);
        let error = connect(&behind(jump), &deadlines).await.unwrap_err();
        let message = chain(&error);
        assert!(matches!(error, ConnectError::JumpHost(_)), "{message}");
        assert!(
            message.contains(&format!("the jump host {endpoint}")),
            "{message}"
        );
        assert!(message.contains(words), "{message}");
        assert_eq!(error.category(), category, "{message}");
    }
    assert_eq!(machine.logins(), 0);
}

#[tokio::test]
async fn what_is_wrong_with_the_machine_is_said_of_the_machine() {
    let jump = TestServer::start(jump_host()).await.unwrap();
    let behind =
        |machine, host_key| target(machine, host_key, Some(target(jump.address(), JUMP, None)));
    let error = connect(&behind(nowhere(), MACHINE), &DEADLINES).await;
    let error = error.unwrap_err();
    assert!(matches!(error, ConnectError::Unreachable { .. }), "{error}");
    let message = chain(&error);
    let from = format!("the jump host {} cannot connect to it", jump.address());
    assert!(message.contains(&from), "{message}");

    let machine = machine().await;
    let error = connect(&behind(machine.address(), OTHER), &DEADLINES).await;
    let error = error.unwrap_err();
    assert!(
        matches!(error, ConnectError::HostKeyChanged { .. }),
        "{error}"
    );
}

/// A Machine behind a jump host, as it stands in the API, and what reaches it.
async fn stored(jump: &TestServer, machine: &TestServer) -> (ControlPlane, Access, Machine) {
    let control_plane = ControlPlane::start().await.unwrap();
    let client = control_plane.client().await.unwrap();
    let secrets: Api<Secret> = Api::namespaced(client.clone(), "default");
    for (name, seed) in [("machine", USER), ("jump", OTHER)] {
        let secret = Secret {
            metadata: ObjectMeta {
                name: Some(name.to_owned()),
                ..ObjectMeta::default()
            },
            string_data: Some(BTreeMap::from([(
                "ssh-privatekey".to_owned(),
                pem(&key(seed)),
            )])),
            ..Secret::default()
        };
        secrets
            .create(&PostParams::default(), &secret)
            .await
            .unwrap();
    }
    let secret = |name: &str| {
        Some(SecretReference {
            name: name.to_owned(),
            namespace: None,
        })
    };
    let spec = MachineSpec {
        ip_address: Some(machine.address().ip().to_string()),
        ssh_user: "root".to_owned(),
        ssh_port: machine.address().port().into(),
        ssh_key_secret_ref: secret("machine"),
        proxy_jump: vec![JumpHost {
            hostname: "LOCALHOST".to_owned(),
            ssh_user: "nico".to_owned(),
            ssh_port: jump.address().port().into(),
            ssh_key_secret_ref: secret("jump"),
            ..JumpHost::default()
        }],
        ..MachineSpec::default()
    };
    let mut object = Machine::new("w-01", spec);
    object.metadata.namespace = Some("default".to_owned());
    let access = Access::new(client, "default", false);
    (control_plane, access, object)
}

#[tokio::test]
async fn a_jump_host_has_a_key_of_its_own_and_its_host_key_is_pinned() {
    let behaviour = Behaviour {
        authorized: vec![key(OTHER).public_key().clone()],
        ..jump_host()
    };
    let jump = TestServer::start(behaviour.clone()).await.unwrap();
    let server = machine().await;
    let (control_plane, access, machine) = stored(&jump, &server).await;
    access.connect(&machine, &DEADLINES).await.unwrap();

    let client = control_plane.client().await.unwrap();
    let secrets: Api<Secret> = Api::namespaced(client, "default");
    let pins = secrets.get(KNOWN_HOSTS_SECRET).await.unwrap().data.unwrap();
    let port = jump.address().port();
    let names = [
        format!("default.jump_localhost_{port}"),
        "default.w-01".to_owned(),
    ];
    assert_eq!(pins.keys().cloned().collect::<Vec<_>>(), names);

    // Somebody else answers at the address of the jump host.
    let address = jump.address();
    drop(jump);
    let other = Behaviour {
        host_key: key(MACHINE),
        ..behaviour
    };
    let listening = async {
        loop {
            // The first one may still be ending.
            if let Ok(server) = TestServer::start_at(address, other.clone()).await {
                return server;
            }
            tokio::task::yield_now().await;
        }
    };
    let other = tokio::time::timeout(PATIENCE, listening).await.unwrap();
    let error = access.connect(&machine, &DEADLINES).await.unwrap_err();
    let message = chain(&error);
    assert!(message.contains("the jump host LOCALHOST"), "{message}");
    assert!(message.contains("spec.proxyJump"), "{message}");
    assert_eq!((other.logins(), server.logins()), (0, 1));
}

/// As `nixos-anywhere` gets there, which starts `ssh` by itself.
#[tokio::test]
async fn the_ssh_program_goes_through_a_jump_host_that_wants_a_password() {
    let mut behaviour = jump_host();
    behaviour.authorized = vec![];
    behaviour.password = Some("sesame".to_owned());
    let jump = TestServer::start(behaviour).await.unwrap();
    let machine = machine().await;
    let credentials = Credentials::default().with_password("sesame".to_owned().into());
    let with_password = Target {
        credentials,
        ..target(jump.address(), JUMP, None)
    };
    let way = Bridge::to_jump_host(&with_password).await.unwrap();
    let direct = target(machine.address(), MACHINE, None);
    let agent = nico_ssh::Agent::start(&direct.credentials).await.unwrap();
    let host_key = key(MACHINE);

    let directory = tempfile::TempDir::new().unwrap();
    let path = |name: &str| directory.path().join(name).display().to_string();
    let lines = [("way", way.host_key()), ("machine", host_key.public_key())];
    let lines = lines.map(|(name, key)| format!("{name} {}\n", key.to_openssh().unwrap()));
    std::fs::write(path("known_hosts"), lines.concat()).unwrap();
    let host = |name: &str, address: SocketAddr, agent: &nico_ssh::Agent| {
        format!(
            "Host {name}\n HostName {}\n Port {}\n User root\n HostKeyAlias {name}\n IdentityAgent {}\n",
            address.ip(),
            address.port(),
            agent.socket().display()
        )
    };
    let text = format!(
        "{}{} ProxyJump way\nHost *\n UserKnownHostsFile {}\n StrictHostKeyChecking yes\n IdentityFile none\n BatchMode yes\n",
        host("way", way.address(), way.agent()),
        host("machine", machine.address(), &agent),
        path("known_hosts"),
    );
    std::fs::write(path("config"), text).unwrap();
    for round in 1..=2 {
        let ssh = Command::new("ssh")
            .args(["-F", &path("config"), "machine", "echo through"])
            .stdin(Stdio::null())
            .output();
        let said = tokio::time::timeout(PATIENCE, ssh).await.unwrap().unwrap();
        let errors = String::from_utf8_lossy(&said.stderr);
        assert_eq!(said.stdout, b"through\n", "{errors}");
        assert_eq!((jump.logins(), machine.logins()), (round, round));
    }
}
