//! Authentication and authorization.
//!
//! [`policy`] and [`rules`] are pure: rules and a question go in, a decision comes out. The rest
//! brings them the rules and the questions.

mod aggregation;
mod attributes;
mod audit;
mod bootstrap;
mod impersonation;
mod policy;
pub(crate) mod rules;
mod service_accounts;
mod signing;
mod tokens;

use std::sync::{Arc, PoisonError, RwLock};

use http::HeaderMap;
use http::header::AUTHORIZATION;
use k8s_openapi::api::rbac::v1::PolicyRule;

use crate::identity::Identity;
use crate::status::Status;
use nico_apiserver_storage::{Storage, StorageError};

pub(crate) use aggregation::aggregated_rules;
pub(crate) use attributes::{Attributes, Resource};
pub(crate) use audit::Audit;
pub(crate) use bootstrap::{GROUP, roles_and_bindings};
pub(crate) use policy::{Decision, GROUP_PREFIX, Granted, Policy};
pub(crate) use service_accounts::{
    Account, Bound, ISSUER, Known, PREFIX as SERVICE_ACCOUNT_PREFIX, ServiceAccounts, Unknown,
};
pub(crate) use signing::SigningKey;
pub use signing::SigningKeyError;
pub use tokens::TokenFileError;
pub(crate) use tokens::Tokens;

/// Members may do everything, whatever the rules say.
pub(crate) const MASTERS: &str = "system:masters";
/// The group of everybody who is known.
pub(crate) const AUTHENTICATED: &str = "system:authenticated";
/// The user of requests without credentials.
pub(crate) const ANONYMOUS: &str = "system:anonymous";
/// The group of that user.
pub(crate) const UNAUTHENTICATED: &str = "system:unauthenticated";

/// How a server decides who may do what.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Authorization {
    /// Everybody who is known may do everything.
    #[default]
    AlwaysAllow,
    /// Roles and their bindings decide; requests without credentials are those of
    /// `system:anonymous`.
    Rbac,
}

/// Who is known, and who may do what.
#[derive(Debug)]
pub(crate) struct Access {
    mode: Authorization,
    tokens: Tokens,
    accounts: ServiceAccounts,
    policy: RwLock<Policy>,
    audit: Option<Audit>,
}

impl Access {
    /// Knows these tokens, and the ServiceAccounts whose tokens `key` has signed. There are no
    /// rules yet.
    pub(crate) fn new(mode: Authorization, tokens: Tokens, key: SigningKey) -> Self {
        Self {
            mode,
            tokens,
            accounts: ServiceAccounts::new(key),
            policy: RwLock::default(),
            audit: None,
        }
    }

    /// Notes all requests in a log.
    #[must_use]
    pub(crate) fn with_audit(mut self, audit: Audit) -> Self {
        self.audit = Some(audit);
        self
    }

    /// The log of all requests, if there is one.
    pub(crate) fn audit(&self) -> Option<&Audit> {
        self.audit.as_ref()
    }

    /// The tokens of ServiceAccounts.
    pub(crate) fn accounts(&self) -> &ServiceAccounts {
        &self.accounts
    }

    /// Who sends a request for a path with these headers over a connection of this identity.
    ///
    /// # Errors
    /// 401 without valid credentials, 403 to take on an identity that the sender may not have.
    pub(crate) async fn identify(
        &self,
        storage: &dyn Storage,
        path: &str,
        headers: &HeaderMap,
        connection: Option<&Arc<Identity>>,
    ) -> Result<Arc<Identity>, Status> {
        let identity = match (connection, bearer(headers)) {
            (Some(identity), _) => identity.clone(),
            (None, Some(token)) => {
                self.by_token(storage, token, &[ISSUER.to_owned()])
                    .await?
                    .map_err(|_| Status::unauthorized())?
                    .identity
            }
            // Where everybody may do everything, nobody else may do more than look whether the server
            // is well.
            (None, None) if self.mode == Authorization::AlwaysAllow && !is_open(path) => {
                return Err(Status::unauthorized());
            }
            (None, None) => Arc::new(Identity {
                user: ANONYMOUS.to_owned(),
                groups: vec![UNAUTHENTICATED.to_owned()],
                ..Identity::default()
            }),
        };
        match impersonation::wanted(headers)? {
            None => Ok(identity),
            Some(wanted) => wanted.allowed_to(self, &identity).map(Arc::new),
        }
    }

