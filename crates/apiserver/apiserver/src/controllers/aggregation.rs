//! Aggregation of ClusterRoles: the rules of those that others make up.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;

use crate::access::aggregated_rules;
use crate::managed_fields::Writer;
use crate::state::Api;
use crate::status::Status;
use crate::verbs;

use super::follow::{Follower, Seen};

const PREFIX: &str = "rbac.authorization.k8s.io/clusterroles/";

/// Runs until the server ends.
pub(super) async fn run(api: Arc<Api>) {
    let mut follower = Follower::new(api.clone());
    let mut known: BTreeMap<String, Value> = BTreeMap::new();
    let mut failed = false;
    while let Some(seen) = follower.next(failed).await {
        let events = match seen {
            Seen::Everything(events) => {
                known.clear();
                events
            }
            Seen::Changes(events) => events,
        };
        let mut changed = failed;
        for event in &events {
            let Some(name) = event.key.strip_prefix(PREFIX) else {
                continue;
            };
            changed = true;
            match event.after() {
                Some(role) => known.insert(name.to_owned(), role),
                None => known.remove(name),
            };
        }
        if changed {
            failed = false;
            let roles: Vec<Value> = known.values().cloned().collect();
            for (name, role) in &known {
                if let Some(rules) = aggregated_rules(role, &roles)
                    && let Err(error) = write(&api, name, &rules).await
                {
                    tracing::debug!(%error, %name, "cannot aggregate a ClusterRole");
                    failed = true;
                }
            }
        }
    }
}

async fn write(api: &Arc<Api>, name: &str, rules: &Value) -> Result<(), Status> {
    let Some(kind) = api
        .registry
        .find("rbac.authorization.k8s.io", "v1", "clusterroles")
    else {
        return Ok(());
    };
    let writer = Writer {
        manager: "clusterrole-aggregation-controller",
        subresource: None,
    };
    verbs::modify(
        api,
        &kind,
        &kind.key(None, name),
        None,
        Some(writer),
        |role| {
            let mut filled = role.clone();
            if !filled["aggregationRule"].is_null() {
                filled["rules"] = rules.clone();
            }
            Ok(filled)
        },
    )
    .await?;
    Ok(())
}
