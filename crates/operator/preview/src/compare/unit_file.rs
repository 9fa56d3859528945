//! Reads and compares the settings of a systemd unit as NixOS's `switch-to-configuration` does.

use std::collections::{BTreeMap, BTreeSet};

/// Settings in `[Unit]` whose changes have no effect on a running unit.
const IGNORED: &[&str] = &[
    "AllowIsolate",
    "CollectMode",
    "Description",
    "Documentation",
    "IgnoreOnIsolate",
    "OnFailure",
    "OnFailureJobMode",
    "OnSuccess",
    "RefuseManualStart",
    "RefuseManualStop",
    "SourcePath",
    "StopWhenUnneeded",
];

/// The values of a unit's settings, by section and key.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct UnitFile(BTreeMap<(String, String), Vec<String>>);

/// The relevant differences between two versions of a unit.
pub(super) struct Difference {
    /// Whether a reload cannot apply the differences.
    pub(super) needs_restart: bool,
    /// A phrase that names the settings that differ.
    pub(super) why: String,
}

impl UnitFile {
    /// Represents a file that cannot be read without a build by the store path that contains it.
    pub(super) fn in_package(path: &str) -> Self {
        let key = (String::new(), "package".to_owned());
        Self(BTreeMap::from([(key, vec![path.to_owned()])]))
    }

    /// Adds the settings of a unit file or of a drop-in.
    pub(super) fn with(mut self, text: &str) -> Self {
        let text = text.replace("\\\n", " ");
        let mut section = "";
        for line in text.lines().map(str::trim) {
            if let Some(name) = line.strip_prefix('[') {
                section = name.trim_end_matches(']');
            } else if let Some((key, value)) = line.split_once('=')
                && !line.starts_with(['#', ';'])
                && !matches!(section, "" | "Install")
            {
                let key = (section.to_owned(), key.trim().to_owned());
                let values = self.0.entry(key).or_default();
                match value.trim() {
                    "" => values.clear(),
                    value => values.push(value.to_owned()),
                }
            }
        }
        self
    }

    pub(super) fn values(&self, section: &str, key: &str) -> &[String] {
        let values = self.0.get(&(section.to_owned(), key.to_owned()));
        values.map_or(&[], Vec::as_slice)
    }

    /// Returns the unit names in these settings of a section.
    pub(super) fn names(&self, section: &str, keys: &[&str]) -> Vec<String> {
        let values = keys.iter().flat_map(|key| self.values(section, key));
        let names = values.flat_map(|value| value.split_whitespace());
        names.map(str::to_owned).collect()
    }

    pub(super) fn flag(&self, section: &str, key: &str) -> Option<bool> {
        let value = self.values(section, key).last()?;
        Some(matches!(value.as_str(), "1" | "yes" | "true" | "on"))
    }

    /// Whether the unit becomes inactive as soon as its command has finished.
    pub(super) fn is_transient(&self) -> bool {
        let kind = self.values("Service", "Type").last();
        kind.is_some_and(|it| it == "oneshot")
            && self.flag("Service", "RemainAfterExit") != Some(true)
    }

    /// Whether the unit only starts on some hosts.
    pub(super) fn has_conditions(&self) -> bool {
        // Only a container lacks capabilities.
        let mut keys = self.0.keys().map(|(_, key)| key);
        keys.any(|key| key.starts_with("Condition") && key != "ConditionCapability")
    }

    /// Returns `None` if `new` has no effect on the running unit.
    pub(super) fn difference(&self, new: &Self) -> Option<Difference> {
        let (mut needs_restart, mut keys) = (false, Vec::new());
        for setting in BTreeSet::from_iter(self.0.keys().chain(new.0.keys())) {
            let (before, after) = (self.0.get(setting), new.0.get(setting));
            match (setting.0.as_str(), setting.1.as_str()) {
                _ if before == after => continue,
                ("Unit", key) if IGNORED.contains(&key) => continue,
                ("Unit", "X-Reload-Triggers") | ("Service", "ExecReload") => {
                    if after.is_none() {
                        continue;
                    }
                }
                ("Mount", "Options") if before.is_some() && after.is_some() => {}
                _ => needs_restart = true,
            }
            keys.push(match setting.1.as_str() {
                "X-Restart-Triggers" => "restartTriggers",
                "X-Reload-Triggers" => "reloadTriggers",
                key => key,
            });
        }
        (!keys.is_empty()).then(|| Difference {
            needs_restart,
            why: format!("{} changed", keys.join(", ")),
        })
    }
}
