//! Opens sessions, and tells every way in which that can fail apart.
//!
//! - [`error`]: why there is no session; [`jump`]: why there is no way through a jump host
//! - [`wire`]: the connection that a session runs over
//! - [`login`]: key exchange and authentication
//! - [`verify`]: whether the server is the right one
//! - [`session`]: commands on an open session

mod error;
mod jump;
mod login;
pub(crate) mod session;
mod verify;
mod wire;

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, timeout};

use crate::connect::session::Session;
use crate::target::{Deadlines, Target};

pub(crate) use error::seconds;
pub use error::{ConnectError, Phase};
pub use jump::JumpHostError;
pub(crate) use verify::{Observer, Verifier};
pub(crate) use wire::Wire;

/// Opens an authenticated session: the jump hosts, name resolution, the connection, then the host key,
/// then the login. Nothing that is secret is sent before the host key is found to be right.
///
/// # Errors
/// [`ConnectError`], one variant for each thing that a person would do something else about.
pub async fn connect(target: &Target, deadlines: &Deadlines) -> Result<Session, ConnectError> {
    let line = Line::open(target, deadlines).await?;
    line.log_in(target).await
}

/// Opens a connection and waits until the other side says something, as SSH servers do at once.
/// Many that wait cost next to nothing, which cannot be said of sessions.
///
/// # Errors
/// [`ConnectError`].
pub async fn dial(target: &Target, deadlines: &Deadlines) -> Result<Line, ConnectError> {
    let line = Line::open(target, deadlines).await?;
    // An error shows again as soon as the line is used.
    match timeout(line.left, line.wire.readable()).await {
        Ok(_) => Ok(line),
        Err(_) => Err(ConnectError::TimedOut {
            endpoint: target.endpoint(),
            phase: Phase::KeyExchange,
            after: deadlines.total,
        }),
    }
}

/// A connection on which nothing was said by us.
pub struct Line {
    wire: Wire,
    /// For the login, of what there is for the whole session.
    left: Duration,
    total: Duration,
}

impl Line {
    async fn open(target: &Target, deadlines: &Deadlines) -> Result<Self, ConnectError> {
        if target.credentials.is_empty() {
            return Err(ConnectError::MissingCredentials {
                endpoint: target.endpoint(),
                user: target.user.clone(),
            });
        }
        let total = deadlines.total;
        let started = Instant::now();
        let wire = Wire::open(target, deadlines).await?;
        Ok(Self {
            wire,
            left: total.saturating_sub(started.elapsed()),
            total,
        })
    }

    /// Makes it a session.
    ///
    /// # Errors
    /// [`ConnectError`].
    pub async fn log_in(self, target: &Target) -> Result<Session, ConnectError> {
        let observer = Arc::new(Observer::default());
        let login = async {
            match self.wire {
                Wire::Direct(stream) => login::log_in(stream, target, &observer).await,
                Wire::Jump(jump, stream) => {
                    let session = login::log_in(stream, target, &observer).await?;
                    Ok(session.through(jump))
                }
            }
        };
        match timeout(self.left, login).await {
            Ok(result) => result,
            Err(_) => Err(ConnectError::TimedOut {
                endpoint: target.endpoint(),
                phase: observer.phase(),
                after: self.total,
            }),
        }
    }
}
