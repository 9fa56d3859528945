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
//! - [`tutorial`]: the machines, Git repository and workstation of the tutorial
//! - [`netboot`]: a simulated firmware and installer for network boot
//! - [`proof`]: what must be true once a cluster is deleted
//! - [`demo`](demo()), [`up`], [`clean`]: what `nico sandbox` does

mod command;
mod containers;
mod control_group;
mod daemon;
mod demo;
pub mod distribution;
pub mod flake;
pub mod host;
mod k0s;
mod k3s;
pub mod kubeadm;
pub mod kubectl;
pub mod manifests;
pub mod netboot;
pub mod network;
pub mod proof;
pub mod real_k3s;
mod sandbox;
pub mod stack;
pub mod state;
pub mod tools;
pub mod tutorial;

pub use command::CommandError;
pub use demo::{DemoError, DemoOptions, Kubernetes, UpOptions, demo, up};
pub use k0s::{K0sError, k0s};
pub use k3s::{K3sError, k3s, rke2};
pub use sandbox::{FIVE_HOSTS, Sandbox, SandboxError, clean};
