//! Lists, flags and selectors that have become documents of another shape.

use nico_yaml::{Node, Value};

use crate::compare::tree::{self, PRESENCE, add, decode, presence, shift, take_items};
use crate::configuration::InstallDisk;
use crate::path::is_among;

/// Items and entries that have become documents with a name.
pub(super) fn named(tree: &mut Node) {
    for (list, key, kind) in [
        (
            "cluster.apiServer.admissionControl",
            "name",
            "KubeAdmissionControlConfig",
        ),
        (
            "cluster.inlineManifests",
            "name",
            "KubeInlineManifestConfig",
        ),
        ("machine.kernel.modules", "name", "KernelModuleConfig"),
        ("machine.network.extraHostEntries", "ip", "StaticHostConfig"),
    ] {
        for mut item in take_items(tree, list) {
            let name = item.take(key).unwrap_or_default();
            shift(&mut item, "contents", "manifest");
            shift(&mut item, "aliases", "hostnames");
            if is_among(kind, "KubeAdmissionControlConfig KernelModuleConfig") {
                *item.entry(PRESENCE) = presence(&item);
            }
            add(
                tree,
                &format!("{kind}/{}", name.text().unwrap_or_default()),
                item,
            );
        }
    }
    for (registry, mirror) in tree
        .take("machine.registries.mirrors")
        .unwrap_or_default()
        .fields()
    {
        let mut mirror = mirror.clone();
        if mirror
            .take("overridePath")
            .is_some_and(|flag| flag.is_true())
        {
            for endpoint in mirror.entry("endpoints").items_mut() {
                let url = endpoint.clone();
                *endpoint.entry("url") = url;
                *endpoint.entry("overridePath") = Value::Bool(true).into();
            }
        }
        add(tree, &format!("RegistryMirrorConfig/{registry}"), mirror);
    }
    for (registry, settings) in tree
        .take("machine.registries.config")
        .unwrap_or_default()
        .fields()
    {
        let mut settings = settings.clone();
        for field in ["tls.ca", "tls.clientIdentity.crt", "tls.clientIdentity.key"] {
            decode(&mut settings, field);
        }
        shift(
            &mut settings,
            "tls.clientIdentity.crt",
            "tls.clientIdentity.cert",
        );
        for (field, kind) in [("auth", "RegistryAuthConfig"), ("tls", "RegistryTLSConfig")] {
            add(
                tree,
                &format!("{kind}/{registry}"),
                settings.take(field).unwrap_or_default(),
            );
        }
        *tree.entry_at("machine.registries.config").entry(registry) = settings;
    }
    for (name, section) in tree.fields_mut() {
        let (list, key) = match name.split('/').next() {
            Some("machine") => ("files", "path"),
            Some("ExtensionServiceConfig") => ("configFiles", "mountPath"),
            _ => continue,
        };
        if let Some(list) = section.get_mut(list) {
            tree::index(list, key);
        }
    }
}

/// Features that a flag turned on, and that now a document does.
pub(super) fn features(tree: &mut Node) {
    for kind in ["KubePrismConfig", "KubeTalosAPIAccessConfig"] {
        if let Some(document) = tree
            .get_mut(kind)
            .filter(|document| document.get(PRESENCE).is_none())
        {
            let enabled = document.take("enabled").unwrap_or_default();
            if !enabled.is_true() {
                *document = Node::map();
            }
            *document.entry(PRESENCE) = enabled;
        }
    }
    if let Some(stable) = tree
        .take("machine.features.stableHostname")
        .filter(Node::is_true)
    {
        tree::put(
            tree.entry_at("HostnameConfig.auto"),
            stable.with(Value::Text("stable".to_owned())),
        );
    }
}

pub(super) fn discovery(tree: &mut Node) {
    let Some(enabled) = tree.take("cluster.discovery.enabled") else {
        return drop(tree.take("cluster.discovery.registries"));
    };
    let mut registries = tree
        .take("cluster.discovery.registries")
        .unwrap_or_default();
    for (registry, name) in [
        ("service", "DiscoveryServiceConfig/default"),
        ("kubernetes", "Discovery by Kubernetes"),
    ] {
        let mut document = registries.take(registry).unwrap_or_default();
        let switch = match document.take("disabled") {
            Some(disabled) if enabled.is_true() => disabled.with(Value::Bool(!disabled.is_true())),
            None if enabled.is_true() && registry == "kubernetes" => Node {
                label: Some("cluster.discovery.registries.kubernetes.disabled".into()),
                ..enabled.clone()
            },
            _ => enabled.clone(),
        };
        if !switch.is_true() {
            document = Node::map();
        }
        *document.entry(PRESENCE) = switch;
        add(tree, name, document);
    }
}

/// The installation is compared in the old fields, which say it more simply.
pub(super) fn install(tree: &mut Node) {
    const MATCH: &str = "UnattendedInstallConfig.provisioning.diskSelector.match";
    let disk = tree.text_at(MATCH).map(InstallDisk::of_expression);
    let fields = match disk {
        Some(InstallDisk::Path(path)) => vec![("disk".to_owned(), path)],
        Some(InstallDisk::Selector(fields)) => fields
            .into_iter()
            .map(|(key, text)| (format!("diskSelector.{key}"), text))
            .collect(),
        _ => Vec::new(),
    };
    for (field, text) in fields {
        tree.entry_at(MATCH).value = Value::Text(text);
        shift(tree, MATCH, &format!("machine.install.{field}"));
    }
    let has = |tree: &Node, path| tree.at(path).is_some_and(|node| !node.is_empty());
    if has(tree, "machine.install.diskSelector") {
        tree.take("machine.install.disk");
    }
    // Generated from 1.12 on. It decides whether the extra arguments count.
    const FROM_IMAGE: &str = "machine.install.grubUseUKICmdline";
    if !has(tree, "machine.install.extraKernelArgs")
        && tree.at(FROM_IMAGE).is_some_and(Node::is_true)
    {
        tree.take(FROM_IMAGE);
    }
}
