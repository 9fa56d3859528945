//! Garbage collection by owner references: background, foreground and orphaning.

mod graph;

use std::collections::BTreeSet;
use std::sync::Arc;

use nico_objects::finalizers;
use nico_objects::finalizers::{FOREGROUND, ORPHAN};
use serde_json::{Value, json};

use crate::registry::Kind;
use crate::state::Api;
use crate::status::Status;
use crate::verbs::{self, DeleteOptions, Propagation};

use super::follow::{Follower, Seen};
use super::recorder::{self, Notice};
use graph::{Graph, Node, Owner, Step};

/// Runs until the server ends.
pub(super) async fn run(api: Arc<Api>) {
    let mut follower = Follower::new(api.clone());
    let mut graph = Graph::default();
    let mut touched: BTreeSet<String> = BTreeSet::new();
    while let Some(seen) = follower.next(!touched.is_empty()).await {
        // Everything is noted before anything is decided: an owner may come right behind.
        match seen {
            Seen::Everything(events) => touched.extend(graph.restart(&events)),
            Seen::Changes(events) => {
                touched.extend(events.iter().flat_map(|event| graph.note(event)));
            }
        }
        for (uid, owner) in graph.take_misplaced() {
            if let Some(node) = graph.get(&uid) {
                report_misplaced(&api, node, &uid, &owner).await;
            }
        }
        for uid in std::mem::take(&mut touched) {
            let Some(step) = graph.decide(&uid, &api.registry) else {
                continue;
            };
            if step == Step::Wait {
                touched.insert(uid);
            } else if let Err(error) = perform(&api, &graph, &uid, &step).await {
                tracing::debug!(%error, %uid, ?step, "cannot collect garbage");
                touched.insert(uid);
            }
        }
    }
}

async fn perform(api: &Arc<Api>, graph: &Graph, uid: &str, step: &Step) -> Result<(), Status> {
    let Some(node) = graph.get(uid) else {
        return Ok(());
    };
    match step {
        Step::Delete(propagation) => delete(api, node, uid, *propagation).await,
        Step::Disown(owners) => disown(api, node, uid, owners).await,
        Step::Unblock => unblock_owners(api, node, uid).await,
        Step::Release => drop_finalizer(api, node, uid, FOREGROUND).await,
        Step::Orphan(dependents) => {
            for dependent in dependents {
                if let Some(node) = graph.get(dependent) {
                    disown(api, node, dependent, &[uid.to_owned()]).await?;
                }
            }
            drop_finalizer(api, node, uid, ORPHAN).await
        }
        Step::Wait => Ok(()),
    }
}

/// Tells of an owner that lives in another namespace than the dependent.
async fn report_misplaced(api: &Arc<Api>, node: &Node, uid: &str, owner: &Owner) {
    let Some(kind) = kind_of(api, &node.key) else {
        return;
    };
    let namespace = node.namespace.as_deref().unwrap_or_default();
    let about = json!({
        "apiVersion": kind.api_version(), "kind": kind.kind,
        "namespace": namespace, "name": name_of(&node.key), "uid": uid,
    });
    let message = format!(
        "ownerRef [{}/{}, namespace: {namespace}, name: {}, uid: {}] does not exist in namespace \
         {namespace:?}",
        owner.api_version, owner.kind, owner.name, owner.uid
    );
    let notice = Notice {
        component: "garbage-collector-controller",
        level: "Warning",
        reason: "OwnerRefInvalidNamespace",
        message: &message,
    };
    recorder::record(api, about, notice).await;
}

async fn delete(
    api: &Arc<Api>,
    node: &Node,
    uid: &str,
    propagation: Propagation,
) -> Result<(), Status> {
    let Some(kind) = kind_of(api, &node.key) else {
        return Ok(());
    };
    let options = DeleteOptions {
        uid: Some(uid.to_owned()),
        // If it has changed since, the change will be seen, and decided on.
        resource_version: Some(node.revision.to_string()),
        propagation: Some(propagation),
        ..DeleteOptions::default()
    };
    let name = name_of(&node.key);
    match verbs::delete_object(api, &kind, node.namespace.as_deref(), name, &options).await {
        Err(status) if !is_past(&status) => Err(status),
        _ => Ok(()),
    }
}

fn name_of(key: &str) -> &str {
    key.rsplit('/').next().unwrap_or_default()
}

/// The object is not the one that was meant any more.
fn is_past(status: &Status) -> bool {
    matches!(
        status.code,
        http::StatusCode::NOT_FOUND | http::StatusCode::CONFLICT
    )
}

async fn disown(api: &Api, node: &Node, uid: &str, owners: &[String]) -> Result<(), Status> {
    change(api, node, uid, |object| {
        let Some(metadata) = object["metadata"].as_object_mut() else {
            return;
        };
        let Some(references) = metadata
            .get_mut("ownerReferences")
            .and_then(Value::as_array_mut)
        else {
            return;
        };
        references.retain(|reference| {
            let uid = reference["uid"].as_str().unwrap_or_default();
            !owners.iter().any(|owner| owner == uid)
        });
        if references.is_empty() {
            metadata.shift_remove("ownerReferences");
        }
    })
    .await
}

async fn unblock_owners(api: &Api, node: &Node, uid: &str) -> Result<(), Status> {
    change(api, node, uid, |object| {
        let references = object["metadata"]["ownerReferences"].as_array_mut();
        for reference in references.into_iter().flatten() {
            if reference["blockOwnerDeletion"] == true {
                reference["blockOwnerDeletion"] = false.into();
            }
        }
    })
    .await
}

async fn drop_finalizer(api: &Api, node: &Node, uid: &str, finalizer: &str) -> Result<(), Status> {
    change(api, node, uid, |object| {
        finalizers::remove(object, finalizer);
    })
    .await
}

async fn change<F>(api: &Api, node: &Node, uid: &str, edit: F) -> Result<(), Status>
where
    F: Fn(&mut Value),
{
    let Some(kind) = kind_of(api, &node.key) else {
        return Ok(());
    };
    verbs::modify(api, &kind, &node.key, None, None, |object| {
        let mut changed = object.clone();
        if object["metadata"]["uid"] == uid {
            edit(&mut changed);
        }
        Ok(changed)
    })
    .await?;
    Ok(())
}

/// The kind whose objects have keys like this one.
fn kind_of(api: &Api, key: &str) -> Option<Arc<Kind>> {
    let mut parts = key.splitn(3, '/');
    let (group, plural) = (parts.next()?, parts.next()?);
    let stored = api.registry.stored();
    stored
        .into_iter()
        .find(|kind| kind.storage_group() == group && kind.plural == plural)
}
