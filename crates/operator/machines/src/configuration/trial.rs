//! Follows a system that has booted on trial, until it is the boot default or the host has fallen back.

use kube::ResourceExt;
use nico_api::labels::CLUSTER;
use nico_api::machine::TrialState;
use nico_api::{Machine, NixosConfiguration};
use nico_clock as clock;
use nico_ssh::Deadlines;

use super::controller::Reconciler;
use super::desired::{Purpose, Request};
use super::outside;
use super::progress::Progress;
use super::step_error::StepError;
use crate::nix::host;

/// Passes the cluster's verdict on to the host. For a standalone machine, the login and its units are the whole test.
pub(super) async fn advance(
    reconciler: &Reconciler,
    configuration: &NixosConfiguration,
    machine: &Machine,
    progress: &mut Progress,
) -> Result<(), StepError> {
    let on_trial = |state: host::HostState| {
        state
            .boot
            .filter(|_| state.trial == Some(TrialState::Running))
    };
    let session = reconciler
        .access
        .connect(machine, &Deadlines::default())
        .await?;
    let mut boot = on_trial(host::inspect(&session).await?);
    let judged = configuration
        .status
        .as_ref()
        .and_then(|it| Some(&it.trial.as_ref()?.boot_id));
    let verdict = configuration
        .trial_verdict()
        .filter(|_| judged == boot.as_ref());
    // NICO's own host has taken the direct login above for the proof that its network works.
    let time = Request::read(configuration, Purpose::Install).map(|it| it.boot_timeout);
    if let Some(id) = &boot
        && verdict != Some(false)
        && Box::pin(outside::stays_locked_out(
            reconciler,
            machine,
            time.unwrap_or_default(),
        ))
        .await?
    {
        host::end_locked_out_trial(&session, id).await?;
        return Err(StepError::Interrupted(
            "the host falls back from its trial boot",
        ));
    }
    if let Some(id) = &boot
        && (verdict.is_some() || !configuration.labels().contains_key(CLUSTER))
    {
        boot = on_trial(host::end_trial(&session, id, verdict).await?);
    }
    session.close().await;
    progress.set_trial(boot, clock::now());
    Ok(())
}
