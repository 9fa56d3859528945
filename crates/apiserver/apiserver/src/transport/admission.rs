//! Limits the number of open connections.
//!
//! At the limit, the oldest connection without a client certificate is closed to make room. Anonymous clients
//! therefore cannot lock out the operator or a user with a kubeconfig.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rustix::process::{Resource, getrlimit};
use tokio_util::sync::CancellationToken;

const MAX_CONNECTIONS: usize = 4096;

/// The open connections of one listener.
pub(super) struct Admission {
    limit: usize,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    next_id: u64,
    authenticated: usize,
    /// In the order of their arrival.
    anonymous: BTreeMap<u64, CancellationToken>,
}

/// The place of one connection, which is given up on drop.
pub(super) struct Slot {
    id: u64,
    is_authenticated: bool,
    evicted: CancellationToken,
    state: Arc<Mutex<State>>,
}

impl Admission {
    /// Leaves half of the process's file descriptors for other uses.
    pub(super) fn for_this_process() -> Self {
        let descriptors = getrlimit(Resource::Nofile).current;
        let half = descriptors.and_then(|it| usize::try_from(it / 2).ok());
        Self::new(half.map_or(MAX_CONNECTIONS, |it| it.min(MAX_CONNECTIONS)))
    }

    fn new(limit: usize) -> Self {
        Self {
            limit,
            state: Arc::default(),
        }
    }

    /// Returns `None` if authenticated connections fill all slots.
    pub(super) fn admit(&self) -> Option<Slot> {
        let mut state = lock(&self.state);
        if state.authenticated + state.anonymous.len() >= self.limit {
            state.anonymous.pop_first()?.1.cancel();
        }
        let (id, evicted) = (state.next_id, CancellationToken::new());
        state.next_id += 1;
        state.anonymous.insert(id, evicted.clone());
        Some(Slot {
            id,
            is_authenticated: false,
            evicted,
            state: self.state.clone(),
        })
    }
}

impl Slot {
    /// Returns a token that is cancelled when the connection has to make room.
    pub(super) fn evicted(&self) -> CancellationToken {
        self.evicted.clone()
    }

    /// Protects the connection from eviction.
    pub(super) fn authenticate(&mut self) {
        let mut state = lock(&self.state);
        if state.anonymous.remove(&self.id).is_some() {
            state.authenticated += 1;
            self.is_authenticated = true;
        }
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        let mut state = lock(&self.state);
        state.anonymous.remove(&self.id);
        state.authenticated -= usize::from(self.is_authenticated);
    }
}

fn lock(state: &Mutex<State>) -> MutexGuard<'_, State> {
    state.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_anonymous_connection_makes_room() {
        let admission = Admission::new(3);
        let mut slots = Vec::from_iter((0..3).map(|_| admission.admit().unwrap()));
        slots[0].authenticate();
        slots.push(admission.admit().unwrap());
        let evicted = slots.iter().map(|it| it.evicted().is_cancelled());
        assert_eq!(Vec::from_iter(evicted), [false, true, false, false]);

        slots.iter_mut().for_each(Slot::authenticate);
        assert!(admission.admit().is_none());
        slots.remove(1);
        assert!(admission.admit().is_none());
        slots.remove(0);
        assert!(admission.admit().is_some());
    }
}
