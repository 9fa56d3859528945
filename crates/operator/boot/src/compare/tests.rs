//! The hosts are described in `tests/hosts/README.md`.

use serde_json::{Value, json};

use super::*;
use crate::{Severity, refusal};

const LUKS: &str = include_str!("../../tests/hosts/luks-lvm.txt");
const RAID: &str = include_str!("../../tests/hosts/raid.txt");
const BTRFS: &str = include_str!("../../tests/hosts/emmc-btrfs.txt");
const THIN: &str = include_str!("../../tests/hosts/thin-vlan.txt");
const ZFS: &str = include_str!("../../tests/hosts/zfs-vmd.txt");

/// Returns a system that declares everything that a host needs.
fn complete(facts: &Facts) -> Value {
    let addresses = facts.interfaces.iter().flat_map(|it| &it.addresses);
    json!({
        "hasInitrd": true, "fileSystems": facts.fstab,
        "modules": ["ahci", "dm-thin-pool", "nvme", "sd_mod", "sdhci_pci", "uas", "virtio_blk", "virtio_pci", "vmd", "xhci_pci"],
        "luks": if facts.links.contains_key("/dev/mapper/crypted") {
            json!({"crypted": facts.stable_path("nvme0n1p2")})
        } else {
            json!({})
        },
        "lvm": true, "raid": true, "hostId": "8425E349", "forcesImport": false,
        "opensDevices": false, "createsDevices": false, "mountsStore": false,
        "kernelVersion": "6.18.3", "hasStandardKernel": true,
        "kernelParameters": ["console=ttyS1 quiet", "panic=-1", "pcie_aspm=off"],
        "addresses": Vec::from_iter(addresses.map(|it| format!("{}/{}", it.addr(), it.prefix_len()))),
    })
}

fn problems(host: &str, change: &Value) -> Vec<Problem> {
    let facts = Facts::parse(host);
    let mut system = complete(&facts);
    for (key, value) in change.as_object().unwrap() {
        system[key] = value.clone();
    }
    compare(&facts, &serde_json::from_value(system).unwrap())
}

/// Checks the problems of each changed system. An expected problem is its kind, followed by `!` if it is a refusal.
#[track_caller]
fn check(cases: &[(&str, Value, &str)]) {
    for (host, change, expected) in cases {
        let problems = problems(host, change);
        let found = problems.iter().map(|it| {
            let mark = if it.severity == Severity::Unbootable {
                "!"
            } else {
                ""
            };
            format!("{:?}{mark}", it.kind)
        });
        assert_eq!(
            Vec::from_iter(found).join(" "),
            *expected,
            "{change}: {problems:#?}"
        );
        assert_eq!(refusal(&problems).is_some(), expected.contains('!'));
    }
}

/// Returns `fileSystems` for entries in the format of fstab.
fn mounts(fstab: &[&str]) -> Value {
    let rows: String = fstab
        .iter()
        .map(|it| format!("boot\tfstab\t{it}\n"))
        .collect();
    json!(Facts::parse(&format!("{rows}boot\tend")).fstab)
}

#[test]
fn a_complete_system_has_no_problems() {
    check(&[LUKS, RAID, BTRFS, THIN, ZFS].map(|host| (host, json!({}), "")));
}

#[test]
fn nothing_is_refused_for_an_installer_for_partial_output_or_for_an_unknown_system() {
    let broken = json!({"luks": {}});
    check(&[
        (LUKS, broken.clone(), "Luks!"),
        (&LUKS.replace("boot\tinstalled\n", ""), broken.clone(), ""),
        (&LUKS.replace("boot\tend\n", ""), broken, ""),
        (LUKS, json!({"luks": {}, "hasInitrd": false}), ""),
        (
            LUKS,
            json!({"luks": null, "lvm": null, "modules": null}),
            "",
        ),
    ]);
    assert_eq!(compare(&Facts::parse(LUKS), &Declared::default()), []);
}

#[test]
fn a_system_whose_settings_cannot_be_read_is_refused() {
    for result in [
        json!({"unreadable": ["boot.swraid.enable"]}),
        json!({"hasInitrd": true, "lvm": "yes"}),
        Value::Null,
    ] {
        let refused = refusal(&compare(&Facts::parse(LUKS), &Declared::read(&result)));
        assert!(
            refused.is_some_and(|it| it.contains("fails to evaluate")),
            "{result}"
        );
    }
}

#[test]
fn the_initrd_must_use_the_token_of_a_volume() {
    let [clevis, tpm, none] = ["clevis", "tpm", "passphrase"]
        .map(|it| format!("{LUKS}boot\tunlocked\tnvme0n1p2\t{it}\nboot\tend\n"));
    check(&[
        (
            &clevis,
            json!({"hasClevis": false, "hasTpm": true}),
            "Luks!",
        ),
        (&clevis, json!({"hasClevis": true, "hasTpm": false}), ""),
        (&clevis, json!({"hasClevis": false, "runsClevis": true}), ""),
        (&tpm, json!({"hasClevis": true, "hasTpm": false}), "Luks!"),
        (&tpm, json!({"hasClevis": false, "hasTpm": true}), ""),
        (&none, json!({"hasClevis": false, "hasTpm": false}), ""),
    ]);
}

