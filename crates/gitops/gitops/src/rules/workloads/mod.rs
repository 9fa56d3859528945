//! `WKL` rules: workloads of the repository, and of rendered charts.

pub mod availability;
pub mod images;
pub mod pods;
pub mod probes;
pub mod references;
pub mod security;
pub mod storage;
