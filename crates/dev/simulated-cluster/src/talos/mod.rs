//! A stand-in for a cluster of Talos 1.10 to 1.14: each node's API on a loopback address of its own,
//! and Kubernetes by the embedded API server. It needs no root.
//!
//! It was written from the source of siderolabs/talos, and the real `talosctl` is tested against it.
//! It judges configurations by rules of its own, so that it can test those of `nico-talos-config`.
//! Nothing is installed and no container runs.
//!
//! ```no_run
//! # async fn doc() -> Result<(), Box<dyn std::error::Error>> {
//! use nico_simulated_cluster::talos::{Cluster, Options, Point};
//!
//! let cluster = Cluster::start("/tmp/cluster".as_ref(), Options::new("1.12", 3, 2)).await?;
//! let down = cluster.hold("cp-2", Point::Down);
//! // Something reboots cp-2.
//! down.reached().await;
//! down.release();
//! cluster.until_ready().await;
//! assert_eq!(cluster.violations(), []);
//! # Ok(())
//! # }
//! ```
//!
//! - [`Cluster`], [`Options`], [`Hold`], `start`: a cluster that runs, and what tests may do to it
//! - [`FaultRule`], [`Defect`], [`FaultFile`]: what goes wrong with a call, and with a machine
//! - `model`: machines and etcd as a state machine
//! - `shared`, `ports`: the lock around it; its clock, and the ports that follow it
//! - `apid`: TLS, gRPC and the calls
//! - `kubernetes`: TLS, Nodes, mirror Pods, manifests, Talos' own drain
//! - `repository`, `secrets`, `certificates`: the files that describe the cluster

mod apid;
mod certificates;
mod cluster;
mod fault_file;
mod faults;
mod hold;
mod kubernetes;
mod model;
mod options;
mod ports;
mod repository;
mod secrets;
mod shared;
mod start;

pub use cluster::Cluster;
pub use fault_file::{FaultFile, FaultFileError};
pub use faults::{Fault, FaultRule};
pub use hold::Hold;
pub use model::{Call, Defect, EtcdState, History, NodeState, Point, Violation};
pub use options::{Options, PLAIN_SCHEMATIC, STORAGE_SCHEMATIC};
pub use repository::RepositoryError;
pub use start::StartError;
