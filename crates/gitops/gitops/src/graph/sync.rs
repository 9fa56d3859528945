//! The Kustomization that the Flux Operator makes of the `sync` of a FluxInstance
//! (<https://fluxoperator.dev/docs/instance/sync/>).

use crate::kustomize::{Builds, Object, text_at};
use crate::yaml::{Node, Value};

/// The label by which such a Kustomization is known.
const MANAGED_BY: (&str, &str) = ("app.kubernetes.io/managed-by", "flux-operator");

/// The `spec` of a FluxInstance with a `sync`: in the object, in a HelmRelease of its chart, or in a values file.
pub(super) fn instance(document: &Node) -> Option<&Node> {
    let spec = match document.text_of("kind") {
        Some("FluxInstance") => document.get("spec"),
        Some("HelmRelease") => document.path(&["spec", "values", "instance"]),
        Some(_) => None,
        None => document.get("instance"),
    };
    spec.filter(|spec| spec.get("sync").is_some())
}

/// The Kustomization of a document with an [`instance`], before the patches of that.
pub(super) fn kustomization(document: &Node) -> Option<Object> {
    let sync = instance(document)?.get("sync")?;
    let at = sync.get("path").map_or(sync.at, |path| path.at);
    let namespace = document
        .path(&["spec", "targetNamespace"])
        .or(document.path(&["metadata", "namespace"]));
    let namespace = namespace.and_then(Node::text).unwrap_or("flux-system");
    let text = |key| sync.text_of(key).filter(|text| !text.is_empty());
    let name = text("name").unwrap_or(namespace);
    let mut node = Node {
        at,
        value: Value::Null,
    };
    for (path, text) in [
        (&["apiVersion"][..], "kustomize.toolkit.fluxcd.io/v1"),
        (&["kind"], "Kustomization"),
        (&["metadata", "name"], name),
        (&["metadata", "namespace"], namespace),
        (&["metadata", "labels", MANAGED_BY.0], MANAGED_BY.1),
        (&["spec", "interval"], "10m0s"),
        (&["spec", "path"], text("path").unwrap_or_default()),
        (
            &["spec", "sourceRef", "kind"],
            text("kind").unwrap_or("GitRepository"),
        ),
        (&["spec", "sourceRef", "name"], name),
    ] {
        node.set(path, text_at(text, at));
    }
    node.set(
        &["spec", "prune"],
        Node {
            at,
            value: Value::Bool(true),
        },
    );
    Object::new(node)
}

/// The same after the patches. Most of them are for Flux' controllers, so their findings do not count.
pub(super) fn patched(builds: &Builds<'_>, document: &Node) -> Option<Object> {
    let object = kustomization(document)?;
    match instance(document)?.get("kustomize") {
        Some(patches) => builds.transform(patches, vec![object]).objects.pop(),
        None => Some(object),
    }
}

pub(super) fn is_made_of_sync(kustomization: &Object) -> bool {
    kustomization.metadata("labels", MANAGED_BY.0) == Some(MANAGED_BY.1)
}
