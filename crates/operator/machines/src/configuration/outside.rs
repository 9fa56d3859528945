//! Logs in to NICO's own host through other machines. A direct login never leaves that host, so it misses a lock-out.

use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use kube::api::{ListParams, Patch, PatchParams};
use kube::core::DeserializeGuard;
use kube::{Api, ResourceExt};
use nico_api::Machine;
use nico_api::labels::{CLUSTER, OUTSIDE_LOGIN};
use nico_ssh::{Deadlines, HostKeys, Target};
use serde_json::json;

use super::controller::Reconciler;
use super::step_error::StepError;

/// The number of machines that are tried, all at once.
const MAX_JUMP_HOSTS: usize = 5;

/// Several tries have to fit into the time for which a host waits for its confirmation.
const DEADLINES: Deadlines = Deadlines {
    connect: Duration::from_secs(4),
    total: Duration::from_secs(10),
};

pub(super) const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Records on the Machine whether a login from outside works before a change. Only then is one required after it, so that
/// a host can be repaired while all others are down.
pub(super) async fn remember(reconciler: &Reconciler, machine: &Machine) -> kube::Result<()> {
    let works = logs_in(reconciler, machine).await?;
    let patch = json!({"metadata": {"annotations": {OUTSIDE_LOGIN: works.to_string()}}});
    let namespace = machine.namespace().unwrap_or_default();
    Api::<Machine>::namespaced(reconciler.context.client.clone(), &namespace)
        .patch_metadata(
            &machine.name_any(),
            &PatchParams::default(),
            &Patch::Merge(patch),
        )
        .await
        .map(drop)
}

/// Whether the machine is NICO's own, and a login from outside that worked before its last change fails now.
pub(super) async fn is_locked_out(reconciler: &Reconciler, machine: &Machine) -> bool {
    let has_worked = (machine.annotations().get(OUTSIDE_LOGIN)).is_some_and(|it| it == "true");
    machine.runs_nico() && has_worked && !logs_in(reconciler, machine).await.unwrap_or(false)
}

/// Whether that lasts for `time`. The other machines may be booting too.
pub(super) async fn stays_locked_out(
    reconciler: &Reconciler,
    machine: &Machine,
    time: Duration,
) -> Result<bool, StepError> {
    let login = async {
        while is_locked_out(reconciler, machine).await {
            tokio::time::sleep(RETRY_DELAY).await;
        }
    };
    let login = tokio::time::timeout(time.max(DEADLINES.total), login);
    let shutdown = &reconciler.context.shutdown;
    tokio::select! {
        biased;
        login = login => Ok(login.is_err()),
        () = shutdown.cancelled() => Err(StepError::Interrupted("the operator is shutting down")),
    }
}

async fn logs_in(reconciler: &Reconciler, machine: &Machine) -> kube::Result<bool> {
    let namespace = machine.namespace().unwrap_or_default();
    let api =
        Api::<DeserializeGuard<Machine>>::namespaced(reconciler.context.client.clone(), &namespace);
    let all = api.list(&ListParams::default()).await?.into_iter();
    let others = all.filter_map(|it| it.0.ok());
    let mut others = Vec::from_iter(others.filter(|it| it.has_configuration() && !it.runs_nico()));
    others.sort_by_key(|it| (!it.responds(), it.label(CLUSTER) != machine.label(CLUSTER)));
    let jump_hosts = others.iter().take(MAX_JUMP_HOSTS);
    let mut logins = FuturesUnordered::new();
    for jump_host in jump_hosts {
        logins.push(Box::pin(log_in_through(reconciler, machine, jump_host)));
    }
    while let Some(login) = logins.next().await {
        if login.is_some() {
            return Ok(true);
        }
    }
    Ok(false)
}

async fn log_in_through(
    reconciler: &Reconciler,
    machine: &Machine,
    jump_host: &Machine,
) -> Option<()> {
    let access = &reconciler.access;
    let is_pinned = |target: &Target| target.host_keys != HostKeys::FirstUse;
    let jump = access.target(jump_host).await.ok().filter(is_pinned)?;
    let target = Target {
        jump: Some(Box::new(jump)),
        ..access.target(machine).await.ok().filter(is_pinned)?
    };
    let session = nico_ssh::connect(&target, &DEADLINES).await.ok()?;
    session.close().await;
    Some(())
}
