//! The transformers `images` and `replicas`.

use std::sync::{Arc, LazyLock};

use regex::Regex;

use crate::pattern;
use crate::source::Location;
use crate::yaml::{Node, Value};

use super::configurations;
use super::field_paths::{at_path, split};
use super::name_pattern::{after_plain, is_plain};
use super::object::{Object, text_at};

/// Applies an entry of `images` to an object, also at `fields`. The error names an invalid image or pattern.
pub(super) fn set_image(object: &mut Object, entry: &Node, fields: &[&Node]) -> Result<(), String> {
    if object.kind() == "CustomResourceDefinition" {
        return Ok(());
    }
    let image = Image::parse(entry)?;
    if has_containers(&object.node) {
        visit(&mut object.node, &image)?;
    }
    let mut outcome = Ok(());
    let mut set = |node: &mut Node| {
        if outcome.is_ok() {
            outcome = image.set(node);
        }
    };
    // kustomize then visits the usual paths again, which adds a `tagSuffix` twice.
    for pod_spec in ["spec", "spec/template/spec"] {
        for place in PLACES {
            at_path(
                &mut object.node,
                &split(&format!("{pod_spec}/{place}")),
                None,
                &mut set,
            );
        }
    }
    for (path, _) in configurations::paths(fields, object) {
        at_path(&mut object.node, &split(path), None, &mut set);
    }
    outcome
}

const LISTS: [&str; 2] = ["containers", "initContainers"];

const PLACES: [&str; 3] = [
    "containers/image",
    "initContainers/image",
    "volumes/image/reference",
];

fn has_containers(node: &Node) -> bool {
    let mut fields = node.fields().iter();
    fields.any(|field| LISTS.contains(&&*field.key) || has_containers(&field.node))
        || node.items().iter().any(has_containers)
}

/// Updates the containers at any depth.
fn visit(node: &mut Node, image: &Image<'_>) -> Result<(), String> {
    match &mut node.value {
        Value::Sequence(items) => items.iter_mut().try_for_each(|item| visit(item, image)),
        Value::Mapping(fields) => fields.iter_mut().try_for_each(|field| {
            visit(&mut field.node, image)?;
            if !LISTS.contains(&&*field.key) {
                return Ok(());
            }
            let Value::Sequence(containers) = &mut field.node.value else {
                return Ok(());
            };
            let mut images = containers
                .iter_mut()
                .filter_map(|container| container.get_mut("image"));
            images.try_for_each(|node| image.set(node))
        }),
        _ => Ok(()),
    }
}

/// The tag and the digest that may follow the name of an image.
const VERSION: &str = "(:[a-zA-Z0-9_.{}-]*)?(@sha256:[a-zA-Z0-9_.{}-]*)?";

/// An entry of `images`.
struct Image<'a> {
    at: Location,
    /// A regular expression.
    name: &'a str,
    /// The expression for a whole image, unless the name is plain.
    pattern: Option<Arc<Regex>>,
    new_name: Option<&'a str>,
    new_tag: Option<&'a str>,
    tag_suffix: Option<&'a str>,
    digest: Option<&'a str>,
}

impl<'a> Image<'a> {
    fn parse(entry: &'a Node) -> Result<Self, String> {
        let text = |key| entry.text_of(key).filter(|text| !text.is_empty());
        let name = text("name").unwrap_or_default();
        let pattern = (!is_plain(name)).then(|| pattern::compile(&format!("^{name}{VERSION}$")));
        let no_pattern = || format!("{name} is no regular expression, or too large");
        Ok(Self {
            at: entry.at,
            name,
            pattern: pattern.map(|it| it.ok_or_else(no_pattern)).transpose()?,
            new_name: text("newName"),
            new_tag: text("newTag"),
            tag_suffix: text("tagSuffix"),
            digest: text("digest"),
        })
    }

    fn set(&self, node: &mut Node) -> Result<(), String> {
        if matches!(node.value, Value::Mapping(_) | Value::Sequence(_)) {
            return Err("an image is a text".to_owned());
        }
        if let Some(changed) = node.scalar_text().and_then(|image| self.replaced(image)) {
            *node = text_at(changed, self.at);
        }
        Ok(())
    }

    /// The new image; none if the entry does not match.
    fn replaced(&self, image: &str) -> Option<String> {
        static REST: LazyLock<Regex> = LazyLock::new(|| pattern::regex(&format!("^{VERSION}$")));
        let is_match = match &self.pattern {
            Some(pattern) => pattern.is_match(image),
            None => after_plain(self.name, image).is_some_and(|rest| REST.is_match(rest)),
        };
        if !is_match {
            return None;
        }
        let parts = Parts::of(image);
        let (tag, digest) = match (self.new_tag, self.digest, self.tag_suffix) {
            (None, None, Some(suffix)) => (
                Some(format!("{}{suffix}", parts.tag.unwrap_or_default())),
                None,
            ),
            (None, None, None) => (parts.tag.map(str::to_owned), parts.digest),
            (tag, digest, _) => (tag.map(str::to_owned), digest),
        };
        let mut image = self.new_name.unwrap_or(parts.name).to_owned();
        if let Some(tag) = tag {
            image += &format!(":{tag}");
        }
        if let Some(digest) = digest {
            image += &format!("@{digest}");
        }
        Some(image)
    }
}

/// Name, tag and digest of an image.
struct Parts<'a> {
    name: &'a str,
    tag: Option<&'a str>,
    digest: Option<&'a str>,
}

impl<'a> Parts<'a> {
    fn of(image: &'a str) -> Self {
        let (rest, digest) = match image.split_once('@') {
            Some((rest, digest)) => (rest, Some(digest)),
            None => (image, None),
        };
        // A colon before the last slash precedes the port of the registry.
        let start = rest.rfind('/').map_or(0, |slash| slash + 1);
        let colon = rest[start..].find(':').map(|colon| start + colon);
        let (name, tag) = match colon {
            Some(colon) => (&rest[..colon], Some(&rest[colon + 1..])),
            None => (rest, None),
        };
        Self { name, tag, digest }
    }
}

/// Applies an entry of `replicas`. True if it matches this object.
pub(super) fn set_replicas(object: &mut Object, entry: &Node) -> bool {
    let scales = [
        "Deployment",
        "ReplicationController",
        "ReplicaSet",
        "StatefulSet",
    ];
    let is_meant = entry
        .text_of("name")
        .is_some_and(|name| object.identities().any(|identity| identity.name == name));
    let count = entry
        .get("count")
        .filter(|_| is_meant && scales.contains(&object.kind()));
    if let Some(count) = count {
        object.node.set(&["spec", "replicas"], count.clone());
    }
    count.is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_registrys_port_is_no_tag() {
        for (image, name, tag, digest) in [
            ("nginx", "nginx", None, None),
            ("nginx:1", "nginx", Some("1"), None),
            ("host:5000/a/b", "host:5000/a/b", None, None),
            (
                "host:5000/a:v1@sha256:ab",
                "host:5000/a",
                Some("v1"),
                Some("sha256:ab"),
            ),
        ] {
            let parts = Parts::of(image);
            assert_eq!((parts.name, parts.tag, parts.digest), (name, tag, digest));
        }
    }
}
