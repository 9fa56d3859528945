use std::path::Path;

use nico_gitops::check::Check;
use nico_gitops::{Severity, disk, report};
use nico_sops::Keys;
use nico_talos_config::Role;
use nico_talos_repository::Disk;

use super::*;
use crate::configure::Status;
use crate::fixture::{Repository, SCHEMATIC};
use crate::folder::Folder;

#[test]
fn every_file_of_the_starter_is_embedded() {
    let source = Folder::new(&Path::new(env!("CARGO_MANIFEST_DIR")).join("starter"));
    let mut embedded: Vec<_> = FILES
        .iter()
        .filter_map(|(name, _)| name.strip_prefix("template/"))
        .collect();
    let mut files = source.files_below("template").unwrap();
    embedded.sort_unstable();
    files.sort_unstable();
    assert_eq!(embedded, files);
}

#[test]
fn the_starter_renders_and_a_second_run_changes_no_byte() {
    let repository = Repository::starter();
    let before = repository.files();
    let plan = repository.plan();
    assert_eq!(repository.files(), before);
    assert_eq!(plan.with(Status::New).count(), FILES.len() - 1);
    assert_eq!(plan.write(false).unwrap().len(), plan.files.len());

    let (after, key) = (repository.files(), repository.read("age.key"));
    let secret = repository.decrypted("bootstrap/deploy-key.sops.yaml", &key);
    assert_eq!(
        secret["stringData"]["identity"],
        repository.read("deploy.key")
    );
    let written = after.iter().filter(|(name, _)| !before.contains_key(*name));
    let shown = format!("{plan:?}{:?}", Vec::from_iter(written));
    for secret in [key, repository.read("deploy.key")] {
        assert!(
            secret
                .lines()
                .filter(|line| !line.starts_with('#'))
                .all(|line| !shown.contains(line))
        );
    }

    let again = repository.plan();
    assert!(again.is_done() && !plan.is_done() && again.write(true).unwrap().is_empty());
    assert_eq!(repository.files(), after);
}

#[test]
fn the_starters_charts_come_from_the_mirror() {
    let repository = Repository::starter();
    repository.replace("cluster.toml", "ssh://git@github.com", "http://127.0.0.1:1");
    repository.replace(
        "cluster.toml",
        "[talos]",
        "[charts]\nmirror = 'oci://127.0.0.1:2/a'\ninsecure = true\n[talos]",
    );
    let diffs: String = repository
        .plan()
        .files
        .into_iter()
        .map(|file| file.diff)
        .collect();
    assert_eq!(diffs.matches("url: oci://").count(), 3);
    for chart in ["cilium", "flux-operator", "flux-instance"] {
        assert!(diffs.contains(&format!(
            "+  url: oci://127.0.0.1:2/a/{chart}\n+  insecure: true\n"
        )));
    }
    assert!(diffs.contains("plainHttp: true") && !diffs.contains("deploy-key"));
}

/// The starter as it is, and with the other branch of each of its conditions.
fn variants() -> [Repository; 2] {
    let variants = [Repository::starter(), Repository::starter()];
    for (old, new) in [
        (
            "[network]",
            "name = 'home'\n[kubernetes]\nversion = 'v1.33.1'\n[network]\nvlan_tag = '20'",
        ),
        (
            "[talos]",
            "[charts]\nmirror = 'oci://127.0.0.1:2/a'\ninsecure = true\n[talos]\nversion = 'v1.10.3'",
        ),
        ("ssh://git@github.com", "http://127.0.0.1:1"),
        ("\"S1\"", "'/dev/disk/by-id/one'"),
        ("encrypt_disk = true", ""),
    ] {
        variants[1].replace("cluster.toml", old, new);
    }
    for repository in &variants {
        repository.plan().write(false).unwrap();
    }
    variants
}

#[test]
fn the_output_has_no_error_or_warning_and_describes_the_nodes() {
    let disks = [
        Disk::Serial("S1".to_owned()),
        Disk::Path("/dev/disk/by-id/one".to_owned()),
    ];
    for (repository, disk) in variants().iter().zip(disks) {
        let loaded = disk::load(repository.root()).unwrap();
        let (found, _) = Check::default().run(repository.root(), &loaded).unwrap();
        let is_bad = matches!(found.worst(), Some(Severity::Error | Severity::Warning));
        assert!(!is_bad, "{}", report::text(&found, false));

        let talos = nico_talos_repository::Repository::read_without_secrets(
            repository.root(),
            &Keys::default(),
        );
        let talos = talos.unwrap_or_else(|error| panic!("{error}"));
        assert_eq!(talos.warnings, [""; 0]);
        assert_eq!(talos.endpoint(), "https://192.168.1.10:6443");
        let [first, second] = &talos.nodes[..] else {
            panic!("not two nodes")
        };
        assert_eq!(
            (first.role, second.role),
            (Role::ControlPlane, Role::Worker)
        );
        assert_eq!(
            (&first.disk, first.installer.schematic()),
            (&Some(disk), Some(SCHEMATIC))
        );
        assert_eq!(second.macs, ["02:00:00:00:00:02"]);
        assert!(second.installer.is_secure_boot() && !first.installer.is_secure_boot());
    }
}
