//! Builds a system, either locally or on the target host.

use kube::ResourceExt;
use nico_api::names::StorePath;
use nico_boot::Declared;

use super::super::install::Installation;
use super::super::settings::BuildOn;
use super::super::workspace::Workspace;
use super::{Run, StepError};
use crate::nix::Evaluated;
use crate::nix::anywhere::layout::Layout;

/// A built system, with the settings that are checked against its host.
pub(super) struct Built {
    pub(super) system: StorePath,
    /// Whether the system was built on the host, so that it needs no copy.
    pub(super) is_on_host: bool,
    /// The script that partitions the disks. Present only before a full installation.
    pub(super) disko_script: Option<StorePath>,
    pub(super) layout: Layout,
    pub(super) boot: Declared,
}

impl Run<'_> {
    /// Builds the system, and the disko script if that was evaluated.
    pub(super) async fn build(
        &self,
        evaluated: Evaluated,
        installation: &Installation,
        workspace: &Workspace,
    ) -> Result<Built, StepError> {
        let (system, is_on_host) = self
            .build_system(&evaluated.derivation, installation, workspace)
            .await?;
        let mut disko_script = None;
        if let Some(derivation) = &evaluated.disk_layout {
            let (nix, root) = (&self.reconciler.nix, workspace.path().join("disko"));
            let built =
                nix.build_disk_layout(derivation, &root, &self.redactor, &self.progress_sender);
            disko_script = Some(built.await?);
        }
        Ok(Built {
            system,
            is_on_host,
            disko_script,
            layout: evaluated.installation,
            boot: evaluated.boot,
        })
    }

    /// Builds the system, and returns its store path and whether it was built on the host. A local
    /// build is tried first even if the host has another architecture, because Nix may have a remote
    /// builder for that architecture and only Nix knows which builders are configured.
    async fn build_system(
        &self,
        derivation: &StorePath,
        installation: &Installation,
        workspace: &Workspace,
    ) -> Result<(StorePath, bool), StepError> {
        // Before a full installation, the host has no Nix store to build in.
        let host_can_build = *installation == Installation::Skip;
        if self.reconciler.settings.build_on == BuildOn::Operator || !host_can_build {
            let (nix, root) = (&self.reconciler.nix, workspace.path().join("system"));
            match nix
                .build(derivation, &root, &self.redactor, &self.progress_sender)
                .await
            {
                Err(error) if error.needs_other_platform() => {
                    if !host_can_build {
                        return Err(StepError::NoBuilder(error));
                    }
                    let machine = self.attempt.machine.name_any();
                    tracing::info!(
                        machine,
                        "no builder is available for the host's platform; building on the host"
                    );
                }
                built => return Ok((built?, false)),
            }
        }
        Ok((self.build_on_host(derivation, workspace).await?, true))
    }

    /// Copies the derivation to the host and builds it there.
    async fn build_on_host(
        &self,
        derivation: &StorePath,
        workspace: &Workspace,
    ) -> Result<StorePath, StepError> {
        let session = self.connect().await?;
        let destination = self.destination(&session, workspace).await?;
        let nix = &self.reconciler.nix;
        let system = nix
            .build_on_host(
                derivation,
                &destination,
                &session,
                &self.redactor,
                &self.progress_sender,
            )
            .await?;
        session.close().await;
        Ok(system)
    }
}
