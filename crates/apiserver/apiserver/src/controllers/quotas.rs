//! Usage of ResourceQuotas, as far as they count objects.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::{Map, Value, json};

use crate::objects::{items, text};
use crate::state::Api;
use crate::status::Status;
use crate::verbs;

use super::follow::{Event, Follower, Seen};

const QUOTAS: &str = "/resourcequotas/";

/// Runs until the server ends.
pub(super) async fn run(api: Arc<Api>) {
    let mut follower = Follower::new(api.clone());
    // By key; the objects as they were last written.
    let mut quotas: BTreeMap<Arc<str>, Value> = BTreeMap::new();
    let mut touched: BTreeSet<Arc<str>> = BTreeSet::new();
    while let Some(seen) = follower.next(!touched.is_empty()).await {
        let events = match seen {
            Seen::Everything(events) => {
                quotas.clear();
                events
            }
            Seen::Changes(events) => events,
        };
        for event in &events {
            note(&mut quotas, event);
        }
        let counted = events.iter().filter(|event| !is_about_status(event));
        let namespaces: BTreeSet<&str> = counted.filter_map(|it| namespace(&it.key)).collect();
        let concerned = |key: &&Arc<str>| namespace(key).is_some_and(|it| namespaces.contains(it));
        touched.extend(quotas.keys().filter(concerned).cloned());
        for key in std::mem::take(&mut touched) {
            let Some(quota) = quotas.get(&key) else {
                continue;
            };
            if let Err(error) = count(&api, &key, quota).await {
                tracing::debug!(%error, %key, "cannot update the usage of a quota");
                touched.insert(key);
            }
        }
    }
}

fn note(quotas: &mut BTreeMap<Arc<str>, Value>, event: &Event) {
    if !event.key.starts_with(QUOTAS) {
        return;
    }
    match event.after() {
        Some(quota) => quotas.insert(event.key.clone(), quota),
        None => quotas.remove(&event.key),
    };
}

/// Whether nothing but the status of a quota was written, as is done here.
fn is_about_status(event: &Event) -> bool {
    if !event.key.starts_with(QUOTAS) {
        return false;
    }
    let (before, after) = (event.before::<Value>(), event.after::<Value>());
    before.is_some_and(|before| after.is_some_and(|after| before["spec"] == after["spec"]))
}

/// The namespace of a key, if it is that of an object in one.
fn namespace(key: &str) -> Option<&str> {
    let mut parts = key.splitn(4, '/').skip(2);
    let namespace = parts.next()?;
    parts.next().map(|_| namespace)
}

/// Writes into the status of a quota what is used of it. Quotas for some Pods only are left alone.
async fn count(api: &Arc<Api>, key: &str, quota: &Value) -> Result<(), Status> {
    let (spec, Some(namespace)) = (&quota["spec"], namespace(key)) else {
        return Ok(());
    };
    let is_partial = items(&spec["scopes"]).next().is_some() || spec["scopeSelector"].is_object();
    let Some(kind) = api.registry.find("", "v1", "resourcequotas") else {
        return Ok(());
    };
    if is_partial {
        return Ok(());
    }
    let mut used = Map::new();
    for name in spec["hard"]
        .as_object()
        .into_iter()
        .flatten()
        .map(|it| it.0)
    {
        let Some(counted) = Counted::of(name) else {
            continue;
        };
        let prefix = format!("{}/{}/{namespace}/", counted.group, counted.plural);
        let listed = api.storage.list(&prefix, None, None, None).await;
        let listed = listed?;
        let objects = listed.entries.iter();
        let number: usize = match counted.each {
            None => objects.count(),
            Some(each) => objects
                .map(|stored| each(&serde_json::from_slice(&stored.value).unwrap_or_default()))
                .sum(),
        };
        used.insert(name.clone(), number.to_string().into());
    }
    let status = json!({"hard": spec["hard"], "used": used});
    verbs::modify(api, &kind, key, Some("status"), None, |quota| {
        let mut counted = quota.clone();
        counted["status"] = status.clone();
        Ok(counted)
    })
    .await?;
    Ok(())
}

/// What a name in a quota counts.
struct Counted<'a> {
    group: &'a str,
    plural: &'a str,
    /// As how many an object counts; none: as one.
    each: Option<Weigh>,
}

type Weigh = fn(&Value) -> usize;

impl<'a> Counted<'a> {
    fn of(name: &'a str) -> Option<Self> {
        let (group, plural, each): (_, _, Option<Weigh>) = match name {
            "pods" => ("", name, Some(|pod| usize::from(is_running(pod)))),
            "services.nodeports" => ("", "services", Some(node_ports)),
            "services.loadbalancers" => ("", "services", Some(balancers)),
            "configmaps"
            | "persistentvolumeclaims"
            | "replicationcontrollers"
            | "resourcequotas"
            | "secrets"
            | "services" => ("", name, None),
            _ => {
                let counted = name.strip_prefix("count/")?;
                let (plural, group) = counted.split_once('.').unwrap_or((counted, ""));
                (group, plural, None)
            }
        };
        Some(Self {
            group,
            plural,
            each,
        })
    }
}

fn is_running(pod: &Value) -> bool {
    !matches!(text(&pod["status"]["phase"]), "Succeeded" | "Failed")
}

fn balancers(service: &Value) -> usize {
    usize::from(service["spec"]["type"] == "LoadBalancer")
}

fn node_ports(service: &Value) -> usize {
    let ports = items(&service["spec"]["ports"]);
    ports.filter(|port| port["nodePort"].is_u64()).count()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quota_names_what_it_counts() {
        let prefix = |name: &str| {
            Counted::of(name).map(|counted| format!("{}/{}", counted.group, counted.plural))
        };
        assert_eq!(prefix("pods").as_deref(), Some("/pods"));
        assert_eq!(prefix("count/pods").as_deref(), Some("/pods"));
        assert_eq!(
            prefix("count/deployments.apps").as_deref(),
            Some("apps/deployments")
        );
        assert_eq!(prefix("requests.cpu"), None);
        assert_eq!(namespace("/pods/a/b"), Some("a"));
        assert_eq!(namespace("/nodes/a"), None);
    }

    #[test]
    fn a_status_is_no_reason_to_count_again() {
        let quota = |pods: &str, used: &str| json!({"spec": {"hard": {"pods": pods}}, "status": {"used": {"pods": used}}});
        let (old, used, more) = (quota("1", "0"), quota("1", "1"), quota("2", "0"));
        for (key, before, after, expected) in [
            ("/resourcequotas/a/b", Some(&old), Some(&used), true),
            ("/resourcequotas/a/b", Some(&old), Some(&more), false),
            ("/resourcequotas/a/b", None, Some(&old), false),
            ("/resourcequotas/a/b", Some(&old), None, false),
            ("/pods/a/b", Some(&old), Some(&used), false),
        ] {
            let event = Event::new(key, before, after);
            assert_eq!(is_about_status(&event), expected, "{event:?}");
        }
    }

    #[test]
    fn services_count_by_what_they_take() {
        let port = |number: Value| json!({"port": 80, "nodePort": number});
        let service = json!({"spec": {"type": "LoadBalancer",
            "ports": [port(30000.into()), port(Value::Null)]}});
        assert_eq!((balancers(&service), node_ports(&service)), (1, 1));
    }
}
