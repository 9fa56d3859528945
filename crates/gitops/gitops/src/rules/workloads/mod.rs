//! `WKL` rules: workloads of the repository, and of rendered charts.

pub(crate) mod availability;
pub(crate) mod images;
pub(crate) mod pods;
pub(crate) mod probes;
pub(crate) mod references;
pub(crate) mod security;
pub(crate) mod storage;
