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
    /// Only this node, by name or address; can be given more than once.
    #[arg(long = "node", value_name = "NAME", value_delimiter = ',')]
    pub(super) nodes: Vec<String>,
}

#[derive(Args)]
pub(super) struct Accepting {
    /// Go on although this node is down, not ready, or cordoned by somebody else.
    ///
    /// Before a control plane reboots, all others have to be well, whatever is accepted.
    #[arg(long, value_name = "NODE", value_delimiter = ',')]
    accept: Vec<String>,
    /// Let an extension go that the repository's image no longer has.
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    drop_extension: Vec<String>,
}

/// For commands that drain and reboot.
#[derive(Args)]
pub(super) struct Disrupting {
    /// Reboot one of two control planes, although etcd has no quorum meanwhile.
    #[arg(long)]
    accept_outage: bool,
    /// How long a drain may take.
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = duration)]
    drain_timeout: Duration,
    /// Also evict Pods that no controller owns, after which nothing makes them again.
    #[arg(long)]
    force_drain: bool,
    /// Do not evict Pods with `emptyDir` volumes, which then block the drain.
    #[arg(long)]
    keep_emptydir_data: bool,
    /// How long a node may take to reboot and be ready.
    #[arg(long, value_name = "DURATION", default_value = "15m", value_parser = duration)]
    reboot_timeout: Duration,
}

#[derive(Args)]
pub(super) struct Snapshot {
    /// Folder for the encrypted snapshot of etcd; by default `~/.local/state/nico/etcd`.
    #[arg(long, value_name = "DIR")]
    snapshot_dir: Option<PathBuf>,
    /// Take no snapshot of etcd before the first node.
    #[arg(long, conflicts_with = "snapshot_dir")]
    no_snapshot: bool,
}

#[derive(Args)]
pub(super) struct Writing {
    /// Do not ask.
    #[arg(long, short)]
    yes: bool,
    /// End with 3 when the command is not done after so long; by default only its steps have limits.
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    wait: Option<Duration>,
    /// How long a node, etcd or Flux may take to be ready, other than after a reboot.
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = duration)]
    ready_timeout: Duration,
    /// How long a change gets to show its effect, before it is judged.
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
            folder: folder.context("there is no home directory: give --snapshot-dir")?,
            encryption: encryption
                .context("cannot encrypt a snapshot of etcd; --no-snapshot does without")?,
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
        let api = Some(&self.api).filter(|_| !options.without_kubernetes);
        let mut observer = self.source.observer(api, &mut request).await?;
        let cluster = observer.observe().await;
        let mut plan = Plan::of(&cluster, &request);
        plan.remarks
            .extend(observer.repository().warnings.iter().cloned());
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
                "The key {recipient} cannot open the snapshot of etcd."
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
                    .tell("The repository asks for more: see `nico talos plan`.");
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
                confirm::ask("This deletes data. Type the name of the cluster:")? == plan.cluster
            }
            false => confirm::is_meant("Go on?")?,
        };
        if !is_meant {
            bail!("nothing was changed");
        }
        Ok(())
    }
}
