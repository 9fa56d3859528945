//! A stand-in for flux-operator and Flux's controllers, with a Git remote and a registry of charts.
//!
//! Conditions, reasons and messages follow controlplaneio-fluxcd/flux-operator and
//! fluxcd/{source,kustomize,helm}-controller. The work is done by the real `git`, `flux`, `helm` and
//! `sops`, and never by NICO's own crates, which it is to judge. A controller acts only while its
//! Deployment is ready. Sources reach the remote and the registry of this stand-in, and nothing else.
//!
//! ```no_run
//! # async fn doc() -> Result<(), Box<dyn std::error::Error>> {
//! use nico_simulated_cluster::flux::Flux;
//! use nico_simulated_cluster::talos::{Cluster, Options};
//!
//! let talos = Cluster::start("/tmp/home".as_ref(), Options::empty("1.13", 3, 1)).await?;
//! let flux = Flux::start(talos.direct_kubeconfig(), Default::default()).await?;
//! let settings = talos.cluster_toml(flux.git_url(), &flux.mirror());
//! # Ok(())
//! # }
//! ```
//!
//! It is quicker than Flux in three things: it sees a push, a dependency that has become ready, and
//! changed values at once. A Kustomization that has failed waits for its interval, as the real one.
//!
//! It does not have:
//! - other versions of Flux than that of the program `flux`; `distribution.artifact`, profiles, shards
//! - finalizers: the objects of a deleted Kustomization or HelmRelease stay; events; notifications
//! - SSH and TLS, Buckets, manifests from OCI, Git references by commit or range, `.sourceignore`
//! - CEL (`healthCheckExprs`, `readyExpr`), impersonation, remote clusters, remote bases, keys other
//!   than age, encrypted files of generators
//! - of a HelmRelease: remediation, tests, drift detection, post-renderers, upgrades of CRDs, and a
//!   storage namespace that is not the target namespace
//!
//! Its parts:
//! - [`Flux`], [`Options`], `charts`: the whole, and charts in the place of Cilium's and flux-operator's
//! - `controllers`, `context`: the loop, and what all controllers use
//! - `instance`, `git`, `chart_sources`, `kustomization`, `release`: the controllers
//! - `build`, `apply`, `health`, `report`, `storage`, `programs`: their steps

mod apply;
mod build;
mod chart_sources;
mod charts;
mod context;
mod controllers;
mod git;
mod health;
mod instance;
mod kustomization;
mod programs;
mod release;
mod report;
mod start;
mod storage;

pub use programs::missing_programs;
pub use start::{Flux, Options, StartError};
