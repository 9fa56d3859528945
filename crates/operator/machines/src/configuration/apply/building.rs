//! Builds a system, either locally or on the target host.

use kube::ResourceExt;
use nico_api::names::StorePath;
use nico_api::nixos_configuration::Step;
use nico_api::node_change::NodeChange;
use nico_boot::Declared;
use std::time::Duration;

use super::super::install::Installation;
use super::super::settings::BuildOn;
use super::super::workspace::Workspace;
use super::{Run, StepError};
use crate::nix::anywhere::layout::Layout;
use crate::nix::{Evaluated, NixError, host};

/// A built system, with the settings that are checked against its host.
pub(super) struct Built {
    pub(super) system: StorePath,
    /// Whether the system was built on the host, so that it needs no copy.
    pub(super) is_on_host: bool,
    /// The derivation of a system that only its host can build, once that has a Nix store on its disk.
    pub(super) deferred: Option<StorePath>,
    /// The script that partitions the disks, or its derivation if the build is deferred. Present only before a full
    /// installation.
    pub(super) disko_script: Option<StorePath>,
    pub(super) layout: Layout,
    pub(super) boot: Declared,
}

impl Built {
    fn on_host(system: StorePath, boot: Declared) -> Self {
        Self {
            system,
            is_on_host: true,
            deferred: None,
            disko_script: None,
            layout: Layout::default(),
            boot,
        }
    }
}

impl Run<'_> {
    /// Takes the system that the host already has, or else builds it. A node may be drained by now, and the operator's store
    /// may be empty. If a build fails during a node's change, takes a stored system whose inputs are not known to be
    /// current: the Git server may need this node, or may be what the change has broken.
    pub(super) async fn obtain(
        &mut self,
        installation: &Installation,
    ) -> Result<(Built, Workspace), StepError> {
        if *installation != Installation::Skip {
            return self.build_from_source(installation).await;
        }
        let change = NodeChange::without_previous(self.configuration);
        let has_begun = change.changing_since.is_some() || self.configuration.is_removal_approved();
        let stored = match has_begun {
            true => self.attempt.stored_system(),
            false => self.attempt.staged_system(),
        };
        if let Some(system) = &stored
            && self.attempt.is_stored_system_current(self.configuration)
        {
            self.enter(Step::Copy).await?;
            let session = self.connect().await?;
            let boot = host::staged::find(&session, system).await?;
            self.keep(session);
            if let Some(boot) = boot {
                let built = Built::on_host(system.clone(), boot);
                return Ok((built, self.reconciler.workspaces.empty()?));
            }
        }
        match (self.build_from_source(installation).await, stored) {
            (
                Err(
                    error @ (StepError::Mirror(_)
                    | StepError::Nix(_)
                    | StepError::Withheld
                    | StepError::NeedsSecret { .. }),
                ),
                Some(system),
            ) if has_begun => {
                let reason = error.reason(self.step).as_str();
                tracing::warn!(%system, reason, "cannot build the system again; using the one on the host");
                let built = Built::on_host(system, Declared::default());
                Ok((built, self.reconciler.workspaces.empty()?))
            }
            (result, _) => result,
        }
    }

    async fn build_from_source(
        &mut self,
        installation: &Installation,
    ) -> Result<(Built, Workspace), StepError> {
        if !self.attempt.desired.files.withheld.is_empty() {
            return Err(StepError::Withheld);
        }
        let login = self.connect_early();
        self.enter(Step::Source).await?;
        let export = self.cancellable(self.export()).await?;

        self.enter(Step::Files).await?;
        let workspace = self
            .cancellable(self.create_workspace(export.path()))
            .await?;
        self.revisions = export.revisions();
        drop(export);

        self.enter(Step::Evaluate).await?;
        let evaluated = self
            .cancellable(Box::pin(self.evaluate_without_secrets(&workspace)))
            .await?;

        self.enter(Step::Build).await?;
        let build = self.build(evaluated, installation, &workspace);
        let built = self.cancellable(build).await?;

        if let Some(login) = login {
            tokio::time::timeout(Duration::from_secs(1), login)
                .await
                .ok();
        }
        Ok((built, workspace))
    }

    /// Builds the system, and the disko script if that was evaluated. A local build is tried first even if the host
    /// has another architecture, because only Nix knows whether it has a remote builder for it.
    pub(super) async fn build(
        &self,
        evaluated: Evaluated,
        installation: &Installation,
        workspace: &Workspace,
    ) -> Result<Built, StepError> {
        // Before a full installation, the host has no Nix store to build in.
        let has_store = *installation == Installation::Skip;
        let local = match self.reconciler.settings.build_on == BuildOn::Operator || !has_store {
            true => self.build_locally(&evaluated, workspace).await?,
            false => None,
        };
        let (derivation, is_on_host) = (evaluated.derivation, local.is_none());
        let nix = &self.reconciler.nix;
        let (system, disko_script) = match local {
            Some(local) => local,
            None if has_store => (self.build_on_host(&derivation, workspace).await?, None),
            None => (
                nix.output_of(&derivation, &self.redactor).await?,
                evaluated.disk_layout,
            ),
        };
        Ok(Built {
            system,
            is_on_host,
            deferred: (is_on_host && !has_store).then_some(derivation),
            disko_script,
            layout: evaluated.installation,
            boot: evaluated.boot,
        })
    }

    /// Returns the system and the disko script; `None` if the operator has no builder for their platform.
    async fn build_locally(
        &self,
        evaluated: &Evaluated,
        workspace: &Workspace,
    ) -> Result<Option<(StorePath, Option<StorePath>)>, StepError> {
        let (nix, redactor, progress) =
            (&self.reconciler.nix, &self.redactor, &self.progress_sender);
        let root = |name| workspace.path().join(name);
        let built: Result<_, NixError> = async {
            let (system, log) = nix
                .build(&evaluated.derivation, &root("system"), redactor, progress)
                .await?;
            self.store_build_log(&system, log).await;
            let Some(layout) = &evaluated.disk_layout else {
                return Ok((system, None));
            };
            let root = root("disko");
            let script = nix.build_disk_layout(layout, &root, redactor, progress);
            Ok((system, Some(script.await?)))
        }
        .await;
        match built {
            Err(error) if error.needs_other_platform() => {
                let machine = self.attempt.machine.name_any();
                tracing::info!(
                    machine,
                    "no builder is available for the host's platform; building on the host"
                );
                Ok(None)
            }
            built => Ok(Some(built?)),
        }
    }

    /// Copies the derivation to the host and builds it there.
    pub(super) async fn build_on_host(
        &self,
        derivation: &StorePath,
        workspace: &Workspace,
    ) -> Result<StorePath, StepError> {
        let session = self.connect().await?;
        let destination = self.destination(&session, workspace).await?;
        let nix = &self.reconciler.nix;
        let (system, log) = nix
            .build_on_host(
                derivation,
                &destination,
                &session,
                &self.redactor,
                &self.progress_sender,
            )
            .await?;
        self.keep(session);
        self.store_build_log(&system, log).await;
        Ok(system)
    }
}
