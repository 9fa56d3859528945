//! Probes a machine: opens one SSH session and runs the commands that report its state.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::machine::Certificate;
use nico_api::reason::MachineReason;
use nico_api::{Machine, labels};
use nico_runtime::category::{Categorized, Category};
use nico_ssh::{
    Access, ConnectError, Deadlines, HostKeys, Line, PublicKey, Session, Target, connect, dial,
    fingerprint,
};
use serde_json::{Map, Value};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, timeout};

use super::duplicates::{Duplicate, Ids};
use super::probe_error::{ProbeError, describe, reason};
use super::schedule;
use super::settings::Settings;
use crate::departure;
use crate::facts::{self, identity::Identity};
use crate::metrics::machines::MachineMetrics;

/// A probe that has not connected after this time releases its concurrency slot and keeps waiting
/// for the connection, which is cheap. Unreachable machines therefore do not delay the others.
const SLOT_LIMIT_CONNECTING: Duration = Duration::from_millis(500);

/// A session that lasts longer than this releases its slot and continues, so hung machines do not
/// delay the others. The limit is high enough that a session keeps its slot if it is slow only
/// because the operator is busy.
const SLOT_LIMIT_IN_SESSION: Duration = Duration::from_secs(10);

/// Runs a script from stdin, as root if possible, because only root can read serial numbers.
const SCRIPT_AS_ROOT: &str = "sh -c 'for program in sudo doas; do \
    if $program -n -- sh -c : </dev/null 2>/dev/null; then exec $program -n -- sh -s; fi; \
    done; exec sh -s'";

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
    /// Whether this process runs on the host, and cannot leave it by itself.
    pub(super) runs_nico: bool,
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
    pub(super) identity: Identity,
    /// Set by the comparison with the other Machines, which follows the session.
    pub(super) duplicate: Option<Duplicate>,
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
    /// The certificate of Kubernetes that expires first.
    pub(super) certificate: Option<Certificate>,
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
    /// Log in, even if the session of the last probe is still open.
    pub(super) login: bool,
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
    interval: Duration,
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
            interval: settings.discovery_interval,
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
        let is_own = match &contact {
            Ok(contact) => {
                (contact.identity.boot_id.as_deref()).is_some_and(nico_power::is_own_boot)
            }
            // A server that was restored elsewhere must not take a lost host for its own.
            Err(_) => machine.runs_nico() && nico_power::is_own_host(machine),
        };
        // A drain moves a Pod to another node, so its host needs no special care.
        let is_pod = std::env::var_os("KUBERNETES_SERVICE_HOST").is_some();
        Ok(Observed {
            contact,
            runs_nico: is_own && !is_pod,
        })
    }

    /// Reads the current IDs of a Machine's host. Returns `None` if it is unreachable.
    pub(super) async fn ids(&self, machine: &Machine) -> Option<Ids> {
        let target = self.access.target(machine).await.ok()?;
        let session = Box::pin(connect(&target, &self.deadlines)).await.ok()?;
        let output = Identity::query(&session, self.deadlines.total).await.ok()?;
        let host_keys = vec![fingerprint(session.host_key())];
        session.close().await;
        let identity = Identity::parse(&output.stdout);
        Some(Ids {
            boot_id: Some(identity.boot_id?),
            machine_id: identity.machine_id,
            system_uuid: None,
            host_keys,
        })
    }

    async fn contact(
        &self,
        machine: &Machine,
        options: ProbeOptions,
        slot: Slot,
    ) -> Result<Contact, ProbeError> {
        let target = self.access.target(machine).await;
        let target = target.map_err(ConnectError::from)?;
        let kept = Box::pin(self.contact_again(&target, machine, options));
        let (contact, slot) = slot.hold_for(SLOT_LIMIT_IN_SESSION, kept).await;
        if let Some(contact) = contact {
            return Ok(contact);
        }
        let slot = slot.unwrap_or(Slot { _permit: None });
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

    /// Probes over the session of the last probe. After any failure, and on a host with another system, only a login counts.
    async fn contact_again(
        &self,
        target: &Target,
        machine: &Machine,
        options: ProbeOptions,
    ) -> Option<Contact> {
        let is_trusted = |it: &Session| matches!(&target.host_keys, HostKeys::Pinned(keys) if keys.iter().any(|key| key.key_data() == it.host_key().key_data()));
        let session = self
            .access
            .resume_reading(machine)
            .await
            .filter(|it| !options.login && is_trusted(it))?;
        let contact = self.query(&session, target, machine, options).await.ok();
        let contact = contact.filter(|it| !are_facts_outdated(machine, &it.identity))?;
        self.put_away(machine, session).await;
        Some(contact)
    }

    /// Keeps the session to a node, unless the next probe has to log in.
    async fn put_away(&self, machine: &Machine, session: Session) {
        let unused = match machine.label(labels::CLUSTER).is_some()
            && schedule::may_skip_login(session.age(), self.interval)
        {
            true => self
                .access
                .keep_for_reading(machine, session, self.interval * 2),
            false => Some(session),
        };
        if let Some(session) = unused {
            session.close().await;
        }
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

    /// Logs in, and runs the probe's commands.
    async fn run_session(
        &self,
        line: Line,
        target: &Target,
        machine: &Machine,
        options: ProbeOptions,
    ) -> Result<Contact, ProbeError> {
        let session = line.log_in(target).await?;
        let contact = self.query(&session, target, machine, options).await?;
        self.put_away(machine, session).await;
        Ok(contact)
    }

    async fn query(
        &self,
        session: &Session,
        target: &Target,
        machine: &Machine,
        options: ProbeOptions,
    ) -> Result<Contact, ProbeError> {
        let timeout = self.deadlines.total;
        let current = Identity::query(session, timeout).await?;
        if !current.success() {
            let stderr = String::from_utf8_lossy(&current.stderr).trim().to_owned();
            return Err(ProbeError::Shell {
                status: current.status,
                stderr,
            });
        }
        let managed = self.access.check_manager(machine, session).await;
        managed.map_err(ConnectError::from)?;
        let identity = Identity::parse(&current.stdout);
        let scan = if options.facts || are_facts_outdated(machine, &identity) {
            let mut scan = scan(session, options.facter, timeout).await?;
            if machine.label(labels::CLUSTER).is_some() {
                let script = nico_distribution::script::read_certificates();
                let read = session.run(SCRIPT_AS_ROOT, script.as_bytes(), timeout);
                scan.certificate = certificate(&read.await?.stdout);
            }
            Some(scan)
        } else {
            None
        };
        let leftovers = if options.leftovers {
            departure::leftovers(session).await.ok()
        } else {
            None
        };
        let host_key = session.host_key().clone();
        let jump_host_keys = session.jump_host_keys();
        let trusted = match &target.host_keys {
            HostKeys::Pinned(keys) => keys.iter().map(fingerprint).collect(),
            HostKeys::FirstUse => vec![fingerprint(&host_key)],
        };
        Ok(Contact {
            host_key,
            jump_host_keys,
            trusted,
            identity,
            duplicate: None,
            scan,
            leftovers,
        })
    }
}

/// Returns whether the host has rebooted, switched its system or renewed its machine ID since the
/// facts were gathered.
fn are_facts_outdated(machine: &Machine, identity: &Identity) -> bool {
    let facts = machine.facts();
    let differs = |now: &Option<String>, known| now.is_some() && now.as_deref() != known;
    facts.nixos().current_system != identity.current_system.as_deref()
        || differs(&identity.boot_id, facts.boot_id())
        || differs(&identity.machine_id, facts.machine_id())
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
    Ok(Scan {
        facts,
        facter,
        certificate: None,
    })
}

fn certificate(output: &[u8]) -> Option<Certificate> {
    let first = nico_distribution::Certificate::first_to_expire(&String::from_utf8_lossy(output))?;
    let time = |second| Timestamp::from_second(second).ok().map(Time);
    Some(Certificate {
        not_before: time(first.not_before)?,
        not_after: time(first.not_after)?,
        file: first.file,
    })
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
