//! Generation, against Talos' expected files and `talosctl gen config`.

use std::fs;

use nico_talos_config::{Cni, Configuration, Input, Patch, Role, Secrets, Version, generate};
use serde_json::json;

use crate::fixtures::{ENDPOINT, KUBERNETES, bundle, control_plane, input, read, talos};
use crate::talosctl::Talosctl;

const ROLES: [Role; 2] = [Role::ControlPlane, Role::Worker];

fn texts(texts: &[&str]) -> Vec<String> {
    texts.iter().map(|text| (*text).to_owned()).collect()
}

#[track_caller]
fn assert_same(ours: &Configuration, expected: &str, name: &str) {
    let (documents, expected) = (read(&ours.to_yaml()), read(expected));
    for (document, expected) in documents.iter().zip(&expected) {
        assert_eq!(document, expected, "{name}");
    }
    assert_eq!(documents.len(), expected.len(), "{name}");
    assert_eq!(ours.documents(), documents, "{name}");
}

#[test]
fn every_expected_file_of_talos_is_generated() {
    let Some(root) = nico_requirements::shared_or_skip("talos") else {
        return;
    };
    let folders = fs::read_dir(&root).unwrap();
    let text = |name: &str| fs::read_to_string(root.join(name)).unwrap();
    let secrets = Secrets::parse(&text("secrets.yaml"), "secrets.yaml").unwrap();
    let mut compared = 0;
    for folder in folders
        .map(Result::unwrap)
        .filter(|entry| entry.path().is_dir())
    {
        let series = folder.file_name().into_string().unwrap();
        let version: Version = format!("{series}.0").parse().unwrap();
        let base = Input::new(
            "base",
            "https://base:6443",
            version,
            Version::new(1, 28, 0),
            secrets.clone(),
        );
        let overrides = Input {
            api_server_sans: texts(&["foo", "bar"]),
            machine_sans: texts(&["foo", "bar"]),
            allow_scheduling_on_control_planes: true,
            dns_domain: "example.com".to_owned(),
            install_disk: Some("/dev/vda".to_owned()),
            kernel_arguments: texts(&["foo=bar", "bar=baz"]),
            local_api_server_port: Some(5443),
            sysctls: [("foo".to_owned(), "bar".to_owned())].into(),
            cni: Some(Cni::Custom(texts(&["https://example.com/cni.yaml"]))),
            registry_mirrors: [(
                "ghcr.io".to_owned(),
                texts(&["https://ghcr.io.my-mirror.com"]),
            )]
            .into(),
            ..base.clone()
        };
        let patch = if version.minor < 14 {
            "patch-pre14.yaml"
        } else {
            "patch.yaml"
        };
        let patch = Patch::parse(&text(patch), patch, 1).unwrap();
        for file in fs::read_dir(folder.path()).unwrap() {
            let name = format!("{series}/{}", file.unwrap().file_name().display());
            let role = ROLES
                .into_iter()
                .find(|role| name.contains(role.machine_type()))
                .unwrap();
            let mut ours = generate(&base, role);
            if name.contains("overrides") {
                ours = generate(&overrides, role);
                ours.patch(&patch).unwrap();
            }
            assert_same(&ours, &text(&name), &name);
            assert_eq!(Configuration::parse(&text(&name), &name).unwrap(), ours);
            // Talos' own file has kernel arguments beside grubUseUKICmdline, which it refuses.
            let is_refused = name.contains("overrides") && matches!(version.minor, 12 | 13);
            assert_eq!(
                ours.validate(version).len(),
                usize::from(is_refused),
                "{name}"
            );
            compared += 1;
        }
    }
    assert!(compared > 0);
}

