//! `nico preflight`: evaluates the last commit of a flake as the operator would for a cluster.
//!
//! The checks run in a clone, with placeholders for the secrets. Nothing is built, and hosts are only read.

mod findings;
mod systems;

use std::fs;
use std::path::{Path, PathBuf};

use kube::ResourceExt;
use kube::api::ListParams;
use kube::core::{Selector, SelectorExt};
use nico_api::kubernetes_cluster::Plane;
use nico_api::nixos_configuration::Delivery;
use nico_api::{KubernetesCluster, Machine};
use nico_cluster_plan::plan::topology::{MachineEntry, Topology, with_join};

use crate::error::Error;
use crate::fleet::Fleet;
use crate::init;
use crate::programs::{AUTHOR, git, nix};

/// The result of one check.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(tag = "result", content = "message", rename_all = "lowercase")]
pub enum Finding {
    /// The check passed.
    Passed(String),
    /// The check was inconclusive, or found something that may be unintended.
    Warning(String),
    /// The check found a problem that must be fixed.
    Failed(String),
}

/// Checks the Git repository in `directory`, and passes each result to `report` as soon as it is known.
///
/// # Errors
/// If the repository cannot be cloned, or the Machines and their SSH keys cannot be read.
pub async fn check(
    fleet: &Fleet,
    directory: &Path,
    cluster: &KubernetesCluster,
    mut report: impl FnMut(Finding),
) -> Result<(), Error> {
    if !git(directory, &["status", "--porcelain"]).await?.is_empty() {
        report(Finding::Warning(
            "the repository has uncommitted changes, which this check and NICO both ignore"
                .to_owned(),
        ));
    }
    let mut all = fleet.machines().list(&ListParams::default()).await?.items;
    let planes = [
        cluster.spec.control_plane.clone(),
        cluster.spec.data_plane(),
    ];
    let planes = planes.map(|plane| take_members(&plane, &mut all, &mut report));
    let clone = tempfile::tempdir().map_err(Error::file(&std::env::temp_dir()))?;
    let flake = prepare(directory, clone.path(), cluster, &planes).await?;
    report(check_lock_file(&flake).await);
    if let Some(advice) = init::outdated(&flake) {
        report(Finding::Warning(advice));
    }
    let mode = cluster.spec.install_mode;
    systems::check(fleet, &flake, mode, &planes.concat(), &mut report).await
}

/// Removes the machines that `plane` selects from `all` and returns them. For a selector, every accepted machine that
/// matches is returned, regardless of `count`.
fn take_members(
    plane: &Plane,
    all: &mut Vec<Machine>,
    report: &mut impl FnMut(Finding),
) -> Vec<Machine> {
    let mut members = Vec::new();
    if let Some(names) = plane.named_machines() {
        for name in names {
            match all
                .iter()
                .position(|it| it.name_any() == *name && !it.is_pending())
            {
                Some(index) => members.push(all.remove(index)),
                None => report(Finding::Failed(format!(
                    "{name}: there is no accepted Machine with this name"
                ))),
            }
        }
    } else if let Some(Ok(selector)) = plane.machine_selector.clone().map(Selector::try_from) {
        members.extend(all.extract_if(.., |it| selector.matches(it.labels()) && !it.is_pending()));
        if members.len() < plane.size() {
            let (found, desired) = (members.len(), plane.size());
            report(Finding::Warning(format!(
                "the selector {selector} matches only {found} of the {desired} desired machines"
            )));
        }
    }
    members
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
    if cluster.spec.secret_delivery == Delivery::Flake {
        files.extend(
            ["join-token", "bootstrap-token", "machine-ssh-key"]
                .map(|it| (it, "placeholder".to_owned())),
        );
    }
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
