//! `nico preflight`: evaluates the last commit of a flake as the operator would for a cluster, and checks that the
//! operator can fetch it.
//!
//! The checks run in a clone, with placeholders for the secrets. Nothing is built, and hosts are only read.

mod canal;
mod domains;
mod effects;
mod findings;
mod names;
mod persistence;
mod remote;
mod systems;

use std::fs;
use std::path::{Path, PathBuf};

use kube::ResourceExt;
use kube::api::{DynamicObject, ListParams};
use nico_api::{KubernetesCluster, Machine};
use nico_cluster_plan::plan::installation::Installation;
use nico_cluster_plan::plan::topology::{MachineEntry, Topology, with_join};
use nico_runtime::server_status::ServerStatus;
use nico_terminal::text::printable;
use serde_json::json;

use crate::error::Error;
pub use crate::finding::Finding;
use crate::fleet::Fleet;
use crate::init;
use crate::members::take_members;
use crate::programs::{AUTHOR, git, nix};
use crate::virtual_ip::ControlPlane;
pub use names::check_manifests;
pub use remote::{Source, check_remote};

/// Checks the Git repository in `directory` for a cluster, and passes each result to `report` as soon as it is known.
/// `manifests` are the objects that will be applied with the cluster.
///
/// # Errors
/// If the repository cannot be cloned, or the Machines and their SSH keys cannot be read.
pub async fn check(
    fleet: &Fleet,
    directory: &Path,
    cluster: &KubernetesCluster,
    manifests: &[DynamicObject],
    mut report: impl FnMut(Finding),
) -> Result<(), Error> {
    let server = ServerStatus::fetch(fleet.client()).await;
    let status = [
        "status",
        "--porcelain",
        "--untracked-files=all",
        "--branch",
        "--no-renames",
    ];
    let status = git(
        directory,
        &[&["-c", "core.quotePath=false"], &status[..]].concat(),
    )
    .await?;
    working_tree(&status).into_iter().for_each(&mut report);
    if let Some(source) = Source::of(cluster) {
        let findings = check_remote(fleet, directory, &source, manifests).await;
        findings.into_iter().for_each(&mut report);
    }
    if cluster.spec.flux.is_some() {
        report(Finding::Warning(format!(
            "a push does not apply spec.flux; `nico bootstrap {}` installs Flux from it",
            cluster.name_any()
        )));
    }
    let mut all = fleet.machines().list(&ListParams::default()).await?.items;
    apply_machines(&mut all, manifests, fleet.namespace());
    let warnings = effects::check(fleet, cluster, &all, manifests).await;
    warnings
        .into_iter()
        .map(Finding::Warning)
        .for_each(&mut report);
    if cluster.spec.adopted {
        report(Finding::Warning(
            "the systems of an adopted cluster are not checked here; use `nico adopt --dry-run` before the adoption, \
             and `nico plan --working-tree` after it"
                .to_owned(),
        ));
        return Ok(());
    }
    let endpoint = cluster.spec.control_plane_endpoint.as_ref();
    let virtual_ip = endpoint.filter(|it| it.virtual_ip);
    if let Some(endpoint) = virtual_ip {
        let control_plane = ControlPlane::survey(fleet, cluster, &all, manifests).await;
        let findings = control_plane.check(&endpoint.host).await;
        findings.into_iter().for_each(&mut report);
    }
    let planes = [
        cluster.spec.control_plane.clone(),
        cluster.spec.data_plane(),
    ];
    let planes = planes.map(|plane| take_members(&plane, &mut all, &mut report));
    domains::check(cluster, &planes[0])
        .into_iter()
        .for_each(&mut report);
    let mut members = planes.concat();
    names::invalid(&json!(cluster))
        .into_iter()
        .for_each(&mut report);
    // A Secret with an invalid name cannot even be requested.
    members.retain(|it| {
        let findings = names::invalid(&json!(it));
        let is_valid = findings.is_empty();
        findings.into_iter().for_each(&mut report);
        is_valid
    });
    let mode = cluster.spec.install_mode;
    let is_installed = |it: &&Machine| systems::installation(mode, it) == Installation::Full;
    let installed = Vec::from_iter(members.iter().filter(is_installed).map(Machine::name_any));
    if let Some(has_installer) = server.has_installer
        && !installed.is_empty()
    {
        report(installer(has_installer, &installed));
    }
    let clone = tempfile::tempdir().map_err(Error::file(&std::env::temp_dir()))?;
    let flake = prepare(directory, clone.path(), cluster, &planes).await?;
    report(check_lock_file(&flake).await);
    if let Some(advice) = init::outdated(&flake) {
        report(Finding::Warning(advice));
        if let Some(advice) = virtual_ip.and_then(|_| init::lacks_virtual_ip(&flake)) {
            report(Finding::Warning(advice.to_owned()));
        }
    }
    let canal = canal::check(fleet, &flake, &members).await;
    canal.into_iter().for_each(&mut report);
    systems::check(fleet, &flake, &cluster.spec, &members, &mut report).await
}

