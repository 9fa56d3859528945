//! The commands for a cluster's lifecycle, from `pause` to `delete`.

pub(crate) mod adopt;
pub(crate) mod approve;
pub(crate) mod delete;
pub(crate) mod history;
pub(crate) mod notify;
pub(crate) mod override_windows;
pub(crate) mod pause;
mod promote;
pub(crate) mod reconcile;
pub(crate) mod release;
pub(crate) mod restart;
pub(crate) mod rollback;
pub(crate) mod rotate_token;
pub(crate) mod stop;

use std::str::FromStr;
use std::time::Duration;

use anyhow::{Context, ensure};
use kube::ResourceExt;
use nico_api::{GitSync, git_sync};
use nico_enrolment::edits::{self, Editable};

use crate::confirm;
use crate::connection::Management;
use crate::output::Screen;

/// Maximum time to wait for the NICO server to fetch and apply a commit.
const SYNC_TIMEOUT: Duration = Duration::from_secs(60);

/// An object as users name it: `NAME` for a cluster, or `KIND/NAME` with the kinds that `kubectl` accepts.
#[derive(Clone, Debug)]
pub(crate) enum Object {
    Cluster(String),
    Machine(String),
    Configuration(String),
}

impl FromStr for Object {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (kind, name) = text.split_once('/').unwrap_or(("cluster", text));
        let (kind, name) = (kind.to_lowercase(), name.to_owned());
        match kind.strip_suffix('s').unwrap_or(&kind) {
            _ if name.is_empty() => Err("the name is empty".to_owned()),
            "cluster" | "kcluster" | "kubernetescluster" => Ok(Self::Cluster(name)),
            "machine" | "mach" => Ok(Self::Machine(name)),
            "configuration" | "nixconf" | "nixosconfiguration" => Ok(Self::Configuration(name)),
            _ => Err(format!(
                "expected CLUSTER, machine/NAME or nixconf/NAME; for a namespace, use --namespace {kind} {name}"
            )),
        }
    }
}

/// Lets a GitSync fetch and apply the latest commit, and returns its new state.
async fn sync_now(management: &Management, name: &str) -> anyhow::Result<GitSync> {
    let Management {
        client, namespace, ..
    } = management;
    let sync = nico_sync::sync_now(client, namespace, name, SYNC_TIMEOUT).await;
    sync.with_context(|| format!("cannot sync {name} from Git"))
}

/// Returns the GitSync that manages an object, after it has fetched the latest commit.
async fn synced(
    management: &Management,
    object: &impl Editable,
) -> anyhow::Result<Option<GitSync>> {
    match git_sync::managed_by(object.meta()) {
        Some(name) if management.api::<GitSync>().get_opt(name).await?.is_some() => {
            sync_now(management, name).await.map(Some)
        }
        _ => Ok(None),
    }
}

/// Checks that an object would not come back after its deletion. Only the NICO server can tell whether it is
/// still in Git, so for other tools the result is a warning.
pub(crate) async fn check_absent_from_git<K: Editable>(
    management: &Management,
    object: &K,
) -> anyhow::Result<Option<String>> {
    let (kind, name) = (K::kind(&()), object.name_any());
    if let Some(sync) = synced(management, object).await? {
        ensure!(
            !sync.contains(&kind, &name),
            "cannot delete {kind} {name}: it is still in Git, so the next sync would create it again; remove it \
             from {}/ and push first (Git sync {}: {})",
            sync.spec.path.trim_end_matches('/'),
            sync.name_any(),
            sync.summary().headline
        );
        return Ok(None);
    }
    Ok(edits::applied_by(object).map(|tool| {
        format!("{name} was applied from a manifest by {tool}. Remove it there too, or it will be created again.")
    }))
}

/// Prints what a command is about to do, and asks whether to go on unless `yes` is set.
pub(crate) fn announce(consequences: &[String], question: &str, yes: bool) -> anyhow::Result<()> {
    Screen::new().say(&consequences.join("\n"))?;
    ensure!(
        yes || confirm::is_meant(question)?,
        "canceled; nothing was changed"
    );
    Ok(())
}
