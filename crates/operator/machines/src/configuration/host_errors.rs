//! Recognizes problems of the host itself, such as a full disk, in the error output of its
//! commands.

use nico_api::reason::ConfigurationReason;

/// Returns the reason for a host problem that appears in `stderr`. Such problems are retried
/// indefinitely, so the configuration recovers once the host is fixed.
pub(super) fn classify(stderr: &str) -> Option<ConfigurationReason> {
    const PATTERNS: &[(&str, ConfigurationReason)] = &[
        ("no space left on device", ConfigurationReason::HostDiskFull),
        ("disk quota exceeded", ConfigurationReason::HostDiskFull),
        (
            "database or disk is full",
            ConfigurationReason::HostDiskFull,
        ),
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
        ("sudo:", ConfigurationReason::RootRequired),
    ];
    let stderr = stderr.to_lowercase();
    let matched = PATTERNS
        .iter()
        .find(|(pattern, _)| stderr.contains(pattern));
    matched.map(|(_, reason)| *reason)
}

/// Returns instructions for fixing a host problem.
pub(super) fn advice(reason: ConfigurationReason) -> Option<&'static str> {
    match reason {
        ConfigurationReason::HostDiskFull => Some(
            "free up disk space on the machine, for example with `nix-collect-garbage \
             --delete-older-than 30d` as root (`df -h` shows the usage); NICO retries \
             automatically",
        ),
        ConfigurationReason::HostReadOnly => Some(
            "use `findmnt -t notmpfs` and `dmesg` on the machine to find out why the file \
             system is read-only (often a failing disk), and remount it read-write; NICO \
             retries automatically",
        ),
        ConfigurationReason::RootRequired => Some(
            "allow the user to run sudo without a password (security.sudo.wheelNeedsPassword = \
             false), or set spec.sshUser of the Machine to root; NICO retries automatically",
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
            ("sudo: a password is required", Some(RootRequired)),
            ("warning: the unit failed", None),
        ];
        for (stderr, expected) in cases {
            assert_eq!(classify(stderr), expected, "{stderr}");
            assert_eq!(expected.is_some(), expected.and_then(advice).is_some());
        }
    }
}
