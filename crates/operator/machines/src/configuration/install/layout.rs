//! Checks that a system and its disk layout suit the machine. Performs no I/O.

use nico_api::machine::{Facts, OperatingSystem};

use super::Refusal;
use super::disks::Disks;
use crate::nix::anywhere::layout::Layout;

/// The architectures for which `nixos-anywhere` can start an installer with kexec.
const KEXEC_ARCHITECTURES: [&str; 2] = ["x86_64", "aarch64"];

/// Checks the layout against freshly gathered `facts` and the machine's disks.
///
/// # Errors
/// [`Refusal`].
pub(in super::super) fn check(
    layout: &Layout,
    facts: Facts<'_>,
    seen: &Disks,
) -> Result<(), Refusal> {
    let is_installer = facts.operating_system() == Some(OperatingSystem::Installer);
    if let Some(architecture) = facts.architecture() {
        check_architecture(layout, architecture, is_installer)?;
    }
    let disk_of = |device: &String| seen.devices.get(device).ok_or_else(|| device.clone());
    let own: Vec<&String> = match layout.devices.iter().map(disk_of).collect() {
        Ok(disks) => disks,
        Err(device) if is_installer => return Err(Refusal::NoSuchDisk { device }),
        // The installer that replaces this system may have other names for the disks.
        Err(_) => return Ok(()),
    };
    let mut partitions = seen.partitions.iter();
    match partitions.find(|it| layout.labels.contains(&it.label) && !own.contains(&&it.disk)) {
        Some(other) => Err(Refusal::LabelInUse {
            partition: other.name.clone(),
            label: other.label.clone(),
        }),
        None => Ok(()),
    }
}

fn check_architecture(
    layout: &Layout,
    architecture: &str,
    is_installer: bool,
) -> Result<(), Refusal> {
    let is_common = |name: &str| KEXEC_ARCHITECTURES.contains(&name);
    if !is_installer && !is_common(architecture) {
        return Err(Refusal::NoKexecImage {
            architecture: architecture.to_owned(),
        });
    }
    let platform = layout.platform.as_deref().unwrap_or_default();
    let built_for = platform.trim_end_matches("-linux");
    // Other architectures have several names, or run each other's binaries.
    if is_common(built_for) && is_common(architecture) && built_for != architecture {
        return Err(Refusal::OtherPlatform {
            platform: platform.to_owned(),
            architecture: architecture.to_owned(),
        });
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_layout_is_refused_if_it_does_not_suit_the_machine() {
        let layout = Layout::read(&json!({
            "platform": "x86_64-linux",
            "devices": ["/dev/disk/by-id/a"],
            "labels": ["disk-main-root"],
        }));
        let found = "device\tsda\t/dev/disk/by-id/a\n";
        let with = |partition: &str| format!("{found}partition\t{partition}\n");
        let (own, other, unrelated) = (
            with("sda\tsda2\tdisk-main-root"),
            with("sdb\tsdb2\tdisk-main-root"),
            with("sdb\tsdb2\tdata"),
        );
        let in_use = Some("/dev/sdb2 already has the partition label disk-main-root");
        for (architecture, variant, printed, expected) in [
            ("x86_64", "installer", found, None),
            ("x86_64", "installer", &own, None),
            ("x86_64", "installer", &unrelated, None),
            ("x86_64", "installer", &other, in_use),
            ("x86_64", "server", &other, in_use),
            (
                "x86_64",
                "installer",
                "",
                Some("has no disk /dev/disk/by-id/a"),
            ),
            ("x86_64", "server", "", None),
            ("aarch64", "installer", found, Some("\"aarch64-linux\"")),
            (
                "riscv64",
                "server",
                found,
                Some("boot it from a NixOS installer"),
            ),
        ] {
            let os = json!({"id": "nixos", "variantId": variant});
            let facts = json!({"architecture": architecture, "os": os});
            let seen = Disks::read(format!("{printed}end\n").as_bytes()).unwrap();
            let refusal = check(&layout, Facts::new(facts.as_object()), &seen).err();
            match (refusal.map(|it| it.to_string()), expected) {
                (None, None) => {}
                (Some(message), Some(expected)) if message.contains(expected) => {}
                other => panic!("{architecture} {variant} {printed:?}: {other:?}"),
            }
        }
    }
}
