//! Phases of PersistentVolumes: those without a claim are available. Nothing binds them.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::Value;

use crate::objects::text;
use crate::state::Api;
use crate::status::Status;
use crate::verbs;

use super::follow::{Follower, Seen};

const VOLUMES: &str = "/persistentvolumes/";

/// Runs until the server ends.
pub(super) async fn run(api: Arc<Api>) {
    let mut follower = Follower::of(api.clone(), &[VOLUMES]);
    let mut new = BTreeSet::new();
    while let Some(seen) = follower.next(!new.is_empty()).await {
        let (Seen::Everything(events) | Seen::Changes(events)) = seen;
        let events = events.into_iter();
        new.extend(events.filter_map(|event| {
            let volume: Value = event.after()?;
            is_new(&volume).then_some(event.key)
        }));
        for key in std::mem::take(&mut new) {
            if let Err(error) = offer(&api, &key).await {
                tracing::debug!(%error, %key, "cannot make a volume available");
                new.insert(key);
            }
        }
    }
}

/// Whether a volume waits to be looked at, and no claim has it.
fn is_new(volume: &Value) -> bool {
    let claim = text(&volume["spec"]["claimRef"]["uid"]);
    volume["status"]["phase"] == "Pending" && claim.is_empty()
}

async fn offer(api: &Arc<Api>, key: &str) -> Result<(), Status> {
    let Some(kind) = api.registry.find("", "v1", "persistentvolumes") else {
        return Ok(());
    };
    verbs::modify(api, &kind, key, Some("status"), None, |volume| {
        let mut volume = volume.clone();
        if is_new(&volume) {
            volume["status"]["phase"] = "Available".into();
        }
        Ok(volume)
    })
    .await?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_volume_is_available_until_a_claim_has_it() {
        for (phase, claim, expected) in [
            ("Pending", Value::Null, true),
            ("Pending", json!({"name": "wanted"}), true),
            ("Pending", json!({"name": "data", "uid": "1"}), false),
            ("Bound", Value::Null, false),
        ] {
            let volume = json!({"spec": {"claimRef": claim}, "status": {"phase": phase}});
            assert_eq!(is_new(&volume), expected, "{volume}");
        }
    }
}
