//! `nico support-bundle`: collects what a bug report needs.

mod archive;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context;
use clap::Args;
use futures::{StreamExt, stream};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Event, Pod};
use kube::api::{ApiResource, DynamicObject, ListParams, LogParams};
use kube::{Api, ResourceExt};
use nico_api::{
    EtcdBackup, EtcdRestore, GitSync, KubernetesCluster, Machine, MachineOperation,
    NixosConfiguration, log,
};
use nico_clusters::Settings;
use nico_clusters::report::snapshot::{Scope, Snapshot};
use nico_clusters::report::{plan_report, read, status, text};
use nico_files::write_private;
use nico_runtime::{redaction, telemetry};
use nico_terminal::tree::Line;
use serde_json::json;

use self::archive::{Archive, Content};
use crate::clusters::history;
use crate::connection::{Connection, Management};
use crate::output::Screen;
use crate::version;

/// The time for each file.
const TIMEOUT: Duration = Duration::from_secs(45);
const PARALLEL_HOSTS: usize = 16;
const WIDTH: usize = 160;

const HOST_REPORT: &str = r#"
run() { printf '\n$ %s\n' "$*"; timeout 10 "$@" 2>&1; }
run uname -a
run readlink /run/current-system /run/booted-system
run df -h / /nix /var/lib
run systemctl --failed --no-pager
run journalctl --no-pager --output=short-iso --lines=200 '--unit=nio-*' '--unit=nico-*'
run journalctl --no-pager --output=short-iso --lines=200 --boot=-1
run journalctl --no-pager --output=short-iso --lines=2000 --boot
"#;

/// Write an archive for a bug report.
///
/// It has the versions, the namespace's objects and Events, the status, history and plan of each cluster, and the logs
/// of the server and of each host that responds. The clusters may be down. Secrets are left out, and their values are
/// redacted everywhere else. Names and addresses remain, so read the archive before you publish it.
#[derive(Args)]
pub(crate) struct Arguments {
    /// The file to write. Defaults to `nico-support-TIME.tar.gz`.
    #[arg(long, value_name = "FILE")]
    file: Option<PathBuf>,
    #[command(flatten)]
    connection: Connection,
}

pub(crate) async fn run(arguments: Arguments) -> anyhow::Result<()> {
    let (management, now) = (&arguments.connection.open().await?, Timestamp::now());
    let Management {
        client, namespace, ..
    } = management;
    let redactor = redaction::of_namespace(client, namespace, log::LABEL).await;
    let mut archive = Archive::new(
        redactor.context("cannot read the Secrets, whose values have to be redacted")?,
    );
    archive.add(
        "versions.json",
        Ok(Content::Data(version::report(&arguments.connection).await)),
    )?;
    let snapshot = Snapshot::read(
        client,
        &Scope {
            namespace: Some(namespace.clone()),
            cluster: None,
        },
    )
    .await;
    archive.add(
        "status.txt",
        Ok(plain(&text::of_status(
            &status::report(&snapshot, now),
            WIDTH,
        ))),
    )?;
    archive.add(
        "server.log",
        in_time(server_log(management, &snapshot)).await,
    )?;
    for kind in kinds(&snapshot) {
        let api: Api<DynamicObject> = Api::namespaced_with(client.clone(), namespace, &kind);
        let objects = async {
            Ok(Content::Data(json!(
                api.list(&ListParams::default()).await?.items
            )))
        };
        archive.add(
            &format!("objects/{}.json", kind.plural),
            in_time(objects).await,
        )?;
    }
    for cluster in snapshot.clusters.iter() {
        let (name, history) = (
            cluster.name_any(),
            history::report(management, &snapshot, cluster),
        );
        archive.add(
            &format!("clusters/{name}/history.txt"),
            Ok(plain(&history.lines(now, WIDTH))),
        )?;
        archive.add(
            &format!("clusters/{name}/plan.txt"),
            in_time(Box::pin(plan(management, &name))).await,
        )?;
    }
    let names = snapshot
        .machines
        .iter()
        .filter(|it| !it.is_pending())
        .map(ResourceExt::name_any);
    let logs = names.map(|name| async move {
        (
            format!("hosts/{name}.log"),
            in_time(Box::pin(host_log(management, &name))).await,
        )
    });
    let mut logs = stream::iter(logs).buffer_unordered(PARALLEL_HOSTS);
    while let Some((name, log)) = logs.next().await {
        archive.add(&name, log)?;
    }
    let (bytes, missing) = archive.finish()?;
    let file = arguments.file.unwrap_or_else(|| {
        now.strftime("nico-support-%Y%m%d-%H%M%S.tar.gz")
            .to_string()
            .into()
    });
    write_private(&file, &bytes).with_context(|| format!("cannot write {}", file.display()))?;
    for line in missing {
        Screen::remark(&format!("warning: cannot collect {line}"));
    }
    Ok(Screen::new().say(&format!(
        "Wrote {}. It has names and addresses, so read it before you publish it.",
        file.display()
    ))?)
}

