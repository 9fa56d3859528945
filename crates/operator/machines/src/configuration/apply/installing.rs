//! The full installation step: installs a machine, or checks the result of an earlier installation.

use std::sync::Arc;
use std::time::{Duration, Instant};

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::machine::Facts;
use nico_api::nixos_configuration::Step;
use nico_clock as clock;
use nico_git::Memory;
use nico_runtime::category::{Categorized, Category};
use nico_runtime::events::{Event, EventKind};
use nico_ssh::{ConnectError, Deadlines, Proof, PublicKey, Session, Target};
use serde_json::{Map, Value};
use tokio::sync::OwnedSemaphorePermit;

use super::super::install::disks::{self, Disks, Marker};
use super::super::install::occupied::{self, CheckInput};
use super::super::install::{self, Installation, Refusal};
use super::super::workspace::Workspace;
use super::building::Built;
use super::sessions::RECONNECT;
use super::{Run, StepError, disk_key};
use crate::nix::anywhere::layout::Layout;
use crate::nix::anywhere::{self, MARKER_PATH, Payload};
use crate::nix::{NixError, StepProgress};
use crate::{claim, facts};

/// Maximum time from the installer's final reboot until the SSH server responds. Servers can spend
/// many minutes on memory tests.
const BOOT_TIMEOUT: Duration = Duration::from_secs(1200);

/// Maximum wait for an unreachable machine while checking an interrupted installation.
const VERIFY_TIMEOUT: Duration = Duration::from_secs(60);

/// Timeout for short commands, such as gathering facts.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(60);