#[test]
fn a_luks_volume_must_be_opened_by_any_of_its_paths_or_by_hand() {
    let other = "/dev/disk/by-partlabel/b-nvme0n1";
    check(&[
        (
            LUKS,
            json!({"luks": {"renamed": "/dev/disk/by-partlabel/a-nvme0n1"}}),
            "",
        ),
        (
            LUKS,
            json!({"luks": {"crypted": "PARTLABEL=a-nvme0n1"}}),
            "",
        ),
        (LUKS, json!({"luks": {"crypted": "/dev/nvme0n1p2"}}), ""),
        (LUKS, json!({"luks": {"crypted": other}}), "Luks!"),
        (
            LUKS,
            json!({"luks": {"crypted": "/dev/disk/by-uuid/0000"}}),
            "Luks!",
        ),
        (
            LUKS,
            json!({"luks": {"crypted": "/dev/disk/by-id/from-newer-udev"}}),
            "Luks",
        ),
        (LUKS, json!({"luks": {}, "opensDevices": true}), "Luks"),
        (
            LUKS,
            json!({"luks": {}, "modules": ["nvme", "dm-crypt"]}),
            "Luks",
        ),
        (
            LUKS,
            json!({"luks": {}, "kernelParameters": ["rd.luks.uuid=1"]}),
            "Luks Kernel",
        ),
    ]);
    let link = Facts::parse(LUKS).stable_path("nvme0n1p2");
    check(&[(
        &LUKS.replace(&link, "/dev/other"),
        json!({"luks": {"crypted": link}}),
        "",
    )]);
    // The same host, with its root directly on the volume.
    let direct = LUKS.replace(" 253:1 ", " 253:0 ");
    let named = |volume: &str, path: &str| json!({"luks": {volume: "/dev/nvme0n1p2"}, "fileSystems": mounts(&[&format!("/dev/mapper/{path} / ext4")])});
    check(&[
        (&direct, named("new", "new"), ""),
        (&direct, named("new", "crypted"), "Luks!"),
    ]);
}

#[test]
fn volumes_arrays_and_pools_need_their_settings() {
    check(&[
        (LUKS, json!({"lvm": false}), "Lvm!"),
        (RAID, json!({"raid": false}), "Raid!"),
        (
            RAID,
            json!({"raid": false, "hasStandardKernel": false}),
            "Raid",
        ),
        (RAID, json!({"raid": false, "opensDevices": true}), "Raid"),
        (
            THIN,
            json!({"modules": ["virtio_blk", "virtio_pci"]}),
            "Driver",
        ),
        (ZFS, json!({"hostId": "00000001"}), "HostId!"),
        (
            ZFS,
            json!({"hostId": "00000001", "forcesImport": true}),
            "HostId",
        ),
    ]);
}

#[test]
fn a_missing_driver_is_a_refusal_only_if_the_new_kernel_cannot_have_it_built_in() {
    let arm = ZFS.replace("x86_64", "aarch64");
    check(&[
        (ZFS, json!({"modules": ["nvme"]}), "Driver!"),
        (
            ZFS,
            json!({"modules": ["nvme"], "hasStandardKernel": false}),
            "Driver",
        ),
        (
            &ZFS.replace("vmd\tmodule", "vmd\tbuilt-in"),
            json!({"modules": ["nvme"]}),
            "",
        ),
        (&arm, json!({"modules": ["nvme"]}), "Driver"),
        (
            &arm,
            json!({"modules": ["nvme"], "kernelVersion": "6.12.99"}),
            "Driver!",
        ),
        // One half of a mirror is enough, but btrfs needs all of its devices.
        (
            RAID,
            json!({"modules": ["ahci", "sd_mod"]}),
            "Driver Driver",
        ),
        (
            RAID,
            json!({"modules": ["sd_mod", "virtio_pci"]}),
            "Driver! Driver!",
        ),
        (
            BTRFS,
            json!({"modules": ["sd_mod", "sdhci-pci", "xhci_pci"]}),
            "Driver!",
        ),
    ]);
}

