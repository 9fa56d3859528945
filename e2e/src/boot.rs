//! Boot loaders for tests: a simulated GRUB for sandbox hosts, and the scripts for a virtual machine.

use std::fs;

use anyhow::{Result, ensure};
use nico_sandbox::host::Host;

/// The directory of the scripts.
pub const SCRIPTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/boot");

/// Reboots a host that has a system, and gives it GRUB's files. From then on, a kernel that contains the word `panics`
/// does not boot, and adds a line to `/boot/panics`.
///
/// # Errors
/// If the host does not return.
pub fn add_grub(host: &mut Host) -> Result<()> {
    host.power_off();
    let boot = host.disk().join("boot");
    fs::create_dir_all(boot.join("grub"))?;
    fs::write(boot.join("panics"), "")?;
    fs::write(boot.join("install.sh"), include_str!("boot/install.sh"))?;
    fs::write(boot.join("select.sh"), include_str!("boot/select.sh"))?;
    host.power_on()?;
    let output = host.run("sh /boot/install.sh /run/booted-system")?;
    ensure!(output.status.success(), "{output:?}");
    Ok(())
}
