//! The graph of objects and their owners, and what it demands for each object.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use nico_objects::finalizers::{FOREGROUND, ORPHAN};
use serde::Deserialize;

use crate::controllers::follow::Event;
use crate::registry::Registry;
use crate::verbs::Propagation;
use nico_apiserver_storage::Revision;

/// The part of an object that matters.
#[derive(Debug, Deserialize)]
struct Object {
    metadata: Metadata,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Metadata {
    #[serde(default)]
    uid: String,
    namespace: Option<String>,
    deletion_timestamp: Option<String>,
    #[serde(default)]
    finalizers: Vec<String>,
    #[serde(default)]
    owner_references: Vec<Owner>,
}

/// A reference to an owner.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Owner {
    /// Group and version of the owner's kind.
    pub api_version: String,
    /// The owner's kind.
    pub kind: String,
    /// The owner's name.
    pub name: String,
    /// The owner's uid.
    pub uid: String,
    /// Whether the owner waits for the dependent if it is deleted in the foreground.
    #[serde(rename = "blockOwnerDeletion")]
    pub blocks: bool,
}

/// What is remembered of an object.
#[derive(Clone, Debug)]
pub(super) struct Node {
    /// Where it is stored.
    pub key: String,
    /// When it was last written.
    pub revision: Revision,
    /// Its namespace, if it has one.
    pub namespace: Option<String>,
    owners: Vec<Owner>,
    deleting: bool,
    /// What its finalizers say about its dependents.
    propagation: Option<Propagation>,
}

impl Node {
    fn new(event: &Event, metadata: Metadata) -> Self {
        let has = |wanted: &str| metadata.finalizers.iter().any(|f| f == wanted);
        let propagation = match (has(ORPHAN), has(FOREGROUND)) {
            (true, _) => Some(Propagation::Orphan),
            (false, true) => Some(Propagation::Foreground),
            (false, false) => None,
        };
        Self {
            key: event.key.to_string(),
            revision: event.revision,
            deleting: metadata.deletion_timestamp.is_some(),
            propagation,
            namespace: metadata.namespace,
            owners: metadata.owner_references,
        }
    }

    /// Whether it is being deleted, and its dependents go first.
    fn waits_for_dependents(&self) -> bool {
        self.deleting && self.propagation == Some(Propagation::Foreground)
    }

    fn is_blocked_by(&self, dependent: &Self, uid: &str) -> bool {
        let mut owners = dependent.owners.iter();
        self.waits_for_dependents() && owners.any(|owner| owner.uid == uid && owner.blocks)
    }
}

/// What an owner is for one of its dependents.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Bond {
    /// It is there.
    Solid,
    /// It is there, and waits for its dependents to go.
    Waiting,
    /// It is not there: nothing has its kind, namespace, name and uid.
    Absent,
    /// Nobody knows its kind.
    Unknown,
    /// It would be in a namespace, and the dependent is in none.
    Impossible,
}

/// What to do about an object.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// Nobody owns it any more.
    Delete(Propagation),
    /// Some owners are gone, others are not: the references to these are removed.
    Disown(Vec<String>),
    /// It may be part of a circle of owners that wait for each other, and lets its owners go.
    Unblock,
    /// It waited for its dependents, and they are gone.
    Release,
    /// It goes, and its dependents stay.
    Orphan(Vec<String>),
    /// Nothing can be said until the kind of an owner is known.
    Wait,
}

/// Objects and their owners, by uid.
#[derive(Debug, Default)]
pub(super) struct Graph {
    nodes: HashMap<String, Node>,
    dependents: BTreeMap<String, BTreeSet<String>>,
    /// The namespaces of owners that were there and are gone, as long as something refers to them:
    /// their kinds may be gone too.
    gone: BTreeMap<String, Option<String>>,
    /// New references to owners in another namespace, with the uids of the dependents.
    misplaced: Vec<(String, Owner)>,
}

impl Graph {
    /// The object with this uid.
    pub(super) fn get(&self, uid: &str) -> Option<&Node> {
        self.nodes.get(uid)
    }

