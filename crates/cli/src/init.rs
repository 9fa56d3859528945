//! `nico init`: creates a flake repository for the accepted machines, extends it, or upgrades it.

mod login;
mod report;
mod sync;

use std::fs;
use std::io::{self, IsTerminal};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::Context;
use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use nico_api::names::{GitUrl, MachineName};
use nico_enrolment::init::{
    self, Ask, Distribution, Encryption, EndpointChoice, NewMachine, Options, Outcome, Upgrade,
};
use nico_enrolment::preflight::{self, Finding, Source};
use nico_enrolment::{Fleet, erasure};

use crate::connection::{Connection, Management};
use crate::output::Screen;
use crate::{NOT_THERE_YET, confirm};
#[cfg(all(
    test,
    feature = "dev",
    feature = "mesh",
    feature = "server",
    feature = "talos"
))]
pub(crate) use login::TOKEN_VARIABLE;
pub(crate) use sync::sync_of;

/// The options that create or extend a repository.
const CREATION_OPTIONS: [&str; 18] = [
    "encrypt_disks",
    "promote_from",
    "nixpkgs",
    "disko",
    "repository",
    "cluster",
    "control_plane",
    "virtual_ip",
    "load_balancer",
    "no_endpoint",
    "add",
    "sync",
    "no_sync",
    "deploy_key",
    "git_ssh_key_file",
    "git_known_hosts_file",
    "git_token_file",
    "git_username",
];

/// Create a flake repository for a cluster, or add machines to it.
///
/// The repository contains a file for each accepted machine, NICO's SSH key and yours (`~/.ssh/id_*.pub`), the
/// manifests, a lock file and an initial commit. The command prints the role of each machine and the disks that will
/// be erased. The NICO server then follows the repository, so `git push` creates the cluster.
///
/// Three or more control plane nodes need an endpoint for their API to be highly available. On a terminal, the command
/// asks for a virtual IP, unless you pass --virtual-ip, --load-balancer or --no-endpoint. Without a terminal, it
/// continues without an endpoint and prints a warning. kubeadm requires an endpoint for two or more.
///
/// In an existing repository, machines that have no manifest yet are added to the manifests and to the cluster. Your
/// edits and comments are kept, and no other file is overwritten.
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
    /// Name of the cluster. Defaults to the cluster in the manifests, or else to `home`.
    #[arg(long, value_name = "NAME", value_parser = cluster_name)]
    cluster: Option<String>,
    /// Let a new cluster get each commit only after this cluster in the manifests has run it for a day.
    #[arg(long, value_name = "CLUSTER", requires = "cluster", value_parser = cluster_name)]
    promote_from: Option<String>,
    /// Kubernetes distribution of a new repository. Defaults to k3s. An existing repository keeps its distribution.
    #[arg(long, value_name = "NAME", value_parser = distribution_name())]
    distribution: Option<Distribution>,
    /// Encrypt the disks that NICO installs. Each machine unlocks its own with its TPM, or with any of these Tang servers.
    #[arg(long, value_name = "tpm|tang=URL,...")]
    encrypt_disks: Option<Encryption>,
    /// Machines to use as control plane nodes. Defaults to those labeled `role=control-plane`, or else, in a new
    /// cluster, the first three.
    #[arg(long, value_name = "MACHINE", value_delimiter = ',')]
    control_plane: Vec<String>,
    /// Virtual IP for the API, which the control plane nodes hold. It must be a free address in their subnet.
    #[arg(long, value_name = "ADDRESS", group = "endpoint", value_parser = EndpointChoice::virtual_ip)]
    virtual_ip: Option<EndpointChoice>,
    /// Address of your own load balancer for the API. The port defaults to 6443.
    #[arg(long, value_name = "HOST[:PORT]", group = "endpoint", value_parser = EndpointChoice::load_balancer)]
    load_balancer: Option<EndpointChoice>,
    /// Use neither a virtual IP nor a load balancer. The kubeconfig then names a single control plane node.
    #[arg(long, group = "endpoint")]
    no_endpoint: bool,
    /// Enroll and accept this host, add it to the cluster, and commit. Can be repeated. No other machine is added.
    #[arg(long, value_name = "[NAME=]ADDRESS")]
    add: Vec<NewMachine>,
    /// Let the NICO server follow the repository even if its manifests are pushed or applied already. The server
    /// applies the pushed manifests at once.
    #[arg(long)]
    sync: bool,
    /// Do not let the NICO server follow the manifests. Apply them with `nico apply`.
    #[arg(long, conflicts_with = "sync")]
    no_sync: bool,
    /// Flake reference of the nixpkgs input. Defaults to `NICO_INIT_NIXPKGS`, or else to the current NixOS release.
    #[arg(long, value_name = "FLAKE")]
    nixpkgs: Option<String>,
    /// Flake reference of the disko input. Defaults to `NICO_INIT_DISKO`, or else to disko's default branch.
    #[arg(long, value_name = "FLAKE")]
    disko: Option<String>,
    #[command(flatten)]
    connection: Connection,
    #[command(flatten, next_help_heading = "Credentials for a private repository")]
    login: Box<login::Arguments>,
}

