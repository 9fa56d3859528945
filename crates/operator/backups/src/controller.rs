//! Watches the objects and reconciles them.

use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use futures::future::BoxFuture;
use kube::ResourceExt;
use kube::core::DeserializeGuard;
use kube::runtime::controller::Action;
use kube::runtime::watcher::Config;
use nico_api::{EtcdBackup, EtcdRestore, labels};
use nico_clock as clock;
use nico_runtime::context::Context;
use nico_runtime::shutdown::before_sync;

use crate::environment::{Environment, Kind, Settings};
use crate::error::Error;
use crate::{backup, restore};

/// Delay after an error, and between checks for a missing CRD or permission.
const RETRY: Duration = Duration::from_secs(5);

/// Reconciles an object of the cache, and returns the delay before the next time.
type Reconcile<K> =
    for<'a> fn(&'a Environment, &'a K) -> BoxFuture<'a, Result<Option<Duration>, Error>>;

/// Runs the controllers until the context is shut down. The next operator resumes what is in progress then.
pub async fn run(context: Context, settings: Settings) {
    let environment = Arc::new(Environment::new(context, settings));
    let (environment, all) = (&environment, Config::default);
    let controllers = async {
        environment
            .context
            .wait_for_kind::<DeserializeGuard<EtcdBackup>>()
            .await;
        environment
            .context
            .wait_for_kind::<DeserializeGuard<EtcdRestore>>()
            .await;
        tokio::join!(
            control(environment, all(), |it, backup| Box::pin(
                backup::reconcile(it, backup)
            )),
            control(environment, all(), |it, restore| Box::pin(
                restore::reconcile(it, restore)
            )),
            control(environment, all().labels(labels::RESTORE), |it, machine| {
                Box::pin(restore::guard(it, machine))
            }),
            backup::follow_storage(environment),
        );
    };
    environment
        .context
        .shutdown
        .run_until_cancelled(controllers)
        .await;
}

async fn control<K: Kind>(environment: &Arc<Environment>, config: Config, reconcile: Reconcile<K>) {
    let context = &environment.context;
    let controller = context.controller::<DeserializeGuard<K>>(config);
    let store = controller.store();
    let step = move |object: Arc<DeserializeGuard<K>>, environment: Arc<Environment>| async move {
        let Ok(object) = &object.0 else {
            return Ok(Action::await_change());
        };
        // A plan must not outlive the leadership under which it was made.
        let delay = environment
            .context
            .fence
            .while_open(reconcile(&environment, object))
            .await;
        let delay = delay.unwrap_or(Ok(Some(RETRY)))?;
        Ok::<_, Error>(delay.map_or_else(Action::await_change, Action::requeue))
    };
    let retry = |object: Arc<DeserializeGuard<K>>, error: &Error, _| {
        let (namespace, name) = (object.namespace(), object.name_any());
        tracing::warn!(kind = %K::kind(&()), namespace, name, %error, "cannot reconcile");
        Action::requeue(RETRY)
    };
    controller
        .reconcile_all_on(clock::advances())
        .run(step, retry, environment.clone())
        .take_until(before_sync(context.shutdown.clone(), store))
        .for_each(|_| async {})
        .await;
}
