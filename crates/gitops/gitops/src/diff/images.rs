//! Container images in workloads, custom resources and the values of charts.

use std::collections::BTreeSet;

use crate::yaml::Node;

use super::snapshot::Entry;

/// The images of some objects that none of the `others` in their scope has.
pub(super) fn only_in<'a>(
    entries: impl Iterator<Item = &'a Entry>,
    others: &'a [Entry],
) -> BTreeSet<String> {
    let (own, others) = (by_scope(entries), by_scope(others.iter()));
    own.difference(&others)
        .map(|(_, image)| image.clone())
        .collect()
}

fn by_scope<'a>(entries: impl Iterator<Item = &'a Entry>) -> BTreeSet<(&'a str, String)> {
    let mut images = BTreeSet::new();
    for entry in entries.filter(|entry| entry.object.kind() != "CustomResourceDefinition") {
        let mut open: Vec<&Node> = entry.object.spec(&[]).into_iter().collect();
        while let Some(node) = open.pop() {
            images.extend(image(node).map(|image| (&*entry.scope, image)));
            open.extend(node.children());
        }
    }
    images
}

/// The image that the fields of a mapping name.
pub fn image(node: &Node) -> Option<String> {
    let text = |key| node.get(key)?.scalar_text().filter(|text| !text.is_empty());
    let repository = text("tag").or(text("digest")).and(text("repository"));
    let name = repository.or(text("image")).or(text("imageName"))?;
    let mut image =
        text("registry").map_or_else(|| name.to_owned(), |registry| format!("{registry}/{name}"));
    image.extend(text("tag").map(|tag| format!(":{tag}")));
    image.extend(text("digest").map(|digest| format!("@{digest}")));
    Some(image)
}
