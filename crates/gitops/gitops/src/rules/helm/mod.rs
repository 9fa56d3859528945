//! `HR` rules: HelmReleases.

pub mod chart;
pub mod hooks;
pub mod release;
pub(crate) mod remediation;
pub mod resources;
pub(crate) mod schedules;
pub mod values;
