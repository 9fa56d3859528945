mod real_nixpkgs;

use std::os::unix::fs::PermissionsExt;

use serde_json::json;

use super::*;

const LUKS: &str = include_str!("../../../../../boot/tests/hosts/luks-lvm.txt");
const RAID: &str = include_str!("../../../../../boot/tests/hosts/raid.txt");
const BTRFS: &str = include_str!("../../../../../boot/tests/hosts/emmc-btrfs.txt");
const THIN: &str = include_str!("../../../../../boot/tests/hosts/thin-vlan.txt");
const ZFS: &str = include_str!("../../../../../boot/tests/hosts/zfs-vmd.txt");

/// The output of `nixos-generate-config` for a host with an NVMe disk.
const SCAN: &str = r#"scan # Do not modify this file!
scan { config, lib, pkgs, modulesPath, ... }:
scan {
scan   imports = [ (modulesPath + "/installer/scan/not-detected.nix") ];
scan   boot.initrd.availableKernelModules = [ "xhci_pci" "nvme" "usbhid" ];
scan   boot.initrd.kernelModules = [ ];
scan   boot.extraModulePackages = [ ];
scan }
"#;

const UNLOCKING: &str =
    "boot.initrd.luks.devices.crypted = {\n device = \"/dev/sda2\";\n preLVM = true;\n};";

fn machine(name: &str, os: (&str, &str), architecture: &str) -> Machine {
    let disk = |name| json!({"name": name, "sizeBytes": 512_000_000_000_u64, "model": "SSD\n}"});
    let facts = json!({
        "os": {"id": os.0, "variantId": os.1}, "architecture": architecture,
        "storage": {"disks": [disk("sda"), disk("sdb"), disk("nvme0n1"), disk("mmcblk0")]},
    });
    let metadata = json!({"name": name, "uid": "0123abcd-0000"});
    serde_json::from_value(
        json!({"metadata": metadata, "spec": {}, "status": {"hardwareFacts": facts}}),
    )
    .unwrap()
}

/// Returns the survey of a host whose `configuration.nix` has these settings.
fn with_configuration(boot_facts: &str, settings: &str) -> String {
    let text = format!("{{\n{settings}\nsystem.stateVersion = \"25.05\";\n}}");
    let rows: String = text.lines().map(|it| format!("text {it}\n")).collect();
    format!("{SCAN}file configuration.nix\n{rows}{boot_facts}")
}

fn describe(machine: &Machine, survey: &str) -> Host {
    super::describe(machine, survey, &"kubeadm".parse().unwrap(), None)
}

fn encrypted(method: &str, survey: &str) -> Host {
    let machine = machine("a", ("nixos", "installer"), "x86_64");
    super::describe(
        &machine,
        survey,
        &"kubeadm".parse().unwrap(),
        Some(&method.parse().unwrap()),
    )
}

#[test]
fn an_encrypted_host_boots_unattended_and_has_its_network_driver_for_tang() {
    let survey = not_installed("disk nvme0n1 /dev/nvme0n1", LUKS);
    let facts = Facts::parse(&survey);
    let driver = string(
        facts
            .interfaces
            .iter()
            .find_map(|it| it.module.as_ref())
            .unwrap(),
    );
    for (method, needs_driver) in [("tpm", false), ("tang=192.0.2.5", true)] {
        let module = encrypted(method, &survey).module;
        assert_contains(&module, &["../modules/encryption.nix"]);
        assert!(
            module.contains(&driver) == needs_driver && !may_prompt(&module, ""),
            "{module}"
        );
    }
}

/// Returns the survey of an installer or another distribution on the hardware of a host.
fn not_installed(rows: &str, boot_facts: &str) -> String {
    format!("{rows}\n{}", boot_facts.replace("boot\tinstalled\n", ""))
}

fn installed(survey: &str) -> Host {
    describe(&machine("a", ("nixos", ""), "x86_64"), survey)
}

#[track_caller]
fn assert_contains(text: &str, expected: &[&str]) {
    for part in expected {
        match part.strip_prefix('!') {
            Some(absent) => assert!(!text.contains(absent), "{absent} is in\n{text}"),
            None => assert!(text.contains(part), "{part} is not in\n{text}"),
        }
    }
}

