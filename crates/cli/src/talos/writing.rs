//! The commands of `nico talos` that change a cluster: show the plan, ask, run.

use std::env;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use clap::Args;
use nico_runtime::shutdown::{self, SecondSignal};
use nico_talos::execute::{Backups, Snapshots};
use nico_talos::report;
use nico_talos::runner::Runner;
use nico_talos_plan::preview::Kind;
use nico_talos_plan::{Goal, Plan, Request};
use nico_talos_repository::Repository;

use super::access::Source;
use super::preflight;
use crate::confirm;
use crate::connection::Api;
use crate::duration::duration;
use crate::showing::Showing;

#[derive(Args)]
pub(super) struct Selection {
    /// Limit the command to this node, by name or address. Can be repeated.
    #[arg(long = "node", value_name = "NAME", value_delimiter = ',')]
    pub(super) nodes: Vec<String>,
}

#[derive(Args)]
pub(super) struct Accepting {
    /// Proceed even if this node is down, not ready, or cordoned by someone else.
    ///
    /// A control plane node is still only rebooted if all other control plane nodes are healthy.
    #[arg(long, value_name = "NODE", value_delimiter = ',')]
    accept: Vec<String>,
    /// Allow removing this extension, which the repository's image no longer includes.
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    drop_extension: Vec<String>,
    /// Allow an upgrade that loses the kernel arguments in `machine.install.extraKernelArgs`.
    #[arg(long)]
    drop_kernel_args: bool,
    /// Allow changing the CNI, or the Pod or Service subnets, of a running cluster.
    #[arg(long)]
    change_cluster_network: bool,
}

/// For commands that drain and reboot.
#[derive(Args)]
pub(super) struct Disrupting {
    /// Allow rebooting one of two control plane nodes, although etcd loses quorum during the reboot.
    #[arg(long)]
    accept_outage: bool,
    /// Timeout for draining a node.
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = duration)]
    drain_timeout: Duration,
    /// Also evict Pods that have no controller. They are not recreated.
    #[arg(long)]
    force_drain: bool,
    /// Do not evict Pods with `emptyDir` volumes. Such Pods then block the drain.
    #[arg(long)]
    keep_emptydir_data: bool,
    /// How long to wait for a node to reboot and become ready.
    #[arg(long, value_name = "DURATION", default_value = "15m", value_parser = duration)]
    reboot_timeout: Duration,
}

#[derive(Args)]
pub(super) struct Snapshot {
    /// Directory for the encrypted etcd snapshot. Defaults to `~/.local/state/nico/etcd`.
    #[arg(long, value_name = "DIR")]
    snapshot_dir: Option<PathBuf>,
    /// Do not take an etcd snapshot before upgrading the first node.
    #[arg(long, conflicts_with = "snapshot_dir")]
    no_snapshot: bool,
}

#[derive(Args)]
pub(super) struct Writing {
    /// Skip the confirmation prompt.
    #[arg(long, short)]
    yes: bool,
    /// Timeout for the whole command, after which it exits with code 3. By default, only individual steps have
    /// timeouts.
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    wait: Option<Duration>,
    /// How long to wait for a node, etcd or Flux to become ready, except after a reboot.
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = duration)]
    ready_timeout: Duration,
    /// How long to let a change take effect before checking the result.
    #[arg(long, value_name = "DURATION", default_value = "10s", value_parser = duration)]
    settle: Duration,
    #[command(flatten)]
    accepting: Accepting,
    #[command(flatten)]
    source: Source,
    #[command(flatten)]
    api: Api,
    #[command(flatten)]
    showing: Showing,
}

/// The options of single commands that are no matter of the decisions.
#[derive(Default)]
pub(super) struct Options {
    pub(super) without_kubernetes: bool,
    pub(super) accepts_issues: bool,
    pub(super) snapshot: Option<Snapshot>,
}

impl Accepting {
    pub(super) fn onto(&self, request: Request) -> Request {
        Request {
            accepted: self.accept.clone(),
            dropped_extensions: self.drop_extension.clone(),
            drops_kernel_arguments: self.drop_kernel_args,
            changes_cluster_network: self.change_cluster_network,
            ..request
        }
    }
}

