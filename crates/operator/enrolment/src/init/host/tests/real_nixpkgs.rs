//! Evaluates generated host files with a real nixpkgs and disko, for both architectures:
//!
//! ```text
//! NICO_NIXPKGS=/path/to/nixpkgs NICO_DISKO=/path/to/disko cargo test -p nico-enrolment real_nixpkgs -- --ignored
//! ```

use std::fs;
use std::process::Command;

use nico_boot::{DECLARED, Declared, Kind, Problem, Severity, compare};

use super::*;
use crate::init::template;

const SYSTEM: &str = include_str!("system.nix");

/// Evaluates the generated flake with one host. With `whole`, the system and its disk layout are evaluated too.
fn evaluate(module: &str, hardware: &str, whole: bool) -> Result<Declared, String> {
    let input = |name| std::env::var(name).unwrap_or_else(|_| panic!("set {name} to a directory"));
    let directory = tempfile::tempdir().unwrap();
    let mut files = template::current(&crate::init::Distribution::default());
    for (path, text) in [
        ("hosts/a.nix", module),
        ("hosts/hardware/a.nix", hardware),
        ("authorized_keys", "ssh-ed25519 AAAA test"),
        (
            "cluster.nix",
            r#"{ name = "c"; controlPlane = [ ]; workers = [ { name = "a"; } ]; }"#,
        ),
        ("system.nix", SYSTEM),
        ("declared.nix", DECLARED),
    ] {
        files.insert(path.to_owned(), text.to_owned());
    }
    for (path, text) in files {
        let file = directory.path().join(path);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, text).unwrap();
    }
    let output = Command::new("nix-instantiate")
        .args([
            "--eval",
            "--strict",
            "--json",
            "--readonly-mode",
            "system.nix",
        ])
        .args([
            "--arg",
            "nixpkgs",
            &input("NICO_NIXPKGS"),
            "--arg",
            "disko",
            &input("NICO_DISKO"),
        ])
        .args(["--arg", "whole", &whole.to_string()])
        .env("NIX_STATE_DIR", directory.path().join("state"))
        .current_dir(directory.path())
        .output()
        .unwrap();
    match output.status.success() {
        true => Ok(serde_json::from_slice(&output.stdout).unwrap()),
        false => Err(String::from_utf8_lossy(&output.stderr).into_owned()),
    }
}

/// Selects the scripted initrd, if this NixOS still has it.
const SCRIPTED: &str = "{ options, ... }: { config = import ../modules/supported.nix options { boot.initrd.systemd.enable = false; }; }";

const OTHER_VOLUME: &str = r#"boot.initrd.luks.devices.a.device = "/dev/disk/by-uuid/0";"#;

fn scripted(module: &str) -> String {
    format!("{{ imports = [ ({module}) ({SCRIPTED}) ]; }}")
}

fn without(module: &str, word: &str) -> String {
    assert!(module.contains(word), "{word} is not in {module}");
    module
        .lines()
        .filter(|it| !it.contains(word))
        .flat_map(|it| [it, "\n"])
        .collect()
}