/// Reports the files that the last commit lacks, from the output of `git status --porcelain --branch`.
fn working_tree(status: &str) -> Vec<Finding> {
    const LISTED: usize = 5;
    let entries = status
        .lines()
        .skip(1)
        .filter_map(|it| it.split_at_checked(3));
    let (untracked, changed): (Vec<_>, Vec<_>) = entries.partition(|(code, _)| *code == "?? ");
    let finding = |(what, entries): (&str, Vec<(&str, &str)>)| {
        let mut paths = Vec::from_iter(entries.iter().take(LISTED).map(|(_, it)| printable(it)));
        paths.extend((entries.len() > LISTED).then(|| format!("{} more", entries.len() - LISTED)));
        (!paths.is_empty()).then(|| {
            Finding::Warning(format!(
                "the repository has {what}, which NICO does not see until you commit and push them: {}",
                paths.join(", ")
            ))
        })
    };
    let groups = [
        ("uncommitted changes", changed),
        ("untracked files", untracked),
    ];
    groups.into_iter().filter_map(finding).collect()
}

/// Changes `machines` as applying `manifests` to their namespace would.
fn apply_machines(machines: &mut Vec<Machine>, manifests: &[DynamicObject], namespace: &str) {
    let objects = manifests.iter().filter(|it| {
        it.types.as_ref().is_some_and(|it| it.kind == "Machine")
            && it.namespace().is_none_or(|it| it == namespace)
    });
    for mut new in objects.filter_map(|it| it.clone().try_parse::<Machine>().ok()) {
        match machines
            .iter_mut()
            .find(|it| it.name_any() == new.name_any())
        {
            Some(old) => {
                old.labels_mut().extend(new.labels().clone());
                old.spec = new.spec;
            }
            None => {
                new.metadata.namespace = Some(namespace.to_owned());
                machines.push(new);
            }
        }
    }
}

/// Says where the NICO server gets the binary that installs NixOS on `machines`.
fn installer(has_installer: bool, machines: &[String]) -> Finding {
    Finding::Passed(match has_installer {
        true => "the NICO server has nixos-anywhere".to_owned(),
        false => format!(
            "the NICO server will get nixos-anywhere through Nix before it installs {}",
            machines.join(", ")
        ),
    })
}

