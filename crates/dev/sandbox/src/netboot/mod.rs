//! Network boot for the hosts of a sandbox: a simulated firmware, and small files in the place of iPXE and the
//! installer.

mod firmware;

use std::fs::{self, File};
use std::io::{self, Read};
use std::path::Path;

use flate2::Compression;
use flate2::write::GzEncoder;

pub use firmware::{FirmwareError, boot};

/// The lines of the published installer's `run` that name the kernel's parameters.
const RUN: &str = "#!/bin/sh\ninit=\"/nix/store/installer/init\"\nkernelParams=\"root=fstab 'console=ttyS0,115200'\"\n";

const KERNEL: &[u8] = b"a kernel";

/// The length of the initrd that the firmware expects before NICO's archive.
pub(crate) const INITRD_BYTES: u64 = 100_001;

/// Writes `installer.tar.gz`, whose initrd has `initrd_bytes` bytes, and the directory `ipxe`.
///
/// # Errors
/// If a file cannot be written.
pub fn write_files(directory: &Path, initrd_bytes: u64) -> io::Result<()> {
    fs::create_dir_all(directory.join("ipxe"))?;
    for name in ["undionly.kpxe", "snponly.efi"] {
        fs::write(directory.join("ipxe").join(name), name.repeat(1000))?;
    }
    let file = File::create(directory.join("installer.tar.gz"))?;
    let mut archive = tar::Builder::new(GzEncoder::new(file, Compression::none()));
    let mut append = |name: &str, size: u64, content: &mut dyn Read| {
        let mut header = tar::Header::new_gnu();
        header.set_size(size);
        archive.append_data(&mut header, format!("kexec/{name}"), content.take(size))
    };
    append("run", RUN.len() as u64, &mut RUN.as_bytes())?;
    append("bzImage", KERNEL.len() as u64, &mut &*KERNEL)?;
    append("initrd", initrd_bytes, &mut io::repeat(b'i'))?;
    archive.into_inner()?.finish().map(drop)
}