#[test]
fn talosctl_generates_the_same_for_every_minor_and_accepts_ours() {
    let Some(talosctl) = Talosctl::find() else {
        return;
    };
    // The contract of 1.6 has no RSA key, which takes seconds to make.
    talosctl.run("gen secrets --talos-version v1.6").unwrap();
    let secrets = Secrets::parse(&talosctl.read("secrets.yaml"), "secrets.yaml").unwrap();
    for minor in 3..=12 {
        let endpoint = [
            ENDPOINT,
            "https://[2001:db8::1]:6443",
            "https://api.example.com",
        ][minor as usize % 3];
        let input = Input {
            api_server_sans: texts(&["a.example.com", "127.0.0.1"]),
            machine_sans: texts(&["a.example.com", "127.0.0.1"]),
            dns_domain: "home.arpa".to_owned(),
            install_disk: Some("/dev/nvme0n1".to_owned()),
            installer_image: Some("mirror:5000/installer:v1".to_owned()),
            registry_mirrors: [
                ("*".to_owned(), texts(&["https://b", "https://a"])),
                ("docker.io".to_owned(), texts(&["https://c"])),
            ]
            .into(),
            discovery: minor % 4 != 1,
            ..Input::new("true", endpoint, talos(minor), KUBERNETES, secrets.clone())
        };
        let arguments = format!(
            "gen config true {endpoint} --talos-version v1.{minor} --kubernetes-version {KUBERNETES} --force \
             --with-secrets secrets.yaml --with-docs=false --with-examples=false --dns-domain home.arpa \
             --additional-sans a.example.com,127.0.0.1 --install-disk /dev/nvme0n1 \
             --install-image mirror:5000/installer:v1 --with-cluster-discovery={} \
             --registry-mirror docker.io=https://c --registry-mirror *=https://b --registry-mirror *=https://a",
            input.discovery
        );
        talosctl.run(&arguments).unwrap();
        for role in ROLES {
            let ours = generate(&input, role);
            let name = format!("{}.yaml", role.machine_type());
            assert_same(&ours, &talosctl.read(&name), &format!("1.{minor} {name}"));
            if [3, 11, 12].contains(&minor) {
                talosctl.write("ours.yaml", &ours.to_yaml());
                talosctl
                    .run("validate --mode metal --config ours.yaml")
                    .unwrap();
            }
        }
    }
}

#[test]
fn the_contracts_that_talosctl_lacks_differ_from_their_neighbours_in_this() {
    let expected = control_plane(12, "machine: {network: {$patch: delete}}");
    assert_eq!(control_plane(13, ""), expected);
    for minor in [15, 99] {
        assert_eq!(control_plane(minor, ""), control_plane(14, ""));
    }
}

#[test]
fn without_a_cni_there_is_no_flannel() {
    let without = |minor| {
        generate(
            &Input {
                cni: Some(Cni::None),
                ..input(minor)
            },
            Role::ControlPlane,
        )
    };
    assert_eq!(
        without(13),
        control_plane(13, "cluster: {network: {cni: {name: none}}}")
    );
    assert_eq!(
        without(14),
        control_plane(14, "{kind: KubeFlannelCNIConfig, $patch: delete}")
    );
}

#[test]
fn a_bundle_from_before_secretbox_keeps_its_key() {
    let mut old = bundle("hush");
    old["secrets"] = json!({"bootstraptoken": "a.b", "aescbcencryptionsecret": "old"});
    let secrets = Secrets::from_value(&old, "secrets.yaml").unwrap();
    let [before, after] = [13, 14].map(|minor| {
        generate(
            &Input {
                secrets: secrets.clone(),
                ..input(minor)
            },
            Role::ControlPlane,
        )
    });
    assert_eq!(
        before.documents()[0]["cluster"]["aescbcEncryptionSecret"],
        "old"
    );
    assert!(after.to_yaml().contains("aescbc:"));
}

#[test]
fn a_damaged_bundle_is_named_and_not_quoted() {
    for (pointer, value, expected) in [
        (
            "/certs/os/key",
            json!("hush!"),
            "s.yaml: certs.os.key is not base64-encoded PEM",
        ),
        (
            "/cluster/id",
            json!("ENC[AES256_GCM,data:hush]"),
            "s.yaml: cluster.id is still encrypted with SOPS",
        ),
        (
            "/trustdinfo",
            json!(null),
            "s.yaml: trustdinfo.token is missing",
        ),
    ] {
        let mut damaged = bundle("hush");
        *damaged.pointer_mut(pointer).unwrap() = value;
        let error = Secrets::from_value(&damaged, "s.yaml")
            .unwrap_err()
            .to_string();
        assert!(
            error.starts_with(expected) && !error.contains("hush"),
            "{error}"
        );
    }
    let input = input(14);
    let shown = format!(
        "{input:?} {:?} {:?}",
        input.secrets.os_ca(),
        generate(&input, Role::ControlPlane)
    );
    assert!(!shown.contains("hush"), "{shown}");
}
