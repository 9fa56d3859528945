//! Checks that a machine in maintenance mode is the node of the repository, and names the disk that it loses.

use nico_talos_api::resources::{Link, Volume};
use nico_talos_api::{Client, Error};
use nico_talos_config::{Configuration, InstallDisk, Version};
use nico_talos_repository::{Node, Repository};
use nico_terminal::text::size;
use serde_json::Value;

use super::selector::selects_disk;

/// The name and the resource of a disk.
type Disk = (String, Value);

/// The Talos for which a machine's first configuration is generated. The system on the boot medium
/// judges it, and may be older than the repository's.
pub(crate) async fn booted_version(client: &Client, node: &Node) -> Result<Version, Error> {
    let (booted, wanted) = (
        client.version().await?.tag.parse().ok(),
        node.installer.version(),
    );
    Ok(booted
        .into_iter()
        .chain(wanted)
        .min()
        .unwrap_or(Version::new(1, 0, 0)))
}

/// Why a first configuration cannot be sent to a machine that has booted this Talos.
pub(crate) fn too_new(
    configuration: &Configuration,
    booted: Version,
    node: &Node,
) -> Option<String> {
    let (_, newer) = configuration.known_to(booted);
    let advice = match node
        .installer
        .version()
        .filter(|it| it.series() > booted.series())
    {
        Some(wanted) => format!("boot it from a medium with Talos {} first", wanted.series()),
        None => {
            "raise the Talos version in the repository and boot it from a medium with that version"
                .to_owned()
        }
    };
    (!newer.is_empty()).then(|| {
        format!("Talos {booted} does not know {}, so the node would be installed without these settings; {advice}", newer.join(", "))
    })
}

/// The disk of the installation in words, or why there is to be none. The outer error is the machine's.
pub(super) async fn look(
    client: &Client,
    repository: &Repository,
    node: &Node,
) -> Result<Result<String, String>, Error> {
    let volumes = async { Ok(client.volumes().await.ok()) };
    let (booted, disks, links, volumes) = tokio::try_join!(
        booted_version(client, node),
        client.resources("runtime", "Disks.block.talos.dev"),
        client.links(),
        volumes
    )?;
    Ok(match repository.preview(node, booted) {
        Ok(configuration) => match too_new(&configuration, booted, node) {
            Some(reason) => Err(reason),
            None => disk(node, &configuration, &disks, &links, volumes.as_deref()),
        },
        Err(error) => Err(format!(
            "cannot generate its configuration for Talos {booted}, which it has booted: {error}"
        )),
    })
}

