//! The problems that the NICO server reports about itself.
//!
//! They are served from memory and not stored in an object, because a full disk is one of them.

use kube::Client;
use serde::{Deserialize, Serialize};

/// The URL path of the [`ServerStatus`].
pub const PATH: &str = "/nico/status";

/// The file in a data directory whose server runs on another host. It has the URL of that server.
pub const MOVED_FILE: &str = "moved";

/// The problems of a NICO server. Each text is a lowercase clause that ends with advice.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ServerStatus {
    /// The reason why the server cannot store changes. The operator makes no progress meanwhile.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failure: Option<String>,
    /// Problems that do not stop the server, such as a missing tool or a failed daily backup.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// Whether `nixos-anywhere` is in the server's `PATH` now. Only a NICO server reports this.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub has_installer: Option<bool>,
    /// Whether the server runs on a node, and another node has a copy of its backup.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_copies: bool,
}

impl ServerStatus {
    /// Reads the status. Returns one without problems if the API is not a NICO server, belongs to
    /// an older release, or does not answer.
    pub async fn fetch(client: &Client) -> Self {
        let request = http::Request::get(PATH).body(Vec::new());
        let request = request.expect("the path is a valid URI");
        // `Client::request` would log a warning for each response that is not JSON.
        let Ok(response) = client.send(request.map(Into::into)).await else {
            return Self::default();
        };
        let body = response.into_body().collect_bytes().await;
        serde_json::from_slice(&body.unwrap_or_default()).unwrap_or_default()
    }
}
