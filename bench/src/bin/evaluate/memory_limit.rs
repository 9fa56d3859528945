//! A control group with a memory limit.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};

/// Time that the processes in the group may take to exit.
const EXIT_TIMEOUT: Duration = Duration::from_secs(30);

/// The group is removed on drop.
pub(crate) struct MemoryLimit {
    pub directory: PathBuf,
    /// The file with the field `oom_kill`.
    events: &'static str,
}

impl MemoryLimit {
    /// Creates the group below that of this process with cgroup v1. With cgroup v2, a group that has
    /// processes cannot have children with limits, so the new group is a sibling.
    pub(crate) fn create(bytes: u64) -> Result<Self> {
        let groups = fs::read_to_string("/proc/self/cgroup")?;
        let own = |marker| {
            groups
                .lines()
                .find_map(|line| Some(line.split_once(marker)?.1))
        };
        let (parent, limit, events) = match own(":memory:/") {
            Some(own) => (
                Path::new("/sys/fs/cgroup/memory").join(own),
                "memory.limit_in_bytes",
                "memory.oom_control",
            ),
            None => {
                let own = Path::new(own("0::/").context("this process has no control group")?);
                let parent = Path::new("/sys/fs/cgroup").join(own.parent().unwrap_or(own));
                (parent, "memory.max", "memory.events")
            }
        };
        let directory = parent.join(format!("nico-bench-{}", std::process::id()));
        fs::create_dir(&directory).context("cannot create a control group; run as root")?;
        let group = Self { directory, events };
        fs::write(group.directory.join(limit), bytes.to_string())?;
        Ok(group)
    }

    /// Returns the number of processes that the kernel has killed for lack of memory.
    pub(crate) fn kills(&self) -> Result<f64> {
        let events = fs::read_to_string(self.directory.join(self.events))?;
        let kills = events.lines().find_map(|it| it.strip_prefix("oom_kill "));
        Ok(kills.context("the kernel does not count kills")?.parse()?)
    }
}

impl Drop for MemoryLimit {
    fn drop(&mut self) {
        let started = Instant::now();
        while fs::remove_dir(&self.directory).is_err() && started.elapsed() < EXIT_TIMEOUT {
            std::thread::sleep(Duration::from_millis(100));
        }
    }
}
