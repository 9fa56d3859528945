//! The state of a cluster in words, as `nico status`, `nico machines`, `nico plan`, `nico health` and the web UI
//! show it. `nico-clusters` computes it.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The state of a cluster in words.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct Explanation {
    /// Namespace of the cluster.
    pub namespace: String,
    /// Name of the cluster.
    pub cluster: String,
    /// One sentence about what NICO is doing with the cluster, or waiting for.
    pub activity: String,
    /// Whether a rollout, or the creation, restore or deletion of the cluster, is in progress.
    pub in_progress: bool,
    /// One sentence about whether the cluster serves.
    pub service: String,
    /// Whether every node is known to be ready.
    pub healthy: bool,
    /// The matters that need a person, most urgent first. Each cause appears once.
    pub notices: Vec<Notice>,
}

/// The urgency of a notice.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "camelCase")]
pub enum Level {
    /// A user has asked for this state, and has to end it.
    #[default]
    Info,
    /// Something does not work, but the cluster or the rollout may recover by itself.
    Warning,
    /// The cluster is down, or a commit is not deployed until a user acts.
    Error,
}

/// A matter that needs a person.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct Notice {
    /// The urgency.
    pub level: Level,
    /// The reason of the condition or blocker that reports the matter, such as `BuildFailed`.
    pub reason: String,
    /// What happened, such as `commit be27c00 failed to build on 5 machines`.
    pub what: String,
    /// The cause in one line, in the words of the program that failed. Empty if `what` says it all.
    pub cause: String,
    /// The file that the program names, with line and column if it knows them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub location: Option<String>,
    /// The rest of the program's message, such as the lines of code around the error.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub details: Vec<String>,
    /// The part of the build log or journal that is nearest to the failure, from the first of `machines`. Absent
    /// for a user who may not read Secrets.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub log: Vec<String>,
    /// The commit concerned.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub commit: Option<String>,
    /// The Machines concerned.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub machines: Vec<String>,
    /// The GitSync that reports the matter, if one does.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sync: Option<String>,
    /// The next step, with commands in backticks.
    pub next_step: String,
    /// Time at which the matter began, if that is known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub since: Option<Time>,
}

impl Explanation {
    /// Returns the notices that are warnings or errors.
    pub fn problems(&self) -> impl Iterator<Item = &Notice> {
        self.notices.iter().filter(|it| it.level > Level::Info)
    }

    /// Whether a notice already says what `text` says.
    pub fn repeats(&self, text: &str) -> bool {
        let mut said = self.problems().flat_map(|it| {
            let main = if it.cause.is_empty() {
                &it.what
            } else {
                &it.cause
            };
            it.details.iter().chain([main])
        });
        said.any(|it| text.contains(it))
    }

    /// Whether a notice already gives the cause of a machine's state.
    pub fn covers(&self, machine: &str) -> bool {
        let mut named = self.problems().flat_map(|it| &it.machines);
        named.any(|it| it == machine)
    }
}

impl Notice {
    /// Returns what happened and why, in one line.
    pub fn headline(&self) -> String {
        match self.cause.as_str() {
            "" => self.what.clone(),
            cause => format!("{}: {cause}", self.what),
        }
    }
}
