//! The server's side of [`login`](crate::login): redeems links, and checks and ends sessions.
//!
//! A change that cannot be stored takes effect in memory and is stored later, so that users can log
//! in and out while the disk is full.

use std::collections::BTreeMap;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Secret;
use kube::api::{DeleteParams, ListParams, PostParams};
use kube::{Api, Client, ResourceExt};
use tokio::sync::Mutex;

use crate::login::{self, Kind, Login};

/// The changes that are not stored yet, by Secret name. `None` is a deletion.
type Unsaved = BTreeMap<String, Option<Secret>>;

/// A valid session, without its token.
pub(crate) struct Active {
    /// The start of the token's hash, as in the audit log.
    pub(crate) id: String,
    pub(crate) login: Login,
    /// `None` if the session is not stored yet.
    pub(crate) created: Option<Timestamp>,
    pub(crate) expires: Timestamp,
    pub(crate) secret: String,
}

/// The login links and sessions.
pub(crate) struct Sessions {
    secrets: Api<Secret>,
    /// Locked for the whole of each operation, so that a link works only once and no session
    /// appears during a revocation.
    unsaved: Mutex<Unsaved>,
}

impl Sessions {
    pub(crate) fn new(client: Client) -> Self {
        Self {
            secrets: Api::namespaced(client, login::NAMESPACE),
            unsaved: Mutex::default(),
        }
    }

    /// Creates a login link for the server at `url`. Also deletes expired links and sessions.
    pub(crate) async fn link(&self, url: &str, login: &Login) -> kube::Result<String> {
        self.revoke(|_| false).await?;
        let (token, secret) = login.issue(Kind::Link, Timestamp::now());
        let mut unsaved = self.unsaved.lock().await;
        self.set(&mut unsaved, secret.name_any(), Some(secret))
            .await;
        Ok(login::link(url, &token))
    }

    /// Returns the login of a link or session, if it is valid.
    pub(crate) async fn find(&self, kind: Kind, token: &str) -> kube::Result<Option<Login>> {
        let name = kind.secret_name(token);
        let unsaved = self.unsaved.lock().await.get(&name).cloned();
        self.get(unsaved, &name).await
    }

    /// Consumes a link, and returns the token and the login of a new session.
    pub(crate) async fn redeem(&self, token: &str) -> kube::Result<Option<(String, Login)>> {
        let mut unsaved = self.unsaved.lock().await;
        let link = Kind::Link.secret_name(token);
        let Some(login) = self.get(unsaved.get(&link).cloned(), &link).await? else {
            return Ok(None);
        };
        self.set(&mut unsaved, link, None).await;
        let (token, secret) = login.issue(Kind::Session, Timestamp::now());
        self.set(&mut unsaved, secret.name_any(), Some(secret))
            .await;
        Ok(Some((token, login)))
    }

    pub(crate) async fn log_out(&self, token: &str) {
        let mut unsaved = self.unsaved.lock().await;
        self.set(&mut unsaved, Kind::Session.secret_name(token), None)
            .await;
    }

    /// Deletes the selected links and sessions, and all expired ones. Returns the number of selected ones.
    pub(crate) async fn revoke(&self, is_selected: impl Fn(&Login) -> bool) -> kube::Result<usize> {
        let mut unsaved = self.unsaved.lock().await;
        let mut count = 0;
        for secret in self.all(&unsaved).await? {
            let login = Login::of(&secret, Timestamp::now());
            if login.as_ref().is_none_or(&is_selected) {
                count += usize::from(login.is_some());
                self.set(&mut unsaved, secret.name_any(), None).await;
            }
        }
        Ok(count)
    }

    /// Returns the valid sessions, those that last longest first.
    pub(crate) async fn list(&self) -> kube::Result<Vec<Active>> {
        let secrets = self.all(&*self.unsaved.lock().await).await?;
        let active = |secret: &Secret| {
            let name = secret.name_any();
            let hash = name.strip_prefix(login::PREFIX)?.strip_prefix("session-")?;
            Some(Active {
                id: hash.get(..8)?.to_owned(),
                login: Login::of(secret, Timestamp::now())?,
                created: secret.creation_timestamp().map(|time| time.0),
                expires: secret.annotations().get(login::EXPIRES)?.parse().ok()?,
                secret: name,
            })
        };
        let mut sessions = Vec::from_iter(secrets.iter().filter_map(active));
        sessions.sort_by_key(|it| std::cmp::Reverse(it.expires));
        Ok(sessions)
    }

    pub(crate) async fn end(&self, session: &Active) {
        let mut unsaved = self.unsaved.lock().await;
        self.set(&mut unsaved, session.secret.clone(), None).await;
    }

    /// Returns the Secrets of all links and sessions.
    async fn all(&self, unsaved: &Unsaved) -> kube::Result<Vec<Secret>> {
        let stored = ListParams::default().labels(login::ROLE);
        let stored = self.secrets.list(&stored).await?.into_iter();
        let mut all: Unsaved = stored.map(|it| (it.name_any(), Some(it))).collect();
        all.extend(unsaved.clone());
        Ok(all.into_values().flatten().collect())
    }

    /// Stores the changes that exist only in memory.
    pub(crate) async fn save(&self) -> kube::Result<()> {
        let mut unsaved = self.unsaved.lock().await;
        while let Some(change) = unsaved.first_entry() {
            self.write(change.key(), change.get().as_ref()).await?;
            change.remove();
        }
        Ok(())
    }

    async fn get(
        &self,
        unsaved: Option<Option<Secret>>,
        name: &str,
    ) -> kube::Result<Option<Login>> {
        let secret = match unsaved {
            Some(secret) => secret,
            None => self.secrets.get_opt(name).await?,
        };
        Ok(secret.and_then(|it| Login::of(&it, Timestamp::now())))
    }

    async fn set(&self, unsaved: &mut Unsaved, name: String, secret: Option<Secret>) {
        unsaved.insert(name.clone(), secret.clone());
        if self.write(&name, secret.as_ref()).await.is_ok() {
            unsaved.remove(&name);
        }
    }

    async fn write(&self, name: &str, secret: Option<&Secret>) -> kube::Result<()> {
        let (written, code_if_done) = match secret {
            Some(secret) => {
                let created = self.secrets.create(&PostParams::default(), secret).await;
                (created.map(drop), 409)
            }
            None => {
                let deleted = self.secrets.delete(name, &DeleteParams::default()).await;
                (deleted.map(drop), 404)
            }
        };
        match written {
            Err(kube::Error::Api(status)) if status.code == code_if_done => Ok(()),
            written => written,
        }
    }
}
