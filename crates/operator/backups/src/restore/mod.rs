//! The EtcdRestore controller, and the guard for the nodes that a restore has marked.
//!
//! A restore marks every control plane Machine before it touches a host. It then changes only the first node. The
//! guard stops all others, whenever they respond, and later empties them or starts them again. An emptied node keeps
//! its mark until it has joined.
//!
//! - [`proposal`]: chooses the first node; [`description`]: words the plan that a user approves
//! - [`plan`]: the next actions of a restore; [`guard`](mod@guard): those of a marked machine
//! - [`observe`], [`execute`], [`marked`]: their I/O; [`reconnect`]: the workers, Pods, [`token`] and [`kubeconfigs`] after a restore

mod description;
mod execute;
mod guard;
mod kubeconfigs;
mod marked;
mod observe;
mod plan;
mod proposal;
mod reconnect;
#[cfg(test)]
mod simulator;
mod token;

use std::time::Duration;

use kube::ResourceExt;
use nico_api::etcd_restore::{Mark, Part};
use nico_api::{EtcdRestore, Machine, labels};
use nico_clock as clock;
use nico_runtime::events::EventKind;

use crate::environment::Environment;
use crate::error::Error;
use execute::Executor;

/// Interval at which a waiting restore, and a marked machine, are looked at.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Interval for a marked machine that cannot form a second cluster.
const RELAXED_INTERVAL: Duration = Duration::from_secs(5);

/// Interval while a plan waits for its approval, which triggers a reconcile by itself.
const APPROVAL_INTERVAL: Duration = Duration::from_secs(60);

/// Takes the next step of a restore.
pub(crate) async fn reconcile(
    environment: &Environment,
    cached: &EtcdRestore,
) -> Result<Option<Duration>, Error> {
    if cached.is_finished() && cached.finalizers().is_empty() {
        return Ok(None);
    }
    let namespace = cached.namespace().unwrap_or_default();
    // Of two approved restores, the second must see that the first is running.
    let _lock = environment
        .lock("restore", &namespace, &cached.spec.cluster_ref.name)
        .await;
    let Some(restore) = environment
        .api::<EtcdRestore>(&namespace)
        .get_opt(&cached.name_any())
        .await?
    else {
        return Ok(None);
    };
    let (observed, objects) = observe::restore(environment, restore).await?;
    let actions = plan::plan(&observed, clock::now());
    let is_idle = actions.is_empty();
    let mut executor = Executor::new(environment, objects);
    for action in actions {
        if let Err(error) = executor.perform(&action).await {
            for action in plan::after_error(&observed, &action, &error, clock::now()) {
                executor.perform(&action).await?;
            }
            return Err(error);
        }
    }
    Ok(Some(if is_idle {
        APPROVAL_INTERVAL
    } else {
        POLL_INTERVAL
    }))
}

/// Takes the next step for a machine that a restore has marked.
pub(crate) async fn guard(
    environment: &Environment,
    cached: &Machine,
) -> Result<Option<Duration>, Error> {
    let namespace = cached.namespace().unwrap_or_default();
    let (machines, name) = (environment.api::<Machine>(&namespace), cached.name_any());
    let machine = machines.get_opt(&name).await?;
    let Some((mark, machine)) = machine.and_then(|it| Some((Mark::of(&it)?, it))) else {
        return Ok(None);
    };
    let mut observed = observe::marked(environment, &machine, mark).await;
    let (mut server, mut _lock) = (None, None);
    if guard::needs_server(&observed) {
        // etcd takes one new member at a time.
        if observed.mark.part == Part::Returning {
            _lock = Some(
                environment
                    .lock(
                        "join",
                        &namespace,
                        machine.label(labels::CLUSTER).unwrap_or_default(),
                    )
                    .await,
            );
        }
        server = observe::server(environment, &machine).await?;
        observed.has_server = server.is_some();
    }
    for action in guard::plan(&observed) {
        // Another restore may have taken the host over, and a step for the old mark would undo its work.
        let _lock = environment.lock("mark", &namespace, &name).await;
        if Mark::of(&machines.get(&name).await?).as_ref() != Some(&observed.mark) {
            break;
        }
        if let Err(error) = marked::perform(
            environment,
            &machine,
            &observed.mark,
            server.as_ref(),
            action,
        )
        .await
        {
            environment
                .record(
                    &machine,
                    EventKind::Warning,
                    "RestoreBlocked",
                    error.to_string(),
                )
                .await;
            return Err(error);
        }
    }
    Ok(Some(match observed.mark.part {
        Part::Rejoining | Part::Worker => RELAXED_INTERVAL,
        Part::First | Part::Stopped | Part::Returning => POLL_INTERVAL,
    }))
}
