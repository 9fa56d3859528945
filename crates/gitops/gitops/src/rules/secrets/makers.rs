//! The custom resources from which an operator creates a Secret or a ConfigMap.

use crate::kustomize::Object;
use crate::yaml::Node;

/// True if an operator creates this Secret or ConfigMap from the object. A namespace selector is assumed to match,
/// because labels are also set outside of Git.
pub(crate) fn makes(object: &Object, kind: &str, namespace: &str, name: &str) -> bool {
    let text = |path: &[&str]| object.spec(path).and_then(Node::text);
    let has = |path: &[&str]| object.spec(path).is_some_and(|node| !node.is_null());
    let list = |key: &str| object.spec(&[key]).map_or(&[][..], Node::items).iter();
    let is_named = |target: Option<&str>| target.unwrap_or(object.name()) == name;
    match (object.group(), object.kind()) {
        ("trust.cert-manager.io", "Bundle") => {
            let target = if kind == "Secret" {
                "secret"
            } else {
                "configMap"
            };
            is_named(None) && has(&["target", target])
        }
        ("objectbucket.io", "ObjectBucketClaim") => {
            object.namespace() == namespace && is_named(None)
        }
        _ if kind != "Secret" => false,
        ("external-secrets.io", "ClusterExternalSecret") => {
            let is_selected = has(&["namespaceSelector"])
                || has(&["namespaceSelectors"])
                || list("namespaces").any(|listed| listed.text() == Some(namespace));
            let target = text(&["externalSecretSpec", "target", "name"]);
            is_selected && is_named(target.or(text(&["externalSecretName"])))
        }
        _ if object.namespace() != namespace => false,
        ("external-secrets.io", "ExternalSecret") => is_named(text(&["target", "name"])),
        ("bitnami.com", "SealedSecret") | ("onepassword.com", "OnePasswordItem") => is_named(None),
        ("cert-manager.io", "Certificate") => text(&["secretName"]) == Some(name),
        ("secrets.hashicorp.com", _) => text(&["destination", "name"]) == Some(name),
        ("isindir.github.com", "SopsSecret") => {
            list("secretTemplates").any(|template| template.text_of("name") == Some(name))
        }
        _ => false,
    }
}
