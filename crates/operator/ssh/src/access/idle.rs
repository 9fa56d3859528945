//! Keeps the session to a host open between commands that follow each other closely.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use kube::ResourceExt;
use nico_api::Machine;

use super::Access;
use crate::{ConnectError, Deadlines, Session};

const MAX_IDLE: Duration = Duration::from_secs(10);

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
        let kept = self.idle.lock().remove(&key(machine));
        match kept {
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
        let (idle, now) = (Arc::clone(&self.idle), Instant::now());
        let Some(key) = session.machine.clone() else {
            return;
        };
        idle.lock().insert(key.clone(), (session, now));
        tokio::spawn(async move {
            tokio::time::sleep(MAX_IDLE).await;
            let unused = idle
                .lock()
                .extract_if(|other, it| *other == key && it.1 == now)
                .next();
            if let Some((_, (session, _))) = unused {
                session.close().await;
            }
        });
    }
}
