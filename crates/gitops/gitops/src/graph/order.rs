//! Order of reconciliation: the Kustomizations ahead of another one by `dependsOn`, parents and health checks.

use std::collections::BTreeSet;

use crate::kustomize::Id;
use crate::source::Location;
use crate::yaml::Node;

use super::{Graph, KUSTOMIZE_GROUP, Key, Kustomization, key_of};

/// The Kustomizations ahead of one when it applies its objects.
#[derive(Debug, Default)]
pub struct Ahead {
    /// Their CustomResourceDefinitions exist, which Flux applies before all other objects. Their other objects may
    /// not exist yet.
    pub begun: BTreeSet<Key>,
    /// They are ready.
    pub ready: BTreeSet<Key>,
}

impl Graph {
    /// The Kustomizations ahead of this one: its dependencies and its parent, transitively.
    pub fn ahead_of(&self, key: &Key) -> Ahead {
        self.ahead(key.clone(), false)
    }

    /// True if one Kustomization becomes ready only after another one.
    pub(crate) fn is_ready_after(&self, key: &Key, other: &Key) -> bool {
        self.ahead(key.clone(), true).ready.contains(other)
    }

    /// True if `wait: true` would be a deadlock: the Kustomization applies one that waits for it.
    pub(crate) fn cannot_wait(&self, kustomization: &Kustomization) -> bool {
        let own = kustomization.key();
        let objects = kustomization.objects.iter();
        let mut made = objects
            .filter(|object| object.is(KUSTOMIZE_GROUP, "Kustomization"))
            .map(key_of);
        made.any(|made| made != own && self.is_ready_after(&made, &own))
    }

    /// The Kustomizations ahead of one when it begins, or when it is ready.
    fn ahead(&self, key: Key, is_ready: bool) -> Ahead {
        let mut ahead = Ahead::default();
        let mut open = vec![(key, is_ready)];
        while let Some((key, is_ready)) = open.pop() {
            let seen = if is_ready {
                &mut ahead.ready
            } else {
                &mut ahead.begun
            };
            if !seen.insert(key.clone()) {
                continue;
            }
            let Some(kustomization) = self.kustomizations.get(&key) else {
                continue;
            };
            open.extend(kustomization.dependencies().map(|(next, _)| (next, true)));
            open.extend(self.maker_of(&key).map(|maker| (maker.clone(), false)));
            if is_ready {
                let awaited = kustomization.awaited().into_iter();
                open.extend(awaited.map(|(next, _)| (next, true)));
            }
        }
        ahead
    }

    /// The Kustomization that applies another one.
    pub fn maker_of(&self, (namespace, name): &Key) -> Option<&Key> {
        let id = Id {
            group: KUSTOMIZE_GROUP.to_owned(),
            kind: "Kustomization".to_owned(),
            namespace: namespace.clone(),
            name: name.clone(),
        };
        self.index.get(&id).map(|(maker, _)| maker)
    }
}

impl Kustomization {
    /// Kustomizations that must be ready before this one besides its `dependsOn`, each with its location: with
    /// `wait` those that it applies, else those in its `healthChecks`. It never waits for itself.
    pub fn awaited(&self) -> Vec<(Key, Location)> {
        let mut awaited: Vec<_> = if self.waits() {
            let at = self.object.spec_field_at("wait");
            let objects = self.objects.iter();
            let made = objects.filter(|object| {
                object.is(KUSTOMIZE_GROUP, "Kustomization") && !object.is_of_set()
            });
            made.map(|object| (key_of(object), at)).collect()
        } else {
            let checks = self.spec("healthChecks").map_or(&[][..], Node::items);
            checks.iter().filter_map(checked_kustomization).collect()
        };
        let own = self.key();
        awaited.retain(|(key, _)| *key != own);
        awaited
    }
}

fn checked_kustomization(check: &Node) -> Option<(Key, Location)> {
    let (group, _) = check.text_of("apiVersion")?.split_once('/')?;
    let is_one = group == KUSTOMIZE_GROUP && check.text_of("kind") == Some("Kustomization");
    let key = (check.text_of("namespace")?, check.text_of("name")?);
    is_one.then(|| ((key.0.to_owned(), key.1.to_owned()), check.at))
}
