//! Graceful shutdown on SIGTERM and SIGINT.

use futures::FutureExt;
use kube::Resource;
use kube::runtime::reflector::Store;
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;
use tracing::info;

/// The effect of a second signal during a graceful shutdown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SecondSignal {
    /// Exit immediately with code 130. Unfinished work is reconciled after the next start.
    EndsAtOnce,
    /// Ignore the signal, because interrupting the cleanup would leak resources permanently.
    ChangesNothing,
}

/// Returns a token that is cancelled on the first SIGTERM or SIGINT.
///
/// # Errors
/// Fails if the signal handlers cannot be installed.
pub fn on_signal(second: SecondSignal) -> std::io::Result<CancellationToken> {
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    let token = CancellationToken::new();
    let cancelled = token.clone();
    tokio::spawn(async move {
        wait(&mut terminate, &mut interrupt).await;
        info!("shutting down after finishing the work in progress");
        cancelled.cancel();
        loop {
            wait(&mut terminate, &mut interrupt).await;
            match second {
                SecondSignal::EndsAtOnce => std::process::exit(130),
                SecondSignal::ChangesNothing => info!("still cleaning up"),
            }
        }
    });
    Ok(token)
}

/// Completes only if shutdown is requested before a controller's cache has synced. Callers use this to end
/// the controller, because the graceful shutdown of `kube::runtime` would hang at that stage: it stops the
/// watch and then waits for a cache that can no longer sync.
pub async fn before_sync<K>(shutdown: CancellationToken, cache: Store<K>)
where
    K: Resource<DynamicType = ()> + Clone + 'static,
{
    shutdown.cancelled().await;
    if cache.wait_until_ready().now_or_never().is_some() {
        std::future::pending::<()>().await;
    }
}

async fn wait(
    terminate: &mut tokio::signal::unix::Signal,
    interrupt: &mut tokio::signal::unix::Signal,
) {
    tokio::select! {
        _ = terminate.recv() => {}
        _ = interrupt.recv() => {}
    }
}