#[test]
fn an_installed_host_keeps_what_it_needs_to_boot() {
    let luks = [
        r#"boot.initrd.luks.devices."crypted" = { device = "/dev/disk/by-uuid/"#,
        "boot.initrd.services.lvm.enable = true;",
        "x-systemd.device-timeout=infinity",
        r#"boot.loader.efi.efiSysMountPoint = "/boot/efi";"#,
        r#"boot.kernelParams = [ "console=ttyS0" "quiet" "panic=-1" "pcie_aspm=off" ];"#,
        r#""enp1s0".ipv4.addresses = [ { address = "192.0.2.11"; prefixLength = 24; } ];"#,
        r#""enp1s0".ipv4.routes = [ { address = "198.51.100.0"; prefixLength = 24; via = "192.0.2.2"; } ];"#,
        r#"{ address = "2001:db8::11"; prefixLength = 64; }"#,
        r#"networking.defaultGateway = { address = "192.0.2.1"; interface = "enp1s0"; };"#,
        r#"networking.defaultGateway6 = { address = "fe80::1"; interface = "enp1s0"; };"#,
        r#"networking.nameservers = [ "192.0.2.53" ];"#,
        r#"system.stateVersion = "25.05";"#,
        "!10.42.",
        "!kernelPackages",
        "!pkgs,",
    ];
    let raid = [
        "boot.swraid.enable = true;",
        "ARRAY /dev/md0",
        r#"fileSystems."/" = { device = "/dev/disk/by-uuid/"#,
        r#"boot.loader.grub.devices = [ "/dev/disk/by-id/ata-QEMU_HARDDISK_QM00005" "/dev/vda" ];"#,
        r#""virtio_blk" "virtio_pci""#,
        r#"boot.kernelModules = [ "nct6775" ];"#,
        "boot.loader.timeout = 1;",
        "!networking.",
    ];
    let zfs = [
        r#"networking.hostId = "8425e349";"#,
        r#"boot.zfs.extraPools = [ "tank" ];"#,
        r#"boot.initrd.availableKernelModules = [ "e1000e" "vmd" ];"#,
        r#"services.dbus.implementation = "dbus";"#,
        "boot.loader.systemd-boot.enable = true;",
        "boot.loader.efi.canTouchEfiVariables = true;",
        "!grub",
    ];
    for (facts, settings, expected) in [
        (LUKS, UNLOCKING, &luks[..]),
        (
            RAID,
            "boot = { loader.timeout = 1; kernelModules = [ \"nct6775\" ]; tmp.cleanOnBoot = true; };",
            &raid,
        ),
        (
            ZFS,
            "boot.initrd.availableKernelModules = [ \"nvme\" \"vmd\" \"e1000e\" ]; boot.loader.efi.canTouchEfiVariables = true;",
            &zfs,
        ),
    ] {
        let host = installed(&with_configuration(facts, settings));
        assert_contains(&host.module, expected);
        assert_contains(&(host.module + &host.note), &["!TO DO", "!disko"]);
        assert!(host.originals.is_empty());
    }
}

#[test]
fn the_kernel_is_kept_unless_it_was_the_default() {
    for (kernel, expected) in [
        ("6.12.30\t/nix/store/k-linux-6.12.30", "!kernelPackages"),
        (
            "6.6.9\t/nix/store/k-linux-6.6.9",
            "= pkgs.linuxPackages_6_6;",
        ),
        (
            "6.15.2\t/nix/store/k-linux-6.15.2",
            "pkgs.linux.version \"6.15\") pkgs.linuxPackages_latest;",
        ),
        (
            "6.15.2-zen1\t/nix/store/k-linux-zen-6.15.2",
            "= pkgs.linuxPackages_zen;",
        ),
        (
            "6.6.51\t/nix/store/k-linux-rpi-6.6.51-stable",
            "set boot.kernelPackages; the host runs linux-rpi",
        ),
    ] {
        let facts = ZFS.replace("6.12.30\t/nix/store/k-linux-6.12.30", kernel);
        assert_contains(
            &installed(&with_configuration(&facts, "")).module,
            &[expected],
        );
    }
}

