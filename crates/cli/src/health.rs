//! `nico health`: diagnoses a cluster, and names the root cause first.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::Context;
use clap::{Args, ValueEnum};
use k8s_openapi::jiff::Timestamp;
use kube::{Client, Resource};
use nico_api::GitSync;
use nico_clusters::report::snapshot::{self, Snapshot};
use nico_clusters::report::status;
use nico_health::collect::{Scope, Wanted, collect, talos};
use nico_health::diagnose::diagnose;
use nico_health::facts::server::ServerFacts;
use nico_health::issue::{Layer, Severity};
use nico_health::report::{Report, changes, prometheus, redact, text};
use nico_health::thresholds::Thresholds;
use nico_terminal::tree::Line;

use crate::COULD_NOT_CHECK;
use crate::connection::{Everywhere, Examined, cluster_name};
use crate::duration::duration;
use crate::format;
use crate::output::Screen;
use crate::talosconfig::Talosconfig;
use crate::watch::{self, Telling, Watched};

/// Where thresholds are looked for when nothing else is said.
const THRESHOLDS: &str = ".nico.yaml";

/// Diagnose a Kubernetes cluster and show what to fix first.
///
/// Works with any Kubernetes cluster and changes nothing. Checks the API server, Nodes, networking, storage,
/// Flux, platform components, workloads and NICO's resources. With a talosconfig for the cluster, it also
/// checks Talos. Issues are grouped under their root cause, and the one to investigate first is listed first.
///
/// Without CLUSTER, examines the current context, or the NICO server on this host if there is no kubeconfig. The
/// report names the API that was examined.
///
/// Exit codes: 0 healthy, 1 warnings, 2 critical issues, 3 some checks could not be run. With --watch, q and
/// Ctrl-C exit with code 0.
#[derive(Args)]
pub(crate) struct Arguments {
    /// Examine all namespaces of this workload cluster. --kubeconfig, --context and --namespace then say where its
    /// KubernetesCluster is.
    #[arg(value_name = "CLUSTER", value_parser = cluster_name)]
    cluster: Option<String>,
    #[command(flatten)]
    connection: Everywhere,
    #[command(flatten)]
    talos: Talosconfig,
    /// Check only this layer and the causes of its issues. Can be repeated.
    #[arg(long, value_name = "LAYER", value_parser = layer)]
    layer: Vec<Layer>,
    /// Also query kubelets for volume usage and read the logs of tunnel Pods.
    ///
    /// This adds one request for each Node with volumes and one for each tunnel Pod. It requires permission to get
    /// `nodes/proxy` and `pods/log`.
    #[arg(long)]
    deep: bool,
    /// Output format.
    #[arg(
        long,
        short = 'o',
        visible_alias = "output",
        value_enum,
        default_value = "text",
        value_name = "FORMAT"
    )]
    format: Format,
    /// Minimum severity that fails the command. A check that cannot be run always fails it.
    #[arg(long, value_enum, default_value = "warning", value_name = "SEVERITY")]
    fail_on: FailOn,
    /// Repeat until you press q or Ctrl-C. A terminal is redrawn in place; otherwise, each change prints one line.
    /// With `--format json`, each run prints the full report on one line.
    #[arg(long, short)]
    watch: bool,
    /// Refresh interval for --watch.
    #[arg(long, value_name = "DURATION", default_value = "30s", value_parser = duration, requires = "watch")]
    interval: Duration,
    #[command(flatten)]
    looking: Looking,
}

/// Options for reading a cluster.
#[derive(Args)]
pub(crate) struct Looking {
    /// Redact IP addresses and host names.
    #[arg(long)]
    redact: bool,
    /// Configuration file with thresholds in its `health` section. Defaults to `.nico.yaml`, if it exists.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// How long to wait for the API server to start or continue a response.
    #[arg(long, value_name = "DURATION", default_value = "15s", value_parser = duration)]
    pub(crate) timeout: Duration,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Format {
    /// Human-readable text.
    Text,
    /// Text that is not fitted to the terminal width.
    Wide,
    /// A single JSON object.
    Json,
    /// The same object as YAML.
    Yaml,
    /// The Prometheus text format.
    Prometheus,
}

#[derive(Clone, Copy, ValueEnum)]
enum FailOn {
    Warning,
    Critical,
}

/// What is asked, and how the answer is judged.
struct Question {
    client: Client,
    api: String,
    /// The management cluster of the API, and the API's own KubernetesCluster in it.
    management: Option<(Client, snapshot::Scope)>,
    /// Whether the API is a NICO server.
    is_server: bool,
    talosconfig: talos::Talosconfig,
    scope: Scope,
    layers: Vec<Layer>,
    thresholds: Thresholds,
    rewrite: fn(&str) -> String,
}

pub(crate) fn run(arguments: &Arguments) -> ExitCode {
    let answer = tokio::runtime::Runtime::new()
        .context("cannot start the async runtime")
        .and_then(|runtime| runtime.block_on(answer(arguments)));
    match answer {
        Ok(code) => ExitCode::from(code),
        Err(error) => {
            crate::invocation::report(&error);
            ExitCode::from(COULD_NOT_CHECK)
        }
    }
}

async fn answer(arguments: &Arguments) -> anyhow::Result<u8> {
    let thresholds = arguments.looking.thresholds()?;
    let is_meant = arguments.talos.is_named() || arguments.layer.contains(&Layer::Talos);
    let talosconfig = match arguments.talos.load() {
        context if is_meant => talos::Talosconfig::Named(context?),
        context => talos::Talosconfig::Found(context),
    };
    let Examined {
        client,
        name,
        namespace,
        management,
    } = (arguments.connection.examine(arguments.cluster.as_deref())).await?;
    let is_server =
        management.is_none() && is_nico_server(&client, arguments.looking.timeout).await;
    // The NICO server has no Nodes or workloads, so calling those layers healthy would mislead.
    let (layers, api) = match is_server && arguments.layer.is_empty() {
        true => (
            vec![Layer::Nico],
            format!("{name}, a NICO server; run `nico health CLUSTER` for a workload cluster"),
        ),
        false => (arguments.layer.clone(), name),
    };
    let question = Question {
        management,
        is_server,
        client,
        api,
        talosconfig,
        scope: Scope {
            namespace,
            wanted: Wanted::Layers(layers.clone()),
            is_closer: arguments.deep,
            timeout: arguments.looking.timeout,
        },
        layers,
        thresholds,
        rewrite: arguments.looking.rewrite(),
    };
    if arguments.watch {
        let telling = arguments.format.telling();
        watch::follow(&question, arguments.interval, telling).await?;
        return Ok(0);
    }
    let report = question.ask().await;
    let print = |format: format::Format| format.print(&report, |width| text::of(&report, width));
    match arguments.format {
        Format::Text => print(format::Format::Text)?,
        Format::Wide => print(format::Format::Wide)?,
        Format::Json => print(format::Format::Json)?,
        Format::Yaml => print(format::Format::Yaml)?,
        Format::Prometheus => Screen::new().say(prometheus::of(&report).trim_end())?,
    }
    Ok(report.exit_code(arguments.fail_on.severity()))
}

impl Watched for Question {
    type Report = Report;

