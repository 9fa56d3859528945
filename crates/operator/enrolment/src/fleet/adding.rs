//! Enrolls a host over SSH as a pending Machine.

use std::net::IpAddr;

use k8s_openapi::api::core::v1::Secret;
use kube::api::{ListParams, ObjectMeta};
use kube::{Api, ResourceExt};
use nico_api::names::MachineName;
use nico_api::references::SecretReference;
use nico_api::{Machine, MachineSpec, labels};
use nico_cluster_plan::plan::configuration::SSH_KEY;
use nico_process::Command;
use nico_ssh::{
    ConnectError, Credentials, Deadlines, FIND_ROOT_PROGRAM, HostKeys, NOT_ROOT, PublicKey,
    Session, connect, encode, fingerprint, quote,
};

use super::{Destination, Fleet, SCRIPT_TIMEOUT};
use crate::error::Error;
use crate::{edits, programs};

/// The name of the Secret with the SSH key that NICO generates for the machines of a namespace.
pub const KEY_SECRET: &str = "nico-machines";

const AUTHORIZE: &str = include_str!("authorize.sh");

/// Prints the host name, the boot ID and the machine ID, one per line.
const IDENTIFY: &[u8] = b"for file in /proc/sys/kernel/hostname /proc/sys/kernel/random/boot_id \
    /etc/machine-id; do echo \"$(cat $file)\"; done 2>/dev/null\n";

/// Default host names of installers, which do not identify a machine.
const GENERIC_HOST_NAMES: [&str; 3] = ["localhost", "nixos", "nixos-installer"];

impl Fleet {
    /// Returns the public key of [`KEY_SECRET`]. The Secret is created on first use.
    ///
    /// # Errors
    /// If the Secret cannot be created, or does not contain an SSH key.
    pub async fn public_key(&self) -> Result<String, Error> {
        let secret = Secret {
            metadata: ObjectMeta {
                name: Some(KEY_SECRET.to_owned()),
                ..ObjectMeta::default()
            },
            type_: Some("kubernetes.io/ssh-auth".to_owned()),
            string_data: Some([(SSH_KEY.to_owned(), nico_ssh::generate_key().to_string())].into()),
            ..Secret::default()
        };
        let secrets = Api::namespaced(self.client.clone(), &self.namespace);
        match secrets.create(&edits::post_params(), &secret).await {
            Err(kube::Error::Api(status)) if status.code == 409 => {}
            created => drop(created?),
        }
        Ok(self.public_keys(&self.pending("new", 22)).await?.concat())
    }

