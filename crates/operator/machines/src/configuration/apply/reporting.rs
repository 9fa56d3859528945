//! Reports the progress of a long-running step in the status and the log.

use std::time::Duration;

use kube::ResourceExt;
use nico_api::labels::CONFIGURATION_CONTROLLER;
use nico_runtime::status;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::Run;
use crate::nix::StepProgress;

/// Interval between status writes. The first write waits this long too, so a short step writes no
/// progress at all.
const INTERVAL: Duration = Duration::from_secs(2);

impl Run<'_> {
    /// Runs `work` and reports its progress messages. The next status write clears the message.
    pub(super) async fn reporting<T>(&self, work: impl Future<Output = T>) -> T {
        let done = CancellationToken::new();
        let mut updates = self.progress_sender.subscribe();
        if self.is_quiet() {
            self.progress_sender.send_replace(None);
        }
        let work = Box::pin(async {
            let _done = done.drop_guard_ref();
            work.await
        });
        // Never cancel a write in flight: it could arrive after the write of the next step.
        let report = async {
            while done.run_until_cancelled(sleep(INTERVAL)).await.is_some() {
                if updates.has_changed().unwrap_or_default() {
                    let progress = updates.borrow_and_update().clone();
                    self.report(progress).await;
                }
            }
        };
        tokio::join!(work, report).0
    }

    async fn report(&self, progress: Option<StepProgress>) {
        let (progress, percent) = progress.map(|it| (it.text, it.percent)).unzip();
        let (namespace, name) = (
            self.configuration.namespace(),
            self.configuration.name_any(),
        );
        tracing::info!(namespace, name, step = ?self.step, progress, "in progress");
        let mut status = self.progress.status().clone();
        let attempt = status.last_attempt.get_or_insert_default();
        (attempt.progress, attempt.percent) = (progress, percent.flatten());
        let client = &self.reconciler.context.client;
        if let Err(error) = status::write(
            client,
            CONFIGURATION_CONTROLLER,
            self.configuration,
            &status,
        )
        .await
        {
            tracing::debug!(%error, "cannot write the progress to the status");
        }
    }
}
