//! The time that the drain and the health check of an update took. It is shown to users, and decides nothing.

use kube::ResourceExt;
use nico_api::NixosConfiguration;
use nico_api::labels::UPDATE_SECONDS;
use serde::{Deserialize, Serialize};

/// The durations of a machine's last update, in seconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Durations {
    /// From the start of the drain to the activation; `None` if the Node was not drained.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub drain: Option<i64>,
    /// From the end of the activation to the end of the health check.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub verify: Option<i64>,
}

impl Durations {
    /// Reads the annotation of `configuration`.
    pub fn of(configuration: &NixosConfiguration) -> Self {
        let stored = configuration.annotations().get(UPDATE_SECONDS);
        let stored = stored.and_then(|it| serde_json::from_str(it).ok());
        stored.unwrap_or_default()
    }

    /// The annotation; `None` if there is nothing to record.
    pub(super) fn annotation(self) -> Option<(String, String)> {
        let json = serde_json::to_string(&self).ok()?;
        (self != Self::default()).then(|| (UPDATE_SECONDS.to_owned(), json))
    }
}
