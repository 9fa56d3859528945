//! Login links and sessions of the web UI.
//!
//! Like a bootstrap token, each link and session is stored as a Secret in `kube-system`. Only the hash of
//! the token is stored, in the Secret's name. Anyone who can write Secrets in that namespace can therefore
//! create a login, but reading the Secrets reveals no token.

use std::collections::BTreeMap;

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::core::v1::Secret;
use kube::api::{DeleteParams, ListParams, ObjectMeta, PostParams};
use kube::{Api, Client, ResourceExt};
use serde::{Deserialize, Serialize};

use crate::backup::sha256;

pub(crate) const NAMESPACE: &str = "kube-system";
pub(crate) const PREFIX: &str = "nico-login-";

/// Label on the Secret of a login link or a session of the web UI: its role.
pub(crate) const ROLE: &str = "nico.homystack.com/login";
/// Annotation that accompanies [`ROLE`]: the expiry time (RFC 3339).
pub(crate) const EXPIRES: &str = "nico.homystack.com/expires";
/// Annotation that accompanies [`ROLE`]: the name of the kubeconfig that created the link.
const CREATED_BY: &str = "nico.homystack.com/created-by";
/// Annotation that accompanies [`CREATED_BY`]: the expiry time of that kubeconfig.
const NOT_AFTER: &str = "nico.homystack.com/not-after";

const LINK_LIFETIME: SignedDuration = SignedDuration::from_mins(15);
pub(crate) const SESSION_LIFETIME: SignedDuration = SignedDuration::from_hours(30 * 24);

/// The permissions of a kubeconfig or a web UI session.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// Full access.
    Admin,
    /// Read-only access, excluding Secrets and kubeconfigs.
    View,
}

impl Role {
    /// Returns `admin` or `view`.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Admin => "admin",
            Self::View => "view",
        }
    }
}

/// The two uses of a token.
#[derive(Clone, Copy)]
pub(crate) enum Kind {
    Link,
    Session,
}

impl Kind {
    pub(crate) fn secret_name(self, token: &str) -> String {
        let kind = match self {
            Self::Link => "link",
            Self::Session => "session",
        };
        format!("{PREFIX}{kind}-{}", sha256(token.as_bytes()))
    }
}

/// The access that a link or a session grants.
#[derive(Clone)]
pub(crate) struct Login {
    pub(crate) role: Role,
    /// The name of the kubeconfig that created the link.
    pub(crate) created_by: Option<String>,
    /// The expiry of that kubeconfig, which the session does not outlast.
    pub(crate) not_after: Option<Timestamp>,
}

impl Login {
    /// Reads the login in a Secret, unless it has expired.
    pub(crate) fn of(secret: &Secret, now: Timestamp) -> Option<Self> {
        let time = |name| secret.annotations().get(name)?.parse::<Timestamp>().ok();
        // A finalizer must not keep a revoked session alive.
        let is_valid = now < time(EXPIRES)? && secret.metadata.deletion_timestamp.is_none();
        let role = secret.labels().get(ROLE).filter(|_| is_valid)?;
        Some(Self {
            role: [Role::Admin, Role::View]
                .into_iter()
                .find(|known| known.as_str() == role)?,
            created_by: secret.annotations().get(CREATED_BY).cloned(),
            not_after: time(NOT_AFTER),
        })
    }

    /// Returns a new token and its Secret.
    pub(crate) fn issue(&self, kind: Kind, now: Timestamp) -> (String, Secret) {
        let token = BASE64_URL_SAFE_NO_PAD.encode(rand::random::<[u8; 24]>());
        let lifetime = match kind {
            Kind::Link => LINK_LIFETIME,
            Kind::Session => SESSION_LIFETIME,
        };
        let expires = (now + lifetime).min(self.not_after.unwrap_or(Timestamp::MAX));
        let annotations = [
            (EXPIRES, Some(expires.to_string())),
            (CREATED_BY, self.created_by.clone()),
            (NOT_AFTER, self.not_after.map(|it| it.to_string())),
        ];
        let annotations: BTreeMap<_, _> = annotations
            .into_iter()
            .filter_map(|(name, value)| Some((name.to_owned(), value?)))
            .collect();
        let metadata = ObjectMeta {
            name: Some(kind.secret_name(&token)),
            labels: Some([(ROLE.to_owned(), self.role.as_str().to_owned())].into()),
            annotations: Some(annotations),
            ..ObjectMeta::default()
        };
        let secret = Secret {
            metadata,
            ..Secret::default()
        };
        (token, secret)
    }

    /// Names the session with this token in logs and Events. The ID is the start of the token's hash.
    pub(crate) fn user(&self, token: &str) -> String {
        let id = &sha256(token.as_bytes())[..8];
        match &self.created_by {
            Some(creator) => format!("web session {id} of {creator}"),
            None => format!("web session {id}"),
        }
    }
}

pub(crate) fn link(url: &str, token: &str) -> String {
    format!("{}/ui/login/{token}", url.trim_end_matches('/'))
}

/// Manages logins by writing their Secrets. This works with every release and with a ServiceAccount
/// token, but not on a full disk, and it does not record who created a link.
#[derive(Clone)]
pub struct Logins(Api<Secret>);

impl Logins {
    /// Manages the logins that are stored in the API server of `client`.
    pub fn new(client: Client) -> Self {
        Self(Api::namespaced(client, NAMESPACE))
    }

    /// Creates a single-use login link for the server at `url`, valid for 15 minutes.
    ///
    /// # Errors
    /// Returns errors from the Kubernetes API.
    pub async fn link(&self, url: &str, role: Role) -> kube::Result<String> {
        let login = Login {
            role,
            created_by: None,
            not_after: None,
        };
        let (token, secret) = login.issue(Kind::Link, Timestamp::now());
        self.0.create(&PostParams::default(), &secret).await?;
        Ok(link(url, &token))
    }

    /// Revokes all links and sessions.
    ///
    /// # Errors
    /// Returns errors from the Kubernetes API.
    pub(crate) async fn revoke_all(&self) -> kube::Result<()> {
        let all = ListParams::default().labels(ROLE);
        self.0
            .delete_collection(&DeleteParams::default(), &all)
            .await
            .map(drop)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_session_ends_with_the_kubeconfig_that_created_its_link() {
        let hour = |hours| Timestamp::UNIX_EPOCH + SignedDuration::from_hours(hours);
        let login = Login {
            role: Role::View,
            created_by: Some("alice".to_owned()),
            not_after: Some(hour(8)),
        };
        let (_, link) = login.issue(Kind::Link, hour(0));
        assert!(Login::of(&link, hour(1)).is_none());
        let redeemed = Login::of(&link, hour(0)).unwrap();
        let (token, session) = redeemed.issue(Kind::Session, hour(0));
        let user = Login::of(&session, hour(7)).unwrap().user(&token);
        assert!(user.ends_with(" of alice"), "{user}");
        assert!(Login::of(&session, hour(8)).is_none());
    }
}
