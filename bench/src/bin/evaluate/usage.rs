//! Measures the time and memory of a process and its descendants.

use std::fs;
use std::time::{Duration, Instant};

use anyhow::Result;
use nico_bench::process::resident_memory;

const SAMPLE_INTERVAL: Duration = Duration::from_millis(100);

/// Clock ticks per second in `/proc/PID/stat`.
const TICKS: f64 = 100.0;

pub(crate) struct Usage {
    pub seconds: f64,
    /// The CPU time of the process and of its children that have exited.
    pub cpu_seconds: f64,
    /// The highest sum of the resident memory of all processes.
    pub peak_bytes: u64,
    /// The same without the process itself.
    pub children_peak_bytes: u64,
    /// The host's load average over the last minute.
    pub load: f64,
}

/// Measures the process `pid` until `work` is done.
pub(crate) async fn during<T>(pid: u32, work: impl Future<Output = T>) -> (Usage, T) {
    let (started, mut peak_bytes, mut children_peak_bytes) = (Instant::now(), 0, 0);
    let mut samples = tokio::time::interval(SAMPLE_INTERVAL);
    tokio::pin!(work);
    let result = loop {
        tokio::select! {
            result = &mut work => break result,
            _ = samples.tick() => {
                let children = memory_of_children(pid);
                children_peak_bytes = children_peak_bytes.max(children);
                peak_bytes = peak_bytes.max(children + resident_memory(pid).unwrap_or_default());
            }
        }
    };
    let load = fs::read_to_string("/proc/loadavg").unwrap_or_default();
    let load = load.split(' ').next().and_then(|it| it.parse().ok());
    let usage = Usage {
        seconds: started.elapsed().as_secs_f64(),
        cpu_seconds: cpu_times(pid).map_or(f64::NAN, |times| times.iter().sum()),
        peak_bytes,
        children_peak_bytes,
        load: load.unwrap_or(f64::NAN),
    };
    (usage, result)
}

/// Returns the CPU time of the children of this process that have exited.
pub(crate) fn children_cpu_seconds() -> Result<f64> {
    Ok(cpu_times(std::process::id())?.iter().skip(2).sum())
}

/// Returns the user and system time of a process, then those of its children.
fn cpu_times(pid: u32) -> Result<Vec<f64>> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat"))?;
    let (_, fields) = stat.rsplit_once(')').unwrap_or_default();
    let times = fields.split_whitespace().skip(11).take(4);
    times.map(|it| Ok(it.parse::<f64>()? / TICKS)).collect()
}

fn memory_of_children(pid: u32) -> u64 {
    let threads = fs::read_dir(format!("/proc/{pid}/task"))
        .into_iter()
        .flatten();
    let children: String = threads
        .filter_map(|thread| fs::read_to_string(thread.ok()?.path().join("children")).ok())
        .collect();
    let children = children.split_whitespace().filter_map(|it| it.parse().ok());
    let tree = |pid| resident_memory(pid).unwrap_or_default() + memory_of_children(pid);
    children.map(tree).sum()
}
