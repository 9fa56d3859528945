//! A node that is kept in the middle of a reboot or a call.

use std::sync::Arc;

use tokio::time::timeout;

use super::model::Point;
use super::shared::{Shared, State};
use super::start::PATIENCE;

/// Keeps a node at a [`Point`] until it is dropped.
#[must_use = "the node is released when this is dropped"]
pub struct Hold {
    shared: Arc<Shared>,
    index: usize,
    point: Point,
}

impl Hold {
    pub(super) fn new(shared: Arc<Shared>, index: usize, point: Point) -> Self {
        shared.change(|state| {
            state.world.machines[index]
                .holds
                .push((point.clone(), false));
        });
        Self {
            shared,
            index,
            point,
        }
    }

    fn is_reached_in(&self, state: &State) -> bool {
        let holds = &state.world.machines[self.index].holds;
        holds.contains(&(self.point.clone(), true))
    }

    /// Waits until the node has come to the point.
    pub async fn reached(&self) {
        let reached = self.shared.until(|state| self.is_reached_in(state));
        let reached = timeout(PATIENCE, reached).await;
        assert!(
            reached.is_ok(),
            "the node does not come to {:?}",
            self.point
        );
    }

    /// Lets the node go on.
    pub fn release(self) {}
}

impl Drop for Hold {
    fn drop(&mut self) {
        self.shared.change(|state| {
            let holds = &mut state.world.machines[self.index].holds;
            let own = holds.iter().position(|(point, _)| *point == self.point);
            own.map(|own| holds.remove(own))
        });
    }
}