fn kinds(snapshot: &Snapshot) -> impl Iterator<Item = ApiResource> {
    [
        ApiResource::erase::<KubernetesCluster>(&()),
        ApiResource::erase::<Machine>(&()),
        ApiResource::erase::<NixosConfiguration>(&()),
        ApiResource::erase::<MachineOperation>(&()),
        ApiResource::erase::<EtcdBackup>(&()),
        ApiResource::erase::<EtcdRestore>(&()),
        ApiResource::erase::<Event>(&()),
    ]
    .into_iter()
    .chain(
        snapshot
            .syncs
            .iter()
            .next()
            .map(|_| ApiResource::erase::<GitSync>(&())),
    )
}

fn plain(lines: &[Line]) -> Content {
    Content::Text(lines.iter().map(|it| it.plain() + "\n").collect())
}

async fn in_time(
    content: impl Future<Output = anyhow::Result<Content>>,
) -> anyhow::Result<Content> {
    tokio::time::timeout(TIMEOUT, content)
        .await
        .ok()
        .context("timed out")?
}

async fn plan(management: &Management, name: &str) -> anyhow::Result<Content> {
    let (settings, now) = (
        Settings {
            default_git_repo: std::env::var("NICO_DEFAULT_GIT_REPO").ok(),
            ..Settings::default()
        },
        Timestamp::now(),
    );
    let observed = read::read(
        &management.client,
        &settings,
        &management.namespace,
        name,
        now,
    )
    .await?;
    let plan = plan_report::of(
        &observed.context("the cluster was deleted")?,
        &settings.intervals,
        now,
    );
    Ok(plain(&text::of_plan(&plan, WIDTH)))
}

/// The log of the NICO server, or of the operator's Pod, which holds its Lease under its own name.
async fn server_log(management: &Management, snapshot: &Snapshot) -> anyhow::Result<Content> {
    let client = &management.client;
    if snapshot.server.has_installer.is_some() {
        let log = client
            .request_text(http::Request::get(telemetry::LOG_PATH).body(vec![])?)
            .await?;
        return Ok(Content::Text(without_colors(&log)));
    }
    let holder = snapshot.leases.iter().find_map(|it| {
        it.namespace()
            .zip(it.spec.as_ref()?.holder_identity.as_ref())
    });
    let (namespace, pod) = holder
        .filter(|it| nico_api::names::is_object_name(it.1))
        .context("no Pod holds the operator's Lease")?;
    let parameters = LogParams {
        tail_lines: Some(2000),
        ..LogParams::default()
    };
    Ok(Content::Text(
        Api::<Pod>::namespaced(client.clone(), &namespace)
            .logs(pod, &parameters)
            .await?,
    ))
}

fn without_colors(log: &str) -> String {
    let mut parts = log.split("\x1b[");
    parts
        .next()
        .into_iter()
        .chain(parts.filter_map(|it| Some(it.split_once('m')?.1)))
        .collect()
}

async fn host_log(management: &Management, name: &str) -> anyhow::Result<Content> {
    let session = management.fleet().await?.session(name).await?;
    let output = session
        .run_as_root("sh -s", HOST_REPORT.as_bytes(), TIMEOUT)
        .await?;
    session.close().await;
    Ok(Content::Text(
        String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned(),
    ))
}