fn disk(
    node: &Node,
    configuration: &Configuration,
    disks: &[Disk],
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
    let disk = describe(configuration, disks, volumes)?;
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

/// Talos takes the first disk by name that matches (`MatchDisks`).
fn describe(
    configuration: &Configuration,
    disks: &[Disk],
    volumes: Option<&[Volume]>,
) -> Result<String, String> {
    let expression = configuration
        .disk_expression()
        .map_err(|error| error.to_string())?;
    let wanted = configuration.install_disk();
    let mut matching = Vec::new();
    for disk @ (_, spec) in disks {
        let matches = match (&expression, &wanted) {
            (Some(expression), _) => selects_disk(expression, spec)
                .map_err(|why| format!("cannot tell which disk its selector chooses: {why}"))?,
            (None, Some(InstallDisk::Path(path))) => {
                let mut links = spec["symlinks"].as_array().into_iter().flatten();
                spec["dev_path"] == *path || links.any(|it| it == path)
            }
            (None, _) => return Err("the repository specifies no installation disk".to_owned()),
        };
        matching.extend(matches.then_some(disk));
    }
    matching.sort_by_key(|(name, _)| name);
    let text = |spec: &Value, key: &str| spec[key].as_str().unwrap_or_default().to_owned();
    let [(name, spec), others @ ..] = &matching[..] else {
        let wanted = match wanted {
            Some(InstallDisk::Path(path)) => path,
            Some(selector) => format!("with {selector}"),
            None => "to install on".to_owned(),
        };
        return Err(format!(
            "the machine at its address has no disk {wanted}; see `nico talos inventory`"
        ));
    };
    let mut details = vec![
        size(spec["size"].as_u64().unwrap_or_default()),
        text(spec, "model"),
        text(spec, "serial"),
    ];
    details.retain(|it| !it.is_empty());
    let mut words = format!(
        "{} ({}), {}",
        text(spec, "dev_path"),
        details.join(", "),
        content(name, volumes)
    );
    if !others.is_empty() {
        let others = Vec::from_iter(others.iter().map(|(_, spec)| text(spec, "dev_path")));
        words += &format!(
            "; the selector also matches {}, but Talos takes the first",
            others.join(", ")
        );
    }
    Ok(words)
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
    fn every_kind_of_selector_names_the_disk_that_talos_takes() {
        let disks = serde_json::json!({
            "sdb": {"dev_path": "/dev/sdb", "size": 4_000_000_000_000_u64, "model": "Big HDD", "transport": "sata", "rotational": true, "wwid": "naa.5"},
            "loop0": {"dev_path": "/dev/loop0", "size": 4096, "readonly": true},
            "nvme0n1": {"dev_path": "/dev/nvme0n1", "size": 512_000_000_000_u64, "model": "Fast SSD 2", "serial": "N1", "transport": "nvme", "bus_path": "/pci0/1"},
            "sda": {"dev_path": "/dev/sda", "size": 240_000_000_000_u64, "model": "Small SSD", "transport": "sata", "symlinks": ["/dev/disk/by-id/a"]},
        });
        let disks = Vec::from_iter(disks.as_object().unwrap().clone());
        let old = |install: &str| format!("machine: {{install: {install}}}");
        let new = |text: &str| {
            format!(
                "{{apiVersion: v1alpha1, kind: UnattendedInstallConfig, provisioning: {{diskSelector: {{match: {text:?}}}}}}}"
            )
        };
        for (text, expected) in [
            (old("{disk: /dev/disk/by-id/a}"), "/dev/sda ("),
            (old("{disk: /dev/sda, diskSelector: {}}"), "/dev/nvme0n1 ("),
            (
                old("{diskSelector: {size: '>= 200GB'}}"),
                "also matches /dev/sda, /dev/sdb",
            ),
            (old("{diskSelector: {size: '<0.25 TiB'}}"), "/dev/sda ("),
            (old("{diskSelector: {size: 4TB}}"), "/dev/sdb ("),
            (old("{diskSelector: {model: 'S*l*SSD'}}"), "/dev/sda ("),
            (
                old("{diskSelector: {type: hdd, wwid: 'naa.*'}}"),
                "/dev/sdb (",
            ),
            (
                old("{diskSelector: {busPath: '/pci0/*', type: ssd}}"),
                "/dev/nvme0n1 (",
            ),
            (
                old("{diskSelector: {serial: N1, type: hdd}}"),
                "has no disk with serial N1, type hdd",
            ),
            (
                old("{diskSelector: {name: a}}"),
                "cannot select a disk by this `name`",
            ),
            (new("disk.size > 1u * TB && !system_disk"), "/dev/sdb ("),
            (
                new("disk.transport == 'sata' && disk.size < 300u * GiB"),
                "/dev/sda (",
            ),
            (
                new("'/dev/disk/by-id/a' in disk.symlinks || disk.model.startsWith('X')"),
                "/dev/sda (",
            ),
            (new("disk.colour == 'red'"), "cannot tell which disk"),
            (new("disk.size >"), "cannot tell which disk"),
        ] {
            let configuration = Configuration::parse(&text, "node.yaml").unwrap();
            let (Ok(words) | Err(words)) = describe(&configuration, &disks, Some(&[]));
            assert!(words.contains(expected), "{text}: {words}");
        }
    }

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
