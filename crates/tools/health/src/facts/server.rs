//! What NICO itself reports, which is not among the kinds that are listed.

use nico_api::explanation::Explanation;
use nico_api::git_sync::Summary;
use serde::Deserialize;

/// The problems and the Git syncs of a NICO server, and the explanations of a management cluster's clusters.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct ServerFacts {
    /// The reason why the server cannot store changes, with advice.
    pub failure: Option<String>,
    /// Problems that do not stop the server, each with advice.
    pub warnings: Vec<String>,
    /// The state of each Git sync.
    pub syncs: Vec<Summary>,
    /// The state of each cluster in words, as `nico status` shows it.
    pub clusters: Vec<Explanation>,
}
