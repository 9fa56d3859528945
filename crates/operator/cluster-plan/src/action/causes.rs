//! The reasons for the deletion of a Node, and for the renewal of a kubeconfig.

use std::fmt;

/// The reason for deleting a Node. The text is worded to follow the machine's name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeRemoval {
    /// The machine is leaving the cluster.
    Leaving,
    /// The host has a new `/etc/machine-id`, and the cluster's data is gone from it.
    Reinstalled,
    /// The machine's first activation failed.
    JoinFailed,
    /// The machine is a control plane that no longer runs a kubelet.
    NoKubelet,
}

impl fmt::Display for NodeRemoval {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Leaving => "is leaving the cluster",
            Self::Reinstalled => {
                "was reinstalled: its host has a new /etc/machine-id and no data of the cluster"
            }
            Self::NoKubelet => "no longer runs a kubelet; reboot it if its containers still run",
            Self::JoinFailed => "failed to join, and has to register again",
        })
    }
}

/// A problem with the published kubeconfig. The variants are ordered from most to least severe.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Need {
    /// The Secret does not contain a usable kubeconfig.
    Unusable,
    /// The workload cluster rejects the kubeconfig.
    Refused,
    /// The kubeconfig's server has been unreachable for a minute or more.
    Unreachable,
    /// The client certificate has less than a quarter of its lifetime left.
    Expiring,
}

/// The reason for replacing the published kubeconfig.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Cause {
    /// The published kubeconfig has a problem.
    Need(Need),
    /// The kubeconfig file has changed on the source machine, from which the published one was read.
    Changed,
    /// The source machine is unknown, or is no longer a control plane node of the cluster.
    MachineLeft,
}

impl fmt::Display for Cause {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Need(Need::Unusable) => "the published kubeconfig is invalid",
            Self::Need(Need::Refused) => "the workload cluster rejects the published kubeconfig",
            Self::Need(Need::Unreachable) => {
                "the server in the published kubeconfig is unreachable"
            }
            Self::Need(Need::Expiring) => "the published client certificate expires soon",
            Self::Changed => "the kubeconfig file on the machine has changed",
            Self::MachineLeft => {
                "the published kubeconfig came from a machine that is no longer in the control plane"
            }
        })
    }
}
