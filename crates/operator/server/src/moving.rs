//! The stages in which a server is handed over to another host.
//!
//! Each server has its stage on the operator's Lease, together with the pause, so a restart keeps both. The old server is paused before
//! its data is read, and the new one is resumed only after the old one has left. So the two never act at the same time.

use std::fmt;
use std::pin::pin;

use futures::StreamExt;
use jiff::Timestamp;
use k8s_openapi::api::coordination::v1::Lease;
use kube::api::{ListParams, Patch, PatchParams};
use kube::runtime::{WatchStreamExt, watcher};
use kube::{Api, Client, ResourceExt};
use nico_api::labels::{PAUSED_AFTER_RESTORE, SERVER_MOVE};
use nico_api::operator::{self, LEASE};
use nico_runtime::server_status::ServerStatus;
use serde_json::{Value, json};

use crate::backup::Backup;
use crate::restore;
use crate::status::{Monitor, Source};

/// The file in a data directory with the data of a server that is moving there.
pub const ARRIVAL_FILE: &str = "arrival.jsonl";

/// The file in a data directory with the key that opens the [copies](crate::copies) on the nodes.
pub const RECOVERY_KEY_FILE: &str = "recovery.agekey";

/// The explanation of a server that refuses a change.
pub(crate) const UNFINISHED: &str = "the server is moving, and read-only until that has ended; if `nico server move` was interrupted, run it again";

/// The part that a server has in a move.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Stage {
    /// The old server is paused. The move can still be canceled.
    Leaving(Move),
    /// The old server exits, and never starts again. Holds the URL of the new one.
    Left(String),
    /// The new server has the data, and is paused.
    Arriving(Move),
}

/// One attempt to move a server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Move {
    id: String,
    /// The URL of the old server.
    pub from: String,
}

impl Move {
    /// Begins an attempt for the server at a URL.
    pub fn new(from: &str) -> Self {
        Self {
            id: uuid::Uuid::new_v4().to_string(),
            from: from.to_owned(),
        }
    }
}

impl fmt::Display for Stage {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Leaving(Move { id, from }) => write!(out, "leaving {id} {from}"),
            Self::Left(url) => write!(out, "left {url}"),
            Self::Arriving(Move { id, from }) => write!(out, "arriving {id} {from}"),
        }
    }
}

impl Stage {
    fn parse(text: &str) -> Option<Self> {
        let attempt = |id: &str, from: &str| Move {
            id: id.to_owned(),
            from: from.to_owned(),
        };
        match Vec::from_iter(text.split(' '))[..] {
            ["leaving", id, from] => Some(Self::Leaving(attempt(id, from))),
            ["left", url] => Some(Self::Left(url.to_owned())),
            ["arriving", id, from] => Some(Self::Arriving(attempt(id, from))),
            _ => None,
        }
    }

    /// A damaged value counts as no move. The pause stays, so the server then looks like a restored one.
    pub(crate) fn of(lease: &Lease) -> Option<Self> {
        Self::parse(lease.annotations().get(SERVER_MOVE)?)
    }
}

/// The Lease of a server's operator, as it was read.
pub struct State(Lease);

impl State {
    /// Returns `None` if the operator has never run.
    pub async fn read(client: &Client) -> kube::Result<Option<Self>> {
        let by_name = ListParams::default().fields(&format!("metadata.name={LEASE}"));
        let leases = Api::<Lease>::all(client.clone())
            .list(&by_name)
            .await?
            .into_iter();
        // A server that once ran with another namespace has left a Lease there.
        let current = leases.max_by_key(|lease| {
            let renewed = lease.spec.as_ref().and_then(|it| it.renew_time.clone());
            (
                lease.annotations().contains_key(PAUSED_AFTER_RESTORE),
                renewed,
            )
        });
        Ok(current.map(Self))
    }

    /// The server's stage, if it takes part in a move.
    pub fn stage(&self) -> Option<Stage> {
        Stage::of(&self.0)
    }

    /// Whether the operator waits for `nico server resume` after a restore.
    pub fn is_restored(&self) -> bool {
        self.0.annotations().contains_key(PAUSED_AFTER_RESTORE) && self.stage().is_none()
    }

    /// Whether both were read from one server, at whichever addresses. A copy of a server has a Lease of its own.
    pub fn is_of_same_server(&self, other: &Self) -> bool {
        self.0.uid() == other.0.uid()
    }

    /// Whether the operator runs.
    pub fn is_active(&self) -> bool {
        operator::absence([&self.0], Timestamp::now()).is_none()
    }

