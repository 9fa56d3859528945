//! Handles the form that approves a change.

use kube::Api;
use nico_api::KubernetesCluster;
use nico_enrolment::Error;
use nico_enrolment::approval::{Confirmation, Pending};

use super::draft::Draft;
use super::error::RequestError;

/// The value of the hidden field `shown`, which ties an approval to what its user has read.
pub(super) fn shown(confirmation: &Confirmation) -> String {
    serde_json::json!(confirmation.items).to_string()
}

/// Returns the cluster, and the reason and the note of the Event.
pub(super) async fn give(
    api: &Api<KubernetesCluster>,
    name: &str,
    fields: &Draft,
) -> Result<(KubernetesCluster, &'static str, String), RequestError> {
    fields.confirm(name)?;
    let cluster = api.get(name).await?;
    let pending = Pending::of(&cluster, false)?;
    if fields.field("shown") != shown(&pending.confirmation(name, false)) {
        return Err(Error::Refused(
            "nothing was approved: another change waits by now; confirm again".to_owned(),
        )
        .into());
    }
    let (reason, note) = pending.approve(api, &cluster, false).await?;
    Ok((api.get(name).await?, reason, note))
}
