//! Probes a machine: opens one SSH session and runs the commands that report its state.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use kube::ResourceExt;
use nico_api::reason::MachineReason;
use nico_api::{Machine, labels};
use nico_runtime::category::{Categorized, Category};
use nico_runtime::causes::chain;
use nico_ssh::{
    Access, AccessError, ConnectError, Deadlines, HostKeys, Line, PublicKey, RunError, Session,
    Target, dial, fingerprint,
};
use serde_json::{Map, Value};
use thiserror::Error;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, timeout};

use super::settings::Settings;
use crate::departure;
use crate::facts;
use crate::metrics::machines::MachineMetrics;

/// A probe that has not connected after this time releases its concurrency slot and keeps waiting
/// for the connection, which is cheap. Unreachable machines therefore do not delay the others.
const SLOT_LIMIT_CONNECTING: Duration = Duration::from_millis(500);

/// A session that lasts longer than this releases its slot and continues, so hung machines do not
/// delay the others. The limit is high enough that a session keeps its slot if it is slow only
/// because the operator is busy.
const SLOT_LIMIT_IN_SESSION: Duration = Duration::from_secs(10);

/// Prints the store path of the running system on NixOS, and nothing elsewhere.
const CURRENT_SYSTEM: &[u8] = b"[ ! -L /run/current-system ] || readlink -f /run/current-system\n";

/// Runs a script from stdin, as root if possible, because only root can read serial numbers.
const SCRIPT_AS_ROOT: &str =
    "sh -c 'if sudo -n true 2>/dev/null; then exec sudo -n sh -s; else exec sh -s; fi'";

/// Prints the `nixos-facter` report if that tool is installed.
const FACTER: &[u8] = b"PATH=\"$PATH:/run/current-system/sw/bin\"
! command -v nixos-facter >/dev/null || nixos-facter 2>/dev/null </dev/null
";

/// Size limit of a `nixos-facter` report. Larger reports are not stored, because a Kubernetes
/// object is limited to 1.5 MB.
const MAX_FACTER_BYTES: usize = 512 * 1024;

/// The result of a probe.
#[derive(Debug)]
pub(super) struct Observed {
    /// The machine's response, or the reason why the probe failed.
    pub(super) contact: Result<Contact, Failure>,
}

/// The result of a successful probe.
#[derive(Debug)]
pub(super) struct Contact {
    /// The host key that the machine presented.
    pub(super) host_key: PublicKey,
    /// The host keys of the jump hosts, in the order of the spec.
    pub(super) jump_host_keys: Vec<PublicKey>,
    /// Fingerprints of the trusted host keys.
    pub(super) trusted: Vec<String>,
    /// The facts, if they were gathered.
    pub(super) scan: Option<Scan>,
    /// What a former cluster left behind on the machine. `None` if the check was skipped or failed.
    pub(super) leftovers: Option<Vec<String>>,
}

/// The result of gathering hardware and operating system facts.
#[derive(Debug)]
pub(super) struct Scan {
    /// The facts, or an error message.
    pub(super) facts: Result<Map<String, Value>, String>,
    /// The `nixos-facter` report, if it was requested and the tool is installed.
    pub(super) facter: Option<Map<String, Value>>,
}

/// The cause of a failed probe.
#[derive(Debug)]
pub(super) struct Failure {
    pub(super) reason: MachineReason,
    pub(super) category: Category,
    pub(super) message: String,
}

/// The optional parts of a probe.
#[derive(Clone, Copy, Debug)]
pub(super) struct ProbeOptions {
    /// Gather all facts, even if the running system is unchanged.
    pub(super) facts: bool,
    /// Also run `nixos-facter`, which takes several seconds.
    pub(super) facter: bool,
    /// Check for leftovers of a cluster that the machine was removed from.
    pub(super) leftovers: bool,
}

/// A permit to run one of the limited number of concurrent probes.
pub(super) struct Slot {
    _permit: Option<OwnedSemaphorePermit>,
}

impl Slot {
    /// Awaits `work` and returns its result together with the slot. If `work` takes longer than
    /// `limit`, the slot is released while `work` continues, and `None` is returned for the slot.
    async fn hold_for<T>(
        self,
        limit: Duration,
        work: impl Future<Output = T>,
    ) -> (T, Option<Self>) {
        let mut work = pin!(work);
        match timeout(limit, &mut work).await {
            Ok(done) => (done, Some(self)),
            Err(_) => {
                drop(self);
                (work.await, None)
            }
        }
    }
}

/// Probes machines with limited concurrency. Unresponsive machines do not count toward the limit.
pub(super) struct Prober {
    access: Access,
    deadlines: Deadlines,
    slots: Arc<Semaphore>,
    metrics: MachineMetrics,
}

impl Prober {
    pub(super) fn new(access: Access, settings: &Settings, metrics: MachineMetrics) -> Self {
        Self {
            access,
            deadlines: Deadlines {
                connect: settings.probe_connect_timeout,
                total: settings.probe_timeout,
            },
            slots: Arc::new(Semaphore::new(settings.probe_concurrency)),
            metrics,
        }
    }