    /// Whose token this is, for one of these audiences.
    ///
    /// # Errors
    /// 500 if the storage does not work.
    pub(crate) async fn by_token(
        &self,
        storage: &dyn Storage,
        token: &str,
        wanted: &[String],
    ) -> Result<Result<Known, Unknown>, Status> {
        let own = ISSUER.to_owned();
        match self.tokens.find(token) {
            Some(identity) if wanted.contains(&own) => Ok(Ok(Known {
                identity,
                audiences: vec![own],
            })),
            Some(_) => Ok(Err(Unknown::Token)),
            None => self.accounts.verify(storage, token, wanted).await,
        }
    }

    /// Whether somebody may do something.
    pub(crate) fn decide(&self, identity: &Identity, attributes: &Attributes<'_>) -> Decision {
        if self.allows_everything(identity) {
            return Decision::allowed(String::new());
        }
        self.read_policy().decide(identity, attributes)
    }

    /// Lets through what is allowed.
    ///
    /// # Errors
    /// 403.
    pub(crate) fn check(
        &self,
        identity: &Identity,
        attributes: &Attributes<'_>,
    ) -> Result<(), Status> {
        let decision = self.decide(identity, attributes);
        if decision.allowed {
            return Ok(());
        }
        tracing::debug!(user = identity.user, ?attributes, "not allowed");
        Err(attributes.forbidden(identity, &decision.reason))
    }

    /// Whether no rule is asked about somebody.
    pub(crate) fn allows_everything(&self, identity: &Identity) -> bool {
        self.mode == Authorization::AlwaysAllow || identity.groups.iter().any(|g| g == MASTERS)
    }

    /// The rules that apply to somebody in a namespace (none: outside of namespaces).
    pub(crate) fn rules_of(&self, identity: &Identity, namespace: Option<&str>) -> Granted {
        if self.mode == Authorization::AlwaysAllow {
            return Granted {
                rules: rules::everything(),
                problems: Vec::new(),
            };
        }
        self.read_policy().rules_of(identity, namespace)
    }

    /// The rules of the role that a binding in a namespace refers to.
    pub(crate) fn rules_of_role(
        &self,
        kind: &str,
        name: &str,
        namespace: &str,
    ) -> Option<Vec<PolicyRule>> {
        let policy = self.read_policy();
        policy
            .rules_of_role(kind, name, namespace)
            .map(<[_]>::to_vec)
    }

    /// Notes what is stored under a key now; keys of other things are ignored.
    pub(crate) fn note(&self, key: &str, value: Option<&[u8]>) {
        self.write_policy().note(key, value);
    }

    /// Forgets the rules that are known and notes these.
    pub(crate) fn replace_rules<'a>(&self, entries: impl Iterator<Item = (&'a str, &'a [u8])>) {
        let mut policy = Policy::default();
        for (key, value) in entries {
            policy.note(key, Some(value));
        }
        *self.write_policy() = policy;
    }

    fn read_policy(&self) -> std::sync::RwLockReadGuard<'_, Policy> {
        self.policy.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn write_policy(&self) -> std::sync::RwLockWriteGuard<'_, Policy> {
        self.policy.write().unwrap_or_else(PoisonError::into_inner)
    }
}

/// What the rules say about somebody, also where they do not decide about requests. There, the
/// usual roles need not be stored.
///
/// # Errors
/// If the storage does not work.
pub(crate) async fn ask_rules(
    access: &Access,
    storage: &dyn Storage,
    identity: &Identity,
    attributes: &Attributes<'_>,
) -> Result<Decision, StorageError> {
    if access.mode == Authorization::Rbac || identity.groups.iter().any(|g| g == MASTERS) {
        return Ok(access.decide(identity, attributes));
    }
    let page = storage.list(GROUP_PREFIX, None, None, None).await?;
    let mut policy = bootstrap::policy();
    for stored in &page.entries {
        policy.note(&stored.key, Some(&stored.value));
    }
    Ok(policy.decide(identity, attributes))
}

/// Whether a path is for those who look whether the server is well: they have no credentials.
fn is_open(path: &str) -> bool {
    let first = path.split('/').find(|part| !part.is_empty());
    matches!(first, Some("healthz" | "livez" | "readyz" | "version"))
}

/// The bearer token in the headers. Credentials of another form are nobody's.
fn bearer(headers: &HeaderMap) -> Option<&str> {
    let header = headers.get(AUTHORIZATION)?.to_str().ok()?;
    let (scheme, token) = header.split_once(' ')?;
    (scheme.eq_ignore_ascii_case("bearer") && !token.trim().is_empty()).then(|| token.trim())
}
