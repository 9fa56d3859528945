//! `patches`, `patchesJson6902` and `patchesStrategicMerge`: targets, options and application.

use nico_objects::label_selector::LabelSelector;

use crate::yaml::{Node, Shared, Value};

use super::identity::Identity;
use super::limits::check_object;
use super::name_pattern::NamePattern;
use super::object::Object;
use super::{json_patch, labels, linked_labels, strategic, yaml_1_1};

/// The content of a patch.
#[derive(Debug)]
pub(super) enum Patch {
    /// A strategic merge patch.
    Strategic(Node),
    /// The operations of a JSON patch.
    Json(Shared<Node>),
}

/// The target of a patch.
#[derive(Debug, Default)]
pub(super) struct Target {
    group: Option<NamePattern>,
    version: Option<NamePattern>,
    kind: Option<NamePattern>,
    name: Option<NamePattern>,
    namespace: Option<NamePattern>,
    labels: LabelSelector,
    annotations: LabelSelector,
}

impl Patch {
    /// Detects the type of a patch. The error says why the document is not one.
    pub(super) fn of(document: Node) -> Result<Self, String> {
        match document.value {
            Value::Sequence(operations) if operations.is_empty() => {
                Err("a patch has at least one operation".to_owned())
            }
            Value::Sequence(operations) => {
                operations.iter().try_for_each(json_patch::check)?;
                Ok(Self::Json(operations))
            }
            _ if !has_kind_and_name(&document) => {
                // Released baselines have this text. A patch with a target needs no `apiVersion`.
                let message =
                    "a patch that is no list of operations has apiVersion, kind and metadata.name";
                Err(message.to_owned())
            }
            _ => Ok(Self::Strategic(document)),
        }
    }

    /// Converts a strategic merge patch as kustomize does when it copies it for a selected object: labels and
    /// annotations become strings, so that null removes none of them. kustomize stores the patch options among the
    /// annotations.
    pub(super) fn copied(mut self, options: Options) -> Self {
        if let Self::Strategic(patch) = &mut self {
            if options.is_copied {
                labels::write_as_texts(patch, "labels");
            }
            if options.is_copied || options.allows_name_change || options.allows_kind_change {
                labels::write_as_texts(patch, "annotations");
            }
        }
        self
    }

    /// The object that a strategic merge patch names; none for a JSON patch.
    pub(super) fn identity(&self) -> Option<Identity> {
        match self {
            Self::Strategic(patch) => Some(Identity::of(patch)),
            Self::Json(_) => None,
        }
    }
}

fn has_kind_and_name(patch: &Node) -> bool {
    let name = patch
        .path(&["metadata", "name"])
        .and_then(Node::scalar_text);
    patch.text_of("kind").is_some() && name.is_some_and(|name| !name.is_empty())
}

/// Reads the document of a patch as kustomize does: a JSON patch is converted to JSON first.
pub(super) fn read(document: Node) -> Node {
    match document.value {
        Value::Sequence(_) => yaml_1_1::to_json(document),
        _ => document,
    }
}

/// True if kustomize accepts the text of a patch; it parses a text that begins like JSON as JSON.
pub(super) fn is_json_or_block(text: &str) -> bool {
    !text.trim_start().starts_with('[') || serde_json::from_str::<serde_json::Value>(text).is_ok()
}

/// The options of a patch.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Options {
    pub(super) allows_name_change: bool,
    pub(super) allows_kind_change: bool,
    /// True if the names before a JSON patch are kept for references.
    pub(super) remembers: bool,
    /// True if kustomize copies the patch: it has a target, or is in `patchesStrategicMerge`.
    pub(super) is_copied: bool,
}

impl Options {
    /// Parses the `options` of an entry of `patches`.
    pub(super) fn parse(options: Option<&Node>) -> Self {
        let allows = |option: &str| {
            let option = options.and_then(|options| options.get(option));
            option.is_some_and(|node| node.value == Value::Bool(true))
        };
        Self {
            allows_name_change: allows("allowNameChange"),
            allows_kind_change: allows("allowKindChange"),
            ..Self::default()
        }
    }
}

impl Target {
    /// Parses the `target` of an entry of `patches`. The error names the invalid pattern.
    pub(super) fn parse(node: &Node) -> Result<Self, String> {
        let pattern = |key: &str| -> Result<Option<NamePattern>, String> {
            let text = node.text_of(key).filter(|text| !text.is_empty());
            let Some(text) = text else {
                return Ok(None);
            };
            let wrong = || format!("{key} of the target is no regular expression, or too large");
            NamePattern::new(text).ok_or_else(wrong).map(Some)
        };
        let selector = |key: &str| {
            LabelSelector::parse(node.text_of(key).unwrap_or_default())
                .map_err(|problem| format!("{key} is not valid: {problem}"))
        };
        Ok(Self {
            group: pattern("group")?,
            version: pattern("version")?,
            kind: pattern("kind")?,
            name: pattern("name")?,
            namespace: pattern("namespace")?,
            labels: selector("labelSelector")?,
            annotations: selector("annotationSelector")?,
        })
    }

