//! Warns about state that a host would lose at a reboot.

use nico_boot::Facts;

use crate::finding::Finding;

/// Returns a script that prints each of the paths that is in memory, or would be once it is created.
pub(super) fn script(paths: &[&str]) -> String {
    format!(
        "set -- {}\n{}",
        paths.join(" "),
        include_str!("persistence.sh")
    )
}

/// This is no failure, because the new system may bring the missing mounts.
pub(super) fn finding(machine: &str, facts: &Facts, output: &str) -> Option<Finding> {
    let paths = Vec::from_iter(
        output
            .lines()
            .filter_map(|it| it.strip_prefix("in-memory ")),
    );
    (facts.is_installed && !paths.is_empty()).then(|| {
        let paths = nico_terminal::text::printable(&paths.join(", "));
        Finding::Warning(format!("{machine} would lose these paths at a reboot, unless its new system keeps them on a disk: {paths}"))
    })
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    #[test]
    fn a_path_in_memory_is_named_unless_it_links_to_a_disk() {
        let root = tempfile::tempdir_in("/dev/shm").unwrap();
        std::os::unix::fs::symlink("/usr", root.path().join("var")).unwrap();
        let script = script(&["etc/kubernetes", "var/lib/etcd"]);
        let output = Command::new("sh")
            .args(["-c", &script])
            .current_dir(&root)
            .output()
            .unwrap();
        let facts = Facts {
            is_installed: true,
            ..Facts::default()
        };
        let found = finding("cp-01", &facts, &String::from_utf8_lossy(&output.stdout));
        assert!(
            matches!(&found, Some(Finding::Warning(it)) if it.ends_with(": etc/kubernetes")),
            "{found:?}"
        );
    }
}