    /// Pauses the server in a stage, or resumes it for `None`. Fails if a move has advanced since the Lease was read.
    pub async fn set(&self, client: &Client, stage: Option<&Stage>) -> kube::Result<()> {
        let paused = stage.map(|_| format!("{:.0}", Timestamp::now()));
        // Until it is paused, the operator renews the Lease all the time.
        let version = self.stage().and(self.0.resource_version());
        let mut metadata = json!({"annotations": {PAUSED_AFTER_RESTORE: paused, SERVER_MOVE: stage.map(Stage::to_string)}});
        if let Some(version) = version {
            metadata["resourceVersion"] = version.into();
        }
        let api = Api::<Lease>::namespaced(client.clone(), &self.0.namespace().unwrap_or_default());
        let patch = Patch::Merge(json!({"metadata": metadata}));
        api.patch(LEASE, &PatchParams::default(), &patch)
            .await
            .map(drop)
    }
}

/// Whether a server still refuses changes because of a move.
pub async fn is_read_only(client: &Client) -> bool {
    ServerStatus::fetch(client)
        .await
        .warnings
        .iter()
        .any(|it| it == UNFINISHED)
}

/// Turns the backup of a server that is leaving into the data of the new one, which is paused unless the old one `has_left`.
pub(crate) fn prepare_arrival(backup: &mut Backup, has_left: bool) {
    restore::renew_leases(backup, |annotations| {
        let stage = annotations.remove(SERVER_MOVE);
        match stage
            .as_ref()
            .and_then(Value::as_str)
            .and_then(Stage::parse)
        {
            _ if has_left => annotations.remove(PAUSED_AFTER_RESTORE),
            Some(Stage::Leaving(attempt)) => annotations.insert(
                SERVER_MOVE.to_owned(),
                Stage::Arriving(attempt).to_string().into(),
            ),
            _ => None,
        };
    });
}

impl Monitor {
    /// Reads the server's own stage. From then on, the gate acts on it.
    pub(crate) async fn read_move(&self, client: &Client) -> kube::Result<()> {
        let stage = State::read(client).await?.and_then(|it| it.stage());
        let warning = stage.as_ref().map(|_| UNFINISHED.to_owned());
        self.stage.send_replace(stage);
        self.warn(Source::Move, warning);
        Ok(())
    }

    /// Does so after each change. Never returns.
    pub(crate) async fn follow_move(&self, client: Client) {
        let by_name = watcher::Config::default().fields(&format!("metadata.name={LEASE}"));
        let leases = watcher(Api::<Lease>::all(client.clone()), by_name);
        let mut leases = pin!(leases.default_backoff().touched_objects());
        while let Some(lease) = leases.next().await {
            if lease.is_ok_and(|it| Stage::of(&it) != *self.stage.borrow()) {
                self.read_move(&client).await.ok();
            }
        }
    }
}

/// Whether a server that is moving refuses a request that writes. Its own writes to other kinds are those of its startup.
pub(crate) fn refuses_write(path: &str, is_own: bool) -> bool {
    match is_own {
        true => {
            path.starts_with("/apis/nico.homystack.com/")
                || path.starts_with("/apis/nio.homystack.com/")
        }
        false => !path.ends_with(&format!("/leases/{LEASE}")),
    }
}

#[cfg(test)]
mod tests {
    use nico_apiserver_storage::{Page, Stored};

    use super::*;

    fn lease_after(stage: &Stage, change: impl FnOnce(&mut Backup)) -> Lease {
        let annotations = json!({PAUSED_AFTER_RESTORE: "then", SERVER_MOVE: stage.to_string()});
        let lease = json!({"metadata": {"uid": "old", "annotations": annotations}});
        let entry = Stored {
            key: format!("coordination.k8s.io/leases/default/{LEASE}").into(),
            value: lease.to_string().into(),
            revision: 1,
        };
        let page = Page {
            entries: vec![entry],
            revision: 1,
            remaining: 0,
        };
        let mut backup = Backup::new(page, String::new(), Timestamp::UNIX_EPOCH);
        change(&mut backup);
        serde_json::from_slice(&backup.entries[0].value).unwrap()
    }

    #[test]
    fn the_new_server_is_another_one_to_the_hosts_and_paused_until_the_old_one_has_left() {
        let attempt = Move::new("https://old:6443/");
        let leaving = Stage::Leaving(attempt.clone());
        let arrived = lease_after(&leaving, |it| prepare_arrival(it, false));
        assert_eq!(Stage::of(&arrived), Some(Stage::Arriving(attempt)));
        assert!(arrived.annotations().contains_key(PAUSED_AFTER_RESTORE));
        let old = || State(lease_after(&leaving, |_| ()));
        assert!(old().is_of_same_server(&old()) && !old().is_of_same_server(&State(arrived)));
        assert!(
            lease_after(&leaving, |it| prepare_arrival(it, true))
                .annotations()
                .is_empty()
        );
    }

    #[test]
    fn a_backup_from_the_middle_of_a_move_is_restored_like_any_other() {
        assert!(
            State(lease_after(
                &Stage::Left("https://new:6483".to_owned()),
                restore::prepare
            ))
            .is_restored()
        );
    }
}
