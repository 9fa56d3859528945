//! Compares the settings of two control plane systems that act on the whole cluster.
//!
//! - `table`: the settings, with their reasons
//! - `configuration`: their values in a system; `unit`: the command line of a service

mod configuration;
mod table;
#[cfg(test)]
mod tests;
mod unit;

use std::collections::BTreeMap;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use nico_api::settings::{Risk, SettingChange};

use configuration::Configuration;
use table::{Class, Setting, TABLE};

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
        let [from, to] = [&old, &new].map(|it| it.value(setting));
        // Once k3s has etcd data, it uses it with or without a flag.
        if from == to || (&*from, &*to) == ("etcd", "SQLite") {
            return None;
        }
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
                Some(_) => format!("{name} changes from {from:.100} to {to:.100}"),
                // These values may be long, or contain secrets.
                None => format!("{name} changes"),
            },
            risk,
            restarts_workers: setting.restarts_workers,
        })
    };
    TABLE.iter().filter(applies).filter_map(change).collect()
}

/// Returns the changes in the output of [`script::read_settings`](crate::script::read_settings).
pub fn changes_in(output: &str) -> Vec<SettingChange> {
    let [old, new] = ["running-file: ", "staged-file: "].map(|key| {
        let file = |line: &str| {
            let (content, path) = line.strip_prefix(key)?.split_once(' ')?;
            let content = BASE64_STANDARD.decode(content).ok()?;
            Some((
                path.to_owned(),
                String::from_utf8_lossy(&content).into_owned(),
            ))
        };
        output.lines().filter_map(file).collect()
    });
    changes(&old, &new)
}

/// The text of a file, and then those of its drop-ins with one of these extensions.
fn with_drop_ins<'a>(files: &'a Files, path: &str, extensions: &[&str]) -> Vec<&'a str> {
    let directory = format!("{path}.d/");
    let is_read = |it: &str| {
        it == path
            || it.starts_with(&directory)
                && extensions
                    .iter()
                    .any(|end| it.to_lowercase().ends_with(end))
    };
    files
        .iter()
        .filter(|it| is_read(it.0))
        .map(|it| &**it.1)
        .collect()
}
