//! A machine configuration as plain YAML, and the settings that a machine takes from it.
//!
//! From 1.14 most settings can be in documents of their own, which win here; `validation` refuses
//! a setting that is in both places.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde_json::Value;

use super::version::Version;
pub(super) use crate::api::{items, text};

/// A component of the control plane.
pub(crate) struct Component {
    pub name: &'static str,
    /// Its key in `cluster`.
    key: &'static str,
    /// Its document from 1.14.
    kind: &'static str,
}

/// The static Pods of a control plane.
pub(super) const COMPONENTS: [Component; 3] = [
    Component {
        name: "kube-apiserver",
        key: "apiServer",
        kind: "KubeAPIServerConfig",
    },
    Component {
        name: "kube-controller-manager",
        key: "controllerManager",
        kind: "KubeControllerManagerConfig",
    },
    Component {
        name: "kube-scheduler",
        key: "scheduler",
        kind: "KubeSchedulerConfig",
    },
];

/// A CA, as a configuration has it: base64 of PEM.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Authority {
    pub certificate: String,
    pub key: String,
}

/// The text that was applied, and its documents.
pub(crate) struct Configuration {
    pub text: String,
    pub documents: Vec<Value>,
}

/// The keys and values of a mapping of scalars.
fn entries(map: &Value) -> impl Iterator<Item = (String, String)> {
    map.as_object().into_iter().flatten().map(|(key, value)| {
        let value = value.as_str().map_or_else(|| value.to_string(), Into::into);
        (key.clone(), value)
    })
}

/// The documents of a YAML text, without the empty ones. Go's parser takes `off` for a string.
fn documents(yaml: &str) -> Result<Vec<Value>, String> {
    let options = serde_saphyr::options! { strict_booleans: true, with_snippet: false };
    let mut documents: Vec<Value> = serde_saphyr::from_multiple_with_options(yaml, options)
        .map_err(|error| format!("decode error: yaml: {error}"))?;
    documents.retain(|document| !document.is_null());
    Ok(documents)
}

impl Configuration {
    pub(crate) fn parse(bytes: &[u8]) -> Result<Self, String> {
        let text = String::from_utf8(bytes.to_vec())
            .map_err(|_| "decode error: yaml: invalid leading UTF-8 octet")?;
        let documents = documents(&text)?;
        match documents.is_empty() {
            true => Err("config not found".to_owned()),
            false => Ok(Self { text, documents }),
        }
    }

    /// The document `version: v1alpha1`; null if there is none.
    pub(crate) fn main(&self) -> &Value {
        self.document("")
    }

    /// The first document of a kind; null if there is none.
    pub(crate) fn document(&self, kind: &str) -> &Value {
        let mut documents = self.documents.iter();
        let found = documents.find(|document| text(&document["kind"]) == kind);
        found.unwrap_or(&Value::Null)
    }

    pub(crate) fn machine(&self) -> &Value {
        &self.main()["machine"]
    }

    pub(crate) fn cluster(&self) -> &Value {
        &self.main()["cluster"]
    }

    fn either<'a>(&'a self, kind: &str, old: &'a Value) -> &'a Value {
        Some(self.document(kind))
            .filter(|document| !document.is_null())
            .unwrap_or(old)
    }

    pub(crate) fn is_control_plane(&self) -> bool {
        matches!(text(&self.machine()["type"]), "controlplane" | "init")
    }

    /// The key is empty on a worker.
    pub(crate) fn authority(&self) -> Authority {
        Authority {
            certificate: text(&self.machine()["ca"]["crt"]).to_owned(),
            key: text(&self.machine()["ca"]["key"]).to_owned(),
        }
    }

    /// The key is empty on a worker. The document of 1.14 has plain PEM.
    pub(crate) fn kubernetes_authority(&self) -> Authority {
        let new = &self.document("KubeAPIServerCAConfig")["issuingCA"];
        let part = |key: &str, old_key: &str| match new[key].as_str() {
            Some(pem) => BASE64_STANDARD.encode(pem),
            None => text(&self.cluster()["ca"][old_key]).to_owned(),
        };
        Authority {
            certificate: part("cert", "crt"),
            key: part("key", "key"),
        }
    }

    /// The names in the certificate of the API server, besides the node's address.
    pub(crate) fn kubernetes_names(&self) -> Vec<String> {
        let old = items(&self.cluster()["apiServer"]["certSANs"]).iter();
        let names = old.chain(items(
            &self.document("KubeAPIServerConfig")["certExtraSANs"],
        ));
        let host = self.endpoint().split([':', '/']).nth(3);
        names.map(text).chain(host).map(str::to_owned).collect()
    }

    /// A text that is the same for all nodes whose configurations were made of the same secrets.
    pub(crate) fn shared_secrets(&self) -> String {
        [
            &self.authority().certificate,
            self.machine_token(),
            self.cluster_token(),
        ]
        .join(" ")
    }

    /// Whether the node takes part in the election for this address.
    pub(crate) fn has_vip(&self, address: &str) -> bool {
        let links = items(&self.machine()["network"]["interfaces"]).iter();
        let mut links = links.flat_map(|link| items(&link["vlans"]).iter().chain([link]));
        let mut documents = self.documents.iter();
        links.any(|link| link["vip"]["ip"] == address)
            || documents.any(|it| it["kind"] == "Layer2VIPConfig" && it["name"] == address)
    }

