//! `nico etcd`: backups of a cluster's etcd, restores, the recovery from a lost quorum, and defragmentation.

mod backups;
mod defrag;
mod key;
mod lost_members;
mod restore;
mod ssh_key;
mod verify;

use std::fmt::Debug;
use std::pin::pin;

use anyhow::{Context, bail};
use clap::{Args, Subcommand};
use futures::TryStreamExt;
use jiff::{SignedDuration, Timestamp};
use kube::api::PostParams;
use kube::core::NamespaceResourceScope;
use kube::runtime::{WatchStreamExt, watcher};
use kube::{Resource, ResourceExt};
use nico_terminal::text::printable;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::connection::Management;

/// Back up, restore and defragment the etcd of a cluster.
///
/// A backup has every Kubernetes object of the cluster, and its CAs and token, but no volumes. To back up the NICO
/// server itself, use `nico server backup`.
#[derive(Args)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    Backup(backups::Create),
    Backups(backups::List),
    Key(key::Arguments),
    Verify(verify::Arguments),
    Restore(restore::Restore),
    Recover(restore::Recover),
    Defrag(defrag::Defrag),
}

pub(crate) async fn run(arguments: Arguments) -> anyhow::Result<()> {
    match arguments.command {
        Command::Backup(arguments) => backups::create(arguments).await,
        Command::Backups(arguments) => backups::list(arguments).await,
        Command::Key(arguments) => key::run(arguments).await,
        Command::Verify(arguments) => verify::run(&arguments),
        Command::Restore(arguments) => restore::restore(arguments).await,
        Command::Defrag(arguments) => defrag::run(arguments).await,
        Command::Recover(arguments) => restore::recover(arguments).await,
    }
}

trait Request:
    Resource<DynamicType = (), Scope = NamespaceResourceScope>
    + Clone
    + Debug
    + Serialize
    + DeserializeOwned
    + Send
    + 'static
{
}

impl Request for nico_api::EtcdBackup {}
impl Request for nico_api::EtcdRestore {}
impl Request for nico_api::MachineOperation {}

/// Creates the request for the current second, which is part of its name, or for the next second that is free.
async fn submit<K: Request>(
    management: &Management,
    request: impl Fn(Timestamp) -> K,
) -> anyhow::Result<K> {
    let (api, kind, mut time) = (management.api::<K>(), K::kind(&()), Timestamp::now());
    loop {
        let request = request(time);
        match api.create(&PostParams::default(), &request).await {
            Err(kube::Error::Api(status)) if status.is_already_exists() => {
                time += SignedDuration::from_secs(1);
            }
            Err(kube::Error::Api(status)) if status.code == 404 => {
                bail!("the CRD for {kind} is not installed; run: nico crds | kubectl apply -f -")
            }
            created => {
                return created
                    .with_context(|| format!("cannot create {kind} {}", request.name_any()));
            }
        }
    }
}

/// Passes each new state of a request to `is_done`, and returns the first that it accepts. The watch survives a
/// restart of the server.
async fn follow<K: Request>(
    management: &Management,
    request: &K,
    mut is_done: impl FnMut(&K) -> anyhow::Result<bool>,
) -> anyhow::Result<K> {
    let name = request.name_any();
    let mut states = pin!(watcher::watch_object(management.api::<K>(), &name).default_backoff());
    loop {
        match states.try_next().await {
            Ok(Some(Some(state))) if is_done(&state)? => return Ok(state),
            Ok(Some(Some(_))) | Err(_) => {}
            Ok(_) => bail!("{} {name} was deleted", K::kind(&())),
        }
    }
}

/// Makes a message from a host safe to print, and indents its further lines.
fn indented(message: &str) -> String {
    Vec::from_iter(message.lines().map(printable)).join("\n  ")
}
