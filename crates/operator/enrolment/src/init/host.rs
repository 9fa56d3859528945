//! Generates a machine's files in `hosts/` from its hardware facts and the output of `survey.sh`. No I/O.

use kube::ResourceExt;
use nico_api::Machine;
use nico_cluster_plan::plan::topology::quote;
use nico_terminal::text::{printable, size};
use serde_json::Value;

/// The files of a machine.
pub(super) struct Host {
    /// `hosts/<name>.nix`.
    pub(super) module: String,
    /// `hosts/hardware/<name>.nix`, for a host that keeps its NixOS installation.
    pub(super) hardware: Option<String>,
    /// Describes what will happen to the host, or what the user still has to configure.
    pub(super) note: String,
}

/// Generates the files of a machine. Where a wrong guess could destroy data, such as which disk to wipe, the generated
/// NixOS module throws an evaluation error until the user fills in the value.
pub(super) fn describe(machine: &Machine, survey: &str) -> Host {
    let fact = |name| {
        machine
            .fact(name)
            .and_then(Value::as_str)
            .unwrap_or_default()
    };
    let (mut lines, hardware, note) = match (fact("os.id"), fact("os.variantId")) {
        ("nixos", "installer") => from_scratch(machine, survey, ""),
        ("nixos", _) => installed(&machine.name_any(), survey),
        _ => from_scratch(
            machine,
            survey,
            "; it runs another Linux distribution, so this requires installMode: Always",
        ),
    };
    lines.push(format!(
        "nixpkgs.hostPlatform = {};",
        quote(&format!("{}-linux", fact("architecture")))
    ));
    let model = ["system.vendor", "system.product", "cpu.model"]
        .map(fact)
        .join(" ");
    let arguments = if lines.iter().any(|line| line.contains("lib.")) {
        "{ lib, ... }:\n"
    } else {
        ""
    };
    let body: String = lines
        .iter()
        .map(|line| format!("  {}\n", printable(line)))
        .collect();
    Host {
        module: format!(
            "# {}: {}\n{arguments}{{\n{body}}}\n",
            machine.name_any(),
            printable(model.trim())
        ),
        hardware,
        note: printable(&note),
    }
}

/// The lines of a module, the hardware configuration, and a note.
type Parts = (Vec<String>, Option<String>, String);

fn installed(name: &str, survey: &str) -> Parts {
    let hardware: String = rows(survey, "hardware")
        .map(|line| format!("{line}\n"))
        .collect();
    if hardware.trim().is_empty() {
        let missing = format!("copy its hardware-configuration.nix to hosts/{name}.nix");
        return (
            vec![format!("imports = throw {};", quote(&missing))],
            None,
            format!("TO DO: {missing}"),
        );
    }
    let mut lines = vec![format!("imports = [ ./hardware/{name}.nix ];")];
    lines.extend(rows(survey, "setting").map(|line| line.trim().to_owned()));
    let mut note =
        "keeps its disks; the flake will replace its users, services and network settings"
            .to_owned();
    if !lines
        .iter()
        .any(|line| line.starts_with("boot.loader.") && !line.starts_with("boot.loader.efi"))
    {
        match rows(survey, "loader").next() {
            Some(_) => lines.push("boot.loader.systemd-boot.enable = true;".to_owned()),
            None => note = format!("TO DO: configure its boot loader in hosts/{name}.nix"),
        }
    }
    (lines, Some(hardware), note)
}

fn from_scratch(machine: &Machine, survey: &str, condition: &str) -> Parts {
    const OPTION: &str = "disko.devices.disk.main.device";
    let known = machine.fact("storage.disks").and_then(Value::as_array);
    let disks: Vec<(&str, String)> = rows(survey, "disk")
        .filter_map(|row| {
            let (name, device) = row.split_once(' ')?;
            let disk = known?.iter().find(|disk| disk["name"] == name)?;
            let bytes = disk["sizeBytes"].as_u64().filter(|bytes| *bytes > 0)?;
            Some((
                device,
                format!(
                    "{}, {}",
                    disk["model"].as_str().unwrap_or(name),
                    size(bytes)
                ),
            ))
        })
        .collect();
    let mut lines = vec!["imports = [ ../modules/from-scratch.nix ];".to_owned()];
    let note = if let [(device, description)] = &disks[..] {
        lines.push(format!("# This disk is WIPED: {description}"));
        lines.push(format!("{OPTION} = {};", quote(device)));
        format!("will be installed from scratch, which WIPES {device} ({description}){condition}")
    } else {
        let missing = format!(
            "choose the disk to wipe in hosts/{}.nix",
            machine.name_any()
        );
        lines.extend(
            disks
                .iter()
                .map(|(device, description)| format!("# {}: {description}", quote(device))),
        );
        lines.push(format!("{OPTION} = throw {};", quote(&missing)));
        format!("TO DO: {missing}{condition}")
    };
    if machine
        .fact("architecture")
        .is_some_and(|it| it != "x86_64")
    {
        lines.push(
            r#"boot.loader.grub.devices = lib.mkForce [ "nodev" ]; # Only a PC has a BIOS."#
                .to_owned(),
        );
    }
    (lines, None, note)
}

fn rows<'a>(survey: &'a str, word: &'a str) -> impl Iterator<Item = &'a str> {
    survey
        .lines()
        .filter_map(move |line| line.strip_prefix(word)?.strip_prefix(' '))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn host(variant: &str, survey: &str) -> Host {
        let disk =
            |name| json!({"name": name, "sizeBytes": 512_000_000_000_u64, "model": "SSD\n}"});
        let machine = json!({"metadata": {"name": "a"}, "spec": {}, "status": {"hardwareFacts": {
            "os": {"id": "nixos", "variantId": variant}, "architecture": "x86_64",
            "storage": {"disks": [disk("sda"), disk("sdb")]},
        }}});
        describe(&serde_json::from_value(machine).unwrap(), survey)
    }

    #[test]
    fn a_disk_is_chosen_only_if_it_is_the_only_one() {
        let one = host(
            "installer",
            "disk loop0 /dev/loop0\ndisk sdb /dev/disk/by-id/${x}",
        );
        assert!(
            one.module.contains(r#"device = "/dev/disk/by-id/\${x}";"#),
            "{}",
            one.module
        );
        assert_eq!(one.module.matches("\n}").count(), 1);
        assert!(one.note.contains("WIPES"));
        for survey in ["", "disk sda /dev/sda\ndisk sdb /dev/sdb"] {
            assert!(host("installer", survey).module.contains("device = throw"));
        }
    }

    #[test]
    fn an_installed_machine_keeps_its_disks_and_its_boot_loader() {
        for (survey, expected, is_complete) in [
            (
                "hardware { }\nsetting  boot.loader.grub.device = \"/dev/sda\";",
                "grub.device",
                true,
            ),
            (
                "hardware { }\nloader systemd-boot",
                "systemd-boot.enable",
                true,
            ),
            ("hardware { }", "./hardware/a.nix", false),
            ("disk sda /dev/sda", "imports = throw", false),
        ] {
            let Host { module, note, .. } = host("", survey);
            assert!(
                module.contains(expected) && !module.contains("disko"),
                "{module}"
            );
            assert_eq!(!note.contains("TO DO"), is_complete, "{note}");
        }
    }
}
