//! `nico preflight`: checks that a flake fits its cluster.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::Context;
use clap::Args;
use kube::api::DynamicObject;
use kube::{Api, ResourceExt};
use nico_api::{GitSync, KubernetesCluster};
use nico_enrolment::init::MANIFESTS;
use nico_enrolment::preflight::{self, Finding, Source};
use nico_enrolment::{Fleet, manifests};
use nico_runtime::server_status::ServerStatus;
use nico_terminal::tree::{Line, Span, Tone};

use crate::NOT_THERE_YET;
use crate::connection::{Connection, Management, cluster_name};
use crate::format::Output;
use crate::output::Screen;

/// Validate a flake and its manifests before you push them.
///
/// Checks that the manifests are valid, that the Git remote can be read with NICO's credentials, and that the NICO
/// server has `nixos-anywhere` if it needs it. Uncommitted files and commits that are not pushed are warnings.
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
        client,
        namespace,
        url,
    } = arguments.connection.open().await?;
    // Without the right to list Git syncs, the other checks are still useful.
    let syncs = nico_sync::list(&client, None).await.ok();
    let (objects, clusters) = match &arguments.cluster {
        Some(name) => {
            let api = Api::namespaced(client.clone(), &namespace);
            (Vec::new(), vec![api.get(name).await?])
        }
        None => in_files(&arguments, syncs.as_ref().is_some_and(|it| !it.is_empty()))
            .context("cannot find the cluster; use --filename or --cluster")?,
    };
    let is_server = ServerStatus::fetch(&client).await.has_installer.is_some();
    let (directory, format, mut findings) =
        (&arguments.folder, arguments.output.format, Vec::new());
    if format.is_text() {
        Screen::new().print(&[line(&Finding::Passed(format!(
            "the API at {url} has NICO's resources"
        )))])?;
    }
    let mut tell = |finding| {
        // Clusters can share a repository, and so its findings.
        if findings.contains(&finding) {
            return;
        }
        if format.is_text() {
            // If the output is closed, the exit code still gives the result.
            Screen::new().print(&[line(&finding)]).ok();
        }
        findings.push(finding);
    };
    let invalid = preflight::check_manifests(&client, &namespace, &objects).await;
    invalid.into_iter().for_each(&mut tell);
    for cluster in &clusters {
        let namespace = cluster
            .namespace()
            .filter(|it| !it.is_empty())
            .unwrap_or(namespace.clone());
        let fleet = Fleet::open(client.clone(), &namespace, "nico-cli").await?;
        if let Some(syncs) = syncs.as_ref().filter(|_| is_server && !objects.is_empty()) {
            let syncs = syncs
                .iter()
                .filter(|it| it.namespace().as_ref() == Some(&namespace));
            let sync = crate::init::sync_of(cluster, syncs);
            check_sync(&fleet, directory, cluster, sync)
                .await
                .into_iter()
                .for_each(&mut tell);
        }
        preflight::check(&fleet, directory, cluster, &objects, &mut tell).await?;
    }
    format.print_with(&findings, |_| Ok(()))?;
    Ok(
        match findings.iter().any(|it| matches!(it, Finding::Failed(_))) {
            true => ExitCode::from(NOT_THERE_YET),
            false => ExitCode::SUCCESS,
        },
    )
}

/// Checks that a push applies the manifests of `cluster`, and that its Git sync accepts them.
async fn check_sync(
    fleet: &Fleet,
    directory: &Path,
    cluster: &KubernetesCluster,
    sync: Option<&GitSync>,
) -> Vec<Finding> {
    let Some(sync) = sync else {
        return vec![Finding::Warning(format!(
            "no Git sync follows the repository of cluster {}, so a push does not apply its manifests; run `nico \
             init --sync`, or apply them with `nico apply`",
            cluster.name_any()
        ))];
    };
    let (name, path) = (sync.name_any(), &sync.spec.path);
    let files = nico_sync::manifests::files_in(directory, path);
    let mut findings = match files.map(|it| nico_sync::manifests::read(&it, None)) {
        Ok(Ok(_)) if sync.spec.suspend => vec![Finding::Warning(format!(
            "Git sync {name} is suspended, so a push changes nothing; run `nico sync resume`"
        ))],
        Ok(Ok(_)) => vec![Finding::Passed(format!(
            "Git sync {name} applies {path} after a push"
        ))],
        Ok(Err(errors)) => Vec::from_iter(errors.iter().map(|it| Finding::Failed(it.to_string()))),
        Err(error) => vec![Finding::Warning(format!(
            "cannot read {path}, which Git sync {name} applies: {error}"
        ))],
    };
    let source = Source::of_sync(sync);
    if Source::of(cluster).as_ref() != Some(&source) {
        findings.extend(preflight::check_remote(fleet, directory, &source, &[]).await);
    }
    findings
}

fn line(finding: &Finding) -> Line {
    let (tone, word, text) = match finding {
        Finding::Passed(text) => (Tone::Good, "ok       ", text),
        Finding::Warning(text) => (Tone::Busy, "warning  ", text),
        Finding::Failed(text) => (Tone::Bad, "FAILED   ", text),
    };
    Line(vec![Span::new(tone, word), Span::new(Tone::Plain, text)])
}

/// Returns all objects in the manifests, and the clusters among them. A Git sync also reads subdirectories.
fn in_files(
    arguments: &Arguments,
    is_synced: bool,
) -> anyhow::Result<(Vec<DynamicObject>, Vec<KubernetesCluster>)> {
    let path = (arguments.filename.clone()).unwrap_or_else(|| arguments.folder.join(MANIFESTS));
    let objects = match is_synced && arguments.filename.is_none() {
        true => manifests::read_recursively(&path)?,
        false => manifests::read(&path)?,
    };
    let is_cluster = |it: &&DynamicObject| {
        it.types
            .as_ref()
            .is_some_and(|it| it.kind == "KubernetesCluster")
    };
    let clusters = objects
        .iter()
        .filter(is_cluster)
        .map(|it| it.clone().try_parse());
    let clusters: Vec<KubernetesCluster> = clusters.collect::<Result<_, _>>()?;
    anyhow::ensure!(
        !clusters.is_empty(),
        "no KubernetesCluster found in {}",
        path.display()
    );
    Ok((objects, clusters))
}
