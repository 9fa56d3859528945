//! Keeps the error of the failed program for each entry of a cluster's history.
//!
//! It comes from a log, so it is stored in a Secret. The log itself lasts only until the next failure of its machine.

use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use kube::api::{Patch, PatchParams};
use kube::{Api, Client, Resource, ResourceExt};
use nico_api::kubernetes_cluster::{HistoryEntry, HistoryResult};
use nico_api::node_change::FailedStep;
use nico_api::{labels, log};
use nico_cluster_plan::observed::Observed;
use nico_cluster_plan::plan::inventory::Inventory;

use crate::report::cause::Cause;
use crate::report::history::causes_secret;

/// Stores the cause of the newest entry under its commit, if it has failed with a log.
pub(crate) async fn store(
    client: &Client,
    observed: &Observed,
    history: &[HistoryEntry],
) -> kube::Result<()> {
    let failed = || {
        let entry = history
            .first()
            .filter(|it| it.result == HistoryResult::Failed)?;
        let failure = entry.failure.as_ref()?;
        let log = log::secret_name(
            Inventory::of(observed)
                .get(&failure.machine.parse().ok()?)
                .configuration?,
        );
        Some((entry.name(), failure, log))
    };
    let Some((commit, failure, log)) = failed() else {
        return Ok(());
    };
    let (cluster, name) = (&observed.cluster, causes_secret(&observed.cluster));
    let secrets: Api<Secret> =
        Api::namespaced(client.clone(), &cluster.namespace().unwrap_or_default());
    let log = secrets.get_opt(&log).await?;
    let Some(log) = log.as_ref().and_then(|it| log::read(it, &failure.message)) else {
        return Ok(());
    };
    let mut cause = Cause::of(&failure.message);
    cause.quote(log, failure.step <= FailedStep::Build);
    let mut data = secrets
        .get_opt(&name)
        .await?
        .and_then(|it| it.data)
        .unwrap_or_default();
    data.retain(|commit, _| history.iter().any(|it| it.name() == commit));
    data.insert(commit.clone(), ByteString(cause.headline.into()));
    let mut secret = Secret {
        type_: Some(log::LABEL.to_owned()),
        data: Some(data),
        ..Secret::default()
    };
    secret.metadata.name = Some(name.clone());
    secret
        .labels_mut()
        .insert(log::LABEL.to_owned(), "failure".to_owned());
    secret.owner_references_mut().extend(cluster.owner_ref(&()));
    let parameters = PatchParams::apply(labels::CLUSTER_CONTROLLER).force();
    secrets
        .patch(&name, &parameters, &Patch::Apply(secret))
        .await
        .map(drop)
}
