//! Issues and revokes kubeconfigs, and keeps the data directory's `admin.kubeconfig` working.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::http::StatusCode;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use jiff::Timestamp;
use kube::config::Kubeconfig;
use nico_apiserver::{CertificateError, OWN_NAME, StartError};
use nico_runtime::causes::chain;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use tokio::sync::{Mutex, MutexGuard, watch};
use tracing::info;

use super::caller::{Caller, Failure};
use super::gate::MASTERS;
use super::protocol::{Created, Launch, NewKubeconfig, NewLink, NewRevocation, Revocation};
use crate::audit::TARGET;
use crate::backup::sha256;
use crate::data_directory::DataDirectory;
use crate::error::Error;
use crate::kubeconfigs::{self, ADMIN, Issued, LOCAL, Refusal, Registry};
use crate::login::{Kind, Login, Role};
use crate::sessions::Sessions;
use crate::status::{Monitor, Source};

/// The lifetime of the CA and of client certificates.
const MAX_LIFETIME: Duration = Duration::from_hours(3650 * 24);
const SAVE_INTERVAL: Duration = Duration::from_secs(1);

/// Signs a client certificate for a user with groups, and returns it in a kubeconfig.
type Issuer = Box<dyn Fn(&str, &[&str]) -> Result<String, CertificateError> + Send + Sync>;

/// Changes the list of kubeconfigs. A revocation takes effect in memory first, so that it does not
/// depend on the disk.
pub(crate) struct Manager {
    pub(crate) registry: watch::Sender<Registry>,
    pub(crate) directory: Arc<DataDirectory>,
    pub(crate) sessions: Arc<Sessions>,
    pub(crate) monitor: Arc<Monitor>,
    pub(crate) issuer: Issuer,
    pub(crate) launch: Launch,
    /// The URL for other hosts, and the one for this host.
    pub(crate) url: String,
    pub(crate) local_url: String,
    /// Whether the files in the data directory are up to date. Locked during each change.
    pub(crate) is_saved: Mutex<bool>,
}

impl Manager {
    pub(super) async fn create(
        &self,
        caller: &Caller,
        new: &NewKubeconfig,
    ) -> Result<Created, Failure> {
        caller.require_admin()?;
        let _change = self.lock_for(caller).await?;
        let (name, now) = (&new.name, Timestamp::now());
        let lifetime = Duration::from_secs(new.seconds);
        kubeconfigs::check_name(name).map_err(invalid)?;
        if lifetime.is_zero() || lifetime > MAX_LIFETIME {
            return Err(invalid("the lifetime must be between 1s and 3650d"));
        }
        let mut registry = self.registry.borrow().clone();
        if registry.valid(now).any(|it| it.name == *name) {
            return Err(invalid(
                "a valid kubeconfig has this name; revoke it first, or choose another name",
            ));
        }
        // The certificate has no group, so an earlier release, which ignores the list, grants it nothing.
        let file = self.issue(name, &[], self.url_for(caller, &new.url));
        let file = file.map_err(Failure::internal)?;
        let issued = Issued {
            expires: Some(now + lifetime),
            created_by: Some(caller.kubeconfig.name.clone()),
            fingerprints: fingerprint(&file).into_iter().collect(),
            ..Issued::new(name, new.role, now)
        };
        registry.kubeconfigs.push(issued.clone());
        let saved = self.directory.save_registry(&registry);
        saved.map_err(Failure::internal)?;
        self.registry.send_replace(registry);
        info!(
            target: TARGET, user = caller.kubeconfig.name, address = %caller.address, name,
            role = new.role.as_str(), expires = format!("{:.0}", now + lifetime), "kubeconfig created"
        );
        Ok(Created {
            issued,
            kubeconfig: text(&file),
        })
    }

    pub(super) async fn revoke(
        &self,
        caller: &Caller,
        new: &NewRevocation,
    ) -> Result<Revocation, Failure> {
        caller.require_admin()?;
        let is_saved = self.lock_for(caller).await?;
        if !self.has_issued(&new.name) {
            return Err(invalid(
                "there is none with this name; see `nico server kubeconfig list`",
            ));
        }
        let revoked = self.revoke_as(is_saved, &caller.kubeconfig.name, caller.address, new);
        revoked.await.map_err(Failure::internal)
    }

