//! `nico init`: a flake repository for the accepted machines.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::Args;
use nico_api::names::{GitUrl, MachineName};
use nico_enrolment::init::{self, DISKO, NIXPKGS, Options, Upgrade};

use crate::NOT_THERE_YET;
use crate::connection::Connection;
use crate::output::Screen;

/// The options that describe a new repository.
const CREATION_OPTIONS: [&str; 5] = ["repository", "cluster", "control_plane", "nixpkgs", "disko"];

/// Create a flake repository for a k3s cluster.
///
/// The repository contains a file for each accepted machine, NICO's SSH key and yours (`~/.ssh/id_*.pub`), the
/// manifests, a lock file and an initial commit. Existing files are not overwritten, and no machine is changed.
///
/// With --upgrade, updates the generated files of an existing repository to this release of NICO instead. Your edits
/// are kept, the diff is printed, and nothing is committed. This needs no connection to a cluster or machine.
///
/// Exit codes: 0 success, 3 the upgrade has conflicts, 1 the command failed.
#[derive(Args)]
pub(crate) struct Arguments {
    /// Directory of the repository. It is created if it does not exist.
    #[arg(value_name = "DIR", default_value = ".")]
    folder: PathBuf,
    /// Merge the current version of the generated modules into an existing repository.
    #[arg(long, conflicts_with_all = CREATION_OPTIONS)]
    upgrade: bool,
    /// With --upgrade, print the diff without changing any file.
    #[arg(long, requires = "upgrade", conflicts_with_all = CREATION_OPTIONS)]
    dry_run: bool,
    /// Git URL that you will push to and that NICO will fetch from. By default, NICO reads the directory itself,
    /// which requires the operator to run on this host with `--allow-file-urls true`.
    #[arg(long, value_name = "URL")]
    repository: Option<GitUrl>,
    /// Name of the cluster.
    #[arg(long, value_name = "NAME", default_value = "home", value_parser = cluster_name)]
    cluster: String,
    /// Machines to use as control plane nodes. Defaults to those labeled `role=control-plane`, or else the first
    /// three.
    #[arg(long, value_name = "MACHINE", value_delimiter = ',')]
    control_plane: Vec<String>,
    /// Flake reference of the nixpkgs input.
    #[arg(long, value_name = "FLAKE", default_value = NIXPKGS)]
    nixpkgs: String,
    /// Flake reference of the disko input.
    #[arg(long, value_name = "FLAKE", default_value = DISKO)]
    disko: String,
    #[command(flatten)]
    connection: Connection,
}

pub(crate) async fn run(arguments: Arguments) -> anyhow::Result<ExitCode> {
    if arguments.upgrade {
        return upgrade(&arguments.folder, arguments.dry_run);
    }
    create(arguments).await.map(|()| ExitCode::SUCCESS)
}

/// Prints the diff to standard output, so that it can be saved as a patch, and everything else to standard error.
fn upgrade(start: &Path, dry_run: bool) -> anyhow::Result<ExitCode> {
    let upgrade = Upgrade::find(start)?;
    let (plan, directory) = (&upgrade.plan, upgrade.directory.display());
    if !dry_run {
        upgrade.apply()?;
    }
    let screen = Screen::new();
    for change in &plan.changes {
        screen.write(&change.diff())?;
    }
    for note in &plan.notes {
        Screen::remark(note);
    }
    for path in &plan.conflicts {
        Screen::remark(&format!("CONFLICT in {path}"));
    }
    let count = match plan.changes.len() {
        1 => "1 file".to_owned(),
        count => format!("{count} files"),
    };
    let has_conflicts = !plan.conflicts.is_empty();
    let resolve =
        "Resolve the conflicts, which start with <<<<<<<, and run `nico init --upgrade` again.";
    Screen::remark(&match (plan.changes.is_empty(), has_conflicts) {
        (true, false) => format!("The generated files in {directory} are up to date."),
        (true, true) => resolve.to_owned(),
        _ if dry_run => format!("Dry run: {count} in {directory} would change."),
        (false, _) => format!(
            "Updated {count} in {directory}. {} Then run there:\n  git add . && git commit -m \"Update the generated \
             modules\"\n  nico preflight\n  git push    # starts a rollout",
            if has_conflicts {
                resolve
            } else {
                "Review the diff."
            }
        ),
    });
    Ok(match has_conflicts {
        true => ExitCode::from(NOT_THERE_YET),
        false => ExitCode::SUCCESS,
    })
}

async fn create(arguments: Arguments) -> anyhow::Result<()> {
    let folder = std::path::absolute(&arguments.folder)?;
    let (repository, publish) = match arguments.repository {
        Some(url) => (url.to_string(), "git push -u origin main"),
        None => (
            format!("file://{}", folder.display())
                .replace('%', "%25")
                .replace(' ', "%20"),
            "# NICO reads this directory, so it must run with --allow-file-urls true",
        ),
    };
    let options = Options {
        cluster: arguments.cluster,
        repository,
        control_plane: arguments.control_plane,
        authorized_keys: own_keys(),
        nixpkgs: arguments.nixpkgs,
        disko: arguments.disko,
    };
    let screen = Screen::new();
    for note in init::create(&arguments.connection.fleet().await?, &folder, &options).await? {
        screen.say(&note)?;
    }
    if options.authorized_keys.is_empty() {
        screen.say(
            "TO DO: add your public SSH key to authorized_keys; otherwise only NICO can log in",
        )?;
    }
    screen.say(&format!(
        "\nReview hosts/ and manifests/cluster.yaml. Then run, in {}:\n  nico preflight\n  {publish}\n  \
         nico apply manifests\n  nico status --watch",
        folder.display()
    ))?;
    Ok(())
}

/// Clusters are named as Machines are.
fn cluster_name(text: &str) -> Result<String, &'static str> {
    let name = text
        .parse::<MachineName>()
        .map_err(|_| "expected lowercase letters, digits, '-' and '.'")?;
    Ok(name.to_string())
}

fn own_keys() -> Vec<String> {
    let files = std::env::home_dir().and_then(|home| fs::read_dir(home.join(".ssh")).ok());
    let is_public = |name: &str| {
        name.starts_with("id_") && name.ends_with(".pub") && !name.ends_with("-cert.pub")
    };
    let files = files.into_iter().flatten().flatten();
    files
        .filter(|file| is_public(&file.file_name().to_string_lossy()))
        .filter_map(|file| {
            Some(
                fs::read_to_string(file.path())
                    .ok()?
                    .lines()
                    .next()?
                    .to_owned(),
            )
        })
        .collect()
}