pub(crate) async fn run(arguments: Arguments) -> anyhow::Result<ExitCode> {
    if arguments.upgrade {
        return upgrade(
            &arguments.folder,
            arguments.distribution.as_ref(),
            arguments.dry_run,
        );
    }
    create(arguments).await.map(|()| ExitCode::SUCCESS)
}

/// Prints the diff to standard output, so that it can be saved as a patch, and everything else to standard error.
fn upgrade(
    start: &Path,
    distribution: Option<&Distribution>,
    dry_run: bool,
) -> anyhow::Result<ExitCode> {
    let upgrade = Upgrade::find(start)?;
    init::distribution_of(&upgrade.directory, distribution)?;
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
    let directory = std::path::absolute(&arguments.folder)?;
    let (nixpkgs, disko) = init::default_inputs();
    let is_interactive = io::stdin().is_terminal() && io::stdout().is_terminal();
    let options = Options {
        cluster: arguments.cluster,
        promote_from: arguments.promote_from,
        encryption: arguments.encrypt_disks,
        login: arguments.login.read(arguments.repository.as_ref())?,
        repository: arguments.repository,
        add: arguments.add,
        control_plane: arguments.control_plane,
        distribution: arguments.distribution,
        endpoint: (arguments.virtual_ip.or(arguments.load_balancer))
            .or(arguments.no_endpoint.then_some(EndpointChoice::NONE)),
        ask: is_interactive.then_some(confirm::read_answer as Ask),
        authorized_keys: own_keys(),
        nixpkgs: arguments.nixpkgs.unwrap_or(nixpkgs),
        disko: arguments.disko.unwrap_or(disko),
    };
    let management = arguments.connection.open_for_changes().await?;
    let fleet = Fleet::open(management.client.clone(), &management.namespace, "nico-cli").await;
    let fleet = fleet.with_context(|| format!("cannot use the API at {}", management.url))?;
    let mut outcome = init::create(&fleet, &directory, &options).await?;
    if options.authorized_keys.is_empty() {
        let note =
            "TO DO: add your public SSH key to authorized_keys; otherwise only NICO can log in";
        outcome.notes.push(note.to_owned());
    }
    let screen = Screen::new();
    for note in &outcome.notes {
        screen.say(note)?;
    }
    screen.say(&report::roles(&outcome.cluster, &outcome.added))?;
    screen.say(&report::settings(&outcome))?;
    screen.say(&erased_disks(&management, &directory, &outcome).await)?;
    let request = arguments
        .sync
        .then_some(true)
        .or(arguments.no_sync.then_some(false));
    let delivery = sync::set_up(&management, &directory, &outcome, request).await?;
    // The Git server cannot know a key that was just generated.
    let is_key_new = outcome.deploy_key.as_ref().is_some_and(|it| it.is_new);
    if let Some(source) = Source::of(&outcome.cluster).filter(|_| !is_key_new) {
        for finding in preflight::check_remote(&fleet, &directory, &source, &[]).await {
            if let Finding::Failed(problem) = finding {
                screen.say(&format!(
                    "\nTO DO: NICO cannot read the repository yet: {problem}"
                ))?;
            }
        }
    }
    Ok(screen.say(&report::next_steps(&arguments.folder, &outcome, delivery))?)
}

/// Describes the disks that are erased once the manifests in `directory` are applied.
async fn erased_disks(management: &Management, directory: &Path, outcome: &Outcome) -> String {
    match erasure::predict(&management.client, &management.namespace, &outcome.objects).await {
        Ok(erasures) if erasures.is_empty() => "\nNo disk will be erased.".to_owned(),
        Ok(erasures) => {
            Screen::remark("Evaluating the disk layouts...");
            let layouts = erasure::layouts_in(directory, &erasures).await;
            let lines = (erasures.iter().zip(&layouts)).flat_map(|(it, disks)| it.describe(disks));
            let heading = "\nDeploying this installs NixOS and ERASES ALL DATA on these disks:";
            lines.fold(heading.to_owned(), |text, line| text + "\n  " + &line)
        }
        Err(error) => {
            let error = anyhow::Error::new(error);
            format!("\nwarning: cannot check whether disks will be erased: {error:#}")
        }
    }
}

fn distribution_name() -> impl TypedValueParser<Value = Distribution> {
    PossibleValuesParser::new(Distribution::NAMES).try_map(|name| name.parse::<Distribution>())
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
