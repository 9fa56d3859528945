//! `nico init`: a flake repository for the accepted machines.

use std::fs;
use std::path::PathBuf;

use clap::Args;
use nico_api::names::{GitUrl, MachineName};
use nico_enrolment::init::{self, DISKO, NIXPKGS, Options};

use crate::connection::Connection;
use crate::output::Screen;

/// Write a flake repository for a k3s cluster of the accepted machines.
///
/// It has a file for each machine, NICO's key and yours (`~/.ssh/id_*.pub`), the manifests, a lock file and a
/// first commit. No file that exists is changed, and no machine.
#[derive(Args)]
pub(crate) struct Arguments {
    /// Folder of the repository; made if it is missing.
    #[arg(value_name = "DIR", default_value = ".")]
    folder: PathBuf,
    /// Where you will push it, and NICO will read it. By default NICO reads the folder itself, for which it
    /// must run on this computer with `--allow-file-urls true`.
    #[arg(long, value_name = "URL")]
    repository: Option<GitUrl>,
    /// Name of the cluster.
    #[arg(long, value_name = "NAME", default_value = "home", value_parser = cluster_name)]
    cluster: String,
    /// The control planes. By default the machines with the label `role=control-plane`, else the first three.
    #[arg(long, value_name = "MACHINE", value_delimiter = ',')]
    control_plane: Vec<String>,
    /// The input nixpkgs.
    #[arg(long, value_name = "FLAKE", default_value = NIXPKGS)]
    nixpkgs: String,
    /// The input disko.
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
            "# NICO reads this folder: it must run with --allow-file-urls true",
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
        screen
            .say("TO DO: add a public key of yours to authorized_keys, or only NICO can log in")?;
    }
    screen.say(&format!(
        "\nRead hosts/ and manifests/cluster.yaml. Then, in {}:\n  nico preflight\n  {publish}\n  \
         nico apply manifests\n  nico status --watch",
        folder.display()
    ))?;
    Ok(())
}

/// Clusters are named as Machines are.
fn cluster_name(text: &str) -> Result<String, &'static str> {
    let name = text
        .parse::<MachineName>()
        .map_err(|_| "allowed are lower-case letters, digits, '-' and '.'")?;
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
