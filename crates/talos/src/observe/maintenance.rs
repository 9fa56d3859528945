//! Checks that a machine in maintenance mode is the node of the repository, and names the disk that it loses.

use nico_talos_api::resources::{self, Link};
use nico_talos_repository::{Disk, Node};
use nico_terminal::text::size;

/// The disk of the installation in words, or why there is to be none.
pub(super) fn disk(
    node: &Node,
    disks: &[resources::Disk],
    links: &[Link],
) -> Result<String, String> {
    let has = |mac: &&String| {
        let mut addresses = links
            .iter()
            .flat_map(|it| [&it.hardware_address, &it.permanent_address]);
        addresses.any(|address| address.eq_ignore_ascii_case(mac))
    };
    if let Some(mac) = node.macs.iter().find(|mac| !has(mac)) {
        return Err(format!(
            "the machine at its address has no network card {mac}: see `nico talos inventory`"
        ));
    }
    let mut disks = disks.iter();
    let (found, wanted) = match &node.disk {
        Some(Disk::Path(path)) => (
            disks.find(|it| it.dev_path == *path || it.symlinks.contains(path)),
            path,
        ),
        Some(Disk::Serial(serial)) => (disks.find(|it| it.serial == *serial), serial),
        Some(Disk::Other(selector)) => return Ok(format!("the first disk with {selector}")),
        None => return Err("the repository names no disk to install on".to_owned()),
    };
    let disk = found.ok_or_else(|| {
        format!("the machine at its address has no disk {wanted}: see `nico talos inventory`")
    })?;
    let details = [&size(disk.size), &disk.model, &disk.serial];
    let details = Vec::from_iter(details.into_iter().filter(|it| !it.is_empty()).cloned());
    Ok(format!("{} ({})", disk.dev_path, details.join(", ")))
}
