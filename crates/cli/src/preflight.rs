//! `nico preflight`: checks that a flake fits its cluster.

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Context;
use clap::Args;
use kube::Api;
use nico_api::KubernetesCluster;
use nico_enrolment::preflight::{self, Finding};
use nico_enrolment::{Fleet, manifests};
use nico_terminal::tree::{Line, Span, Tone};

use crate::NOT_THERE_YET;
use crate::connection::{Connection, Management, cluster_name};
use crate::format::Output;
use crate::output::Screen;

/// Validate a flake before you apply it.
///
/// Evaluates the latest commit and checks that each machine has a configuration and a reset configuration (the
/// flake output `minimal`), that both accept NICO's SSH key, and that the inputs are locked. For a machine that
/// keeps its disks, both systems are compared with what the running host needs to boot. For a machine that will be
/// installed from scratch, the disk layout is evaluated. Nothing is built, and no machine is changed.
///
/// Exit codes: 0 all checks passed, 3 a check failed, 1 the checks could not be run.
#[derive(Args)]
pub(crate) struct Arguments {
    /// Git repository that contains the flake.
    #[arg(value_name = "DIR", default_value = ".")]
    folder: PathBuf,
    /// File or directory that contains the KubernetesCluster. Defaults to `manifests` in the repository.
    #[arg(long, short, value_name = "PATH")]
    filename: Option<PathBuf>,
    /// Use a KubernetesCluster that is already applied, instead of one from a file.
    #[arg(long, value_name = "NAME", value_parser = cluster_name, conflicts_with = "filename")]
    cluster: Option<String>,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connection: Connection,
}

pub(crate) async fn run(arguments: Arguments) -> anyhow::Result<ExitCode> {
    let Management {
        client, namespace, ..
    } = arguments.connection.open().await?;
    let clusters = match &arguments.cluster {
        Some(name) => vec![
            Api::namespaced(client.clone(), &namespace)
                .get(name)
                .await?,
        ],
        None => {
            in_files(&arguments).context("cannot find the cluster; use --filename or --cluster")?
        }
    };
    let (format, mut findings) = (arguments.output.format, Vec::new());
    let mut tell = |finding| {
        if format.is_text() {
            // Where nothing can be printed, the code still tells.
            Screen::new().print(&[line(&finding)]).ok();
        }
        findings.push(finding);
    };
    for cluster in &clusters {
        let namespace = cluster.metadata.namespace.as_ref().unwrap_or(&namespace);
        let fleet = Fleet::open(client.clone(), namespace, "nico-cli").await?;
        preflight::check(&fleet, &arguments.folder, cluster, &mut tell).await?;
    }
    format.print_with(&findings, |_| Ok(()))?;
    Ok(
        match findings.iter().any(|it| matches!(it, Finding::Failed(_))) {
            true => ExitCode::from(NOT_THERE_YET),
            false => ExitCode::SUCCESS,
        },
    )
}

fn line(finding: &Finding) -> Line {
    let (tone, word, text) = match finding {
        Finding::Passed(text) => (Tone::Good, "ok       ", text),
        Finding::Warning(text) => (Tone::Busy, "warning  ", text),
        Finding::Failed(text) => (Tone::Bad, "FAILED   ", text),
    };
    Line(vec![Span::new(tone, word), Span::new(Tone::Plain, text)])
}

fn in_files(arguments: &Arguments) -> anyhow::Result<Vec<KubernetesCluster>> {
    let path = arguments
        .filename
        .clone()
        .unwrap_or_else(|| arguments.folder.join("manifests"));
    let mut objects = manifests::read(&path)?;
    objects.retain(|it| {
        it.types
            .as_ref()
            .is_some_and(|types| types.kind == "KubernetesCluster")
    });
    anyhow::ensure!(
        !objects.is_empty(),
        "no KubernetesCluster found in {}",
        path.display()
    );
    objects
        .into_iter()
        .map(|object| Ok(object.try_parse()?))
        .collect()
}
