//! Kubernetes objects during a build: YAML, earlier names, name affixes.

use crate::finding::ObjectName;
use crate::source::Location;
use crate::yaml::{Node, Shared, Value};

use super::identity::Identity;
use super::linked_labels::LinkedValue;

/// An object of a build.
#[derive(Clone, Debug)]
pub struct Object {
    /// The current YAML.
    pub node: Node,
    /// Earlier identities, oldest first: references may still use one of them.
    pub(super) earlier: Vec<Identity>,
    /// Name prefixes and suffixes, oldest first.
    pub(super) affixes: Affixes,
    /// The namespace in its file, if the build has changed it.
    pub(super) written_namespace: Option<Node>,
    /// True if a generator adds a name suffix hash.
    pub(super) wants_hash: bool,
    /// True if a generator created it.
    pub(super) is_generated: bool,
    /// True if a `ResourceSet` created it.
    pub(super) is_of_set: bool,
    /// The entries of `vars` that read a field of it.
    pub(super) vars: Vec<Node>,
    /// Values that kustomize keeps in one shared node.
    pub(super) linked_values: Shared<LinkedValue>,
}

/// Name prefixes and suffixes of an object.
#[derive(Clone, Debug, Default)]
pub(super) struct Affixes {
    pub(super) prefixes: Vec<String>,
    pub(super) suffixes: Vec<String>,
}

/// Group, kind, namespace and name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Id {
    /// The API group; empty for the core group.
    pub group: String,
    /// The kind.
    pub kind: String,
    /// Empty for cluster-scoped objects.
    pub namespace: String,
    /// The name.
    pub name: String,
}

impl From<&Object> for ObjectName {
    fn from(object: &Object) -> Self {
        object.display_name()
    }
}

impl Object {
    /// True if a document is a Kubernetes object.
    pub fn is_one(node: &Node) -> bool {
        node.text_of("kind").is_some()
            && node.text_of("apiVersion").is_some()
            && node
                .path(&["metadata", "name"])
                .is_some_and(|name| name.scalar_text().is_some_and(|name| !name.is_empty()))
    }

    /// The object of a document; none if it is not a Kubernetes object.
    pub fn new(node: Node) -> Option<Self> {
        Self::is_one(&node).then_some(Self {
            node,
            earlier: Vec::new(),
            affixes: Affixes::default(),
            written_namespace: None,
            wants_hash: false,
            is_generated: false,
            is_of_set: false,
            vars: Vec::new(),
            linked_values: Shared::default(),
        })
    }

    /// Its group, kind, namespace and name.
    pub fn id(&self) -> Id {
        Id {
            group: self.group().to_owned(),
            kind: self.kind().to_owned(),
            namespace: self.namespace().to_owned(),
            name: self.name().to_owned(),
        }
    }

    /// Its name for messages.
    pub fn display_name(&self) -> ObjectName {
        ObjectName {
            kind: self.kind().to_owned(),
            namespace: self.namespace().to_owned(),
            name: self.name().to_owned(),
        }
    }

    /// The kind.
    pub fn kind(&self) -> &str {
        self.node.text_of("kind").unwrap_or_default()
    }

    /// The API group; empty for the core group.
    pub fn group(&self) -> &str {
        self.api_version()
            .rsplit_once('/')
            .map_or("", |(group, _)| group)
    }

    /// The version without the group.
    pub fn version(&self) -> &str {
        let api_version = self.api_version();
        api_version
            .rsplit_once('/')
            .map_or(api_version, |(_, version)| version)
    }

    /// `apiVersion` as it is written.
    pub fn api_version(&self) -> &str {
        self.node.text_of("apiVersion").unwrap_or_default()
    }

    /// The name.
    pub fn name(&self) -> &str {
        let name = self.node.path(&["metadata", "name"]);
        name.and_then(Node::scalar_text).unwrap_or_default()
    }

