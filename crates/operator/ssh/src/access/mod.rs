//! From a Machine to a session: which Secrets hold the credentials, which host key is trusted.
//!
//! - [`secrets`]: reads credentials, with errors that name Secret and key
//! - [`pins`]: the host keys that were seen on first use, in the Secret `nio-known-hosts`
//! - [`jump`]: the same for jump hosts
//! - [`idle`]: sessions that are used again
//! - [`manager`]: the one server that manages a host

mod idle;
mod jump;
mod manager;
mod pins;
mod secrets;

use std::sync::Arc;

use kube::{Client, ResourceExt};
use nico_api::{Machine, labels};
use nico_runtime::leader::Fence;
use russh::keys::PublicKey;

use manager::ServerId;
pub use pins::KNOWN_HOSTS_SECRET;
pub use secrets::FALLBACK_KEYS;

use crate::access_error::AccessError;
use crate::connect::session::Session;
use crate::connect::{ConnectError, connect};
use crate::credentials::Credentials;
use crate::target::{Deadlines, HostKeys, Target, fingerprint};
use pins::{Freshness, Pins};
use secrets::{Login, Secrets};

/// Opens sessions to Machines. Cheap to clone; clones share what they remember of pinned keys.
#[derive(Clone)]
pub struct Access {
    secrets: Secrets,
    /// `None` for a user who may not read them.
    pins: Option<Arc<Pins>>,
    idle: Arc<idle::Idle>,
    /// The sessions for periodic reads.
    lasting: Arc<idle::Idle>,
    server: Arc<ServerId>,
    /// Set if the sessions are used to change hosts.
    changes: Option<Fence>,
}

/// What became of a host key that was to be pinned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pinning {
    /// It is trusted already, by the spec or by an earlier pin.
    Unchanged,
    /// It is the first that was seen, and is trusted from now on.
    FirstUse,
    /// It takes the place of another one, as the user asked for by annotation.
    Replaced,
}

impl Access {
    /// Reads Secrets with `client`, and keeps pinned host keys in `operator_namespace`.
    ///
    /// `allow_cross_namespace` lets Machines refer to Secrets of other namespaces
    /// (`NIO_ALLOW_CROSS_NAMESPACE_SECRETS`).
    pub fn new(client: Client, operator_namespace: &str, allow_cross_namespace: bool) -> Self {
        Self {
            pins: Some(Arc::new(Pins::new(client.clone(), operator_namespace))),
            server: Arc::new(ServerId::new(client.clone(), operator_namespace)),
            secrets: Secrets::new(client, allow_cross_namespace),
            changes: None,
            lasting: Arc::default(),
            idle: Arc::default(),
        }
    }

    /// Returns an `Access` for a user who may not read the operator's pinned host keys. It trusts the keys that the
    /// operator has recorded in a Machine's status, and pins nothing.
    #[must_use]
    pub fn without_pins(self) -> Self {
        Self { pins: None, ..self }
    }

    /// Whether [`Access::pin`] stores a key.
    pub fn has_pins(&self) -> bool {
        self.pins.is_some()
    }

    /// Returns an `Access` for changing hosts. It refuses a Machine that duplicates another one, that no probe has
    /// identified, or that another server has taken over. Each command of its sessions waits until `fence` is open.
    #[must_use]
    pub fn for_changes(&self, fence: &Fence) -> Self {
        Self {
            changes: Some(fence.clone()),
            idle: Arc::default(),
            ..self.clone()
        }
    }

    /// Puts together where the machine is, how to log in and which host keys are trusted.
    ///
    /// # Errors
    /// [`AccessError`], naming the field, Secret or key that is wrong.
    pub async fn target(&self, machine: &Machine) -> Result<Target, AccessError> {
        let address = machine
            .address()
            .ok_or_else(|| AccessError::NoAddress {
                machine: identity(machine),
            })?
            .to_owned();
        Ok(Target {
            address,
            port: machine.spec.port(),
            user: machine.spec.ssh_user.clone(),
            credentials: self.credentials(machine).await?,
            host_keys: self.host_keys(machine, Freshness::Recent).await?,
            jump: self.jump(machine).await?,
        })
    }

    /// Returns the host keys that are trusted for a machine. Reads no credentials.
    ///
    /// # Errors
    /// [`AccessError`] if the keys are invalid or cannot be read.
    pub async fn trusted_host_keys(&self, machine: &Machine) -> Result<HostKeys, AccessError> {
        self.host_keys(machine, Freshness::Now).await
    }

