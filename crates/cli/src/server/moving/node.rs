//! The node to which a server moves: its unit, and the start of the server there.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use kube::api::ListParams;
use kube::{Client, ResourceExt};
use nico_api::kubernetes_cluster::conditions::ROLLING_OUT;
use nico_api::kubernetes_cluster::{KubernetesClusterStatus, Phase};
use nico_api::node_change::NodeChange;
use nico_api::{KubernetesCluster, Machine, NixosConfiguration, condition};
use nico_backups::transfer::{self, Host};
use nico_enrolment::init::server_module::{self, Settings, Source};
use nico_runtime::server_status::ServerStatus;
use nico_server::access::Launch;
use nico_server::copies;
use nico_server::moving::{ARRIVAL_FILE, Move, Stage};
use nico_ssh::{Session, quote};
use nico_terminal::text::printable;
use tokio::time::{Instant, sleep, timeout};

use super::unit::{self, Needs, UNIT, Unit};
use super::{Arguments, Credentials, POLL_INTERVAL, read_state, remark_once};
use crate::connection::Management;
use crate::output::Screen;
use crate::server::flags::Sorted;
use crate::server::names;

/// The data directory of the NixOS module.
pub(super) const DATA: &str = "/var/lib/nico/server";
/// The place for the age key on a node, unless the module names another.
const AGE_KEY_FILE: &str = "/etc/nico/age.key";

const START_TIMEOUT: Duration = Duration::from_mins(2);
const COPY_TIMEOUT: Duration = Duration::from_mins(1);
/// Each poll logs in to the node.
const DEPLOYMENT_POLL_INTERVAL: Duration = Duration::from_secs(2);

/// A node whose system has the server's unit.
pub(super) struct Node {
    pub(super) name: String,
    machine: Machine,
    pub(super) cluster: KubernetesCluster,
    /// The URL that the server will have.
    pub(super) url: String,
}

impl Node {
    /// Gives the machine a unit with the commit and the flags of the running server, unless it has one.
    pub(super) async fn prepare(
        arguments: &Arguments,
        source: &Management,
        name: &str,
    ) -> anyhow::Result<Self> {
        let machine: Machine = source.get(name).await?;
        let is_member = |cluster: &KubernetesCluster| {
            let mut selected = (cluster.status.iter()).flat_map(|it| {
                it.selected_control_plane_machines
                    .iter()
                    .chain(&it.selected_data_plane_machines)
            });
            cluster.metadata.deletion_timestamp.is_none() && selected.any(|it| it == name)
        };
        let cluster = copies::cluster_of(&source.client, &machine)
            .await?
            .filter(is_member);
        let cluster = cluster.with_context(|| {
            format!("cannot move the server to {name}: it is not a node that stays in a cluster")
        })?;
        super::ensure_remote_repositories(&source.client).await?;
        let launch = super::launch(source).await?;
        let Sorted {
            moving,
            staying,
            is_encrypted,
        } = Sorted::of(&launch.flags);
        let is_chosen = arguments
            .nico
            .as_deref()
            .is_some_and(server_module::is_pinned);
        let needs = Needs {
            commit: (!is_chosen).then(|| launch.commit.clone()),
            flags: moving,
            is_encrypted,
        };
        let unit = read_unit(source, name).await?;
        let key = match is_encrypted {
            true => Some(find_key(arguments, source, name, unit.as_ref()).await?),
            false => None,
        };
        if !staying.is_empty() {
            Screen::remark(&format!(
                "These flags name something of the old host, and do not move: {}.",
                staying.join(", ")
            ));
        }
        let mut commit = None;
        if unit.is_none_or(|it| it.lacks(&needs).is_some()) {
            let has_netboot = needs.flags.iter().any(|it| it.0 == "netboot");
            ensure!(
                !has_netboot || machine.spec.ip_address.is_some(),
                "cannot move network boot to {name}: give the Machine an ipAddress, by which the server finds its interface"
            );
            let settings = Settings {
                machine: name,
                flags: &needs.flags,
                age_key_file: key.as_deref(),
            };
            commit = Some(deploy(arguments, source, &settings, &launch).await?);
        }
        let port = await_unit(source, &cluster.name_any(), name, &needs, commit).await?;
        Ok(Self {
            name: name.to_owned(),
            url: names::url(machine.address().unwrap_or_default(), port),
            machine,
            cluster,
        })
    }

    pub(super) async fn session(&self, source: &Management) -> anyhow::Result<Session> {
        Ok(source.fleet().await?.session(&self.name).await?)
    }

