//! Reads how much memory this process and its children can still use.

use std::fs;
use std::path::{Path, PathBuf};

/// The files of the memory controller in one version of control groups.
struct Controller {
    limits: &'static [&'static str],
    usage: &'static str,
    /// The fields of `memory.stat` that count the page cache, which the kernel reclaims under pressure.
    page_cache: [&'static str; 2],
}

const V1: Controller = Controller {
    limits: &["memory.limit_in_bytes"],
    usage: "memory.usage_in_bytes",
    page_cache: ["total_active_file", "total_inactive_file"],
};

const V2: Controller = Controller {
    limits: &["memory.max", "memory.high"],
    usage: "memory.current",
    page_cache: ["active_file", "inactive_file"],
};

/// Returns the available memory in bytes: the least of the host's, and what the limits of this process's control
/// group and its ancestors leave. `root` is the root of the file system.
pub(crate) fn available(root: &Path) -> Option<u64> {
    let read = |path: &str| fs::read_to_string(root.join(path)).unwrap_or_default();
    let host = field(&read("proc/meminfo"), "MemAvailable:").map(|kibibytes| kibibytes * 1024);
    let (mounts, groups) = (read("proc/self/mountinfo"), read("proc/self/cgroup"));
    let limited = mounts
        .lines()
        .filter_map(|mount| locate(mount, &groups))
        .filter_map(|(controller, mount_point, group)| {
            let ancestors = group.ancestors().map(|it| root.join(&mount_point).join(it));
            ancestors.filter_map(|it| controller.remaining(&it)).min()
        });
    limited.chain(host).min()
}

/// If a line of `mountinfo` describes a memory controller, returns it, its mount point and the group of this
/// process below that, both as relative paths.
fn locate(mount: &str, groups: &str) -> Option<(Controller, PathBuf, PathBuf)> {
    let has_memory = |list: &str| list.split(',').any(|it| it == "memory");
    let (place, kind) = mount.split_once(" - ")?;
    let (controller, is_v1) = match kind.split(' ').collect::<Vec<_>>()[..] {
        ["cgroup2", ..] => (V2, false),
        ["cgroup", _, options] if has_memory(options) => (V1, true),
        _ => return None,
    };
    let group = groups.lines().find_map(|line| {
        let (controllers, group) = line.split_once(':')?.1.split_once(':')?;
        let is_ours = match is_v1 {
            true => has_memory(controllers),
            false => controllers.is_empty(),
        };
        is_ours.then_some(group)
    })?;
    // A container without its own cgroup namespace has only its own group mounted.
    let mut fields = place.split(' ').skip(3);
    let group = Path::new(group).strip_prefix(fields.next()?).ok()?;
    let mount_point = fields.next()?.trim_start_matches('/');
    Some((controller, mount_point.into(), group.into()))
}

impl Controller {
    fn remaining(&self, group: &Path) -> Option<u64> {
        let read = |name: &str| fs::read_to_string(group.join(name)).unwrap_or_default();
        let number = |name: &str| read(name).trim().parse::<u64>().ok();
        let limit = self.limits.iter().copied().filter_map(number).min()?;
        let stat = read("memory.stat");
        let page_cache = self.page_cache.iter().filter_map(|it| field(&stat, it));
        let used = number(self.usage)?.saturating_sub(page_cache.sum());
        Some(limit.saturating_sub(used))
    }
}

fn field(text: &str, name: &str) -> Option<u64> {
    text.lines().find_map(|line| {
        let mut words = line.split_whitespace();
        words.next().filter(|it| *it == name)?;
        words.next()?.parse().ok()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const V2_MOUNT: &str = "35 24 0:30 / /cg rw,nosuid shared:9 - cgroup2 cgroup2 rw,nsdelegate";

    fn available_with(mounts: &str, groups: &str, files: &[(&str, &str)]) -> Option<u64> {
        let root = tempfile::tempdir().unwrap();
        let common = [
            ("proc/meminfo", "MemFree: 1 kB\nMemAvailable:    8 kB\n"),
            ("proc/self/mountinfo", mounts),
            ("proc/self/cgroup", groups),
        ];
        for (path, content) in common.iter().chain(files) {
            let path = root.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, content).unwrap();
        }
        available(root.path())
    }

    #[test]
    fn without_a_limit_the_memory_of_the_host_is_available() {
        let files = [("cg/a/memory.max", "max\n"), ("cg/a/memory.current", "5\n")];
        assert_eq!(available_with(V2_MOUNT, "0::/a\n", &files), Some(8192));
        assert_eq!(available(Path::new("/nonexistent")), None);
        assert!(available(Path::new("/")).is_some());
    }

    #[test]
    fn the_tightest_cgroup_v2_ancestor_counts_and_page_cache_is_available() {
        let files = [
            ("cg/a/b/memory.max", "7000\n"),
            ("cg/a/b/memory.current", "100\n"),
            ("cg/a/memory.max", "max\n"),
            ("cg/a/memory.high", "3000\n"),
            ("cg/a/memory.current", "2500\n"),
            ("cg/a/memory.stat", "active_file 400\ninactive_file 600\n"),
        ];
        assert_eq!(available_with(V2_MOUNT, "0::/a/b\n", &files), Some(1500));
    }

    #[test]
    fn a_cgroup_v1_container_finds_its_group_at_the_mount_point() {
        let mounts = "40 36 0:35 /pods/x /cg/cpu rw - cgroup cgroup rw,cpu\n\
                      41 36 0:36 /pods/x /cg/memory ro - cgroup cgroup rw,memory\n";
        let files = [
            ("cg/memory/memory.limit_in_bytes", "3000\n"),
            ("cg/memory/memory.usage_in_bytes", "1000\n"),
            (
                "cg/memory/memory.stat",
                "inactive_file 9\ntotal_inactive_file 200\n",
            ),
        ];
        let groups = "5:cpu:/pods/x\n4:memory:/pods/x\n0::/\n";
        assert_eq!(available_with(mounts, groups, &files), Some(2200));
    }
}
