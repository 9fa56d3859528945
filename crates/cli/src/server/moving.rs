//! `nico server move`. Every step can be repeated, and [`Stage`] says where an interrupted move continues.

mod kubeconfigs;
mod node;
mod unit;

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use clap::Args;
use kube::api::ListParams;
use kube::{Api, Client, ResourceExt};
use nico_api::nixos_configuration::Step;
use nico_api::{KubernetesCluster, Machine, NixosConfiguration};
use nico_backups::BackupKeys;
use nico_backups::transfer::{self, Host};
use nico_server::access::{AccessClient, Launch};
use nico_server::moving::{ARRIVAL_FILE, Move, Stage, State};
use nico_server::{DataDirectory, copies};
use nico_ssh::Session;
use tokio::time::{Instant, sleep, timeout};

use super::flags::Sorted;
use super::{Data, backup, names};
use crate::connection::{Connection, Management};
use crate::output::Screen;
use kubeconfigs::Credentials;
pub(super) use kubeconfigs::redirect_all;
use node::Node;

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The time after which a server that has not answered counts as off.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);
const EXIT_TIMEOUT: Duration = Duration::from_mins(2);
/// The time in which a new server starts its operator and probes the machines.
const RECOGNITION_TIMEOUT: Duration = Duration::from_mins(1);

/// Move the NICO server to a node of its cluster, or back to this host.
///
/// Adds the server's NixOS module to the flake, with the commit and the flags of the running server, and waits until that is
/// deployed. Then moves the data and the etcd backups, and updates your kubeconfigs. The old server exits. If the command is interrupted, run it again.
#[derive(Args)]
pub(super) struct Arguments {
    /// Name of the Machine that is to run the server.
    #[arg(required_unless_present = "here")]
    machine: Option<String>,
    /// Move the server to the data directory on this host. Start it with `nico server` afterwards.
    #[arg(long, conflicts_with_all = ["machine", "push"])]
    here: bool,
    /// Git checkout with the cluster's flake.
    #[arg(long, value_name = "DIR", default_value = ".")]
    flake: PathBuf,
    /// Push the commit with the module, instead of waiting for you to do so.
    #[arg(long)]
    push: bool,
    /// Git repository of NICO itself, as a URL or a flake reference. Required if the flake has no input `nico` yet. The node
    /// gets the commit of the running server, unless the reference names one.
    #[arg(long, env = "NICO_INIT_NICO", value_name = "REFERENCE")]
    nico: Option<String>,
    #[command(flatten)]
    data: Data,
    #[command(flatten)]
    connection: Connection,
}

pub(super) async fn run(arguments: Arguments) -> anyhow::Result<()> {
    let connected = timeout(
        RESPONSE_TIMEOUT * 4,
        arguments.connection.open_for_changes(),
    )
    .await?;
    // A move to this host was interrupted after the old server had exited.
    if connected.is_err() && arguments.here && arguments.data.path().join(ARRIVAL_FILE).exists() {
        return settle_here(&arguments, &arguments.data.open()?, &[]);
    }
    let source = connected?;
    let mut credentials = Credentials::find(&arguments, &source)?;
    let state = read_state(&source.client).await?;
    ensure!(
        !state.is_restored(),
        "cannot move the server: it is paused after a restore; run `nico server resume` first"
    );
    if let Some(Stage::Arriving(attempt)) = state.stage() {
        hand_over(&credentials, &attempt, &source.url).await?;
        return Ok(Screen::new().say(&format!(
            "Finished the interrupted move. The server runs at {}.",
            source.url
        ))?);
    }
    let machines = copies::machines(&source.client).await?;
    if let Some(cause) = machines.iter().find_map(Machine::other_server) {
        bail!("cannot move this server: {cause}");
    }
    let own = machines.iter().find(|it| it.runs_nico());
    match &arguments.machine {
        None => move_here(&arguments, &source, own, &credentials).await,
        Some(name)
            if own.is_some_and(|it| {
                it.name_any() == *name && it.namespace().as_ref() == Some(&source.namespace)
            }) =>
        {
            stay(&source, name).await
        }
        Some(name) => {
            let node = Node::prepare(&arguments, &source, name).await?;
            // A server that has just arrived has not recognized its host yet.
            let there = read_state(&credentials.client(&node.url).await?).await;
            if there.is_ok_and(|it| it.is_of_same_server(&state)) {
                return stay(&source, name).await;
            }
            // Both may have to write, which the server refuses during an interrupted move.
            cancel(&source.client).await?;
            let key = BackupKeys::of(&source.client, &node.cluster).await?;
            credentials.make_portable(&source).await?;
            credentials.keep_recovery_key(&key.to_text())?;
            Box::pin(move_to(&node, &source, own, &credentials)).await?;
            node.await_copies(&machines, &credentials.client(&node.url).await?)
                .await;
            Ok(Screen::new().say(&node.conclusion(&machines, &credentials))?)
        }
    }
}

