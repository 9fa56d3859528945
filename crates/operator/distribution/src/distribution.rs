//! The distributions, and the facts in which they differ.

use std::fmt;

/// A Kubernetes distribution that NICO knows. A flake may bring any other one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Distribution {
    /// k3s.
    K3s,
    /// RKE2.
    Rke2,
    /// k0s.
    K0s,
    /// Kubernetes as kubeadm sets it up.
    Kubeadm,
}

impl Distribution {
    /// Every distribution.
    pub const ALL: [Self; 4] = [Self::K3s, Self::Rke2, Self::K0s, Self::Kubeadm];

    /// The name in `status.distribution`.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::K3s => "k3s",
            Self::Rke2 => "rke2",
            Self::K0s => "k0s",
            Self::Kubeadm => "kubeadm",
        }
    }

    /// The distribution with this name.
    pub fn parse(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|it| it.as_str() == name)
    }

    /// The systemd services that run Kubernetes, without the suffix `.service`. A host has only
    /// some of them. For kubeadm, `etcd` is an external etcd on the same host.
    pub const fn units(self) -> &'static [&'static str] {
        match self {
            Self::K3s => &["k3s", "k3s-agent"],
            Self::Rke2 => &["rke2-server", "rke2-agent"],
            Self::K0s => &["k0scontroller", "k0sworker"],
            Self::Kubeadm => &["kubelet", "etcd"],
        }
    }

    /// The directories in which a node keeps its state by default. They are empty or absent on a
    /// host that belongs to no cluster. Distributions share some of them.
    pub const fn data_directories(self) -> &'static [&'static str] {
        match self {
            Self::K3s | Self::Rke2 => &["/var/lib/rancher", "/etc/rancher", "/var/lib/kubelet"],
            Self::K0s => &["/var/lib/k0s"],
            Self::Kubeadm => &["/var/lib/kubelet", "/etc/kubernetes", "/var/lib/etcd"],
        }
    }

    /// The default data directory of a control plane's etcd member.
    pub const fn etcd_data_directory(self) -> &'static str {
        match self {
            Self::K3s => "/var/lib/rancher/k3s/server/db/etcd",
            Self::Rke2 => "/var/lib/rancher/rke2/server/db/etcd",
            Self::K0s => "/var/lib/k0s/etcd",
            Self::Kubeadm => "/var/lib/etcd",
        }
    }

    /// The Nix packages that contain the kubelet and carry its version, the most specific first.
    pub const fn package_names(self) -> &'static [&'static str] {
        match self {
            Self::K3s => &["k3s"],
            Self::Rke2 => &["rke2"],
            Self::K0s => &["k0s"],
            Self::Kubeadm => &["kubelet", "kubernetes"],
        }
    }

    /// The administrator's kubeconfig on a control plane.
    pub const fn kubeconfig_path(self) -> &'static str {
        match self {
            Self::K3s => "/etc/rancher/k3s/k3s.yaml",
            Self::Rke2 => "/etc/rancher/rke2/rke2.yaml",
            Self::K0s => "/var/lib/k0s/pki/admin.conf",
            Self::Kubeadm => "/etc/kubernetes/admin.conf",
        }
    }

    /// Whether deleting a control plane's Node also removes its etcd member.
    pub const fn removes_member_with_node(self) -> bool {
        matches!(self, Self::K3s | Self::Rke2)
    }

    /// The end of the names of the Secrets in `kube-system` that hold the nodes' passwords. The
    /// name of the node comes before it.
    pub const fn node_password_suffix(self) -> Option<&'static str> {
        match self {
            Self::K3s => Some(".node-password.k3s"),
            Self::Rke2 => Some(".node-password.rke2"),
            Self::K0s | Self::Kubeadm => None,
        }
    }

    /// The file on a control plane that holds the join token.
    pub const fn token_file(self) -> Option<&'static str> {
        match self {
            Self::K3s => Some("/var/lib/rancher/k3s/server/token"),
            Self::Rke2 => Some("/var/lib/rancher/rke2/server/token"),
            Self::K0s | Self::Kubeadm => None,
        }
    }
}

impl fmt::Display for Distribution {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.as_str())
    }
}
