//! Adds a computer that is reached over SSH as a pending Machine.

use std::net::IpAddr;

use k8s_openapi::api::core::v1::Secret;
use kube::api::{ListParams, ObjectMeta};
use kube::{Api, ResourceExt};
use nico_api::names::MachineName;
use nico_api::references::SecretReference;
use nico_api::{Machine, MachineSpec, labels};
use nico_cluster_plan::plan::configuration::SSH_KEY;
use nico_ssh::{ConnectError, Deadlines, HostKeys, PublicKey, Session, connect, encode, quote};
use tokio::process::Command;

use super::{DEADLINE, Destination, Fleet};
use crate::error::Error;
use crate::{edits, programs};

/// The Secret with the key that NICO makes for the machines of a namespace.
pub const KEY_SECRET: &str = "nico-machines";

const AUTHORIZE: &str = include_str!("authorize.sh");

/// Host names of installers, which tell no machine from another.
const NAMELESS: [&str; 3] = ["localhost", "nixos", "nixos-installer"];

impl Fleet {
    /// The public half of the key in [`KEY_SECRET`], which is made at the first use.
    ///
    /// # Errors
    /// When the Secret cannot be made, or holds something else.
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
        match secrets.create(&edits::by_hand(), &secret).await {
            Err(kube::Error::Api(status)) if status.code == 409 => {}
            made => drop(made?),
        }
        Ok(self.public_keys(&self.pending("new", 22)).await?.concat())
    }

    /// Makes a pending Machine with the host key that the computer shows, or gives the one that has its
    /// address. Where NICO's key is not accepted yet, the person's `ssh` puts it there, with `ssh_arguments`.
    ///
    /// # Errors
    /// When nobody can log in, or the name is taken.
    pub async fn add(
        &self,
        destination: &Destination,
        name: Option<&MachineName>,
        ssh_arguments: &[String],
    ) -> Result<Machine, Error> {
        let mut machine = self.pending(&destination.host, destination.port);
        let known = self.machines().list(&ListParams::default()).await?.items;
        let is_there = |it: &&Machine| {
            it.spec.address() == machine.spec.address() && it.spec.port() == destination.port
        };
        if let Some(same) = known.iter().find(is_there) {
            return Ok(same.clone());
        }
        let session = self.log_in(&machine, destination, ssh_arguments).await?;
        let host_key = encode(session.host_key());
        let answer = session.run("uname -n", b"", DEADLINE).await?;
        session.close().await;
        if let Some(same) = known
            .iter()
            .find(|it| it.spec.ssh_host_keys.contains(&host_key))
        {
            return Err(Error::Refused(format!(
                "it has the host key of Machine {}: change the address of that one, or give a cloned machine a \
                 host key of its own",
                same.name_any()
            )));
        }
        let own = own_name(&String::from_utf8_lossy(&answer.stdout));
        let own = own.filter(|own| known.iter().all(|it| it.name_any() != own.as_str()));
        if let Some(name) = name.or(own.as_ref()) {
            machine.metadata.name = Some(name.to_string());
        }
        machine.spec.ssh_host_keys = vec![host_key];
        let machine = self.machines().create(&edits::by_hand(), &machine).await?;
        edits::record(
            &self.events,
            &machine,
            "Added",
            format!("added {}", destination.host),
        )
        .await;
        Ok(machine)
    }

    async fn log_in(
        &self,
        machine: &Machine,
        destination: &Destination,
        ssh_arguments: &[String],
    ) -> Result<Session, Error> {
        let key = self.public_key().await?;
        let mut target = self.access.target(machine).await?;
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

    /// A pending Machine that is named after its address.
    fn pending(&self, host: &str, port: u16) -> Machine {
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
        let port = if port == 22 {
            String::new()
        } else {
            port.to_string()
        };
        let name = format!("m-{}-{port}", host.replace(['.', ':', '_'], "-"));
        let mut machine = Machine::new(name.trim_end_matches('-'), spec);
        machine.metadata.namespace = Some(self.namespace.clone());
        machine
            .labels_mut()
            .insert(labels::ENROLMENT.to_owned(), labels::PENDING.to_owned());
        machine
    }
}

/// Does what `ssh-copy-id` does, for root. Gives the host keys, which came over a connection that the person's
/// `known_hosts` vouches for.
async fn authorize(
    destination: &Destination,
    key: &str,
    ssh_arguments: &[String],
) -> Result<Vec<PublicKey>, Error> {
    let Destination { user, host, port } = destination;
    let sudo = if user == "root" { "" } else { "sudo -n " };
    let script = format!("{sudo}sh -c {} sh {}", quote(AUTHORIZE), quote(key));
    let mut ssh = Command::new("ssh");
    ssh.args(ssh_arguments)
        .args(["-p", &port.to_string(), "-l", user, "--", host, &script]);
    let answer = programs::output(&mut ssh).await?;
    let keys = answer
        .lines()
        .filter_map(|line| line.parse::<PublicKey>().ok());
    Ok(keys.collect())
}

/// The first label of a host name, if it can name a Machine.
fn own_name(host_name: &str) -> Option<MachineName> {
    let name = host_name.trim().split('.').next()?.to_lowercase();
    name.parse().ok().filter(|_| !NAMELESS.contains(&&*name))
}