    /// Fails if an unrelated server runs on the node. One that accepts the user's kubeconfig is an earlier copy of the same.
    pub(super) async fn ensure_vacant(
        &self,
        session: &Session,
        target: &Client,
    ) -> anyhow::Result<()> {
        let runs = format!("[ -e {DATA}/{ARRIVAL_FILE} ] || systemctl is-active {UNIT} || true");
        // An interrupted run may have started the server a moment ago.
        let deadline = Instant::now() + super::RESPONSE_TIMEOUT * 2;
        while transfer::run(session, &runs).await?.lines().last() == Some("active") {
            if read_state(target).await.is_ok() {
                break;
            }
            ensure!(
                Instant::now() < deadline,
                "another NICO server runs on {}; stop {UNIT} there first",
                self.name
            );
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// Starts the server with the data of the old one, and waits until it responds to this host.
    pub(super) async fn start(
        &self,
        session: &Session,
        data: &[u8],
        target: &Client,
        attempt: &Move,
    ) -> anyhow::Result<()> {
        transfer::run(session, &format!("systemctl stop {UNIT}")).await?;
        let file = Path::new(DATA).join(ARRIVAL_FILE);
        Host::Remote(session)
            .write(&file, data.len() as u64, data)
            .await?;
        transfer::run(session, &format!("systemctl start {UNIT}")).await?;
        let (deadline, name) = (Instant::now() + START_TIMEOUT, &self.name);
        let exit_log = format!(
            "systemctl is-active --quiet {UNIT} || {{ echo exited:; journalctl --sync; journalctl --unit {UNIT} --lines 8 --output cat; }}"
        );
        loop {
            let state = read_state(target).await;
            if state
                .as_ref()
                .is_ok_and(|it| it.stage() == Some(Stage::Arriving(attempt.clone())))
            {
                return Ok(());
            }
            if let Some((_, log)) = transfer::run(session, &exit_log)
                .await?
                .split_once("exited:")
            {
                let log = Vec::from_iter(log.lines().map(printable)).join("\n  ");
                bail!("the server does not start on {name}:{log}");
            }
            if Instant::now() > deadline {
                state.with_context(|| {
                    format!(
                        "cannot reach the new server at {}; check the firewall of {name}",
                        self.url
                    )
                })?;
                bail!(
                    "the server at {} does not have the data of this move",
                    self.url
                );
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Waits until the new server has copied its backups to other nodes, if there are any.
    pub(super) async fn await_copies(&self, machines: &[Machine], target: &Client) {
        let copied = async {
            while !ServerStatus::fetch(target).await.has_copies {
                sleep(POLL_INTERVAL).await;
            }
        };
        if !copies::holders(&self.machine, machines).is_empty()
            && timeout(COPY_TIMEOUT, copied).await.is_err()
        {
            Screen::remark(
                "The first copy of the backups is not finished yet; check it with `nico status`.",
            );
        }
    }

    /// Says where the server and its backups are now.
    pub(super) fn conclusion(&self, machines: &[Machine], credentials: &Credentials) -> String {
        let holders = copies::holders(&self.machine, machines);
        let has_bucket = self.cluster.spec.backup().storage.s3.is_some();
        let copies = match holders.first().and_then(|it| it.address()) {
            Some(address) => format!(
                "Its backups are copied to {}. If {} is lost, run `nico server --recover-from {address}` here.",
                Vec::from_iter(holders.iter().map(|it| it.name_any())).join(", "),
                self.name
            ),
            None if has_bucket => "Its backups are copied to the cluster's bucket.".to_owned(),
            None => "No other node can keep its backups: add `backup.s3` to the cluster's spec."
                .to_owned(),
        };
        format!(
            "The server runs on {}, at {}/ui/, and the old one has exited.\n{copies}\nKeep a copy of their key: {}",
            self.name,
            self.url,
            credentials.recovery_key().display()
        )
    }
}

/// Removes a new server that was never resumed.
pub(super) async fn abandon(session: &Session) -> std::io::Result<()> {
    let script = format!("systemctl stop {UNIT}; cd {DATA}; rm {ARRIVAL_FILE} || rm -rf objects");
    transfer::run(session, &script).await.map(drop)
}

/// Returns the path of the age key on the node. NICO does not copy the key, because only the user knows where it is safe.
async fn find_key(
    arguments: &Arguments,
    source: &Management,
    name: &str,
    unit: Option<&Unit>,
) -> anyhow::Result<String> {
    let of_unit = unit
        .and_then(|it| it.value("age-key-file"))
        .map(str::to_owned);
    let file = of_unit.or_else(|| server_module::age_key_file(&arguments.flake));
    let file = file.unwrap_or(AGE_KEY_FILE.to_owned());
    let found = run(
        source,
        name,
        &format!("[ ! -s {} ] || echo found", quote(&file)),
    )
    .await?;
    ensure!(
        found.lines().last() == Some("found"),
        "the data directory is encrypted, and {name} lacks its age key; copy the key to {file} there, readable only by root, and \
         run this command again"
    );
    Ok(file)
}

/// Commits the module, and returns that commit.
async fn deploy(
    arguments: &Arguments,
    source: &Management,
    settings: &Settings<'_>,
    launch: &Launch,
) -> anyhow::Result<String> {
    let (name, nico) = (
        settings.machine,
        Source {
            repository: arguments.nico.as_deref(),
            commit: &launch.commit,
        },
    );
    let commit = server_module::enable(&arguments.flake, settings, &nico).await?;
    // A server that an interrupted move has paused would not deploy the commit.
    super::cancel(&source.client).await?;
    Screen::remark(&format!("Commit {commit:.7} lets {name} run the server."));
    match arguments.push {
        true => server_module::push(&arguments.flake).await?,
        false => Screen::remark(&format!(
            "Push it with `git -C {} push`. This command waits for that.",
            arguments.flake.display()
        )),
    }
    Ok(commit)
}

/// Waits until the node has a unit with these `needs`, and its update has ended. Returns the server's port.
async fn await_unit(
    source: &Management,
    cluster: &str,
    name: &str,
    needs: &Needs,
    commit: Option<String>,
) -> anyhow::Result<u16> {
    let (mut shown, mut is_deployed) = (String::new(), false);
    loop {
        // The unit is read first, so that the objects below already show the update that installed it.
        // Errors are ignored, because the node may be rebooting.
        let unit = read_unit(source, name).await.ok();
        let lacking = unit.as_ref().and_then(|unit| match unit {
            Some(unit) => unit.lacks(needs),
            None => Some(UNIT.to_owned()),
        });
        if let Some(lacking) = lacking.as_ref().filter(|_| is_deployed) {
            bail!(
                "the commit is deployed, but the server on {name} lacks {lacking}; check `services.nico-server` in the flake"
            );
        }
        let port = unit
            .flatten()
            .filter(|_| lacking.is_none())
            .map(|it| it.port());
        let configurations = source
            .api::<NixosConfiguration>()
            .list(&ListParams::default())
            .await?;
        let mut of_node = configurations
            .iter()
            .filter(|it| it.spec.machine_ref.name == name);
        let is_changing =
            of_node.any(|it| NodeChange::without_previous(it).changing_since.is_some());
        let cluster = source.cluster(cluster).await?;
        let status = cluster.status.clone().unwrap_or_default();
        let has_ended = !is_changing && !reports_update(&status, name);
        // A paused server would never finish the update.
        let is_paused = read_state(&source.client).await?.stage().is_some();
        if let Some(port) = port.filter(|_| has_ended || is_paused) {
            return Ok(port);
        }
        is_deployed = has_ended
            && status
                .revision
                .iter()
                .any(|it| Some(&it.commit) == commit.as_ref());
        let is_ours = (status.rollout.iter())
            .any(|it| commit.iter().all(|commit| it.target_commit == *commit));
        ensure!(
            !is_ours || status.phase != Some(Phase::Failed),
            "the rollout has failed, so the server stays where it is; see {}",
            cluster.command("status")
        );
        remark_once(
            &mut shown,
            format!(
                "Waiting for the update of {name}; follow it with {}.",
                cluster.command("status")
            ),
        );
        sleep(DEPLOYMENT_POLL_INTERVAL).await;
    }
}

/// Whether the cluster's status lists the node's update as in progress. The status lags one reconcile behind the NixosConfiguration.
fn reports_update(status: &KubernetesClusterStatus, name: &str) -> bool {
    let mut in_progress = status.rollout.iter().flat_map(|it| &it.current);
    // The list is stale if a new commit has made the rollout unnecessary.
    condition::is_true(&status.conditions, ROLLING_OUT) && in_progress.any(|it| it == name)
}

/// Returns `None` if the node has no unit for the server.
async fn read_unit(source: &Management, name: &str) -> anyhow::Result<Option<Unit>> {
    let unit = Unit::parse(&run(source, name, &unit::script()).await?);
    ensure!(
        !unit.as_ref().is_some_and(|it| it.has_other_data_directory),
        "cannot move the server to {name}: {UNIT} there does not use the data directory {DATA}"
    );
    Ok(unit)
}

async fn run(source: &Management, name: &str, script: &str) -> anyhow::Result<String> {
    let session = source.fleet().await?.session(name).await?;
    let output = transfer::run(&session, script).await?;
    session.close().await;
    Ok(output)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_running_update_of_the_node_itself_delays_the_move() {
        for (is_rolling_out, current, expected) in [
            ("True", json!(["w-01", "cp-01"]), true),
            ("True", json!(["w-01"]), false),
            ("True", json!([]), false),
            ("False", json!(["cp-01"]), false),
        ] {
            let status = json!({
                "conditions": [{
                    "type": ROLLING_OUT,
                    "status": is_rolling_out,
                    "reason": "",
                    "message": "",
                    "lastTransitionTime": "2026-01-01T00:00:00Z",
                }],
                "rollout": {"targetCommit": "", "targetHash": "", "updated": 2, "total": 2, "current": current},
            });
            let status = serde_json::from_value(status).unwrap();
            assert_eq!(reports_update(&status, "cp-01"), expected, "{status:?}");
        }
    }
}