    /// Waits for a free slot.
    pub(super) async fn slot(&self) -> Slot {
        Slot {
            _permit: Arc::clone(&self.slots).acquire_owned().await.ok(),
        }
    }

    /// Probes `machine`. The slot is released early if the probe is slow.
    ///
    /// # Errors
    /// Fails only on errors from the Kubernetes API. Problems with the machine, its spec or its
    /// Secrets are returned in [`Observed`].
    pub(super) async fn observe(
        &self,
        machine: &Machine,
        options: ProbeOptions,
        slot: Slot,
    ) -> Result<Observed, ProbeError> {
        let started = Instant::now();
        let contact = match self.contact(machine, options, slot).await {
            Ok(contact) => Ok(contact),
            Err(error) => Err(Failure {
                reason: match reason(&error) {
                    Some(reason) => reason,
                    None => return Err(error),
                },
                category: error.category(),
                message: describe(machine, &error),
            }),
        };
        let result = match &contact {
            Ok(_) => MachineReason::Connected,
            Err(failure) => failure.reason,
        };
        let namespace = machine.namespace().unwrap_or_default();
        self.metrics
            .connected(&namespace, result, started.elapsed());
        Ok(Observed { contact })
    }

    async fn contact(
        &self,
        machine: &Machine,
        options: ProbeOptions,
        slot: Slot,
    ) -> Result<Contact, ProbeError> {
        let target = self.access.target(machine).await;
        let target = target.map_err(ConnectError::from)?;
        let connecting = dial(&target, &self.deadlines);
        let (line, slot) = slot.hold_for(SLOT_LIMIT_CONNECTING, connecting).await;
        let line = line?;
        let slot = match slot {
            Some(slot) => slot,
            None => self.slot().await,
        };
        // Boxed to keep this future small, because many probes may be waiting to connect.
        let session = Box::pin(self.contact_over(line, &target, machine, options));
        slot.hold_for(SLOT_LIMIT_IN_SESSION, session).await.0
    }

    /// Runs the probe's session. If the host key has changed and the new key may be trusted (for
    /// example, after a requested reset), connects again and repeats the session.
    async fn contact_over(
        &self,
        line: Line,
        target: &Target,
        machine: &Machine,
        options: ProbeOptions,
    ) -> Result<Contact, ProbeError> {
        match self.run_session(line, target, machine, options).await {
            Err(ProbeError::Connect(ConnectError::HostKeyChanged {
                endpoint,
                seen,
                trusted,
            })) => {
                let retrusted = self.access.trust_anew(machine, target, &seen).await;
                match retrusted.map_err(ConnectError::from)? {
                    Some(target) => {
                        let line = dial(&target, &self.deadlines).await?;
                        self.run_session(line, &target, machine, options).await
                    }
                    None => Err(ConnectError::HostKeyChanged {
                        endpoint,
                        seen,
                        trusted,
                    }
                    .into()),
                }
            }
            other => other,
        }
    }

    /// Logs in, runs the probe's commands and closes the session.
    async fn run_session(
        &self,
        line: Line,
        target: &Target,
        machine: &Machine,
        options: ProbeOptions,
    ) -> Result<Contact, ProbeError> {
        let session = line.log_in(target).await?;
        let timeout = self.deadlines.total;
        let current = session.run("sh -s", CURRENT_SYSTEM, timeout).await?;
        if !current.success() {
            let stderr = String::from_utf8_lossy(&current.stderr).trim().to_owned();
            return Err(ProbeError::Shell {
                status: current.status,
                stderr,
            });
        }
        let current = String::from_utf8_lossy(&current.stdout);
        let scan = if options.facts || system_changed(machine, current.trim()) {
            Some(scan(&session, options.facter, timeout).await?)
        } else {
            None
        };
        let leftovers = if options.leftovers {
            departure::leftovers(&session).await.ok()
        } else {
            None
        };
        let host_key = session.host_key().clone();
        let jump_host_keys = session.jump_host_keys();
        session.close().await;
        let trusted = match &target.host_keys {
            HostKeys::Pinned(keys) => keys.iter().map(fingerprint).collect(),
            HostKeys::FirstUse => vec![fingerprint(&host_key)],
        };
        Ok(Contact {
            host_key,
            jump_host_keys,
            trusted,
            scan,
            leftovers,
        })
    }
}

/// Returns whether the running system differs from the one recorded in the facts. Always false for
/// a host that has never run NixOS.
fn system_changed(machine: &Machine, current: &str) -> bool {
    let known = machine
        .fact("nixos.currentSystem")
        .and_then(Value::as_str)
        .unwrap_or_default();
    known != current
}

async fn scan(session: &Session, facter: bool, timeout: Duration) -> Result<Scan, ProbeError> {
    let output = session
        .run(SCRIPT_AS_ROOT, facts::SCRIPT.as_bytes(), timeout)
        .await?;
    let facts = facts::parse(&output.stdout).map_err(|error| {
        let stderr = String::from_utf8_lossy(&output.stderr);
        let stderr = stderr
            .trim()
            .lines()
            .next_back()
            .unwrap_or("nothing on stderr");
        format!("{error} (exit code {}: {stderr})", output.status)
    });
    let facter = if facter {
        run_facter(session, timeout).await
    } else {
        None
    };
    Ok(Scan { facts, facter })
}

