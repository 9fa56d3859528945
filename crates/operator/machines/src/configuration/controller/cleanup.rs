//! Keeps the Git mirrors and the Nix store of the operator from growing without limit.

use std::sync::Arc;
use std::time::Duration;

use kube::api::ListParams;
use nico_api::{NixosConfiguration, NixosConfigurationStatus};

use super::Reconciler;
use crate::nix::InUse;

/// Maximum interval between cleanups of unused Git mirrors.
const MAX_MIRROR_INTERVAL: Duration = Duration::from_secs(3600);

/// Runs until the future is dropped.
pub(super) async fn run(reconciler: Arc<Reconciler>) {
    tokio::join!(clean_mirrors(&reconciler), clean_store(&reconciler));
}

/// Periodically removes unused Git mirrors and compacts the others.
async fn clean_mirrors(reconciler: &Arc<Reconciler>) {
    let kept = reconciler.settings.keep_unused_mirrors;
    let mut ticks =
        tokio::time::interval((kept / 8).clamp(Duration::from_millis(100), MAX_MIRROR_INTERVAL));
    loop {
        ticks.tick().await;
        let mirrors = Arc::clone(reconciler);
        let removed =
            tokio::task::spawn_blocking(move || mirrors.observer.mirrors.remove_unused()).await;
        if let Ok(Err(error)) = removed {
            tracing::warn!(%error, "cannot remove an unused Git mirror");
        }
        if let Err(error) = reconciler.observer.mirrors.compact().await {
            tracing::warn!(%error, "cannot compact a Git mirror");
        }
    }
}

async fn clean_store(reconciler: &Reconciler) {
    loop {
        let collects = reconciler.nix.next_store_maintenance().await;
        if !is_cache_loaded(reconciler).await {
            continue;
        }
        let in_use = || {
            let cached = reconciler.store.state();
            let statuses = cached
                .iter()
                .filter_map(|it| it.0.as_ref().ok()?.status.as_ref());
            in_use(statuses)
        };
        if let Err(error) = reconciler.nix.maintain_store(collects, in_use).await {
            tracing::warn!(%error, "cannot collect the garbage in the Nix store");
        }
    }
}

/// Returns whether the watch cache has all configurations. The cache is filled in one step, so only
/// an empty one is in doubt.
async fn is_cache_loaded(reconciler: &Reconciler) -> bool {
    if !reconciler.store.is_empty() {
        return true;
    }
    let context = &reconciler.context;
    for api in context
        .namespaces
        .apis::<NixosConfiguration>(&context.client)
    {
        let first = api.list_metadata(&ListParams::default().limit(1)).await;
        if !first.is_ok_and(|list| list.items.is_empty()) {
            return false;
        }
    }
    true
}

fn in_use<'a>(statuses: impl Iterator<Item = &'a NixosConfigurationStatus>) -> InUse {
    let mut in_use = InUse::default();
    for status in statuses {
        let systems = [
            status.system_path.as_ref(),
            status.running_system_path.as_ref(),
            status.staged.as_ref().map(|it| &it.system_path),
        ];
        let systems = systems.into_iter().flatten();
        (in_use.systems).extend(systems.filter_map(|it| it.parse().ok()));
        let last = status.last_attempt.as_ref();
        in_use.has_attempts |= last.is_some_and(|it| it.outcome.is_none());
    }
    in_use
}

#[cfg(test)]
mod tests {
    use nico_api::nixos_configuration::StagedSystem;

    use super::*;

    #[test]
    fn deployed_running_and_staged_systems_are_in_use() {
        let path = |name: &str| format!("/nix/store/{}-{name}", "a".repeat(32));
        let status = NixosConfigurationStatus {
            system_path: Some(path("deployed")),
            running_system_path: Some(path("running")),
            staged: Some(StagedSystem {
                configuration_hash: None,
                commit: String::new(),
                system_path: path("staged"),
                kubernetes_version: None,
                ..StagedSystem::default()
            }),
            ..NixosConfigurationStatus::default()
        };
        let found = in_use([&status].into_iter());
        let expected = ["deployed", "running", "staged"].map(|it| path(it).parse().unwrap());
        assert_eq!(found.systems, expected.into());
        assert!(!found.has_attempts);
    }
}
