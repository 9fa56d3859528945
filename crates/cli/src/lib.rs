//! The `nico` and `kaput-not` binaries: argument parsing and wiring, nothing else.
//!
//! One module for each subcommand of `nico`; [`Command`] lists what can be run. `kaput-not` is
//! `nico mesh` as a standalone binary. Cargo features select the subcommands; see `Cargo.toml`.

#[cfg(feature = "dev")]
mod apiserver;
#[cfg(feature = "gitops")]
mod app;
mod apply;
#[cfg(feature = "gitops")]
mod bootstrap;
#[cfg(feature = "gitops")]
mod build;
#[cfg(feature = "gitops")]
mod charts;
#[cfg(feature = "gitops")]
mod check;
mod clusters;
mod completion;
mod confirm;
mod connection;
mod crds;
#[cfg(feature = "gitops")]
mod diff;
mod duration;
mod etcd;
#[cfg(feature = "dev")]
mod faults;
mod features;
#[cfg(feature = "health")]
mod flux;
mod follow;
mod format;
#[cfg(feature = "gitops")]
mod gitops;
#[cfg(feature = "health")]
mod health;
mod help;
mod init;
mod invocation;
mod kubeconfig;
mod machines;
#[cfg(feature = "mesh")]
mod mesh;
mod operator;
mod option_order;
mod output;
mod pager;
mod plan;
mod preflight;
mod process;
#[cfg(all(feature = "mesh", feature = "talos"))]
mod reference;
#[cfg(feature = "gitops")]
mod rendering;
mod rotate_key;
#[cfg(feature = "dev")]
mod sandbox;
#[cfg(feature = "server")]
mod server;
#[cfg(feature = "gitops")]
mod showing;
mod status;
mod support_bundle;
mod sync;
#[cfg(feature = "talos")]
mod talos;
#[cfg(feature = "health")]
mod talosconfig;
mod token_file;
#[cfg(feature = "gitops")]
mod tree;
mod version;
#[cfg(feature = "health")]
mod watch;

use std::ffi::OsString;
use std::process::ExitCode;

use clap::{CommandFactory, Parser, Subcommand};

/// Exit code of a command that finds something not yet in its desired state.
const NOT_THERE_YET: u8 = 3;

/// Exit code of a checking command that could not complete its check.
const COULD_NOT_CHECK: u8 = 3;

/// NICO creates and operates bare-metal Kubernetes clusters from Git.
#[derive(Parser)]
#[command(name = "nico", version, arg_required_else_help = true)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    #[cfg(feature = "server")]
    Server(Box<server::Arguments>),
    Machines(Box<machines::Arguments>),
    Init(init::Arguments),
    Preflight(preflight::Arguments),
    Apply(apply::Arguments),
    Sync(Box<sync::Arguments>),
    Kubeconfig(kubeconfig::Arguments),
    /// Run the operator against an existing management cluster.
    ///
    /// Runs the controllers for Machines, NixosConfigurations, MachineOperations, KubernetesClusters, EtcdBackups and
    /// EtcdRestores.
    Operator(Box<operator::Standalone>),
    Status(status::Arguments),
    /// Pause a cluster, so that NICO changes none of its machines.
    ///
    /// Updates in progress are completed. This also works for a cluster that is managed from Git, and the next sync
    /// does not undo it.
    Pause(clusters::pause::Arguments),
    /// Resume a paused cluster.
    Resume(clusters::pause::Arguments),
    Reconcile(clusters::reconcile::Arguments),
    History(clusters::history::Arguments),
    Rollback(clusters::rollback::Arguments),
    Approve(clusters::approve::Arguments),
    Notify(clusters::notify::Arguments),
    SupportBundle(support_bundle::Arguments),
    Override(clusters::override_windows::Arguments),
    Restart(clusters::restart::Arguments),
    Stop(clusters::stop::StopArguments),
    Start(clusters::stop::StartArguments),
    RotateToken(clusters::rotate_token::Arguments),
    Etcd(Box<etcd::Arguments>),
    Delete(clusters::delete::Arguments),
    Adopt(Box<clusters::adopt::Arguments>),
    Release(clusters::release::Arguments),
    Plan(plan::Arguments),
    #[cfg(feature = "health")]
    Health(Box<health::Arguments>),
    /// Inspect, troubleshoot and reconcile Flux resources.
    #[cfg(feature = "health")]
    Flux(Box<flux::Arguments>),
    #[cfg(feature = "gitops")]
    Bootstrap(Box<bootstrap::Arguments>),
    #[cfg(feature = "talos")]
    Talos(Box<talos::Arguments>),
    /// Sync pod CIDRs to Netmaker egress rules.
    #[cfg(feature = "mesh")]
    Mesh(mesh::Arguments),
    /// Print the CustomResourceDefinitions or write them to a directory.
    Crds(crds::Arguments),
    /// Run the embedded Kubernetes API server for development and tests.
    ///
    /// Use `nico server` for real clusters.
    #[cfg(feature = "dev")]
    Apiserver(Box<apiserver::Arguments>),
    /// Try NICO locally, with hosts in Linux namespaces.
    #[cfg(feature = "dev")]
    Sandbox(sandbox::Arguments),
    /// Check, build and compare the manifests of a Flux repository.
    #[cfg(feature = "gitops")]
    #[command(subcommand)]
    Gitops(gitops::Command),
    #[cfg(feature = "gitops")]
    App(Box<app::Arguments>),
    #[cfg(feature = "gitops")]
    Charts(Box<charts::Arguments>),
    Version(version::Arguments),
    Completion(completion::Arguments),
    Man(help::Man),
    /// Generate the reference pages of the documentation.
    #[command(hide = true)]
    #[cfg(all(feature = "mesh", feature = "talos"))]
    Reference(reference::Arguments),
}