/// Clones the repository and commits the files that the operator adds. Returns the directory of the flake.
pub(crate) async fn prepare(
    directory: &Path,
    clone: &Path,
    cluster: &KubernetesCluster,
    planes: &[Vec<Machine>; 2],
) -> Result<PathBuf, Error> {
    let top = git(directory, &["rev-parse", "--show-toplevel"]).await?;
    git(clone, &["clone", "--recurse-submodules", "--", &top, "."]).await?;
    // The operator evaluates a tree in which submodules are ordinary directories.
    let submodules = git(
        clone,
        &[
            "submodule",
            "foreach",
            "--quiet",
            "--recursive",
            r#"echo "$displaypath""#,
        ],
    )
    .await?;
    for link in submodules.lines().map(|path| clone.join(path).join(".git")) {
        fs::remove_file(&link).map_err(Error::file(&link))?;
    }
    git(clone, &["read-tree", "--empty"]).await?;
    let subdirectory = cluster
        .spec
        .configuration_subdir
        .as_deref()
        .unwrap_or_default();
    let clone = &clone.canonicalize().map_err(Error::file(clone))?;
    let flake = clone.join(subdirectory).canonicalize().ok();
    let flake = flake
        .filter(|it| it.starts_with(clone) && it.join("flake.nix").exists())
        .ok_or_else(|| {
            Error::Refused(format!(
                "the last commit has no {}",
                Path::new(subdirectory).join("flake.nix").display()
            ))
        })?;
    let mut files = vec![("cluster.nix", topology(cluster, planes))];
    let in_store = cluster.spec.unsafe_secrets_in_nix_store.iter();
    files.extend(in_store.map(|it| (it.path(), "placeholder".to_owned())));
    for (name, content) in files {
        let file = flake.join(name);
        // Remove the file before writing it, because it may be a symlink that points outside the clone.
        fs::remove_file(&file).ok();
        fs::write(&file, content).map_err(Error::file(&file))?;
    }
    git(clone, &["add", "--all", "--force"]).await?;
    let commit = [
        "commit",
        "--allow-empty",
        "--no-gpg-sign",
        "--no-verify",
        "--message=preflight",
    ];
    git(clone, &[&AUTHOR[..], &commit].concat()).await?;
    Ok(flake)
}

fn topology(cluster: &KubernetesCluster, planes: &[Vec<Machine>; 2]) -> String {
    let member = |machine: &Machine| {
        Some(MachineEntry::new(
            &machine.name_any().parse().ok()?,
            machine,
        ))
    };
    let [control_plane, workers] = planes
        .each_ref()
        .map(|plane| plane.iter().filter_map(member).collect());
    let topology = Topology {
        cluster: cluster.name_any(),
        startup_taint: cluster.spec.startup_taint != Some(false),
        endpoint: cluster.spec.control_plane_endpoint.clone(),
        control_plane,
        workers,
    };
    match topology.control_plane.first() {
        Some(init_node) => with_join(&topology.to_nix(), init_node),
        None => topology.to_nix(),
    }
}

async fn check_lock_file(flake: &Path) -> Finding {
    const REMEDY: &str = "run `nix flake lock` and commit flake.lock, or machines that join later may get different versions";
    let lock = flake.join("flake.lock");
    let before = fs::read(&lock).ok();
    let locked = nix(flake, &["flake", "lock"]).await;
    match locked {
        Ok(_) if fs::read(&lock).ok() == before => {
            Finding::Passed("all inputs are locked".to_owned())
        }
        Ok(_) => Finding::Failed(format!("inputs are not locked: {REMEDY}")),
        Err(_) if before.is_none() => Finding::Failed(format!("there is no flake.lock: {REMEDY}")),
        Err(error) => Finding::Failed(format!("cannot check flake.lock: {error}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn uncommitted_and_untracked_files_are_named() {
        assert_eq!(working_tree("## main"), []);
        let status = format!("## main\n M flake.nix\nA  a b\n{}", "?? new\n".repeat(7));
        let [Finding::Warning(changed), Finding::Warning(untracked)] = &working_tree(&status)[..]
        else {
            panic!("two warnings are expected");
        };
        assert!(
            changed.contains("uncommitted") && changed.ends_with(": flake.nix, a b"),
            "{changed}"
        );
        assert!(
            untracked.contains("untracked") && untracked.ends_with("new, 2 more"),
            "{untracked}"
        );
    }
}
