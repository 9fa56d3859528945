//! `nico sandbox talos`: a simulated cluster of Talos, with a repository that describes it.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, ensure};
use clap::Args;
use nico_runtime::shutdown::{self, SecondSignal};
use nico_runtime::telemetry;
use nico_simulated_cluster::flux::Flux;
use nico_simulated_cluster::talos::{Cluster, FaultFile, Options, PLAIN_SCHEMATIC, Violation};
use tokio::signal::unix::{SignalKind, signal};

use crate::duration::duration;
use crate::output::Screen;

#[derive(Args)]
pub(super) struct Arguments {
    /// Directory for the repository, the talosconfig and the kubeconfig. It is created if it does not exist.
    #[arg(long, value_name = "DIR", default_value = "talos-sandbox")]
    directory: PathBuf,
    /// Talos version of the nodes, from 1.10 to 1.14. The patch version is optional.
    #[arg(long, value_name = "VERSION", default_value = "1.13")]
    version: String,
    /// Kubernetes version. Defaults to the second-newest minor version that this Talos version supports.
    #[arg(long, value_name = "VERSION")]
    kubernetes: Option<String>,
    /// Number of control plane nodes.
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..=9))]
    control_planes: u8,
    /// Number of workers.
    #[arg(long, value_name = "N", default_value_t = 2, value_parser = clap::value_parser!(u8).range(..=200))]
    workers: u8,
    /// Schematic ID of the nodes. Defaults to the schematic without extensions.
    #[arg(long, value_name = "ID")]
    schematic: Option<String>,
    /// Start with empty disks in maintenance mode, instead of with a running cluster.
    #[arg(long)]
    maintenance: bool,
    /// Set up an environment for `nico bootstrap`: empty machines, a Git remote, a chart registry and a simulated
    /// Flux. The directory must be empty; only cluster.toml is written to it. Requires git, helm, flux and sops.
    #[arg(long, conflicts_with = "maintenance")]
    bootstrap: bool,
    /// Duration of a simulated reboot.
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = duration)]
    reboot_time: Duration,
    /// YAML or JSON file with fault injection rules. It is read at startup and on SIGHUP.
    #[arg(long, value_name = "FILE")]
    faults: Option<PathBuf>,
}

/// How often the record of violations is looked at.
const LOOK: Duration = Duration::from_millis(250);

pub(super) async fn run(arguments: Arguments) -> anyhow::Result<()> {
    telemetry::start(telemetry::LogFormat::Text, "warn")?;
    let stop = shutdown::on_signal(SecondSignal::EndsAtOnce)?;
    let file = arguments.faults.as_deref();
    let mut faults = file.map(read).transpose()?.unwrap_or_default();
    let hangup = file.map(|_| signal(SignalKind::hangup())).transpose();
    let mut hangup = hangup.context("cannot wait for SIGHUP")?;
    let options = Options {
        version: arguments.version,
        kubernetes: arguments.kubernetes,
        control_planes: arguments.control_planes.into(),
        workers: arguments.workers.into(),
        schematic: arguments.schematic.unwrap_or(PLAIN_SCHEMATIC.to_owned()),
        maintenance: arguments.maintenance,
        repository: !arguments.bootstrap,
        reboot_time: arguments.reboot_time,
        drain_time: 10 * arguments.reboot_time,
        ..Options::default()
    };
    let cluster = Cluster::start(&arguments.directory, options).await?;
    let followed = faults.replace(&FaultFile::default(), &cluster).await;
    followed.context("cannot use the --faults file")?;
    let flux = match arguments.bootstrap {
        true => Some(prepare_bootstrap(&cluster).await?),
        false => None,
    };
    let screen = Screen::new();
    screen.write(&greeting(&cluster, flux.as_ref(), arguments.maintenance))?;
    let (mut look, mut told) = (tokio::time::interval(LOOK), 0);
    loop {
        tokio::select! {
            () = stop.cancelled() => return Ok(()),
            Some(file) = async { hangup.as_mut()?.recv().await.and(file) } => {
                match follow(file, &faults, &cluster).await {
                    Ok(new) => {
                        faults = new;
                        screen.say("reloaded the fault rules")?;
                    }
                    Err(error) => tracing::error!("cannot reload the fault rules, keeping the previous ones: {error:#}"),
                }
            }
            _ = look.tick() => {
                cluster.clear_calls();
                for violation in cluster.violations().iter().skip(told) {
                    screen.say(&describe(violation))?;
                    told += 1;
                }
            }
        }
    }
}

