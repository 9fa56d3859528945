//! `nico preflight`: checks that a flake fits its cluster.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::Context;
use clap::Args;
use kube::api::DynamicObject;
use kube::{Api, Client, ResourceExt};
use nico_api::{GitSync, KubernetesCluster};
use nico_enrolment::init::MANIFESTS;
use nico_enrolment::preflight::{self, Finding, Source};
use nico_enrolment::{Fleet, manifests};
use nico_runtime::server_status::ServerStatus;
use nico_sync::manifests::{File, duplicate_key, files_in};
use nico_terminal::text::printable;
use nico_terminal::tree::{Line, Span, Tone};

use crate::NOT_THERE_YET;
use crate::connection::{Connection, Management, cluster_name};
use crate::format::Output;
use crate::output::Screen;

/// Validate a flake and its manifests before you push them.
///
/// Checks that the manifests are valid, and that the Git remote can be read with NICO's credentials.
/// Uncommitted files and commits that are not pushed are warnings.
///
/// If the cluster has a virtual IP, checks that it is in the subnet of the control plane nodes, and asks one of them
/// whether another device has it.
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
    let is_synced = syncs.as_ref().is_some_and(|it| !it.is_empty());
    let duplicates = duplicate_keys(&arguments, is_synced);
    let (objects, clusters) = match &arguments.cluster {
        Some(name) => {
            let api = Api::namespaced(client.clone(), &namespace);
            (Vec::new(), vec![api.get(name).await?])
        }
        // A duplicate key hides fields or whole objects, so the other checks would be misleading.
        None if !duplicates.is_empty() => (Vec::new(), Vec::new()),
        None => in_files(&arguments, is_synced)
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
    duplicates.into_iter().for_each(&mut tell);
    let syncs = syncs.filter(|_| is_server && !objects.is_empty());
    let sync_of =
        |cluster: &KubernetesCluster| find_sync(&arguments, syncs.as_deref()?, cluster, &namespace);
    let cluster_syncs = Vec::from_iter(clusters.iter().map(sync_of));
    // A sync replaces the whole spec, so the dry run of `nico apply` does not predict its result.
    let is_applied =
        |sync: &Option<&GitSync>| sync.is_some_and(|it| reads_same_files(&arguments, it));
    if !cluster_syncs.iter().all(is_applied) {
        let invalid = preflight::check_manifests(&client, &namespace, &objects).await;
        invalid.into_iter().for_each(&mut tell);
    }
    for (cluster, sync) in clusters.iter().zip(cluster_syncs) {
        let fleet = Fleet::open(
            client.clone(),
            namespace_of(cluster, &namespace),
            "nico-cli",
        )
        .await?;
        if syncs.is_some() {
            check_sync(&client, &fleet, &arguments, cluster, sync)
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

fn namespace_of<'a>(cluster: &'a KubernetesCluster, default: &'a str) -> &'a str {
    let own = cluster.metadata.namespace.as_deref();
    own.filter(|it| !it.is_empty()).unwrap_or(default)
}

/// Returns the Git sync that reads the manifest of `cluster`. `namespace` is the default namespace.
fn find_sync<'a>(
    arguments: &Arguments,
    syncs: &'a [GitSync],
    cluster: &KubernetesCluster,
    namespace: &str,
) -> Option<&'a GitSync> {
    let is_in =
        |sync: &GitSync, namespace: &str| sync.metadata.namespace.as_deref() == Some(namespace);
    let own = namespace_of(cluster, namespace);
    crate::init::sync_of(cluster, syncs.iter().filter(|it| is_in(it, own))).or_else(|| {
        // This sync reads the manifest too, and rejects its namespace.
        syncs.iter().find(|it| {
            is_in(it, namespace)
                && reads_same_files(arguments, it)
                && cluster.spec.git_repo.as_ref() == Some(&it.spec.git_repo)
        })
    })
}

/// Whether `sync` applies the directory from which this command reads the manifests.
fn reads_same_files(arguments: &Arguments, sync: &GitSync) -> bool {
    arguments.filename.is_none()
        && Path::new(".").join(&sync.spec.path) == Path::new(".").join(MANIFESTS)
}

/// Returns a failure for each manifest with a duplicate key. [`in_files`] reports files that cannot be read.
fn duplicate_keys(arguments: &Arguments, is_synced: bool) -> Vec<Finding> {
    let (files, depth) = match (&arguments.cluster, &arguments.filename) {
        (Some(_), _) => return Vec::new(),
        (None, None) => (
            files_in(&arguments.folder, MANIFESTS),
            if is_synced { usize::MAX } else { 1 },
        ),
        // A pipe can be read only once.
        (None, Some(path)) if path.is_file() => {
            let file = |content| {
                vec![File {
                    path: path.display().to_string(),
                    content,
                }]
            };
            (std::fs::read(path).map(file), usize::MAX)
        }
        (None, Some(path)) => (files_in(path, ""), 0),
    };
    let files = files.unwrap_or_default();
    let read = files
        .iter()
        .filter(|it| it.path.matches('/').count() <= depth);
    let errors = read.filter_map(duplicate_key);
    errors
        .map(|it| Finding::Failed(printable(&it.to_string())))
        .collect()
}

/// Checks that a push applies the manifests of `cluster`, and that its Git sync accepts them.
async fn check_sync(
    client: &Client,
    fleet: &Fleet,
    arguments: &Arguments,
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
    let (directory, mut findings) = (&arguments.folder, Vec::new());
    match nico_sync::validate(client, sync, directory).await {
        Ok(errors) if errors.is_empty() => {
            if reads_same_files(arguments, sync) {
                findings.push(Finding::Passed("the manifests are valid".to_owned()));
            }
            findings.push(match sync.spec.suspend {
                true => Finding::Warning(format!(
                    "Git sync {name} is suspended, so a push changes nothing; run `nico sync resume`"
                )),
                false => Finding::Passed(format!("Git sync {name} applies {path} after a push")),
            });
        }
        Ok(errors) => findings.extend(errors.iter().map(|it| Finding::Failed(printable(it)))),
        Err(error) => findings.push(Finding::Warning(format!(
            "cannot validate the manifests: {}",
            printable(&error.to_string())
        ))),
    }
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
