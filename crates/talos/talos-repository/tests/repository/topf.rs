//! A repository for topf, in the manner of onedr0p/cluster-template.

use nico_sops::Keys;
use nico_talos_config::{Configuration, Role, Schematic};
use nico_talos_repository::{Disk, Repository, Tool};
use serde_json::json;

use crate::folder::{
    Folder, SCHEMATIC, assert_has, data, differences, document, installed, plain_secrets, version,
};

const TOPF: &str = r#"clusterName: home
clusterEndpoint: https://192.0.2.10:6443
talosVersion: v1.12.6
kubernetesVersion: v1.34.1
secretsPath: secrets.sops.yaml
schematicId: "@schematic.yaml.tpl"
data: {gateway: 192.0.2.254}
nodes:
  - host: one
    ip: 192.0.2.1
    role: control-plane
    schematicId: SCHEMATIC
    secureboot: true
    data: {disk: "", serial: S1, mac: "02:00:00:00:00:01", mtu: 1500, modules: [nbd, tun]}
  - host: two
    ip: 192.0.2.2
    role: worker
    talosVersion: 1.12.5
    data: {disk: /dev/vda, serial: "", mac: "02:00:00:00:00:02", mtu: 9000, modules: []}
"#;

const INSTALL: &str = r#"machine:
  install:
    {{- with .Node.Data.serial }}
    diskSelector: {serial: {{ quote . }}}
    {{- else }}
    disk: {{ .Node.Data.disk }}
    {{- end }}
"#;

const NETWORK: &str = r#"apiVersion: v1alpha1
kind: HostnameConfig
auto: "off"
hostname: {{ .Node.Host }}
---
apiVersion: v1alpha1
kind: LinkAliasConfig
name: card
selector:
  match: glob("{{ .Node.Data.mac }}", mac(link.hardware_addr))
{{- if eq .Node.Role "control-plane" }}
---
{apiVersion: v1alpha1, kind: Layer2VIPConfig, name: 192.0.2.10, link: bond0}
{{- end }}
---
apiVersion: v1alpha1
kind: BondConfig
name: bond0
bondMode: active-backup
links: [card]
mtu: {{ .Node.Data.mtu }}
addresses: [{address: "{{ .Node.IP }}/24"}]
routes: [{gateway: {{ .Data.gateway }} }]
"#;

const MODULES: &str = "{{- if .Node.Data.modules }}\nmachine:\n  kernel:\n    modules:\n\
                       {{- range .Node.Data.modules }}\n      - name: {{ . }}\n{{- end }}\n{{- end }}\n";

fn repository() -> Folder {
    let folder = Folder::new();
    let name = |name| format!("machine: {{certSANs: [{name}]}}");
    let schematic =
        "customization: {systemExtensions: {officialExtensions: [siderolabs/{{ .Node.Host }}]}}";
    folder
        .write("age.key", data("classic.key"))
        .write("talos/secrets.sops.yaml", data("talsecret.sops.yaml"))
        .write("talos/topf.yaml", TOPF.replace("SCHEMATIC", SCHEMATIC))
        .write("talos/schematic.yaml.tpl", schematic)
        .write("talos/all/00-install.yaml.tpl", INSTALL)
        .write("talos/all/20-network.yaml.tpl", NETWORK)
        .write("talos/all/30-modules.yaml.tpl", MODULES)
        .write("talos/all/40-names/a.yml", name("first"))
        .write(
            "talos/all/50-names.yaml",
            name("second") + "\n---\n" + &name("third"),
        )
        .write("talos/all/README.md", "Not a patch.")
        .write("talos/control-plane/00-a.yaml", name("role"))
        .write(
            "talos/control-plane/10-b.yaml",
            "cluster: {apiServer: {admissionControl: {$patch: delete}}}",
        )
        .write("talos/worker/00-a.sops.yaml", data("patch.sops.yaml"))
        .write("talos/node/one/00-a.yaml", name("own"));
    folder
}

#[test]
fn nodes_have_what_their_patches_say() {
    let repository = repository().read();
    assert_eq!(
        (repository.tool(), repository.warnings.len()),
        (Tool::Topf, 0)
    );
    let [one, two] = &repository.nodes[..] else {
        panic!("{repository:?}");
    };
    assert_eq!(
        one.installer.to_string(),
        format!("factory.talos.dev/metal-installer-secureboot/{SCHEMATIC}:v1.12.6")
    );
    assert_eq!(
        (one.role, &one.disk, &one.extensions),
        (Role::ControlPlane, &Some(Disk::Serial("S1".into())), &None)
    );
    assert_eq!(
        (&*one.addresses[0], &*one.macs[0]),
        ("192.0.2.1", "02:00:00:00:00:01")
    );
    let id = Schematic::with_extensions(&["siderolabs/two"]).id();
    assert_eq!(
        two.installer.to_string(),
        format!("factory.talos.dev/metal-installer/{id}:v1.12.5")
    );
    assert_eq!(two.extensions, Some(vec!["siderolabs/two".into()]));
    assert_eq!(
        (two.role, &two.disk),
        (Role::Worker, &Some(Disk::Path("/dev/vda".into())))
    );
    assert_eq!(two.origin.to_string(), "talos/topf.yaml:15");
}