    async fn look(&self) -> Report {
        self.ask().await
    }

    fn time(report: &Report) -> Timestamp {
        report.timestamp
    }

    fn changes(before: Option<&Report>, after: &Report) -> Vec<String> {
        changes::between(before, after)
    }

    fn lines(report: &Report, now: &str, news: &[String], width: usize) -> Vec<Line> {
        text::of_watch(report, now, news, width)
    }
}

impl Question {
    async fn ask(&self) -> Report {
        let mut world = collect(&self.client, &self.scope).await.world;
        let timeout = self.scope.timeout;
        world.talos = talos::collect(&self.talosconfig, &world, &self.layers, timeout).await;
        let own = (self.is_server || world.clusters.iter().next().is_some()).then(|| {
            let namespace = self.scope.namespace.clone();
            (
                self.client.clone(),
                snapshot::Scope {
                    namespace,
                    cluster: None,
                },
            )
        });
        if let Some((client, scope)) = self.management.as_ref().or(own.as_ref()) {
            let facts = tokio::time::timeout(timeout, server_facts(client, scope)).await;
            world.server = facts.unwrap_or_else(|_| ServerFacts {
                warnings: vec!["the NICO server does not respond; check its log".to_owned()],
                ..ServerFacts::default()
            });
        }
        let now = Timestamp::now();
        let mut report = diagnose(&world, &self.layers, &self.thresholds, now);
        report.api = Some(self.api.clone());
        redact::rewrite(&mut report, self.rewrite);
        report
    }
}

/// Whether an API serves GitSyncs, which only the NICO server does.
async fn is_nico_server(client: &Client, timeout: Duration) -> bool {
    let version = GitSync::api_version(&());
    let served = tokio::time::timeout(timeout, client.list_api_group_resources(&version)).await;
    let mut resources = served.iter().flatten().flat_map(|it| &it.resources);
    resources.any(|it| it.kind == GitSync::kind(&()))
}

/// Reads what `nico status` shows.
async fn server_facts(client: &Client, scope: &snapshot::Scope) -> ServerFacts {
    let report = status::report(&Snapshot::read(client, scope).await, Timestamp::now());
    ServerFacts {
        failure: report.server_failure,
        warnings: report.server_warnings,
        syncs: report.syncs,
        clusters: report
            .clusters
            .into_iter()
            .map(|it| it.explanation)
            .collect(),
    }
}

impl Looking {
    /// What is done to text that comes from the cluster.
    pub(crate) fn rewrite(&self) -> fn(&str) -> String {
        match self.redact {
            true => redact::without_addresses,
            false => redact::without_credentials,
        }
    }

    /// The thresholds of the file.
    pub(crate) fn thresholds(&self) -> anyhow::Result<Thresholds> {
        let path = self.config.as_deref().unwrap_or(Path::new(THRESHOLDS));
        let text = match fs::read_to_string(path) {
            Ok(text) => text,
            Err(error) if error.kind() == ErrorKind::NotFound && self.config.is_none() => {
                return Ok(Thresholds::default());
            }
            Err(error) => {
                return Err(error).with_context(|| format!("cannot read {}", path.display()));
            }
        };
        let thresholds = Thresholds::of_file(&text);
        thresholds.with_context(|| format!("cannot use {}", path.display()))
    }
}

impl Format {
    /// How a report is told with --watch.
    fn telling(self) -> Telling<Report> {
        match self {
            Self::Text | Self::Wide => Telling::ForPeople,
            Self::Yaml => Telling::ForPrograms(format::yaml),
            Self::Json => Telling::ForPrograms(|report| Ok(serde_json::to_string(report)?)),
            Self::Prometheus => {
                Telling::ForPrograms(|report| Ok(prometheus::of(report).trim_end().to_owned()))
            }
        }
    }
}

impl FailOn {
    fn severity(self) -> Severity {
        match self {
            Self::Warning => Severity::Warning,
            Self::Critical => Severity::Critical,
        }
    }
}

fn layer(text: &str) -> Result<Layer, String> {
    let mut layers = Layer::ALL.into_iter();
    layers.find(|layer| layer.name() == text).ok_or_else(|| {
        let names: Vec<&str> = Layer::ALL.into_iter().map(Layer::name).collect();
        format!("expected one of {}", names.join(", "))
    })
}
