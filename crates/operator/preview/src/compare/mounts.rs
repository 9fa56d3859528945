//! Predicts what NixOS's `switch-to-configuration` does after a change to `/etc/fstab`.

use std::collections::{BTreeMap, BTreeSet};

use crate::report::UnitAction::{Reload, Restart, Skip, Start, Stop};
use crate::report::UnitChange;

/// A file system or a swap device.
struct Entry<'a> {
    /// The device and the type.
    source: (&'a str, &'a str),
    options: &'a str,
}

/// Returns the affected mount and swap units.
pub(super) fn compare(old: Option<&str>, new: Option<&str>) -> Vec<UnitChange> {
    let [old, new] = [old, new].map(|text| parse(text.unwrap_or_default()));
    let change = |name: &String| {
        let (before, after) = (old.get(name), new.get(name));
        let is_essential = matches!(name.as_str(), "-.mount" | "nix.mount");
        let (action, why) = match before.zip(after) {
            None if after.is_none() => (Stop, "removed"),
            None if after?.has_option("noauto") && !after?.is_automount() => return None,
            None => (Start, "added"),
            Some(_) if name.ends_with(".swap") => return None,
            Some((old, new)) if old.source != new.source && !is_essential => {
                (Restart, "the device or type changed")
            }
            Some((old, new)) if old.options != new.options => (Reload, "the options changed"),
            Some((old, new)) if old.source != new.source => (Skip, "the device or type changed"),
            Some(_) => return None,
        };
        let entry = before.or(after)?;
        let is_automount = entry.is_automount() && matches!(action, Start | Stop);
        Some(UnitChange {
            name: match name.strip_suffix(".mount") {
                Some(stem) if is_automount => format!("{stem}.automount"),
                _ => name.clone(),
            },
            action,
            if_active: entry.has_option("noauto") && !is_automount,
            why: why.to_owned(),
        })
    };
    let names = BTreeSet::from_iter(old.keys().chain(new.keys()));
    names.into_iter().filter_map(change).collect()
}

impl Entry<'_> {
    fn has_option(&self, option: &str) -> bool {
        self.options.split(',').any(|it| it == option)
    }

    fn is_automount(&self) -> bool {
        self.has_option("x-systemd.automount")
    }
}

/// Returns the entries by the name of their unit.
fn parse(fstab: &str) -> BTreeMap<String, Entry<'_>> {
    let lines = fstab.lines().filter(|line| !line.contains('#'));
    let entries = lines.filter_map(|line| {
        let mut fields = line.split_whitespace();
        let (device, directory, kind) = (fields.next()?, fields.next()?, fields.next()?);
        let name = match kind {
            "swap" => format!("{}.swap", escape(device)),
            _ => unit_of(directory),
        };
        let (source, options) = ((device, kind), fields.next().unwrap_or_default());
        Some((name, Entry { source, options }))
    });
    entries.collect()
}

/// Returns the name of the unit that mounts a directory.
pub(super) fn unit_of(directory: &str) -> String {
    format!("{}.mount", escape(directory))
}

/// Converts a path in `fstab` to a unit name, as `systemd-escape --path` does.
fn escape(path: &str) -> String {
    let path = path.replace(r"\040", " ");
    let escape = |(index, byte): (usize, u8)| match byte {
        b'/' => "-".to_owned(),
        b'.' if index > 0 => ".".to_owned(),
        b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b':' | b'_' => char::from(byte).to_string(),
        _ => format!(r"\x{byte:02x}"),
    };
    match path.trim_matches('/') {
        "" => "-".to_owned(),
        path => path.bytes().enumerate().map(escape).collect(),
    }
}
