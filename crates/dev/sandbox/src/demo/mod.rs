//! The demo: five machines from nothing to a Ready Kubernetes cluster and back, told step by
//! step, with the commands that a user would type.

mod availability;
mod commands;
mod narrator;
mod rollouts;
mod story;
mod terminal;
mod up;
mod view;

use std::io::{self, BufRead, Write};
use std::path::PathBuf;

use nico_runtime::causes;
use nico_runtime::shutdown::{self, SecondSignal};
use tokio::task;

use narrator::Narrator;
use terminal::Style;

use crate::distribution::Distribution;
use crate::flake::RepositoryError;
use crate::host::HostError;
use crate::kubeadm::Kubeadm;
use crate::kubectl::KubectlError;
use crate::real_k3s::RealK3s;
use crate::sandbox::SandboxError;
use crate::stack::StackError;
use crate::state::StateError;
use crate::tools::{self, MissingTools};

/// The Kubernetes that the hosts run.
#[derive(Clone, Debug)]
pub enum Kubernetes {
    /// The simulated k3s, which runs no Pods.
    Simulated,
    /// The simulation of any distribution.
    Simulation(Distribution),
    /// Real Kubernetes, installed by kubeadm.
    Kubeadm(Kubeadm),
    /// The real k3s.
    K3s(RealK3s),
}

/// What the demo does.
#[derive(Clone, Debug)]
pub struct DemoOptions {
    /// The `nico` binary that is shown.
    pub nico: PathBuf,
    /// Stay up instead of deleting the cluster, until Ctrl-C.
    pub keep: bool,
    /// Ask nothing.
    pub yes: bool,
    /// Use the simulated k3s even if real Kubernetes can run.
    pub simulated: bool,
    /// Use this k3s instead of kubeadm or the simulation.
    pub k3s: Option<RealK3s>,
}

/// What `nico sandbox up` does.
#[derive(Clone, Debug)]
pub struct UpOptions {
    /// The `nico` binary that is run.
    pub nico: PathBuf,
    /// What the flake installs.
    pub kubernetes: Kubernetes,
}