/// Sync pod CIDRs to Netmaker egress rules: `nico mesh` as a standalone binary.
#[cfg(feature = "mesh")]
#[derive(Parser)]
#[command(name = "kaput-not", version, arg_required_else_help = true)]
struct Mesh {
    #[command(flatten)]
    arguments: mesh::Arguments,
}

/// Runs `nico`.
pub fn nico() -> ExitCode {
    let done = |()| ExitCode::SUCCESS;
    let (program, mut root) = (invocation::program(), command());
    if let Some(answered) = completion::answer(&program, &root) {
        return invocation::end(answered.map(done));
    }
    if program == "kubectl-nico" {
        root = root.bin_name("kubectl nico");
    }
    let words = Vec::from_iter(std::env::args_os());
    if let Err(error) = features::delegate(&words) {
        return invocation::end(Err(anyhow::Error::new(error).context("cannot run nico-dev")));
    }
    let arguments: Arguments =
        invocation::parse(&mut root, &words).unwrap_or_else(|error| refuse(error, &words));
    drop(root);
    #[cfg(feature = "gitops")]
    nico_gitops::schema::supply_crds(crds::texts);
    let result = match arguments.command {
        #[cfg(feature = "server")]
        Command::Server(arguments) => block_on(server::run(*arguments)),
        Command::Machines(arguments) => block_on(machines::run(*arguments)),
        Command::Init(arguments) => block_on(init::run(arguments)),
        Command::Preflight(arguments) => block_on(preflight::run(arguments)),
        Command::Apply(arguments) => block_on(apply::run(arguments)).map(done),
        Command::Sync(arguments) => block_on(sync::run(*arguments)),
        Command::Kubeconfig(arguments) => block_on(kubeconfig::run(arguments)).map(done),
        Command::Operator(arguments) => block_on(operator::run(*arguments)).map(done),
        Command::Pause(arguments) => block_on(clusters::pause::run(arguments, true)).map(done),
        Command::Resume(arguments) => block_on(clusters::pause::run(arguments, false)).map(done),
        Command::Reconcile(arguments) => block_on(clusters::reconcile::run(arguments)).map(done),
        Command::History(arguments) => block_on(clusters::history::run(arguments)).map(done),
        Command::Rollback(arguments) => block_on(clusters::rollback::run(arguments)).map(done),
        Command::Approve(arguments) => block_on(clusters::approve::run(arguments)).map(done),
        Command::SupportBundle(arguments) => block_on(support_bundle::run(arguments)).map(done),
        Command::Notify(arguments) => block_on(clusters::notify::run(arguments)).map(done),
        Command::Override(arguments) => {
            block_on(clusters::override_windows::run(arguments)).map(done)
        }
        Command::Restart(arguments) => block_on(clusters::restart::run(arguments)).map(done),
        Command::Stop(arguments) => block_on(clusters::stop::stop(arguments)),
        Command::Start(arguments) => block_on(clusters::stop::start(arguments)),
        Command::RotateToken(arguments) => {
            block_on(clusters::rotate_token::run(arguments)).map(done)
        }
        Command::Etcd(arguments) => block_on(etcd::run(*arguments)).map(done),
        Command::Delete(arguments) => block_on(clusters::delete::run(arguments)).map(done),
        Command::Adopt(arguments) => block_on(clusters::adopt::run(*arguments)).map(done),
        Command::Release(arguments) => block_on(clusters::release::run(arguments)).map(done),
        Command::Status(arguments) => status::run(&arguments),
        Command::Plan(arguments) => plan::run(&arguments),
        #[cfg(feature = "gitops")]
        Command::Bootstrap(arguments) => block_on(bootstrap::run(*arguments)),
        #[cfg(feature = "talos")]
        Command::Talos(arguments) => block_on(talos::run(*arguments)),
        #[cfg(feature = "mesh")]
        Command::Mesh(arguments) => mesh::run(arguments).map(done),
        #[cfg(feature = "health")]
        Command::Health(arguments) => return health::run(&arguments),
        #[cfg(feature = "health")]
        Command::Flux(arguments) => return flux::run(&arguments),
        #[cfg(feature = "gitops")]
        Command::Gitops(command) => return gitops::run(&command),
        #[cfg(feature = "gitops")]
        Command::App(arguments) => return app::run(&arguments),
        #[cfg(feature = "gitops")]
        Command::Charts(arguments) => return charts::run(&arguments),
        Command::Crds(arguments) => crds::run(arguments).map(done),
        #[cfg(feature = "dev")]
        Command::Apiserver(arguments) => apiserver::run(*arguments).map(done),
        #[cfg(feature = "dev")]
        Command::Sandbox(arguments) => sandbox::run(arguments).map(done),
        Command::Version(arguments) => block_on(version::run(arguments)).map(done),
        Command::Completion(arguments) => completion::run(&arguments).map(done),
        Command::Man(arguments) => help::write_man_pages(&arguments, command()).map(done),
        #[cfg(all(feature = "mesh", feature = "talos"))]
        Command::Reference(arguments) => reference::run(arguments, &command()).map(done),
    };
    invocation::end(result)
}

