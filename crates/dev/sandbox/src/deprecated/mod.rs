//! The simulated kubelet and the etcd member of the first release. The sandbox no longer uses them;
//! they remain because they were public.
#![allow(deprecated, reason = "these modules define the deprecated items")]

mod etcd;
mod kubelet;

pub use etcd::{EtcdError, EtcdOptions, Peer, etcd};
pub use kubelet::{KubeletError, KubeletOptions, Role, kubelet};
