//! One place for each setting that has an old field and a newer document, mostly the document.
//!
//! The meaning of the old fields is that of the bridges in `pkg/machinery/config/types/v1alpha1`.

use serde_json::json;

use super::tree::{self, PRESENCE, add, presence, shift, take_all, take_items};
use crate::configuration::InstallDisk;
use crate::generate::{CONTROL_PLANE, audit_policy, host};
use crate::path::is_among;
use crate::role::Component;
use crate::secrets;
use crate::version::Version;
use crate::yaml::{Node, Value};

/// Fields that mean the same in another place. A part comes before its whole.
const MOVES: &[(&str, &str)] = &[
    ("machine.network.hostname", "HostnameConfig.hostname"),
    ("machine.network.nameservers", "ResolverConfig.nameservers"),
    (
        "machine.network.searchDomains",
        "ResolverConfig.searchDomains.domains",
    ),
    (
        "machine.network.disableSearchDomain",
        "ResolverConfig.searchDomains.disableDefault",
    ),
    ("machine.network.kubespan", "KubeSpanConfig"),
    ("machine.time.servers", "TimeSyncConfig.ntp.servers"),
    ("machine.time.bootTimeout", "TimeSyncConfig.bootTimeout"),
    ("machine.features.hostDNS", "ResolverConfig.hostDNS"),
    ("machine.features.kubePrism", "KubePrismConfig"),
    (
        "machine.features.kubernetesTalosAPIAccess",
        "KubeTalosAPIAccessConfig",
    ),
    ("machine.env", "EnvironmentConfig.variables"),
    ("machine.sysctls", "SysctlConfig.params"),
    ("machine.sysfs", "SysfsConfig.params"),
    ("machine.udev.rules", "UdevRulesConfig.rules"),
    ("machine.nodeLabels", "KubeNodeConfig.labels"),
    ("machine.nodeAnnotations", "KubeNodeConfig.annotations"),
    ("machine.nodeTaints", "KubeNodeConfig.taints"),
    ("machine.kubelet.nodeIP", "KubeNodeConfig.nodeIP"),
    (
        "machine.kubelet.registerWithFQDN",
        "KubeNodeConfig.registerWithFQDN",
    ),
    (
        "machine.kubelet.skipNodeRegistration",
        "KubeNodeConfig.skipNodeRegistration",
    ),
    (
        "machine.kubelet.credentialProviderConfig",
        "KubeCredentialProviderConfig.configuration",
    ),
    ("machine.kubelet.extraConfig", "KubeletConfig.config"),
    ("machine.kubelet", "KubeletConfig"),
    ("cluster.id", "DiscoveryIdentityConfig.clusterID"),
    ("cluster.secret", "DiscoveryIdentityConfig.clusterSecret"),
    ("cluster.clusterName", "KubeClusterConfig.clusterName"),
    (
        "cluster.controlPlane.endpoint",
        "KubeClusterConfig.endpoint",
    ),
    (
        "cluster.controlPlane.localAPIServerPort",
        "KubeAPIServerConfig.apiPort",
    ),
    ("cluster.network.dnsDomain", "KubeNetworkConfig.dnsDomain"),
    ("cluster.network.podSubnets", "KubeNetworkConfig.podSubnets"),
    (
        "cluster.network.serviceSubnets",
        "KubeNetworkConfig.serviceSubnets",
    ),
    ("cluster.network.cni.flannel", "KubeFlannelCNIConfig"),
    (
        "cluster.apiServer.certSANs",
        "KubeAPIServerConfig.certExtraSANs",
    ),
    (
        "cluster.apiServer.auditPolicy",
        "KubeAuditPolicyConfig.configuration",
    ),
    ("cluster.apiServer", "KubeAPIServerConfig"),
    ("cluster.controllerManager", "KubeControllerManagerConfig"),
    ("cluster.scheduler", "KubeSchedulerConfig"),
    ("cluster.proxy", "KubeProxyConfig"),
    ("cluster.coreDNS", "KubeCoreDNSConfig"),
    (
        "UnattendedInstallConfig.installer.image",
        "machine.install.image",
    ),
    (
        "UnattendedInstallConfig.provisioning.wipe",
        "machine.install.wipe",
    ),
    ("EtcdMemberConfig", "cluster.etcd"),
];

/// Like [`MOVES`], from base64 to PEM.
const KEYS: &[(&str, &str)] = &[
    ("cluster.ca.crt", "KubeAPIServerCAConfig.issuingCA.cert"),
    ("cluster.ca.key", "KubeAPIServerCAConfig.issuingCA.key"),
    (
        "cluster.aggregatorCA.crt",
        "KubeAggregatorCAConfig.issuingCA.cert",
    ),
    (
        "cluster.aggregatorCA.key",
        "KubeAggregatorCAConfig.issuingCA.key",
    ),
    ("cluster.etcd.ca.crt", "EtcdCAConfig.issuingCA.cert"),
    ("cluster.etcd.ca.key", "EtcdCAConfig.issuingCA.key"),
    (
        "cluster.serviceAccount.key",
        "KubeServiceAccountConfig.issuer.privateKey",
    ),
];

/// Like [`MOVES`], from `disabled` to `enabled`.
const SWITCHES: &[(&str, &str)] = &[
    ("machine.time.disabled", "TimeSyncConfig.enabled"),
    (
        "machine.controlPlane.controllerManager.disabled",
        "KubeControllerManagerConfig.enabled",
    ),
    (
        "machine.controlPlane.scheduler.disabled",
        "KubeSchedulerConfig.enabled",
    ),
    ("cluster.proxy.disabled", "KubeProxyConfig.enabled"),
    ("cluster.coreDNS.disabled", "KubeCoreDNSConfig.enabled"),
];

