//! The paths under which other crates use the planner. They do not follow its directories.

pub use super::desired::{
    adoption, attempt, cluster_init, configuration, installation, renewal, restart, rollback,
    selection,
};
pub use super::known::{drift, etcd, host, inventory, join, readiness, topology};
pub use super::permitted::window;
pub use super::reported::forecast;
pub use super::reported::status;
pub use super::steps::{deletion, rollout};
pub use super::{desired::promotion, known::support};
