//! Compares the settings of two control plane systems that act on the whole cluster.
//!
//! - `table`: the settings, with their reasons; `unlisted.txt`: all others
//! - `configuration`: their values in a system; `unit`: the command line of a service; `values`: their normal forms
//! - `startup`: the files for which Kubernetes has to restart, on any node

mod configuration;
mod startup;
mod table;
#[cfg(test)]
mod tests;
mod unit;
mod values;

use std::collections::BTreeMap;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use nico_api::settings::{Risk, SettingChange};

use configuration::Configuration;
pub use startup::{Restart, restart};
use table::{Class, Setting, Source, TABLE};

/// The texts of a system's files, by the path at which its programs open them. They may contain secrets.
pub type Files = BTreeMap<String, String>;

/// Returns the changes from one system to another. There are none unless both are control planes of the same
/// distribution, with configuration files that it can parse.
pub fn changes(old: &Files, new: &Files) -> Vec<SettingChange> {
    let (Some(old), Some(new)) = (Configuration::of(old), Configuration::of(new)) else {
        return vec![];
    };
    let applies =
        |it: &&Setting| old.distribution == new.distribution && it.of.contains(&new.distribution);
    let change = |setting: &Setting| {
        let difference = difference(setting, &old, &new)?;
        let (name, risk) = (
            setting.name,
            match setting.class {
                Class::Safe => None,
                Class::Critical(why) | Class::Irreversible(why) => Some(Risk {
                    consequence: why.consequence.to_owned(),
                    procedure: why.procedure.to_owned(),
                    irreversible: matches!(setting.class, Class::Irreversible(_)),
                }),
            },
        );
        Some(SettingChange {
            summary: match risk {
                Some(_) => format!("{name} {difference}"),
                // These values may be long, or contain secrets.
                None => format!("{name} changes"),
            },
            risk,
            restarts_workers: setting.restarts_workers,
        })
    };
    TABLE.iter().filter(applies).filter_map(change).collect()
}

/// Describes how a setting changes, worded to follow its name.
fn difference(setting: &Setting, old: &Configuration, new: &Configuration) -> Option<String> {
    let [from, to] = [old, new].map(|it| it.value(setting));
    let only_in = |one: &str, other: &str| {
        let is_new = |item: &&str| !item.is_empty() && other.split(',').all(|it| it != *item);
        Some(Vec::from_iter(one.split(',').filter(is_new)).join(", ")).filter(|it| !it.is_empty())
    };
    match setting.source {
        _ if from == to => None,
        Source::Disabled => Some(format!("gains {:.100}", only_in(&to, &from)?)),
        Source::Charts => Some(format!("loses {:.100}", only_in(&from, &to)?)),
        Source::Enabled if to == "true" => None,
        // Once k3s has etcd data, it uses it with or without a flag.
        Source::Datastore if (&*from, &*to) == ("etcd", "SQLite") => None,
        Source::Endpoints if values::may_be_same_datastore(&from, &to) => None,
        _ => Some(format!("changes from {from:.100} to {to:.100}")),
    }
}

/// Returns the files of the running and of the staged system in the output of
/// [`script::read_settings`](crate::script::read_settings).
pub fn files_in(output: &str) -> [Files; 2] {
    ["running-file: ", "staged-file: "].map(|key| {
        let file = |line: &str| {
            let (content, path) = line.strip_prefix(key)?.split_once(' ')?;
            let content = BASE64_STANDARD.decode(content).ok()?;
            Some((
                path.to_owned(),
                String::from_utf8_lossy(&content).into_owned(),
            ))
        };
        output.lines().filter_map(file).collect()
    })
}

/// The text of a file, and then those of its drop-ins with one of these extensions.
fn with_drop_ins<'a>(files: &'a Files, path: &str, extensions: &[&str]) -> Vec<&'a str> {
    let paths = drop_in_paths(files, path, extensions);
    paths.iter().map(|it| &*files[it]).collect()
}

fn drop_in_paths(files: &Files, path: &str, extensions: &[&str]) -> Vec<String> {
    let directory = format!("{path}.d/");
    let is_read = |it: &str| {
        it == path
            || it.starts_with(&directory)
                && extensions
                    .iter()
                    .any(|end| it.to_lowercase().ends_with(end))
    };
    files.keys().filter(|it| is_read(it)).cloned().collect()
}
