//! The network plugin, the authorizers and the keys of Kubernetes, whose forms differ in more than their place.

use nico_yaml::{Node, Value};
use serde_json::json;

use crate::compare::tree::{self, PRESENCE, add, decode, shift, take_all, take_items};

/// The plugin is named by `cluster.network.cni.name`; its manifests are manifests like others.
pub(super) fn cni(tree: &mut Node) {
    let mut name = if let Some(flannel) = tree.get_mut("KubeFlannelCNIConfig") {
        let presence = flannel.remove(PRESENCE).unwrap_or_default();
        presence.with(Value::Text("flannel".to_owned()))
    } else if tree.at("cluster.network").is_some() {
        tree.take("cluster.network.cni.name")
            .unwrap_or_else(|| "flannel".into())
    } else {
        Node {
            label: Some("KubeFlannelCNIConfig".into()),
            .."none".into()
        }
    };
    if name.text() == Some("custom") {
        name.value = Value::Text("none".to_owned());
    }
    tree::put(tree.entry_at("cluster.network.cni.name"), name);
    let mut list = ["cluster.extraManifests", "cluster.network.cni.urls"]
        .iter()
        .find_map(|path| tree.at(path))
        .cloned();
    let mut urls = take_items(tree, "cluster.network.cni.urls");
    urls.extend(take_items(tree, "cluster.extraManifests"));
    for (name, mut document) in take_all(tree, "KubeExternalManifestConfig") {
        if document.at("headers").is_none_or(Node::is_empty) {
            document.remove(PRESENCE);
            list.get_or_insert_with(|| document.clone());
            urls.extend(document.take("url"));
        }
        add(
            tree,
            &format!("KubeExternalManifestConfig/{name}"),
            document,
        );
    }
    if let Some(list) = list {
        tree::put(
            tree.entry_at("cluster.extraManifests"),
            list.with(Value::List(urls)),
        );
    }
}

/// Authorizers are one list, because their order counts.
pub(super) fn authorizers(tree: &mut Node) {
    const OLD: &str = "cluster.apiServer.authorizationConfig";
    let label = if tree.get("KubeAPIServerConfig").is_some() {
        "KubeAuthorizerConfig"
    } else {
        OLD
    };
    let mut items = take_items(tree, OLD);
    for (name, mut document) in take_all(tree, "KubeAuthorizerConfig") {
        document.remove(PRESENCE);
        *document.entry("name") = name.as_str().into();
        items.push(document);
    }
    for (position, (name, kind)) in [("node", "Node"), ("rbac", "RBAC")].into_iter().enumerate() {
        if label == OLD && !items.iter().any(|item| item.text_at("type") == Some(kind)) {
            items.insert(
                position.min(items.len()),
                Node::from_json(&json!({"name": name, "type": kind}), None),
            );
        }
    }
    let list = Node {
        label: Some(label.into()),
        ..Value::List(items).into()
    };
    tree::put(tree.entry_at(OLD), list);
}

pub(super) fn authorities(tree: &mut Node) {
    const ACCEPTED: &str = "KubeAPIServerCAConfig.acceptedCAs";
    const OWN: &str = "KubeAPIServerCAConfig.issuingCA.cert";
    if let Some(list) = tree.at_mut("cluster.acceptedCAs") {
        for item in list.items_mut() {
            decode(item, "crt");
            *item = item.take("crt").unwrap_or_default();
        }
    }
    shift(tree, "cluster.acceptedCAs", ACCEPTED);
    // From 1.14 on a worker has the cluster's CA as the first that it accepts.
    if tree.at(OWN).is_none()
        && let Some(list) = tree.at_mut(ACCEPTED)
        && let Value::List(items) = &mut list.value
        && !items.is_empty()
    {
        let first = items.remove(0).value;
        *tree.entry_at(OWN) = Node {
            is_secret: true,
            ..list.with(first)
        };
    }
    let mut source = None;
    let mut providers = Vec::new();
    for (provider, name) in [("secretbox", "key2"), ("aescbc", "key1")] {
        if let Some(key) = tree
            .take(&format!("cluster.{provider}EncryptionSecret"))
            .filter(|key| !key.is_empty())
        {
            providers.push(json!({provider: {"keys": [{"name": name, "secret": key.text()}]}}));
            source.get_or_insert(key);
        }
    }
    if let Some(source) = source {
        let resources = Node::from_json(
            &json!([{"providers": providers, "resources": ["secrets"]}]),
            None,
        );
        let mut document = Node::map();
        *document.entry_at("config.resources") = source.with(resources.value);
        add(tree, "KubeEtcdEncryptionConfig", document);
    }
}
