//! Tests the inspection script on unmounted file systems, and the parser of its output.

use std::fs;
use std::io::Write;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use tempfile::TempDir;

use super::*;

/// Runs a command that must succeed and returns its output.
fn run(binary: &str, arguments: &[&Path]) -> String {
    let output = Command::new(binary).args(arguments).output().unwrap();
    assert!(output.status.success(), "{binary}: {output:?}");
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}

/// Runs the script in the shell that `shell` starts.
fn inspect(shell: &mut Command) -> Disks {
    let mut child = shell
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut stdin = child.stdin.take().unwrap();
    let devices = ["/dev/the disk's link", "/dev/absent"].map(str::to_owned);
    stdin.write_all(script(&devices).as_bytes()).unwrap();
    drop(stdin);
    let output = child.wait_with_output().unwrap();
    Disks::read(&output.stdout).unwrap_or_else(|| panic!("{output:?}"))
}

/// A loop device, detached on drop.
struct Loop(PathBuf);

impl Loop {
    fn of(image: &Path) -> Self {
        let arguments = [Path::new("--find"), Path::new("--show"), image];
        Self(run("losetup", &arguments).into())
    }
}

impl Drop for Loop {
    fn drop(&mut self) {
        let _ = Command::new("losetup").arg("-d").arg(&self.0).status();
    }
}

/// A simulated machine booted from an installer. Its disk `sda` has one partition.
struct Installer {
    directory: TempDir,
    _partition: Loop,
}

impl Installer {
    /// Returns `None` and reports the test as skipped if loop devices are unavailable.
    fn new(fill: impl FnOnce(&Path)) -> Option<Self> {
        let can_loop = Command::new("losetup").arg("--find").output();
        let is_root = rustix::process::geteuid().is_root();
        if !is_root || !can_loop.is_ok_and(|found| found.status.success()) {
            nico_requirements::skip("this test needs root and loop devices");
            return None;
        }
        let directory = TempDir::new().unwrap();
        let at = |path: &str| directory.path().join(path);
        for path in [
            "content",
            "dev",
            "sys/class/block",
            "sys/devices/sda/slaves",
            "sys/devices/sda/holders",
            "sys/devices/sda/sda1/holders",
        ] {
            fs::create_dir_all(at(path)).unwrap();
        }
        fill(&at("content"));
        let image = at("image");
        fs::File::create(&image).unwrap().set_len(16 << 20).unwrap();
        let content = at("content");
        run("mkfs.ext4", &[Path::new("-qFd"), &content, &image]);
        let partition = Loop::of(&image);

        for (device, number) in [("sda", "8:0"), ("sda/sda1", "8:1")] {
            let path = at(&format!("sys/devices/{device}"));
            fs::write(path.join("size"), "32768\n").unwrap();
            fs::write(path.join("dev"), number).unwrap();
            let name = path.file_name().unwrap().to_owned();
            let link = at("sys/class/block").join(name);
            symlink(format!("../../devices/{device}"), link).unwrap();
        }
        fs::write(at("sys/devices/sda/sda1/partition"), "1\n").unwrap();
        let uevent = "DEVTYPE=partition\nPARTN=1\nPARTNAME=disk-main-root\n";
        fs::write(at("sys/devices/sda/sda1/uevent"), uevent).unwrap();
        symlink("sda1", at("dev/the disk's link")).unwrap();
        let copy = "cp -a /dev/null /dev/loop* \"$1\" && cp -a \"$2\" \"$1/sda1\" && cp -a /dev/zero \"$1/sda\"";
        let shell = [Path::new("-c"), Path::new(copy), Path::new("sh")];
        run("sh", &[&shell[..], &[&at("dev"), &partition.0]].concat());
        Some(Self {
            directory,
            _partition: partition,
        })
    }

    fn inspect(&self, shell: &str) -> Disks {
        let enter =
            format!("mount --bind \"$1/sys\" /sys && mount --bind \"$1/dev\" /dev && exec {shell}");
        inspect(
            Command::new("unshare")
                .args(["--mount", "sh", "-c", &enter, "sh"])
                .arg(self.directory.path()),
        )
    }

