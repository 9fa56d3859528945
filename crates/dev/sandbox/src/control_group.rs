//! Control groups of hosts.
//!
//! Every host with systemd has a group in the cgroup v2 hierarchy. A host that runs containers on a
//! machine whose controllers are bound to cgroup v1 also has a group in each v1 hierarchy. Only
//! these groups are written; those of the machine stay as they are.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::command::wait_for;
use crate::state::{StateError, file_error, namespace};

/// How long the killed processes of a group may take to exit.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(30);

/// A mounted cgroup v1 hierarchy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct V1Hierarchy {
    /// Separated by commas, such as `cpu,cpuacct`, or `name=systemd` for a hierarchy without any.
    pub(crate) controllers: String,
    mount_point: PathBuf,
    /// The group of this process. Hosts are placed below it, so that its limits apply to them.
    own_group: PathBuf,
}

/// Creates the groups of a host: one in cgroup v2, and one in each of `v1`.
///
/// # Errors
/// When this machine has no cgroup2, or a hierarchy cannot be written.
pub(crate) fn create(id: &str, host: &str, v1: &[V1Hierarchy]) -> Result<Vec<PathBuf>, StateError> {
    let unified = unified().ok_or(StateError::NoControlGroups)?;
    let mut groups = Vec::new();
    for parent in std::iter::once(&unified).chain(v1.iter().map(|it| &it.own_group)) {
        let group = parent.join(namespace(id, Some(host)));
        fs::create_dir_all(&group).map_err(file_error("create", &group))?;
        if *parent != unified {
            inherit_cpuset(parent, &group)?;
            set_cpu_shares(&group)?;
        }
        groups.push(group);
    }
    Ok(groups)
}

/// A new v1 cpuset is empty, and accepts no process until it has CPUs and memory nodes.
fn inherit_cpuset(parent: &Path, group: &Path) -> Result<(), StateError> {
    for name in ["cpuset.cpus", "cpuset.mems"] {
        let Ok(value) = fs::read(parent.join(name)) else {
            return Ok(());
        };
        let file = group.join(name);
        fs::write(&file, value).map_err(file_error("write", &file))?;
    }
    let file = group.join("cgroup.clone_children");
    fs::write(&file, "1").map_err(file_error("write", &file))
}

/// With the default shares, a whole node would get as much CPU time as one busy thread beside it.
fn set_cpu_shares(group: &Path) -> Result<(), StateError> {
    let file = group.join("cpu.shares");
    if !file.exists() {
        return Ok(());
    }
    fs::write(&file, "4096").map_err(file_error("write", &file))
}

/// Removes groups, with those below them, as soon as their processes have exited.
///
/// # Errors
/// When one cannot be removed.
pub(crate) fn remove(groups: &[PathBuf]) -> Result<(), StateError> {
    let mut result = Ok(());
    wait_for(REMOVAL_TIMEOUT, || {
        // Every group gets its turn: a process that is frozen in one keeps all the others busy.
        result = Ok(());
        for group in groups {
            if let Err(error) = remove_now(group) {
                result = Err(file_error("remove", group)(error));
            }
        }
        result.is_ok().then_some(())
    });
    result
}

/// The groups of all hosts of a sandbox, whichever process created them.
pub(crate) fn of_sandbox(id: &str) -> Vec<PathBuf> {
    let prefix = namespace(id, Some(""));
    let is_of_sandbox = |group: &PathBuf| {
        let name = group.file_name().unwrap_or_default();
        name.to_string_lossy().starts_with(&prefix)
    };
    let mut groups = unified().map_or_default(|root| children(&root));
    groups.retain(is_of_sandbox);
    let mut unvisited: Vec<_> = v1().into_iter().map(|it| it.mount_point).collect();
    while let Some(group) = unvisited.pop() {
        if is_of_sandbox(&group) {
            groups.push(group);
        } else {
            unvisited.extend(children(&group));
        }
    }
    groups
}

/// Where cgroup2 is mounted.
pub(crate) fn unified() -> Option<PathBuf> {
    let mounts = fs::read_to_string("/proc/self/mounts").ok()?;
    mounts.lines().find_map(|mount| {
        let mut fields = mount.split(' ').skip(1);
        let path = fields.next()?;
        (fields.next()? == "cgroup2").then(|| PathBuf::from(path))
    })
}

/// The v1 hierarchies of this machine; none if it uses cgroup v2 alone.
pub(crate) fn v1() -> Vec<V1Hierarchy> {
    let read = |path| fs::read_to_string(path).unwrap_or_default();
    parse_v1(&read("/proc/self/cgroup"), &read("/proc/self/mountinfo"))
}

fn parse_v1(memberships: &str, mountinfo: &str) -> Vec<V1Hierarchy> {
    let hierarchy = |membership: &str| {
        let (controllers, path) = membership.split_once(':')?.1.split_once(':')?;
        if controllers.is_empty() {
            return None;
        }
        let first = controllers.split(',').next()?;
        mountinfo.lines().find_map(|mount| {
            let (place, filesystem) = mount.split_once(" - cgroup ")?;
            let mut options = filesystem.split([' ', ',']).skip(1);
            options.find(|option| *option == first)?;
            let mut fields = place.split(' ').skip(3);
            let (root, mount_point) = (fields.next()?, Path::new(fields.next()?));
            Some(V1Hierarchy {
                controllers: controllers.to_owned(),
                mount_point: mount_point.to_owned(),
                own_group: mount_point.join(Path::new(path).strip_prefix(root).ok()?),
            })
        })
    };
    memberships.lines().filter_map(hierarchy).collect()
}

fn children(group: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(group).into_iter().flatten().flatten();
    entries
        .filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()))
        .map(|entry| entry.path())
        .collect()
}

/// Removes a group and those below it. Their files cannot be removed, and disappear with them.
fn remove_now(group: &Path) -> io::Result<()> {
    // runc freezes a container while it updates it, and in cgroup v1 a frozen process survives SIGKILL.
    let freezer = group.join("freezer.state");
    if freezer.exists() {
        fs::write(freezer, "THAWED")?;
    }
    let below: Vec<_> = children(group).iter().map(|it| remove_now(it)).collect();
    below.into_iter().collect::<io::Result<()>>()?;
    match fs::remove_dir(group) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        result => result,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MOUNTS: &str = "\
30 25 0:26 / /sys/fs/cgroup/unified rw - cgroup2 cgroup2 rw
31 25 0:27 / /sys/fs/cgroup/systemd rw - cgroup cgroup rw,name=systemd
32 25 0:28 / /sys/fs/cgroup/cpuset rw - cgroup cgroup rw,cpuset
33 25 0:29 / /sys/fs/cgroup/cpu,cpuacct rw shared:9 - cgroup cgroup rw,cpu,cpuacct
34 25 0:30 /docker/a /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory
";

    fn own_groups(memberships: &str) -> Vec<PathBuf> {
        let hierarchies = parse_v1(memberships, MOUNTS);
        hierarchies.into_iter().map(|it| it.own_group).collect()
    }

    #[test]
    fn hosts_are_placed_below_the_group_of_this_process() {
        assert_eq!(
            own_groups("3:cpu,cpuacct:/user.slice\n2:memory:/docker/a/job\n"),
            [
                Path::new("/sys/fs/cgroup/cpu,cpuacct/user.slice"),
                Path::new("/sys/fs/cgroup/memory/job")
            ]
        );
    }

    #[test]
    fn the_unified_hierarchy_and_unmounted_ones_are_ignored() {
        assert!(own_groups("4:pids:/\n0::/init.scope\n").is_empty());
    }
}
