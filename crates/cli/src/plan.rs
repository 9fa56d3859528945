//! `nico plan`: what the operator would do next about a cluster, or about another revision, without doing it.

use std::io::{self, IsTerminal};
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Context;
use clap::builder::NonEmptyStringValueParser;
use clap::{ArgGroup, Args, ValueEnum};
use k8s_openapi::jiff::Timestamp;
use kube::api::ListParams;
use kube::{Api, ResourceExt};
use nico_api::KubernetesCluster;
use nico_clusters::Settings;
use nico_clusters::report::snapshot::{Scope, Snapshot};
use nico_clusters::report::{plan_report, read, status, text};
use nico_preview::report::Preview;
use nico_preview::{Request, Target, render};
use nico_terminal::tree::Line;

use crate::NOT_THERE_YET;
use crate::connection::{Connection, cluster_name};
use crate::format::Format;
use crate::output::Screen;

/// Show what the operator would do next, or preview a change.
///
/// This is a dry run of the operator's own logic. It reads the same inputs, including the cluster's Secrets,
/// the Git repository and the API of the workload cluster. It changes nothing and does not connect to machines
/// over SSH.
///
/// With `--ref` or `--working-tree`, it compares each machine's running system with the one of that revision. It
/// shows the packages that change, the units that restart, the reboots, and the order of the rollout. This needs
/// Nix, but builds nothing, and also works without access to Secrets.
///
/// Exit codes: 0 nothing to do or wait for, 3 work is pending or the revision changes something, 1 an input could
/// not be read, a system does not evaluate or the cluster does not exist, 2 invalid arguments.
#[derive(Args)]
#[command(group(ArgGroup::new("revision").args(["reference", "working_tree"])))]
pub(crate) struct Arguments {
    /// Name of the cluster. Defaults to the only one in the namespace, and for a preview to all of them.
    #[arg(value_name = "CLUSTER", value_parser = cluster_name)]
    cluster: Option<String>,
    /// Plan all clusters in all namespaces. Unless this is a preview, JSON and YAML output is then a list of plans.
    #[arg(long, short = 'A', conflicts_with_all = ["cluster", "namespace"])]
    all_namespaces: bool,
    /// Preview a branch, tag or commit of the cluster's repository, or of your clone if it is not pushed.
    #[arg(long = "ref", value_name = "REF", value_parser = NonEmptyStringValueParser::new())]
    reference: Option<String>,
    /// Preview the Git working tree in the current directory or in DIR, including uncommitted changes.
    #[arg(long, value_name = "DIR", num_args = 0..=1, require_equals = true, default_missing_value = ".")]
    working_tree: Option<PathBuf>,
    /// Directory of the manifests within the repository, for a preview of a cluster that no Git sync manages.
    #[arg(
        long,
        value_name = "DIR",
        default_value = "manifests",
        requires = "revision"
    )]
    manifests: String,
    /// Output format. `wide` is text that is not shortened or fitted to the terminal width. `markdown` is a preview
    /// as a comment for a pull request.
    #[arg(
        long = "output",
        short = 'o',
        visible_alias = "format",
        default_value = "text",
        requires_if("markdown", "revision")
    )]
    format: PlanFormat,
    /// Git repository for clusters that do not specify one. Use the same value as the operator.
    #[arg(long, env = "NICO_DEFAULT_GIT_REPO", value_name = "URL")]
    default_git_repo: Option<String>,
    /// Allow `file` URLs, which are read on this host. Use the same value as the operator.
    #[arg(long, env = "NIO_ALLOW_FILE_URLS", value_name = "BOOL", default_value_t = false, action = clap::ArgAction::Set)]
    allow_file_urls: bool,
    #[command(flatten)]
    connection: Connection,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum PlanFormat {
    Text,
    Wide,
    Json,
    Yaml,
    Markdown,
}

impl Arguments {
    /// The format of the report; `None` for Markdown, which only previews have.
    fn report_format(&self) -> Option<Format> {
        match self.format {
            PlanFormat::Text => Some(Format::Text),
            PlanFormat::Wide => Some(Format::Wide),
            PlanFormat::Json => Some(Format::Json),
            PlanFormat::Yaml => Some(Format::Yaml),
            PlanFormat::Markdown => None,
        }
    }

    fn settings(&self) -> Settings {
        Settings {
            default_git_repo: self.default_git_repo.clone(),
            allow_file_urls: self.allow_file_urls,
            ..Settings::default()
        }
    }
}

