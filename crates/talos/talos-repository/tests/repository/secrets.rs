//! A new cluster: reading without secrets, and making them.

use std::fs;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use nico_sops as sops;
use nico_sops::Keys;
use nico_talos_repository::Repository;
use rsa::pkcs1::DecodeRsaPrivateKey as _;
use rsa::traits::PublicKeyParts as _;
use serde_json::Value;

use crate::folder::{Folder, assert_has, data, installed, plain_secrets, recipient};

const FILE: &str = "talos/talsecret.sops.yaml";

/// A repository without secrets, with this rule in `.sops.yaml`.
fn new_cluster(rule: &str) -> Folder {
    let folder = Folder::with_node("");
    fs::remove_file(folder.path(FILE)).unwrap();
    let rule = rule.replace("CLASSIC", &recipient("classic.key"));
    folder.write(".sops.yaml", format!("creation_rules: [{{{rule}}}]"));
    folder
}

fn read(folder: &Folder) -> Repository {
    Repository::read_without_secrets(folder.path(""), &Keys::default()).unwrap()
}

fn create(repository: &Repository) -> Result<bool, String> {
    let created = repository.create_secrets(&Keys::default());
    created.map_err(|error| error.to_string())
}

fn names(folder: &Folder) -> Vec<String> {
    let entries = fs::read_dir(folder.path("talos")).unwrap();
    let names = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let mut names: Vec<_> = names.collect();
    names.sort();
    names
}

/// The keys of a bundle, with the first line of each PEM and the length of each other value.
fn form(value: &Value) -> String {
    let Some(text) = value.as_str() else {
        let fields = value.as_object().unwrap().iter();
        let fields = fields.map(|(key, value)| format!("{key}({})", form(value)));
        return fields.collect();
    };
    match BASE64_STANDARD.decode(text).map(String::from_utf8) {
        Ok(Ok(pem)) if pem.starts_with("-----") => pem.lines().next().unwrap().to_owned(),
        _ => text.len().to_string(),
    }
}

#[test]
fn without_secrets_the_nodes_are_known_and_no_configuration() {
    let folder = new_cluster("age: CLASSIC");
    let new = read(&folder);
    assert_eq!(new.nodes, Folder::with_node("").read().nodes);
    assert_eq!(new.endpoint(), "https://192.0.2.10:6443");
    assert_eq!(new.folder(), folder.path("talos"));
    assert_eq!(new.secrets_file(), Some(&*folder.path(FILE)));
    assert!(new.secrets().is_none());
    let error = new.configuration(&new.nodes[0], new.talos).err().unwrap();
    assert_has(&error.to_string(), &[FILE, "does not exist yet"]);
    assert_has(&folder.error(), &[FILE, "lock you out"]);

    folder.write(FILE, data("talsecret.sops.yaml"));
    assert!(read(&folder).secrets().unwrap() == folder.read().secrets().unwrap());
}

#[test]
fn of_two_at_once_one_makes_secrets_that_talosctl_accepts() {
    let folder =
        new_cluster(r"path_regex: '^talos/.*\.sops\.yaml', mac_only_encrypted: true, age: CLASSIC");
    let new = read(&folder);
    let mut outcomes = std::thread::scope(|scope| {
        let both = [(); 2].map(|()| scope.spawn(|| create(&new).unwrap()));
        both.map(|thread| thread.join().unwrap())
    });
    outcomes.sort_unstable();
    assert_eq!(outcomes, [false, true]);
    let text = folder.text(FILE);
    assert_eq!((create(&new), folder.text(FILE)), (Ok(false), text.clone()));
    assert_eq!(names(&folder), ["talconfig.yaml", "talsecret.sops.yaml"]);

    let keys = Keys::from_text(&data("classic.key"));
    let bundle = sops::decrypt(&text, FILE, &keys)
        .unwrap()
        .unwrap()
        .remove(0);
    assert_eq!(form(&bundle), form(&plain_secrets().parse().unwrap()));
    let key = bundle["certs"]["k8sserviceaccount"]["key"]
        .as_str()
        .unwrap();
    let key = String::from_utf8(BASE64_STANDARD.decode(key).unwrap()).unwrap();
    assert_eq!(rsa::PrivateKey::from_pkcs1_pem(&key).unwrap().size(), 256);
    folder.validate(&folder.configuration("1.12.6"));
    if installed("talosctl") {
        folder.write("plain.yaml", bundle.to_string());
        folder.run("talosctl gen config home https://192.0.2.10:6443 --with-secrets plain.yaml");
        for role in ["controlplane", "worker"] {
            folder.run(&format!(
                "talosctl validate --mode metal --config {role}.yaml"
            ));
        }
        assert!(
            folder
                .run("talosctl config info --talosconfig talosconfig")
                .contains("os:admin")
        );
    }
}

#[test]
fn topf_gets_its_secrets_where_it_looks_for_them() {
    let folder = new_cluster("path_regex: ^secret/, age: CLASSIC");
    fs::remove_file(folder.path("talos/talconfig.yaml")).unwrap();
    let topf = "clusterName: home\nclusterEndpoint: https://192.0.2.10:6443\ntalosVersion: v1.12.6\n\
                kubernetesVersion: v1.34.1\nsecretsPath: ../secret/talos.yaml\n\
                nodes: [{host: one, role: control-plane}]";
    let new = read(folder.write("talos/topf.yaml", topf));
    assert_eq!(create(&new), Ok(true));
    assert!(sops::is_encrypted(&folder.text("secret/talos.yaml")));
    assert_eq!(folder.read().nodes, new.nodes);
    assert_eq!(new.talosconfig_path(), folder.path("talos/talosconfig"));
}

#[test]
fn secrets_that_would_be_lost_or_readable_are_not_written() {
    let foreign = format!("age: {}", recipient("post-quantum.key"));
    for (rule, expected) in [
        (
            "path_regex: ^kubernetes/",
            r"add `- {path_regex: 'talos/talsecret\.sops\.yaml'",
        ),
        ("age: CLASSIC, encrypted_regex: ^key$", "in plain text"),
        (&foreign, "no key matches"),
        ("", "there is no .sops.yaml"),
    ] {
        let folder = new_cluster(rule);
        if rule.is_empty() {
            fs::remove_file(folder.path(".sops.yaml")).unwrap();
        }
        assert_has(&create(&read(&folder)).unwrap_err(), &[FILE, expected]);
        assert_eq!(names(&folder), ["talconfig.yaml"]);
    }
}

#[test]
fn a_damaged_or_lost_file_is_no_reason_for_new_secrets() {
    let folder = new_cluster("age: CLASSIC");
    let (new, whole) = (read(&folder), data("talsecret.sops.yaml"));
    for length in [0, 5, 12, 60, whole.len() / 2, whole.len() - 60] {
        folder.write(FILE, &whole[..length]);
        assert_has(&create(&new).unwrap_err(), &[FILE, "restore"]);
        assert_eq!(folder.text(FILE), whole[..length]);
    }
    let old = read(folder.write(FILE, &whole));
    fs::remove_file(folder.path(FILE)).unwrap();
    assert_has(&create(&old).unwrap_err(), &["lock you out"]);

    std::os::unix::fs::symlink("/unmounted/secrets.yaml", folder.path(FILE)).unwrap();
    assert_has(&create(&new).unwrap_err(), &["cannot read", FILE]);
    fs::remove_file(folder.path(FILE)).unwrap();

    folder.write("talos/talsecret.yaml", plain_secrets());
    assert_eq!(create(&new), Ok(false));
    assert_eq!(names(&folder), ["talconfig.yaml", "talsecret.yaml"]);
}