#[test]
fn patches_are_applied_by_folder_and_name() {
    let folder = repository();
    let repository = folder.read();
    let [one, two] = [0, 1].map(|index| {
        repository
            .configuration(&repository.nodes[index], repository.talos)
            .unwrap()
    });
    let (first, second) = (document(&one, "v1alpha1"), document(&two, "v1alpha1"));
    assert_eq!(
        first["machine"]["certSANs"],
        json!(["first", "second", "third", "role", "own"])
    );
    assert_eq!(
        first["machine"]["kernel"]["modules"],
        json!([{"name": "nbd"}, {"name": "tun"}])
    );
    assert!(first["cluster"]["apiServer"]["admissionControl"].is_null());
    assert_eq!(
        second["machine"]["certSANs"],
        json!(["first", "second", "third"])
    );
    assert_eq!(second["machine"]["env"]["TOKEN"], "hunter2-of-patch");
    assert!(one.vip().is_some() && two.vip().is_none());
    folder.validate(&one);
    folder.validate(&two);
}

#[test]
fn talosctl_makes_the_same_of_the_same_patches() {
    if !installed("talosctl") {
        return;
    }
    let folder = repository();
    for name in [
        "00-install.yaml.tpl",
        "20-network.yaml.tpl",
        "30-modules.yaml.tpl",
        "50-names.yaml",
    ] {
        std::fs::remove_file(folder.path("talos/all").join(name)).unwrap();
    }
    folder
        .write("secrets.yaml", plain_secrets())
        .write("talos/all/00.yaml", "machine: {install: {disk: /dev/sda}}");
    let repository = folder.read();
    let image = &repository.nodes[0].installer;
    let patches = [
        "all/40-names/a.yml",
        "control-plane/00-a.yaml",
        "control-plane/10-b.yaml",
        "node/one/00-a.yaml",
    ];
    let patches = patches
        .map(|patch| format!("--config-patch-control-plane @talos/{patch}"))
        .join(" ");
    for talos in ["1.10.3", "1.12.6"] {
        let theirs = folder.run(&format!(
            "talosctl gen config home https://192.0.2.10:6443 --with-secrets secrets.yaml --talos-version v{talos} \
             --kubernetes-version 1.34.1 --install-image {image} {patches} -t controlplane -o -"
        ));
        let ours = repository
            .configuration(&repository.nodes[0], version(talos))
            .unwrap();
        let found = differences(
            &Configuration::parse(&theirs, "theirs").unwrap(),
            &ours,
            talos,
        );
        assert_eq!(found, [""; 0], "{talos}");
    }
}

#[test]
fn from_talos_1_14_on_the_image_is_in_a_document() {
    let folder = repository();
    for name in ["all", "control-plane"] {
        std::fs::remove_dir_all(folder.path("talos").join(name)).unwrap();
    }
    let node = folder
        .replace("talos/topf.yaml", "v1.12.6", "v1.14.0")
        .read()
        .nodes
        .remove(0);
    let expected = json!({
        "installer": {"image": node.installer.to_string()},
        "provisioning": {"diskSelector": {"match": "disk.dev_path == \"/dev/sda\""}, "wipe": false},
    });
    assert_eq!(
        document(&folder.configuration("1.14.0"), "UnattendedInstallConfig"),
        expected
    );
    assert_eq!(node.installer.version(), Some(version("1.14.0")));
}

#[test]
fn a_difference_names_the_line_of_the_template_and_hides_what_is_secret() {
    let folder = repository();
    let running = folder
        .write("talos/all/90.yaml.tpl", "machine: {env: {A: a}}")
        .configuration("1.12.6");
    folder.replace("talos/topf.yaml", "1500", "1400");
    folder.write(
        "talos/all/90.yaml.tpl",
        "machine: {env: {A: {{ env \"FROM_OUTSIDE\" | b64enc }} }}",
    );
    let found = differences(&running, &folder.configuration("1.12.6"), "1.12.6");
    assert_eq!(found.len(), 2, "{found:?}");
    assert_has(
        &found.join("\n"),
        &[
            "mtu talos/all/20-network.yaml.tpl:21",
            "A talos/all/90.yaml.tpl:1 secret",
        ],
    );
}

