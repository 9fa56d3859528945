//! Runs the scripts with the real `sh`, `curl` and `etcd`, on hosts that are temporary directories.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

mod api_server;
mod certificates;
mod cluster;
mod detection;
mod etcd;
mod hooks;
mod host;
mod joining;
mod k0s;
mod kubeconfig;
mod restart;
mod settings;
mod shutdown;
