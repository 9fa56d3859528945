//! The host file of a machine whose disk is erased.

use kube::ResourceExt;
use nico_api::Machine;
use nico_api::machine::OperatingSystem;
use nico_boot::Facts;
use nico_boot::settings::string;
use nico_terminal::text::size;

use super::{Draft, Encryption, hardware, network, rows, unique};

const DISK: &str = "disko.devices.disk.main";

pub(super) fn draft(
    machine: &Machine,
    survey: &str,
    facts: &Facts,
    encryption: Option<&Encryption>,
) -> Draft {
    let (name, mut draft) = (machine.name_any(), Draft::default());
    let is_installer = machine.facts().operating_system() == Some(OperatingSystem::Installer);
    let encrypted = encryption.map_or("", |_| " ../modules/encryption.nix");
    draft.section(
        "",
        [format!(
            "imports = [ ../modules/from-scratch.nix{encrypted} ./hardware/{name}.nix ];"
        )],
    );
    let disks = disks(machine, survey);
    if let [(_, device, description)] = &disks[..] {
        let line = format!("{DISK}.device = {};", string(device));
        draft.section(&format!("This disk is WIPED: {description}"), [line]);
        draft.note =
            format!("will be installed from scratch, which WIPES {device} ({description})");
    } else {
        let missing = format!("choose the disk to wipe in hosts/{name}.nix");
        let choices = disks
            .iter()
            .map(|(_, device, description)| format!("# {}: {description}", string(device)));
        draft.section(
            "",
            choices.chain([format!("{DISK}.device = throw {};", string(&missing))]),
        );
        draft.note = format!("TO DO: {missing}");
    }
    if encryption.is_some() {
        draft.note += "; its disk will be encrypted";
    }
    if !is_installer {
        draft.note += "; it runs another Linux distribution, so this requires installMode: Always";
    }
    // Another disk may have an earlier installation with disko's usual labels, and be mounted instead.
    let id: String = machine
        .uid()
        .unwrap_or_default()
        .chars()
        .filter(char::is_ascii_hexdigit)
        .take(8)
        .collect();
    draft.section(
        "Part of the partition labels. Do not change it after the installation.",
        (!id.is_empty()).then(|| format!("{DISK}.name = {};", string(&id))),
    );
    let scan = hardware::scan(survey, facts);
    draft.section(
        "Drivers for its disks, in addition to those of the hardware scan.",
        hardware::drivers(facts, disks.iter().map(|(name, ..)| *name), &scan),
    );
    if encryption.is_some_and(Encryption::uses_tang) {
        let drivers = unique(facts.interfaces.iter().filter_map(|it| it.module.as_ref()));
        let line = draft.extend_list("boot.initrd.availableKernelModules", &drivers);
        draft.section("The initrd needs the network to reach Tang.", line);
    }
    draft.hardware = Some(scan);
    draft.to_do.extend(hardware::external_drivers(facts));
    network::add(&mut draft, facts, is_installer);
    draft
}

/// Returns the kernel name, the stable path and a description of each disk that could be erased.
fn disks<'a>(machine: &Machine, survey: &'a str) -> Vec<(&'a str, &'a str, String)> {
    let describe = |row: &'a str| {
        let (name, device) = row.split_once(' ')?;
        let disk = machine.facts().disks().find(|disk| disk.name == name)?;
        let bytes = disk.size_bytes.filter(|bytes| *bytes > 0)?;
        Some((
            name,
            device,
            format!("{}, {}", disk.model.unwrap_or(name), size(bytes)),
        ))
    };
    rows(survey, "disk").filter_map(describe).collect()
}