    /// Revokes a kubeconfig for the administrator's web UI session with this token.
    pub(crate) async fn revoke_for_session(
        &self,
        token: &str,
        user: &str,
        address: IpAddr,
        name: String,
    ) -> Result<Revocation, String> {
        let is_saved = self.is_saved.lock().await;
        // The session may have been revoked while its request was waiting.
        let login = self.sessions.find(Kind::Session, token).await;
        if login.map_err(|error| chain(&error))?.is_none() {
            return Err("your session has ended".to_owned());
        }
        if !self.has_issued(&name) {
            return Err(format!("there is no kubeconfig named {name}"));
        }
        let new = NewRevocation {
            name,
            cascade: false,
        };
        let revoked = self.revoke_as(is_saved, user, address, &new).await;
        revoked.map_err(|error| chain(&error))
    }

    fn has_issued(&self, name: &str) -> bool {
        let registry = self.registry.borrow();
        registry.kubeconfigs.iter().any(|it| it.name == name)
    }

    async fn revoke_as(
        &self,
        mut is_saved: MutexGuard<'_, bool>,
        user: &str,
        address: IpAddr,
        new: &NewRevocation,
    ) -> kube::Result<Revocation> {
        let (mut registry, now) = (self.registry.borrow().clone(), Timestamp::now());
        let lineage = registry.lineage(&new.name);
        let names = match new.cascade {
            true => lineage.clone(),
            false => BTreeSet::from([new.name.clone()]),
        };
        let is_selected = |it: &Issued| names.contains(&it.name);
        let is_admin = |it: &Issued| is_selected(it) && it.role == Role::Admin;
        let admin = registry.kubeconfigs.iter().any(is_admin);
        registry.revoke(is_selected, now);
        if new.cascade {
            registry.revoke_tokens(now);
        }
        let remaining = registry.valid(now).filter(|it| lineage.contains(&it.name));
        let remaining = remaining.map(|it| it.name.clone()).collect();
        *is_saved = false;
        self.registry.send_replace(registry);
        for name in &names {
            info!(
                target: TARGET, user, %address, name,
                cascade = new.cascade, "kubeconfig revoked"
            );
        }
        // An administrator can write the Secret of a session under any name, so none can be trusted.
        let is_ended =
            |login: &Login| admin || login.created_by.iter().any(|it| names.contains(it));
        let logins = self.sessions.revoke(is_ended).await;
        let saved = self.save(&mut is_saved).await;
        Ok(Revocation {
            remaining,
            admin,
            logins: logins?,
            replaced: names.contains(self.local_name()),
            unsaved: saved.err().map(|error| chain(&error)),
            revoked: names.into_iter().collect(),
        })
    }

    pub(super) async fn link(&self, caller: &Caller, new: &NewLink) -> Result<String, Failure> {
        if new.role == Role::Admin {
            caller.require_admin()?;
        }
        let _change = self.lock_for(caller).await?;
        let Issued { name, expires, .. } = &caller.kubeconfig;
        let login = Login {
            role: new.role,
            created_by: Some(name.clone()),
            not_after: *expires,
        };
        let link = self.sessions.link(self.url_for(caller, &new.url), &login);
        let link = link.await.map_err(Failure::internal)?;
        info!(target: TARGET, user = name, address = %caller.address, role = new.role.as_str(), "login link created");
        Ok(link)
    }

    pub(super) async fn log_out(&self, caller: &Caller) -> Result<(), Failure> {
        caller.require_admin()?;
        info!(target: TARGET, user = caller.kubeconfig.name, address = %caller.address, "logged out all sessions");
        let revoked = self.sessions.revoke(|_| true).await;
        revoked.map(drop).map_err(Failure::internal)
    }

    /// Retries the writes that failed, and replaces a deleted `admin.kubeconfig`. Never returns.
    pub(crate) async fn keep_saved(&self) {
        let mut status = self.monitor.subscribe();
        loop {
            tokio::time::sleep(SAVE_INTERVAL).await;
            status.wait_for(|it| it.failure.is_none()).await.ok();
            let mut is_saved = self.is_saved.lock().await;
            *is_saved &= self.directory.kubeconfig().exists();
            self.save(&mut is_saved).await.ok();
        }
    }

