//! Login links and sessions of the web UI.
//!
//! Like a bootstrap token, each link and session is stored as a Secret in `kube-system`. Only the hash of
//! the token is stored, in the Secret's name. Anyone who can write Secrets in that namespace can therefore
//! create a login, but reading the Secrets reveals no token.

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::core::v1::Secret;
use kube::api::{DeleteParams, ListParams, ObjectMeta, PostParams};
use kube::{Api, Client, ResourceExt};

use crate::backup::sha256;

pub(crate) const NAMESPACE: &str = "kube-system";
pub(crate) const PREFIX: &str = "nico-login-";

/// Label with the [`Role`].
const ROLE: &str = "nico.homystack.com/login";
/// Annotation with the expiry time, in RFC 3339 format.
const EXPIRES: &str = "nico.homystack.com/expires";

const LINK_LIFETIME: SignedDuration = SignedDuration::from_mins(15);
pub(crate) const SESSION_LIFETIME: SignedDuration = SignedDuration::from_hours(30 * 24);

/// A user's permissions in the web UI.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// Full access.
    Admin,
    /// Read-only access, excluding kubeconfigs.
    View,
}

impl Role {
    fn as_str(self) -> &'static str {
        match self {
            Self::Admin => "admin",
            Self::View => "view",
        }
    }
}

/// The login links and sessions of a server.
#[derive(Clone)]
pub struct Logins(Api<Secret>);

impl Logins {
    /// Manages the logins that are stored in the API server of `client`.
    pub fn new(client: Client) -> Self {
        Self(Api::namespaced(client, NAMESPACE))
    }

    /// Creates a single-use login link for the server at `url`, valid for 15 minutes. Also deletes
    /// expired links and sessions.
    ///
    /// # Errors
    /// Returns errors from the Kubernetes API.
    pub async fn link(&self, url: &str, role: Role) -> kube::Result<String> {
        for secret in self.0.list(&ListParams::default().labels(ROLE)).await? {
            if valid_role(&secret).is_none() {
                self.remove(&secret.name_any()).await?;
            }
        }
        let token = self.issue("link", role, LINK_LIFETIME).await?;
        Ok(format!("{}/ui/login/{token}", url.trim_end_matches('/')))
    }

    /// Revokes all links and sessions.
    ///
    /// # Errors
    /// Returns errors from the Kubernetes API.
    pub async fn revoke_all(&self) -> kube::Result<()> {
        let all = ListParams::default().labels(ROLE);
        self.0
            .delete_collection(&DeleteParams::default(), &all)
            .await
            .map(drop)
    }

    /// Consumes a link and returns a session token. If two requests race, only the one that deletes
    /// the link's Secret succeeds.
    pub(crate) async fn redeem(&self, token: &str) -> kube::Result<Option<String>> {
        let link = name("link", token);
        match self.0.get_opt(&link).await?.as_ref().and_then(valid_role) {
            Some(role) if self.remove(&link).await? => self
                .issue("session", role, SESSION_LIFETIME)
                .await
                .map(Some),
            _ => Ok(None),
        }
    }

    pub(crate) async fn session(&self, token: &str) -> kube::Result<Option<Role>> {
        Ok(self
            .0
            .get_opt(&name("session", token))
            .await?
            .as_ref()
            .and_then(valid_role))
    }

    pub(crate) async fn log_out(&self, token: &str) -> kube::Result<()> {
        self.remove(&name("session", token)).await.map(drop)
    }

    async fn issue(
        &self,
        kind: &str,
        role: Role,
        lifetime: SignedDuration,
    ) -> kube::Result<String> {
        let token = BASE64_URL_SAFE_NO_PAD.encode(rand::random::<[u8; 24]>());
        let metadata = ObjectMeta {
            name: Some(name(kind, &token)),
            labels: Some([(ROLE.to_owned(), role.as_str().to_owned())].into()),
            annotations: Some(
                [(
                    EXPIRES.to_owned(),
                    (Timestamp::now() + lifetime).to_string(),
                )]
                .into(),
            ),
            ..ObjectMeta::default()
        };
        self.0
            .create(
                &PostParams::default(),
                &Secret {
                    metadata,
                    ..Secret::default()
                },
            )
            .await?;
        Ok(token)
    }

    /// Deletes a Secret, and returns whether it existed.
    async fn remove(&self, name: &str) -> kube::Result<bool> {
        match self.0.delete(name, &DeleteParams::default()).await {
            Err(kube::Error::Api(status)) if status.code == 404 => Ok(false),
            deleted => deleted.map(|_| true),
        }
    }
}

fn name(kind: &str, token: &str) -> String {
    format!("{PREFIX}{kind}-{}", sha256(token.as_bytes()))
}

fn valid_role(secret: &Secret) -> Option<Role> {
    let expires: Timestamp = secret.annotations().get(EXPIRES)?.parse().ok()?;
    let role = secret
        .labels()
        .get(ROLE)
        .filter(|_| Timestamp::now() < expires)?;
    [Role::Admin, Role::View]
        .into_iter()
        .find(|known| known.as_str() == role)
}
