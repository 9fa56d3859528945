//! The processors and firmwares that can boot.

use std::fmt;

/// A processor architecture for which an installer is published.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Architecture {
    X86_64,
    Aarch64,
}

impl Architecture {
    /// Reads iPXE's `buildarch`. Its BIOS build says `i386` on a 64-bit processor too.
    pub(crate) fn of_ipxe(name: &str) -> Option<Self> {
        match name {
            "i386" | "x86_64" => Some(Self::X86_64),
            "arm64" => Some(Self::Aarch64),
            _ => None,
        }
    }

    pub(crate) fn named(name: &str) -> Option<Self> {
        [Self::X86_64, Self::Aarch64]
            .into_iter()
            .find(|it| it.to_string() == name)
    }
}

impl fmt::Display for Architecture {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            Self::X86_64 => "x86_64",
            Self::Aarch64 => "aarch64",
        })
    }
}

/// A build of iPXE. All use the firmware's network driver, because iPXE's own drivers hang on some servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Loader {
    Bios,
    Uefi,
    UefiArm,
}

impl Loader {
    pub(crate) const ALL: [Self; 3] = [Self::Bios, Self::Uefi, Self::UefiArm];

    /// The values of DHCP option 93 of the firmwares that run this loader: with PXE, and with HTTP boot.
    pub(crate) fn firmwares(self) -> (&'static [u16], &'static [u16]) {
        match self {
            Self::Bios => (&[0], &[]),
            Self::Uefi => (&[7, 9], &[16]),
            Self::UefiArm => (&[11], &[19]),
        }
    }

    /// The name under which TFTP and HTTP serve it.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Bios => "undionly.kpxe",
            Self::Uefi => "snponly.efi",
            Self::UefiArm => "snponly-arm64.efi",
        }
    }

    /// Its path in iPXE's release archive.
    pub(crate) fn path_in_release(self) -> &'static str {
        match self {
            Self::Bios => "ipxeboot/i386/undionly.kpxe",
            Self::Uefi => "ipxeboot/x86_64/snponly.efi",
            Self::UefiArm => "ipxeboot/arm64/snponly.efi",
        }
    }

    pub(crate) fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|it| it.name() == name)
    }
}