    /// Creates a pending Machine that pins the host's SSH host key, or returns the Machine that already has this
    /// address. If the host does not accept NICO's SSH key yet, runs the user's `ssh` with `ssh_arguments` to
    /// authorize that key.
    ///
    /// # Errors
    /// If neither NICO nor the user can log in, the host already has a Machine at another address, or the name
    /// is taken.
    pub async fn add(
        &self,
        destination: &Destination,
        name: Option<&MachineName>,
        ssh_arguments: &[String],
    ) -> Result<Machine, Error> {
        let mut machine = self.pending(&destination.host, destination.port);
        let known = self.machines().list(&ListParams::default()).await?.items;
        let has_same_address =
            |it: &&Machine| it.address() == machine.address() && it.spec.port() == destination.port;
        if let Some(same) = known.iter().find(has_same_address) {
            return Ok(same.clone());
        }
        let session = match self.log_in(&machine, destination, ssh_arguments).await {
            Err(Error::Connect(ConnectError::DnsFailure { host, source })) => {
                let namesake = known.iter().find(|it| it.name_any() == host);
                return Err(Error::Refused(match namesake.and_then(Machine::address) {
                    Some(address) => format!(
                        "cannot resolve the host name {host}; for the Machine of that name, use its address, {address}"
                    ),
                    None => format!(
                        "cannot resolve the host name {host}: {source}; check DNS, or use an IP address"
                    ),
                }));
            }
            session => session?,
        };
        let host_key = session.host_key().clone();
        let output = session.run("sh -s", IDENTIFY, SCRIPT_TIMEOUT).await?;
        session.close().await;
        let output = String::from_utf8_lossy(&output.stdout);
        // Read from the end, because the startup files of the login shell may print something first.
        let mut lines = output.lines().rev();
        let [machine_id, boot_id, host_name] = [(); 3].map(|()| lines.next().unwrap_or_default());
        // Machines in other namespaces count too, if the user may list them.
        let all = Api::<Machine>::all(self.client.clone());
        let all = all.list(&ListParams::default()).await;
        let others = all.as_ref().map_or(&known, |all| &all.items);
        let host = (&host_key, boot_id, machine_id);
        if let Some(refusal) = refusal(others, &self.namespace, host) {
            return Err(Error::Refused(refusal));
        }
        let own = name_from_host_name(host_name);
        let own = own.filter(|own| known.iter().all(|it| it.name_any() != own.as_str()));
        if let Some(name) = name.or(own.as_ref()) {
            machine.metadata.name = Some(name.to_string());
        }
        machine.spec.ssh_host_keys = vec![encode(&host_key)];
        let machine = self
            .machines()
            .create(&edits::post_params(), &machine)
            .await?;
        edits::record(
            &self.events,
            &machine,
            "Added",
            format!("added {}", destination.host),
        )
        .await;
        Ok(machine)
    }

    /// Logs in once with a password, and authorizes NICO's SSH key for root. The password is not stored.
    ///
    /// # Errors
    /// If the host rejects the password, or the user cannot become root.
    pub async fn authorize_with_password(
        &self,
        destination: &Destination,
        password: &str,
    ) -> Result<(), Error> {
        let Destination { user, host, port } = destination;
        let key = self.public_key().await?;
        let mut target = self.access.target(&self.pending(host, *port)).await?;
        target.user.clone_from(user);
        target.credentials = Credentials::default().with_password(password.to_owned().into());
        let session = match connect(&target, &Deadlines::default()).await {
            Err(ConnectError::AuthenticationFailed { .. }) => {
                return Err(Error::Refused(format!(
                    "{host} does not accept this password for {user}; check it, and that the SSH server allows passwords"
                )));
            }
            session => session?,
        };
        let command = format!("sh -s -- {}", quote(&key));
        let output = session.run_as_root(&command, AUTHORIZE.as_bytes(), SCRIPT_TIMEOUT);
        let output = output.await?;
        session.close().await;
        match output.success() {
            true => Ok(()),
            false => Err(Error::Refused(format!(
                "cannot authorize NICO's SSH key on {host}: {}",
                String::from_utf8_lossy(&output.stderr).trim()
            ))),
        }
    }

    async fn log_in(
        &self,
        machine: &Machine,
        destination: &Destination,
        ssh_arguments: &[String],
    ) -> Result<Session, Error> {
        let key = self.public_key().await?;
        let mut target = self.access.target(machine).await?;
        // A host that accepts only a revoked key needs the current one.
        target.credentials = target.credentials.without_fallback_keys();
        match connect(&target, &Deadlines::default()).await {
            Err(ConnectError::AuthenticationFailed { .. }) => {
                let host_keys = authorize(destination, &key, ssh_arguments).await?;
                if !host_keys.is_empty() {
                    target.host_keys = HostKeys::Pinned(host_keys);
                }
                Ok(connect(&target, &Deadlines::default()).await?)
            }
            session => Ok(session?),
        }
    }

