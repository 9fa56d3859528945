//! Waiting for conditions, with deadlines far beyond what is usual.

use std::fmt::Debug;
use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::api::Api;
use nico_api::KubernetesCluster;
use nico_testbed::poll;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

/// Far more than anything takes: what is not there by then does not come.
const DEADLINE: Duration = Duration::from_secs(180);

/// The time until the next look. A costly one must not take a core from what it waits for, but some states of a host are short.
fn pause(took: Duration) -> Duration {
    (took * 5).clamp(Duration::from_millis(100), Duration::from_millis(600))
}

/// Looks until `look` gives something.
///
/// # Errors
/// When it gave nothing for three minutes; the last error of `look`, if it had one.
pub async fn eventually<T>(
    what: &str,
    mut look: impl AsyncFnMut() -> Result<Option<T>>,
) -> Result<T> {
    let seen = poll(DEADLINE, pause, async || {
        look().await?.context("it has not come")
    })
    .await;
    let seen = seen.map_err(|last| last.unwrap_or_else(|| anyhow!("no look has ended")));
    seen.with_context(|| format!("waited {} s for: {what}", DEADLINE.as_secs()))
}

/// Waits until an object has the condition with that status, and gives the condition.
///
/// # Errors
/// When it does not come; the message has the conditions that are there.
pub async fn condition<K>(api: &Api<K>, name: &str, kind: &str, status: &str) -> Result<Condition>
where
    K: Clone + Debug + DeserializeOwned + Serialize,
{
    let what = format!("{kind}={status} on {name}");
    wait(api, name, &what, |condition| {
        condition.type_ == kind && condition.status == status
    })
    .await
}

/// Waits until a condition of an object has that reason, and gives the condition.
///
/// # Errors
/// When it does not come; the message has the conditions that are there.
pub async fn reason<K>(api: &Api<K>, name: &str, kind: &str, reason: &str) -> Result<Condition>
where
    K: Clone + Debug + DeserializeOwned + Serialize,
{
    let what = format!("{kind} for the reason {reason} on {name}");
    wait(api, name, &what, |condition| {
        condition.type_ == kind && condition.reason == reason
    })
    .await
}

/// Waits until every node of a cluster runs a commit, and the cluster is Ready. The deadline is for each node,
/// because a whole rollout takes minutes on a busy machine.
///
/// # Errors
/// When no further node gets the commit.
pub async fn commit_runs(api: &Api<KubernetesCluster>, name: &str, commit: &str) -> Result<()> {
    let mut updated = 0;
    loop {
        let what = format!("more than {updated} nodes of {name} run {commit}");
        let is_finished = eventually(&what, async || {
            let status = api.get(name).await?.status.unwrap_or_default();
            if status.revision.is_some_and(|it| it.commit == commit) {
                return Ok(Some(true));
            }
            match status.rollout {
                Some(it) if it.target_commit == commit && it.updated > updated => {
                    updated = it.updated;
                    Ok(Some(false))
                }
                _ => Ok(None),
            }
        });
        if is_finished.await? {
            return condition(api, name, "Ready", "True").await.map(drop);
        }
    }
}

async fn wait<K>(
    api: &Api<K>,
    name: &str,
    what: &str,
    is_wanted: impl Fn(&Condition) -> bool,
) -> Result<Condition>
where
    K: Clone + Debug + DeserializeOwned + Serialize,
{
    let mut last = Value::Null;
    let found = eventually(what, async || {
        let Some(object) = api.get_opt(name).await? else {
            return Ok(None);
        };
        last = serde_json::to_value(&object)?["status"]["conditions"].take();
        let conditions: Vec<Condition> = serde_json::from_value(last.clone()).unwrap_or_default();
        Ok(conditions.into_iter().find(&is_wanted))
    })
    .await;
    found.map_err(|error| error.context(format!("the conditions of {name} are {last:#}")))
}
