//! The operator's chart and image, its dashboards and alerts, and the flake.

mod chart;
mod flake;
mod image;
mod kubelet;
mod monitoring;