    /// Builds a pending Machine that is named after its address.
    pub fn pending(&self, host: &str, port: u16) -> Machine {
        let is_address = host.parse::<IpAddr>().is_ok();
        let spec = MachineSpec {
            ip_address: is_address.then(|| host.to_owned()),
            hostname: (!is_address).then(|| host.to_owned()),
            ssh_user: "root".to_owned(),
            ssh_port: port.into(),
            ssh_key_secret_ref: Some(SecretReference {
                name: KEY_SECRET.to_owned(),
                namespace: None,
            }),
            maintenance: true,
            ..MachineSpec::default()
        };
        let mut machine = Machine::new(&name_from_address(host, port), spec);
        machine.metadata.namespace = Some(self.namespace.clone());
        machine
            .labels_mut()
            .insert(labels::ENROLMENT.to_owned(), labels::PENDING.to_owned());
        machine
    }
}

/// Explains why a host with this host key, boot ID and machine ID is not added, if one of `machines` refers to it.
fn refusal(
    machines: &[Machine],
    namespace: &str,
    (key, boot_id, machine_id): (&PublicKey, &str, &str),
) -> Option<String> {
    let name = |machine: &Machine| match machine.namespace().filter(|it| it != namespace) {
        Some(other) => format!("{other}/{}", machine.name_any()),
        None => machine.name_any(),
    };
    let originals = || machines.iter().filter(|it| it.duplicate().is_none());
    let has_ids = |it: &&Machine| {
        it.facts().boot_id() == Some(boot_id) && it.facts().machine_id() == Some(machine_id)
    };
    if let Some(same) = originals().find(has_ids) {
        return Some(format!(
            "the host already belongs to Machine {}; change the address of that Machine if the host has moved, or \
             use `nico machines rename`",
            name(same)
        ));
    }
    let (encoded, fingerprint) = (encode(key), fingerprint(key));
    let same = originals().find(|it| {
        let mut status = it.status.iter();
        it.spec.ssh_host_keys.contains(&encoded)
            || status.any(|status| status.ssh_host_key_fingerprints.contains(&fingerprint))
    })?;
    Some(format!(
        "the host has the same SSH host key as Machine {}; if the host has moved, change the address of that \
         Machine, and if it is a clone, generate a new host key",
        name(same)
    ))
}

/// Authorizes `key` for root, like `ssh-copy-id`. Returns the host's SSH host keys, which can be trusted because
/// the user's `ssh` verified the connection against its `known_hosts`.
async fn authorize(
    destination: &Destination,
    key: &str,
    ssh_arguments: &[String],
) -> Result<Vec<PublicKey>, Error> {
    let Destination { user, host, port } = destination;
    let mut script = format!("sh -c {} sh {}", quote(AUTHORIZE), quote(key));
    if user != "root" {
        let as_root = format!(
            "program=$({FIND_ROOT_PROGRAM}) || {{ echo \"{NOT_ROOT}; allow the user to run sudo or \
             doas without a password, or log in as root\" >&2; exit 1; }}; exec $program -n -- \"$@\""
        );
        script = format!("sh -c {} sh {script}", quote(&as_root));
    }
    let mut ssh = Command::new("ssh");
    ssh.args(ssh_arguments)
        .args(["-p", &port.to_string(), "-l", user, "--", host, &script]);
    let output = programs::output(&mut ssh).await?;
    let keys = output
        .lines()
        .filter_map(|line| line.parse::<PublicKey>().ok());
    Ok(keys.collect())
}

/// Returns the provisional name of a Machine whose host name is not usable.
pub(super) fn name_from_address(host: &str, port: u16) -> String {
    let port = if port == 22 {
        String::new()
    } else {
        port.to_string()
    };
    let name = format!("m-{}-{port}", host.replace(['.', ':', '_'], "-"));
    name.trim_end_matches('-').to_owned()
}

/// Returns the first label of a host name, if it is usable as a Machine name.
fn name_from_host_name(host_name: &str) -> Option<MachineName> {
    let name = host_name.trim().split('.').next()?.to_lowercase();
    name.parse()
        .ok()
        .filter(|_| !GENERIC_HOST_NAMES.contains(&&*name))
}