    /// Whether Talos installs a CNI. With the documents of 1.14, Flannel has to be asked for.
    pub(crate) fn has_cni(&self) -> bool {
        match self.document("KubeNetworkConfig").is_null() {
            true => self.cluster()["network"]["cni"]["name"] != "none",
            false => !self.document("KubeFlannelCNIConfig").is_null(),
        }
    }

    /// The further CAs whose clients are let in.
    pub(crate) fn accepted_authorities(&self) -> Vec<String> {
        let accepted = items(&self.machine()["acceptedCAs"]).iter();
        accepted.map(|ca| text(&ca["crt"]).to_owned()).collect()
    }

    /// The further names in the certificate of the API.
    pub(crate) fn certificate_names(&self) -> Vec<String> {
        let names = items(&self.machine()["certSANs"]).iter();
        names.map(|name| text(name).to_owned()).collect()
    }

    /// The token with which a worker asks trustd for its certificate.
    pub(crate) fn machine_token(&self) -> &str {
        text(&self.machine()["token"])
    }

    /// The token with which a kubelet joins.
    pub(crate) fn cluster_token(&self) -> &str {
        text(&self.cluster()["token"])
    }

    pub(crate) fn etcd_authority(&self) -> &str {
        text(&self.cluster()["etcd"]["ca"]["crt"])
    }

    pub(crate) fn cluster_name(&self) -> &str {
        text(&self.either("KubeClusterConfig", self.cluster())["clusterName"])
    }

    pub(crate) fn endpoint(&self) -> &str {
        text(&self.either("KubeClusterConfig", &self.cluster()["controlPlane"])["endpoint"])
    }

    /// With its domain, if it has one.
    pub(crate) fn hostname(&self) -> Option<&str> {
        let old = &self.machine()["network"];
        let names = [self.document("HostnameConfig"), old].map(|place| text(&place["hostname"]));
        names.into_iter().find(|name| !name.is_empty())
    }

    pub(crate) fn has_discovery(&self) -> bool {
        self.cluster()["discovery"]["enabled"] == true
            || !self.document("DiscoveryServiceConfig").is_null()
    }

    /// The settings whose change restarts the kubelet.
    pub(crate) fn kubelet(&self) -> &Value {
        self.either("KubeletConfig", &self.machine()["kubelet"])
    }

    pub(crate) fn kubelet_image(&self, talos: Version) -> String {
        image(self.kubelet(), "ghcr.io/siderolabs/kubelet", talos)
    }

    /// The settings whose change restarts a component.
    pub(crate) fn component(&self, component: &Component) -> &Value {
        self.either(component.kind, &self.cluster()[component.key])
    }

    pub(crate) fn component_image(&self, component: &Component, talos: Version) -> String {
        let repository = format!("registry.k8s.io/{}", component.name);
        image(self.component(component), &repository, talos)
    }

    /// The program and its `extraArgs`.
    pub(crate) fn component_command(&self, component: &Component) -> Vec<String> {
        let arguments = entries(&self.component(component)["extraArgs"]);
        let flags = arguments.map(|(name, value)| format!("--{name}={value}"));
        let program = format!("/usr/local/bin/{}", component.name);
        [program].into_iter().chain(flags).collect()
    }

    /// None if kube-proxy is turned off.
    pub(crate) fn proxy_image(&self, talos: Version) -> Option<String> {
        let proxy = self.either("KubeProxyConfig", &self.cluster()["proxy"]);
        let left_out = proxy.is_null() && !self.document("KubeClusterConfig").is_null();
        let off = left_out || proxy["disabled"] == true || proxy["enabled"] == false;
        (!off).then(|| image(proxy, "registry.k8s.io/kube-proxy", talos))
    }

    /// The names and objects of the manifests that the configuration holds.
    pub(crate) fn inline_manifests(&self) -> Vec<(&str, Vec<Value>)> {
        let old = items(&self.cluster()["inlineManifests"]).iter();
        let new = self.documents.iter();
        let new = new.filter(|document| document["kind"] == "KubeInlineManifestConfig");
        old.map(|manifest| (manifest, "contents"))
            .chain(new.map(|manifest| (manifest, "manifest")))
            .map(|(manifest, key)| {
                let objects = documents(text(&manifest[key])).unwrap_or_default();
                (text(&manifest["name"]), objects)
            })
            .collect()
    }

    /// `labels` or `annotations` of the Node, with the key that they had before 1.14.
    pub(crate) fn node_metadata(&self, key: &str, old_key: &str) -> Vec<(String, String)> {
        let places = [
            &self.machine()[old_key],
            &self.document("KubeNodeConfig")[key],
        ];
        places.into_iter().flat_map(entries).collect()
    }

    /// Whether the Node has the taint of control planes.
    pub(crate) fn repels_workloads(&self) -> bool {
        let node = self.document("KubeNodeConfig");
        let cluster = self.cluster();
        match node.is_null() {
            true => {
                cluster["allowSchedulingOnControlPlanes"] != true
                    && cluster["allowSchedulingOnMasters"] != true
            }
            false => !node["taints"]["node-role.kubernetes.io/control-plane"].is_null(),
        }
    }

    /// Empty if it is left to the version that runs.
    pub(crate) fn install_image(&self) -> &str {
        match self.document("UnattendedInstallConfig") {
            Value::Null => text(&self.machine()["install"]["image"]),
            document => text(&document["installer"]["image"]),
        }
    }
}

/// Without an image in the configuration, each Talos takes the newest Kubernetes that it knows.
fn image(section: &Value, repository: &str, talos: Version) -> String {
    match text(&section["image"]) {
        "" => format!("{repository}:v1.{}.0", talos.kubernetes_minors().end()),
        image => image.to_owned(),
    }
}
