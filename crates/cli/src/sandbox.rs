//! `nico sandbox`: NICO with hosts made of Linux namespaces, and stand-ins for what it talks to.

#[cfg(feature = "simulations")]
mod netmaker;
#[cfg(feature = "simulations")]
mod talos;

use std::path::{Path, PathBuf};

use anyhow::Context;
use clap::{Args, Subcommand, ValueEnum};
use nico_sandbox::distribution::{Distribution, Release};
use nico_sandbox::kubeadm::Kubeadm;
use nico_sandbox::real_k3s::RealK3s;
use nico_sandbox::tutorial::Programs;
use nico_sandbox::{DemoOptions, K3sError, Kubernetes, UpOptions, tools, tutorial};

#[derive(Args)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Open a shell in which the tutorial works without hardware.
    ///
    /// Starts six simulated machines and a Git server at the addresses that the tutorial uses. The shell has its
    /// own network, home directory and Nix store, and your browser can reach the web UI of a `nico server` that you
    /// start in it. Everything is removed when the shell exits.
    Tutorial {
        /// Kubernetes distribution that the machines can run. Choose the same one with `nico init --distribution`.
        #[arg(long, value_name = "KIND", default_value = "simulated")]
        kubernetes: KubernetesKind,
        /// Run this k3s binary on the machines, instead of the simulation.
        #[arg(long, value_name = "BINARY", conflicts_with = "kubernetes")]
        k3s: Option<PathBuf>,
        /// Run this k0s binary on the machines, for `nico init --distribution k0s`.
        #[arg(long, value_name = "BINARY", conflicts_with_all = ["kubernetes", "k3s"])]
        k0s: Option<PathBuf>,
    },
    /// Open another shell in the sandbox of `nico sandbox tutorial`.
    Shell {
        /// ID of the sandbox. Required only if several are running.
        id: Option<String>,
    },
    /// Create a five-node cluster, roll out changes and delete it.
    ///
    /// The demo rolls out one working and one broken commit. It uses real Kubernetes if its binaries are in the
    /// PATH and this host can run containers. Otherwise, it prints the reason, and creates and deletes a cluster of
    /// simulated k3s nodes.
    Demo(Demo),
    /// Start five hosts and a management cluster until you press Ctrl-C.
    Up(Up),
    /// Remove the leftovers of a sandbox that was killed.
    Clean,
    /// Run a simulated, in-memory Netmaker server.
    #[cfg(feature = "simulations")]
    Netmaker(netmaker::Arguments),
    /// Run a simulated Talos cluster and create a repository for it.
    #[cfg(feature = "simulations")]
    Talos(talos::Arguments),
    /// Boot this sandbox host from the network.
    #[command(hide = true)]
    Firmware {
        /// How often to ask for a boot offer.
        #[arg(long, value_name = "NUMBER")]
        attempts: u32,
    },
    /// Run a simulated k3s.
    #[command(hide = true, name = "k3s")]
    K3s(Simulation),
    /// Run a simulated RKE2.
    #[command(hide = true, name = "rke2")]
    Rke2(Simulation),
    /// Run a simulated k0s.
    #[command(hide = true, name = "k0s")]
    K0s(Simulation),
}

#[derive(Args)]
struct Demo {
    /// Keep the cluster running until you press Ctrl-C, instead of deleting it.
    #[arg(long)]
    keep: bool,
    /// Skip the confirmation prompt.
    #[arg(long)]
    yes: bool,
    /// Use the simulated k3s instead of real Kubernetes.
    #[arg(long)]
    simulated: bool,
    /// Use real k3s, from this release binary.
    #[arg(long, value_name = "PATH", conflicts_with = "simulated")]
    k3s: Option<PathBuf>,
}

#[derive(Args)]
struct Up {
    /// Kubernetes distribution that the flake installs on the hosts.
    #[arg(long, value_name = "KIND", default_value = "simulated")]
    kubernetes: KubernetesKind,
    /// Install real k3s instead, from this release binary.
    #[arg(long, value_name = "PATH", conflicts_with = "kubernetes")]
    k3s: Option<PathBuf>,
}

#[derive(Clone, Copy, ValueEnum)]
enum KubernetesKind {
    /// A simulated k3s that runs no Pods.
    Simulated,
    /// A simulated RKE2 that runs no Pods.
    #[value(name = "simulated-rke2")]
    SimulatedRke2,
    /// A simulated k0s that runs no Pods. Its controllers have no Node.
    #[value(name = "simulated-k0s")]
    SimulatedK0s,
    /// Real Kubernetes with kubeadm and containerd, from the binaries in the PATH.
    Kubeadm,
}

