//! The machines of one namespace: adds them, accepts them, lets them blink.

mod adding;
mod destination;
mod reboot;

use std::time::Duration;

use k8s_openapi::api::coordination::v1::Lease;
use kube::api::{DeleteParams, ListParams};
use kube::{Api, Client, ResourceExt};
use nico_api::names::MachineName;
use nico_api::{Machine, labels, operator};
use nico_runtime::events::Events;
use nico_ssh::{Access, ConnectError, Deadlines, Session};
use nico_terminal::text::printable;

use crate::edits::{self, LabelChanges};
use crate::error::Error;
pub use adding::KEY_SECRET;
pub use destination::Destination;

const BLINK: &str = include_str!("blink.sh");

/// How long a script may take on a machine.
const DEADLINE: Duration = Duration::from_secs(60);

/// The machines of one namespace.
pub struct Fleet {
    client: Client,
    namespace: String,
    access: Access,
    events: Events,
}

impl Fleet {
    /// Reaches the machines with the host keys that the operator has pinned, beside its Lease. Events name
    /// `reporter` as the one who acted.
    ///
    /// # Errors
    /// When the Leases cannot be listed.
    pub async fn open(client: Client, namespace: &str, reporter: &str) -> Result<Self, Error> {
        let by_name = ListParams::default().fields(&format!("metadata.name={}", operator::LEASE));
        let leases = Api::<Lease>::all(client.clone()).list(&by_name).await?;
        let leading = leases
            .iter()
            .max_by_key(|it| it.spec.as_ref().map(|spec| &spec.renew_time));
        let of_operator = leading.and_then(|lease| lease.metadata.namespace.as_deref());
        Ok(Self {
            access: Access::new(client.clone(), of_operator.unwrap_or(namespace), false),
            events: Events::new(client.clone(), reporter),
            namespace: namespace.to_owned(),
            client,
        })
    }

    /// The Machines in the API.
    pub fn machines(&self) -> Api<Machine> {
        Api::namespaced(self.client.clone(), &self.namespace)
    }

    /// A pending machine as it is when it was accepted. Pure.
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

    /// Lets clusters select a pending machine. Under another name it is a new object; asking again ends what
    /// was cut off in between.
    ///
    /// # Errors
    /// When the machine is not pending, the name is taken, or Git owns what would change.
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
                "Machine {pending} is accepted already"
            )));
        }
        let accepted = if name.is_none_or(|name| name.as_str() == pending) {
            let accept = |machine: &mut Machine| *machine = Self::accepted(machine, None, changes);
            edits::edit_unless_in_git(&api, pending, "/f:spec/f:maintenance", accept).await?
        } else {
            let renamed = self
                .recreate(Self::accepted(&machine, name, changes))
                .await?;
            api.delete(pending, &DeleteParams::default()).await?;
            renamed
        };
        let note = format!("accepted {pending} as Machine {}", accepted.name_any());
        edits::record(&self.events, &accepted, "Accepted", note).await;
        Ok(accepted)
    }

    async fn recreate(&self, wanted: Machine) -> Result<Machine, Error> {
        edits::refuse_if_in_git(&wanted, "/f:spec")?;
        let name = wanted.name_any();
        match self.machines().get_opt(&name).await? {
            Some(same) if same.spec == wanted.spec => Ok(same),
            Some(_) => Err(Error::Refused(format!(
                "another Machine is named {name}; choose another name"
            ))),
            None => {
                let mut machine = Machine::new(&name, wanted.spec);
                machine.metadata.labels = wanted.metadata.labels;
                Ok(self.machines().create(&edits::by_hand(), &machine).await?)
            }
        }
    }

    /// Reads the disks of a machine in bursts for ten seconds, so that their light shows which box it is.
    ///
    /// # Errors
    /// When it cannot be reached, or no disk can be read.
    pub async fn blink(&self, name: &str) -> Result<(), Error> {
        let machine = self.machines().get(name).await?;
        self.run(&machine, BLINK).await?;
        edits::record(
            &self.events,
            &machine,
            "Blinked",
            "let the disk light blink".to_owned(),
        )
        .await;
        Ok(())
    }

    /// Logs in to a machine as the operator does.
    ///
    /// # Errors
    /// When there is no such Machine, or it cannot be reached.
    pub async fn session(&self, name: &str) -> Result<Session, Error> {
        let machine = self.machines().get(name).await?;
        Ok(self.access.connect(&machine, &Deadlines::default()).await?)
    }

    /// Trusts the host key that a machine shows now, provided that it has this fingerprint.
    ///
    /// # Errors
    /// When it shows another one, or Git owns the keys in its spec.
    pub async fn trust(&self, name: &str, fingerprint: &str) -> Result<Machine, Error> {
        let (api, deadlines) = (self.machines(), Deadlines::default());
        let machine = api.get(name).await?;
        let shown = match self.access.connect(&machine, &deadlines).await {
            Err(ConnectError::HostKeyChanged { seen, .. }) => *seen,
            session => session?.host_key().clone(),
        };
        if nico_ssh::fingerprint(&shown) != fingerprint {
            return Err(Error::Refused(format!(
                "the host key that {name} shows has another fingerprint"
            )));
        }
        match machine.spec.ssh_host_keys.is_empty() {
            true => edits::annotate(&api, name, labels::RESET_HOST_KEY, fingerprint).await,
            false => {
                edits::edit(&api, name, |it| {
                    it.spec.ssh_host_keys = vec![nico_ssh::encode(&shown)];
                })
                .await
            }
        }
    }

    /// The public keys with which NICO logs in to a machine; none where it has only a password.
    pub(crate) async fn public_keys(&self, machine: &Machine) -> Result<Vec<String>, Error> {
        let target = self.access.target(machine).await?;
        Ok(target
            .credentials
            .public_keys()
            .map(nico_ssh::encode)
            .collect())
    }

    /// The output of a script that ran as root.
    pub(crate) async fn run(&self, machine: &Machine, script: &str) -> Result<String, Error> {
        let session = self.access.connect(machine, &Deadlines::default()).await?;
        let output = session
            .run_as_root("sh -s", script.as_bytes(), DEADLINE)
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
