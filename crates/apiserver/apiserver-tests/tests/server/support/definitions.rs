//! NICO's own custom resources, as samples. They are read from `crds/`, so that a change to their Rust types does not
//! rebuild these tests.

use std::fs;
use std::path::Path;
use std::time::Duration;

use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::api::{Api, PostParams};
use kube::runtime::wait::{await_condition, conditions};
use kube::{Client, CustomResource, ResourceExt};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::time::timeout;

/// The fields of a Machine that the tests use.
#[derive(Clone, CustomResource, Debug, Deserialize, Serialize)]
#[kube(group = "nio.homystack.com", version = "v1alpha1", kind = "Machine")]
#[kube(namespaced, status = "Value", schema = "disabled")]
#[serde(rename_all = "camelCase")]
pub(crate) struct MachineSpec {
    pub hostname: String,
    pub ssh_key_secret_ref: Value,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ssh_port: Option<u32>,
}

/// Creates all definitions, and waits until they are established.
pub(crate) async fn install(client: &Client) {
    let definitions: Api<CustomResourceDefinition> = Api::all(client.clone());
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../crds");
    for file in fs::read_dir(directory).expect("the directory is readable") {
        let path = file.expect("the directory is readable").path();
        let text = fs::read_to_string(path).expect("the file is readable");
        let definition = serde_saphyr::from_str(&text).expect("the file is a definition");
        let created = definitions
            .create(&PostParams::default(), &definition)
            .await;
        let name = created.expect("the definition is accepted").name_any();
        let established =
            await_condition(definitions.clone(), &name, conditions::is_crd_established());
        timeout(Duration::from_secs(20), established)
            .await
            .expect("the definition is established in time")
            .expect("the definition can be watched");
    }
}
