//! Tests the detection of Machines that refer to the same host, with in-process SSH servers that
//! report given IDs.

use std::sync::{Arc, Mutex};

use kube::api::{Patch, PatchParams, PostParams};
use kube::{Api, ResourceExt};
use nico_api::machine::conditions::{REACHABLE, READY};
use nico_api::machine_operation::OperationPhase;
use nico_api::{Machine, MachineOperation, NixosConfiguration, condition, labels};
use nico_ssh::test_server::{Behaviour, Reply, TestServer, key};
use nico_ssh::{Access, AccessError, ConnectError, Deadlines};
use serde_json::json;

use crate::environment::{Environment, HasReason};
use crate::machines::at;
use crate::support::eventually;

const AVAILABLE: HasReason = HasReason(READY, "Available");
const DUPLICATE: HasReason = HasReason(READY, "DuplicateHost");

/// A host. All have the same host key and machine ID, like clones, and differ only in the boot ID.
#[derive(Clone)]
struct Host(Arc<Mutex<&'static str>>);

impl Host {
    fn booted(boot_id: &'static str) -> Self {
        Self(Arc::new(Mutex::new(boot_id)))
    }

    fn reboot(&self, boot_id: &'static str) {
        *self.0.lock().unwrap() = boot_id;
    }

    /// Gives the host another address.
    async fn listen(&self) -> TestServer {
        let boot_id = Arc::clone(&self.0);
        let behaviour = Behaviour::new(key(1)).authorize(&key(2));
        let behaviour = behaviour.on_command(move |_| {
            let boot_id = boot_id.lock().unwrap();
            Reply::stdout(format!(
                "boot {boot_id}\nmachine 1\n\
                 fact\tsystem.bootId\t{boot_id}\nfact\tsystem.machineId\t1\nend\n"
            ))
        });
        TestServer::start(behaviour).await.unwrap()
    }
}

async fn start() -> Environment {
    let environment = Environment::start().await;
    environment.create_key("ssh", &key(2)).await;
    environment
}

async fn duplicate(environment: &Environment, name: &str) -> String {
    let machine = environment.wait_for_machine(name, DUPLICATE).await;
    machine.duplicate().unwrap().to_owned()
}

/// Requests a probe by changing the spec, and returns the Machine with its result.
async fn probe(environment: &Environment, name: &str, user: &str) -> Machine {
    let change = json!({"spec": {"sshUser": user}});
    environment.patch(name, change).await;
    let is_probed = |it: &Machine| {
        let status = it.status.as_ref();
        it.spec.ssh_user == user && status.unwrap().observed_generation == it.metadata.generation
    };
    environment.wait_for_machine(name, is_probed).await
}

#[tokio::test]
async fn a_duplicate_is_neither_claimed_nor_changed_until_the_original_is_deleted() {
    let environment = start().await;
    let client = &environment.client;
    let host = Host::booted("a");
    let (first, second) = (host.listen().await, host.listen().await);
    environment.create("w-02", at(first.address())).await;
    environment.wait_for_machine("w-02", AVAILABLE).await;

    // The facts of w-02 are now outdated, and the configuration is there before the first probe.
    host.reboot("b");
    let configurations: Api<NixosConfiguration> = Api::namespaced(client.clone(), "default");
    let spec = json!({"gitRepo": "file:///missing", "flake": "#a", "machineRef": {"name": "nuc"}});
    let configuration = NixosConfiguration::new("web", serde_json::from_value(spec).unwrap());
    let post = PostParams::default();
    configurations.create(&post, &configuration).await.unwrap();
    environment.create("nuc", at(second.address())).await;
    let message = duplicate(&environment, "nuc").await;
    assert!(message.contains("belongs to Machine w-02"), "{message}");
    environment.wait_for_event("nuc", "DuplicateHost").await;
    eventually(&configurations, "web", |it| {
        let status = it.status.clone().unwrap_or_default();
        condition::find(&status.conditions, READY).is_some_and(|it| it.reason == "DuplicateHost")
    })
    .await;
    assert!(!environment.machine("nuc").await.has_configuration());

    let operations: Api<MachineOperation> = Api::namespaced(client.clone(), "default");
    let spec = json!({"type": "Reboot", "machineRef": {"name": "nuc"}});
    let reboot = MachineOperation::new("reboot", serde_json::from_value(spec).unwrap());
    operations.create(&post, &reboot).await.unwrap();
    let reboot = eventually(&operations, "reboot", MachineOperation::is_finished).await;
    assert_eq!(reboot.phase(), OperationPhase::Failed);

    // An attempt that is already in progress reads the Machine for each session.
    let fence = nico_runtime::leader::Fence::open();
    let access = Access::new(client.clone(), "default", false).for_changes(&fence);
    let (mut machine, deadlines) = (environment.machine("nuc").await, Deadlines::default());
    let refused = access.connect(&machine, &deadlines).await.err();
    assert!(matches!(
        refused,
        Some(ConnectError::Access(AccessError::Duplicate { .. }))
    ));
    machine.status = None;
    let refused = access.connect(&machine, &deadlines).await.err();
    assert!(matches!(
        refused,
        Some(ConnectError::Access(AccessError::NotIdentified { .. }))
    ));

    environment.delete("w-02").await;
    let machine = environment.wait_for_machine("nuc", AVAILABLE).await;
    assert_eq!(machine.duplicate(), None);
}

#[tokio::test]
async fn a_clone_is_told_from_a_host_with_a_new_address() {
    let environment = start().await;
    let (host, clone) = (Host::booted("a"), Host::booted("z"));
    let (old, cloned) = (host.listen().await, clone.listen().await);
    environment.create("w-01", at(old.address())).await;
    environment.wait_for_machine("w-01", AVAILABLE).await;
    environment.create("w-02", at(cloned.address())).await;
    environment.wait_for_machine("w-02", AVAILABLE).await;

    let new = host.listen().await;
    drop(old);
    host.reboot("b");
    probe(&environment, "w-01", "admin").await;
    let refused = HasReason(REACHABLE, "ConnectionRefused");
    environment.wait_for_machine("w-01", refused).await;
    assert_eq!(probe(&environment, "w-02", "admin").await.duplicate(), None);
    environment.create("again", at(new.address())).await;
    let message = duplicate(&environment, "again").await;
    assert!(message.contains("w-01, which is unreachable"), "{message}");
}

#[tokio::test]
async fn exactly_one_machine_keeps_a_host_and_a_member_of_a_cluster_wins() {
    let mut environment = start().await;
    environment.stop_operator().await;
    let (host, names) = (Host::booted("a"), ["a", "b", "c", "d"]);
    let mut servers = Vec::new();
    for name in names {
        let server = host.listen().await;
        environment.create(name, at(server.address())).await;
        servers.push(server);
    }
    environment.start_operator();
    let mut unique = Vec::new();
    for name in names {
        let machine = environment
            .wait_for_machine(name, Machine::is_discoverable)
            .await;
        unique.extend(machine.duplicate().is_none().then(|| machine.name_any()));
    }
    assert_eq!(unique.len(), 1, "{unique:?}");

    // A restored member is newer than all the others, and is in another namespace.
    let (client, namespace) = (&environment.client, crate::environment::OPERATOR_NAMESPACE);
    let secret = environment.secrets().get("ssh").await.unwrap();
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "ssh"},
        "data": secret.data});
    let (secrets, apply) = (environment.operator_secrets(), PatchParams::apply("test"));
    secrets
        .patch("ssh", &apply, &Patch::Apply(secret))
        .await
        .unwrap();
    let mut member = Machine::new("z", at(servers[0].address()));
    member
        .labels_mut()
        .insert(labels::CLUSTER.to_owned(), "home".to_owned());
    let machines: Api<Machine> = Api::namespaced(client.clone(), namespace);
    machines
        .create(&PostParams::default(), &member)
        .await
        .unwrap();
    let message = duplicate(&environment, &unique[0]).await;
    assert!(
        message.contains(&format!("Machine {namespace}/z")),
        "{message}"
    );
    let member = eventually(&machines, "z", Machine::is_discoverable).await;
    assert_eq!(member.duplicate(), None);
}

