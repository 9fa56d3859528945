//! `nico bootstrap`: from an empty folder, or from a KubernetesCluster, to a ready Flux.

mod check;
mod cluster;
#[cfg(feature = "talos")]
mod files;
mod flux;
#[cfg_attr(
    not(feature = "talos"),
    expect(dead_code, reason = "only Talos steps write files and show plans")
)]
mod progress;
mod step;
#[cfg(feature = "talos")]
mod talos;

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::ensure;
use clap::{Args, ValueEnum};
use nico_flux_bootstrap::Installation;
use nico_runtime::causes;
use nico_sops::Keys;

use crate::connection::{Connection, cluster_name};
use crate::duration::duration;
use crate::output::Screen;
use crate::showing::{Showing, Stop};
use cluster::Managed;
use progress::{Answers, Edited, Progress, State};
use step::Step;

/// The exit code that clap has for it.
const WRONG_ARGUMENT: u8 = 2;

/// The steps of a cluster whose machines are the operator's matter.
const MANAGED: &[Step] = &[
    Step::Check,
    Step::Wait,
    Step::FluxSecrets,
    Step::Charts,
    Step::Flux,
];

/// Bootstrap a Talos cluster with Flux, or Flux on a NICO cluster.
///
/// Starts from an empty directory and machines in maintenance mode, and finishes with a Talos cluster on which
/// Flux is ready. With CLUSTER, installs Flux on that KubernetesCluster instead.
///
/// Completed steps are skipped, so you can run the same command again to resume. You are asked for confirmation
/// before disks or clusters are changed.
///
/// Exit codes: 0 done, 1 stopped, 3 timed out.
#[derive(Args)]
pub(crate) struct Arguments {
    /// Install Flux on this KubernetesCluster instead of bootstrapping Talos.
    #[arg(value_name = "CLUSTER", value_parser = cluster_name)]
    cluster: Option<String>,
    /// Stop after this step.
    #[arg(long, value_name = "STEP", default_value = "flux", ignore_case = true)]
    until: Step,
    /// Repository root. Defaults to the current directory. With CLUSTER, no repository is used by default.
    #[arg(long, value_name = "DIR")]
    repository: Option<PathBuf>,
    /// Skip the confirmation before disks and clusters are changed.
    #[arg(long, short)]
    yes: bool,
    /// What to do with files that were edited or belong to another cluster.
    #[arg(long, value_name = "ANSWER", ignore_case = true)]
    edited: Option<Edited>,
    /// Baseline file with `nico gitops check` findings to suppress.
    #[arg(long, value_name = "FILE")]
    baseline: Option<PathBuf>,
    /// Restore etcd from this snapshot, which can be encrypted with age.
    #[arg(long, value_name = "FILE", conflicts_with = "cluster")]
    #[cfg(feature = "talos")]
    snapshot: Option<PathBuf>,
    /// Timeout for the whole command, after which it exits with code 3. By default, only individual steps have
    /// timeouts.
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    wait: Option<Duration>,
    /// How long to wait for a machine to respond, to boot and to join.
    #[arg(long, value_name = "DURATION", default_value = "15m", value_parser = duration)]
    reboot_timeout: Duration,
    /// How long to wait for each chart, and then for Flux, to become ready.
    #[arg(long, value_name = "DURATION", default_value = "10m", value_parser = duration)]
    ready_timeout: Duration,
    /// How long all control plane nodes must report no etcd data before etcd is bootstrapped.
    #[arg(long, value_name = "DURATION", default_value = "10s", value_parser = duration)]
    #[cfg(feature = "talos")]
    settle: Duration,
    #[command(flatten)]
    showing: Showing,
    #[command(
        flatten,
        next_help_heading = "Management cluster options (with CLUSTER)"
    )]
    connection: Connection,
    #[command(flatten, next_help_heading = "Overrides for spec.flux (with CLUSTER)")]
    flux: cluster::Options,
}