pub(crate) fn run(arguments: &Arguments) -> anyhow::Result<ExitCode> {
    let runtime = tokio::runtime::Runtime::new()?;
    let reference = arguments.reference.clone().map(Target::Reference);
    match reference.or_else(|| arguments.working_tree.clone().map(Target::WorkingTree)) {
        Some(target) => runtime.block_on(show_preview(arguments, target)),
        None => runtime.block_on(show_plans(arguments)),
    }
}

async fn show_preview(arguments: &Arguments, target: Target) -> anyhow::Result<ExitCode> {
    // Returning on an interrupt removes the temporary copies of the repository.
    let preview = tokio::select! {
        preview = preview(arguments, target) => preview,
        _ = tokio::signal::ctrl_c() => anyhow::bail!("interrupted"),
    };
    let format = arguments.report_format();
    if let (Err(error), None) = (&preview, format) {
        Screen::new().write(&render::markdown_error(&format!("{error:#}")))?;
    }
    let preview = preview?;
    match format {
        None => Screen::new().write(&render::markdown(&preview))?,
        Some(format) => format.print(&preview, |width| {
            let lines = render::text(&preview, width, format == Format::Wide);
            [lines, text::api(preview.api.as_deref(), width)].join(&Line::default())
        })?,
    }
    Ok(match (preview.has_errors(), preview.has_changes()) {
        (true, _) => ExitCode::FAILURE,
        (false, true) => ExitCode::from(NOT_THERE_YET),
        (false, false) => ExitCode::SUCCESS,
    })
}

async fn preview(arguments: &Arguments, target: Target) -> anyhow::Result<Preview> {
    let management = arguments.connection.open().await?;
    let request = Request {
        target,
        namespace: (!arguments.all_namespaces).then_some(management.namespace),
        cluster: arguments.cluster.clone(),
        manifests: arguments.manifests.clone(),
        settings: arguments.settings(),
    };
    let progress = |text: &str| {
        if io::stderr().is_terminal() {
            Screen::remark(text);
        }
    };
    let preview = nico_preview::preview(&management.client, &request, &progress).await?;
    Ok(Preview {
        api: Some(management.url),
        ..preview
    })
}

async fn show_plans(arguments: &Arguments) -> anyhow::Result<ExitCode> {
    let management = arguments.connection.open().await?;
    let (client, url, settings) = (
        management.client.clone(),
        management.url.clone(),
        arguments.settings(),
    );
    let clusters = match arguments.all_namespaces {
        false => vec![(
            management.namespace.clone(),
            management.named_or_only(arguments.cluster.clone()).await?,
        )],
        true => {
            let all = Api::<KubernetesCluster>::all(client.clone())
                .list_metadata(&ListParams::default())
                .await;
            let all = all.with_context(|| format!("cannot read the clusters at {url}"))?;
            all.iter()
                .map(|it| (it.namespace().unwrap_or_default(), it.name_any()))
                .collect()
        }
    };
    let mut plans = Vec::new();
    for (namespace, name) in &clusters {
        let now = Timestamp::now();
        let observed = read::read(&client, &settings, namespace, name, now)
            .await
            .with_context(|| {
                format!("cannot read the state of cluster {namespace}/{name} at {url}")
            })?
            .with_context(|| format!("KubernetesCluster {namespace}/{name} not found"))?;
        let scope = Scope {
            namespace: Some(namespace.clone()),
            cluster: Some(name.clone()),
        };
        let mut status = status::report(&Snapshot::read(&client, &scope).await, now);
        plans.push(plan_report::PlanReport {
            explanation: status.clusters.pop().map(|it| it.explanation),
            api: Some(url.clone()),
            ..plan_report::of(&observed, &settings.intervals, now)
        });
    }
    let lines = |width| {
        let plans = Vec::from_iter(plans.iter().map(|it| text::of_plan(it, width)));
        [plans.join(&Line::default()), text::api(Some(&url), width)].concat()
    };
    let format = arguments.report_format().unwrap_or(Format::Text);
    match plans.as_slice() {
        [plan] if !arguments.all_namespaces => format.print(plan, lines)?,
        all => format.print(&all, lines)?,
    }
    Ok(
        match plans.iter().all(plan_report::PlanReport::is_settled) {
            true => ExitCode::SUCCESS,
            false => ExitCode::from(NOT_THERE_YET),
        },
    )
}
