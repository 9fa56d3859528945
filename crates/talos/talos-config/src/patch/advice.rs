//! The merge patch that does what a JSON patch would, for configurations where Talos takes none.

use nico_yaml as yaml;
use nico_yaml::{Error, Node, Origin, Value};

use super::merge;
use super::operations::{self, Operation};
use crate::configuration::Configuration;
use crate::document::Document;
use crate::path::Path;
use crate::schema::{self, Shape};
use crate::secrecy;

pub(super) fn refusal(
    configuration: &Configuration,
    operations: &[Operation],
    origin: &Origin,
) -> Error {
    let other = configuration.documents.iter().find(|it| !it.is_legacy());
    let problem = format!(
        "Talos does not accept JSON patches for multi-document configurations, and this one also \
         has a {} document",
        other.map_or("second", Document::kind)
    );
    let before = configuration
        .all(crate::document::LEGACY)
        .next()
        .cloned()
        .unwrap_or_else(Node::map);
    let mut after = Document {
        root: before.clone(),
    };
    if let Err(error) = operations::apply(operations, &mut after, true) {
        let message = format!(
            "{problem}; use a strategic merge patch. The patch also fails: {}",
            error.message()
        );
        return Error::new(Some(origin), message);
    }
    secrecy::mark(&mut after.root, &Path::default());
    let (deleting, merging) = patches(&before, &after.root, &Path::default(), Shape::Fields);
    let shown = |mut patch: Node| {
        patch.visit(&mut |node| {
            if node.text().is_some() && configuration.is_secret(node) {
                node.value = Value::Text("(secret)".to_owned());
            }
        });
        yaml::write(&patch)
    };
    let advice = match (deleting, merging) {
        (None, None) => "the patch changes nothing and can be removed".to_owned(),
        (Some(only), None) | (None, Some(only)) => {
            format!("use this instead:\n\n{}", shown(only))
        }
        (Some(first), Some(second)) => match join(first.clone(), &second) {
            Some(both) => format!("use this instead:\n\n{}", shown(both)),
            None => format!(
                "use this instead:\n\n{}\nand this as the next patch:\n\n{}",
                shown(first),
                shown(second)
            ),
        },
    };
    Error::new(Some(origin), format!("{problem}; {}", advice.trim_end()))
}

/// The patch that deletes, and the one to merge after it, which together make `after` of `before`.
fn patches(before: &Node, after: &Node, path: &Path, outer: Shape) -> (Option<Node>, Option<Node>) {
    let mut directive = Node::map();
    *directive.entry("$patch") = "delete".into();
    let anew = (Some(directive.clone()), Some(after.clone()));
    let shape = schema::shape(outer, path);
    if before == after {
        (None, None)
    } else if after.is_null() {
        (Some(directive), None)
    } else if before.is_null() || schema::is_replaced(path) {
        (None, Some(after.clone()))
    } else if before.is_map() && after.is_map() {
        let (mut deleting, mut merging) = (None, None);
        let removed = before
            .fields()
            .iter()
            .filter(|(key, _)| after.get(key).is_none());
        for (key, _) in after.fields().iter().chain(removed) {
            let absent = Node::default();
            let [before, after] = [before, after].map(|node| node.get(key).unwrap_or(&absent));
            let (first, second) = patches(before, after, &path.child(key), shape);
            for (patch, part) in [(&mut deleting, first), (&mut merging, second)] {
                if let Some(part) = part {
                    *patch.get_or_insert_with(Node::map).entry(key) = part;
                }
            }
        }
        (deleting, merging)
    } else if before.is_list() && after.is_list() && after.items().starts_with(before.items()) {
        let added = after.items()[before.items().len()..].to_vec();
        (None, Some(Value::List(added).into()))
    } else if before.text().is_some() && after.text().is_some() && !merge::is_zero(after, path) {
        (None, Some(after.clone()))
    } else {
        anew
    }
}

/// Both patches in one; none if the second sets what the first deletes.
fn join(mut first: Node, second: &Node) -> Option<Node> {
    if first.get("$patch").is_some() {
        return None;
    }
    for (key, value) in second.fields() {
        *first.entry(key) = match first.get(key) {
            Some(existing) => join(existing.clone(), value)?,
            None => value.clone(),
        };
    }
    Some(first)
}
