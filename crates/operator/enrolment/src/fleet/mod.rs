//! Operations on the machines of one namespace: add, invite, accept, rename, remove, identify, reboot, and trust a host key.

pub mod acceptance;
mod adding;
mod destination;
mod host_keys;
mod join_token;
mod netboot;
mod power;
mod reboot;
mod removal;
mod renaming;
pub mod rotation;

use std::time::Duration;

use k8s_openapi::api::core::v1::Secret;
use kube::{Api, Client, ResourceExt};
use nico_api::names::MachineName;
use nico_api::{Machine, labels};
use nico_runtime::context::Context;
use nico_runtime::events::Events;
use nico_ssh::{Access, ConnectError, Deadlines, Session};
use nico_terminal::text::printable;

use crate::edits::{self, LabelChanges};
use crate::error::Error;
pub use adding::KEY_SECRET;
pub use destination::Destination;
pub use join_token::TokenRotation;
pub use removal::{Removal, lists};

const BLINK: &str = include_str!("blink.sh");

/// The timeout of a script on a host.
const SCRIPT_TIMEOUT: Duration = Duration::from_secs(60);

/// The machines of one namespace.
pub struct Fleet {
    client: Client,
    namespace: String,
    access: Access,
    events: Events,
    user: Option<String>,
}

impl Fleet {
    /// Creates a `Fleet` for the machines of `namespace`. SSH connections use the host keys that the operator has
    /// pinned, also for a user with rights in `namespace` only. Events name `reporter` as their source.
    ///
    /// # Errors
    /// If a request fails.
    pub async fn open(client: Client, namespace: &str, reporter: &str) -> Result<Self, Error> {
        Ok(Self {
            access: host_keys::access(&client, namespace).await?,
            events: Events::new(client.clone(), reporter),
            namespace: namespace.to_owned(),
            user: None,
            client,
        })
    }

    /// Creates a `Fleet` for the machines of `namespace`, for use in the operator.
    pub fn of_operator(context: &Context, namespace: &str) -> Self {
        Self {
            access: Access::new(context.client.clone(), &context.namespace, false),
            events: context.events.clone(),
            namespace: namespace.to_owned(),
            user: None,
            client: context.client.clone(),
        }
    }

    /// Reaches the hosts through `access`.
    pub fn with_access(self, access: Access) -> Self {
        Self { access, ..self }
    }

    /// Names `user` in the Events of [`Self::accept`] and [`Self::blink`].
    pub fn on_behalf_of(mut self, user: &str) -> Self {
        self.user = Some(user.to_owned());
        self
    }

    async fn record(&self, machine: &Machine, reason: &'static str, action: &str) {
        let note = match &self.user {
            Some(user) => format!("{user} {action}"),
            None => action.to_owned(),
        };
        edits::record(&self.events, machine, reason, note).await;
    }

    pub(crate) fn client(&self) -> &Client {
        &self.client
    }

    pub(crate) fn namespace(&self) -> &str {
        &self.namespace
    }

    /// Returns the API client for the Machines of the namespace.
    pub fn machines(&self) -> Api<Machine> {
        Api::namespaced(self.client.clone(), &self.namespace)
    }

    /// Returns the recovery passphrase of a machine's disk, even if the Machine has been deleted.
    pub async fn disk_key(&self, machine: &str) -> Result<String, Error> {
        let name = nico_boot::encryption::secret_name(machine);
        let secret = Api::<Secret>::namespaced(self.client.clone(), &self.namespace)
            .get_opt(&name)
            .await?;
        let passphrase = secret.and_then(|it| it.data?.remove(nico_boot::encryption::SECRET_KEY));
        let passphrase = passphrase.ok_or_else(|| Error::Refused(format!("NICO has not encrypted the disk of {machine}: there is no passphrase in a Secret {name}")))?;
        Ok(String::from_utf8_lossy(&passphrase.0)
            .trim_end_matches(['\r', '\n'])
            .to_owned())
    }

    /// Returns a pending machine as it will be once accepted, without writing it.
    pub fn accepted(
        pending: &Machine,
        name: Option<&MachineName>,
        changes: &LabelChanges,
    ) -> Machine {
        let mut machine = pending.clone();
        if let Some(name) = name {
            machine.metadata.name = Some(name.to_string());
        }
        machine.spec.maintenance = false;
        machine.labels_mut().remove(labels::ENROLMENT);
        edits::relabel(&mut machine, changes);
        machine
    }