#[test]
fn what_cannot_be_read_is_named() {
    for (old, new, expected) in [
        (
            "secretsPath:",
            "secretsProvider:",
            "talos/topf.yaml:5: cannot run `secrets.sops.yaml`",
        ),
        (
            "secretsPath: secrets.sops.yaml",
            "",
            "talos/secrets.yaml is missing",
        ),
        (
            "gateway: 192.0.2.254",
            "gateway: 'ref+file://missing'",
            "talos/topf.yaml:7: cannot run `vals`",
        ),
        (
            "role: worker",
            "role: master",
            "talos/topf.yaml:17: `role` must be",
        ),
        (
            SCHEMATIC,
            "613e",
            "talos/topf.yaml:12: `schematicId` must be",
        ),
        (
            "mtu: 9000, ",
            "",
            "talos/all/20-network.yaml.tpl:21: nico does not support `.Node.Data.mtu`",
        ),
        (
            "nodes:",
            "patchesDir: gone\nnodes:",
            "talos/topf.yaml:8: `patchesDir` is not a directory",
        ),
    ] {
        assert_has(
            &repository().replace("talos/topf.yaml", old, new).error(),
            &[expected],
        );
    }
    let error = repository()
        .write("talos/all/a.yaml", "- {op: remove, path: /a}")
        .error();
    assert_has(
        &error,
        &["talos/all/a.yaml:1: topf does not accept JSON patches"],
    );
}

#[test]
fn files_that_do_not_do_what_they_seem_to_are_warnings() {
    let folder = repository();
    folder
        .write("talos/all/a.yaml", "{}")
        .write("talos/all/b.yaml.off", "debug: true")
        .write("talos/node/on/a.yaml", "");
    let expected = [
        "talos/all/a.yaml: the patch is empty",
        "talos/all/b.yaml.off: topf applies this file as a patch",
        "talos/node/on: ",
    ];
    assert_has(&folder.read().warnings.join("\n"), &expected);
}

#[test]
fn patches_can_be_written_for_the_running_version_or_for_both() {
    let folder = Folder::new();
    let topf = "clusterName: home\nclusterEndpoint: https://192.0.2.10:6443\ntalosVersion: v1.14.1\n\
                kubernetesVersion: v1.35.4\nnodes: [{host: one, role: control-plane}]";
    let both = r#"{{ if semverCompare ">= 1.14.0-0" (.Node.RuntimeData.TalosVersion | default .TalosVersion) }}
{apiVersion: v1alpha1, kind: KubeProxyConfig, enabled: false}
{{ else }}
cluster: {proxy: {disabled: true}}
{{ end }}"#;
    folder
        .write("talos/topf.yaml", topf)
        .write("talos/secrets.yaml", plain_secrets())
        .write("talos/all/proxy.yaml.tpl", both);
    assert_eq!(folder.read().warnings, [""; 0]);
    assert_eq!(
        document(&folder.configuration("1.13.9"), "v1alpha1")["cluster"]["proxy"]["disabled"],
        true
    );
    assert_eq!(
        document(&folder.configuration("1.14.1"), "KubeProxyConfig")["enabled"],
        false
    );

    for (patch, problem) in [
        (
            "cluster: {apiServer: {admissionControl: {$patch: delete}}}",
            "does not exist",
        ),
        (
            "machine: {kubelet: {extraConfig: {maxPods: 200}}}",
            "cannot be combined with KubeletConfig",
        ),
    ] {
        folder.write("talos/all/old.yaml", patch);
        let repository = folder.read();
        assert_eq!(
            repository.nodes[0].installer.version(),
            Some(version("1.14.1"))
        );
        let expected = [
            "must be rewritten after the upgrade to 1.14: talos/all/old.yaml:1",
            problem,
        ];
        assert_has(&repository.warnings.join("\n"), &expected);
    }
}

#[test]
fn providers_add_nodes_and_supply_the_secrets() {
    let folder = repository();
    let script = r#"#!/bin/sh
case "$*" in
"nodes home") echo '[{host: three, ip: 192.0.2.3, role: worker, data: {disk: /dev/vda, serial: "", mac: "02:00:00:00:00:03", mtu: 1500, modules: []}}]' ;;
"secrets get home") cat bundle ;;
"secrets put home") cat >"$(cat target)" ;;
*) exit 1 ;;
esac
"#;
    let providers = "secretsProvider: ./provider\nnodesProvider: ./provider";
    folder
        .write("talos/script", script)
        .write("talos/bundle", plain_secrets())
        .replace(
            "talos/topf.yaml",
            "secretsPath: secrets.sops.yaml",
            providers,
        );
    folder.run("install -m 755 talos/script talos/provider");
    assert_eq!(folder.read().nodes.len(), 3);
    folder.write("talos/bundle", "");
    assert_has(
        &folder.error(),
        &["the output of `./provider secrets get home` is missing"],
    );

    let keys = Keys::default();
    let new = Repository::read_without_secrets(folder.path(""), &keys).unwrap();
    folder.write("talos/target", "lost");
    let error = new.create_secrets(&keys).unwrap_err().to_string();
    assert_has(&error, &["talos/topf.yaml:5: cannot store the new secrets"]);
    folder.write("talos/target", "bundle");
    assert!(new.create_secrets(&keys).unwrap());
    let stored = folder.text("talos/bundle");
    assert!(!new.create_secrets(&keys).unwrap());
    assert_eq!(folder.text("talos/bundle"), stored);
    assert!(folder.read().secrets().is_some() && !folder.path("talos/secrets.yaml").exists());
}