    /// Stores the list of kubeconfigs, a working `admin.kubeconfig`, and the sessions.
    pub(crate) async fn save(&self, is_saved: &mut bool) -> Result<(), Error> {
        let files = match *is_saved {
            true => Ok(()),
            false => self.save_files(),
        };
        *is_saved = files.is_ok();
        let saved = files.and(self.sessions.save().await.map_err(Error::from));
        let warning = "recent logins, logouts or revocations are not stored yet; do not restart the \
                       server until it can write to its data directory";
        self.monitor
            .warn(Source::Access, saved.is_err().then(|| warning.to_owned()));
        saved
    }

    fn save_files(&self) -> Result<(), Error> {
        let (name, now) = (self.local_name(), Timestamp::now());
        let mut file = match name {
            ADMIN => self.issue(name, &[MASTERS], &self.url)?,
            _ => self.issue(name, &[], &self.local_url)?,
        };
        let mut registry = self.registry.borrow().clone();
        let authority = |file: &Kubeconfig| {
            let cluster = file.clusters.first()?.cluster.as_ref()?;
            cluster.certificate_authority_data.clone()
        };
        let is_working = |existing: &Kubeconfig| {
            let fingerprint = fingerprint(existing).unwrap_or_default();
            let is_it = |it: &Issued| it.name == name && it.fingerprints.contains(&fingerprint);
            registry.valid(now).any(is_it) && authority(existing) == authority(&file)
        };
        let existing = Kubeconfig::read_from(self.directory.kubeconfig()).ok();
        match existing.filter(is_working) {
            // Its certificate is kept, so that the list does not grow with each start.
            Some(existing) => {
                file.auth_infos[0].auth_info = existing.auth_infos[0].auth_info.clone();
            }
            None => registry.add_certificate(name, fingerprint(&file).unwrap_or_default(), now),
        }
        let saved = self.directory.save_registry(&registry);
        let previous = self.registry.send_replace(registry);
        if let Err(error) = self.directory.save_kubeconfig(&text(&file)) {
            self.registry.send_replace(previous);
            return Err(error);
        }
        saved
    }

    fn local_name(&self) -> &'static str {
        match self.directory.is_encrypted() {
            true => LOCAL,
            false => ADMIN,
        }
    }

    /// Starts a change. The caller is checked again, because it may have been revoked while its
    /// request was waiting.
    async fn lock_for(&self, caller: &Caller) -> Result<MutexGuard<'_, bool>, Failure> {
        let guard = self.is_saved.lock().await;
        let Issued { id, name, .. } = &caller.kubeconfig;
        let registry = self.registry.borrow();
        let current = registry.kubeconfigs.iter().find(|it| it.id == *id);
        match current.and_then(|it| it.revoked) {
            Some(time) => Err(Refusal::Revoked(name.clone(), time).into()),
            None => Ok(guard),
        }
    }

    /// Returns the URL for a new kubeconfig or link: the one that works for the caller, unless the
    /// caller is on this host.
    fn url_for<'a>(&'a self, caller: &Caller, used: &'a str) -> &'a str {
        match caller.kubeconfig.name == LOCAL {
            true => &self.url,
            false => used,
        }
    }

    fn issue(&self, user: &str, groups: &[&str], url: &str) -> Result<Kubeconfig, Error> {
        kubeconfig(&(self.issuer)(user, groups).map_err(StartError::from)?, url)
    }
}

/// Parses a kubeconfig of the API server, and makes it work at `url`.
pub(crate) fn kubeconfig(text: &str, url: &str) -> Result<Kubeconfig, Error> {
    let mut kubeconfig = Kubeconfig::from_yaml(text)?;
    for cluster in kubeconfig
        .clusters
        .iter_mut()
        .flat_map(|it| &mut it.cluster)
    {
        cluster.server = Some(url.to_owned());
        cluster.tls_server_name = Some(OWN_NAME.to_owned());
    }
    Ok(kubeconfig)
}

/// Returns the SHA-256 fingerprint of a kubeconfig's client certificate.
pub(crate) fn fingerprint(kubeconfig: &Kubeconfig) -> Option<String> {
    let user = kubeconfig.auth_infos.first()?.auth_info.as_ref()?;
    let pem = BASE64_STANDARD.decode(user.client_certificate_data.as_ref()?);
    Some(sha256(&CertificateDer::from_pem_slice(&pem.ok()?).ok()?))
}

fn text(kubeconfig: &Kubeconfig) -> String {
    serde_saphyr::to_string(kubeconfig).expect("a kubeconfig is serializable")
}

fn invalid(message: &str) -> Failure {
    Failure::new(StatusCode::UNPROCESSABLE_ENTITY, message)
}