    /// The namespace in the YAML; empty if there is none.
    pub fn namespace(&self) -> &str {
        let namespace = self.node.path(&["metadata", "namespace"]);
        namespace.and_then(Node::text).unwrap_or_default()
    }

    /// Renames the object, and keeps its earlier identity.
    pub(super) fn rename(&mut self, name: String, at: Location) {
        self.remember();
        self.node.set(&["metadata", "name"], text_at(name, at));
    }

    /// True if the object is of this API group and kind, in any version.
    pub fn is(&self, group: &str, kind: &str) -> bool {
        self.kind() == kind && self.group() == group
    }

    /// The node at a path in `spec`.
    pub fn spec(&self, path: &[&str]) -> Option<&Node> {
        self.node.get("spec")?.path(path)
    }

    /// The location of `spec`; that of the object if it has none.
    pub(crate) fn spec_at(&self) -> Location {
        let spec = self.node.field("spec");
        spec.map_or(self.node.at, |field| field.key_at)
    }

    /// The location of `metadata.name`.
    pub fn name_at(&self) -> Location {
        let name = self.node.path(&["metadata", "name"]);
        name.map_or(self.node.at, |name| name.at)
    }

    /// The location of a field of `spec`; that of `spec` if it is missing.
    pub(crate) fn spec_field_at(&self, key: &str) -> Location {
        let field = self.node.get("spec").and_then(|spec| spec.field(key));
        field.map_or_else(|| self.spec_at(), |field| field.key_at)
    }

    /// A label or annotation: `field` is `labels` or `annotations`.
    pub fn metadata(&self, field: &str, key: &str) -> Option<&str> {
        let node = self.node.path(&["metadata", field, key]);
        node.and_then(Node::scalar_text)
    }

    /// The namespace in its file, if the build has changed it.
    pub(crate) fn written_namespace(&self) -> Option<&Node> {
        let now = self.namespace();
        let written = self.written_namespace.as_ref();
        written.filter(|written| written.text() != Some(now))
    }

    /// The name in its file, before any transformer renamed it.
    pub fn written_name(&self) -> &str {
        let first = self.earlier.first();
        first.map_or(self.name(), |first| &first.name)
    }

    /// True if a generator created it.
    pub fn is_generated(&self) -> bool {
        self.is_generated
    }

    /// True if a `ResourceSet` creates it, some time after its Kustomization was applied.
    pub(crate) fn is_of_set(&self) -> bool {
        self.is_of_set
    }

    /// Moves it to another namespace, and keeps its earlier identity.
    pub(crate) fn move_to(&mut self, namespace: &str, at: Location) {
        self.remember();
        if self.written_namespace.is_none() {
            let written = self.node.path(&["metadata", "namespace"]);
            self.written_namespace = written.cloned();
        }
        self.node
            .set(&["metadata", "namespace"], text_at(namespace, at));
    }

    /// Keeps the current identity before a change.
    pub(super) fn remember(&mut self) {
        let now = self.identity();
        if self.earlier.last() != Some(&now) {
            self.earlier.push(now);
        }
    }

    /// The current identity.
    pub(super) fn identity(&self) -> Identity {
        Identity::of(&self.node)
    }

    /// The first identity: in its file, or after its generator.
    pub(super) fn first_identity(&self) -> Identity {
        self.earlier
            .first()
            .cloned()
            .unwrap_or_else(|| self.identity())
    }

    /// True if this is its current identity, or an earlier one.
    pub(super) fn has_or_had(&self, identity: &Identity) -> bool {
        self.earlier.contains(identity)
            || self.name() == identity.name && self.identity() == *identity
    }

    /// All identities, oldest first.
    pub(super) fn identities(&self) -> impl Iterator<Item = Identity> {
        self.earlier.iter().cloned().chain([self.identity()])
    }
}

/// A string node with location `at`.
pub(crate) fn text_at(text: impl Into<Box<str>>, at: Location) -> Node {
    Node {
        at,
        value: Value::Text(text.into()),
    }
}