pub(crate) async fn run(arguments: Arguments) -> anyhow::Result<ExitCode> {
    let steps = match arguments.cluster {
        Some(_) => MANAGED,
        None => Step::value_variants(),
    };
    let until = arguments.until;
    let mistake = match arguments.cluster {
        None if arguments.connection.is_named() => {
            Some("--kubeconfig, --context and --namespace require CLUSTER".to_owned())
        }
        _ => {
            (!steps.contains(&until)).then(|| format!("the step {until} does not apply to CLUSTER"))
        }
    };
    if let Some(mistake) = mistake {
        Screen::remark(&format!("nico: {mistake}"));
        return Ok(ExitCode::from(WRONG_ARGUMENT));
    }
    if let Some(name) = &arguments.cluster
        && Step::from_str(name, true).is_ok()
    {
        Screen::remark(&format!(
            "nico: treating {name} as the name of a KubernetesCluster; if you meant the step, use --until {name}"
        ));
    }
    let answers = Answers {
        yes: arguments.yes,
        edited: arguments.edited,
    };
    let showing = &arguments.showing;
    let mut progress = Progress::new(showing, answers, steps, until);
    let work = async {
        match &arguments.cluster {
            Some(name) => arguments.managed(&mut progress, name).await,
            #[cfg(feature = "talos")]
            None => talos::run(&arguments, &mut progress).await,
            #[cfg(not(feature = "talos"))]
            None => anyhow::bail!(crate::features::missing("the bootstrap of Talos", "talos")),
        }
    };
    let ended = tokio::time::timeout(arguments.wait.unwrap_or(Duration::MAX), work).await;
    let stop = match ended {
        Ok(ended) => ended.as_ref().err().map(stop_of),
        Err(_) => Some(Stop {
            reason: progress.latest().to_owned(),
            is_late: true,
            messages: Vec::new(),
        }),
    };
    if let Some(stop) = &stop {
        progress.end(State::Stopped, &stop.reason);
    }
    showing.print(&progress, |_| Vec::new())?;
    Ok(stop.map_or(ExitCode::SUCCESS, |stop| showing.stopped(&stop)))
}

impl Arguments {
    async fn managed(&self, progress: &mut Progress<'_>, name: &str) -> anyhow::Result<()> {
        let mut of_helmfile = None;
        if let Some(root) = &self.repository {
            let verdict = check::run(progress, root, self.baseline.as_deref())?;
            of_helmfile = match Installation::of_repository(root, &Keys::for_repository(root)) {
                Err(nico_flux_bootstrap::Error::NoHelmfile) => None,
                read => Some(read?),
            };
            ensure!(
                of_helmfile.is_none() || self.flux == cluster::Options::default(),
                "the repository's helmfile defines how Flux is installed; omit either --repository or \
                 the Flux options"
            );
            progress.end(State::AlreadyDone, verdict);
        } else {
            progress.end(State::Skipped, "--repository is not set");
        }
        if !progress.begins(Step::Wait) {
            return Ok(());
        }
        let management = self.connection.open_for_changes().await?;
        let (cluster, limit) = (Managed { management, name }, self.reboot_timeout);
        let installation = match of_helmfile {
            Some(installation) => installation,
            None => cluster.installation(progress, &self.flux, limit).await?,
        };
        flux::foresee(progress, &installation).await?;
        let kubeconfig = cluster.kubeconfig(progress, limit).await?;
        progress.end(State::AlreadyDone, format!("{name} has a kubeconfig"));
        flux::install(progress, &installation, kubeconfig, self.ready_timeout).await
    }
}

fn stop_of(error: &anyhow::Error) -> Stop {
    #[cfg(feature = "talos")]
    if let Some(stopped) = error.downcast_ref::<nico_talos::runner::Stopped>() {
        return stopped.into();
    }
    Stop {
        reason: causes::chain(error.as_ref()),
        is_late: matches!(
            error.downcast_ref(),
            Some(nico_flux_bootstrap::Error::Late(_))
        ),
        messages: Vec::new(),
    }
}