#[derive(Args)]
struct Simulation {
    /// Version to report.
    #[arg(long)]
    release: String,
    /// Arguments for the simulated program.
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    arguments: Vec<String>,
}

pub(crate) fn run(arguments: Arguments) -> anyhow::Result<()> {
    tokio::runtime::Runtime::new()?.block_on(async {
        match arguments.command {
            Command::Demo(Demo {
                keep,
                yes,
                simulated,
                k3s,
            }) => Ok(nico_sandbox::demo(DemoOptions {
                nico: this_program()?,
                keep,
                yes,
                simulated,
                k3s: k3s.as_deref().map(real_k3s).transpose()?,
            })
            .await?),
            Command::Tutorial {
                kubernetes,
                k3s,
                k0s,
            } => {
                let programs = match (kubernetes, k3s, k0s) {
                    (_, Some(path), _) => Programs::Release(release(Distribution::K3s, &path)?),
                    (_, _, Some(path)) => Programs::Release(release(Distribution::K0s, &path)?),
                    (KubernetesKind::Kubeadm, ..) => Programs::Kubeadm(kubeadm()?),
                    _ => Programs::Simulated,
                };
                Ok(tutorial::run(&this_program()?, &programs).await?)
            }
            Command::Shell { id } => Ok(tutorial::open_shell(id.as_deref())?),
            Command::Up(arguments) => up(&arguments).await,
            Command::Clean => clean(),
            Command::Firmware { attempts } => Ok(nico_sandbox::netboot::boot(attempts)?),
            #[cfg(feature = "simulations")]
            Command::Netmaker(arguments) => netmaker::run(&arguments).await,
            #[cfg(feature = "simulations")]
            Command::Talos(arguments) => talos::run(arguments).await,
            Command::K3s(Simulation { release, arguments }) => exit_like(
                nico_sandbox::k3s(&release, &arguments).await,
                K3sError::code,
            ),
            Command::Rke2(Simulation { release, arguments }) => exit_like(
                nico_sandbox::rke2(&release, &arguments).await,
                K3sError::code,
            ),
            Command::K0s(Simulation { release, arguments }) => {
                exit_like(nico_sandbox::k0s(&release, &arguments).await, |_| 1)
            }
        }
    })
}

fn release(distribution: Distribution, path: &Path) -> anyhow::Result<Release> {
    tools::check(tools::FOR_CLUSTERS)?;
    Release::detect(distribution, path)
        .with_context(|| format!("cannot run real {distribution} on this host"))
}

fn real_k3s(path: &Path) -> anyhow::Result<RealK3s> {
    tools::check(tools::FOR_CLUSTERS)?;
    RealK3s::detect(path).context("cannot run real k3s on this host")
}

fn kubeadm() -> anyhow::Result<Kubeadm> {
    // Detection needs root, so its error would otherwise hide that cause.
    tools::check(tools::FOR_CLUSTERS)?;
    Kubeadm::detect().context("cannot run real Kubernetes on this host")
}

async fn up(arguments: &Up) -> anyhow::Result<()> {
    tools::check(tools::FOR_CLUSTERS)?;
    let kubernetes = match (&arguments.k3s, arguments.kubernetes) {
        (Some(path), _) => Kubernetes::K3s(real_k3s(path)?),
        (None, KubernetesKind::Simulated) => Kubernetes::Simulated,
        (None, KubernetesKind::SimulatedRke2) => Kubernetes::Simulation(Distribution::Rke2),
        (None, KubernetesKind::SimulatedK0s) => Kubernetes::Simulation(Distribution::K0s),
        (None, KubernetesKind::Kubeadm) => Kubernetes::Kubeadm(kubeadm()?),
    };
    let nico = this_program()?;
    Ok(nico_sandbox::up(UpOptions { nico, kubernetes }).await?)
}

#[expect(clippy::print_stdout, reason = "the answer of a command-line program")]
fn clean() -> anyhow::Result<()> {
    let removed = nico_sandbox::clean()?;
    if removed.is_empty() {
        println!("nothing to clean up");
    }
    for sandbox in removed {
        println!("removed sandbox {sandbox}");
    }
    Ok(())
}

/// Exits with the code of a simulation that failed. It has said why, in the form of its log.
fn exit_like<E>(result: Result<(), E>, code: fn(&E) -> u8) -> anyhow::Result<()> {
    if let Err(error) = result {
        std::process::exit(code(&error).into());
    }
    Ok(())
}

fn this_program() -> anyhow::Result<PathBuf> {
    std::env::current_exe().context("cannot locate the nico binary")
}
