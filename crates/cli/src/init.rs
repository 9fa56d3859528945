//! `nico init`: a flake repository for the accepted machines.

use std::fs;
use std::path::PathBuf;

use clap::Args;
use nico_api::names::{GitUrl, MachineName};
use nico_enrolment::init::{self, DISKO, NIXPKGS, Options};

use crate::connection::Connection;
use crate::output::Screen;

/// Create a flake repository for a k3s cluster.
///
/// The repository contains a file for each accepted machine, NICO's SSH key and yours (`~/.ssh/id_*.pub`), the
/// manifests, a lock file and an initial commit. Existing files are not overwritten, and no machine is changed.
#[derive(Args)]
pub(crate) struct Arguments {
    /// Directory of the repository. It is created if it does not exist.
    #[arg(value_name = "DIR", default_value = ".")]
    folder: PathBuf,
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

pub(crate) async fn run(arguments: Arguments) -> anyhow::Result<()> {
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
