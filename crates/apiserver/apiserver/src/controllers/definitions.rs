//! CustomResourceDefinitions: serves their kinds, and removes their objects with them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use nico_objects::definitions::is_established;
use serde_json::Value;

use crate::clock;
use crate::codec;
use crate::managed_fields::Writer;
use crate::objects::{self, Deletion};
use crate::state::Api;
use crate::status::Status;
use crate::verbs::{self, DeleteOptions};

use super::follow::{Event, Follower, Seen};

const PREFIX: &str = "apiextensions.k8s.io/customresourcedefinitions/";

/// As whom a real server writes the status of definitions.
const WRITER: Writer<'_> = Writer {
    manager: "kube-apiserver",
    subresource: Some("status"),
};

/// Definitions by name.
#[derive(Debug, Default)]
struct Definitions {
    known: BTreeMap<String, Value>,
}

/// Runs until the server ends.
pub(crate) async fn run(api: Arc<Api>) {
    let mut follower = Follower::new(api.clone());
    let mut definitions = Definitions::default();
    let mut touched: BTreeSet<String> = BTreeSet::new();
    while let Some(seen) = follower.next(!touched.is_empty()).await {
        let events = match seen {
            Seen::Everything(events) => {
                // What is not among everything was deleted unseen.
                touched.extend(std::mem::take(&mut definitions.known).into_keys());
                events
            }
            Seen::Changes(events) => events,
        };
        touched.extend(events.iter().flat_map(|event| definitions.note(event)));
        for name in std::mem::take(&mut touched) {
            if let Err(error) = definitions.settle(&api, &name).await {
                tracing::debug!(%error, %name, "cannot reconcile a CustomResourceDefinition");
                touched.insert(name);
            }
        }
    }
}

/// Serves the kinds of the definitions that are there already, before anybody asks for them.
///
/// # Errors
/// If the definitions cannot be read.
pub(crate) async fn load(api: &Api) -> Result<(), Status> {
    let page = api.storage.list(PREFIX, None, None, None).await;
    let page = page?;
    for stored in &page.entries {
        let definition: Value = serde_json::from_slice(&stored.value).unwrap_or_default();
        if let Some(name) = stored.key.strip_prefix(PREFIX)
            && is_established(&definition)
        {
            api.registry.serve(name, &definition);
        }
    }
    Ok(())
}

impl Definitions {
    /// Notes an event and returns the names of the definitions to look at.
    fn note(&mut self, event: &Event) -> Vec<String> {
        let Some(name) = event.key.strip_prefix(PREFIX) else {
            return self.owner_that_goes(&event.key).into_iter().collect();
        };
        match event.after() {
            Some(definition) => self.known.insert(name.to_owned(), definition),
            None => self.known.remove(name),
        };
        // Names that become free may be what others wait for.
        let waiting = self
            .known
            .iter()
            .filter(|(_, known)| !objects::names_accepted(known));
        let mut touched: Vec<String> = waiting.map(|(name, _)| name.clone()).collect();
        touched.push(name.to_owned());
        touched
    }

    /// The definition that is going away and to whose objects a key belongs.
    fn owner_that_goes(&self, key: &str) -> Option<String> {
        let (group, rest) = key.split_once('/')?;
        let (plural, _) = rest.split_once('/')?;
        let name = format!("{plural}.{group}");
        let definition = self.known.get(&name)?;
        (!definition["metadata"]["deletionTimestamp"].is_null()).then_some(name)
    }

    /// Makes the registry and the status say what a definition says, and removes the objects of one
    /// that goes.
    async fn settle(&self, api: &Arc<Api>, name: &str) -> Result<(), Status> {
        let Some(definition) = self.known.get(name) else {
            api.registry.withdraw(name);
            return Ok(());
        };
        let others = self.known.iter().filter(|(other, _)| *other != name);
        let others: Vec<&Value> = others.map(|(_, definition)| definition).collect();
        let conflicts = objects::conflicting_names(definition, &others);
        let judge = |definition: &mut Value| {
            objects::judge_names(definition, &conflicts, &clock::now());
            objects::tell_approval(definition, &clock::now());
        };
        let mut judged = definition.clone();
        judge(&mut judged);
        // The kind is served before the status says so.
        if is_established(&judged) {
            api.registry.serve(name, &judged);
        } else {
            api.registry.withdraw(name);
        }
        write_status(api, name, judge).await?;
        if objects::waits_for_objects(definition) {
            remove(api, name, definition).await?;
        }
        Ok(())
    }
}

/// Removes the objects of a definition, and what holds it once there are none left.
async fn remove(api: &Arc<Api>, name: &str, definition: &Value) -> Result<(), Status> {
    let tell = async |deletion: Deletion| {
        write_status(api, name, |definition| {
            // Another server may have been faster.
            if objects::waits_for_objects(definition) {
                objects::tell_deletion(definition, &deletion, &clock::now());
            }
        })
        .await
    };
    if objects::is_deletion_pending(definition) {
        tell(Deletion::InProgress).await?;
    }
    match remove_objects(api, name).await {
        Ok(true) => tell(Deletion::Completed).await,
        Ok(false) => tell(Deletion::InProgress).await,
        Err(status) => {
            let why = format!("could not list instances: {status}");
            tell(Deletion::Failed(why)).await?;
            Err(status)
        }
    }
}

/// Changes the status of a definition, if it is still there.
async fn write_status(api: &Api, name: &str, change: impl Fn(&mut Value)) -> Result<(), Status> {
    let definitions = api
        .registry
        .find("apiextensions.k8s.io", "v1", "customresourcedefinitions");
    let Some(kind) = definitions else {
        return Ok(());
    };
    let key = kind.key(None, name);
    let changed = |definition: &Value| {
        let mut changed = definition.clone();
        change(&mut changed);
        Ok(changed)
    };
    verbs::modify(api, &kind, &key, WRITER.subresource, Some(WRITER), changed).await?;
    Ok(())
}

/// Deletes all objects of a definition; returns whether there are none left.
async fn remove_objects(api: &Arc<Api>, definition: &str) -> Result<bool, Status> {
    let Some(kind) = api.registry.of_definition(definition) else {
        return Ok(true);
    };
    let kind = &*kind;
    let page = api
        .storage
        .list(&kind.storage_prefix(), None, None, None)
        .await?;
    for stored in &page.entries {
        let object = codec::decode(kind, stored)?;
        if !object["metadata"]["deletionTimestamp"].is_null() {
            continue;
        }
        let namespace = object["metadata"]["namespace"].as_str();
        let name = object["metadata"]["name"].as_str().unwrap_or_default();
        let options = DeleteOptions::default();
        match verbs::delete_object(api, kind, namespace, name, &options).await {
            Err(status) if status.code != http::StatusCode::NOT_FOUND => return Err(status),
            _ => {}
        }
    }
    let page = api
        .storage
        .list(&kind.storage_prefix(), None, None, None)
        .await?;
    Ok(page.entries.is_empty())
}