/// Settings that only control planes act on.
const OF_CONTROL_PLANES: &str = "KubeAPIServerConfig KubeAuditPolicyConfig KubeControllerManagerConfig \
    KubeCoreDNSConfig KubeFlannelCNIConfig KubeProxyConfig KubeSchedulerConfig cluster.network.cni \
    cluster.allowSchedulingOnControlPlanes cluster.allowSchedulingOnMasters";

pub(super) fn translate(tree: &mut Node, talos: Version) {
    let is_control_plane = tree
        .text_at("machine.type")
        .is_some_and(|role| is_among(role, "controlplane init"));
    implied(tree, talos, is_control_plane);
    if is_control_plane {
        cni(tree);
        authorizers(tree);
    }
    for (old, new) in SWITCHES {
        if let Some(Value::Bool(value)) = tree.at_mut(old).map(|node| &mut node.value) {
            *value = !*value;
            shift(tree, old, new);
        }
    }
    for (old, new) in KEYS {
        decode(tree, old);
        shift(tree, old, new);
    }
    named(tree);
    for (old, new) in MOVES {
        shift(tree, old, new);
    }
    features(tree);
    discovery(tree);
    install(tree);
    authorities(tree);
    without_effect(tree, is_control_plane);
}

/// Writes out what Talos takes for granted in one form and not in the other.
fn implied(tree: &mut Node, talos: Version, is_control_plane: bool) {
    if tree.get("KubeletConfig").is_some() {
        tree::put(
            tree.entry_at("KubeletConfig.disableManifestsDirectory"),
            Value::Bool(true).into(),
        );
    }
    if let Some(origin) = tree
        .get("KubeAPIServerConfig")
        .map(|document| document.origin.clone())
    {
        let probes = Node {
            origin,
            ..Value::Bool(true).into()
        };
        tree::put(tree.entry_at("KubeAPIServerConfig.startupProbes"), probes);
    }
    if tree.get("UnattendedInstallConfig").is_some() {
        tree::put(
            tree.entry_at("UnattendedInstallConfig.provisioning.wipe"),
            Value::Bool(true).into(),
        );
    }
    if is_control_plane && tree.get("KubeNodeConfig").is_none() {
        tree::put(
            tree.entry_at("machine.nodeLabels").entry(CONTROL_PLANE),
            "".into(),
        );
        let [new, old] = [
            "cluster.allowSchedulingOnControlPlanes",
            "cluster.allowSchedulingOnMasters",
        ]
        .map(|path| tree.take(path));
        let allowed = new.or(old).unwrap_or_else(|| Node {
            label: Some("cluster.allowSchedulingOnControlPlanes".into()),
            ..Node::default()
        });
        let taint = if allowed.is_true() {
            Value::Null
        } else {
            Value::Text("NoSchedule".to_owned())
        };
        let place = tree.entry_at("machine.nodeTaints").entry(CONTROL_PLANE);
        if place.is_null() || !allowed.is_true() {
            *place = allowed.with(taint);
        }
    }
    // Talos has come to do these whatever the field says, and has stopped generating it.
    tree.take("persist");
    for (field, minor) in [
        ("machine.features.rbac", 12),
        ("machine.features.apidCheckExtKeyUsage", 12),
        ("cluster.apiServer.disablePodSecurityPolicy", 4),
    ] {
        if talos.is_from(minor) && tree.at(field).is_some_and(Node::is_true) {
            tree.take(field);
        }
    }
}

/// The plugin is named by `cluster.network.cni.name`; its manifests are manifests like others.
fn cni(tree: &mut Node) {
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
fn authorizers(tree: &mut Node) {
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

/// Items and entries that have become documents with a name.
fn named(tree: &mut Node) {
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

fn decode(node: &mut Node, path: &str) {
    if let Some(node) = node.at_mut(path)
        && let Some(pem) = node.text().and_then(secrets::decode)
    {
        node.value = Value::Text(pem);
    }
}

/// Features that a flag turned on, and that now a document does.
fn features(tree: &mut Node) {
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

fn discovery(tree: &mut Node) {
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
fn install(tree: &mut Node) {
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

fn authorities(tree: &mut Node) {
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

/// Removes what another setting makes meaningless, and fills in the defaults that are whole maps.
fn without_effect(tree: &mut Node, is_control_plane: bool) {
    if tree.text_at("HostnameConfig.hostname").is_some() {
        tree.take("HostnameConfig.auto");
    }
    for component in Component::ALL {
        if let Some(document) = tree
            .get_mut(component.kind())
            .filter(|document| document.text_at("enabled") == Some("false"))
        {
            document.remove("image");
        }
    }
    if let Some(endpoint) = tree
        .text_at("KubeClusterConfig.endpoint")
        .map(str::to_owned)
    {
        // The certificate has the endpoint's name anyway; up to 1.11 it was generated into the list.
        if let Some(Value::List(names)) = tree
            .at_mut("KubeAPIServerConfig.certExtraSANs")
            .map(|list| &mut list.value)
        {
            names.retain(|name| name.text() != Some(host(&endpoint)));
        }
        if tree.text_at("KubeServiceAccountConfig.issuer.issuerURL") == Some(&endpoint) {
            tree.take("KubeServiceAccountConfig.issuer.issuerURL");
        }
    }
    if !is_control_plane {
        for path in OF_CONTROL_PLANES.split_ascii_whitespace() {
            tree.take(path);
        }
    } else if tree
        .at("KubeAuditPolicyConfig.configuration")
        .is_none_or(Node::is_empty)
    {
        *tree.entry_at("KubeAuditPolicyConfig.configuration") =
            Node::from_json(&audit_policy(), None);
    }
}
