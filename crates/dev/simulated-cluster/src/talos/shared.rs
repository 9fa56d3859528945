//! The state that calls, the clock and tests share, and the news of its changes.

use std::sync::{Mutex, PoisonError};
use std::time::Instant;

use jiff::Timestamp;
use tokio::sync::{Notify, mpsc, watch};

use super::faults::FaultRule;
use super::model::{Call, Refusal, World};

/// The messages of an answer. A refusal is the last one.
pub(super) type Sender = mpsc::UnboundedSender<Result<Vec<u8>, Refusal>>;

/// Gives the messages that a stream has to send now, and whether they are its last.
pub(super) type Follow = Box<dyn FnMut(&mut World) -> (Vec<Vec<u8>>, bool) + Send>;

/// An open stream.
pub(super) struct Follower {
    pub machine: usize,
    /// Of the API that it came to.
    pub serial: u64,
    pub follow: Follow,
    pub sender: Sender,
}

impl Follower {
    /// Sends what is new; false when the stream has ended.
    pub(super) fn feed(&mut self, world: &mut World) -> bool {
        let api = world.machines[self.machine].api();
        if api.is_none_or(|api| api.serial != self.serial) {
            let _ = self.sender.send(Err(Refusal::gone()));
            return false;
        }
        let (messages, ended) = (self.follow)(world);
        for message in messages {
            let _ = self.sender.send(Ok(message));
        }
        !ended && !self.sender.is_closed()
    }
}

pub(super) struct State {
    pub world: World,
    pub calls: Vec<Call>,
    pub faults: Vec<FaultRule>,
    /// They are fed under the lock, so that they miss no state, however short.
    pub followers: Vec<Follower>,
    /// The machines whose API has a listener.
    pub listening: Vec<usize>,
}

pub(super) struct Shared {
    state: Mutex<State>,
    changes: watch::Sender<()>,
    /// Tells the clock that a machine may have something to do.
    pub disturbed: Notify,
    pub start: Instant,
    pub start_time: Timestamp,
}

impl Shared {
    pub(super) fn new(world: World) -> Self {
        Self {
            state: Mutex::new(State {
                world,
                calls: Vec::new(),
                faults: Vec::new(),
                followers: Vec::new(),
                listening: Vec::new(),
            }),
            changes: watch::Sender::new(()),
            disturbed: Notify::new(),
            start: Instant::now(),
            start_time: Timestamp::now(),
        }
    }

    /// For what has no consequences for a machine.
    pub(super) fn look<T>(&self, look: impl FnOnce(&mut State) -> T) -> T {
        look(&mut self.state.lock().unwrap_or_else(PoisonError::into_inner))
    }

    pub(super) fn change<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let result = self.step(change);
        self.disturbed.notify_one();
        result
    }

    /// A change by the clock itself.
    pub(super) fn step<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let result = self.look(|state| {
            state.world.now = self.start.elapsed();
            let result = change(state);
            state.world.settle();
            let world = &mut state.world;
            state.followers.retain_mut(|follower| follower.feed(world));
            result
        });
        self.changes.send_replace(());
        result
    }

    pub(super) fn changes(&self) -> watch::Receiver<()> {
        self.changes.subscribe()
    }

    pub(super) async fn until(&self, mut condition: impl FnMut(&mut State) -> bool) {
        let mut changes = self.changes();
        while !self.look(&mut condition) {
            // The sender lives as long as `self`.
            let _ = changes.changed().await;
        }
    }
}
