//! Finds the admission webhooks on which a drain and the steps after it depend, and the Pods that serve them.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::api::admissionregistration::v1::{
    MutatingWebhookConfiguration, RuleWithOperations, ValidatingWebhook,
    ValidatingWebhookConfiguration,
};
use k8s_openapi::api::core::v1::{Namespace, Pod};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use kube::api::ListParams;
use kube::core::{Selector, SelectorExt};
use kube::{Api, Client, ResourceExt};
use nico_cluster_plan::observed::pods::{Backend, Webhook};
use serde_json::json;

use super::list_if_served;

/// A request as its API group, resource and operation.
type Request = (&'static str, &'static str, &'static str);

/// The requests without which no Pod starts.
const TO_START_A_POD: [Request; 3] = [
    ("", "pods", "CREATE"),
    ("", "pods/binding", "CREATE"),
    ("", "pods/status", "UPDATE"),
];

/// The other requests of a drain, a health check and an uncordon.
const TO_CHANGE_A_NODE: [Request; 5] = [
    ("", "pods/eviction", "CREATE"),
    ("", "pods", "DELETE"),
    ("", "nodes", "UPDATE"),
    ("", "nodes/status", "UPDATE"),
    ("coordination.k8s.io", "leases", "UPDATE"),
];

/// The webhooks that fail closed on one of those requests. A mutating one has the same fields.
pub(super) struct Needed(Vec<ValidatingWebhook>);

impl Needed {
    pub(super) async fn read(client: &Client) -> Result<Self, kube::Error> {
        let all = ListParams::default();
        let (validating, mutating) = futures::try_join!(
            list_if_served(
                Api::<ValidatingWebhookConfiguration>::all(client.clone()),
                &all
            ),
            list_if_served(
                Api::<MutatingWebhookConfiguration>::all(client.clone()),
                &all
            ),
        )?;
        let mutating = mutating.into_iter().filter_map(|it| it.webhooks).flatten();
        let mutating = mutating.filter_map(|it| serde_json::from_value(json!(it)).ok());
        let webhooks = validating
            .into_iter()
            .filter_map(|it| it.webhooks)
            .flatten();
        Ok(Self(webhooks.chain(mutating).filter(is_needed).collect()))
    }

    pub(super) async fn with_backends(&self, client: &Client) -> Result<Vec<Webhook>, kube::Error> {
        let (mut by_service, mut webhooks) = (BTreeMap::new(), vec![]);
        for webhook in &self.0 {
            let Some(service) = &webhook.client_config.service else {
                continue;
            };
            let key = (&service.namespace, &service.name);
            if let Entry::Vacant(entry) = by_service.entry(key) {
                let slices = Api::<EndpointSlice>::namespaced(client.clone(), key.0);
                let own = format!("kubernetes.io/service-name={}", key.1);
                let slices = list_if_served(slices, &ListParams::default().labels(&own)).await?;
                entry.insert(backends(slices));
            }
            webhooks.push(Webhook {
                name: webhook.name.clone(),
                backends: by_service[&key].clone(),
            });
        }
        Ok(webhooks)
    }

    /// The names of the webhooks that have to admit a replacement of this Pod. Their match conditions count as met.
    pub(super) async fn of_replacement(
        &self,
        client: &Client,
        pod: &Pod,
    ) -> Result<BTreeSet<String>, kube::Error> {
        let namespaces = Api::<Namespace>::all(client.clone());
        let name = pod.namespace().unwrap_or_default();
        let namespace = namespaces.get_opt(&name).await?.unwrap_or_default();
        let admits = |it: &&ValidatingWebhook| {
            intercepts(it, &TO_START_A_POD)
                && selects(it.namespace_selector.as_ref(), namespace.labels())
                && selects(it.object_selector.as_ref(), pod.labels())
        };
        Ok((self.0.iter().filter(admits).map(|it| it.name.clone())).collect())
    }
}

fn is_needed(webhook: &ValidatingWebhook) -> bool {
    webhook.failure_policy.as_deref() != Some("Ignore")
        && webhook.client_config.service.is_some()
        && (intercepts(webhook, &TO_START_A_POD) || intercepts(webhook, &TO_CHANGE_A_NODE))
}

fn intercepts(webhook: &ValidatingWebhook, requests: &[Request]) -> bool {
    let mut rules = webhook.rules.iter().flatten();
    rules.any(|rule| requests.iter().any(|request| covers(rule, *request)))
}

/// `*` stands for all resources without their subresources, and `*/*` for all with them.
fn covers(rule: &RuleWithOperations, (group, resource, operation): Request) -> bool {
    let has =
        |list: &Option<Vec<String>>, text| list.iter().flatten().any(|it| it == "*" || it == text);
    let split = |text| str::split_once(text, '/').unwrap_or((text, ""));
    let (name, subresource) = split(resource);
    let mut resources = rule.resources.iter().flatten().map(|it| split(it));
    has(&rule.api_groups, group)
        && has(&rule.operations, operation)
        && resources.any(|own| ["*", name].contains(&own.0) && ["*", subresource].contains(&own.1))
}

fn selects(selector: Option<&LabelSelector>, labels: &BTreeMap<String, String>) -> bool {
    let selector = Selector::try_from(selector.cloned().unwrap_or_default());
    selector.ok().is_none_or(|it| it.matches(labels))
}

fn backends(slices: Vec<EndpointSlice>) -> Vec<Backend> {
    let endpoints = slices.into_iter().flat_map(|it| it.endpoints).flatten();
    Vec::from_iter(endpoints.filter_map(|endpoint| {
        let conditions = endpoint.conditions.unwrap_or_default();
        let backend = Backend {
            uid: endpoint.target_ref?.uid?,
            node: endpoint.node_name?,
            is_ready: conditions.ready != Some(false),
        };
        (conditions.terminating != Some(true)).then_some(backend)
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_webhook_is_needed_if_it_fails_closed_on_a_request_of_a_drain() {
        for (policy, group, resource, operation, expected) in [
            ("Fail", "", "pods", "CREATE", true),
            ("Ignore", "", "pods", "CREATE", false),
            ("Fail", "", "pods", "UPDATE", false),
            ("Fail", "", "pods/exec", "CONNECT", false),
            ("Fail", "", "pods/*", "CREATE", true),
            ("Fail", "", "*/eviction", "*", true),
            ("Fail", "", "nodes", "UPDATE", true),
            ("Fail", "*", "*", "UPDATE", true),
            ("Fail", "cert-manager.io", "*/*", "*", false),
        ] {
            let webhook = json!({
                "name": "a", "admissionReviewVersions": [], "sideEffects": "None", "failurePolicy": policy,
                "clientConfig": {"service": {"namespace": "a", "name": "a"}},
                "rules": [{"apiGroups": [group], "resources": [resource], "operations": [operation]}],
            });
            let webhook = serde_json::from_value(webhook).unwrap();
            assert_eq!(is_needed(&webhook), expected, "{resource} {operation}");
        }
    }
}