/// Why the demo did not come to its end.
#[derive(Debug, thiserror::Error)]
pub enum DemoError {
    /// Something is not installed.
    #[error(transparent)]
    Tools(#[from] MissingTools),
    /// The question was not answered with yes.
    #[error("canceled; nothing was changed")]
    Declined,
    /// Ctrl-C or SIGTERM.
    #[error("interrupted; everything was removed")]
    Interrupted,
    /// The hosts.
    #[error(transparent)]
    Sandbox(#[from] SandboxError),
    /// A host cannot be asked.
    #[error(transparent)]
    Host(#[from] HostError),
    /// API server or operator.
    #[error(transparent)]
    Stack(#[from] StackError),
    /// A file cannot be written.
    #[error(transparent)]
    State(#[from] StateError),
    /// A command of the user failed.
    #[error(transparent)]
    Kubectl(#[from] KubectlError),
    /// The API cannot be asked.
    #[error("cannot query the Kubernetes API")]
    Api(#[from] kube::Error),
    /// A manifest cannot be written as text.
    #[error("cannot encode a manifest")]
    Encode(#[from] serde_json::Error),
    /// The cluster is there, but its Nodes are not as they should be.
    #[error("the workload cluster has {ready} Ready Nodes: {nodes}; expected {wanted}")]
    Nodes {
        /// How many are Ready.
        ready: usize,
        /// How many should be.
        wanted: usize,
        /// All of them.
        nodes: String,
    },
    /// A commit cannot be made.
    #[error(transparent)]
    Repository(#[from] RepositoryError),
    /// The API server of a host cannot be probed.
    #[error("cannot create a client for the API server of a host")]
    Probe(#[source] io::Error),
    /// A command or a rollout did not do what the demo claims.
    #[error("{0}")]
    Rollout(String),
    /// Something is left after the deletion.
    #[error("the deletion left something behind: {0}")]
    Left(String),
    /// A thread of the demo ended in a panic.
    #[error("a demo task stopped unexpectedly")]
    Thread(#[from] task::JoinError),
    /// Signals cannot be handled.
    #[error("cannot wait for Ctrl-C")]
    Signal(#[from] io::Error),
}

/// Runs the demo. Everything that it made is gone when it returns.
///
/// # Errors
/// When one step was not right, or on Ctrl-C.
pub async fn demo(options: DemoOptions) -> Result<(), DemoError> {
    tools::check(tools::FOR_CLUSTERS)?;
    if !options.yes && !task::spawn_blocking(is_wanted).await? {
        return Err(DemoError::Declined);
    }
    let stop = shutdown::on_signal(SecondSignal::ChangesNothing)?;
    let (kubernetes, announcement) = task::block_in_place(|| choose_kubernetes(&options));
    let steps = match kubernetes {
        Kubernetes::Simulated | Kubernetes::Simulation(_) => 7,
        Kubernetes::Kubeadm(_) | Kubernetes::K3s(_) => 8,
    };
    let mut narrator = Narrator::new(steps, stop);
    narrator.terminal.line(Style::Plain, &announcement);
    let result = narrator.tell(&options, &kubernetes).await;
    let terminal = &mut narrator.terminal;
    match &result {
        Ok(()) => {}
        Err(DemoError::Interrupted) => {
            terminal.line(Style::Plain, "");
            terminal.line(Style::Plain, "interrupted");
        }
        Err(error) => terminal.line(Style::Bad, &format!("      ✗ {error}")),
    }
    result
}

/// Real Kubernetes if it is desired and possible, and a sentence that tells the user which it is.
fn choose_kubernetes(options: &DemoOptions) -> (Kubernetes, String) {
    const SIMULATED: &str = "The hosts run a simulated k3s, with a real etcd and no Pods.";
    if let Some(k3s) = &options.k3s {
        let text = format!("The hosts run the real k3s {}.", k3s.settings().version);
        return (Kubernetes::K3s(k3s.clone()), text);
    }
    if options.simulated {
        return (Kubernetes::Simulated, SIMULATED.to_owned());
    }
    match Kubeadm::detect() {
        Ok(kubeadm) => {
            let version = kubeadm.settings().version;
            let text = format!(
                "The hosts run real Kubernetes {version}, with kubeadm, containerd and etcd."
            );
            (Kubernetes::Kubeadm(kubeadm), text)
        }
        Err(error) => {
            let why = causes::chain(&error);
            let text = format!("Real Kubernetes cannot run here: {why}.\n{SIMULATED}");
            (Kubernetes::Simulated, text)
        }
    }
}

/// Makes hosts, API server and operator, describes the machines, and stays up until Ctrl-C.
///
/// # Errors
/// When a part cannot be started or removed.
pub async fn up(options: UpOptions) -> Result<(), DemoError> {
    tools::check(tools::FOR_CLUSTERS)?;
    let mut narrator = Narrator::new(3, shutdown::on_signal(SecondSignal::ChangesNothing)?);

    let sandbox = narrator.start_hosts(&options.nico, &options.kubernetes)?;
    let mut stack = narrator.start_operator(sandbox).await?;
    narrator.apply_machines(&stack, &options.kubernetes).await?;
    narrator.stay_up(&mut stack, false).await?;
    task::spawn_blocking(|| stack.remove()).await??;
    Ok(())
}

fn is_wanted() -> bool {
    let question = "This creates six network namespaces, one network interface, cgroups and an in-memory \
         file system,\nand removes them on exit. Continue? [Y/n] ";
    let mut output = io::stdout().lock();
    let asked = output
        .write_all(question.as_bytes())
        .and_then(|()| output.flush());
    let mut answer = String::new();
    let answered = asked.and_then(|()| io::stdin().lock().read_line(&mut answer));
    match answered {
        // Nobody is there to answer.
        Ok(0) | Err(_) => false,
        Ok(_) => matches!(answer.trim(), "" | "y" | "Y" | "yes"),
    }
}
