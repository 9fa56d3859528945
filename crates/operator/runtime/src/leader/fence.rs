//! Prevents a leader from writing while it cannot be sure that it holds the Lease.

use std::future::pending;
use std::time::Duration;

use kube::Client;
use kube::client::Body;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use super::Timing;

/// Determines whether a leader can still write safely.
///
/// A process that was suspended does not know that its Lease has expired in the meantime. A leader
/// that checks the fence before each write, and finishes the write by the deadline, never writes
/// concurrently with its successor.
#[derive(Clone, Debug)]
pub struct Fence {
    lease: Option<LeaseState>,
}

#[derive(Clone, Debug)]
struct LeaseState {
    /// The time at which the last successful renewal was requested, or `None` if the Lease is lost.
    renewed: watch::Receiver<Option<Instant>>,
    timing: Timing,
}

impl Fence {
    /// Returns a fence that always allows writes, for a process without leader election.
    pub const fn open() -> Self {
        Self { lease: None }
    }

    pub(super) fn new(renewed: watch::Receiver<Option<Instant>>, timing: Timing) -> Self {
        Self {
            lease: Some(LeaseState { renewed, timing }),
        }
    }

    /// Returns the deadline for a write that starts now: `None` if writing is not allowed, and
    /// `Some(None)` if there is no deadline.
    pub fn write_deadline(&self) -> Option<Option<Instant>> {
        let Some(state) = &self.lease else {
            return Some(None);
        };
        let renewed = (*state.renewed.borrow())?;
        (renewed.elapsed() < state.timing.renew_deadline)
            .then_some(Some(renewed + state.timing.lease))
    }

    /// Waits until writing is allowed. Never returns once the Lease is lost.
    pub async fn opened(&self) {
        let Some(state) = &self.lease else {
            return;
        };
        let mut renewals = state.renewed.clone();
        while self.write_deadline().is_none() {
            if renewals.changed().await.is_err() {
                pending::<()>().await;
            }
        }
    }

    /// Waits until writing is not allowed.
    pub async fn closed(&self) {
        let Some(state) = &self.lease else {
            return pending().await;
        };
        let mut renewals = state.renewed.clone();
        loop {
            let renewed = *renewals.borrow_and_update();
            let left = renewed.map_or(Duration::ZERO, |renewed| {
                let deadline = state.timing.renew_deadline;
                deadline.saturating_sub(renewed.elapsed())
            });
            if left.is_zero() {
                return;
            }
            tokio::select! {
                () = sleep(left) => {}
                Ok(()) = renewals.changed() => {}
            }
        }
    }

    /// Runs work that changes something continuously and cannot be paused, such as a child process.
    /// Drops the work and returns `None` as soon as writing is not allowed.
    pub async fn while_open<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        self.opened().await;
        tokio::select! {
            biased;
            () = self.closed() => None,
            result = work => Some(result),
        }
    }

    /// Returns a client whose writes wait until writing is allowed. Reads are not delayed.
    pub fn guard(&self, client: &Client) -> Client {
        let (fence, inner) = (self.clone(), client.clone());
        let service = tower::service_fn(move |request: http::Request<Body>| {
            let (fence, inner) = (fence.clone(), inner.clone());
            async move {
                if request.method() != http::Method::GET {
                    fence.opened().await;
                }
                inner.send(request).await
            }
        });
        Client::new(service, client.default_namespace())
    }
}
