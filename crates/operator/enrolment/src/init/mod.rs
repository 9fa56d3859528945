//! `nico init`: creates a flake repository for the enrolled machines. Existing files are never changed,
//! except by an [`Upgrade`].

mod files;
mod host;
mod template;
mod upgrade;

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use futures::{StreamExt, TryStreamExt, stream};
use kube::ResourceExt;
use kube::api::ListParams;
use nico_api::{Machine, labels};

use crate::error::Error;
use crate::fleet::Fleet;
use crate::programs::{AUTHOR, git, nix};
pub use files::{DISKO, NIXPKGS};
use template::Files;
pub use upgrade::{Change, Plan, Upgrade, outdated};

/// The number of hosts that are surveyed concurrently.
const CONCURRENCY: usize = 16;

/// Settings of the repository to create.
pub struct Options {
    /// Name of the cluster.
    pub cluster: String,
    /// The URL from which the operator will fetch the repository.
    pub repository: String,
    /// Names of the control plane nodes. If empty, they are chosen automatically.
    pub control_plane: Vec<String>,
    /// SSH public keys of the users who may log in as root.
    pub authorized_keys: Vec<String>,
    /// Flake reference of nixpkgs.
    pub nixpkgs: String,
    /// Flake reference of disko.
    pub disko: String,
}

/// Writes the files that are missing in `directory`. If the repository has no commits yet, also locks the flake
/// inputs and commits. Returns notes for the user, one per line, on what was done and what remains to do.
///
/// # Errors
/// If no accepted and inspected machine is available, a host cannot be surveyed, or a file cannot be written.
pub async fn create(
    fleet: &Fleet,
    directory: &Path,
    options: &Options,
) -> Result<Vec<String>, Error> {
    let mut notes = Vec::new();
    let machines = candidates(fleet, &options.cluster, &mut notes).await?;
    let mut files = files::common(options, &machines)?;
    let mut keys = BTreeSet::from_iter(options.authorized_keys.iter().cloned());
    let new = machines.iter().filter(|it| {
        !directory
            .join(format!("hosts/{}.nix", it.name_any()))
            .exists()
    });
    let script = host::survey();
    let surveys =
        stream::iter(new).map(async |it| Ok::<_, Error>((it, fleet.run(it, &script).await?)));
    let mut originals = Vec::new();
    for (machine, survey) in surveys
        .buffered(CONCURRENCY)
        .try_collect::<Vec<_>>()
        .await?
    {
        let (name, host) = (machine.name_any(), host::describe(machine, &survey));
        files.insert(format!("hosts/{name}.nix"), host.module);
        files.extend(
            host.hardware
                .map(|text| (format!("hosts/hardware/{name}.nix"), text)),
        );
        notes.push(format!("{name}: {}", host.note));
        originals.push((name, host.originals));
    }
    for machine in &machines {
        keys.extend(
            fleet
                .public_keys(machine)
                .await?
                .iter()
                .map(|key| format!("{key} nico")),
        );
    }
    files.insert(
        "authorized_keys".to_owned(),
        keys.iter().map(|key| format!("{key}\n")).collect(),
    );
    // In an outdated flake, every generated file differs, and one note says why.
    let (outdated, generated) = (outdated(directory), template::current());
    for (path, content) in &files {
        let file = directory.join(path);
        if !file.exists() {
            write_new(&file, content).map_err(Error::file(&file))?;
        } else if !(outdated.is_some() && generated.contains_key(path))
            && fs::read(&file).map_err(Error::file(&file))? != content.as_bytes()
        {
            notes.push(format!(
                "kept {path}, which already exists with different content"
            ));
        }
    }
    notes.extend(outdated.map(|advice| format!("TO DO: {advice}")));
    notes.extend(commit(directory, &files, &options.repository).await?);
    for (name, originals) in &originals {
        host::keep_originals(directory, name, originals)?;
    }
    Ok(notes)
}

/// Returns the machines that the cluster has claimed or could claim, and adds a note for each other machine.
async fn candidates(
    fleet: &Fleet,
    cluster: &str,
    notes: &mut Vec<String>,
) -> Result<Vec<Machine>, Error> {
    let mut machines = fleet.machines().list(&ListParams::default()).await?.items;
    machines.retain(|machine| {
        let reason = match machine.label(labels::CLUSTER) {
            Some(label) if label == nico_cluster_plan::naming::label_value(cluster) => return true,
            Some(_) => "belongs to another cluster",
            None if machine.is_pending() => "has not been accepted yet",
            None if machine.spec.maintenance => "is in maintenance",
            None if machine.has_configuration() => "already has a NixosConfiguration",
            None if !machine.is_discoverable() => "is unreachable; run `nico machines` for details",
            None if machine.facts().architecture().is_none() => "has not been inspected yet",
            None => return true,
        };
        notes.push(format!("skipped {}: it {reason}", machine.name_any()));
        false
    });
    if machines.is_empty() {
        let advice = "no machine is available for a cluster; run `nico machines add`, then `nico machines accept`";
        notes.insert(0, advice.to_owned());
        return Err(Error::Refused(notes.join("\n")));
    }
    Ok(machines)
}

fn write_new(file: &Path, content: &str) -> io::Result<()> {
    let directory = file.parent().unwrap_or(file);
    fs::create_dir_all(directory)?;
    let mut partial = tempfile::Builder::new()
        .permissions(fs::Permissions::from_mode(0o666))
        .tempfile_in(directory)?;
    partial.write_all(content.as_bytes())?;
    partial.persist_noclobber(file)?;
    Ok(())
}

async fn commit(directory: &Path, files: &Files, repository: &str) -> Result<Vec<String>, Error> {
    if !directory.join(".git").exists() {
        git(directory, &["init", "--initial-branch=main"]).await?;
    }
    if git(directory, &["rev-parse", "--verify", "HEAD"])
        .await
        .is_ok()
    {
        return Ok(vec![
            "the repository already has commits; review `git status` and commit the new files"
                .to_owned(),
        ]);
    }
    // A clone of an empty repository may be on a branch other than `main`, which the generated cluster follows.
    git(directory, &["symbolic-ref", "HEAD", "refs/heads/main"]).await?;
    if git(directory, &["remote"]).await?.is_empty() {
        git(directory, &["remote", "add", "--", "origin", repository]).await?;
    }
    // Nix sees only what Git tracks.
    let add = ["add", "--", "hosts"]
        .into_iter()
        .chain(files.keys().map(String::as_str));
    git(directory, &Vec::from_iter(add)).await?;
    let mut notes = Vec::new();
    let lock = directory.join("flake.lock");
    let timeouts = [
        "--option",
        "connect-timeout",
        "10",
        "--option",
        "download-attempts",
        "1",
    ];
    if !lock.exists()
        && let Err(error) = nix(directory, &[&["flake", "lock"], &timeouts[..]].concat()).await
    {
        notes.push(format!(
            "TO DO: run `nix flake lock` and commit flake.lock, because {error}"
        ));
    }
    if lock.exists() {
        git(directory, &["add", "flake.lock"]).await?;
    }
    let author = git(directory, &["var", "GIT_COMMITTER_IDENT"])
        .await
        .map_or(&AUTHOR[..], |_| &[]);
    git(
        directory,
        &[
            author,
            &["commit", "--message", "Describe the first cluster"],
        ]
        .concat(),
    )
    .await?;
    notes.push(format!(
        "created the first commit in {}",
        directory.display()
    ));
    Ok(notes)
}
