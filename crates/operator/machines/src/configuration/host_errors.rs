//! Recognizes problems of the host itself, such as a full disk, in the error output of its
//! commands.

use nico_api::reason::ConfigurationReason;

use crate::nix::host::{Cause, Record};

/// Returns the reason for a host problem that appears in `stderr`. Such problems are retried
/// indefinitely, so the configuration recovers once the host is fixed.
pub(super) fn classify(stderr: &str) -> Option<ConfigurationReason> {
    const PATTERNS: &[(&str, ConfigurationReason)] = &[
        ("read-only file system", ConfigurationReason::HostReadOnly),
        (
            "remounting /nix/store writable",
            ConfigurationReason::HostReadOnly,
        ),
        (
            "remounting \"/nix/store\" writable",
            ConfigurationReason::HostReadOnly,
        ),
        ("readonly database", ConfigurationReason::HostReadOnly),
        (nico_ssh::NOT_ROOT, ConfigurationReason::RootRequired),
    ];
    if is_disk_full(stderr) {
        return Some(ConfigurationReason::HostDiskFull);
    }
    let stderr = stderr.to_lowercase();
    let matched = PATTERNS
        .iter()
        .find(|(pattern, _)| stderr.contains(pattern));
    matched.map(|(_, reason)| *reason)
}

/// Returns whether error output reports a full disk.
pub(super) fn is_disk_full(stderr: &str) -> bool {
    const FULL: [&str; 3] = [
        "no space left on device",
        "disk quota exceeded",
        "database or disk is full",
    ];
    // Linux returns the same error when inotify watches or the firmware's variables are exhausted.
    const NO_DISK: [&str; 4] = ["inotify", "watch descriptor", " variable", "efivars"];
    stderr.to_lowercase().lines().any(|line| {
        FULL.iter().any(|it| line.contains(it)) && !NO_DISK.iter().any(|it| line.contains(it))
    })
}

/// Returns the reason for an activation that failed because a disk is full.
pub(super) fn full_disk(record: &Record) -> Option<ConfigurationReason> {
    // Without rollback, `switch-to-configuration switch` installs the boot loader.
    let is_boot_loader =
        record.cause == Some(Cause::Boot) || record.output.contains("Failed to install bootloader");
    is_disk_full(&record.output).then_some(if is_boot_loader {
        ConfigurationReason::BootPartitionFull
    } else {
        ConfigurationReason::HostDiskFull
    })
}

/// Returns the reason for a rollback that the host caused. The output of a failed unit says nothing about the
/// host, because systemd makes file systems read-only for a service.
pub(super) fn of_rollback(record: &Record) -> Option<ConfigurationReason> {
    let is_own_write = matches!(record.cause, Some(Cause::Boot | Cause::Profile));
    full_disk(record).or_else(|| classify(&record.output).filter(|_| is_own_write))
}

/// Returns instructions for fixing a host problem.
pub(super) fn advice(reason: ConfigurationReason) -> Option<&'static str> {
    match reason {
        ConfigurationReason::HostDiskFull => Some(
            "free up disk space on the machine, for example with `nix-collect-garbage \
             --delete-older-than 30d` as root (`df -h` shows the usage); NICO continues \
             when there is more space, but a rollout that has failed needs `nico reconcile CLUSTER`",
        ),
        ConfigurationReason::BootPartitionFull => Some(
            "push a lower boot.loader.systemd-boot.configurationLimit or \
             boot.loader.grub.configurationLimit, or run `nix-env -p /nix/var/nix/profiles/system \
             --delete-generations +2 && /nix/var/nix/profiles/system/bin/switch-to-configuration \
             boot` as root on the machine to keep only the last two boot entries; NICO continues \
             when there is more space, but a rollout that has failed needs `nico reconcile CLUSTER`",
        ),
        ConfigurationReason::HostReadOnly => Some(
            "use `findmnt -t notmpfs` and `dmesg` on the machine to find out why the file \
             system is read-only (often a failing disk), and remount it read-write; NICO \
             retries automatically, but a rollout that has failed needs `nico reconcile CLUSTER`",
        ),
        ConfigurationReason::RootRequired => Some(
            "allow the user to run sudo or doas without a password \
             (security.sudo.wheelNeedsPassword = false, or security.doas.enable = true and \
             security.doas.wheelNeedsPassword = false), or set spec.sshUser of the Machine to \
             root; NICO retries automatically",
        ),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn host_problems_are_recognized_in_error_output() {
        use ConfigurationReason::{HostDiskFull, HostReadOnly, RootRequired};
        let cases = [
            (
                "error: writing to file: No space left on device",
                Some(HostDiskFull),
            ),
            (
                "error: creating directory '/nix/store/x': Read-only file system",
                Some(HostReadOnly),
            ),
            (
                "error: executing SQLite statement: attempt to write a readonly database",
                Some(HostReadOnly),
            ),
            // The wording of Nix 2.8 and 2.26, then that of 2.34.
            (
                "error: remounting /nix/store writable: Invalid argument",
                Some(HostReadOnly),
            ),
            (
                "error: remounting \"/nix/store\" writable: Invalid argument",
                Some(HostReadOnly),
            ),
            (
                "error: setting journal mode: database or disk is full, database or disk is full (in '/nix/var/nix/db/db.sqlite')",
                Some(HostDiskFull),
            ),
            (nico_ssh::NOT_ROOT, Some(RootRequired)),
            ("inotify_add_watch: no space left on device", None),
            (
                "Could not prepare Boot variable: No space left on device",
                None,
            ),
            ("warning: the unit failed", None),
        ];
        for (stderr, expected) in cases {
            assert_eq!(classify(stderr), expected, "{stderr}");
            assert_eq!(expected.is_some(), expected.and_then(advice).is_some());
        }
    }
}
