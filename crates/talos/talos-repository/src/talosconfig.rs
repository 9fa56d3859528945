//! The places in which a repository keeps its talosconfig.

use std::fs;
use std::path::{Component, Path, PathBuf};

use serde_json::Value;

use crate::search;

/// Where talhelper writes it, and the plain name.
const NAMES: [&str; 2] = ["clusterconfig/talosconfig", "talosconfig"];

/// The settings of mise, of which an earlier one wins.
const MISE: [&str; 7] = [
    ".mise.local.toml",
    "mise.local.toml",
    ".mise.toml",
    "mise.toml",
    "mise/config.toml",
    ".mise/config.toml",
    ".config/mise.toml",
];

/// The file that is there, for the cluster in `folder`.
pub(crate) fn find(folder: &Path, root: &Path) -> Option<PathBuf> {
    let usual = search::upwards(folder, root).flat_map(|above| NAMES.map(|name| above.join(name)));
    let mut all = of_mise(folder, root).into_iter().chain(usual);
    all.find(|path| path.is_file())
}

/// The place for a new file, at which [`find`] finds it. One further up may be another cluster's, and is kept.
pub(crate) fn place(folder: &Path, root: &Path, default: &str) -> PathBuf {
    let own = NAMES.map(|name| folder.join(name));
    of_mise(folder, root)
        .or_else(|| own.into_iter().find(|path| path.is_file()))
        .unwrap_or_else(|| folder.join(default))
}

/// `TALOSCONFIG` in the settings of mise, if it is in the cluster's folder, or directly in one above.
fn of_mise(folder: &Path, root: &Path) -> Option<PathBuf> {
    let mut files = search::upwards(folder, root).flat_map(|above| MISE.map(|name| (above, name)));
    let (top, value) = files.find_map(|(above, name)| {
        let text = nico_yaml::decode(&fs::read(above.join(name)).ok()?).ok()?;
        let settings: Value = toml::from_str(&text).ok()?;
        Some((above, settings["env"]["TALOSCONFIG"].as_str()?.to_owned()))
    })?;
    let relative = match value.strip_prefix("{{") {
        Some(rest) => {
            let (variable, relative) = rest.split_once("}}/")?;
            (variable.trim() == "config_root").then_some(relative)?
        }
        None => &value,
    };
    let is_plain = |part| matches!(part, Component::Normal(_) | Component::CurDir);
    if relative.contains(['{', '$', '~', ':']) || !Path::new(relative).components().all(is_plain) {
        return None;
    }
    let path: PathBuf = top.join(relative).components().collect();
    let is_own = path.starts_with(folder) || folder.starts_with(path.parent()?);
    (is_own && !path.is_dir()).then_some(path)
}
