//! Tracks how long each role of a cluster has been short of Machines. The state is kept in memory
//! and is lost on restart.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

use k8s_openapi::jiff::Timestamp;

use super::RoleLabels;

/// The time since which each role has been short of Machines.
#[derive(Clone, Debug, Default)]
pub(super) struct Shortages(Arc<Mutex<HashMap<RoleLabels, Timestamp>>>);

impl Shortages {
    /// Records whether a role has all its Machines. When a shortage is resolved, returns its
    /// duration in seconds.
    pub(super) fn record(
        &self,
        plane: &RoleLabels,
        is_complete: bool,
        now: Timestamp,
    ) -> Option<f64> {
        let mut shortages = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if !is_complete {
            shortages.entry(plane.clone()).or_insert(now);
            return None;
        }
        let since = shortages.remove(plane)?;
        Some(now.duration_since(since).as_secs_f64().max(0.0))
    }

    pub(super) fn forget(&self, plane: &RoleLabels) {
        let mut shortages = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        shortages.remove(plane);
    }
}
