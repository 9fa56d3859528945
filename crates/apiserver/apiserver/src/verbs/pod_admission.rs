//! Admission of new Pods: their ServiceAccount must exist, and limit ranges give amounts to
//! containers that name none.

use std::time::Duration;

use serde_json::Value;

use crate::objects::{self, text};
use crate::registry::Kind;
use crate::state::Api;
use crate::status::Status;

use super::system_fields::name_of;

/// How often the account is looked for that every namespace gets soon after it is made.
const ATTEMPTS: usize = 10;
const PAUSE: Duration = Duration::from_millis(100);

/// Admits a new Pod to its namespace, and completes it. Does nothing to other kinds, nor to Pods
/// that a kubelet reports.
///
/// # Errors
/// 403 without the ServiceAccount.
pub(super) async fn admit(api: &Api, kind: &Kind, pod: &mut Value) -> Result<(), Status> {
    let mirrored = &pod["metadata"]["annotations"]["kubernetes.io/config.mirror"];
    if !kind.is("", "Pod") || !mirrored.is_null() {
        return Ok(());
    }
    let namespace = text(&pod["metadata"]["namespace"]).to_owned();
    let account = text(&pod["spec"]["serviceAccountName"]);
    if !has_account(api, &namespace, account).await? {
        let why = format!(
            "error looking up service account {namespace}/{account}: serviceaccount {account:?} \
             not found"
        );
        return Err(Status::forbidden(kind.resource_name(), name_of(pod), why));
    }
    let prefix = format!("/limitranges/{namespace}/");
    let ranges = api.storage.list(&prefix, None, None, None).await;
    let ranges = ranges?;
    for stored in &ranges.entries {
        let range: Value = serde_json::from_slice(&stored.value).unwrap_or_default();
        objects::give_amounts(pod, &range);
    }
    Ok(())
}

async fn has_account(api: &Api, namespace: &str, name: &str) -> Result<bool, Status> {
    let key = format!("/serviceaccounts/{namespace}/{name}");
    let attempts = if name == "default" { ATTEMPTS } else { 1 };
    for attempt in 0..attempts {
        if attempt > 0 {
            tokio::time::sleep(PAUSE).await;
        }
        let found = api.storage.get(&key).await;
        if found?.is_some() {
            return Ok(true);
        }
    }
    Ok(false)
}