fn command() -> clap::Command {
    let root = help::with_examples(Arguments::command(), "nico");
    help::groups::apply(root.max_term_width(help::MAX_WIDTH))
}

fn block_on<T>(command: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
    tokio::runtime::Runtime::new()?.block_on(Box::pin(command))
}

/// Runs `kaput-not`.
#[cfg(feature = "mesh")]
pub fn kaput_not() -> ExitCode {
    let words = Vec::from_iter(std::env::args_os());
    let mut root = help::with_examples(Mesh::command(), "kaput-not");
    let mesh: Mesh = invocation::parse(&mut root, &words).unwrap_or_else(|error| error.exit());
    drop(root);
    let result = mesh::run(mesh.arguments).map(|()| ExitCode::SUCCESS);
    invocation::end(result)
}

/// Exits after a usage error. The exit code is 2, except for the checking commands, where 2 means that
/// errors were found.
fn refuse(error: clap::Error, words: &[OsString]) -> ! {
    let words = option_order::commands_first(&command(), words);
    let error = features::explain_missing_command(error, &words);
    let name = words.get(1).and_then(|name| name.to_str());
    if matches!(name, Some("app" | "charts" | "flux" | "gitops" | "health")) && error.use_stderr() {
        // The exit code reports the failure even if printing fails.
        let _ = error.print();
        std::process::exit(COULD_NOT_CHECK.into());
    }
    error.exit()
}