/// Returns the survey of each kind of installed host, with a setting that it cannot boot without.
fn installed_hosts() -> [(String, &'static str, Kind); 5] {
    let uefi = |facts: &str| facts.replace("firmware\tother", "firmware\tuefi");
    let newer = ZFS.replace("6.12.30", "6.15.2");
    [
        (
            with_configuration(&uefi(LUKS), UNLOCKING),
            "luks.devices",
            Kind::Luks,
        ),
        (with_configuration(RAID, ""), "swraid.enable", Kind::Raid),
        (
            with_configuration(&newer, "boot.zfs.forceImportRoot = false;"),
            "\"/nix\"",
            Kind::FileSystem,
        ),
        (
            with_configuration(&uefi(BTRFS), ""),
            "\"/nix\"",
            Kind::FileSystem,
        ),
        (
            with_configuration(THIN, ""),
            "services.lvm.enable",
            Kind::Lvm,
        ),
    ]
}

fn problems(survey: &str, host: &Host, module: &str, whole: bool) -> Vec<Problem> {
    let declared = evaluate(module, host.hardware.as_deref().unwrap(), whole);
    compare(
        &Facts::parse(survey),
        &declared.unwrap_or_else(|error| panic!("{module}\n{error}")),
    )
}

#[test]
#[ignore = "needs NICO_NIXPKGS and NICO_DISKO"]
fn every_kind_of_host_evaluates_and_has_no_problems() {
    // The generated modules list the common drivers, so only a rare one shows that the scan is used.
    let scan = SCAN.replace("usbhid", "mvsas");
    for architecture in ["x86_64", "aarch64"] {
        for (survey, ..) in installed_hosts() {
            let host = describe(&machine("a", ("nixos", ""), architecture), &survey);
            // Only PCs have a BIOS.
            if architecture == "x86_64" || !host.module.contains("grub.devices") {
                let completed = host.module.replace("assertion = false", "assertion = true");
                assert_eq!(
                    problems(&survey, &host, &completed, true),
                    [],
                    "{completed}"
                );
            }
        }
        for (os, survey) in [
            (
                ("nixos", "installer"),
                not_installed(&format!("disk nvme0n1 /dev/nvme0n1\n{scan}"), ZFS),
            ),
            (
                ("debian", ""),
                not_installed("disk nvme0n1 /dev/nvme0n1", LUKS),
            ),
        ] {
            let host = describe(&machine("a", os, architecture), &survey);
            let declared = evaluate(&host.module, &host.hardware.unwrap(), true).unwrap();
            let text = json!(declared).to_string();
            assert_contains(&text, &["/dev/disk/by-partlabel/disk-0123abcd-root"]);
            if os.0 == "nixos" {
                assert_contains(&text, &["\"mvsas\"", "\"vmd\""]);
            }
            assert_eq!(text.contains("vmw_pvscsi"), architecture == "x86_64");
        }
    }
}

#[test]
#[ignore = "needs NICO_NIXPKGS and NICO_DISKO"]
fn a_host_is_refused_without_a_setting_and_accepted_with_the_fix() {
    let [luks, raid, zfs, btrfs, thin] = installed_hosts();
    let is_refusal = |it: &Problem| it.severity == Severity::Unbootable;
    for ((survey, word, kind), replacement) in [
        ((luks.0.clone(), "efiSysMountPoint", Kind::Esp), ""),
        (luks.clone(), OTHER_VOLUME),
        (luks, ""),
        (raid, ""),
        ((zfs.0.clone(), "\"vmd\"", Kind::Driver), ""),
        (
            (zfs.0.clone(), "hostId", Kind::HostId),
            "networking.hostId = lib.mkDefault \"00000001\";",
        ),
        (zfs, ""),
        (
            (btrfs.0.clone(), "sdhci_pci", Kind::Driver),
            "boot.initrd.kernelModules = [ \"uas\" ];",
        ),
        (btrfs, ""),
        (thin, "services.lvm.enable = false;"),
    ] {
        let host = installed(&survey);
        let add =
            |module: &str, line: &str| module.replacen("\n{\n", &format!("\n{{\n{line}\n"), 1);
        let broken = add(&without(&host.module, word), replacement);
        let broken = if replacement == OTHER_VOLUME {
            scripted(&broken)
        } else {
            broken
        };
        let mut found = problems(&survey, &host, &broken, false);
        found.retain(is_refusal);
        assert_eq!(
            Vec::from_iter(found.iter().map(|it| it.kind)),
            [kind],
            "{broken}"
        );
        let fixed = format!("{{ imports = [ ({broken}) {{ {} }} ]; }}", found[0].fix);
        assert!(
            !problems(&survey, &host, &fixed, false)
                .iter()
                .any(is_refusal),
            "{fixed}"
        );
    }
    let host = installed(&with_configuration(LUKS, ""));
    let error = evaluate(&host.module, &host.hardware.unwrap(), true).unwrap_err();
    assert_contains(
        &error,
        &["TO DO in hosts/a.nix: declare how the LUKS volume"],
    );
}

#[test]
#[ignore = "needs NICO_NIXPKGS and NICO_DISKO"]
fn a_working_configuration_in_another_style_is_not_refused() {
    let survey = with_configuration(
        &LUKS.replace("by-partlabel/a-nvme0n1", "by-partlabel/disk-main-luks"),
        UNLOCKING,
    );
    let host = installed(&survey);
    let disko = r#"{ disko, ... }: {
      imports = [ disko.nixosModules.disko ];
      disko.devices.disk.main = { type = "disk"; device = "/dev/nvme0n1"; content.type = "gpt";
        content.partitions.luks = { size = "100%";
          content = { type = "luks"; name = "other"; content = { type = "lvm_pv"; vg = "vg"; }; }; }; };
      disko.devices.lvm_vg.vg = { type = "lvm_vg";
        lvs.root = { size = "100%FREE"; content = { type = "filesystem"; format = "ext4"; mountpoint = "/"; }; }; };
    }"#;
    let by_hand = |lines: &str| {
        without(&host.module, "luks.devices").replacen("\n{\n", &format!("\n{{\n{lines}\n"), 1)
    };
    for (module, is_warned) in [
        (disko.to_owned(), false),
        (scripted(&host.module), false),
        (
            by_hand(
                r#"boot.initrd.systemd.contents."/etc/crypttab".text = "crypted /dev/nvme0n1p2";"#,
            ),
            true,
        ),
        (
            by_hand(
                r#"boot.initrd.systemd.services.unlock.script = "cryptsetup open /dev/nvme0n1p2 crypted";"#,
            ),
            true,
        ),
    ] {
        let found = problems(&survey, &host, &module, false);
        assert_eq!(nico_boot::refusal(&found), None, "{module}");
        assert_eq!(
            found.iter().any(|it| it.kind == Kind::Luks),
            is_warned,
            "{module}"
        );
    }
}
