//! Object identity in kustomize (`resid.ResId`): group, version, kind, namespace and name.

use crate::yaml::Node;

use super::known_kinds;

/// The identity of an object, or of a reference to one.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Identity {
    pub(super) api_version: String,
    pub(super) kind: String,
    /// `default` if none is written; [`NO_NAMESPACE`] for kinds that are known to be cluster-scoped.
    pub(super) namespace: String,
    pub(super) name: String,
}

/// kustomize's namespace of cluster-scoped objects.
pub(super) const NO_NAMESPACE: &str = "_non_namespaceable_";

impl Identity {
    /// The identity of an object or a patch.
    pub(super) fn of(node: &Node) -> Self {
        let text = |path: &[&str]| {
            let node = node.path(path);
            node.and_then(Node::scalar_text)
                .unwrap_or_default()
                .to_owned()
        };
        let (api_version, kind) = (text(&["apiVersion"]), text(&["kind"]));
        let namespace = if known_kinds::is_cluster_scoped(&api_version, &kind) {
            NO_NAMESPACE.to_owned()
        } else {
            Some(text(&["metadata", "namespace"]))
                .filter(|namespace| !namespace.is_empty())
                .unwrap_or_else(|| "default".to_owned())
        };
        Self {
            name: text(&["metadata", "name"]),
            api_version,
            kind,
            namespace,
        }
    }

    /// The API group; empty for the core group.
    pub(super) fn group(&self) -> &str {
        let group = self.api_version.split_once('/');
        group.map_or("", |(group, _)| group)
    }

    /// The version without the group.
    pub(super) fn version(&self) -> &str {
        let version = self.api_version.split_once('/');
        version.map_or(&self.api_version, |(_, version)| version)
    }
}
