//! Parses the output of `facts.sh`.

use std::net::IpAddr;

use super::{Driver, Facts, Grub, Interface, Layer, Mount};
use crate::declared::FileSystem;

/// Kernel parameters that NixOS or the boot loader derive from other settings, and those that can hold secrets.
const GENERATED_PARAMETERS: &[&str] = &[
    "BOOT_IMAGE",
    "apparmor",
    "audit",
    "audit_backlog_limit",
    "init",
    "initrd",
    "loglevel",
    "lsm",
    "nohibernate",
    "root",
    "security",
    "splash",
    "systemConfig",
    "systemd.machine_id",
    "systemd.set_credential",
    "systemd.set_credential_binary",
];

impl Facts {
    /// Parses the output of [`SCRIPT`](super::SCRIPT), ignoring all other lines. Incomplete output gives empty facts,
    /// because a missing line would look like a missing device.
    pub fn parse(output: &str) -> Self {
        let rows: Vec<Vec<&str>> = output
            .lines()
            .filter_map(|line| Some(line.strip_prefix("boot\t")?.split('\t').collect()))
            .collect();
        let mut facts = Self::default();
        if rows.last().is_none_or(|row| row[..] != ["end"]) {
            return facts;
        }
        let (mut addresses, mut routes, mut pool) = (Vec::new(), Vec::new(), "");
        for row in &rows {
            match row[..] {
                ["address", line, ..] => addresses.push(line),
                ["route4" | "route6", line, ..] => routes.push(line),
                ["zpool", "", path, ..] if path.starts_with('/') => {
                    let members = facts.pools.entry(pool.to_owned()).or_default();
                    members.push(path.to_owned());
                }
                // The headings of log, cache and spare devices are not indented, but padded with spaces.
                ["zpool", name, ..] if !name.is_empty() && !name.contains(' ') => pool = name,
                _ => {
                    facts.read_system(row);
                    facts.read_storage(row);
                    facts.read_loader(row);
                    facts.read_network(row);
                }
            }
        }
        facts
            .interfaces
            .retain_mut(|it| it.read(&addresses, &routes));
        facts
    }

    fn read_system(&mut self, row: &[&str]) {
        match *row {
            ["installed"] => self.is_installed = true,
            ["architecture", name] => self.architecture = name.to_owned(),
            ["release", name] => self.release = name.to_owned(),
            ["firmware", kind] => self.is_uefi = Some(kind == "uefi"),
            ["initrd-secrets"] => self.has_initrd_secrets = true,
            ["host-id", id] if id.len() == 8 => self.host_id = Some(id.to_owned()),
            ["dbus", "dbus-daemon"] => self.dbus = Some("dbus"),
            ["dbus", name] if name.starts_with("dbus-broker") => self.dbus = Some("broker"),
            ["kernel", release, path] => {
                let directory = path
                    .strip_prefix("/nix/store/")
                    .and_then(|it| it.split('/').next());
                let words = directory.unwrap_or_default().split('-').skip(1);
                let name =
                    words.take_while(|it| !it.starts_with(|first: char| first.is_ascii_digit()));
                self.kernel.package = Vec::from_iter(name).join("-");
                self.kernel.release = release.to_owned();
            }
            ["parameters", line] => {
                let mut is_quoted = false;
                let words = line.split(|it| {
                    is_quoted ^= it == '"';
                    it == ' ' && !is_quoted
                });
                let own = words.filter(|word| {
                    let name = word.split('=').next().unwrap_or_default();
                    !name.is_empty() && !GENERATED_PARAMETERS.contains(&name)
                });
                self.kernel.parameters = own.map(str::to_owned).collect();
            }
            ["module", name, taint] if taint.contains('O') => {
                self.external_modules.insert(name.to_owned());
            }
            ["dependents", name, others] => {
                let others = others.split_whitespace().map(|it| it.replace('-', "_"));
                self.dependents.insert(name.to_owned(), others.collect());
            }
            _ => {}
        }
    }

    fn read_storage(&mut self, row: &[&str]) {
        match *row {
            ["mount", line] => self.mounts.extend(mount(line)),
            ["fstab", ref fields @ ..] => self.fstab.extend(fstab(&fields.join(" "))),
            ["device", name, number] => {
                self.devices.entry(name.to_owned()).or_default().number = number.to_owned();
            }
            ["link", major, minor, path] => {
                let [major, minor] =
                    [major, minor].map(|it| u32::from_str_radix(it, 16).unwrap_or_default());
                let number = format!("{major}:{minor}");
                if let Some((name, _)) = self.devices.iter().find(|(_, it)| it.number == number) {
                    self.links.insert(path.to_owned(), name.clone());
                }
            }
            ["btrfs", ref members @ ..] => self
                .btrfs
                .push(members.iter().map(|it| (*it).to_owned()).collect()),
            ["default-subvolume", "ID 5 (FS_TREE)"] => self.default_subvolume = Some(String::new()),
            ["default-subvolume", line] => {
                self.default_subvolume = line.split_once(" path ").map(|(_, path)| path.to_owned());
            }
            ["dataset", name] => {
                self.datasets.insert(name.to_owned());
            }
            ["zfs-key", dataset] => self.datasets_with_key_file.push(dataset.to_owned()),
            ["mdadm", ref fields @ ..] => self.mdadm.push(fields.join(" ")),
            [kind, name, ref fields @ ..] => {
                let Some(device) = self.devices.get_mut(name) else {
                    return;
                };
                match (kind, fields) {
                    ("lower", [lower]) => device.lower.push((*lower).to_owned()),
                    ("mapped", [name, uuid, discards]) => {
                        device.layer = mapped(name, uuid, discards);
                    }
                    ("unlocked", [method]) if *method != "passphrase" => {
                        device.token = Some((*method).to_owned());
                    }
                    ("raid", [level]) => {
                        let is_redundant = !["raid0", "linear"].contains(level);
                        device.layer = Layer::Raid { is_redundant };
                    }
                    ("driver" | "supplier", [name, form]) => device.drivers.push(Driver {
                        name: name.replace('-', "_"),
                        is_module: *form == "module",
                        is_supplier: kind == "supplier",
                    }),
                    _ => {}
                }
            }
            _ => {}
        }
    }