#[tokio::test]
async fn a_host_is_not_used_while_the_configuration_of_its_deleted_machine_exists() {
    let environment = start().await;
    let owned = "boot a\nowner default old 1 home-old /nix/store/system\nend\n";
    let behaviour = Behaviour::new(key(1)).authorize(&key(2));
    let server = TestServer::start(behaviour.on_command(move |_| Reply::stdout(owned)));
    let server = server.await.unwrap();
    let api: Api<NixosConfiguration> = Api::namespaced(environment.client.clone(), "default");
    let spec = json!({"gitRepo": "file:///missing", "flake": "#a", "machineRef": {"name": "old"}});
    let configuration = NixosConfiguration::new("home-old", serde_json::from_value(spec).unwrap());
    api.create(&PostParams::default(), &configuration)
        .await
        .unwrap();
    environment.create("new", at(server.address())).await;
    let message = duplicate(&environment, "new").await;
    assert!(
        message.contains("home-old of the deleted Machine old"),
        "{message}"
    );

    let moved = Patch::Merge(json!({"spec": {"machineRef": {"name": "new"}}}));
    api.patch("home-old", &PatchParams::default(), &moved)
        .await
        .unwrap();
    assert_eq!(probe(&environment, "new", "admin").await.duplicate(), None);
}
