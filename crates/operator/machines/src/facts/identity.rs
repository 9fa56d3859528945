//! Reads which host a session is connected to, and records on the host for which Machine it was
//! last configured.

use std::time::Duration;

use kube::ResourceExt;
use nico_api::Machine;
use nico_ssh::{Output, RunError, Session, quote};

use super::text;

/// The file with the host's [`Owner`]. It is kept beside the system profile, so that it survives a
/// boot even on a host that keeps nothing but `/nix`.
const OWNER_FILE: &str = "/nix/var/nio/owner";

const SCRIPT: &str = include_str!("identity.sh");

/// Timeout for writing or removing the owner file.
const WRITE_TIMEOUT: Duration = Duration::from_secs(30);

/// The state of a host at the moment of reading.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Identity {
    pub(crate) boot_id: Option<String>,
    pub(crate) machine_id: Option<String>,
    /// Store path of the running system.
    pub(crate) current_system: Option<String>,
    /// Store path of the system that the host boots next.
    pub(crate) boot_default: Option<String>,
    /// `None` if no configuration was applied since the last reset, or only by a version of NICO
    /// that did not record it.
    pub(crate) owner: Option<Owner>,
}

/// The objects for which a configuration was last applied to a host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Owner {
    pub(crate) namespace: String,
    pub(crate) machine: String,
    pub(crate) machine_uid: String,
    pub(crate) configuration: String,
    /// Store path of the system that was applied.
    pub(crate) system: String,
}

impl Identity {
    /// Runs the script that [`Identity::parse`] understands.
    ///
    /// # Errors
    /// [`RunError`].
    pub(crate) async fn query(session: &Session, timeout: Duration) -> Result<Output, RunError> {
        let script = format!("owner_file={OWNER_FILE}\n{SCRIPT}");
        session.run("sh -s", script.as_bytes(), timeout).await
    }

    /// Parses the output of [`Identity::query`]. Unknown lines are ignored.
    pub(crate) fn parse(output: &[u8]) -> Self {
        let mut identity = Self::default();
        for line in String::from_utf8_lossy(output).lines() {
            match line.split_once(' ') {
                Some(("boot", value)) => identity.boot_id = text(value),
                Some(("machine", value)) => identity.machine_id = text(value),
                Some(("profile", value)) => identity.boot_default = text(value),
                Some(("owner", value)) => identity.owner = Owner::parse(value),
                None if line.starts_with('/') => identity.current_system = text(line),
                _ => {}
            }
        }
        identity
    }

    /// Returns whether the host runs `system`, or will after its next boot.
    pub(crate) fn has_system(&self, system: &str) -> bool {
        [&self.current_system, &self.boot_default]
            .into_iter()
            .any(|it| it.as_deref() == Some(system))
    }
}

impl Owner {
    fn parse(line: &str) -> Option<Self> {
        // The names become part of API requests and messages.
        let is_plain = |word: &&str| {
            let is_plain = |it: char| it.is_ascii_alphanumeric() || "-.".contains(it);
            word.len() <= super::MAX_TEXT && word.chars().all(is_plain)
        };
        let mut words = line.split_whitespace();
        let mut name = || words.next().filter(is_plain).map(str::to_owned);
        Some(Self {
            namespace: name()?,
            machine: name()?,
            machine_uid: name()?,
            configuration: name()?,
            system: text(words.next()?)?,
        })
    }

    /// Returns whether the owner has the namespace and name of `machine`.
    pub(crate) fn is_named_like(&self, machine: &Machine) -> bool {
        machine.metadata.namespace.as_ref() == Some(&self.namespace)
            && machine.metadata.name.as_ref() == Some(&self.machine)
    }

    /// Records on the host that `configuration` has applied the system that `link` points to.
    ///
    /// # Errors
    /// [`RunError`].
    pub(crate) async fn write(
        session: &Session,
        machine: &Machine,
        configuration: &str,
        link: &str,
    ) -> Result<Output, RunError> {
        let (namespace, uid) = (machine.namespace(), machine.uid());
        let (namespace, uid) = (namespace.unwrap_or_default(), uid.unwrap_or_default());
        let names = format!("{namespace} {} {uid} {configuration}", machine.name_any());
        let script = format!(
            "file={OWNER_FILE}; umask 022; mkdir -p \"${{file%/*}}\" &&\n\
             echo {} \"$(readlink -f {link})\" >\"$file.new\" && mv \"$file.new\" \"$file\"\n",
            quote(&names)
        );
        let written = session.run_as_root("sh -s", script.as_bytes(), WRITE_TIMEOUT);
        written.await
    }

    /// Removes the record from a host that was reset.
    ///
    /// # Errors
    /// [`RunError`].
    pub(crate) async fn remove(session: &Session) -> Result<Output, RunError> {
        let command = format!("rm -f {OWNER_FILE}");
        session.run_as_root(&command, b"", WRITE_TIMEOUT).await
    }
}
