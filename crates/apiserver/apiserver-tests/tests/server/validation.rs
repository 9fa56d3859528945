//! The checks that the embedding program adds to those of a schema.

use std::sync::Arc;

use kube::Api;
use kube::api::{Patch, PatchParams, PostParams};
use nico_apiserver::Server;
use nico_apiserver_storage::Memory;
use nico_objects::Cause;
use serde_json::{Value, json};

use crate::support;
use crate::support::definitions::{self, Machine, MachineSpec};

fn privileged_port(object: &Value) -> Vec<Cause> {
    let port = &object["spec"]["sshPort"];
    let is_privileged = port.as_u64().is_some_and(|it| it < 1024);
    Vec::from_iter(is_privileged.then(|| Cause::invalid("spec.sshPort", port, "is privileged")))
}

#[tokio::test]
async fn a_new_error_is_refused_and_a_stored_one_is_tolerated() {
    let machine = |name| {
        let spec = MachineSpec {
            hostname: "a".to_owned(),
            ssh_key_secret_ref: json!({"name": "a"}),
            ssh_port: Some(22),
        };
        Machine::new(name, spec)
    };
    let (storage, create) = (Arc::new(Memory::default()), PostParams::default());
    let builder = || Server::builder().storage(storage.clone());
    let server = builder().start().await.unwrap();
    let client = support::client(&server).await;
    definitions::install(&client).await;
    let machines: Api<Machine> = Api::default_namespaced(client);
    machines.create(&create, &machine("old")).await.unwrap();
    server.shutdown().await;

    let server = builder().validation(privileged_port).start().await.unwrap();
    let machines: Api<Machine> = Api::default_namespaced(support::client(&server).await);
    let error = machines.create(&create, &machine("new")).await.unwrap_err();
    let expected = "spec.sshPort: Invalid value: 22: is privileged";
    assert!(error.to_string().contains(expected), "{error}");
    for (spec, is_accepted) in [
        (json!({"hostname": "b"}), true),
        (json!({"sshPort": 23}), false),
        (json!({"sshPort": 2222}), true),
        (json!({"sshPort": 22}), false),
    ] {
        let patch = Patch::Merge(json!({"spec": spec}));
        let patched = machines.patch("old", &PatchParams::default(), &patch).await;
        assert_eq!(patched.is_ok(), is_accepted, "{spec}: {patched:?}");
    }
}
