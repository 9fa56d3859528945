//! Lets OpenSSH connect to a host. The private key is served by NICO's in-process SSH agent, and a
//! generated configuration trusts only the verified host key. If the login needs a password (which
//! cannot be passed to `ssh`) or a jump host, `ssh` connects to a local bridge instead, which
//! forwards the session through NICO's own SSH client.

use std::path::{Path, PathBuf};
use std::{fmt, io};

use nico_ssh::{Agent, Bridge, Deadlines, Proof, PublicKey, Session, Target};

use super::error::NixError;

/// The host alias in the `ssh` configuration. With an alias, `nix` gets the same URL for every
/// machine and never sees addresses that it cannot parse, such as IPv6 addresses or custom ports.
pub(super) const ALIAS: &str = "nio-target";

/// The alias of the bridge to the jump hosts.
pub(super) const JUMP_ALIAS: &str = "nio-jump";

/// A host that child processes can reach with `ssh`.
pub(crate) struct Destination {
    pub(super) configuration: PathBuf,
    pub(super) display_name: String,
    _transport: Transport,
}

/// The agent or bridge, which must stay alive while the destination is in use.
enum Transport {
    Agent(Agent),
    Bridge(Bridge),
}

impl Destination {
    /// Prepares `ssh` access to `target` with the host key and credentials that `session` used.
    /// Writes the `ssh` configuration and `known_hosts` to `directory`. These files contain no
    /// secrets, and the caller removes them.
    ///
    /// # Errors
    /// [`NixError::Agent`], [`NixError::Bridge`] or [`NixError::Storage`].
    pub(crate) async fn prepare(
        target: &Target,
        session: &Session,
        directory: &Path,
    ) -> Result<Self, NixError> {
        let host_key = session.host_key();
        let transport = match session.proof() {
            Proof::Key if target.jump.is_none() => {
                let agent = Agent::start(&target.credentials).await;
                Transport::Agent(agent.map_err(NixError::Agent)?)
            }
            Proof::Key | Proof::Password => {
                let bridge = Bridge::open(target, host_key, &Deadlines::default()).await;
                Transport::Bridge(bridge.map_err(NixError::Bridge)?)
            }
        };
        let (address, port, host_key, agent) = match &transport {
            Transport::Agent(agent) => (target.address.clone(), target.port, host_key, agent),
            Transport::Bridge(bridge) => {
                let address = bridge.address();
                let host_key = bridge.host_key();
                (
                    address.ip().to_string(),
                    address.port(),
                    host_key,
                    bridge.agent(),
                )
            }
        };
        let known_hosts = directory.join("known_hosts");
        let configuration = directory.join("ssh_config");
        write(&known_hosts, &known_hosts_line(ALIAS, host_key)).await?;
        let text = SshConfig {
            address: &address,
            port,
            user: &target.user,
            authentication: Authentication::Agent(agent.socket()),
            known_hosts: &known_hosts,
            jump: None,
        };
        text.write(&configuration).await?;
        Ok(Self {
            configuration,
            display_name: format!("{}@{}", target.user, target.address),
            _transport: transport,
        })
    }
}

/// Formats a host key as a `known_hosts` line.
pub(super) fn known_hosts_line(alias: &str, key: &PublicKey) -> String {
    let key = PublicKey::new(key.key_data().clone(), "");
    let encoded = key.to_openssh().unwrap_or_default();
    format!("{alias} {}\n", encoded.trim_end())
}

/// The `ssh` configuration for one host. `Display` renders the file.
pub(super) struct SshConfig<'a> {
    pub(super) address: &'a str,
    pub(super) port: u16,
    pub(super) user: &'a str,
    pub(super) authentication: Authentication<'a>,
    pub(super) known_hosts: &'a Path,
    /// The bridge to the jump hosts. Its host key must be in `known_hosts`.
    pub(super) jump: Option<&'a Bridge>,
}

