//! Detects what is installed on disks before they are wiped: the script, and its output. Labels and
//! contents of disks are not trusted.

use std::collections::BTreeSet;
use std::fmt;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;

use super::written;

/// The script, for [`COMMAND`].
pub(in super::super) const SCRIPT: &str = include_str!("disks.sh");

/// Reads [`SCRIPT`] from its standard input. Where that is possible, its mounts are its own and go
/// with it, however it ends.
pub(in super::super) const COMMAND: &str = "sh -c 'if unshare -m true 2>/dev/null; \
     then exec unshare -m sh -s own; else exec sh -s; fi'";

/// The longest text that is taken over from a disk, in characters.
const MAX_TEXT: usize = 100;

/// No more findings are kept, whatever a machine prints.
const MAX_FINDINGS: usize = 64;

/// What NICO writes on a disk that it installs, in one line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in super::super) struct Mark {
    /// The `uid` of the NixosConfiguration.
    pub(in super::super) uid: String,
    /// When the installation began, as in its status.
    pub(in super::super) began: String,
    /// Its namespace and name; marks of earlier versions do not have them.
    pub(in super::super) object: Option<String>,
}

impl Mark {
    /// Reads a mark; `None` for what is none.
    pub(in super::super) fn read(text: &str) -> Option<Self> {
        let mut words = text.split_whitespace();
        let (uid, began) = (words.next()?, words.next()?);
        let is_name = |text: &str, more: &[char]| {
            let is_right = |it: char| it.is_ascii_alphanumeric() || more.contains(&it);
            text.len() <= 512 && text.chars().all(is_right)
        };
        let began: Timestamp = began.parse().ok()?;
        is_name(uid, &['-']).then(|| Self {
            uid: uid.to_owned(),
            began: written(&Time(began)),
            object: words
                .next()
                .filter(|object| is_name(object, &['-', '.', '/']))
                .map(str::to_owned),
        })
    }

    /// Whether both are of the same installation.
    pub(in super::super) fn is_of_same(&self, other: &Self) -> bool {
        self.uid == other.uid && self.began == other.began
    }
}

impl fmt::Display for Mark {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} {}", self.uid, self.began)?;
        match &self.object {
            Some(object) => write!(formatter, " {object}"),
            None => Ok(()),
        }
    }
}

/// A system that is installed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct System {
    /// What it calls itself.
    pub(super) name: String,
    /// Since when it is there, by the clock of the machine.
    pub(super) since: Timestamp,
    /// Whether it is the one that runs.
    pub(super) runs: bool,
}

/// What one disk has.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Disk {
    /// Its name in `/dev`; empty when it is not known.
    pub(super) name: String,
    /// The files that say that NICO installed it: when each was written, and what it says.
    pub(super) marks: Vec<(Timestamp, Option<Mark>)>,
    /// The systems on it.
    pub(super) systems: BTreeSet<System>,
}

/// What was seen on the disks of a machine.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(in super::super) struct Disks {
    /// Seconds since the machine booted.
    pub(super) uptime: i64,
    /// Those with something on them.
    pub(super) disks: Vec<Disk>,
    /// Devices that could not be looked at, with what they are.
    pub(super) unseen: Vec<String>,
}

impl Disks {
    /// What could not be looked at, for people.
    pub(in super::super) fn unseen(&self) -> Option<String> {
        (!self.unseen.is_empty()).then(|| self.unseen.join(", "))
    }

    /// Reads what [`SCRIPT`] printed; `None` when its end is missing.
    pub(in super::super) fn read(output: &[u8]) -> Option<Self> {
        let output = String::from_utf8_lossy(output);
        let mut seen = Self::default();
        let mut is_complete = false;
        for line in output.lines() {
            let fields: Vec<&str> = line.splitn(5, '\t').collect();
            match fields.as_slice() {
                ["uptime", seconds] => seen.uptime = seconds.parse().unwrap_or_default(),
                ["mark", disk, changed, content @ ..] => {
                    let mark = Mark::read(&content.join(" "));
                    // A file whose time cannot be read is a mark all the same.
                    let changed = time(changed).unwrap_or(Timestamp::UNIX_EPOCH);
                    if let Some(disk) = seen.disk(disk)
                        && !disk.marks.contains(&(changed, mark.clone()))
                    {
                        disk.marks.push((changed, mark));
                    }
                }
                ["system", disk, since, runs, name] => {
                    if let (Some(since), Some(disk)) = (time(since), seen.disk(disk)) {
                        disk.systems.insert(System {
                            name: text(name),
                            since,
                            runs: *runs == "running",
                        });
                    }
                }
                ["unseen", _, device, kind] if seen.unseen.len() < MAX_FINDINGS => {
                    let (device, kind) = (text(device), text(kind));
                    seen.unseen.push(format!("{device} ({})", told(&kind)));
                }
                ["end"] => is_complete = true,
                _ => {}
            }
        }
        is_complete.then_some(seen)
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

/// A type as `blkid` names it, for people.
fn told(kind: &str) -> &str {
    match kind {
        "LVM2_member" => "LVM that is not active",
        "crypto_LUKS" | "BitLocker" => "encrypted",
        "linux_raid_member" => "RAID that is not assembled",
        "zfs_member" => "ZFS",
        other => other,
    }
}

#[cfg(test)]
#[path = "disks_tests.rs"]
mod tests;
