//! `nico init`: a flake repository for the machines at hand. No file that exists is changed.

mod files;
mod host;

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
use files::Files;
pub use files::{DISKO, NIXPKGS};

const SURVEY: &str = include_str!("survey.sh");

/// How many machines are asked at once.
const AT_ONCE: usize = 16;

/// The repository to make.
pub struct Options {
    /// Name of the cluster.
    pub cluster: String,
    /// The URL at which the operator will read it.
    pub repository: String,
    /// Names of the control planes; chosen when it is empty.
    pub control_plane: Vec<String>,
    /// Public keys of people who may log in as root.
    pub authorized_keys: Vec<String>,
    /// Flake reference of nixpkgs.
    pub nixpkgs: String,
    /// Flake reference of disko.
    pub disko: String,
}

/// Writes the files that `folder` lacks, locks the inputs, and commits if nothing was committed there yet.
/// Gives what was done and what is left, a line each.
///
/// # Errors
/// When no machine is accepted and inspected, one cannot be asked, or a file cannot be written.
pub async fn create(fleet: &Fleet, folder: &Path, options: &Options) -> Result<Vec<String>, Error> {
    let mut notes = Vec::new();
    let machines = candidates(fleet, &options.cluster, &mut notes).await?;
    let mut files = files::common(options, &machines)?;
    let mut keys = BTreeSet::from_iter(options.authorized_keys.iter().cloned());
    let new = machines
        .iter()
        .filter(|it| !folder.join(format!("hosts/{}.nix", it.name_any())).exists());
    let surveys =
        stream::iter(new).map(async |it| Ok::<_, Error>((it, fleet.run(it, SURVEY).await?)));
    for (machine, survey) in surveys.buffered(AT_ONCE).try_collect::<Vec<_>>().await? {
        let (name, host) = (machine.name_any(), host::describe(machine, &survey));
        files.insert(format!("hosts/{name}.nix"), host.module);
        files.extend(
            host.hardware
                .map(|text| (format!("hosts/hardware/{name}.nix"), text)),
        );
        notes.push(format!("{name}: {}", host.note));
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
    for (path, content) in &files {
        let file = folder.join(path);
        if !file.exists() {
            write_new(&file, content).map_err(Error::file(&file))?;
        } else if fs::read(&file).map_err(Error::file(&file))? != content.as_bytes() {
            notes.push(format!("{path} exists with other content, and was kept"));
        }
    }
    notes.extend(commit(folder, &files, &options.repository).await?);
    Ok(notes)
}

/// The machines that the cluster has, or could claim.
async fn candidates(
    fleet: &Fleet,
    cluster: &str,
    notes: &mut Vec<String>,
) -> Result<Vec<Machine>, Error> {
    let mut machines = fleet.machines().list(&ListParams::default()).await?.items;
    machines.retain(|machine| {
        let why = match machine.label(labels::CLUSTER) {
            Some(name) if name == cluster => return true,
            Some(_) => "belongs to another cluster",
            None if machine.is_pending() => "is not accepted yet",
            None if machine.spec.maintenance => "is in maintenance",
            None if machine.has_configuration() => "has a configuration",
            None if !machine.is_discoverable() => "has not answered; `nico machines` says why",
            None if machine.fact("architecture").is_none() => "is not inspected yet",
            None => return true,
        };
        notes.push(format!("{} is left out: it {why}", machine.name_any()));
        false
    });
    if machines.is_empty() {
        let advice = "there is no machine for a cluster: run `nico machines add`, then `nico machines accept`";
        notes.insert(0, advice.to_owned());
        return Err(Error::Refused(notes.join("\n")));
    }
    Ok(machines)
}

fn write_new(file: &Path, content: &str) -> io::Result<()> {
    let folder = file.parent().unwrap_or(file);
    fs::create_dir_all(folder)?;
    let mut partial = tempfile::Builder::new()
        .permissions(fs::Permissions::from_mode(0o666))
        .tempfile_in(folder)?;
    partial.write_all(content.as_bytes())?;
    partial.persist_noclobber(file)?;
    Ok(())
}

async fn commit(folder: &Path, files: &Files, repository: &str) -> Result<Vec<String>, Error> {
    if !folder.join(".git").exists() {
        git(folder, &["init", "--initial-branch=main"]).await?;
    }
    if git(folder, &["rev-parse", "--verify", "HEAD"])
        .await
        .is_ok()
    {
        return Ok(vec![
            "the repository has commits: look at `git status`, and commit what is new".to_owned(),
        ]);
    }
    // A clone of an empty repository may be on another branch than the one that the cluster follows.
    git(folder, &["symbolic-ref", "HEAD", "refs/heads/main"]).await?;
    if git(folder, &["remote"]).await?.is_empty() {
        git(folder, &["remote", "add", "--", "origin", repository]).await?;
    }
    // Nix sees only what Git tracks.
    let add = ["add", "--", "hosts"]
        .into_iter()
        .chain(files.keys().map(String::as_str));
    git(folder, &Vec::from_iter(add)).await?;
    let mut notes = Vec::new();
    let lock = folder.join("flake.lock");
    let patience = [
        "--option",
        "connect-timeout",
        "10",
        "--option",
        "download-attempts",
        "1",
    ];
    if !lock.exists()
        && let Err(error) = nix(folder, &[&["flake", "lock"], &patience[..]].concat()).await
    {
        notes.push(format!(
            "TO DO: run `nix flake lock` and commit flake.lock; here {error}"
        ));
    }
    if lock.exists() {
        git(folder, &["add", "flake.lock"]).await?;
    }
    let author = git(folder, &["var", "GIT_COMMITTER_IDENT"])
        .await
        .map_or(&AUTHOR[..], |_| &[]);
    git(
        folder,
        &[
            author,
            &["commit", "--message", "Describe the first cluster"],
        ]
        .concat(),
    )
    .await?;
    notes.push(format!("made the first commit in {}", folder.display()));
    Ok(notes)
}
