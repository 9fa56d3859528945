//! Protection of storage in use: a claim stays until no Pod uses it, and a volume until no claim
//! has it.

use std::collections::BTreeSet;
use std::sync::Arc;

use nico_objects::finalizers;
use nico_objects::finalizers::{CLAIM_PROTECTION, VOLUME_PROTECTION};
use serde_json::Value;

use crate::objects::{items, text};
use crate::state::Api;
use crate::status::Status;
use crate::verbs;

use super::follow::{Event, Follower, Seen};

const CLAIMS: &str = "/persistentvolumeclaims/";
const VOLUMES: &str = "/persistentvolumes/";
const PODS: &str = "/pods/";

/// Runs until the server ends.
pub(super) async fn run(api: Arc<Api>) {
    let mut follower = Follower::of(api.clone(), &[CLAIMS, VOLUMES, PODS]);
    let mut held = BTreeSet::new();
    let mut failed = false;
    while let Some(seen) = follower.next(failed).await {
        let events = match seen {
            Seen::Everything(events) => {
                held.clear();
                events
            }
            Seen::Changes(events) => events,
        };
        events.iter().for_each(|event| note(&mut held, event));
        failed = false;
        for key in &held {
            if let Err(error) = release(&api, key).await {
                tracing::debug!(%error, %key, "cannot check whether the object is in use");
                failed = true;
            }
        }
    }
}

/// The finalizer that protects what is stored under a key.
fn protection(key: &str) -> Option<&'static str> {
    let known = [(CLAIMS, CLAIM_PROTECTION), (VOLUMES, VOLUME_PROTECTION)];
    let found = known.iter().find(|(prefix, _)| key.starts_with(prefix));
    found.map(|(_, finalizer)| *finalizer)
}

/// Keeps the keys of what is being deleted and protected.
fn note(held: &mut BTreeSet<Arc<str>>, event: &Event) {
    let Some(finalizer) = protection(&event.key) else {
        return;
    };
    let object: Value = event.after().unwrap_or_default();
    let metadata = &object["metadata"];
    let is_protected = items(&metadata["finalizers"]).any(|known| known == finalizer);
    if is_protected && !metadata["deletionTimestamp"].is_null() {
        held.insert(event.key.clone());
    } else {
        held.remove(&event.key);
    }
}

/// Lets go what nobody uses.
async fn release(api: &Arc<Api>, key: &str) -> Result<(), Status> {
    let (Some(finalizer), Some(resource)) = (protection(key), key.split('/').nth(1)) else {
        return Ok(());
    };
    let Some(kind) = api.registry.find("", "v1", resource) else {
        return Ok(());
    };
    if let Some(claim) = key.strip_prefix(CLAIMS)
        && is_claimed(api, claim).await?
    {
        return Ok(());
    }
    verbs::modify(api, &kind, key, None, None, |object| {
        let mut free = object.clone();
        let has_claim = finalizer == VOLUME_PROTECTION && object["status"]["phase"] == "Bound";
        if !has_claim && !object["metadata"]["deletionTimestamp"].is_null() {
            finalizers::remove(&mut free, finalizer);
        }
        Ok(free)
    })
    .await?;
    Ok(())
}

/// Whether a Pod uses a claim, which is a namespace and a name.
async fn is_claimed(api: &Api, claim: &str) -> Result<bool, Status> {
    let (namespace, name) = claim.split_once('/').unwrap_or_default();
    let prefix = format!("{PODS}{namespace}/");
    let pods = api.storage.list(&prefix, None, None, None).await;
    let pods = pods?;
    let mut pods = pods.entries.iter();
    Ok(pods.any(|stored| {
        let pod: Value = serde_json::from_slice(&stored.value).unwrap_or_default();
        uses(&pod, name)
    }))
}

/// Whether a Pod uses a claim of its namespace: not before it has a Node, nor after its end.
fn uses(pod: &Value, claim: &str) -> bool {
    let is_over = matches!(text(&pod["status"]["phase"]), "Succeeded" | "Failed");
    let pod_name = text(&pod["metadata"]["name"]);
    let mut volumes = items(&pod["spec"]["volumes"]);
    !is_over
        && !text(&pod["spec"]["nodeName"]).is_empty()
        && volumes.any(|volume| {
            let own = || format!("{pod_name}-{}", text(&volume["name"]));
            volume["persistentVolumeClaim"]["claimName"] == claim
                || volume["ephemeral"].is_object() && own() == claim
        })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_pod_uses_its_claims_while_it_is_on_a_node() {
        let pod = |node: &str, phase: &str| {
            json!({"metadata": {"name": "p"}, "status": {"phase": phase},
                "spec": {"nodeName": node, "volumes": [
                    {"name": "a", "persistentVolumeClaim": {"claimName": "data"}},
                    {"name": "b", "ephemeral": {}}]}})
        };
        let running = pod("n", "Running");
        assert!(uses(&running, "data") && uses(&running, "p-b"));
        assert!(!uses(&running, "p-a"));
        assert!(!uses(&pod("", "Pending"), "data"));
        assert!(!uses(&pod("n", "Succeeded"), "data"));
    }
}
