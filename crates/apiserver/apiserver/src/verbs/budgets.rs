//! Evictions that PodDisruptionBudgets allow.

use std::sync::Arc;

use serde_json::Value;

use crate::clock;
use crate::codec;
use crate::objects::{self, text};
use crate::registry::Kind;
use crate::state::Api;
use crate::status::Status;

use super::modify;

/// Takes one disruption from the budget of a pod. A pod that is not ready does not count and
/// takes none if enough others are healthy, or if its budget says so; then this returns the
/// name of the budget.
///
/// # Errors
/// 429 if the budget has none left, or is not up to date; 500 for more than one budget.
pub(crate) async fn claim(
    api: &Arc<Api>,
    namespace: Option<&str>,
    pod: &Value,
    dry_run: bool,
) -> Result<Option<String>, Status> {
    let (Some(kind), Some(namespace)) = (kind(api), namespace) else {
        return Ok(None);
    };
    let labels = &pod["metadata"]["labels"];
    let all = list(api, &kind, namespace).await?;
    let matching: Vec<&Value> = all
        .iter()
        .filter(|b| {
            let selector = &b["spec"]["selector"];
            selector.is_object() && objects::selects(selector, labels)
        })
        .collect();
    if matching.len() > 1 {
        return Err(Status::failure(
            "This pod has more than one PodDisruptionBudget, which the eviction subresource does \
             not support.",
        ));
    }
    let Some(budget) = matching.first() else {
        return Ok(None);
    };
    if !is_ready(pod) && lets_unready_go(budget) {
        return Ok(Some(name(budget).to_owned()));
    }
    let key = kind.key(Some(namespace), name(budget));
    let take = |budget: &Value| {
        let status = &budget["status"];
        let number = |value: &Value| value.as_i64().unwrap_or_default();
        if number(&status["observedGeneration"]) < number(&budget["metadata"]["generation"]) {
            return Err(still_processed(name(budget)));
        }
        let allowed = status["disruptionsAllowed"].as_i64().unwrap_or_default();
        if allowed <= 0 {
            return Err(Status::disruption_budget(refusal(budget)));
        }
        let mut taken = budget.clone();
        taken["status"]["disruptionsAllowed"] = (allowed - 1).into();
        taken["status"]["disruptedPods"][name(pod)] = clock::now().into();
        Ok(taken)
    };
    if dry_run {
        return take(budget).map(|_| None);
    }
    modify(api, &kind, &key, Some("status"), None, take)
        .await
        .map(|_| None)
}

/// Why a budget has no disruption left. If it is not up to date, its numbers tell nothing.
fn refusal(budget: &Value) -> String {
    let (name, status) = (name(budget), &budget["status"]);
    let failed = objects::condition(status, "DisruptionAllowed")
        .filter(|condition| condition["status"] == "False")
        .map(|condition| (text(&condition["reason"]), text(&condition["message"])))
        .filter(|(_, message)| !message.is_empty());
    let number = |field: &str| status[field].as_i64().unwrap_or_default();
    let (wanted, healthy) = (number("desiredHealthy"), number("currentHealthy"));
    let refuses = format!("The disruption budget {name} does not allow evicting pods currently");
    match failed {
        Some(("SyncFailed", message)) => format!("{refuses} because it failed sync: {message}"),
        _ if healthy <= wanted => format!(
            "The disruption budget {name} needs {wanted} healthy pods and has {healthy} currently"
        ),
        Some((reason, message)) => format!("{refuses} ({reason}): {message}"),
        None => refuses,
    }
}

/// Whether a pod that is not ready may go without taking a disruption.
fn lets_unready_go(budget: &Value) -> bool {
    let number = |field: &str| budget["status"][field].as_i64().unwrap_or_default();
    let desired = number("desiredHealthy");
    budget["spec"]["unhealthyPodEvictionPolicy"] == "AlwaysAllow"
        || desired > 0 && number("currentHealthy") >= desired
}

/// 429: the budget's status is older than its last change.
pub(crate) fn still_processed(budget: &str) -> Status {
    Status::disruption_budget_unsettled(format!(
        "The disruption budget {budget} is still being processed by the server."
    ))
}

/// The kind of budgets.
pub(crate) fn kind(api: &Api) -> Option<Arc<Kind>> {
    api.registry.find("policy", "v1", "poddisruptionbudgets")
}

/// The objects of a kind in a namespace.
///
/// # Errors
/// 500 if the storage does not work.
pub(crate) async fn list(api: &Api, kind: &Kind, namespace: &str) -> Result<Vec<Value>, Status> {
    let prefix = kind.collection_prefix(Some(namespace));
    let page = api.storage.list(&prefix, None, None, None).await?;
    page.entries
        .iter()
        .map(|stored| codec::decode(kind, stored))
        .collect()
}

/// Whether a pod is ready, and stays.
pub(crate) fn is_ready(pod: &Value) -> bool {
    let conditions = pod["status"]["conditions"]
        .as_array()
        .map_or_default(Vec::as_slice);
    pod["metadata"]["deletionTimestamp"].is_null()
        && conditions
            .iter()
            .any(|c| c["type"] == "Ready" && c["status"] == "True")
}

fn name(object: &Value) -> &str {
    text(&object["metadata"]["name"])
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn unready_pods_go_where_enough_others_are_healthy() {
        let budget = |healthy: i64, policy: &str| {
            json!({"spec": {"unhealthyPodEvictionPolicy": policy},
                "status": {"desiredHealthy": 1, "currentHealthy": healthy}})
        };
        assert!(lets_unready_go(&budget(1, "IfHealthyBudget")));
        assert!(!lets_unready_go(&budget(0, "IfHealthyBudget")));
        assert!(lets_unready_go(&budget(0, "AlwaysAllow")));
    }

    #[test]
    fn a_budget_says_why_nothing_may_go() {
        let refusal = |healthy: i64, reason: &str, message: &str| {
            let condition = json!({"type": "DisruptionAllowed", "status": "False",
                "reason": reason, "message": message});
            let status =
                json!({"desiredHealthy": 2, "currentHealthy": healthy, "conditions": [condition]});
            let text = refusal(&json!({"metadata": {"name": "b"}, "status": status}));
            text.trim_start_matches("The disruption budget b ")
                .to_owned()
        };
        let refuses = "does not allow evicting pods currently";
        for (healthy, reason, message, expected) in [
            (
                0,
                "SyncFailed",
                "x",
                format!("{refuses} because it failed sync: x"),
            ),
            (
                1,
                "Other",
                "x",
                "needs 2 healthy pods and has 1 currently".to_owned(),
            ),
            (3, "Other", "x", format!("{refuses} (Other): x")),
            (3, "Other", "", refuses.to_owned()),
        ] {
            assert_eq!(refusal(healthy, reason, message), expected);
        }
    }
}
