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
