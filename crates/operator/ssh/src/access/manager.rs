//! Lets one server manage a host at a time.
//!
//! A host lists the servers that have managed it, the current one last. A server is known by the UID of its Lease, which
//! a restore changes. One that is not listed takes over. One that is listed before the last has been replaced, and
//! stays so until its Machine is created again. Two servers therefore never take turns.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::jiff::Timestamp;
use kube::{Api, Client, ResourceExt};
use nico_api::operator::LEASE;
use nico_api::{Machine, labels};
use nico_runtime::causes::chain;

use super::Access;
use crate::access_error::AccessError;
use crate::connect::session::Session;
use crate::quote::quote;

/// Has lines of the form `server LEASE-UID MACHINE-UID ADDRESS TIME`.
const FILE: &str = "/nix/var/nio/servers";
const TIMEOUT: Duration = Duration::from_secs(30);

/// The identity of this server.
pub(super) struct ServerId {
    leases: Api<Lease>,
    cached: Mutex<Option<String>>,
}

impl ServerId {
    pub(super) fn new(client: Client, namespace: &str) -> Self {
        Self {
            leases: Api::namespaced(client, namespace),
            cached: Mutex::default(),
        }
    }

    fn cached(&self) -> Option<String> {
        self.cached
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }

    /// Returns `None` for controllers that run without leader election.
    async fn read(&self) -> kube::Result<Option<String>> {
        let uid = self.leases.get_opt(LEASE).await?.and_then(|it| it.uid());
        self.cached
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone_from(&uid);
        Ok(uid)
    }
}

#[derive(Debug, PartialEq, Eq)]
enum Standing<'a> {
    Current,
    Unlisted,
    Replaced { address: &'a str, time: &'a str },
}

fn standing<'a>(list: &'a str, server: &str, machine: &str) -> Standing<'a> {
    let entry = |line: &'a str| {
        let words = line.strip_prefix("server ")?.split(' ');
        <[&str; 4]>::try_from(Vec::from_iter(words.filter(|it| is_plain(it)))).ok()
    };
    let entries = Vec::from_iter(list.lines().filter_map(entry));
    match entries.last() {
        _ if !entries.iter().any(|it| it[..2] == [server, machine]) => Standing::Unlisted,
        Some(&[last, _, address, time]) if last != server => Standing::Replaced { address, time },
        _ => Standing::Current,
    }
}

/// Whether a word from the host may appear in a message.
fn is_plain(word: &str) -> bool {
    (1..=64).contains(&word.len()) && word.chars().all(|it| it.is_ascii_graphic())
}

impl Access {
    /// Checks that no other server has taken the host over from this one. Takes it over if this server has configured it,
    /// or is about to change it for a cluster.
    ///
    /// # Errors
    /// [`AccessError::OtherServer`], or [`AccessError::UnknownServer`] if that cannot be ruled out.
    pub async fn check_manager(
        &self,
        machine: &Machine,
        session: &Session,
    ) -> Result<(), AccessError> {
        let is_configured = machine.status.iter().any(|it| it.applied_commit.is_some());
        if !is_configured && machine.label(labels::CLUSTER).is_none() {
            return Ok(());
        }
        let (name, uid) = (machine.name_any(), machine.uid().unwrap_or_default());
        let unknown = |cause| AccessError::UnknownServer {
            machine: name.clone(),
            cause,
        };
        let read_id = async || self.server.read().await.map_err(|it| unknown(chain(&it)));
        let known = match self.server.cached() {
            None => read_id().await?,
            cached => cached,
        };
        let Some(known) = known else { return Ok(()) };
        let script = format!("echo \"client $SSH_CLIENT\"; [ ! -r {FILE} ] || cat {FILE}\n");
        let output = session.run("sh -s", script.as_bytes(), TIMEOUT).await;
        let output = output.map_err(|it| unknown(chain(&it)))?;
        let list = String::from_utf8_lossy(&output.stdout);
        if standing(&list, &known, &uid) == Standing::Current {
            return Ok(());
        }
        // The Lease may have been deleted and created again.
        let server = read_id().await?.unwrap_or(known);
        match standing(&list, &server, &uid) {
            Standing::Replaced { address, time } => {
                return Err(AccessError::OtherServer {
                    machine: name,
                    address: address.to_owned(),
                    time: time.to_owned(),
                });
            }
            Standing::Unlisted if is_configured || self.changes.is_some() => {
                let address = list
                    .lines()
                    .find_map(|it| it.strip_prefix("client ")?.split(' ').next());
                let address = address.filter(|it| is_plain(it)).unwrap_or("unknown");
                append(
                    session,
                    &format!("server {server} {uid} {address} {:.0}", Timestamp::now()),
                )
                .await;
            }
            Standing::Unlisted | Standing::Current => {}
        }
        Ok(())
    }
}

/// A failure is left to the next session, so that a host with a full disk can still be repaired.
async fn append(session: &Session, entry: &str) {
    let script = format!(
        "file={FILE}; umask 022; [ -d /nix/var ] && mkdir -p \"${{file%/*}}\" && echo {} >>\"$file\"\n",
        quote(entry)
    );
    let written = session
        .run_as_root("sh -s", script.as_bytes(), TIMEOUT)
        .await;
    if !written.is_ok_and(|it| it.success()) {
        tracing::debug!("cannot record this server on the host");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_server_that_is_not_listed_takes_over() {
        let list =
            "Welcome!\nserver old m1 10.0.0.1 then\nserver new m1 10.0.0.2 now\nserver cut-off\n";
        let replaced = Standing::Replaced {
            address: "10.0.0.2",
            time: "now",
        };
        for (server, machine, expected) in [
            ("new", "m1", Standing::Current),
            ("old", "m1", replaced),
            ("third", "m1", Standing::Unlisted),
            ("old", "m2", Standing::Unlisted),
        ] {
            assert_eq!(
                standing(list, server, machine),
                expected,
                "{server} {machine}"
            );
        }
        assert_eq!(standing("", "new", "m1"), Standing::Unlisted);
    }
}
