//! Builds a system, on the operator or on its host.

use kube::ResourceExt;
use nico_api::names::StorePath;

use super::super::install::Installation;
use super::super::settings::BuildOn;
use super::super::workspace::Workspace;
use super::{Run, StepError};

impl Run<'_> {
    /// Gives the system, and whether it was built on the host. Only Nix knows all its builders, so it is
    /// tried here also for a host of another architecture.
    pub(super) async fn build(
        &self,
        derivation: &StorePath,
        installation: &Installation,
        workspace: &Workspace,
    ) -> Result<(StorePath, bool), StepError> {
        // Whoever installs from scratch has no store to build in yet.
        let host_can_build = *installation == Installation::NotWanted;
        if self.world.settings.build_on == BuildOn::Operator || !host_can_build {
            let (nix, root) = (&self.world.nix, workspace.path().join("system"));
            match nix
                .build(derivation, &root, &self.redactor, &self.tell)
                .await
            {
                Err(error) if host_can_build && error.needs_other_platform() => {
                    let machine = self.attempt.machine.name_any();
                    tracing::info!(
                        machine,
                        "no builder for its platform here; it builds its system itself"
                    );
                }
                built => return Ok((built?, false)),
            }
        }
        Ok((self.build_on_host(derivation, workspace).await?, true))
    }

    /// Builds where the system will run, from a derivation that is brought there.
    async fn build_on_host(
        &self,
        derivation: &StorePath,
        workspace: &Workspace,
    ) -> Result<StorePath, StepError> {
        let session = self.connect().await?;
        let destination = self.destination(&session, workspace).await?;
        let nix = &self.world.nix;
        let system = nix
            .build_on_host(
                derivation,
                &destination,
                &session,
                &self.redactor,
                &self.tell,
            )
            .await?;
        session.close().await;
        Ok(system)
    }
}
