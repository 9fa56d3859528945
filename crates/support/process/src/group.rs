//! Kills a child process together with the processes that it started.

use rustix::process::{Pid, Signal, kill_process_group};
use tokio::process::Child;

/// The process group of a child that was started with `process_group(0)`. The group is killed on
/// drop unless it was disarmed, so a cancelled call leaves no subprocess behind.
#[derive(Debug)]
pub struct ProcessGroup(Option<Pid>);

impl ProcessGroup {
    /// The group that `child` leads.
    pub fn of(child: &Child) -> Self {
        let id = child.id().and_then(|id| i32::try_from(id).ok());
        Self(id.and_then(Pid::from_raw))
    }

    /// The process ID of the child, unless it has exited.
    pub fn leader(&self) -> Option<Pid> {
        self.0
    }

    /// Prevents the kill. Call this after waiting for the child, because its ID may then be reused.
    pub fn disarm(&mut self) {
        self.0 = None;
    }
}

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        if let Some(leader) = self.0 {
            // An error means that the group is already gone.
            let _ = kill_process_group(leader, Signal::KILL);
        }
    }
}
