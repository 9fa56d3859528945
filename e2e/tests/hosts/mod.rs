//! Single hosts: their configuration applied, proven, undone and removed; secrets; failures.

mod activation;
mod apply_secrets;
mod copies;
mod crash;
mod etcd_members;
mod git_servers;
mod host_trouble;
mod k0s;
mod k3s;
mod lockouts;
mod machines;
mod mistakes;
mod networks;
mod operations;
mod progress;
mod qemu;
mod reboots;
mod removal;
mod retries;
mod rke2;
mod rollbacks;
mod sandbox;
mod secrets;
mod starters;
mod steps;
mod strict_activation;
