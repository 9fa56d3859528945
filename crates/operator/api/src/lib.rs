//! NICO's API types: the custom resources, and their conditions, labels and names.
//!
//! This crate has no Kubernetes client, no async code and no clock. It defines every field of a
//! spec or status, and the CRDs under `crds/` are generated from its types.
//!
//! - [`machine`]: `Machine`, a host that NICO reaches over SSH
//! - [`nixos_configuration`]: `NixosConfiguration`, a NixOS flake output applied to one Machine
//! - [`machine_operation`]: `MachineOperation`, a one-time operation on a Machine
//! - [`kubernetes_cluster`]: `KubernetesCluster`, a workload cluster that runs on Machines
//! - [`etcd_backup`], [`etcd_restore`]: `EtcdBackup` and `EtcdRestore`, for the etcd of such a cluster
//! - [`git_sync`]: `GitSync`, a directory of manifests that `nico server` keeps applied
//! - [`node_change`]: the record of a node's update, restart, reboot or removal
//! - [`settings`]: changes to a control plane that act on the whole cluster
//! - [`remediation`]: the automatic repair of unhealthy nodes; [`power_switch`]: the record of a request to switch a machine's power
//! - [`condition`], [`reason`]: Kubernetes conditions and their reasons
//! - [`labels`], [`names`], [`references`]: labels, annotations, validated names, object references
//! - [`explanation`]: the state of a cluster in words; [`log`]: the Secret with the log of a failure
//! - [`duration`]: durations such as `90s` or `1d`
//! - [`netboot`]: the records of network boot
//! - [`operator`]: the operator's liveness, derived from its Lease
//! - [`crds`]: all CustomResourceDefinitions

#![allow(
    unreachable_pub,
    reason = "`KubeSchema` derives a private copy of each public struct"
)]

pub mod comparison;
pub mod condition;
pub mod crds;
pub mod duration;
pub mod etcd_backup;
pub mod etcd_restore;
pub mod explanation;
pub mod git_sync;
mod instances;
pub mod kubernetes_cluster;
pub mod labels;
pub mod log;
pub mod machine;
pub mod machine_operation;
pub mod names;
pub mod netboot;
pub mod nixos_configuration;
pub mod node_change;
pub mod operator;
pub mod power_switch;
pub mod reason;
pub mod references;
pub mod remediation;
mod schema;
pub mod settings;
pub mod stored;

pub use etcd_backup::{EtcdBackup, EtcdBackupSpec, EtcdBackupStatus};
pub use etcd_restore::{EtcdRestore, EtcdRestoreSpec, EtcdRestoreStatus};
pub use git_sync::{GitSync, GitSyncSpec, GitSyncStatus};
pub use kubernetes_cluster::{KubernetesCluster, KubernetesClusterSpec, KubernetesClusterStatus};
pub use machine::{JumpHost, Machine, MachineSpec, MachineStatus};
pub use machine_operation::{MachineOperation, MachineOperationSpec, MachineOperationStatus};
pub use nixos_configuration::{
    NixosConfiguration, NixosConfigurationSpec, NixosConfigurationStatus,
};
