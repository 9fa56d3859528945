//! `nico flux`: how the objects of Flux are, why one is not, and asking for it again.

use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, bail};
use clap::{Args, Subcommand};
use k8s_openapi::jiff::Timestamp;
use kube::Client;
use nico_health::collect::{Scope, Wanted, collect};
use nico_health::diagnose::diagnose;
use nico_health::flux::status::{self, FluxReport};
use nico_health::flux::{reconcile, why};
use nico_health::issue::{Layer, ObjectRef};
use nico_health::report::{redact, text};
use nico_terminal::tree::Line;

use crate::COULD_NOT_CHECK;
use crate::confirm::is_meant;
use crate::connection::{Connection, Everywhere};
use crate::duration::duration;
use crate::format::{Format, Output, yaml};
use crate::health::Looking;
use crate::output::Screen;
use crate::watch::{self, Telling, Watched};

#[derive(Args)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Show the status of all sources, Kustomizations and HelmReleases.
    ///
    /// Exit codes: 0 all are ready or suspended, 1 some are progressing or waiting, 2 some have failed, 3 some
    /// could not be read.
    Status(StatusArguments),
    /// Watch the status of Flux resources until you press q or Ctrl-C.
    Watch(WatchArguments),
    /// Explain why a resource is not ready.
    ///
    /// Shows the chain from the resource's source to the machine it runs on, and which link in it is failing.
    ///
    /// Exit codes: 0 no link is failing, 2 a link is failing, 3 a link could not be read.
    Why(WhyArguments),
    /// Trigger a reconciliation and wait for it to finish.
    ///
    /// This is the only `nico flux` command that writes to the cluster.
    ///
    /// Exit codes: 0 reconciled, 2 failed or timed out, 3 the reconciliation could not be requested.
    Reconcile(ReconcileArguments),
}

#[derive(Args)]
struct StatusArguments {
    #[command(flatten)]
    connection: Everywhere,
    /// Hide resources that are ready or suspended.
    #[arg(long)]
    not_ready: bool,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    looking: Looking,
}

#[derive(Args)]
struct WatchArguments {
    #[command(flatten)]
    status: StatusArguments,
    /// Refresh interval.
    #[arg(long, value_name = "DURATION", default_value = "5s", value_parser = duration)]
    interval: Duration,
}

#[derive(Args)]
struct WhyArguments {
    /// Kind of the resource, such as `kustomization`, `hr`, `deployment` or `pod`.
    kind: String,
    /// The resource, as `NAMESPACE/NAME` or as a name with --namespace. Nodes have no namespace.
    #[arg(value_name = "NS/NAME")]
    object: String,
    #[command(flatten)]
    connection: Connection,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    looking: Looking,
}

#[derive(Args)]
struct ReconcileArguments {
    /// Kind of the resource, such as `kustomization`, `hr` or `gitrepository`.
    kind: String,
    /// The resource, as `NAMESPACE/NAME` or as a name with --namespace.
    #[arg(value_name = "NS/NAME")]
    object: String,
    #[command(flatten)]
    connection: Connection,
    /// Reconcile the resource's sources first.
    #[arg(long)]
    with_source: bool,
    /// Skip the confirmation prompt.
    #[arg(long, short)]
    yes: bool,
    /// How long to wait for each resource.
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = duration)]
    wait: Duration,
}

pub(crate) fn run(arguments: &Arguments) -> ExitCode {
    let answer = tokio::runtime::Runtime::new()
        .context("cannot start the async runtime")
        .and_then(|runtime| runtime.block_on(answer(&arguments.command)));
    match answer {
        Ok(code) => ExitCode::from(code),
        Err(error) => {
            crate::invocation::report(&error);
            ExitCode::from(COULD_NOT_CHECK)
        }
    }
}

async fn answer(command: &Command) -> anyhow::Result<u8> {
    match command {
        Command::Status(arguments) => once(arguments).await,
        Command::Watch(arguments) => follow(arguments).await,
        Command::Why(arguments) => explain(arguments).await,
        Command::Reconcile(arguments) => ask_for(arguments).await,
    }
}