    /// Notes all there is, after changes were missed, and returns the uids of objects to look at.
    pub(super) fn restart(&mut self, events: &[Event]) -> Vec<String> {
        let before = std::mem::take(self);
        let touched = events.iter().flat_map(|event| self.note(event)).collect();
        let nodes = before.nodes.into_iter();
        let missed = nodes.map(|(uid, node)| (uid, node.namespace));
        for (uid, namespace) in before.gone.into_iter().chain(missed) {
            if !self.nodes.contains_key(&uid) && self.dependents.contains_key(&uid) {
                self.gone.insert(uid, namespace);
            }
        }
        touched
    }

    /// Notes an event and returns the uids of objects to look at.
    pub(super) fn note(&mut self, event: &Event) -> Vec<String> {
        let mut touched = Vec::new();
        let after: Option<Object> = event.after();
        let is_known = |after: &Object| self.nodes.contains_key(&after.metadata.uid);
        if !after.as_ref().is_some_and(is_known)
            && let Some(before) = event.before::<Object>()
        {
            let uid = before.metadata.uid;
            if after.as_ref().is_none_or(|after| after.metadata.uid != uid) {
                touched.extend(self.remove(&uid));
            }
        }
        if let Some(after) = after {
            let uid = after.metadata.uid.clone();
            let node = Node::new(event, after.metadata);
            self.note_misplaced(&uid, &node);
            touched.extend(self.remove_links(&uid));
            for owner in &node.owners {
                self.dependents
                    .entry(owner.uid.clone())
                    .or_default()
                    .insert(uid.clone());
            }
            if node.waits_for_dependents() {
                touched.extend(self.dependents_of(&uid));
            }
            self.nodes.insert(uid.clone(), node);
            touched.push(uid);
        }
        touched
    }

    /// References to owners in another namespace that were not there before, with the uids of the
    /// dependents; each is told once.
    pub(super) fn take_misplaced(&mut self) -> Vec<(String, Owner)> {
        std::mem::take(&mut self.misplaced)
    }

    fn note_misplaced(&mut self, uid: &str, node: &Node) {
        let known = self.nodes.get(uid).map(|node| node.owners.as_slice());
        let known = known.unwrap_or_default();
        let elsewhere = |owner: &&Owner| {
            let owner = self.nodes.get(&owner.uid);
            owner
                .is_some_and(|owner| owner.namespace.is_some() && owner.namespace != node.namespace)
        };
        let new = node.owners.iter().filter(|owner| !known.contains(owner));
        let found = new.filter(elsewhere);
        let found: Vec<_> = found.map(|owner| (uid.to_owned(), owner.clone())).collect();
        self.misplaced.extend(found);
    }

    fn dependents_of(&self, uid: &str) -> Vec<String> {
        self.dependents
            .get(uid)
            .into_iter()
            .flatten()
            .cloned()
            .collect()
    }

    /// Forgets an object; its dependents and its owners need a look.
    fn remove(&mut self, uid: &str) -> Vec<String> {
        let mut touched = self.remove_links(uid);
        let dependents = self.dependents_of(uid);
        if let Some(node) = self.nodes.remove(uid)
            && !dependents.is_empty()
        {
            self.gone.insert(uid.to_owned(), node.namespace);
        }
        touched.extend(dependents);
        touched
    }

    fn remove_links(&mut self, uid: &str) -> Vec<String> {
        let Some(node) = self.nodes.get(uid) else {
            return Vec::new();
        };
        let owners: Vec<String> = node.owners.iter().map(|owner| owner.uid.clone()).collect();
        for owner in &owners {
            if let Some(dependents) = self.dependents.get_mut(owner) {
                dependents.remove(uid);
                if dependents.is_empty() {
                    self.dependents.remove(owner);
                    self.gone.remove(owner);
                }
            }
        }
        owners
    }

    /// What an owner is for a dependent.
    fn bond(&self, owner: &Owner, dependent: &Node, registry: &Registry) -> Bond {
        let gone = self.gone.get(&owner.uid);
        if gone.is_some_and(|space| space.is_none() || *space == dependent.namespace) {
            return Bond::Absent;
        }
        let Some(kind) = registry.of_kind(&owner.api_version, &owner.kind) else {
            return Bond::Unknown;
        };
        if kind.namespaced && dependent.namespace.is_none() {
            return Bond::Impossible;
        }
        let namespace = dependent.namespace.as_deref();
        let key = kind.key(namespace.filter(|_| kind.namespaced), &owner.name);
        match self.nodes.get(&owner.uid) {
            Some(node) if node.key != key => Bond::Absent,
            Some(node) if node.waits_for_dependents() => Bond::Waiting,
            Some(_) => Bond::Solid,
            None => Bond::Absent,
        }
    }