async fn launch(source: &Management) -> anyhow::Result<Launch> {
    let launch = AccessClient::new(source.client.clone(), &source.url)
        .launch()
        .await;
    launch.context(
        "cannot read the server's flags; if it is older than this command, upgrade it first",
    )
}

async fn stay(source: &Management, name: &str) -> anyhow::Result<()> {
    // A move away from there may have been interrupted.
    cancel(&source.client).await?;
    Ok(Screen::new().say(&format!("The server already runs on {name}."))?)
}

async fn move_to(
    node: &Node,
    source: &Management,
    own: Option<&Machine>,
    credentials: &Credentials,
) -> anyhow::Result<()> {
    let (old, session) = (session_to(source, own).await?, node.session(source).await?);
    let backups = (
        Host::Remote(&session),
        &*Path::new(node::DATA).join("etcd-backups"),
    );
    let target = credentials.client(&node.url).await?;
    node.ensure_vacant(&session, &target).await?;
    let arrival = async {
        let (attempt, data) = pause(source, old.as_ref(), backups).await?;
        Screen::remark(&format!("Starting the server on {}.", node.name));
        node.start(&session, &data, &target, &attempt).await?;
        credentials.redirect(&node.url)?;
        anyhow::Ok(attempt)
    };
    match arrival.await {
        Ok(attempt) => hand_over(credentials, &attempt, &node.url).await,
        Err(error) => {
            // The new server is paused, so it does no harm if it cannot be removed.
            node::abandon(&session).await.ok();
            credentials.redirect(&source.url).ok();
            Err(canceled(source, error).await)
        }
    }
}

async fn move_here(
    arguments: &Arguments,
    source: &Management,
    own: Option<&Machine>,
    credentials: &Credentials,
) -> anyhow::Result<()> {
    let directory = match arguments.data.open() {
        Err(_) if own.is_none() && credentials.is_local() => {
            cancel(&source.client).await?;
            return Ok(Screen::new().say("The server already runs on this host.")?);
        }
        opened => opened?,
    };
    ensure!(
        !directory.has_objects() || directory.path().join(ARRIVAL_FILE).exists(),
        "{} has the data of another server; choose a directory with --data",
        directory.path().display()
    );
    let flags = Sorted::of(&launch(source).await?.flags);
    ensure!(
        !flags.is_encrypted || !arguments.data.keys.read()?.is_empty(),
        "the data directory is encrypted; pass its key with --age-key-file"
    );
    let old = session_to(source, own).await?;
    let arrival = async {
        let (attempt, data) = pause(
            source,
            old.as_ref(),
            (Host::Local, &directory.etcd_backups()),
        )
        .await?;
        directory.expect(Some(&data))?;
        anyhow::Ok(attempt)
    };
    let attempt = match arrival.await {
        Ok(attempt) => attempt,
        Err(error) => {
            directory.expect(None)?;
            return Err(canceled(source, error).await);
        }
    };
    dismiss(&source.client, &attempt, &names::default_url()).await?;
    settle_here(arguments, &directory, &flags.moving)
}

fn settle_here(
    arguments: &Arguments,
    directory: &DataDirectory,
    flags: &[(String, String)],
) -> anyhow::Result<()> {
    if let Some(credentials) = Credentials::without_server(arguments) {
        credentials.redirect(&names::default_url())?;
    }
    directory.receive(true)?;
    let flags = flags.iter().map(|(name, value)| match name.as_str() {
        "netboot" => " --netboot INTERFACE".to_owned(),
        _ => format!(" --{name} {}", nico_ssh::quote(value)),
    });
    let key = if directory.is_encrypted() {
        " --age-key-file FILE"
    } else {
        ""
    };
    Ok(Screen::new().say(&format!(
        "The server's data is in {}. No server manages the cluster until you start it here:\n  nico server{key}{}",
        directory.path().display(),
        String::from_iter(flags)
    ))?)
}

