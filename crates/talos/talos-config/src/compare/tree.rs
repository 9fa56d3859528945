//! All documents in one tree, whose values remember how they were spelled while they are moved.

use nico_yaml::{Node, Value};

use crate::configuration::Configuration;
use crate::path::{Path, is_among, labelled};
use crate::{secrecy, secrets};

/// The key that says that a document is there.
pub(super) const PRESENCE: &str = "";

/// Kinds that say no more than their fields: without any, the document is as good as absent.
const SETTINGS: &str = "DiscoveryIdentityConfig EnvironmentConfig EtcdCAConfig EtcdMemberConfig \
    HostnameConfig ImageCacheConfig KubeAPIServerCAConfig KubeAPIServerConfig KubeAggregatorCAConfig \
    KubeAuditPolicyConfig KubeClusterConfig KubeControllerManagerConfig KubeCoreDNSConfig \
    KubeCredentialProviderConfig KubeEtcdEncryptionConfig KubeInlineManifestConfig KubeNetworkConfig \
    KubeNodeConfig KubeProxyConfig KubeSchedulerConfig KubeServiceAccountConfig KubeSpanConfig \
    KubeletConfig RegistryAuthConfig RegistryMirrorConfig RegistryTLSConfig ResolverConfig \
    SecurityProfileConfig StaticHostConfig SysctlConfig SysfsConfig TimeSyncConfig UdevRulesConfig \
    UnattendedInstallConfig";

/// Fields that tell the items of a list apart, in the order in which they are tried.
const IDENTIFIERS: [&str; 11] = [
    "interface",
    "deviceSelector.hardwareAddr",
    "deviceSelector.permanentAddr",
    "deviceSelector.busPath",
    "deviceSelector.driver",
    "vlanId",
    "name",
    "mountPath",
    "path",
    "ip",
    "publicKey",
];

/// A map with `machine`, `cluster` and the name of each other document as keys.
pub(super) fn of(configuration: &Configuration) -> Node {
    let mut tree = Node::map();
    for document in &configuration.documents {
        let mut root = document.root.clone();
        if document.is_legacy() {
            root.remove("version");
            for (key, value) in root.fields() {
                *tree.entry(key) = value.clone();
            }
            continue;
        }
        for key in ["apiVersion", "kind", "name"] {
            root.remove(key);
        }
        if !is_among(document.kind(), SETTINGS) {
            *root.entry(PRESENCE) = presence(&root);
        }
        *tree.entry(&document.name()) = root;
    }
    secrecy::mark(&mut tree, &Path::default());
    label(&mut tree, "");
    tree
}

/// The value of [`PRESENCE`] for a document that stands for `source`.
pub(super) fn presence(source: &Node) -> Node {
    Node {
        is_secret: false,
        ..source.with(Value::Bool(true))
    }
}

/// Gives each value the path by which people know it.
pub(super) fn label(node: &mut Node, text: &str) {
    node.label = Some(text.into());
    for (key, value) in node.fields_mut() {
        label(value, &labelled(text, key));
    }
    for (index, item) in node.items_mut().iter_mut().enumerate() {
        let identifier = identifier(item).map_or_else(|| index.to_string(), str::to_owned);
        label(item, &format!("{text}[{identifier}]"));
    }
}

/// The text that tells an item of a list from the others.
pub(super) fn identifier(item: &Node) -> Option<&str> {
    IDENTIFIERS.iter().find_map(|field| item.text_at(field))
}

/// Puts a value into an empty place, or its fields beside those that are there. Gives back what
/// found no room, so that nothing is lost.
pub(super) fn put(target: &mut Node, mut value: Node) -> Option<Node> {
    if target.is_null() {
        *target = value;
        return None;
    }
    let (true, Value::Map(fields)) = (target.is_map(), &mut value.value) else {
        return Some(value);
    };
    for (key, field) in std::mem::take(fields) {
        fields.extend(put(target.entry(&key), field).map(|rest| (key, rest)));
    }
    (!value.is_empty()).then_some(value)
}

/// Moves a value between two paths with dots.
pub(super) fn shift(node: &mut Node, from: &str, to: &str) {
    if let Some(value) = node.take(from)
        && let Some(rest) = put(node.entry_at(to), value)
    {
        *node.entry_at(from) = rest;
    }
}

/// Makes a document of a value. A second one of the same name gets a number.
pub(super) fn add(tree: &mut Node, name: &str, document: Node) {
    let mut rest = put(tree.entry(name), document);
    let mut number = 1;
    while let Some(document) = rest {
        number += 1;
        rest = put(tree.entry(&format!("{name} ({number})")), document);
    }
}

/// Takes the documents of a kind out of the tree, each with its name.
pub(super) fn take_all(tree: &mut Node, kind: &str) -> Vec<(String, Node)> {
    let Value::Map(fields) = &mut tree.value else {
        return Vec::new();
    };
    let prefix = format!("{kind}/");
    let taken = fields.extract_if(.., |(name, _)| name.starts_with(&prefix));
    taken
        .map(|(name, node)| (name[prefix.len()..].to_owned(), node))
        .collect()
}

/// Takes the items of the list at a path with dots.
pub(super) fn take_items(node: &mut Node, path: &str) -> Vec<Node> {
    match node.at_mut(path).map(|list| &mut list.value) {
        Some(Value::List(items)) => {
            let items = std::mem::take(items);
            node.take(path);
            items
        }
        _ => Vec::new(),
    }
}

/// Turns a list into a map by a field of its items, if that tells all of them apart.
pub(super) fn index(list: &mut Node, field: &str) {
    let mut indexed = Node::map();
    for item in list.items() {
        match item.text_at(field) {
            Some(key) if indexed.get(key).is_none() => {
                let mut item = item.clone();
                item.remove(field);
                if item.children().iter().all(|child| child.is_empty()) {
                    *item.entry(PRESENCE) = presence(&item);
                }
                *indexed.entry(key) = item;
            }
            _ => return,
        }
    }
    if list.is_list() {
        list.value = indexed.value;
    }
}

/// Decodes the base64 at a path with dots.
pub(super) fn decode(node: &mut Node, path: &str) {
    if let Some(node) = node.at_mut(path)
        && let Some(pem) = node.text().and_then(secrets::decode)
    {
        node.value = Value::Text(pem);
    }
}