    /// What should be done about an object now.
    pub(super) fn decide(&self, uid: &str, registry: &Registry) -> Option<Step> {
        let node = self.nodes.get(uid)?;
        if node.deleting && node.propagation == Some(Propagation::Orphan) {
            return Some(Step::Orphan(self.dependents_of(uid)));
        }
        let dependents = self.dependents.get(uid).into_iter().flatten();
        let dependents: Vec<&Node> = dependents.filter_map(|uid| self.nodes.get(uid)).collect();
        if node.waits_for_dependents() {
            let blocked = dependents
                .iter()
                .any(|other| node.is_blocked_by(other, uid));
            return (!blocked).then_some(Step::Release);
        }
        if node.deleting || node.owners.is_empty() {
            return None;
        }
        let mut solid = false;
        let mut waiting = Vec::new();
        let mut absent = Vec::new();
        for owner in &node.owners {
            match self.bond(owner, node, registry) {
                Bond::Solid => solid = true,
                Bond::Waiting => waiting.push(owner.uid.clone()),
                Bond::Absent => absent.push(owner.uid.clone()),
                Bond::Unknown => return Some(Step::Wait),
                // This will never be right, so it is left as it is.
                Bond::Impossible => return None,
            }
        }
        if solid {
            absent.extend(waiting);
            return (!absent.is_empty()).then_some(Step::Disown(absent));
        }
        if waiting.is_empty() || dependents.is_empty() {
            let usual = Propagation::Background;
            return Some(Step::Delete(node.propagation.unwrap_or(usual)));
        }
        let blocks = node.owners.iter().any(|owner| owner.blocks);
        if blocks && dependents.iter().any(|other| other.waits_for_dependents()) {
            return Some(Step::Unblock);
        }
        Some(Step::Delete(Propagation::Foreground))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn event(uid: &str, after: &Value) -> Event {
        let namespace = after["metadata"]["namespace"].as_str();
        let key = match namespace {
            Some(namespace) => format!("/configmaps/{namespace}/{uid}"),
            None => format!("/nodes/{uid}"),
        };
        Event::new(&key, None, Some(after))
    }

    /// ConfigMaps whose names are their uids.
    fn object(uid: &str, owners: &[&str]) -> Value {
        let owners: Vec<Value> = owners.iter().map(|owner| reference(owner)).collect();
        json!({"metadata": {"uid": uid, "namespace": "ns", "ownerReferences": owners}})
    }

    fn reference(uid: &str) -> Value {
        json!({"apiVersion": "v1", "kind": "ConfigMap", "name": uid, "uid": uid,
            "blockOwnerDeletion": true})
    }

    fn foreground(mut object: Value) -> Value {
        object["metadata"]["deletionTimestamp"] = "2001-01-01T00:00:00Z".into();
        object["metadata"]["finalizers"] = json!([FOREGROUND]);
        object
    }

    fn decide(graph: &Graph, uid: &str) -> Option<Step> {
        graph.decide(uid, &Registry::new())
    }

    const GOES: Option<Step> = Some(Step::Delete(Propagation::Background));

    #[test]
    fn an_object_goes_with_its_last_owner() {
        let mut graph = Graph::default();
        for (uid, owners) in [("a", &[][..]), ("b", &[]), ("c", &["a", "b"])] {
            graph.note(&event(uid, &object(uid, owners)));
        }
        assert_eq!(decide(&graph, "c"), None);
        assert!(graph.remove("a").contains(&"c".to_owned()));
        assert_eq!(
            decide(&graph, "c"),
            Some(Step::Disown(vec!["a".to_owned()]))
        );
        graph.remove("b");
        assert_eq!(decide(&graph, "c"), GOES);
    }

    #[test]
    fn an_owner_counts_only_under_its_own_kind_namespace_and_name() {
        let mut graph = Graph::default();
        graph.note(&event("a", &object("a", &[])));
        for (field, value, expected) in [
            ("name", "a", None),
            ("name", "b", GOES),
            ("kind", "Secret", GOES),
            ("kind", "Node", GOES),
            ("kind", "Nothing", Some(Step::Wait)),
            ("apiVersion", "nope.io/v1", Some(Step::Wait)),
        ] {
            let mut dependent = object("d", &["a"]);
            dependent["metadata"]["ownerReferences"][0][field] = value.into();
            graph.note(&event("d", &dependent));
            assert_eq!(decide(&graph, "d"), expected, "{field}: {value}");
        }
        let mut elsewhere = object("e", &["a"]);
        elsewhere["metadata"]["namespace"] = "other".into();
        assert!(graph.take_misplaced().is_empty());
        graph.note(&event("e", &elsewhere));
        assert_eq!(decide(&graph, "e"), GOES);
        assert_eq!(graph.take_misplaced().len(), 1);
        graph.note(&event("e", &elsewhere));
        assert!(graph.take_misplaced().is_empty());
    }

    #[test]
    fn what_is_in_no_namespace_stays_whatever_becomes_of_an_owner_that_is_in_one() {
        let mut graph = Graph::default();
        let dependent = json!({"metadata": {"uid": "n", "ownerReferences": [reference("a")]}});
        graph.note(&event("n", &dependent));
        assert_eq!(decide(&graph, "n"), None);
        graph.note(&event("a", &object("a", &[])));
        assert_eq!(decide(&graph, "n"), None);
        graph.remove("a");
        assert_eq!(decide(&graph, "n"), None);
    }

    #[test]
    fn an_owner_that_was_seen_to_go_is_gone_even_if_nobody_knows_its_kind_any_more() {
        let mut dependent = object("d", &["a"]);
        dependent["metadata"]["ownerReferences"][0]["kind"] = "Widget".into();
        let [owner, dependent] = [event("a", &object("a", &[])), event("d", &dependent)];
        let mut graph = Graph::default();
        graph.restart(&[owner, dependent]);
        assert_eq!(decide(&graph, "d"), Some(Step::Wait));
        let mut dependent = object("d", &["a"]);
        dependent["metadata"]["ownerReferences"][0]["kind"] = "Widget".into();
        let left = [event("d", &dependent)];
        // The changes in between were missed.
        graph.restart(&left);
        assert_eq!(decide(&graph, "d"), GOES);
        graph.restart(&left);
        assert_eq!(decide(&graph, "d"), GOES);
        graph.remove("d");
        assert!(graph.gone.is_empty());
    }

    #[test]
    fn foreground_waits_for_blocking_dependents() {
        let mut graph = Graph::default();
        graph.note(&event("b", &object("b", &["a"])));
        let touched = graph.note(&event("a", &foreground(object("a", &[]))));
        assert!(touched.contains(&"b".to_owned()));
        assert_eq!(decide(&graph, "a"), None);
        assert_eq!(decide(&graph, "b"), GOES);
        graph.remove("b");
        assert_eq!(decide(&graph, "a"), Some(Step::Release));
    }

    #[test]
    fn a_circle_of_owners_that_wait_for_each_other_is_opened() {
        let mut graph = Graph::default();
        graph.note(&event("a", &foreground(object("a", &["c"]))));
        graph.note(&event("b", &foreground(object("b", &["a"]))));
        let mut last = object("c", &["b"]);
        graph.note(&event("c", &last));
        assert_eq!(decide(&graph, "a"), None);
        assert_eq!(decide(&graph, "c"), Some(Step::Unblock));
        last["metadata"]["ownerReferences"][0]["blockOwnerDeletion"] = false.into();
        graph.note(&event("c", &last));
        let expected = Some(Step::Delete(Propagation::Foreground));
        assert_eq!(decide(&graph, "c"), expected);
        assert_eq!(decide(&graph, "b"), Some(Step::Release));
    }

    #[test]
    fn what_finalizers_say_of_dependents_counts_when_the_owner_goes() {
        let mut graph = Graph::default();
        let mut orphaning = object("b", &["a"]);
        orphaning["metadata"]["finalizers"] = json!([ORPHAN]);
        graph.note(&event("b", &orphaning));
        let expected = Some(Step::Delete(Propagation::Orphan));
        assert_eq!(decide(&graph, "b"), expected);
    }
}