/// Timeout for inspecting the disks, which may have to spin up first.
const DISKS_TIMEOUT: Duration = Duration::from_secs(180);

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
            self.attempt.desired.request.purpose,
        )
    }

    /// Installs the machine, or checks whether an earlier installation completed. On success the
    /// machine runs the installed system. After an earlier installation, that system may be older
    /// than the desired one.
    pub(super) async fn install(
        &mut self,
        installation: &Installation,
        built: &Built,
        workspace: &Workspace,
    ) -> Result<(), StepError> {
        match installation {
            Installation::Skip => return Ok(()),
            Installation::Start => self.start_installation(built, workspace).await?,
            Installation::Verify { started_at } => self.verify_installation(started_at).await?,
        }
        let machine = &self.attempt.machine;
        let client = &self.reconciler.context.client;
        claim::mark_installed(client, machine, &self.configuration.name_any()).await?;
        self.progress.installed();
        Ok(self.write().await?)
    }

    async fn start_installation(
        &mut self,
        built: &Built,
        workspace: &Workspace,
    ) -> Result<(), StepError> {
        // Check all prerequisites before the disk is erased.
        self.cancellable(async { Ok(self.reconciler.nix.installer().await?) })
            .await?;
        let Some(disko_script) = &built.disko_script else {
            let output = self.attempt.desired.request.attribute.to_string();
            return Err(NixError::NoDiskLayout { output }.into());
        };
        let payload = Payload {
            disko_script,
            system: built.deferred.as_ref().unwrap_or(&built.system),
            is_built: built.deferred.is_none(),
            layout: &built.layout,
        };
        let slot = self.wait_for_slot().await?;
        let preflight = self.cancellable(self.preflight(&built.layout)).await?;
        let (client, machine) = (&self.reconciler.context.client, &self.attempt.machine);
        let disk_key = match built.layout.uses_disk_key {
            true => Some(disk_key::provide(client, machine, &mut self.redactor).await?),
            false => None,
        };
        if self.stop.is_cancelled() {
            return Err(self.interrupted());
        }
        self.check_permit().await?;
        let started_at = Time(whole_seconds(clock::now()));
        self.progress
            .install_started(started_at.0, &preflight.summary);
        self.write().await?;
        self.publish_install_started(&preflight.summary).await;

        let installer = self.run_installer(
            &payload,
            workspace,
            &preflight,
            disk_key.as_ref(),
            &started_at,
        );
        // Unlike a command over SSH, the installer cannot be paused while another operator may lead.
        let installer = self.reconciler.context.fence.while_open(installer);
        let installed = self.reporting(installer).await;
        let installed = installed.ok_or(StepError::Interrupted(
            "the operator could not renew its Lease",
        ))?;
        // A booting machine puts no load on the operator.
        drop(slot);
        let outcome = match installed {
            Ok(()) => self.wait_for_marker(&started_at, BOOT_TIMEOUT, true).await,
            Err(error) => Err(error.into()),
        };
        outcome.map_err(|cause| StepError::NotInstalled {
            cause: Box::new(cause),
            started_at,
        })
    }

    /// Waits until fewer installations are running than the limit allows.
    async fn wait_for_slot(&mut self) -> Result<Option<OwnedSemaphorePermit>, StepError> {
        let slots = self.reconciler.nix.installation_slots();
        if let Ok(slot) = Arc::clone(&slots).try_acquire_owned() {
            return Ok(Some(slot));
        }
        let message = format!(
            "waiting for another full installation to finish (NIO_INSTALL_CONCURRENCY is {})",
            self.reconciler.settings.installations
        );
        self.progress.waiting(&message, clock::now());
        self.write().await?;
        let slot = self.cancellable(async { Ok(slots.acquire_owned().await.ok()) });
        let slot = slot.await?;
        self.enter(Step::Install).await?;
        Ok(slot)
    }

    async fn verify_installation(&self, started_at: &Time) -> Result<(), StepError> {
        self.wait_for_marker(started_at, VERIFY_TIMEOUT, false)
            .await
            .map_err(|cause| StepError::NotInstalled {
                cause: Box::new(StepError::Unfinished {
                    started_at: started_at.clone(),
                    cause: Box::new(cause),
                }),
                started_at: started_at.clone(),
            })
    }

    /// Checks that this is the expected machine and that it meets the installer's requirements.
    async fn preflight(&self, layout: &Layout) -> Result<Preflight, StepError> {
        let machine = &self.attempt.machine;
        let access = &self.reconciler.access;
        let session = access.connect(machine, &Deadlines::default()).await?;
        let output = session
            .run_as_root("sh -s", facts::SCRIPT.as_bytes(), COMMAND_TIMEOUT)
            .await
            .map_err(|error| StepError::Preflight(error.to_string()))?;
        let facts = facts::parse(&output.stdout)
            .map_err(|error| StepError::Preflight(error.to_string()))?;
        let summary = install::preflight(machine, &facts)?;
        let seen = inspect_disks(&session, layout).await?;
        install::layout::check(layout, Facts::new(Some(&facts)), &seen)?;
        let script = install::prerequisites::script(layout);
        let output = session
            .run_as_root("sh -s", script.as_bytes(), COMMAND_TIMEOUT)
            .await
            .map_err(|error| StepError::Preflight(error.to_string()))?;
        let output = String::from_utf8_lossy(&output.stdout);
        install::prerequisites::check(layout, Facts::new(Some(&facts)), &output)?;
        // A user who asks to repeat a recorded installation already knows what is on the disk.
        if self.progress.status().full_install_started_time.is_none() {
            self.refuse_occupied(&seen, layout, &facts)?;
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

    /// Refuses to erase an installation that is not recorded in this configuration's status, unless the
    /// user has explicitly allowed erasing it.
    fn refuse_occupied(
        &self,
        seen: &Disks,
        layout: &Layout,
        facts: &Map<String, Value>,
    ) -> Result<(), Refusal> {
        let name_of = |uid: &str| {
            let all = self.reconciler.store.state();
            let mut all = all.iter().filter_map(|object| object.0.as_ref().ok());
            all.find(|other| other.uid().as_deref() == Some(uid))
                .map(occupied::full_name)
        };
        occupied::check(
            seen,
            &CheckInput {
                configuration: self.configuration,
                machine: &self.attempt.machine,
                devices: &layout.devices,
                facts,
                name_of,
                now: clock::now(),
            },
        )?;
        Ok(())
    }

    async fn run_installer(
        &self,
        payload: &Payload<'_>,
        workspace: &Workspace,
        preflight: &Preflight,
        disk_key: Option<&Memory>,
        started_at: &Time,
    ) -> Result<(), NixError> {
        let host = anywhere::Host {
            target: &preflight.target,
            host_key: &preflight.host_key,
            proof: preflight.proof,
            directory: workspace.path(),
            disk_key,
            architecture: self.attempt.machine.facts().architecture(),
            marker: &format!("{}\n", self.marker(started_at)),
        };
        let mut redactor = self.redactor.clone();
        let credentials = &preflight.target.credentials;
        credentials.expose_password(|password| redactor.add(password));
        let namespace = self.configuration.namespace().unwrap_or_default();
        let name = self.configuration.name_any();
        let machine = self.attempt.machine.name_any();
        let on_line = |line: &str| {
            tracing::info!(namespace, name, machine, line, "nixos-anywhere");
            if let Some(phase) = anywhere::phase(line) {
                self.progress_sender.send_replace(Some(StepProgress {
                    text: phase.to_owned(),
                    percent: None,
                }));
            }
        };
        self.reconciler
            .nix
            .full_install(payload, &host, &redactor, on_line)
            .await
    }

    /// Waits until the machine has booted from the disk that this installation wrote, which is
    /// recognized by the marker file on that disk. The machine's new SSH host key is then pinned,
    /// unless the spec lists the trusted keys.
    ///
    /// If `may_be_rebooting` is true, a machine that responds without the marker file may still be
    /// shutting down, so the wait continues. Otherwise such a machine counts as not installed.
    async fn wait_for_marker(
        &self,
        started_at: &Time,
        time_limit: Duration,
        may_be_rebooting: bool,
    ) -> Result<(), StepError> {
        let access = &self.reconciler.access;
        let started = Instant::now();
        let mut rounds = 0;
        loop {
            let machine = self.machine().await;
            let error = match access.connect_anew(&machine, &Deadlines::default()).await {
                Ok(session) if self.has_marker(&session, started_at).await => {
                    let pinned = access.replace_pin(&machine, session.host_key()).await;
                    session.close().await;
                    pinned.map_err(ConnectError::from)?;
                    return Ok(());
                }
                Ok(session) => {
                    session.close().await;
                    if !may_be_rebooting {
                        return Err(StepError::NoMarker);
                    }
                    StepError::NoMarker
                }
                Err(error) if error.category() != Category::Transient => return Err(error.into()),
                Err(error) => error.into(),
            };
            rounds += 1;
            let wait = RECONNECT.delay(rounds, rand::random());
            if started.elapsed() + wait > time_limit {
                return Err(error);
            }
            tokio::time::sleep(wait).await;
        }
    }

    async fn has_marker(&self, session: &Session, started_at: &Time) -> bool {
        let command = format!("cat /{MARKER_PATH}");
        let output = session.run_as_root(&command, b"", COMMAND_TIMEOUT).await;
        let found = output.map(|output| Marker::read(&String::from_utf8_lossy(&output.stdout)));
        found.is_ok_and(|found| {
            found.is_some_and(|found| found.is_same_installation(&self.marker(started_at)))
        })
    }

    /// Returns the marker that identifies this installation on the disk.
    fn marker(&self, started_at: &Time) -> Marker {
        Marker {
            uid: self.configuration.uid().unwrap_or_default(),
            started_at: install::format_time(started_at),
            object: Some(occupied::full_name(self.configuration)),
        }
    }

    async fn publish_install_started(&self, summary: &str) {
        let machine = self.attempt.machine.name_any();
        let event = Event {
            kind: EventKind::Normal,
            reason: "InstallStarted",
            action: "Install",
            note: format!("erasing the disk of Machine {machine} and installing NixOS: {summary}"),
        };
        let events = &self.reconciler.context.events;
        events.publish(self.configuration, event).await;
    }
}

/// Detects the systems that are installed on the machine's disks.
async fn inspect_disks(session: &Session, layout: &Layout) -> Result<Disks, StepError> {
    let script = disks::script(&layout.devices);
    let output = session
        .run_as_root(disks::COMMAND, script.as_bytes(), DISKS_TIMEOUT)
        .await
        .map_err(|error| StepError::Preflight(error.to_string()))?;
    Disks::read(&output.stdout).ok_or_else(|| {
        let stderr = String::from_utf8_lossy(&output.stderr).trim().to_owned();
        StepError::Preflight(format!(
            "the disk inspection script exited early (exit code {}): {stderr}",
            output.status
        ))
    })
}

/// Truncates a time to seconds, the precision of the Kubernetes API.
fn whole_seconds(time: Timestamp) -> Timestamp {
    Timestamp::from_second(time.as_second()).unwrap_or(time)
}