async fn read_state(client: &Client) -> anyhow::Result<State> {
    let state = timeout(RESPONSE_TIMEOUT, State::read(client))
        .await
        .context("the server does not respond")??;
    state.context("the operator has never run")
}

async fn session_to(
    source: &Management,
    machine: Option<&Machine>,
) -> anyhow::Result<Option<Session>> {
    let Some(machine) = machine else {
        return Ok(None);
    };
    let management = Management {
        client: source.client.clone(),
        namespace: machine.namespace().unwrap_or_default(),
        url: source.url.clone(),
    };
    Ok(Some(
        management
            .fleet()
            .await?
            .session(&machine.name_any())
            .await?,
    ))
}

/// Copies the etcd backups, pauses the old server, and returns its last state.
async fn pause(
    source: &Management,
    old: Option<&Session>,
    backups: (Host<'_>, &Path),
) -> anyhow::Result<(Move, Vec<u8>)> {
    let client = &source.client;
    let copy_backups = async || {
        for backup in transfer::local_backups(client).await? {
            for name in &backup.files {
                let (from, to) = (
                    backup.directory.join(name),
                    backups.1.join(&backup.cluster).join(name),
                );
                let copied = transfer::copy(
                    (old.map_or(Host::Local, Host::Remote), &from),
                    (backups.0, &to),
                )
                .await;
                copied.with_context(|| format!("cannot copy the etcd backup {name}, which must be on a Machine or on this host"))?;
            }
        }
        anyhow::Ok(())
    };
    // Most of them are copied while the server still works.
    Screen::remark("Copying the etcd backups.");
    copy_backups().await?;
    let (state, attempt) = (read_state(client).await?, Move::new(&source.url));
    if state.stage().is_none() {
        await_idle_hosts(client).await?;
    }
    state
        .set(client, Some(&Stage::Leaving(attempt.clone())))
        .await?;
    let data = backup::download(source).await?;
    copy_backups().await?;
    Ok((attempt, data))
}

/// An installation cannot be resumed, and an activation would be rolled back if the move is slow.
async fn await_idle_hosts(client: &Client) -> anyhow::Result<()> {
    let is_changing = |configuration: &&NixosConfiguration| {
        let mut attempts = configuration.status.iter().flat_map(|it| &it.last_attempt);
        attempts.any(|it| {
            it.outcome.is_none()
                && matches!(
                    it.step,
                    Some(Step::Install | Step::Activate | Step::Confirm)
                )
        })
    };
    let mut shown = String::new();
    loop {
        let all = Api::<NixosConfiguration>::all(client.clone())
            .list(&ListParams::default())
            .await?;
        let Some(busy) = all.iter().find(is_changing) else {
            return Ok(());
        };
        remark_once(
            &mut shown,
            format!(
                "Waiting for the change of {} to end.",
                busy.spec.machine_ref.name
            ),
        );
        sleep(POLL_INTERVAL).await;
    }
}

fn remark_once(shown: &mut String, text: String) {
    if *shown != text {
        Screen::remark(&text);
        *shown = text;
    }
}

/// Resumes a server that is leaving.
async fn cancel(client: &Client) -> anyhow::Result<()> {
    let state = read_state(client).await?;
    if let Some(Stage::Leaving(_)) = state.stage() {
        state.set(client, None).await?;
        // The server accepts writes once it has seen that.
        let deadline = Instant::now() + RESPONSE_TIMEOUT;
        while nico_server::moving::is_read_only(client).await && Instant::now() < deadline {
            sleep(POLL_INTERVAL).await;
        }
    }
    Ok(())
}

async fn canceled(source: &Management, error: anyhow::Error) -> anyhow::Error {
    error.context(match cancel(&source.client).await {
        Ok(()) => "the move is canceled, and the server runs where it did",
        Err(_) => "the old server may be paused; run this command again, or cancel the move with `nico server resume`",
    })
}

/// Makes the old server exit for good, and then resumes the new one.
async fn hand_over(credentials: &Credentials, attempt: &Move, url: &str) -> anyhow::Result<()> {
    let dismissed = dismiss(&credentials.client(&attempt.from).await?, attempt, url).await;
    if dismissed.as_ref().is_err_and(anyhow::Error::is::<Canceled>) {
        credentials.redirect(&attempt.from)?;
    }
    dismissed?;
    let target = credentials.client(url).await?;
    let resumed = async { anyhow::Ok(read_state(&target).await?.set(&target, None).await?) };
    resumed
        .await
        .context("cannot resume the new server; run this command again")?;
    await_recognition(&target, url).await;
    Ok(())
}

/// Waits until the new server has recognized its host. Until then, other commands would report no operator, or the wrong host.
async fn await_recognition(target: &Client, url: &str) {
    let recognition = async {
        while !(read_state(target).await.is_ok_and(|it| it.is_active())
            && (copies::machines(target).await).is_ok_and(|it| is_only_own_host(&it, url)))
        {
            sleep(POLL_INTERVAL).await;
        }
    };
    if timeout(RECOGNITION_TIMEOUT, recognition).await.is_err() {
        Screen::remark(
            "The new server has not recognized its host yet; check with `nico machines` that it can reach that machine.",
        );
    }
}

/// Whether the Machine at a URL is the only one that is marked as NICO's host. The previous host stays marked until it is probed.
fn is_only_own_host(machines: &[Machine], url: &str) -> bool {
    let url = url.parse::<http::Uri>().unwrap_or_default();
    let own_hosts = machines.iter().filter(|it| it.runs_nico());
    own_hosts
        .map(|it| it.address().map(names::parse))
        .eq([url.host().map(names::parse)])
}

/// The old server has acted since its data was read.
#[derive(Debug)]
struct Canceled;

impl std::fmt::Display for Canceled {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str("the move was canceled on the old server; run this command again")
    }
}

