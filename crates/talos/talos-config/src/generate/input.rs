//! The options of generation, and the values that both forms of a configuration share.

use std::collections::BTreeMap;

use serde_json::{Value as Json, json};

use crate::role::Component;
use crate::secrets::Secrets;
use crate::version::Version;

/// The options of `talosctl gen config`.
#[derive(Clone, Debug)]
pub struct Input {
    /// The name of the cluster.
    pub cluster_name: String,
    /// The URL of the Kubernetes API.
    pub endpoint: String,
    /// The Talos whose contract is followed.
    pub talos: Version,
    /// The version of Kubernetes' images.
    pub kubernetes: Version,
    /// The cluster's secrets.
    pub secrets: Secrets,
    /// More names for the certificate of the Kubernetes API.
    pub api_server_sans: Vec<String>,
    /// More names for the certificate of the Talos API.
    pub machine_sans: Vec<String>,
    /// The networks of Pods; if empty, Talos' default.
    pub pod_subnets: Vec<String>,
    /// The networks of Services; if empty, Talos' default.
    pub service_subnets: Vec<String>,
    /// The domain of Services.
    pub dns_domain: String,
    /// The network plugin; if none, Flannel without saying so.
    pub cni: Option<Cni>,
    /// The installer. From 1.14 on it is written only together with a disk.
    pub installer_image: Option<String>,
    /// The path of the disk to install on.
    pub install_disk: Option<String>,
    /// Arguments of the kernel. From 1.14 on they belong into the schematic, and are not written.
    pub kernel_arguments: Vec<String>,
    /// Whether control planes run Pods like workers.
    pub allow_scheduling_on_control_planes: bool,
    /// The port of the API server on each control plane, unless it is 6443.
    pub local_api_server_port: Option<u16>,
    /// Parameters of the kernel.
    pub sysctls: BTreeMap<String, String>,
    /// The URLs of the mirrors of each registry.
    pub registry_mirrors: BTreeMap<String, Vec<String>>,
    /// Whether nodes find each other by the discovery service.
    pub discovery: bool,
}

/// The network plugin that Talos deploys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Cni {
    /// Flannel.
    Flannel,
    /// None: somebody else deploys one.
    None,
    /// The manifests at these URLs.
    Custom(Vec<String>),
}

impl Input {
    /// An input with Talos' defaults, and without an installer and a disk.
    pub fn new(
        cluster_name: &str,
        endpoint: &str,
        talos: Version,
        kubernetes: Version,
        secrets: Secrets,
    ) -> Self {
        Self {
            cluster_name: cluster_name.to_owned(),
            endpoint: endpoint.to_owned(),
            talos,
            kubernetes,
            secrets,
            api_server_sans: Vec::new(),
            machine_sans: Vec::new(),
            pod_subnets: Vec::new(),
            service_subnets: Vec::new(),
            dns_domain: "cluster.local".to_owned(),
            cni: None,
            installer_image: None,
            install_disk: None,
            kernel_arguments: Vec::new(),
            allow_scheduling_on_control_planes: false,
            local_api_server_port: None,
            sysctls: BTreeMap::new(),
            registry_mirrors: BTreeMap::new(),
            discovery: true,
        }
    }

    /// True from the contract of 1.`minor` on, and else left out.
    pub(super) fn flag_from(&self, minor: u32) -> Option<bool> {
        self.talos.is_from(minor).then_some(true)
    }

    pub(super) fn image(&self, component: Component) -> String {
        component.default_image(self.kubernetes)
    }

    /// The networks of Pods and of Services.
    pub(super) fn subnets(&self) -> [Json; 2] {
        [
            (&self.pod_subnets, "10.244.0.0/16"),
            (&self.service_subnets, "10.96.0.0/12"),
        ]
        .map(|(given, default)| {
            if given.is_empty() {
                json!([default])
            } else {
                json!(given)
            }
        })
    }
}

/// A list, left out if it is empty.
pub(super) fn unless_empty(list: &[String]) -> Option<&[String]> {
    (!list.is_empty()).then_some(list)
}

/// The configuration of the admission plugin PodSecurity.
pub(super) fn pod_security() -> Json {
    json!({
        "apiVersion": "pod-security.admission.config.k8s.io/v1alpha1",
        "defaults": {
            "audit": "restricted", "audit-version": "latest",
            "enforce": "baseline", "enforce-version": "latest",
            "warn": "restricted", "warn-version": "latest",
        },
        "exemptions": {"namespaces": ["kube-system"], "runtimeClasses": [], "usernames": []},
        "kind": "PodSecurityConfiguration",
    })
}

/// The audit policy that Talos generates, and uses where there is none.
pub(crate) fn audit_policy() -> Json {
    json!({"apiVersion": "audit.k8s.io/v1", "kind": "Policy", "rules": [{"level": "Metadata"}]})
}

/// The host of a URL, without brackets. Its capital letters stay, as in Talos.
pub(crate) fn host(url: &str) -> String {
    let uri = url.parse::<http::Uri>().unwrap_or_default();
    uri.host()
        .unwrap_or(url)
        .trim_matches(['[', ']'])
        .to_owned()
}

pub(super) const EXCLUDED_FROM_LOAD_BALANCERS: &str =
    "node.kubernetes.io/exclude-from-external-load-balancers";

/// The label and the taint of control planes.
pub(crate) const CONTROL_PLANE: &str = "node-role.kubernetes.io/control-plane";

pub(crate) const DISCOVERY_SERVICE: &str = "https://discovery.talos.dev/";
