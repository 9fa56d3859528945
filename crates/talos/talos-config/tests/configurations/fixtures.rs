//! Configurations made from secrets that only look like ones.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use nico_talos_config::{Configuration, Input, Patch, Role, Secrets, Version, generate};
use serde_json::{Value, json};

pub(crate) const ENDPOINT: &str = "https://192.0.2.10:6443";
pub(crate) const KUBERNETES: Version = Version::new(1, 33, 1);

pub(crate) fn talos(minor: u32) -> Version {
    Version::new(1, minor, 0)
}

/// A bundle in which every value has the seed in it.
pub(crate) fn bundle(seed: &str) -> Value {
    let pem = |label: &str, name: &str| {
        STANDARD.encode(format!(
            "-----BEGIN {label}-----\n{name}{seed}\n-----END {label}-----\n"
        ))
    };
    let authority =
        |name: &str| json!({"crt": pem("CERTIFICATE", name), "key": pem("EC PRIVATE KEY", name)});
    json!({
        "cluster": {"id": format!("id{seed}"), "secret": format!("shared{seed}")},
        "secrets": {"bootstraptoken": format!("join.{seed}"), "secretboxencryptionsecret": format!("box{seed}")},
        "trustdinfo": {"token": format!("trust.{seed}")},
        "certs": {
            "etcd": authority("etcd"),
            "k8s": authority("k8s"),
            "k8saggregator": authority("aggregator"),
            "k8sserviceaccount": {"key": pem("RSA PRIVATE KEY", "account")},
            "os": authority("os"),
        },
    })
}

pub(crate) fn input(minor: u32) -> Input {
    let secrets = Secrets::from_value(&bundle("hush"), "secrets.yaml").unwrap();
    let mut input = Input::new("home", ENDPOINT, talos(minor), KUBERNETES, secrets);
    input.install_disk = Some("/dev/sda".to_owned());
    input
}

pub(crate) fn patch(text: &str) -> Patch {
    Patch::parse(&with_api_version(text), "patch.yaml", 1).unwrap()
}

/// Spares the cases a line in each document; no line is added.
pub(crate) fn with_api_version(text: &str) -> String {
    text.replace("{kind: ", "{apiVersion: v1alpha1, kind: ")
}

pub(crate) fn patched(mut configuration: Configuration, text: &str) -> Configuration {
    configuration.patch(&patch(text)).unwrap();
    configuration
}

pub(crate) fn control_plane(minor: u32, text: &str) -> Configuration {
    patched(generate(&input(minor), Role::ControlPlane), text)
}

pub(crate) fn worker(minor: u32, text: &str) -> Configuration {
    patched(generate(&input(minor), Role::Worker), text)
}

/// The configuration as a node gives it back, without origins and marks.
pub(crate) fn running(configuration: &Configuration) -> Configuration {
    Configuration::parse(&configuration.to_yaml(), "node").unwrap()
}

/// The documents as another parser reads them.
pub(crate) fn read(text: &str) -> Vec<Value> {
    serde_saphyr::from_multiple(text).unwrap()
}
