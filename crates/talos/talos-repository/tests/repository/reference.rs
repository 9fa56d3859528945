//! The repository of a real cluster, with other secrets than its own.

use std::fs;
use std::path::Path;

use nico_talos_config::Configuration;
use nico_talos_repository::Disk;

use crate::folder::{Folder, assert_has, differences, document, installed, version};

fn copy(from: &Path, name: &str, folder: &Folder) {
    for entry in fs::read_dir(from.join(name)).unwrap() {
        let name = format!("{name}/{}", entry.unwrap().file_name().display());
        if from.join(&name).is_dir() {
            copy(from, &name, folder);
        } else {
            folder.write(&name, fs::read(from.join(&name)).unwrap());
        }
    }
}

/// What talhelper sets for the first node before any patch, for talosctl.
const FIELDS: &str = r#"machine:
  install: {diskSelector: {serial: 24304A343650}, disk: {$patch: delete}}
  network:
    hostname: k8s-1
    interfaces:
      - deviceSelector: {hardwareAddr: "58:47:ca:79:7c:a2"}
        dhcp: false
        addresses: [192.168.1.98/24]
        routes: [{network: 0.0.0.0/0, gateway: 192.168.1.254}]
        mtu: 1500
        vip: {ip: 192.168.1.101}
cluster:
  network: {cni: {name: none}, podSubnets: [10.42.0.0/16], serviceSubnets: [10.43.0.0/16]}
"#;

#[test]
fn a_real_repository_gives_configurations_that_talosctl_accepts() {
    let Some(source) = nico_requirements::shared_or_skip("gitops/anton-2025-06") else {
        return;
    };
    let folder = Folder::new();
    copy(&source, "talos", &folder);
    assert_has(
        &folder.error(),
        &["cannot decrypt talos/talsecret.sops.yaml", "age1q39jt2f6"],
    );
    if !installed("talosctl") {
        return;
    }
    folder.run("talosctl gen secrets --force -o talos/talsecret.sops.yaml");
    let repository = folder.read();
    assert_eq!(
        (&*repository.name, repository.talos, repository.nodes.len()),
        ("anton", version("1.10.3"), 3)
    );
    assert_eq!(
        repository.nodes[2].disk,
        Some(Disk::Serial("24304A23705F".into()))
    );
    let ours = folder.configuration("1.10.3");
    folder.validate(&ours);

    let patches = "controller/admission-controller-patch controller/cluster global/machine-files \
                   global/machine-kubelet global/machine-network global/machine-sysctls global/machine-time";
    let patches: Vec<_> = patches
        .split(' ')
        .map(|name| format!("--config-patch-control-plane @talos/patches/{name}.yaml"))
        .collect();
    let theirs = folder.write("fields.yaml", FIELDS).run(&format!(
        "talosctl gen config anton https://192.168.1.101:6443 --with-secrets talos/talsecret.sops.yaml \
         --talos-version v1.10.3 --kubernetes-version 1.33.1 --additional-sans 127.0.0.1,192.168.1.101 \
         --install-image {} --config-patch-control-plane @fields.yaml {} -t controlplane -o -",
        repository.nodes[0].installer,
        patches.join(" ")
    ));
    assert_eq!(
        differences(
            &Configuration::parse(&theirs, "theirs").unwrap(),
            &ours,
            "1.10.3"
        ),
        [""; 0]
    );

    // With the documents of 1.12, Talos takes no JSON patch.
    let patch = "talos/patches/controller/admission-controller-patch.yaml";
    assert_has(
        &folder
            .replace("talos/talenv.yaml", "v1.10.3", "v1.12.6")
            .error(),
        &[patch],
    );
    folder.write(
        patch,
        "cluster: {apiServer: {admissionControl: {$$patch: delete}}}",
    );
    let ours = folder.configuration("1.12.6");
    assert_eq!(
        document(&ours, "Layer2VIPConfig/192.168.1.101")["link"],
        "ethSel0"
    );
    folder.validate(&ours);
}
