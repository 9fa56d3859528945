//! Stages the system of `onRemoveFlake` before a machine leaves its cluster, so that its reset does not need Git.

use nico_api::NixosConfiguration;
use nico_api::nixos_configuration::StagedReset;
use nico_runtime::causes::chain;

use super::super::install::Installation;
use super::{Apply, Reconciler, Run, StepError};

/// Changes only `status.reset`. The next reconcile retries a failure of Git; the reset itself reports any other.
pub(in super::super) async fn stage(
    reconciler: &Reconciler,
    configuration: &NixosConfiguration,
    attempt: &Apply,
) -> Result<(), kube::Error> {
    let mut run = Run::new(reconciler, configuration, attempt);
    let staged = run
        .stop
        .clone()
        .run_until_cancelled(Box::pin(run.stage_reset()))
        .await;
    if let Some(Err(error)) = &staged {
        tracing::warn!(
            error = run.redactor.redact(&chain(error)).lines().next(),
            "cannot stage the reset system"
        );
    }
    let system_path = match staged {
        None | Some(Err(StepError::Mirror(_))) => return Ok(()),
        Some(staged) => staged.ok(),
    };
    run.progress.set_reset(StagedReset {
        generation: configuration.metadata.generation,
        system_path,
    });
    run.write().await
}

impl Run<'_> {
    async fn stage_reset(&mut self) -> Result<String, StepError> {
        let export = self.export().await?;
        self.revisions = export.revisions();
        let workspace = self.create_workspace(export.path()).await?;
        let built = self
            .build(
                self.evaluate(&self.attempt.desired, &workspace).await?,
                &Installation::Skip,
                &workspace,
            )
            .await?;
        Ok(self.stage(&built, &workspace).await?.system_path)
    }
}