    /// Accepts a pending machine, so that clusters can select it. If `name` renames the machine, a new Machine is
    /// created and the pending one is deleted. An interrupted rename can be completed by repeating the call. If `name`
    /// is the same machine before it booted from the network again, that Machine gets the new address and host key.
    ///
    /// # Errors
    /// If the machine is not pending or is still booting, the name is taken, or the fields to change are managed
    /// from Git.
    pub async fn accept(
        &self,
        pending: &str,
        name: Option<&MachineName>,
        changes: &LabelChanges,
    ) -> Result<Machine, Error> {
        let api = self.machines();
        let machine = api.get(pending).await?;
        if !machine.is_pending() {
            return Err(Error::Refused(format!(
                "Machine {pending} is already accepted"
            )));
        }
        if machine.is_booting() {
            return Err(Error::Refused(format!(
                "cannot accept {pending}: its installer has not responded yet; `nico machines` shows its state"
            )));
        }
        let accepted = if let Some(earlier) = self.earlier_boot(&machine, name).await? {
            self.take_over(&machine, &earlier, changes).await?
        } else if name.is_none_or(|name| name.as_str() == pending) {
            let accept = |machine: &mut Machine| *machine = Self::accepted(machine, None, changes);
            edits::edit_unless_managed_from_git(&api, pending, "/f:spec/f:maintenance", accept)
                .await?
        } else {
            self.replace(&machine, Self::accepted(&machine, name, changes))
                .await?
        };
        let note = format!("accepted {pending} as Machine {}", accepted.name_any());
        self.record(&accepted, "Accepted", &note).await;
        Ok(accepted)
    }

    /// Reads a host's disks in bursts for ten seconds, so that the activity light identifies the host.
    ///
    /// # Errors
    /// If the host is unreachable, or no disk can be read.
    pub async fn blink(&self, name: &str) -> Result<(), Error> {
        let machine = self.machines().get(name).await?;
        self.run(&machine, BLINK).await?;
        self.record(&machine, "Blinked", "blinked the disk activity light")
            .await;
        Ok(())
    }

    /// Opens an SSH session to a machine with the operator's credentials and host keys.
    ///
    /// # Errors
    /// If the Machine does not exist or the host is unreachable.
    pub async fn session(&self, name: &str) -> Result<Session, Error> {
        let machine = self.machines().get(name).await?;
        Ok(self.access.connect(&machine, &Deadlines::default()).await?)
    }

    /// Trusts the host key that a machine currently presents, if the key has this fingerprint.
    ///
    /// # Errors
    /// If the fingerprint differs, or the host keys in the spec are managed from Git.
    pub async fn trust(&self, name: &str, fingerprint: &str) -> Result<Machine, Error> {
        let (api, deadlines) = (self.machines(), Deadlines::default());
        let machine = api.get(name).await?;
        let presented = match self.access.connect(&machine, &deadlines).await {
            Err(ConnectError::HostKeyChanged { seen, .. }) => *seen,
            session => session?.host_key().clone(),
        };
        if nico_ssh::fingerprint(&presented) != fingerprint {
            return Err(Error::Refused(format!(
                "cannot trust the host key of {name}: the host presents a key with a different fingerprint"
            )));
        }
        match machine.spec.ssh_host_keys.is_empty() {
            true => edits::annotate(&api, name, labels::RESET_HOST_KEY, fingerprint).await,
            false => {
                edits::edit(&api, name, |it| {
                    it.spec.ssh_host_keys = vec![nico_ssh::encode(&presented)];
                })
                .await
            }
        }
    }

    /// Returns the public keys that NICO uses to log in to a machine. The list is empty if NICO only uses a password.
    pub(crate) async fn public_keys(&self, machine: &Machine) -> Result<Vec<String>, Error> {
        let target = self.access.target(machine).await?;
        Ok(target
            .credentials
            .without_fallback_keys()
            .public_keys()
            .map(nico_ssh::encode)
            .collect())
    }

    /// Runs a script as root on a host and returns its standard output.
    pub async fn run(&self, machine: &Machine, script: &str) -> Result<String, Error> {
        let session = self.access.connect(machine, &Deadlines::default()).await?;
        let output = session
            .run_as_root("sh -s", script.as_bytes(), SCRIPT_TIMEOUT)
            .await?;
        session.close().await;
        match output.success() {
            true => Ok(String::from_utf8_lossy(&output.stdout).into_owned()),
            false => Err(Error::Program {
                program: format!("a script on {}", machine.name_any()),
                said: printable(String::from_utf8_lossy(&output.stderr).trim()),
            }),
        }
    }
}
