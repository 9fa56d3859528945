//! Tells a host that boots slowly on a busy machine from one that is stuck.

use std::fs;
use std::time::Duration;

/// How long a booting host may do nothing.
const IDLE_TIMEOUT: Duration = Duration::from_secs(45);

/// Ends the wait for a host that stays busy without ever responding, such as one with a service in a crash loop.
pub(super) const BOOT_TIMEOUT: Duration = Duration::from_secs(900);

/// The last sign of progress of a booting host.
#[derive(Default)]
pub(super) struct Progress {
    processes: Vec<u32>,
    seen_after: Duration,
}

impl Progress {
    /// Takes the host's processes at `elapsed` since power on. A host makes progress if a process starts or exits,
    /// or `is_working`.
    pub(super) fn has_stalled(
        &mut self,
        elapsed: Duration,
        processes: Vec<u32>,
        is_working: impl Fn(u32) -> bool,
    ) -> bool {
        if processes != self.processes || processes.iter().copied().any(is_working) {
            self.processes = processes;
            self.seen_after = elapsed;
        }
        elapsed >= self.seen_after + IDLE_TIMEOUT
    }
}

/// Whether a process runs, or waits for a CPU or a disk.
pub(super) fn is_working(pid: u32) -> bool {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
    let state = status.lines().find_map(|it| it.strip_prefix("State:\t"));
    state.is_some_and(|it| it.starts_with(['R', 'D']))
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;
    use crate::command::wait_for;
    use crate::state;

    #[test]
    fn only_the_time_without_progress_counts() {
        let mut progress = Progress::default();
        for (seconds, processes, works, has_stalled) in [
            (0, vec![1], false, false),
            (100, vec![1], true, false),
            (200, vec![1, 2], false, false),
            (244, vec![1, 2], false, false),
            (245, vec![1, 2], false, true),
        ] {
            let found = progress.has_stalled(Duration::from_secs(seconds), processes, |_| works);
            assert_eq!(found, has_stalled, "after {seconds} s");
        }
    }

    #[test]
    fn a_busy_process_works_and_a_stopped_one_does_not() {
        let mut child = Command::new("sh")
            .args(["-c", "while :; do :; done"])
            .spawn()
            .unwrap();
        let pid = child.id();
        let becomes = |works| wait_for(IDLE_TIMEOUT, || (is_working(pid) == works).then_some(()));
        let started = becomes(true);
        state::kill("STOP", &[pid]);
        let stopped = becomes(false);
        child.kill().unwrap();
        child.wait().unwrap();
        assert_eq!((started, stopped), (Some(()), Some(())));
    }
}