#[test]
fn file_systems_must_exist_and_lead_to_the_running_store() {
    let root = |line: &str| json!({"fileSystems": mounts(&[line])});
    let with = |mut system: Value, key: &str, value: Value| {
        system[key] = value;
        system
    };
    let absent = root("/dev/disk/by-partlabel/disk-main-root / ext4");
    let store = |lines: &[&str]| {
        let others = [
            "none / tmpfs",
            "LABEL=data /persist btrfs subvol=@persist,x-initrd.mount",
        ];
        json!({"fileSystems": mounts(&[&others, lines].concat())})
    };
    let nix = "LABEL=data /nix btrfs subvol=/@nix/";
    let on_zfs = |line: &str| json!({"fileSystems": mounts(&[line, "rpool/nix /nix zfs"])});
    let by_default = BTRFS.replace("ID 5 (FS_TREE)", "ID 256 gen 9 top level 5 path @nix");
    check(&[
        (LUKS, root("/dev/vg/root / auto"), ""),
        (LUKS, root("/dev/mapper/vg-root / ext3"), ""),
        (LUKS, root("/dev/vg/root / xfs"), "FileSystem!"),
        (LUKS, root("/dev/vda2 / ext4"), "FileSystem!"),
        (LUKS, root("/dev/sdz1 / ext4"), "FileSystem"),
        (LUKS, root("server:/root / nfs"), ""),
        (LUKS, absent.clone(), "FileSystem!"),
        (
            LUKS,
            with(absent.clone(), "createsDevices", json!(true)),
            "FileSystem",
        ),
        (
            LUKS,
            with(absent, "luks", json!({"closed": "/dev/vda2"})),
            "FileSystem",
        ),
        (BTRFS, store(&[nix]), ""),
        (BTRFS, store(&["/dev/sdb2 /nix btrfs subvol=@nix"]), ""),
        (BTRFS, store(&["LABEL=data /nix btrfs subvolid=256"]), ""),
        (BTRFS, store(&["/persist/nix /nix none bind"]), ""),
        (
            BTRFS,
            store(&[
                nix,
                "LABEL=gone /data ext4",
                "LABEL=gone /var/log ext4 nofail",
            ]),
            "FileSystem",
        ),
        (
            BTRFS,
            store(&["LABEL=data /nix btrfs subvol=@persist"]),
            "FileSystem!",
        ),
        (BTRFS, store(&["LABEL=data /nix btrfs"]), "FileSystem!"),
        (&by_default, store(&["LABEL=data /nix btrfs"]), ""),
        (BTRFS, store(&[]), "FileSystem!"),
        (
            BTRFS,
            with(store(&[]), "mountsStore", json!(true)),
            "FileSystem",
        ),
        (ZFS, root("rpool/root / zfs"), "FileSystem!"),
        (ZFS, on_zfs("rpool/rooot / zfs"), "FileSystem!"),
        (ZFS, on_zfs("exported/root / zfs"), "FileSystem"),
    ]);
}

#[test]
fn only_a_missing_esp_is_a_refusal_among_the_other_settings() {
    let uefi = &LUKS.replace("firmware\tother", "firmware\tuefi");
    let grub = |efi: bool, device: &str| json!({"grub": {"efi": efi, "devices": [device], "isMirrored": false}, "esp": "/boot"});
    check(&[
        (uefi, json!({"systemdBoot": true, "esp": "/boot/efi/"}), ""),
        (uefi, json!({"systemdBoot": true, "esp": "/boot"}), "Esp!"),
        (uefi, grub(true, "nodev"), "Esp"),
        (uefi, grub(false, "/dev/vda"), "BootLoader"),
        (
            LUKS,
            json!({"systemdBoot": true, "esp": "/boot/efi"}),
            "BootLoader",
        ),
        (RAID, grub(false, "/dev/vda"), ""),
        (RAID, grub(false, "/dev/vdz"), "BootLoader"),
        (ZFS, json!({"kernelVersion": "6.6.1"}), "Kernel"),
        (ZFS, json!({"dbus": "broker"}), "Dbus"),
        (LUKS, json!({"addresses": []}), "Address"),
        (RAID, json!({"addresses": []}), ""),
    ]);
}

#[test]
fn each_problem_names_the_setting_that_fixes_it() {
    let device = Facts::parse(LUKS).stable_path("nvme0n1p2");
    assert!(device.starts_with("/dev/disk/by-uuid/"));
    let luks = format!(
        r#"boot.initrd.luks.devices."crypted" = {{ device = "{device}"; allowDiscards = true; }};"#
    );
    for (host, change, fix) in [
        (LUKS, json!({"luks": {}}), luks.as_str()),
        (
            LUKS,
            json!({"systemdBoot": true, "esp": "/boot"}),
            r#"boot.loader.efi.efiSysMountPoint = "/boot/efi";"#,
        ),
        (
            LUKS,
            json!({"kernelParameters": ["console=tty0", "panic=1", "quiet"]}),
            r#"boot.kernelParams = [ "pcie_aspm=off" ];"#,
        ),
        (
            ZFS,
            json!({"hostId": "00000001"}),
            r#"networking.hostId = "8425e349";"#,
        ),
        (
            ZFS,
            json!({"modules": ["nvme"]}),
            r#"boot.initrd.availableKernelModules = [ "vmd" ];"#,
        ),
        (
            ZFS,
            json!({"fileSystems": mounts(&["rpool/root / zfs"])}),
            r#"fileSystems."/nix" = { device = "rpool/nix"; fsType = "zfs"; options = [ "zfsutil" ]; };"#,
        ),
    ] {
        assert_eq!(problems(host, &change)[0].fix, fix);
    }
}