    fn read_loader(&mut self, row: &[&str]) {
        let loaders = &mut self.loaders;
        match *row {
            ["installer", name] => loaders.installer = Some(name.to_owned()),
            ["systemd-boot", path] => {
                loaders.systemd_boot.get_or_insert_with(|| path.to_owned());
            }
            ["entries", path] => loaders.entries.push(path.to_owned()),
            ["extlinux", _] => loaders.has_extlinux = true,
            ["grub-entry", _] => loaders.has_grub_entry = true,
            ["grub", path, target, devices, esp, ..] => loaders.grub.push(Grub {
                path: path.to_owned(),
                devices: match devices {
                    "" => vec!["nodev".to_owned()],
                    _ => devices.split(',').map(str::to_owned).collect(),
                },
                esp: ["both", "only"].contains(&target).then(|| esp.to_owned()),
            }),
            _ => {}
        }
    }

    fn read_network(&mut self, row: &[&str]) {
        match *row {
            ["interface", name, mac, kind] => self.interfaces.push(Interface {
                name: name.to_owned(),
                mac: mac.to_owned(),
                kind: kind.to_owned(),
                ..Interface::default()
            }),
            ["card", _, module, "module"] => {
                if let Some(interface) = self.interfaces.last_mut() {
                    interface.module = Some(module.to_owned());
                }
            }
            ["resolver", ref fields @ ..] => {
                let mut words = fields.iter().flat_map(|it| it.split_whitespace());
                let is_server = words.next() == Some("nameserver");
                let list = if is_server {
                    &mut self.nameservers
                } else {
                    &mut self.search_domains
                };
                // A local resolver, such as that of Tailscale, is gone with the configuration that started it.
                let is_remote = |word: &str| {
                    word != "100.100.100.100"
                        && word.parse::<IpAddr>().is_ok_and(|it| !it.is_loopback())
                };
                for word in words.take_while(|it| !it.starts_with(['#', ';'])) {
                    if word != "."
                        && (!is_server || is_remote(word))
                        && !list.iter().any(|it| it == word)
                    {
                        list.push(word.to_owned());
                    }
                }
            }
            _ => {}
        }
    }
}

/// Classifies a device mapper device by the prefix of its UUID and, for LVM, by the suffixes of its hidden volumes.
fn mapped(name: &str, uuid: &str, discard_bytes: &str) -> Layer {
    if uuid.starts_with("CRYPT-LUKS") {
        Layer::Luks {
            name: name.to_owned(),
            uuid: uuid.split('-').nth(2).unwrap_or_default().to_owned(),
            allows_discards: !["", "0"].contains(&discard_bytes),
        }
    } else if uuid.starts_with("LVM-") {
        let modules = [
            (name.ends_with("_tdata"), "dm_thin_pool"),
            (name.ends_with("_corig"), "dm_cache"),
            (name.ends_with("_wcorig"), "dm_writecache"),
            (name.contains("_rimage_"), "dm_raid"),
            (uuid.ends_with("-real"), "dm_snapshot"),
        ];
        let module = modules
            .iter()
            .find(|(applies, _)| *applies)
            .map(|(_, module)| *module);
        Layer::Lvm { module }
    } else if uuid.starts_with("part") || uuid.starts_with("CRYPT-SUBDEV") {
        Layer::Plain
    } else {
        Layer::Other(name.to_owned())
    }
}

/// Parses a line of `/proc/self/mountinfo`.
fn mount(line: &str) -> Option<Mount> {
    let (first, second) = line.split_once(" - ")?;
    let (first, second) = (
        Vec::from_iter(first.split(' ')),
        Vec::from_iter(second.split(' ')),
    );
    let ([_, _, number, root, path, ..], [fs_type, source, ..]) = (&first[..], &second[..]) else {
        return None;
    };
    Some(Mount {
        path: unescape(path),
        root: unescape(root),
        fs_type: (*fs_type).to_owned(),
        source: unescape(source),
        number: (*number).to_owned(),
    })
}

fn fstab(line: &str) -> Option<FileSystem> {
    let mut fields = line.split_whitespace().map(unescape);
    let (device, mount_point, fs_type) = (fields.next()?, fields.next()?, fields.next()?);
    let listed = fields.next().unwrap_or_default();
    let options = listed
        .split(',')
        .filter(|it| !["", "defaults", "x-initrd.mount"].contains(it));
    Some(FileSystem {
        mount_point,
        device,
        fs_type,
        options: options.map(str::to_owned).collect(),
        needed_for_boot: listed.split(',').any(|it| it == "x-initrd.mount"),
    })
}

/// Decodes the escapes of fstab and mountinfo.
fn unescape(field: &str) -> String {
    field
        .replace("\\040", " ")
        .replace("\\011", "\t")
        .replace("\\134", "\\")
}