#[test]
fn whatever_cannot_be_derived_is_a_to_do_that_fails_the_evaluation() {
    let plus =
        |facts: &str, row: &str| facts.replace("boot\tend", &format!("boot\t{row}\nboot\tend"));
    let key_file =
        "boot.initrd = { luks.devices.crypted.keyFile = \"/secret\"; network.ssh.enable = true; };";
    let share = plus(ZFS, "fstab\t//nas/a /a cifs username=a,password=secret");
    for (survey, expected) in [
        (
            with_configuration(LUKS, key_file),
            "crypted.keyFile, boot.initrd.network.ssh.enable",
        ),
        (
            with_configuration(
                LUKS,
                &format!("{UNLOCKING} boot.initrd.luks.devices.ceph.device = \"/dev/sdb\";"),
            ),
            "boot.initrd.luks.devices.ceph.device",
        ),
        (
            with_configuration(LUKS, ""),
            "how the LUKS volume crypted is unlocked",
        ),
        (
            with_configuration(&plus(LUKS, "initrd-secrets"), UNLOCKING),
            "secrets of its initrd",
        ),
        (
            with_configuration(&LUKS.replace("by-uuid", "by-x"), UNLOCKING),
            "the header of the LUKS volume",
        ),
        (
            with_configuration(BTRFS, ""),
            "its root is a tmpfs, so make sure that /etc/kubernetes, /etc/machine-id, /etc/systemd/system.control,",
        ),
        (
            with_configuration(THIN, ""),
            "declare the vlan interface vlan5",
        ),
        (
            with_configuration(&plus(ZFS, "installer\tlanzaboote"), ""),
            "configure its boot loader",
        ),
        (
            with_configuration(&ZFS.replace("installer\t", ""), ""),
            "configure its boot loader",
        ),
        (
            with_configuration(&plus(ZFS, "module\tr8125\tOE"), ""),
            "add the driver r8125",
        ),
        (
            with_configuration(&plus(ZFS, "zfs-key\trpool"), ""),
            "key of the encrypted dataset rpool",
        ),
        (with_configuration(&share, ""), "options contain a password"),
        (
            with_configuration(&share.replace(",password=", "%"), ""),
            "options contain a password",
        ),
        (
            with_configuration(ZFS, "b.system.stateVersion = \"24.05\";"),
            "set system.stateVersion",
        ),
        (
            with_configuration("", "networking.hostName = \"a\";"),
            "declare its file systems",
        ),
    ] {
        let host = installed(&survey);
        assert_contains(
            &host.module,
            &[
                "assertion = false",
                expected,
                "!=secret",
                "!%secret",
                "!/secret",
            ],
        );
        assert_contains(&host.note, &["TO DO", expected, ".git/nico/etc-nixos/a"]);
        assert_eq!(host.originals[0].0, "configuration.nix");
    }
    assert_contains(&installed(ZFS).note, &["set system.stateVersion", "!.git"]);
}

#[test]
fn the_copy_of_the_configuration_is_private_and_stays_inside_the_git_directory() {
    let survey = "file ../../../../escaped.nix\ntext 1\nfile /etc/a.nix\ntext 2\nfile users/a.nix\ntext secret\ntext \n";
    let (repository, files) = (tempfile::tempdir().unwrap(), originals::read(survey));
    assert_eq!(files, [("users/a.nix".to_owned(), "secret\n\n".to_owned())]);
    keep_originals(repository.path(), "a", &files).unwrap();
    let copy = repository.path().join(".git/nico/etc-nixos/a/users/a.nix");
    assert_eq!(copy.metadata().unwrap().permissions().mode() & 0o777, 0o600);
}

#[test]
fn a_disk_is_chosen_only_if_it_is_the_only_one() {
    let host = |survey| describe(&machine("a", ("nixos", "installer"), "x86_64"), survey);
    let one = host("disk loop0 /dev/loop0\ndisk sdb /dev/disk/by-id/${x}");
    assert_contains(
        &one.module,
        &[
            r#"device = "/dev/disk/by-id/\${x}";"#,
            r#"main.name = "0123abcd";"#,
        ],
    );
    assert_eq!(one.module.matches("\n}").count(), 1);
    assert!(one.note.contains("WIPES"));
    for survey in ["", "disk sda /dev/sda\ndisk sdb /dev/sdb"] {
        assert!(host(survey).module.contains("device = throw"));
    }
}