async fn once(arguments: &StatusArguments) -> anyhow::Result<u8> {
    let (client, namespace) = arguments.connection.open().await?;
    let report = look(&client, namespace, arguments).await;
    arguments
        .output
        .format
        .print(&report, |width| report.text(width))?;
    Ok(report.exit_code())
}

/// What is asked about Flux, again and again.
struct Question<'a> {
    client: Client,
    namespace: Option<String>,
    arguments: &'a StatusArguments,
}

async fn follow(arguments: &WatchArguments) -> anyhow::Result<u8> {
    let (client, namespace) = arguments.status.connection.open().await?;
    let question = Question {
        client,
        namespace,
        arguments: &arguments.status,
    };
    let telling = match arguments.status.output.format {
        Format::Text | Format::Wide => Telling::ForPeople,
        Format::Yaml => Telling::ForPrograms(yaml),
        Format::Json => Telling::ForPrograms(|report| Ok(serde_json::to_string(report)?)),
    };
    watch::follow(&question, arguments.interval, telling).await?;
    Ok(0)
}

impl Watched for Question<'_> {
    type Report = FluxReport;

    async fn look(&self) -> FluxReport {
        look(&self.client, self.namespace.clone(), self.arguments).await
    }

    fn time(report: &FluxReport) -> Timestamp {
        report.timestamp
    }

    fn changes(before: Option<&FluxReport>, after: &FluxReport) -> Vec<String> {
        status::changes(before, after)
    }

    fn lines(report: &FluxReport, now: &str, news: &[String], width: usize) -> Vec<Line> {
        let mut lines = text::news(now, news, width);
        lines.extend(report.text(width));
        lines
    }
}

async fn look(
    client: &Client,
    namespace: Option<String>,
    arguments: &StatusArguments,
) -> FluxReport {
    let scope = Scope {
        namespace,
        wanted: Wanted::Alone(Layer::Flux),
        is_closer: false,
        timeout: arguments.looking.timeout,
    };
    let collected = collect(client, &scope).await;
    let mut report = status::status(&collected.world, Timestamp::now());
    if arguments.not_ready {
        report.only_not_ready();
    }
    let rewrite = arguments.looking.rewrite();
    for row in &mut report.objects {
        row.message = rewrite(&row.message);
    }
    report
}

async fn explain(arguments: &WhyArguments) -> anyhow::Result<u8> {
    let object = object(
        &arguments.kind,
        &arguments.object,
        arguments.connection.namespace.as_deref(),
    )?;
    let thresholds = arguments.looking.thresholds()?;
    let client = arguments.connection.open_context().await?;
    let scope = Scope {
        namespace: None,
        wanted: Wanted::Layers(vec![]),
        is_closer: false,
        timeout: arguments.looking.timeout,
    };
    let collected = collect(&client, &scope).await;
    let mut report = diagnose(&collected.world, &[], &thresholds, Timestamp::now());
    redact::rewrite(&mut report, arguments.looking.rewrite());
    let Some(mut chain) = why::why(&collected.world, &report, &thresholds, &object) else {
        let of_kind = format!("{} objects", object.kind);
        let mut gaps = report.layers.iter().flat_map(|layer| &layer.gaps);
        match gaps.find(|gap| gap.what == of_kind) {
            Some(gap) if gap.is_absent => bail!("{object} not found: {}", gap.why),
            Some(gap) => bail!("cannot read {object}: {}", gap.why),
            None => bail!("{object} not found"),
        }
    };
    for link in &mut chain.links {
        link.message = arguments.looking.rewrite()(&link.message);
    }
    arguments
        .output
        .format
        .print(&chain, |width| chain.text(report.timestamp, width))?;
    Ok(chain.exit_code())
}

