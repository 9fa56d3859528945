//! `HR` rules: HelmReleases.

pub mod chart;
pub mod hooks;
pub mod release;
pub mod remediation;
pub mod resources;
pub mod schedules;
pub mod values;
