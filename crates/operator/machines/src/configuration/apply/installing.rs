//! The full installation step: installs a machine, or checks the result of an earlier installation.

use std::time::{Duration, Instant};

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_runtime::category::{Categorized, Category};
use nico_runtime::events::{Event, EventKind};
use nico_ssh::{ConnectError, Deadlines, Proof, PublicKey, Session, Target};
use serde_json::{Map, Value};

use super::super::install::disks::{self, Disks, Mark};
use super::super::install::occupied::{self, Circumstances};
use super::super::install::{self, Installation, Refusal};
use super::super::workspace::Workspace;
use super::sessions::RECONNECT;
use super::{Run, StepError};
use crate::claim;
use crate::facts;
use crate::nix::anywhere::{self, MARK};
use crate::nix::{NixError, Tree};

/// Maximum time from the installer's final reboot until the SSH server responds. Servers can spend
/// many minutes on memory tests.
const BOOT_PATIENCE: Duration = Duration::from_secs(1200);

/// Maximum wait for an unreachable machine while checking an interrupted installation.
const FIND_OUT_PATIENCE: Duration = Duration::from_secs(60);

/// Timeout for short commands, such as gathering facts.
const QUESTION_DEADLINE: Duration = Duration::from_secs(60);

/// Timeout for inspecting the disks, which may have to spin up first.
const DISKS_DEADLINE: Duration = Duration::from_secs(180);

/// A machine that passed the preflight checks: its connection details and a hardware summary.
struct Preflight {
    target: Target,
    host_key: PublicKey,
    proof: Proof,
    summary: String,
}

