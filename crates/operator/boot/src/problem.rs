//! The result of comparing a system with its host.

use std::fmt;

/// A difference between what a host needs and what a system declares.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// The subject of the problem.
    pub kind: Kind,
    /// Whether the system is certain not to boot.
    pub severity: Severity,
    /// Describes the problem.
    pub message: String,
    /// The Nix settings that fix it, on one line.
    pub fix: String,
}

/// The subject of a [`Problem`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A file system is missing, or is declared with the wrong device, type or subvolume.
    FileSystem,
    /// The initrd does not open a LUKS volume.
    Luks,
    /// The initrd does not activate LVM volumes.
    Lvm,
    /// The initrd does not assemble an mdadm array.
    Raid,
    /// The ZFS host ID changes.
    HostId,
    /// The initrd lacks a kernel module.
    Driver,
    /// The boot loader does not match the firmware or the disks.
    BootLoader,
    /// The EFI system partition is not mounted where the boot loader expects it.
    Esp,
    /// The kernel is older, or loses a parameter.
    Kernel,
    /// A static address is lost.
    Address,
    /// The D-Bus implementation changes.
    Dbus,
    /// A setting cannot be read, and so cannot be checked.
    Unreadable,
}

/// The certainty of a [`Problem`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Severity {
    /// The facts prove that the system cannot boot on this host, or it cannot be checked.
    Unbootable,
    /// The difference may be intended or harmless.
    Warning,
}

impl Problem {
    pub(crate) fn warning(kind: Kind, message: String, fix: String) -> Self {
        Self {
            kind,
            severity: Severity::Warning,
            message,
            fix,
        }
    }

    /// Makes the problem a reason to refuse the system if `is_proven`.
    pub(crate) fn proven_if(mut self, is_proven: bool) -> Self {
        if is_proven {
            self.severity = Severity::Unbootable;
        }
        self
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}; set `{}`", self.message, self.fix)
    }
}

/// Describes the problems that make the system unbootable, with their fixes. Returns `None` if there are none.
pub fn refusal(problems: &[Problem]) -> Option<String> {
    let proven = problems
        .iter()
        .filter(|it| it.severity == Severity::Unbootable);
    let texts: Vec<String> = proven.map(Problem::to_string).collect();
    (!texts.is_empty()).then(|| texts.join("; also, "))
}