/// The authentication method for `ssh`.
pub(super) enum Authentication<'a> {
    /// Only the keys of the agent at this socket.
    Agent(&'a Path),
    /// A password that `sshpass` enters at the prompt.
    Password,
}

impl fmt::Display for SshConfig<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            address,
            port,
            user,
            ..
        } = self;
        self.host(formatter, ALIAS, address, *port, user)?;
        match self.authentication {
            Authentication::Agent(socket) => with_agent(formatter, socket)?,
            Authentication::Password => write!(
                formatter,
                "\x20 IdentityAgent none\n\x20 NumberOfPasswordPrompts 1\n"
            )?,
        }
        let Some(jump) = self.jump else {
            return Ok(());
        };
        writeln!(formatter, "\x20 ProxyJump {JUMP_ALIAS}")?;
        let at = jump.address();
        let address = at.ip().to_string();
        self.host(formatter, JUMP_ALIAS, &address, at.port(), "nico")?;
        with_agent(formatter, jump.agent().socket())
    }
}

impl SshConfig<'_> {
    /// Writes the file. The address and the user come from a Machine, which an older CRD may not have validated, and a
    /// line break in either could add a `ProxyCommand`.
    pub(super) async fn write(&self, path: &Path) -> Result<(), NixError> {
        let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "._-:@$".contains(letter);
        let mut values = [self.address, self.user].into_iter();
        if let Some(value) = values.find(|value| !value.chars().all(is_plain)) {
            let problem = format!("{value:?} is not a valid address or user name");
            return Err(NixError::Storage {
                path: path.display().to_string(),
                source: io::Error::new(io::ErrorKind::InvalidInput, problem),
            });
        }
        write(path, &self.to_string()).await
    }

    fn host(
        &self,
        formatter: &mut fmt::Formatter<'_>,
        alias: &str,
        address: &str,
        port: u16,
        user: &str,
    ) -> fmt::Result {
        let known_hosts = self.known_hosts.display();
        write!(
            formatter,
            "Host {alias}\n\
             \x20 HostName {address}\n\
             \x20 Port {port}\n\
             \x20 User {user}\n\
             \x20 HostKeyAlias {alias}\n\
             \x20 UserKnownHostsFile \"{known_hosts}\"\n\
             \x20 GlobalKnownHostsFile /dev/null\n\
             \x20 StrictHostKeyChecking yes\n\
             \x20 UpdateHostKeys no\n\
             \x20 IdentityFile none\n\
             \x20 ControlMaster no\n\
             \x20 ControlPath none\n\
             \x20 ConnectTimeout 15\n\
             \x20 ServerAliveInterval 15\n\
             \x20 ServerAliveCountMax 4\n"
        )
    }
}

fn with_agent(formatter: &mut fmt::Formatter<'_>, socket: &Path) -> fmt::Result {
    write!(
        formatter,
        "\x20 IdentityAgent \"{}\"\n\
         \x20 PasswordAuthentication no\n\
         \x20 KbdInteractiveAuthentication no\n\
         \x20 BatchMode yes\n",
        socket.display()
    )
}

/// Writes a file in an attempt's workspace.
pub(super) async fn write(path: &Path, text: &str) -> Result<(), NixError> {
    tokio::fs::write(path, text)
        .await
        .map_err(|source| NixError::Storage {
            path: path.display().to_string(),
            source,
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_machine_cannot_add_an_option_to_the_ssh_configuration() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("ssh_config");
        for (address, user, is_written) in [
            ("host\nProxyCommand true", "root", false),
            ("host", "root\nProxyCommand true", false),
            ("fd00::1", "build-1.a_b$", true),
        ] {
            let config = SshConfig {
                address,
                port: 22,
                user,
                authentication: Authentication::Password,
                known_hosts: &path,
                jump: None,
            };
            assert_eq!(config.write(&path).await.is_ok(), is_written);
            assert_eq!(path.exists(), is_written);
        }
    }
}