impl Run<'_> {
    /// Decides whether this attempt performs a full installation.
    pub(super) fn installation(&self) -> Installation {
        install::decide(
            self.configuration,
            &self.attempt.machine,
            self.progress.status(),
            self.attempt.wanted.request.purpose,
        )
    }

    /// Installs the machine, or checks whether an earlier installation completed. On success the
    /// machine runs the installed system, which in the second case may be an older one.
    pub(super) async fn install(
        &mut self,
        installation: &Installation,
        workspace: &Workspace,
    ) -> Result<(), StepError> {
        match installation {
            Installation::NotWanted => return Ok(()),
            Installation::Begin => self.begin(workspace).await?,
            Installation::FindOut { began } => self.find_out(began).await?,
        }
        let machine = &self.attempt.machine;
        let client = &self.world.context.client;
        claim::mark_installed(client, machine, &self.configuration.name_any()).await?;
        self.progress.installed();
        Ok(self.write().await?)
    }

    async fn begin(&mut self, workspace: &Workspace) -> Result<(), StepError> {
        // Check all prerequisites before the disk is erased.
        self.world.nix.installer()?;
        let preflight = self.cancellable(self.preflight()).await?;
        if self.stop.is_cancelled() {
            return Err(self.interrupted());
        }
        let began = Time(whole_seconds(Timestamp::now()));
        self.progress.install_begins(began.0, &preflight.summary);
        self.write().await?;
        self.announce(&preflight.summary).await;

        let installer = self.run_installer(workspace, &preflight, &began);
        let outcome = match self.reporting(installer).await {
            Ok(()) => self.await_mark(&began, BOOT_PATIENCE, true).await,
            Err(error) => Err(error.into()),
        };
        outcome.map_err(|cause| StepError::NotInstalled {
            cause: Box::new(cause),
            began,
        })
    }

    async fn find_out(&self, began: &Time) -> Result<(), StepError> {
        self.await_mark(began, FIND_OUT_PATIENCE, false)
            .await
            .map_err(|cause| StepError::NotInstalled {
                cause: Box::new(StepError::Unfinished {
                    began: began.clone(),
                    seen: Box::new(cause),
                }),
                began: began.clone(),
            })
    }

    /// Checks that this is the expected machine and that it meets the installer's requirements.
    async fn preflight(&self) -> Result<Preflight, StepError> {
        let machine = &self.attempt.machine;
        let access = &self.world.access;
        let session = access.connect(machine, &Deadlines::default()).await?;
        let said = session
            .run_as_root("sh -s", facts::SCRIPT.as_bytes(), QUESTION_DEADLINE)
            .await
            .map_err(|error| StepError::Preflight(error.to_string()))?;
        let facts =
            facts::parse(&said.stdout).map_err(|error| StepError::Preflight(error.to_string()))?;
        let mut summary = install::preflight(machine, &facts)?;
        let seen = look_at_disks(&session).await?;
        if let Some(unseen) = seen.unseen() {
            summary = format!("{summary}; not inspected: {unseen}");
        }
        // A user who asks to repeat a recorded installation already knows what is on the disk.
        if self.progress.status().full_install_started_time.is_none() {
            self.refuse_occupied(&seen, &facts)?;
        }
        let (host_key, proof) = (session.host_key().clone(), session.proof());
        session.close().await;
        let target = access.target(machine).await.map_err(ConnectError::from)?;
        Ok(Preflight {
            target,
            host_key,
            proof,
            summary,
        })
    }

    /// Refuses to erase an installation that this object has no record of, unless the user has
    /// explicitly requested it.
    fn refuse_occupied(&self, seen: &Disks, facts: &Map<String, Value>) -> Result<(), Refusal> {
        let name_of = |uid: &str| {
            let all = self.world.store.state();
            let mut all = all.iter().filter_map(|object| object.0.as_ref().ok());
            all.find(|other| other.uid().as_deref() == Some(uid))
                .map(occupied::full_name)
        };
        occupied::check(
            seen,
            &Circumstances {
                configuration: self.configuration,
                machine: &self.attempt.machine,
                facts,
                name_of,
                now: Timestamp::now(),
            },
        )?;
        Ok(())
    }

    async fn run_installer(
        &self,
        workspace: &Workspace,
        preflight: &Preflight,
        began: &Time,
    ) -> Result<(), NixError> {
        let request = &self.attempt.wanted.request;
        let (root, entry) = (workspace.tree(), workspace.path().join("entry"));
        let tree = Tree {
            root: &root,
            directory: &request.directory,
            entry: &entry,
            provenance: &self.provenance(),
        };
        let host = anywhere::Host {
            target: &preflight.target,
            host_key: &preflight.host_key,
            proof: preflight.proof,
            directory: workspace.path(),
            mark: &format!("{}\n", self.mark(began)),
        };
        let mut redactor = self.redactor.clone();
        let credentials = &preflight.target.credentials;
        credentials.expose_password(|password| redactor.add(password));
        let namespace = self.configuration.namespace().unwrap_or_default();
        let name = self.configuration.name_any();
        let machine = self.attempt.machine.name_any();
        let say = |line: &str| {
            tracing::info!(namespace, name, machine, line, "nixos-anywhere");
            if let Some(phase) = anywhere::phase(line) {
                self.tell.send_replace(Some(phase.to_owned()));
            }
        };
        self.world
            .nix
            .install_from_scratch(&tree, &request.attribute, &host, &redactor, say)
            .await
    }

    /// Waits until the machine has booted from the disk that this installation wrote. Its host key
    /// is then pinned, unless the spec lists the trusted keys.
    ///
    /// A machine that responds without the installation marker may still be shutting down. If
    /// `may_come` is false, it counts as not installed instead.
    async fn await_mark(
        &self,
        began: &Time,
        patience: Duration,
        may_come: bool,
    ) -> Result<(), StepError> {
        let access = &self.world.access;
        let started = Instant::now();
        let mut rounds = 0;
        loop {
            let machine = self.machine().await;
            let error = match access.connect_anew(&machine, &Deadlines::default()).await {
                Ok(session) if self.has_mark(&session, began).await => {
                    let pinned = access.replace_pin(&machine, session.host_key()).await;
                    session.close().await;
                    pinned.map_err(ConnectError::from)?;
                    return Ok(());
                }
                Ok(session) => {
                    session.close().await;
                    if !may_come {
                        return Err(StepError::NoMark);
                    }
                    StepError::NoMark
                }
                Err(error) if error.category() != Category::Transient => return Err(error.into()),
                Err(error) => error.into(),
            };
            rounds += 1;
            let wait = RECONNECT.delay(rounds, rand::random());
            if started.elapsed() + wait > patience {
                return Err(error);
            }
            tokio::time::sleep(wait).await;
        }
    }

    async fn has_mark(&self, session: &Session, began: &Time) -> bool {
        let command = format!("cat /{MARK}");
        let said = session.run_as_root(&command, b"", QUESTION_DEADLINE).await;
        let found = said.map(|said| Mark::read(&String::from_utf8_lossy(&said.stdout)));
        found.is_ok_and(|found| found.is_some_and(|found| found.is_of_same(&self.mark(began))))
    }

    /// Returns the marker that identifies this installation on the disk.
    fn mark(&self, began: &Time) -> Mark {
        Mark {
            uid: self.configuration.uid().unwrap_or_default(),
            began: install::written(began),
            object: Some(occupied::full_name(self.configuration)),
        }
    }

    async fn announce(&self, summary: &str) {
        let machine = self.attempt.machine.name_any();
        let event = Event {
            kind: EventKind::Normal,
            reason: "InstallStarted",
            action: "Install",
            note: format!("erasing the disk of Machine {machine} and installing NixOS: {summary}"),
        };
        let events = &self.world.context.events;
        events.publish(self.configuration, event).await;
    }
}

/// Detects the systems that are installed on the machine's disks.
async fn look_at_disks(session: &Session) -> Result<Disks, StepError> {
    let said = session
        .run_as_root(disks::COMMAND, disks::SCRIPT.as_bytes(), DISKS_DEADLINE)
        .await
        .map_err(|error| StepError::Preflight(error.to_string()))?;
    Disks::read(&said.stdout).ok_or_else(|| {
        let stderr = String::from_utf8_lossy(&said.stderr).trim().to_owned();
        StepError::Preflight(format!(
            "the disk inspection script exited early (exit code {}): {stderr}",
            said.status
        ))
    })
}

/// Truncates a time to seconds, the precision of the Kubernetes API.
fn whole_seconds(time: Timestamp) -> Timestamp {
    Timestamp::from_second(time.as_second()).unwrap_or(time)
}