    /// Opens a session: [`Access::target`], then the connection, then [`Access::pin`].
    ///
    /// # Errors
    /// [`ConnectError`].
    pub async fn connect(
        &self,
        machine: &Machine,
        deadlines: &Deadlines,
    ) -> Result<Session, ConnectError> {
        let target = self.target(machine).await?;
        let session = match connect(&target, deadlines).await {
            Err(ConnectError::HostKeyChanged {
                endpoint,
                seen,
                trusted,
            }) => match self.trust_anew(machine, &target, &seen).await? {
                Some(target) => connect(&target, deadlines).await?,
                None => {
                    return Err(ConnectError::HostKeyChanged {
                        endpoint,
                        seen,
                        trusted,
                    });
                }
            },
            other => other.inspect_err(|_| drop(self.lasting.take(machine)))?,
        };
        let mut session = self.admit(machine, session)?;
        session.machine = Some(idle::key(machine));
        self.pin(machine, session.host_key()).await?;
        self.pin_jump_hosts(machine, &session.jump_host_keys())
            .await?;
        if self.changes.is_some() {
            self.check_manager(machine, &session).await?;
        }
        Ok(session)
    }

    /// Opens a session to a machine that NICO installed from scratch, and that so may have a host
    /// key that nobody has seen. The key is trusted for this session only: whoever finds that it
    /// is the right machine calls [`Access::replace_pin`]. Keys of `spec.sshHostKeys` stay the
    /// only ones that are trusted. A password is not told to such a machine.
    ///
    /// # Errors
    /// [`ConnectError`]; [`ConnectError::HostKeyChanged`] when only the password could be tried.
    pub async fn connect_anew(
        &self,
        machine: &Machine,
        deadlines: &Deadlines,
    ) -> Result<Session, ConnectError> {
        let target = self.target(machine).await?;
        let session = match connect(&target, deadlines).await {
            Err(ConnectError::HostKeyChanged { seen, .. })
                if machine.spec.ssh_host_keys.is_empty() && target.credentials.has_key() =>
            {
                let target = Target {
                    host_keys: HostKeys::Pinned(vec![*seen]),
                    credentials: target.credentials.without_password(),
                    ..target
                };
                connect(&target, deadlines).await
            }
            other => other,
        };
        Ok(self.admit(machine, session?)?)
    }

    /// Enforces the rules of [`Access::for_changes`]. They are checked after the login, so that an
    /// unreachable host is reported with the cause.
    fn admit(&self, machine: &Machine, session: Session) -> Result<Session, AccessError> {
        let Some(fence) = &self.changes else {
            return Ok(session);
        };
        match machine.duplicate() {
            Some(message) => Err(AccessError::Duplicate {
                machine: identity(machine),
                message: message.to_owned(),
            }),
            None if machine.is_identified() => Ok(session.fenced(fence.clone())),
            None => Err(AccessError::NotIdentified {
                machine: identity(machine),
            }),
        }
    }

    /// After a server showed another key than the one that is trusted: the target to try again
    /// with, if the user trusts `seen` by the annotation `nio.homystack.com/reset-host-key`, or
    /// if the pinned key was changed meanwhile. `None` when `seen` stays refused.
    ///
    /// # Errors
    /// [`AccessError`] when the pinned keys cannot be read.
    pub async fn trust_anew(
        &self,
        machine: &Machine,
        target: &Target,
        seen: &PublicKey,
    ) -> Result<Option<Target>, AccessError> {
        let host_keys = if resets_to(machine, seen) {
            HostKeys::Pinned(vec![seen.clone()])
        } else {
            self.host_keys(machine, Freshness::Now).await?
        };
        Ok((host_keys != target.host_keys).then(|| Target {
            host_keys,
            ..target.clone()
        }))
    }

    /// Remembers the host key of a machine on first use, or in place of another one when the
    /// annotation `nio.homystack.com/reset-host-key` names it. Nothing is stored for machines
    /// with `spec.sshHostKeys`.
    ///
    /// # Errors
    /// `PinnedOtherwise` when another key was pinned first; else what the API says.
    pub async fn pin(&self, machine: &Machine, key: &PublicKey) -> Result<Pinning, AccessError> {
        if !machine.spec.ssh_host_keys.is_empty() {
            return Ok(Pinning::Unchanged);
        }
        self.put(&pin_name(machine), key, resets_to(machine, key))
            .await
    }

