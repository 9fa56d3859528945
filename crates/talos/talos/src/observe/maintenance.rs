//! Checks that a machine in maintenance mode is the node of the repository, and names the disk that it loses.

use nico_talos_api::resources::{self, Link, Volume};
use nico_talos_repository::{Disk, Node};
use nico_terminal::text::size;

/// The disk of the installation in words, or why there is to be none.
pub(super) fn disk(
    node: &Node,
    disks: &[resources::Disk],
    links: &[Link],
    volumes: Option<&[Volume]>,
) -> Result<String, String> {
    let mut cards = Vec::new();
    for mac in &node.macs {
        let has_it = |link: &&Link| {
            let addresses = [&link.hardware_address, &link.permanent_address];
            addresses.iter().any(|it| it.eq_ignore_ascii_case(mac))
        };
        cards.push(links.iter().find(has_it).ok_or_else(|| {
            format!(
                "the machine at its address has no network card {mac}; see `nico talos inventory`"
            )
        })?);
    }
    let disk = describe(node, disks, volumes)?;
    // No refusal: the node may have its address on a card that is not chosen by its MAC address.
    let are_down = cards.iter().all(|it| it.operational_state == "down");
    Ok(match cards.first().filter(|_| are_down) {
        Some(card) => format!(
            "{disk}; its network card {} has no link, so the node may be unreachable after the \
             installation",
            card.name
        ),
        None => disk,
    })
}

fn describe(
    node: &Node,
    disks: &[resources::Disk],
    volumes: Option<&[Volume]>,
) -> Result<String, String> {
    let mut disks = disks.iter();
    let (found, wanted) = match &node.disk {
        Some(Disk::Path(path)) => (
            disks.find(|it| it.dev_path == *path || it.symlinks.contains(path)),
            path,
        ),
        Some(Disk::Serial(serial)) => (disks.find(|it| it.serial == *serial), serial),
        Some(Disk::Other(selector)) => return Ok(format!("the first disk with {selector}")),
        None => return Err("the repository specifies no installation disk".to_owned()),
    };
    let disk = found.ok_or_else(|| {
        format!("the machine at its address has no disk {wanted}; see `nico talos inventory`")
    })?;
    let details = [&size(disk.size), &disk.model, &disk.serial];
    let details = Vec::from_iter(details.into_iter().filter(|it| !it.is_empty()).cloned());
    let content = content(&disk.name, volumes);
    Ok(format!(
        "{} ({}), {content}",
        disk.dev_path,
        details.join(", ")
    ))
}

/// What an installation destroys, as far as Talos recognises it.
fn content(disk: &str, volumes: Option<&[Volume]>) -> String {
    let Some(volumes) = volumes else {
        return "whose content cannot be read".to_owned();
    };
    let words = |volume: &Volume| match (volume.format.as_str(), volume.label.as_str()) {
        ("" | "gpt", "") => None,
        ("", label) => Some(format!("a partition {label}")),
        (format, "") => Some(format.to_owned()),
        (format, label) => Some(format!("{format} {label}")),
    };
    let found = Vec::from_iter(
        volumes
            .iter()
            .filter(|it| it.disk == disk)
            .filter_map(words),
    );
    match found.is_empty() {
        true => "on which Talos detects no data".to_owned(),
        false => format!("which contains {}", found.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_content_of_a_disk_is_that_of_its_partitions() {
        let volumes = [
            ("sda", "gpt", ""),
            ("sda", "vfat", "EFI"),
            ("sda", "luks", ""),
            ("sda", "", "BIOS"),
            ("sdb", "xfs", "photos"),
            ("sdc", "", ""),
        ];
        let volumes = volumes.map(|(disk, format, label)| Volume {
            disk: disk.to_owned(),
            format: format.to_owned(),
            label: label.to_owned(),
        });
        for (disk, words) in [
            ("sda", "which contains vfat EFI, luks, a partition BIOS"),
            ("sdb", "which contains xfs photos"),
            ("sdc", "on which Talos detects no data"),
        ] {
            assert_eq!(content(disk, Some(&volumes)), words);
        }
        assert_eq!(content("sda", None), "whose content cannot be read");
    }
}