#[test]
fn an_installation_from_scratch_uses_the_drivers_and_addresses_of_the_host() {
    let survey = not_installed(&format!("disk nvme0n1 /dev/nvme0n1\n{SCAN}"), ZFS);
    let host = describe(&machine("a", ("nixos", "installer"), "x86_64"), &survey);
    assert_contains(
        &host.module,
        &["./hardware/a.nix", r#"= [ "vmd" ];"#, "!zfs", "!TO DO"],
    );
    assert_contains(&host.hardware.unwrap(), &["usbhid", "!Do not modify"]);

    let built_in = BTRFS.replace("sdhci_pci\tmodule", "sdhci-pci\tbuilt-in");
    let survey = not_installed(
        "disk mmcblk0 /dev/mmcblk0\nprocessor AuthenticAMD",
        &built_in,
    );
    let host = describe(&machine("a", ("debian", ""), "x86_64"), &survey);
    assert_contains(
        &host.hardware.unwrap(),
        &["\"sdhci_pci\"", "cpu.amd.updateMicrocode", "!\"mmcblk\""],
    );
    assert!(host.note.contains("installMode: Always"));

    let host = describe(
        &machine("a", ("debian", ""), "x86_64"),
        &not_installed("", LUKS),
    );
    let link =
        r#"matchConfig.PermanentMACAddress = "52:54:00:12:34:56"; linkConfig.Name = "lan0";"#;
    assert_contains(
        &host.module,
        &[link, r#"interfaces."lan0".ipv4.addresses"#, "!luks"],
    );
}

#[test]
fn a_luks_volume_is_not_lost_wherever_it_is_declared() {
    let directory = tempfile::TempDir::with_prefix("etc").unwrap();
    for (path, text) in [
        ("nixos/configuration.nix", "{ imports = [ ../shared ]; }"),
        (
            "shared/default.nix",
            "{ imports = [ ./.disks.nix ../nixos/configuration.nix ]; }",
        ),
        ("shared/.disks.nix", UNLOCKING),
    ] {
        crate::init::files::write(&directory.path().join(path), text).unwrap();
    }
    let script = include_str!("../../survey.sh").replace(
        "/etc/nixos",
        &format!("{}/nixos", directory.path().display()),
    );
    let survey = std::process::Command::new("sh")
        .args(["-c", &script])
        .output()
        .unwrap()
        .stdout;
    let survey = String::from_utf8(survey).unwrap();
    let unmounted = RAID.replace(
        "boot\tend",
        "boot\tdevice\tdm-9\t253:9\nboot\tmapped\tdm-9\tceph\tCRYPT-LUKS2-0-ceph\t0\nboot\tend",
    );
    for (survey, expected) in [
        (survey.clone() + RAID, "luks.devices.crypted.device"),
        (survey, "luks.devices.crypted.device"),
        (
            with_configuration(&unmounted, ""),
            "declare the LUKS volume ceph",
        ),
    ] {
        let host = installed(&survey);
        assert_contains(&host.note, &[expected]);
        assert!(may_prompt(&host.module, ""));
    }
}

#[test]
fn the_initrd_gets_the_driver_of_the_watchdog() {
    for facts in [RAID, ZFS] {
        let module = installed(&format!(
            "watchdog iTCO_wdt\n{}",
            with_configuration(facts, "")
        ))
        .module;
        assert_contains(
            &module,
            &[r#"boot.initrd.availableKernelModules = [ "iTCO_wdt" "#],
        );
        assert_eq!(module.matches("availableKernelModules").count(), 1);
        assert!(!may_prompt(&module, "") && may_prompt(&module, "prompt zfs"));
    }
}

#[test]
fn a_path_to_an_nvme_disk_is_no_second_disk() {
    let block = tempfile::tempdir().unwrap();
    for (name, hidden) in [("nvme0c0n1", "1\n"), ("nvme0n1", "0\n")] {
        let disk = block.path().join(name);
        std::fs::create_dir(&disk).unwrap();
        for (file, text) in [("hidden", hidden), ("removable", "0\n"), ("ro", "0\n")] {
            std::fs::write(disk.join(file), text).unwrap();
        }
    }
    let script =
        include_str!("../../survey.sh").replace("/sys/block", &block.path().to_string_lossy());
    let output = std::process::Command::new("sh")
        .args(["-c", &script])
        .output()
        .unwrap();
    let survey = String::from_utf8_lossy(&output.stdout);
    assert_eq!(
        Vec::from_iter(rows(&survey, "disk").filter_map(|it| it.split(' ').next())),
        ["nvme0n1"]
    );
}