/// Starts Flux with its remote and its registry, and writes the `cluster.toml` for all of them.
async fn prepare_bootstrap(cluster: &Cluster) -> anyhow::Result<Flux> {
    let directory = cluster.directory();
    ensure!(
        !std::fs::read_dir(directory).is_ok_and(|mut entries| entries.next().is_some()),
        "{} is not empty, and each sandbox starts with new machines; remove it or choose another --directory",
        directory.display()
    );
    let flux = Flux::start(cluster.direct_kubeconfig(), Default::default()).await?;
    let (file, settings) = (
        directory.join("cluster.toml"),
        cluster.cluster_toml(flux.git_url(), &flux.mirror()),
    );
    let written = std::fs::create_dir_all(directory).and_then(|()| std::fs::write(&file, settings));
    written.with_context(|| format!("cannot write {}", file.display()))?;
    Ok(flux)
}

fn read(file: &Path) -> anyhow::Result<FaultFile> {
    let text = std::fs::read_to_string(file)
        .with_context(|| format!("cannot read the fault rules in {}", file.display()))?;
    FaultFile::parse(&text).with_context(|| format!("cannot use {}", file.display()))
}

async fn follow(file: &Path, before: &FaultFile, cluster: &Cluster) -> anyhow::Result<FaultFile> {
    let faults = read(file)?;
    faults.replace(before, cluster).await?;
    Ok(faults)
}

fn describe(violation: &Violation) -> String {
    match violation {
        Violation::QuorumLost { node } => format!("{node} was stopped, and etcd lost its quorum"),
        Violation::RunningSystemOverwritten { node } => {
            format!(
                "{node} was installed twice without a reboot, which overwrote its running system"
            )
        }
        Violation::RebootWithPods { node, pods } => {
            format!("{node} was stopped without draining {}", pods.join(", "))
        }
        Violation::SecondCluster { node } => {
            format!(
                "{node} was bootstrapped although a cluster exists, which created a second cluster"
            )
        }
    }
}

fn greeting(cluster: &Cluster, flux: Option<&Flux>, maintenance: bool) -> String {
    let nodes = cluster.nodes();
    let mut text = format!(
        "serving a simulated Talos {} cluster; press Ctrl-C to stop\n\n",
        nodes[0].version
    );
    for node in &nodes {
        text += &format!("  {:<11} {:<16} {}\n", node.name, node.address, node.stage);
    }
    text += &format!("  {:<11} {}\n", "VIP", cluster.vip());
    let directory = cluster.directory().display().to_string();
    let enter = format!(
        "Next, in another terminal:\n\n  cd '{}'",
        directory.replace('\'', "'\\''")
    );
    if let Some(flux) = flux {
        let (remote, mirror) = (flux.git_url(), flux.mirror());
        return format!(
            "{text}  Git remote  {remote}\n  charts      {mirror}\n  settings    {directory}/cluster.toml\n\n\
             {enter}\n  \
             git init --initial-branch main && git remote add origin {remote}\n  \
             nico bootstrap --until talos\n  \
             git add --all && git commit --message 'Add the cluster' && git push --set-upstream origin main\n  \
             nico bootstrap\n  \
             nico flux status --kubeconfig kubeconfig\n"
        );
    }
    let commands = match maintenance {
        true => format!(
            "nico talos inventory {}\n  nico talos apply --bootstrap",
            nodes[0].address
        ),
        false => "nico talos status\n  \
                  # change talos/patches/sysctls.yaml, or a version in talos/talenv.yaml\n  \
                  nico talos plan"
            .to_owned(),
    };
    format!(
        "{text}\n{enter}\n  \
         export TALOSCONFIG=\"$PWD/talos/clusterconfig/talosconfig\" KUBECONFIG=\"$PWD/kubeconfig\"\n  \
         {commands}\n"
    )
}
