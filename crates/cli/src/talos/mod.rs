//! `nico talos`: Talos clusters from their repository.

pub(crate) mod access;
mod preflight;
mod reading;
mod render;
mod writing;

use std::process::ExitCode;

use clap::{Args, Subcommand};
use nico_talos_plan::{Goal, Request};

use writing::{Disrupting, Selection, Writing};

/// Inspect, configure, upgrade and reset Talos clusters.
///
/// The desired state comes from the cluster's repository, and NICO connects to each node directly. Commands
/// that make changes show their plan, ask for confirmation and update one node at a time. Run the same command
/// again to resume.
///
/// Exit codes of read-only commands: 0 nothing to do, 3 action is needed, 1 the cluster could not be read. Exit
/// codes of the other commands: 0 done, 1 stopped, 3 not done within --wait.
#[derive(Args)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Show the status of each node.
    ///
    /// Lists versions, extensions, boot stage, etcd membership, staged changes, interrupted operations and unmet
    /// conditions.
    Status(reading::Status),
    /// Show disks and network interfaces as `nodes` entries for talconfig.yaml.
    ///
    /// Also works with machines in maintenance mode. It does not scan the network.
    Inventory(reading::Inventory),
    /// Compare the repository with the nodes without changing anything.
    Plan(reading::Plan),
    /// Write the machine configurations to files without contacting a node.
    ///
    /// Use the files to compare the result with that of talhelper or topf, or to run `talosctl validate` in CI.
    /// They contain the cluster's secrets. Exits with code 1 if Talos would reject a configuration.
    Render(render::Render),
    /// Apply machine configurations and install nodes in maintenance mode.
    ///
    /// Network changes are applied in try mode first. A change that requires a reboot is staged, and the node is
    /// drained. The Talos and Kubernetes versions are not changed.
    Apply {
        /// Also bootstrap etcd, if all control plane nodes respond and none has etcd data.
        #[arg(long)]
        bootstrap: bool,
        #[command(flatten)]
        selection: Selection,
        #[command(flatten)]
        disrupting: Disrupting,
        #[command(flatten)]
        repairing: Repairing,
        #[command(flatten)]
        writing: Writing,
    },
    /// Upgrade Talos to the version and extensions in the repository.
    ///
    /// Nodes that are up to date are skipped. One worker is upgraded first, then the control plane nodes with the
    /// etcd leader last, then the remaining workers.
    Upgrade {
        #[command(flatten)]
        selection: Selection,
        #[command(flatten)]
        snapshot: writing::Snapshot,
        #[command(flatten)]
        disrupting: Disrupting,
        #[command(flatten)]
        writing: Writing,
    },
    /// Upgrade Kubernetes to the version in the repository.
    UpgradeK8s {
        /// Start even if `nico health` reports critical issues.
        #[arg(long)]
        accept_issues: bool,
        #[command(flatten)]
        writing: Writing,
    },
    /// Reboot a node into the image it ran before its last upgrade.
    Rollback {
        /// Name or address of the node.
        #[arg(value_name = "NODE")]
        node: String,
        #[command(flatten)]
        disrupting: Disrupting,
        #[command(flatten)]
        repairing: Repairing,
        #[command(flatten)]
        writing: Writing,
    },
    /// Remove nodes from the cluster and wipe them.
    ///
    /// Wipes the STATE and EPHEMERAL partitions and waits for the nodes to enter maintenance mode.
    Reset {
        /// Names or addresses of the nodes.
        #[arg(value_name = "NODE", required_unless_present = "cluster")]
        nodes: Vec<String>,
        /// Reset all nodes at once. This destroys the cluster and its data.
        #[arg(long, conflicts_with_all = ["nodes", "rejoin"])]
        cluster: bool,
        /// Wipe only EPHEMERAL. The node keeps its configuration and rejoins the cluster.
        #[arg(long)]
        rejoin: bool,
        #[command(flatten)]
        disrupting: Disrupting,
        #[command(flatten)]
        repairing: Repairing,
        #[command(flatten)]
        writing: Writing,
    },
}

/// For commands that may be needed to bring Kubernetes back.
#[derive(Args, Default)]
struct Repairing {
    /// Proceed while the Kubernetes API is down, without taking the Lease or draining. etcd is still checked.
    #[arg(long, conflicts_with_all = ["kubeconfig", "context"])]
    without_kubernetes: bool,
}

pub(crate) async fn run(arguments: Arguments) -> anyhow::Result<ExitCode> {
    let of = |goal, nodes| Request {
        goal,
        nodes,
        ..Request::default()
    };
    let mut options = writing::Options::default();
    let (request, writing) = match arguments.command {
        Command::Status(status) => return status.run().await,
        Command::Inventory(inventory) => return inventory.run().await,
        Command::Plan(plan) => return plan.run().await,
        Command::Render(render) => return render.run(),
        Command::Apply {
            bootstrap,
            selection,
            disrupting,
            repairing,
            writing,
        } => {
            options.without_kubernetes = repairing.without_kubernetes;
            let request = disrupting.onto(of(Goal::Apply, selection.nodes));
            (
                Request {
                    bootstrap,
                    ..request
                },
                writing,
            )
        }
        Command::Upgrade {
            selection,
            snapshot,
            disrupting,
            writing,
        } => {
            options.snapshot = Some(snapshot);
            (disrupting.onto(of(Goal::Upgrade, selection.nodes)), writing)
        }
        Command::UpgradeK8s {
            accept_issues,
            writing,
        } => {
            options.accepts_issues = accept_issues;
            (of(Goal::UpgradeKubernetes, Vec::new()), writing)
        }
        Command::Rollback {
            node,
            disrupting,
            repairing,
            writing,
        } => {
            options.without_kubernetes = repairing.without_kubernetes;
            (disrupting.onto(of(Goal::Rollback, vec![node])), writing)
        }
        Command::Reset {
            nodes,
            cluster,
            rejoin,
            disrupting,
            repairing,
            writing,
        } => {
            options.without_kubernetes = repairing.without_kubernetes;
            let goal = match (cluster, rejoin) {
                (true, _) => Goal::ResetCluster,
                (_, true) => Goal::Rejoin,
                _ => Goal::Reset,
            };
            (disrupting.onto(of(goal, nodes)), writing)
        }
    };
    writing.run(request, &options).await
}
