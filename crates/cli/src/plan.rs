//! `nico plan`: what the operator would do next about a cluster, without doing it.

use std::process::ExitCode;

use anyhow::Context;
use clap::Args;
use k8s_openapi::jiff::Timestamp;
use kube::api::ListParams;
use kube::{Api, ResourceExt};
use nico_api::KubernetesCluster;
use nico_clusters::Settings;
use nico_clusters::report::{plan_report, read, text};
use nico_terminal::tree::Line;

use crate::NOT_THERE_YET;
use crate::connection::{Connection, Management, cluster_name};
use crate::format::Output;

/// Show what the operator would do next, and why.
///
/// This is a dry run of the operator's own logic. It reads the same inputs, including the cluster's Secrets,
/// the Git repository and the API of the workload cluster. It changes nothing and does not connect to machines
/// over SSH.
///
/// Exit codes: 0 nothing to do or wait for, 3 work is pending, 1 an input could not be read or the cluster does
/// not exist, 2 invalid arguments.
#[derive(Args)]
pub(crate) struct Arguments {
    /// Name of the cluster.
    #[arg(value_name = "CLUSTER", value_parser = cluster_name, required_unless_present = "all_namespaces")]
    cluster: Option<String>,
    /// Plan all clusters in all namespaces. JSON and YAML output is then a list of plans.
    #[arg(long, short = 'A', conflicts_with_all = ["cluster", "namespace"])]
    all_namespaces: bool,
    #[command(flatten)]
    output: Output,
    /// Git repository for clusters that do not specify one. Use the same value as the operator.
    #[arg(long, env = "NICO_DEFAULT_GIT_REPO", value_name = "URL")]
    default_git_repo: Option<String>,
    /// Allow `file` URLs, which are read on this host. Use the same value as the operator.
    #[arg(long, env = "NIO_ALLOW_FILE_URLS", value_name = "BOOL", default_value_t = false, action = clap::ArgAction::Set)]
    allow_file_urls: bool,
    #[command(flatten)]
    connection: Connection,
}

pub(crate) fn run(arguments: Arguments) -> anyhow::Result<ExitCode> {
    tokio::runtime::Runtime::new()?.block_on(show(arguments))
}

async fn show(arguments: Arguments) -> anyhow::Result<ExitCode> {
    let Management {
        client,
        namespace,
        url,
    } = arguments.connection.open().await?;
    let settings = Settings {
        default_git_repo: arguments.default_git_repo,
        allow_file_urls: arguments.allow_file_urls,
        ..Settings::default()
    };
    let clusters = match arguments.cluster {
        Some(name) => vec![(namespace, name)],
        None => {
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
        plans.push(plan_report::of(&observed, &settings.intervals, now));
    }
    let lines =
        |width| Vec::from_iter(plans.iter().map(|it| text::of_plan(it, width))).join(&Line(vec![]));
    match plans.as_slice() {
        [plan] if !arguments.all_namespaces => arguments.output.format.print(plan, lines)?,
        all => arguments.output.format.print(&all, lines)?,
    }
    Ok(
        match plans.iter().all(plan_report::PlanReport::is_settled) {
            true => ExitCode::SUCCESS,
            false => ExitCode::from(NOT_THERE_YET),
        },
    )
}