impl Disrupting {
    pub(super) fn onto(&self, mut request: Request) -> Request {
        request.accepts_outage = self.accept_outage;
        request.force_drain = self.force_drain;
        request.keep_empty_dir_data = self.keep_emptydir_data;
        request.patience.drain = self.drain_timeout;
        request.patience.boot = self.reboot_timeout;
        request
    }
}

impl Snapshot {
    fn of(&self, repository: &Repository) -> anyhow::Result<Option<Snapshots>> {
        if self.no_snapshot {
            return Ok(None);
        }
        let state = env::var_os("XDG_STATE_HOME")
            .filter(|it| !it.is_empty())
            .map(PathBuf::from);
        let state = state.or_else(|| Some(env::home_dir()?.join(".local/state")));
        let folder = self
            .snapshot_dir
            .clone()
            .or_else(|| Some(state?.join("nico/etcd")));
        let encryption = repository.encryption();
        Ok(Some(Snapshots {
            folder: folder.context("cannot find the home directory; use --snapshot-dir")?,
            encryption: encryption
                .context("cannot encrypt the etcd snapshot; use --no-snapshot to skip it")?,
        }))
    }
}

impl Writing {
    pub(super) async fn run(
        &self,
        request: Request,
        options: &Options,
    ) -> anyhow::Result<ExitCode> {
        let mut request = self.accepting.onto(request);
        request.patience.ready = self.ready_timeout;
        request.patience.settle = self.settle;
        request.patience.total = self.wait;
        let api = (!options.without_kubernetes).then_some(&self.api);
        let mut observer = self.source.observer(api, &mut request).await?;
        let cluster = observer.observe().await;
        let mut plan = Plan::of(&cluster, &request);
        plan.remarks.extend(observer.repository().all_warnings());
        if request.goal == Goal::UpgradeKubernetes {
            preflight::check(&observer, &cluster, options.accepts_issues, &mut plan).await?;
        }
        self.showing
            .print(&plan, |width| report::plan::lines(&plan, width))?;
        ensure!(plan.may_start(), "nothing was changed");
        // Without a step of their own, these two still wait for an earlier run's nodes.
        if plan.nodes.is_empty() && !request.bootstrap && request.goal != Goal::ResetCluster {
            return Ok(ExitCode::SUCCESS);
        }
        let snapshot = options
            .snapshot
            .as_ref()
            .map(|it| it.of(observer.repository()));
        let snapshots = snapshot.transpose()?.flatten();
        for recipient in snapshots.iter().flat_map(|it| &it.encryption.left_out) {
            self.showing.tell(&format!(
                "The key {recipient} cannot decrypt the etcd snapshot."
            ));
        }
        if !plan.nodes.is_empty() {
            self.confirm(&plan, request.goal)?;
        }
        let mut runner = Runner {
            observer: &mut observer,
            backups: &Backups {
                snapshots,
                recovery: None,
            },
            interrupt: shutdown::on_signal(SecondSignal::EndsAtOnce)?,
            tell: &mut |text| {
                let time = jiff::Zoned::now().strftime("%T").to_string();
                self.showing.tell(&format!("{time} {text}"));
            },
        };
        let goal = request.goal;
        if let Err(stopped) = runner.run(request, plan).await {
            return Ok(self.showing.stopped(&(&stopped).into()));
        }
        self.showing.tell("Done.");
        if goal == Goal::Upgrade {
            let rest = Plan::of(&runner.observer.observe().await, &Request::default());
            if !rest.is_settled() {
                self.showing
                    .tell("The repository has further pending changes: see `nico talos plan`.");
            }
        }
        Ok(ExitCode::SUCCESS)
    }

    /// Whoever wipes nodes types the name of the cluster.
    fn confirm(&self, plan: &Plan, goal: Goal) -> anyhow::Result<()> {
        let wipes = plan.has(Kind::Reset) || matches!(goal, Goal::Reset | Goal::Rejoin);
        let is_meant = match wipes {
            _ if self.yes => true,
            true => {
                confirm::ask("This deletes data. Type the name of the cluster to confirm:")?
                    == plan.cluster
            }
            false => confirm::is_meant("Continue?")?,
        };
        if !is_meant {
            bail!("canceled; nothing was changed");
        }
        Ok(())
    }
}
