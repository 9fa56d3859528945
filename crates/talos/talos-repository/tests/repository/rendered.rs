//! Folders of finished machine configurations.

use nico_talos_config::Role;
use nico_talos_repository::{Repository, Tool};

use crate::folder::{Folder, assert_has, installed, version};

/// A control plane with a static address, and a worker that leaves all to DHCP, rendered into `out/`.
fn rendered() -> Folder {
    let folder = Folder::with_node(
        "    networkInterfaces: [{interface: eth0, addresses: [192.0.2.1/24], vip: {ip: 192.0.2.10}}]
  - {hostname: two, ipAddress: 192.0.2.2, ignoreHostname: true, installDisk: /dev/sda}",
    );
    let repository = folder.read();
    for node in &repository.nodes {
        let configuration = repository.configuration(node, repository.talos).unwrap();
        folder.write(
            &format!("out/home-{}.yaml", node.name),
            configuration.to_yaml(),
        );
    }
    folder
}

fn read(folder: &Folder) -> Result<Repository, String> {
    Repository::rendered(folder.path("out")).map_err(|error| error.to_string())
}

#[test]
fn each_file_is_a_node() {
    let folder = rendered();
    folder
        .write("out/talosconfig", "context: home")
        .write("out/patch.yaml", "machine: {type: worker}");
    let repository = read(&folder).unwrap();
    assert_eq!(
        (&*repository.name, repository.tool()),
        ("home", Tool::Rendered)
    );
    assert_eq!(
        (repository.talos, repository.kubernetes),
        (version("1.12.6"), version("1.34.1"))
    );
    assert_eq!(
        repository.talosconfig(),
        Some(folder.path("out/talosconfig"))
    );
    assert_eq!(
        repository.warnings,
        ["out/patch.yaml: skipped, because the file is not a complete machine configuration"]
    );
    assert!(repository.secrets().is_none());
    let [one, two] = &repository.nodes[..] else {
        panic!("{repository:?}");
    };
    assert_eq!(one.addresses, ["192.0.2.1"]);
    assert_eq!(
        (&*two.name, two.role, two.addresses.len()),
        ("two", Role::Worker, 0)
    );
    assert!(
        repository.configuration(one, version("1.10.0")).unwrap() == folder.configuration("1.12.6")
    );
    assert!(
        repository
            .configuration(&folder.read().nodes[0], repository.talos)
            .is_err()
    );
}

#[test]
fn different_versions_are_a_warning() {
    let folder = rendered();
    let repository = read(folder.replace("out/home-two.yaml", ":v1.12.6", ":v1.12.7")).unwrap();
    assert_eq!(repository.talos, version("1.12.7"));
    assert_has(
        &repository.warnings[0],
        &["Talos versions from 1.12.6 to 1.12.7"],
    );
}

#[test]
fn a_folder_that_is_not_one_whole_cluster_is_refused() {
    assert_has(
        &read(Folder::new().write("out/a.yaml", "")).unwrap_err(),
        &["contains no machine configurations"],
    );
    for (old, new, expected) in [
        (
            ":v1.12.6",
            ":latest",
            "no installer image tagged with a Talos version",
        ),
        (
            "crt: LS0tLS1CRUdJTiBDRVJUSUZJQ0FURS0tLS0tCk1J",
            "crt: LS0tLS1CRUdJTiBDRVJUSUZJQ0FURS0tLS0tCk1K",
            "secrets differ from those in out/home-one.yaml",
        ),
        ("machine:", "machine: [", "invalid YAML"),
    ] {
        let error = read(rendered().replace("out/home-two.yaml", old, new)).unwrap_err();
        assert_has(&error, &["out/home-two.yaml", expected]);
    }
}

#[test]
fn the_patched_output_of_talosctl_is_read() {
    if !installed("talosctl") {
        return;
    }
    let folder = Folder::new();
    folder.write("a.yaml", "machine: {network: {hostname: one, interfaces: [{interface: eth0, addresses: [192.0.2.1/24]}]}}");
    folder.run("talosctl gen config lab https://192.0.2.10:6443 --talos-version v1.11.0 -o out");
    folder.run("talosctl machineconfig patch out/controlplane.yaml -p @a.yaml -o out/first.yaml");
    let repository = read(&folder).unwrap();
    let nodes: Vec<_> = repository
        .nodes
        .iter()
        .map(|node| (&*node.name, &*node.addresses[0], node.role))
        .collect();
    assert_eq!(nodes, [("one", "192.0.2.1", Role::ControlPlane)]);
    assert_has(
        &repository.warnings.join("\n"),
        &["out/controlplane.yaml", "out/worker.yaml", "skipped"],
    );
}
