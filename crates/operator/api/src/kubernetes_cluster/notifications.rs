//! The services that receive a cluster's notifications and commit statuses.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::references::LocalReference;

/// A service that receives notifications or commit statuses.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Provider {
    /// Name of the provider.
    #[schemars(length(min = 1, max = 63))]
    pub name: String,
    /// `generic-hmac`, `slack` and `ntfy` receive notifications. `github`, `gitlab` and `forgejo` receive commit statuses.
    #[serde(rename = "type")]
    pub type_: ProviderType,
    /// Secret with the keys `address` and `token`. The address is the URL of the webhook, the topic or the repository.
    /// `slack` needs no token, and for `ntfy` it is optional.
    pub secret_ref: LocalReference,
}

/// The protocol of a provider.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum ProviderType {
    /// JSON with a signature.
    GenericHmac,
    /// A Slack-compatible webhook.
    Slack,
    /// A topic of ntfy.
    Ntfy,
    /// GitHub or GitHub Enterprise Server.
    Github,
    /// GitLab.
    Gitlab,
    /// Forgejo or Gitea.
    Forgejo,
}