/// Returns once the old server no longer responds. One that is off stays paused when it returns.
async fn dismiss(old: &Client, attempt: &Move, url: &str) -> anyhow::Result<()> {
    let deadline = Instant::now() + EXIT_TIMEOUT;
    while let Ok(state) = read_state(old).await {
        match state.stage() {
            // The server may exit before it answers.
            Some(Stage::Leaving(current)) if current == *attempt => {
                drop(state.set(old, Some(&Stage::Left(url.to_owned()))).await);
            }
            Some(Stage::Left(_)) => {}
            _ => bail!(Canceled),
        }
        ensure!(
            Instant::now() < deadline,
            "the old server at {} does not exit; stop it, and run this command again",
            attempt.from
        );
        sleep(POLL_INTERVAL).await;
    }
    Ok(())
}

/// Fails for a cluster whose repository only the old host can read.
async fn ensure_remote_repositories(client: &Client) -> anyhow::Result<()> {
    for cluster in Api::<KubernetesCluster>::all(client.clone())
        .list(&ListParams::default())
        .await?
    {
        let url = cluster.spec.git_repo.as_deref().unwrap_or_default();
        ensure!(
            !url.starts_with("file:") && !url.starts_with('/'),
            "cannot move the server: cluster {} reads {url}, which a node does not have; push it to a Git server, and change gitRepo",
            cluster.name_any()
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use nico_api::machine::conditions::RUNS_NICO;
    use serde_json::json;

    use super::*;

    fn machine(address: &str, runs_nico: bool) -> Machine {
        let condition = json!({
            "type": RUNS_NICO,
            "status": "True",
            "reason": "OwnHost",
            "message": "",
            "lastTransitionTime": "2026-01-01T00:00:00Z",
        });
        let conditions = Vec::from_iter(runs_nico.then_some(condition));
        let machine = json!({"metadata": {}, "spec": {"ipAddress": address}, "status": {"conditions": conditions}});
        serde_json::from_value(machine).unwrap()
    }

    #[test]
    fn a_new_server_has_recognized_its_host_once_no_other_machine_is_marked() {
        for (address, url) in [
            ("10.0.0.11", "https://10.0.0.11:6483"),
            ("fd00::11", "https://[fd00::11]:6483/"),
        ] {
            for (is_new_marked, is_old_marked, expected) in [
                (false, false, false),
                (false, true, false),
                (true, true, false),
                (true, false, true),
            ] {
                let machines = [
                    machine(address, is_new_marked),
                    machine("10.0.0.1", is_old_marked),
                ];
                assert_eq!(is_only_own_host(&machines, url), expected, "{machines:?}");
            }
        }
    }
}