    /// Trusts `key` from now on, whatever was pinned before. For machines that NICO itself
    /// installed from scratch, and so knows to have a new key. Nothing is stored for machines
    /// with `spec.sshHostKeys`.
    ///
    /// # Errors
    /// What the API says.
    pub async fn replace_pin(
        &self,
        machine: &Machine,
        key: &PublicKey,
    ) -> Result<Pinning, AccessError> {
        if !machine.spec.ssh_host_keys.is_empty() {
            return Ok(Pinning::Unchanged);
        }
        self.put(&pin_name(machine), key, true).await
    }

    async fn put(
        &self,
        name: &str,
        key: &PublicKey,
        replace: bool,
    ) -> Result<Pinning, AccessError> {
        match &self.pins {
            Some(pins) => pins.put(name, key, replace).await,
            None => Ok(Pinning::Unchanged),
        }
    }

    async fn credentials(&self, machine: &Machine) -> Result<Credentials, AccessError> {
        let login = Login::of_machine(&machine.spec);
        if login.is_empty() {
            return Err(AccessError::NoCredentials {
                machine: identity(machine),
            });
        }
        self.secrets.credentials(machine, &login).await
    }

    async fn host_keys(
        &self,
        machine: &Machine,
        freshness: Freshness,
    ) -> Result<HostKeys, AccessError> {
        let spec = &machine.spec.ssh_host_keys;
        if !spec.is_empty() {
            return parse_host_keys(machine, "sshHostKeys", spec).map(HostKeys::Pinned);
        }
        let hop = machine.spec.proxy_jump.len();
        self.pinned(machine, hop, &pin_name(machine), freshness)
            .await
    }

    /// Returns the keys under `name`, for the host that is `hop` jumps away on the route to the machine.
    async fn pinned(
        &self,
        machine: &Machine,
        hop: usize,
        name: &str,
        freshness: Freshness,
    ) -> Result<HostKeys, AccessError> {
        let Some(pins) = &self.pins else {
            return verified_key(machine, hop);
        };
        let pinned = pins.get(name, freshness).await?;
        Ok(if pinned.is_empty() {
            HostKeys::FirstUse
        } else {
            HostKeys::Pinned(pinned)
        })
    }
}

/// Returns the key that the operator has verified for a hop. A stored Machine may have a pinned key that its status does
/// not show, so only one that is being added is trusted on first use.
fn verified_key(machine: &Machine, hop: usize) -> Result<HostKeys, AccessError> {
    let keys = machine.status.as_ref().map(|it| &it.verified_host_keys);
    match keys.filter(|keys| keys.len() == machine.spec.proxy_jump.len() + 1) {
        Some(keys) => {
            parse_host_keys(machine, "verifiedHostKeys", &keys[hop..=hop]).map(HostKeys::Pinned)
        }
        None if machine.metadata.uid.is_none() => Ok(HostKeys::FirstUse),
        None => Err(AccessError::NotVerified {
            machine: identity(machine),
        }),
    }
}

fn parse_host_keys(
    machine: &Machine,
    field: &str,
    keys: &[String],
) -> Result<Vec<PublicKey>, AccessError> {
    let parse = |(index, text): (usize, &String)| {
        text.trim()
            .parse::<PublicKey>()
            .map_err(|source| AccessError::InvalidHostKey {
                machine: identity(machine),
                field: format!("{field}[{index}]"),
                source,
            })
    };
    keys.iter().enumerate().map(parse).collect()
}

/// Whether the user asked by annotation to trust exactly this key.
fn resets_to(machine: &Machine, key: &PublicKey) -> bool {
    machine.spec.ssh_host_keys.is_empty()
        && machine
            .annotations()
            .get(labels::RESET_HOST_KEY)
            .is_some_and(|wanted| wanted.trim() == fingerprint(key))
}

/// The key under which the host key of a machine stands. A namespace has no dots, so that no
/// two machines share one.
fn pin_name(machine: &Machine) -> String {
    format!(
        "{}.{}",
        machine.namespace().unwrap_or_default(),
        machine.name_any()
    )
}

fn identity(machine: &Machine) -> String {
    format!(
        "{}/{}",
        machine.namespace().unwrap_or_default(),
        machine.name_any()
    )
}