    fn image(&self) -> Vec<u8> {
        fs::read(self.directory.path().join("image")).unwrap()
    }
}

fn nixos(root: &Path) {
    let write = |path: &str, content: &str| {
        let path = root.join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
    };
    write("etc/NIXOS", "");
    write("etc/machine-id", "00000000000000000000000000000001\n");
    write(
        "var/lib/nio/installation",
        "u 2026-01-31T12:00:00Z default/web\n",
    );
    write("nix/store/aaa-nixos/nixos-version", "25.05.1234");
    // As on NixOS, these links are absolute. When the file system is mounted anywhere but at `/`,
    // they therefore point outside of it.
    symlink("/etc/static/os-release", root.join("etc/os-release")).unwrap();
    let profiles = root.join("nix/var/nix/profiles");
    fs::create_dir_all(&profiles).unwrap();
    symlink("/nix/store/aaa-nixos", profiles.join("system-1-link")).unwrap();
    symlink("system-1-link", profiles.join("system")).unwrap();
}

#[test]
fn an_unmounted_disk_is_inspected_without_writing_to_it() {
    let Some(installer) = Installer::new(nixos) else {
        return;
    };
    let before = installer.image();
    let seen = installer.inspect(COMMAND);
    assert_eq!(seen.uninspected, []);
    let disk = seen.disks.iter().find(|disk| disk.name == "sda").unwrap();
    let marker = disk.markers[0].1.as_ref().unwrap();
    assert_eq!(marker.to_string(), "u 2026-01-31T12:00:00Z default/web");
    let system = disk.systems.first().unwrap();
    assert_eq!(system.name, "NixOS 25.05.1234");
    assert!(!system.runs);
    let partition = Partition {
        disk: "sda".to_owned(),
        name: "sda1".to_owned(),
        label: "disk-main-root".to_owned(),
    };
    assert_eq!(seen.partitions, [partition]);
    let device = ("/dev/the disk's link".to_owned(), "sda".to_owned());
    assert_eq!(seen.devices, [device].into());
    assert!(before == installer.image(), "the disk was written to");
}

#[test]
fn without_a_mount_namespace_uninspected_devices_are_reported() {
    let Some(installer) = Installer::new(nixos) else {
        return;
    };
    let seen = installer.inspect("sh -s");
    let uninspected = seen.uninspected.iter().map(|it| &it.description);
    assert_eq!(Vec::from_iter(uninspected), ["sda1 (ext4)"]);
}

#[test]
fn markers_are_parsed_and_compared() {
    let marker = Marker::read("a-1 2026-01-31T12:00:00Z default/web\n").unwrap();
    assert_eq!(marker.object.as_deref(), Some("default/web"));
    let of_earlier_version = Marker::read("a-1 2026-01-31T12:00:00Z\n").unwrap();
    assert!(marker.is_same_installation(&of_earlier_version));
    let later = Marker::read("a-1 2026-01-31T12:00:01Z").unwrap();
    assert!(!marker.is_same_installation(&later));
    for other in ["", "a", "a b", "root:x:0 2026-01-31T12:00:00Z"] {
        assert_eq!(Marker::read(other), None, "{other}");
    }
}

#[test]
fn system_names_are_bounded_and_truncated_output_is_rejected() {
    let name = format!("A\u{1b}[31m{}", "x".repeat(1000));
    let printed = format!("system\tsda\t5\trunning\t{name}\tmore\nend\n");
    let seen = Disks::read(printed.as_bytes()).unwrap();
    let system = seen.disks[0].systems.first().unwrap();
    assert!(system.name.starts_with("A[31mxxx"));
    assert_eq!(system.name.len(), MAX_TEXT);
    assert_eq!(Disks::read(b"uptime\t5\n"), None);
}

#[test]
fn content_that_cannot_be_inspected_is_described_by_its_blkid_type() {
    for (kind, description) in [
        ("LVM2_member", "inactive LVM"),
        ("crypto_LUKS", "encrypted"),
        ("linux_raid_member", "unassembled RAID"),
        ("zfs_member", "ZFS"),
    ] {
        assert_eq!(super::describe_type(kind), description);
    }
}
