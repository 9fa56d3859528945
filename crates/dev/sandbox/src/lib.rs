//! Hosts made of Linux namespaces, and what runs NICO on one laptop.
//!
//! A development part: no production crate depends on it. It needs root, and Debian's packages
//! `nix-bin`, `openssh-server`, `git` and `iproute2`; [`tools::check`] tells what is missing.
//!
//! - [`Sandbox`]: hosts ([`host`]) on a network of their own ([`network`]), and a Git repository
//!   with a flake that needs no nixpkgs ([`flake`]); removed as a whole ([`state`])
//! - [`k3s`](k3s()), [`rke2`], [`k0s`](k0s()): simulations that refuse, keep and forget what the real ones do;
//!   [`distribution`] selects one of them, or a real release
//! - [`containers`], [`kubeadm`], [`real_k3s`]: real containers and real Kubernetes on the hosts
//! - [`stack`]: API server and operator as processes
//! - [`manifests`], [`kubectl`]: what a user applies, and with what
//! - [`netmaker`], [`talos`]: stand-ins for a Netmaker server and for a cluster of Talos; they need
//!   no root
//! - [`flux`], [`registry`]: stand-ins for Flux, with a Git remote, and for a registry of charts
//! - [`tutorial`]: the machines, Git repository and workstation of the tutorial
//! - [`proof`]: what must be true once a cluster is deleted
//! - [`demo`](demo()), [`up`], [`clean`]: what `nico sandbox` does
//!
//! The modules `flux`, `netmaker`, `registry` and `talos` require the default features of the same names.

#[cfg(any(feature = "flux", feature = "talos"))]
#[cfg_attr(
    not(all(feature = "flux", feature = "talos")),
    allow(dead_code, reason = "each simulation uses a part")
)]
mod api;
#[cfg(any(feature = "flux", feature = "talos"))]
mod background;
mod command;
pub mod containers;
mod control_group;
mod daemon;
mod demo;
mod deprecated;
pub mod distribution;
pub mod flake;
#[cfg(feature = "flux")]
pub mod flux;
pub mod host;
mod k0s;
mod k3s;
pub mod kubeadm;
pub mod kubectl;
pub mod manifests;
#[cfg(feature = "netmaker")]
pub mod netmaker;
pub mod network;
pub mod proof;
pub mod real_k3s;
#[cfg(feature = "registry")]
pub mod registry;
mod sandbox;
pub mod stack;
pub mod state;
#[cfg(feature = "talos")]
pub mod talos;
pub mod tools;
pub mod tutorial;
#[cfg(any(feature = "flux", feature = "talos"))]
#[cfg_attr(
    not(all(feature = "flux", feature = "talos")),
    allow(dead_code, reason = "each simulation uses a part")
)]
mod workloads;

pub use command::CommandError;
pub use demo::{DemoError, DemoOptions, Kubernetes, UpOptions, demo, up};
#[allow(deprecated, reason = "re-exported for compatibility")]
pub use deprecated::{
    EtcdError, EtcdOptions, KubeletError, KubeletOptions, Peer, Role, etcd, kubelet,
};
pub use k0s::{K0sError, k0s};
pub use k3s::{K3sError, k3s, rke2};
pub use sandbox::{FIVE_HOSTS, Sandbox, SandboxError, clean};