    /// True if the target selects this object, by its first or its current identity.
    pub(super) fn is_for(&self, object: &Object) -> bool {
        if !fits(&self.kind, object.kind()) {
            return false;
        }
        let (first, now) = (object.first_identity(), object.identity());
        (fits(&self.namespace, &first.namespace) || fits(&self.namespace, &now.namespace))
            && (fits(&self.name, &first.name) || fits(&self.name, &now.name))
            && self.fits_kind(&now)
            && self.fits_metadata(object)
    }

    /// True if the target's group, version, kind, namespace and name match an identity.
    pub(super) fn fits(&self, identity: &Identity) -> bool {
        fits(&self.namespace, &identity.namespace)
            && fits(&self.name, &identity.name)
            && self.fits_kind(identity)
    }

    fn fits_kind(&self, identity: &Identity) -> bool {
        fits(&self.group, identity.group())
            && fits(&self.version, identity.version())
            && fits(&self.kind, &identity.kind)
    }

    /// True if the target's label and annotation selectors match.
    pub(super) fn fits_metadata(&self, object: &Object) -> bool {
        let has = |selector: &LabelSelector, field: &str| {
            selector.matches(|key| {
                Some(
                    object
                        .node
                        .path(&["metadata", field, key])?
                        .scalar_text()
                        .unwrap_or_default(),
                )
            })
        };
        has(&self.labels, "labels") && has(&self.annotations, "annotations")
    }

    /// True if the target selects by kind, name or namespace.
    pub(super) fn asks_for_identity(&self) -> bool {
        let asked = [
            &self.group,
            &self.version,
            &self.kind,
            &self.name,
            &self.namespace,
        ];
        asked.into_iter().any(Option::is_some)
    }

    /// True if the target selects by labels or annotations.
    pub(super) fn asks_for_metadata(&self) -> bool {
        !(self.labels.is_empty() && self.annotations.is_empty())
    }
}

fn fits(pattern: &Option<NamePattern>, text: &str) -> bool {
    pattern
        .as_ref()
        .is_none_or(|pattern| pattern.is_match(text))
}

// The identity of an object. Patches keep it, unless `allowKindChange` or `allowNameChange` is set.
const API_VERSION: &[&str] = &["apiVersion"];
const KIND: &[&str] = &["kind"];
const NAME: &[&str] = &["metadata", "name"];
const NAMESPACE: &[&str] = &["metadata", "namespace"];

const ANNOTATIONS: &[&str] = &["metadata", "annotations"];

/// Patches an object. False if the patch deletes it.
pub(super) fn apply(object: &mut Object, patch: &Patch, options: Options) -> Result<bool, String> {
    match patch {
        Patch::Strategic(patch) => {
            let mut kept = vec![API_VERSION, NAMESPACE];
            if !options.allows_kind_change {
                kept.push(KIND);
            }
            if !options.allows_name_change {
                kept.push(NAME);
            }
            let kept = kept.into_iter();
            let kept: Vec<_> = kept
                .map(|path| (path, object.node.path(path).cloned()))
                .collect();
            if options.allows_name_change || options.allows_kind_change {
                object.remember();
            }
            if !strategic::merge(object, patch.clone())? {
                return Ok(false);
            }
            for (path, node) in kept {
                match node {
                    Some(node) => object.node.set(path, node),
                    None => drop(object.node.remove_at(path)),
                }
            }
            linked_labels::settle(object);
        }
        Patch::Json(operations) => {
            if options.remembers {
                object.remember();
            }
            // kustomize stores earlier names in annotations, which creates the field.
            let annotations = object.node.path(ANNOTATIONS);
            if !object.earlier.is_empty() && annotations.is_none_or(Node::is_null) {
                let value = Value::Mapping(Shared::default());
                let at = object.node.at;
                object.node.set(ANNOTATIONS, Node { at, value });
            }
            json_patch::apply(&mut object.node, operations)?;
            strategic::blanks::write_out(&mut object.node);
            object.linked_values = Shared::default();
            if !Object::is_one(&object.node) {
                return Err("after the patch it has no apiVersion, kind or name".to_owned());
            }
        }
    }
    check_object(&object.node)?;
    Ok(true)
}
