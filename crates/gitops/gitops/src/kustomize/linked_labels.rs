//! Labels and annotations that kustomize keeps in one shared YAML node.
//!
//! `labels` and `commonAnnotations` put the same node at several places of an object, such as `metadata.labels` and
//! a selector. A later change at one place changes them all. A JSON patch copies the object, and ends that.

use crate::yaml::Node;

use super::object::Object;
use super::pointer;

/// A shared value and its places.
#[derive(Clone, Debug)]
pub(super) struct LinkedValue {
    value: Box<str>,
    /// JSON pointers.
    places: Vec<String>,
}

/// Links a value that was new at these places.
pub(super) fn bind(object: &mut Object, value: &str, places: Vec<String>) {
    if places.len() > 1 {
        let value = value.into();
        object.linked_values.push(LinkedValue { value, places });
    }
}

/// Copies a change at one place to the others.
pub(super) fn settle(object: &mut Object) {
    let node = &mut object.node;
    if object
        .linked_values
        .iter()
        .all(|linked| linked.is_settled(node))
    {
        return;
    }
    object.linked_values.retain_mut(|linked| {
        linked
            .places
            .retain(|place| pointer::get(node, place).is_some());
        linked.settle(node);
        linked.places.len() > 1
    });
}

impl LinkedValue {
    fn has_value(&self, node: &Node) -> bool {
        node.scalar_text() == Some(&self.value)
    }

    fn is_settled(&self, node: &Node) -> bool {
        let mut found = self.places.iter().map(|place| pointer::get(node, place));
        found.all(|found| found.is_some_and(|found| self.has_value(found)))
    }

    fn settle(&mut self, node: &mut Node) {
        let mut found = self
            .places
            .iter()
            .filter_map(|place| pointer::get(node, place));
        // Of several changes, the last one wins.
        let Some(changed) = found.rfind(|found| !self.has_value(found)).cloned() else {
            return;
        };
        self.value = changed.scalar_text().unwrap_or_default().into();
        for place in &self.places {
            if let Some(found) = pointer::find(node, place) {
                found.clone_from(&changed);
            }
        }
    }
}