async fn ask_for(arguments: &ReconcileArguments) -> anyhow::Result<u8> {
    let object = object(
        &arguments.kind,
        &arguments.object,
        arguments.connection.namespace.as_deref(),
    )?;
    let client = arguments.connection.open_context().await?;
    let steps = reconcile::plan(&client, &object, arguments.with_source).await?;
    let screen = Screen::new();
    for step in &steps {
        screen.say(&format!(
            "will annotate {step} with {}",
            reconcile::REQUESTED_AT
        ))?;
    }
    if !arguments.yes && !is_meant("Continue?")? {
        bail!("canceled; nothing was changed");
    }
    for step in &steps {
        match reconcile::reconcile(&client, step, Timestamp::now(), arguments.wait).await {
            Ok(done) => screen.say(&format!(
                "✓ {}: {}",
                done.object,
                redact::without_credentials(&done.message)
            ))?,
            Err(
                error @ (reconcile::ReconcileError::Failed { .. }
                | reconcile::ReconcileError::TimedOut { .. }),
            ) => {
                screen.say(&format!(
                    "✗ {}",
                    redact::without_credentials(&error.to_string())
                ))?;
                return Ok(2);
            }
            Err(error) => return Err(error.into()),
        }
    }
    Ok(0)
}

/// An object as a person names it.
fn object(kind: &str, path: &str, namespace: Option<&str>) -> anyhow::Result<ObjectRef> {
    const KINDS: &[(&str, &[&str])] = &[
        (
            "GitRepository",
            &["gitrepository", "gitrepositories", "gitrepo"],
        ),
        (
            "OCIRepository",
            &["ocirepository", "ocirepositories", "ocirepo"],
        ),
        (
            "HelmRepository",
            &["helmrepository", "helmrepositories", "helmrepo"],
        ),
        ("HelmChart", &["helmchart", "helmcharts", "hc"]),
        ("Bucket", &["bucket", "buckets"]),
        (
            "ExternalArtifact",
            &["externalartifact", "externalartifacts"],
        ),
        ("Kustomization", &["kustomization", "kustomizations", "ks"]),
        ("HelmRelease", &["helmrelease", "helmreleases", "hr"]),
        ("Deployment", &["deployment", "deployments", "deploy"]),
        ("StatefulSet", &["statefulset", "statefulsets", "sts"]),
        ("DaemonSet", &["daemonset", "daemonsets", "ds"]),
        ("Job", &["job", "jobs"]),
        ("Pod", &["pod", "pods", "po"]),
        ("Node", &["node", "nodes", "no"]),
        (
            "NixosConfiguration",
            &["nixosconfiguration", "nixosconfigurations", "nixconf"],
        ),
        ("Machine", &["machine", "machines", "mach"]),
    ];
    let wanted = kind.to_lowercase();
    let found = KINDS
        .iter()
        .find(|(_, names)| names.contains(&wanted.as_str()));
    let Some((kind, _)) = found else {
        let all: Vec<&str> = KINDS.iter().map(|(kind, _)| *kind).collect();
        bail!(
            "unsupported kind {kind}; expected one of {}",
            all.join(", ")
        );
    };
    match (path.split_once('/').or(namespace.zip(Some(path))), *kind) {
        (_, "Node") if !path.contains('/') => Ok(ObjectRef::new(*kind, "", path)),
        (Some((namespace, name)), _) if !namespace.is_empty() && !name.is_empty() => {
            Ok(ObjectRef::new(*kind, namespace, name))
        }
        _ => bail!("invalid resource name {path:?}; expected NAMESPACE/NAME"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn objects_are_named_as_kubectl_and_flux_name_them() {
        for (kind, path, expected) in [
            ("ks", "flux-system/apps", "Kustomization flux-system/apps"),
            ("HelmRelease", "apps/web", "HelmRelease apps/web"),
            ("pods", "apps/web-0", "Pod apps/web-0"),
            ("hr", "web", "HelmRelease lab/web"),
            ("node", "node-1", "Node node-1"),
        ] {
            assert_eq!(
                object(kind, path, Some("lab"))
                    .expect("it is understood")
                    .to_string(),
                expected
            );
        }
        for (kind, path, word) in [
            ("secret", "a/b", "secret"),
            ("ks", "apps", "apps"),
            ("ks", "/apps", "/apps"),
        ] {
            let error = object(kind, path, None)
                .expect_err("it is refused")
                .to_string();
            assert!(error.contains(word), "{error}");
        }
    }
}
