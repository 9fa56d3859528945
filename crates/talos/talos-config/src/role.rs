//! Roles of nodes, and the components of Kubernetes that Talos runs on them.

use std::fmt;

use serde::Serialize;

use crate::version::Version;

/// The role of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Role {
    /// Runs etcd and the API server.
    ControlPlane,
    /// Runs the kubelet alone.
    Worker,
}

impl Role {
    /// The value of `machine.type`.
    pub const fn machine_type(self) -> &'static str {
        match self {
            Self::ControlPlane => "controlplane",
            Self::Worker => "worker",
        }
    }
}

impl fmt::Display for Role {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(match self {
            Self::ControlPlane => "control plane",
            Self::Worker => "worker",
        })
    }
}

/// A component of Kubernetes, in the order of an upgrade.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Component {
    /// kube-apiserver
    ApiServer,
    /// kube-controller-manager
    ControllerManager,
    /// kube-scheduler
    Scheduler,
    /// kube-proxy
    Proxy,
    /// The kubelet.
    Kubelet,
}

impl Component {
    /// All, in the order of an upgrade.
    pub const ALL: [Self; 5] = [
        Self::ApiServer,
        Self::ControllerManager,
        Self::Scheduler,
        Self::Proxy,
        Self::Kubelet,
    ];

    /// The name of its program.
    pub const fn name(self) -> &'static str {
        match self {
            Self::ApiServer => "kube-apiserver",
            Self::ControllerManager => "kube-controller-manager",
            Self::Scheduler => "kube-scheduler",
            Self::Proxy => "kube-proxy",
            Self::Kubelet => "kubelet",
        }
    }

    /// The image that Talos generates for a version of Kubernetes.
    pub(crate) fn default_image(self, version: Version) -> String {
        match self {
            Self::Kubelet => format!("ghcr.io/siderolabs/kubelet:v{version}"),
            _ => format!("registry.k8s.io/{self}:v{version}"),
        }
    }

    /// Its section of the `v1alpha1` document.
    pub(crate) const fn section(self) -> &'static str {
        match self {
            Self::ApiServer => "cluster.apiServer",
            Self::ControllerManager => "cluster.controllerManager",
            Self::Scheduler => "cluster.scheduler",
            Self::Proxy => "cluster.proxy",
            Self::Kubelet => "machine.kubelet",
        }
    }

    /// The field of the `v1alpha1` document that turns it off.
    pub(crate) const fn switch(self) -> Option<&'static str> {
        match self {
            Self::ControllerManager => Some("machine.controlPlane.controllerManager.disabled"),
            Self::Scheduler => Some("machine.controlPlane.scheduler.disabled"),
            Self::Proxy => Some("cluster.proxy.disabled"),
            Self::ApiServer | Self::Kubelet => None,
        }
    }

    /// Its document from Talos 1.14 on.
    pub(crate) const fn kind(self) -> &'static str {
        match self {
            Self::ApiServer => "KubeAPIServerConfig",
            Self::ControllerManager => "KubeControllerManagerConfig",
            Self::Scheduler => "KubeSchedulerConfig",
            Self::Proxy => "KubeProxyConfig",
            Self::Kubelet => "KubeletConfig",
        }
    }
}

impl fmt::Display for Component {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(self.name())
    }
}