/// Runs `nixos-facter`. The report is optional, so a failure or timeout does not fail the
/// inspection.
async fn run_facter(session: &Session, timeout: Duration) -> Option<Map<String, Value>> {
    match session.run(SCRIPT_AS_ROOT, FACTER, timeout).await {
        Ok(output) if output.success() && output.stdout.len() <= MAX_FACTER_BYTES => {
            serde_json::from_slice(&output.stdout).ok()
        }
        Ok(output) => {
            let (status, bytes) = (output.status, output.stdout.len());
            tracing::debug!(status, bytes, "ignoring the nixos-facter report");
            None
        }
        Err(error) => {
            tracing::debug!(%error, "cannot run nixos-facter");
            None
        }
    }
}

/// An error that aborts a probe.
#[derive(Debug, Error)]
pub enum ProbeError {
    /// The SSH session could not be opened.
    #[error(transparent)]
    Connect(#[from] ConnectError),
    /// A command did not complete.
    #[error(transparent)]
    Run(#[from] RunError),
    /// The user's shell failed to run a trivial script.
    #[error(
        "the shell on the machine exited with code {status}: {stderr}; check that the SSH \
         user's shell works"
    )]
    Shell {
        /// The exit code.
        status: u32,
        /// The standard error output.
        stderr: String,
    },
}

impl Categorized for ProbeError {
    fn category(&self) -> Category {
        match self {
            Self::Connect(error) => error.category(),
            Self::Run(error) => error.category(),
            Self::Shell { .. } => Category::InvalidInput,
        }
    }
}

/// Returns the condition reason for a failed probe, or `None` if the Kubernetes API caused the
/// failure.
fn reason(error: &ProbeError) -> Option<MachineReason> {
    Some(match error {
        ProbeError::Connect(error) => return connect_reason(error),
        ProbeError::Run(RunError::ConnectionLost { .. }) => MachineReason::ConnectionFailed,
        ProbeError::Run(RunError::TimedOut { .. }) => MachineReason::TimedOut,
        ProbeError::Run(_) | ProbeError::Shell { .. } => MachineReason::CommandFailed,
    })
}

fn connect_reason(error: &ConnectError) -> Option<MachineReason> {
    Some(match error {
        ConnectError::Access(error) => return access_reason(error),
        // Use the cause's reason. The message already names the jump host.
        ConnectError::JumpHost(error) => match error.cause() {
            Some(cause) => return connect_reason(cause),
            None => MachineReason::Unreachable,
        },
        ConnectError::DnsFailure { .. } => MachineReason::DnsFailure,
        ConnectError::ConnectionRefused { .. } => MachineReason::ConnectionRefused,
        ConnectError::Unreachable { .. } => MachineReason::Unreachable,
        ConnectError::TimedOut { .. } => MachineReason::TimedOut,
        ConnectError::ConnectionFailed { .. } => MachineReason::ConnectionFailed,
        ConnectError::HostKeyChanged { .. } => MachineReason::HostKeyChanged,
        ConnectError::MissingCredentials { .. } => MachineReason::MissingCredentials,
        ConnectError::AuthenticationFailed { .. } => MachineReason::AuthenticationFailed,
    })
}

fn access_reason(error: &AccessError) -> Option<MachineReason> {
    match error {
        AccessError::NoAddress { .. } | AccessError::InvalidHostKey { .. } => {
            Some(MachineReason::InvalidSpec)
        }
        AccessError::NoCredentials { .. }
        | AccessError::SecretNotFound { .. }
        | AccessError::KeyNotFound { .. } => Some(MachineReason::MissingCredentials),
        AccessError::CrossNamespace { .. } => Some(MachineReason::CrossNamespaceSecret),
        AccessError::NotText { .. } | AccessError::InvalidKey { .. } => {
            Some(MachineReason::InvalidCredentials)
        }
        AccessError::DamagedPin { .. } => Some(MachineReason::HostKeyChanged),
        AccessError::PinnedOtherwise { .. } | AccessError::Api { .. } => None,
    }
}

/// Returns the condition message for a failed probe, including how to fix a changed host key.
fn describe(machine: &Machine, error: &ProbeError) -> String {
    let mut message = chain(error);
    if let ProbeError::Connect(ConnectError::HostKeyChanged { seen, .. }) = error {
        message.push_str("; ");
        message.push_str(&host_key_hint(machine, seen));
    }
    message
}

/// Explains how to accept a changed host key.
fn host_key_hint(machine: &Machine, seen: &PublicKey) -> String {
    if machine.spec.ssh_host_keys.is_empty() {
        format!(
            "if the machine was reinstalled, verify the fingerprint with `ssh-keygen -lf \
             /etc/ssh/ssh_host_ed25519_key.pub` on its console, then set the annotation {}: \
             \"{}\"",
            labels::RESET_HOST_KEY,
            fingerprint(seen)
        )
    } else {
        "if the new key is correct, add it to spec.sshHostKeys".to_owned()
    }
}
