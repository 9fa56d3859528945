//! Detects installed systems before disks are erased: provides the script and parses its output.
//! Disk labels and contents are untrusted input.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use nico_ssh::quote;

use super::format_time;

/// Returns the inspection script, to be run with [`COMMAND`]. The script also finds out which disks
/// the paths in `devices` refer to.
pub(in super::super) fn script(devices: &[String]) -> String {
    let devices = quote(&devices.join("\n"));
    format!("devices={devices}\n{}", include_str!("disks.sh"))
}

/// The command that runs [`script`] from standard input. It uses a private mount namespace if
/// possible, so that the script's mounts disappear even if the script is killed.
pub(in super::super) const COMMAND: &str = "sh -c 'if unshare -m true 2>/dev/null; \
     then exec unshare -m sh -s own; else exec sh -s; fi'";

/// Maximum length of a string read from a disk, in characters.
const MAX_TEXT: usize = 100;

/// Maximum number of disks that are kept, regardless of the size of the output.
const MAX_FINDINGS: usize = 64;

/// The one-line marker file that NICO writes to a disk that it installs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in super::super) struct Marker {
    /// The `uid` of the NixosConfiguration.
    pub(in super::super) uid: String,
    /// The start time of the installation, as in the status.
    pub(in super::super) started_at: String,
    /// The NixosConfiguration's namespace and name. Absent in markers written by earlier versions.
    pub(in super::super) object: Option<String>,
}

impl Marker {
    /// Parses a marker. Returns `None` if it is malformed.
    pub(in super::super) fn read(text: &str) -> Option<Self> {
        let mut words = text.split_whitespace();
        let (uid, started_at) = (words.next()?, words.next()?);
        let is_name = |text: &str, more: &[char]| {
            let is_allowed = |it: char| it.is_ascii_alphanumeric() || more.contains(&it);
            text.len() <= 512 && text.chars().all(is_allowed)
        };
        let started_at: Timestamp = started_at.parse().ok()?;
        is_name(uid, &['-']).then(|| Self {
            uid: uid.to_owned(),
            started_at: format_time(&Time(started_at)),
            object: words
                .next()
                .filter(|object| is_name(object, &['-', '.', '/']))
                .map(str::to_owned),
        })
    }

    /// Returns whether both markers identify the same installation.
    pub(in super::super) fn is_same_installation(&self, other: &Self) -> bool {
        self.uid == other.uid && self.started_at == other.started_at
    }
}

impl fmt::Display for Marker {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} {}", self.uid, self.started_at)?;
        match &self.object {
            Some(object) => write!(formatter, " {object}"),
            None => Ok(()),
        }
    }
}

/// An operating system installed on a disk.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct System {
    /// The name that the system reports.
    pub(super) name: String,
    /// The installation time, according to the machine's clock.
    pub(super) since: Timestamp,
    /// Whether this is the running system.
    pub(super) runs: bool,
}

/// The findings for one disk.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Disk {
    /// The device name in `/dev`, or empty if unknown.
    pub(super) name: String,
    /// The installation markers, each with its modification time and parsed content.
    pub(super) markers: Vec<(Timestamp, Option<Marker>)>,
    /// The installed systems.
    pub(super) systems: BTreeSet<System>,
}

/// A partition that has a label.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Partition {
    /// The device name of the disk.
    pub(super) disk: String,
    /// The device name of the partition.
    pub(super) name: String,
    pub(super) label: String,
}

/// A device that is not blank, and that could not be inspected.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Uninspected {
    /// The device name of the disk.
    pub(super) disk: String,
    /// The device and the kind of its contents, for messages.
    pub(super) description: String,
    /// The UUID of its contents, or empty if unknown.
    pub(super) uuid: String,
}

/// The result of inspecting a machine's disks.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(in super::super) struct Disks {
    /// Seconds since the machine booted.
    pub(super) uptime: i64,
    /// The disks that have a marker or a system.
    pub(super) disks: Vec<Disk>,
    pub(super) uninspected: Vec<Uninspected>,
    /// The partitions that have a label.
    pub(super) partitions: Vec<Partition>,
    /// The device name of the disk for each requested path that exists.
    pub(super) devices: BTreeMap<String, String>,
}

impl Disks {
    /// The devices that could not be inspected, on the disks with these paths. A path that does not exist yet may lead to
    /// any disk, because the installer may name them differently.
    pub(super) fn uninspected_on(&self, paths: &[String]) -> Vec<&Uninspected> {
        let may_be_on = |it: &&Uninspected| {
            let mut disks = paths.iter().map(|path| self.devices.get(path));
            disks.any(|disk| disk.is_none_or(|disk| *disk == it.disk))
        };
        self.uninspected.iter().filter(may_be_on).collect()
    }

    /// Parses the output of [`script`]. Returns `None` if it is truncated.
    pub(in super::super) fn read(output: &[u8]) -> Option<Self> {
        let output = String::from_utf8_lossy(output);
        let mut findings = Self::default();
        let mut is_complete = false;
        for line in output.lines() {
            let fields: Vec<&str> = line.splitn(5, '\t').collect();
            match fields.as_slice() {
                ["uptime", seconds] => findings.uptime = seconds.parse().unwrap_or_default(),
                ["mark", disk, changed, content @ ..] => {
                    let marker = Marker::read(&content.join(" "));
                    // A marker is kept even if its modification time cannot be parsed.
                    let changed = time(changed).unwrap_or(Timestamp::UNIX_EPOCH);
                    if let Some(disk) = findings.disk(disk)
                        && !disk.markers.contains(&(changed, marker.clone()))
                    {
                        disk.markers.push((changed, marker));
                    }
                }
                ["system", disk, since, runs, name] => {
                    if let (Some(since), Some(disk)) = (time(since), findings.disk(disk)) {
                        disk.systems.insert(System {
                            name: text(name),
                            since,
                            runs: *runs == "running",
                        });
                    }
                }
                ["unseen", disk, device, kind, uuid @ ..] => {
                    findings.uninspected.push(Uninspected {
                        disk: text(disk),
                        description: format!("{} ({})", text(device), describe_type(&text(kind))),
                        uuid: text(&uuid.concat()),
                    });
                }
                ["partition", disk, name, label] => findings.partitions.push(Partition {
                    disk: text(disk),
                    name: text(name),
                    label: text(label),
                }),
                ["device", disk, path] => {
                    findings.devices.insert((*path).to_owned(), text(disk));
                }
                ["end"] => is_complete = true,
                _ => {}
            }
        }
        is_complete.then_some(findings)
    }

    fn disk(&mut self, name: &str) -> Option<&mut Disk> {
        let name = text(name);
        let known = self.disks.iter().position(|disk| disk.name == name);
        if known.is_none() && self.disks.len() < MAX_FINDINGS {
            self.disks.push(Disk {
                name,
                ..Disk::default()
            });
            return self.disks.last_mut();
        }
        self.disks.get_mut(known?)
    }
}

fn time(seconds: &str) -> Option<Timestamp> {
    Timestamp::from_second(seconds.parse().ok()?).ok()
}

fn text(value: &str) -> String {
    let printable = value.trim().chars().filter(|it| !it.is_control());
    printable.take(MAX_TEXT).collect()
}

/// Converts a `blkid` type to a human-readable description.
fn describe_type(kind: &str) -> &str {
    match kind {
        "LVM2_member" => "inactive LVM",
        "crypto_LUKS" | "BitLocker" => "encrypted",
        "linux_raid_member" => "unassembled RAID",
        "zfs_member" => "ZFS",
        other => other,
    }
}

#[cfg(test)]
#[path = "disks_tests.rs"]
mod tests;
