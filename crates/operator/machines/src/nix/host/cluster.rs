//! The steps before an activation that concern the host's cluster.

use nico_api::names::StorePath;
use nico_distribution::{Distribution, script, settings};
use nico_process::Redactor;
use nico_ssh::Session;

use super::{COMMAND_TIMEOUT, HostError, quote, run, run_script};

/// Returns the files that configure Kubernetes in the running system, and in another one on the host.
pub(crate) async fn settings_of(
    session: &Session,
    system: &StorePath,
) -> Result<[settings::Files; 2], HostError> {
    let (task, redactor) = ("read the settings of Kubernetes", Redactor::default());
    let script = script::read_settings(system.as_str());
    let stdout = run_script(session, task, &script, &[], COMMAND_TIMEOUT, &redactor).await?;
    Ok(settings::files_in(&stdout))
}

/// Lets the next activation restart Kubernetes, unless that has been requested for this `change` before.
pub(crate) async fn request_restart(session: &Session, change: &str) -> Result<(), HostError> {
    let units = [Distribution::K3s, Distribution::Rke2, Distribution::K0s].map(Distribution::units);
    let arguments = [vec!["outdate", change], units.concat()].concat();
    let (task, redactor) = ("request a restart of Kubernetes", Redactor::default());
    run(session, task, &arguments, COMMAND_TIMEOUT, &redactor)
        .await
        .map(drop)
}

/// Gives the running system the join token that comes with `system` or its `files`.
pub(crate) async fn keep_token(
    session: &Session,
    system: &StorePath,
    files: Option<&str>,
) -> Result<(), HostError> {
    let arguments = ["keep_token", system.as_str(), files.unwrap_or_default()];
    let (task, redactor) = ("replace the join token", Redactor::default());
    run(session, task, &arguments, COMMAND_TIMEOUT, &redactor)
        .await
        .map(drop)
}

/// Gives a host the join token for its next start of Kubernetes. Returns `false` if it does not read the token from its host files.
///
/// # Errors
/// [`HostError`].
pub async fn replace_join_token(session: &Session, token: &str) -> Result<bool, HostError> {
    let (task, redactor) = ("replace the join token", Redactor::default());
    let script = format!(
        "{}\n{{ printf %s {} | replace_token && token_readers; }}",
        include_str!("../token.sh"),
        quote(token)
    );
    let readers = run_script(session, task, &script, &[], COMMAND_TIMEOUT, &redactor).await?;
    Ok(!readers.is_empty())
}
