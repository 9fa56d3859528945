//! A notification or a commit status.

use k8s_openapi::jiff::Timestamp;
use nico_api::explanation::{Level, Notice};
use nico_api::kubernetes_cluster::ProviderType;
use nico_clusters::report::cause::Cause;
use nico_terminal::text::{abridge, printable};
use serde::{Deserialize, Serialize};

/// The subject of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Kind {
    RolloutFinished,
    RolloutFailed,
    RolloutStuck,
    HostDown,
    HostBack,
    ClusterDown,
    ClusterBack,
    BackupFailed,
    ApprovalAwaited,
    Remediation,
    Problem,
    Resolved,
    Test,
    Status(CommitState),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum CommitState {
    Pending,
    Success,
    Failure,
    Superseded,
}

/// What a commit status reports, other than the commit's rollout.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Check {
    /// The preview of this branch.
    Preview(String),
    Promotion,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Message {
    pub(crate) event: Kind,
    pub(crate) severity: Level,
    /// The same in every attempt to deliver the message.
    pub(crate) id: String,
    pub(crate) timestamp: Timestamp,
    pub(crate) what: String,
    pub(crate) cause: String,
    pub(crate) next_step: String,
    pub(crate) commit: Option<String>,
    pub(crate) machines: Vec<String>,
    /// Whether the cluster serves, in a message about a problem.
    #[serde(default)]
    pub(crate) service: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) check: Option<Check>,
}

impl Message {
    /// Logs and details stay behind, because more people can read a channel than the cluster.
    pub(crate) fn of(event: Kind, notice: &Notice) -> Self {
        let text = |text: &str, bytes| abridge(printable(text), bytes);
        Self {
            event,
            severity: notice.level,
            id: String::new(),
            timestamp: Timestamp::UNIX_EPOCH,
            what: text(&notice.what, 200),
            cause: text(&Cause::of(&notice.cause).headline, 800),
            next_step: text(&notice.next_step, 400),
            commit: notice.commit.clone(),
            machines: notice.machines.iter().take(20).cloned().collect(),
            service: String::new(),
            check: None,
        }
    }

    /// The priority on ntfy's scale: 2 is silent, 3 is the default, and 5 may wake its reader.
    pub(crate) fn priority(&self) -> u8 {
        match (self.event, self.severity) {
            (Kind::ClusterDown, _) => 5,
            (Kind::HostDown, _) | (Kind::Problem, Level::Error) => 4,
            (Kind::ClusterBack, _) | (_, Level::Warning | Level::Error) => 3,
            (_, Level::Info) => 2,
        }
    }

    pub(crate) fn is_for(&self, provider: ProviderType) -> bool {
        let is_forge = matches!(
            provider,
            ProviderType::Github | ProviderType::Gitlab | ProviderType::Forgejo
        );
        self.event == Kind::Test || is_forge == self.is_status()
    }

    pub(crate) fn is_status(&self) -> bool {
        matches!(self.event, Kind::Status(_))
    }
}
