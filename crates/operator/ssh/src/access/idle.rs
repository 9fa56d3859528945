//! Keeps the session to a host open between commands, because each login costs time, and writes to the host's log.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use kube::ResourceExt;
use nico_api::Machine;

use super::Access;
use crate::{ConnectError, Deadlines, Session};

const MAX_IDLE: Duration = Duration::from_secs(10);

/// Each session takes a file descriptor, of which a process may have as few as 1,024.
const MAX_LASTING: usize = 200;

/// A session that was idle for longer repeats the checks of a new one.
const MAX_UNCHECKED: Duration = Duration::from_secs(1);

/// The UID and the generation of a Machine.
type Key = (Option<String>, Option<i64>);

#[derive(Default)]
pub(super) struct Idle(Mutex<HashMap<Key, (Session, Instant)>>);

impl Idle {
    fn lock(&self) -> MutexGuard<'_, HashMap<Key, (Session, Instant)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn take(&self, machine: &Machine) -> Option<(Session, Instant)> {
        self.lock().remove(&key(machine))
    }

    fn put(self: &Arc<Self>, key: Key, session: Session, time: Duration) {
        let (idle, now) = (Arc::clone(self), Instant::now());
        idle.lock().insert(key.clone(), (session, now));
        tokio::spawn(async move {
            tokio::time::sleep(time).await;
            let unused = idle
                .lock()
                .extract_if(|other, it| *other == key && it.1 == now)
                .next();
            if let Some((_, (session, _))) = unused {
                Box::pin(session.close()).await;
            }
        });
    }
}

pub(super) fn key(machine: &Machine) -> Key {
    (machine.uid(), machine.metadata.generation)
}

impl Access {
    /// Like [`Access::connect`], but takes a session that was [kept](Access::keep) if it still works. Such a session does not
    /// show that a login is possible.
    ///
    /// # Errors
    /// [`ConnectError`].
    pub async fn resume(
        &self,
        machine: &Machine,
        deadlines: &Deadlines,
    ) -> Result<Session, ConnectError> {
        match self.idle.take(machine) {
            Some((session, since)) if session.responds().await => {
                if self.changes.is_some() && since.elapsed() > MAX_UNCHECKED {
                    self.check_manager(machine, &session).await?;
                }
                Ok(self.admit(machine, session)?)
            }
            _ => self.connect(machine, deadlines).await,
        }
    }

    /// Closes a session in which no command runs, unless it is resumed within seconds.
    pub fn keep(&self, session: Session) {
        if let Some(key) = session.machine.clone() {
            self.idle.put(key, session, MAX_IDLE);
        }
    }

    /// Keeps a session for the next periodic read from its host, for at most `time`. Returns it if too many are kept.
    #[must_use]
    pub fn keep_for_reading(
        &self,
        machine: &Machine,
        session: Session,
        time: Duration,
    ) -> Option<Session> {
        if self.lasting.lock().len() >= MAX_LASTING {
            return Some(session);
        }
        self.lasting.put(key(machine), session, time);
        None
    }

    /// Takes that session if it still works. It must not hide a lock-out, so it is gone once a login or a probe has failed.
    pub async fn resume_reading(&self, machine: &Machine) -> Option<Session> {
        let (session, _) = self.lasting.take(machine)?;
        (machine.responds() && session.responds().await).then_some(session)
    }
}
