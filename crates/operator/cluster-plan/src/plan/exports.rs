//! The paths under which other crates use the planner. They do not follow its directories.

pub use super::desired::{
    adoption, attempt, cluster_init, configuration, installation, renewal, restart, rollback,
    selection,
};
pub use super::known::{
    disruptive_operation, drift, etcd, host, inventory, join, readiness, topology,
};
pub use super::permitted::window;
#[doc(hidden)]
pub use super::reported::forecast;
pub use super::reported::status;
pub use super::steps::{deletion, rollout};
#[doc(hidden)]
pub use super::{desired::promotion, known::support};

/// Former path of types in [`nico_api::node_change`].
pub mod annotations {
    pub use nico_api::node_change::{Failure, NodeChange as RolloutAnnotations};
}

/// Former path of types in [`nico_api::node_change`].
pub mod baseline {
    pub use nico_api::node_change::health_check::{Baseline, Runs};
}

/// Former path of types in [`nico_api::node_change`].
pub mod durations {
    pub use nico_api::node_change::Durations;
}

/// Former path of types in [`nico_api::node_change`].
pub mod gate_check {
    pub use nico_api::node_change::health_check::{Closed, GateCheck};
}

/// Former path of types in [`nico_api::node_change`].
pub mod health_check {
    pub use nico_api::node_change::health_check::{HealthCheck, Phase, Sample};
}
