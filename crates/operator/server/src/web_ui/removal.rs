//! Removes a machine as `nico machines remove` does. If it is declared in Git, a commit removes it there first.

use std::sync::Arc;
use std::time::Duration;

use kube::ResourceExt;
use nico_api::{GitSync, labels};
use nico_cluster_plan::plan::rollback;
use nico_enrolment::{Error, Fleet, Removal, edits};
use nico_git::{Branch, NewCommit};
use nico_runtime::causes::chain;
use nico_runtime::events::Events;

use super::actions::{REPORTER, open_fleet};
use super::draft::Draft;
use super::push;
use super::session::Session;
use super::state::WebUi;

/// Maximum time to wait for the Git sync to apply the commit.
const SYNC_TIMEOUT: Duration = Duration::from_secs(120);

/// A removal that has been checked, and not started.
pub(super) struct Plan {
    fleet: Fleet,
    pub(super) removal: Removal,
    pub(super) commit: Option<Commit>,
}

/// The commit that removes the machine from Git.
pub(super) struct Commit {
    pub(super) sync: GitSync,
    branch: Branch,
    pub(super) new: NewCommit,
    pub(super) diff: String,
    /// The clusters whose rollback ends with any new commit.
    pub(super) rolled_back: Vec<String>,
}

/// Checks that a machine can be removed. Changes nothing.
pub(super) async fn plan(
    ui: &WebUi,
    session: &Session,
    namespace: &str,
    name: &str,
) -> Result<Plan, Error> {
    let syncs = nico_sync::list(&ui.client, Some(namespace)).await;
    let syncs = syncs.map_err(|error| Error::Refused(chain(&error)))?;
    let snapshot = ui.snapshot().await;
    let clusters =
        || (snapshot.clusters.iter()).filter(|it| it.namespace().as_deref() == Some(namespace));
    let listing = clusters().find(|it| nico_enrolment::lists(it, name));
    let has_cluster = |sync: &&GitSync| {
        listing.is_some_and(|it| sync.contains("KubernetesCluster", &it.name_any()))
    };
    let sync = syncs.iter().find(|it| it.contains("Machine", name));
    let sync = sync.or_else(|| syncs.iter().find(has_cluster));

    let fleet = open_fleet(ui, session, namespace).await?;
    let removal = fleet.plan_removal(name, sync).await?;
    let Some(sync) = sync else {
        return Ok(Plan {
            fleet,
            removal,
            commit: None,
        });
    };
    let by_hand = |cause: String| {
        Error::Refused(format!(
            "{name} is still in Git, and the server cannot remove it there: {cause}. Delete its Machine from {}/, take \
             its name out of the cluster's manifest, and push. Then you can remove it here.",
            sync.spec.path.trim_end_matches('/')
        ))
    };
    let branch = push::branch(ui, sync).await;
    let branch = branch.map_err(|error| by_hand(chain(&error)))?;
    let message = format!(
        "Remove {name}\n\nRequested in the web UI by {}.\n",
        session.user()
    );
    let new = nico_sync::commit_removal(sync, &branch, name, &message).await;
    let new = new.map_err(|error| by_hand(chain(&error)))?;
    let diff = new.diff().await.map_err(|error| by_hand(chain(&error)))?;
    let rolled_back = clusters()
        .filter(|it| it.labels().get(labels::SYNC) == Some(&sync.name_any()))
        .filter(|it| rollback::requested(it).is_some());
    let commit = Commit {
        rolled_back: rolled_back.map(ResourceExt::name_any).collect(),
        sync: sync.clone(),
        branch,
        new,
        diff,
    };
    Ok(Plan {
        fleet,
        removal,
        commit: Some(commit),
    })
}

impl Plan {
    /// Returns the facts that the user confirms, as fields of the form. The removal starts only if they still hold.
    pub(super) fn premises(&self) -> [(&'static str, String); 3] {
        let (cluster, commit) = (self.removal.cluster.as_ref(), self.commit.as_ref());
        [
            ("cluster", cluster.map(ResourceExt::name_any)),
            (
                "parent",
                commit.map(|it| it.new.parent().as_str().to_owned()),
            ),
            ("rollbacks", commit.map(|it| it.rolled_back.join(","))),
        ]
        .map(|(name, value)| (name, value.unwrap_or_default()))
    }

    /// Starts the removal. A machine leaves its cluster in the background.
    pub(super) async fn start(
        self,
        ui: Arc<WebUi>,
        session: Session,
        fields: Draft,
    ) -> Result<(), Error> {
        let Self {
            fleet,
            removal,
            commit,
        } = self;
        let (machine, name) = (removal.machine.clone(), removal.machine.name_any());
        if let Some(mut commit) = commit {
            commit.branch = push::authorize(commit.branch, &fields);
            commit.push(&ui, &session, &name).await?;
        }
        fleet.deselect(std::slice::from_ref(&removal)).await?;
        let events = Events::new(session.client(&ui), REPORTER);
        let note = format!("{} requested the removal", session.user());
        edits::record(&events, &machine, "RemovalRequested", note).await;
        if removal.cluster.is_none() {
            fleet.remove(&removal).await?;
            let namespace = machine.namespace().unwrap_or_default();
            ui.catch_up(|cache| cache.machines.get(&namespace, &name).is_none())
                .await;
            return Ok(());
        }
        // Leaving a cluster takes minutes, or waits until the cluster is resumed.
        let events = Events::new(ui.client.clone(), REPORTER);
        tokio::spawn(async move {
            if let Err(error) = fleet.remove(&removal).await {
                edits::record(&events, &machine, "RemovalFailed", chain(&error)).await;
            }
        });
        Ok(())
    }
}

impl Commit {
    /// Pushes the commit, and waits until the sync has applied it.
    async fn push(&self, ui: &WebUi, session: &Session, machine: &str) -> Result<(), Error> {
        let pushed = self.branch.advance(&self.new).await;
        pushed.map_err(|error| push::advise(&self.branch, &error, "confirm again"))?;
        let (client, namespace) = (
            session.client(ui),
            self.sync.namespace().unwrap_or_default(),
        );
        let synced =
            nico_sync::sync_now(&client, &namespace, &self.sync.name_any(), SYNC_TIMEOUT).await;
        let is_applied = |sync: &GitSync| {
            let applied = sync
                .status
                .as_ref()
                .and_then(|it| it.last_applied_commit.as_deref());
            applied != Some(self.new.parent().as_str()) && !sync.contains("Machine", machine)
        };
        let cause = match synced {
            Ok(sync) if is_applied(&sync) => return Ok(()),
            Ok(sync) => sync.summary().headline,
            Err(error) => chain(&error),
        };
        Err(Error::Refused(format!(
            "the commit was pushed, but is not applied yet ({cause}); once it is, remove {machine} again"
        )))
    }
}
