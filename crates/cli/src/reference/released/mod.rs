//! Checks the compatibility promise: everything that a release had still exists.
//!
//! `names.txt` lists the released commands, flags, environment variables, CRD fields with their enum
//! values, reasons, and metrics with their labels. `items.rs` imports the released items at crate
//! roots. Lines are only ever added: `NICO_RECORD_RELEASE=1` adds today's names when a release is made.

mod items;

use std::collections::BTreeSet;
use std::fs;

use clap::Command;
use serde_json::Value;

const FILE: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/src/reference/released/names.txt"
);

#[test]
fn every_released_name_still_exists() {
    let text = fs::read_to_string(FILE).unwrap();
    let released = BTreeSet::from_iter(text.lines().map(str::to_owned));
    assert!(released.len() > 1000, "the list is incomplete");
    let current = current_names();
    let lost = Vec::from_iter(released.difference(&current));
    assert!(lost.is_empty(), "keep these as aliases: {lost:#?}");
    if std::env::var_os("NICO_RECORD_RELEASE").is_some() {
        fs::write(FILE, Vec::from_iter(current).join("\n") + "\n").unwrap();
    }
}

fn current_names() -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    let mut root = crate::command().disable_help_subcommand(true);
    root.build();
    add_command(&mut names, "nico", &root);
    for (_, crd) in nico_api::crds::all() {
        let schema = serde_json::to_value(&crd.spec.versions[0].schema).expect("a schema is JSON");
        add_fields(&mut names, &crd.spec.names.kind, &schema["openAPIV3Schema"]);
    }
    for (kind, reason, _) in nico_api::reason::all() {
        names.insert(format!("reason {kind} {reason}"));
    }
    add_metrics(&mut names);
    names
}

fn add_command(names: &mut BTreeSet<String>, path: &str, command: &Command) {
    names.insert(format!("command {path}"));
    for argument in command.get_arguments() {
        let long = argument.get_long().into_iter();
        let long = long.chain(argument.get_all_aliases().unwrap_or_default());
        names.extend(long.map(|name| format!("flag {path} --{name}")));
        let short = argument.get_short().into_iter();
        let short = short.chain(argument.get_all_short_aliases().unwrap_or_default());
        names.extend(short.map(|letter| format!("flag {path} -{letter}")));
        let variable = argument.get_env();
        names.extend(variable.map(|name| format!("variable {path} {}", name.display())));
    }
    for subcommand in command.get_subcommands() {
        for name in subcommand.get_all_aliases().chain([subcommand.get_name()]) {
            add_command(names, &format!("{path} {name}"), subcommand);
        }
    }
}

fn add_fields(names: &mut BTreeSet<String>, path: &str, schema: &Value) {
    let values = schema["enum"].as_array().into_iter().flatten();
    let values = values.filter_map(Value::as_str);
    names.extend(values.map(|value| format!("value {path} {value}")));
    for (name, field) in schema["properties"].as_object().into_iter().flatten() {
        names.insert(format!("field {path}.{name}"));
        add_fields(names, &format!("{path}.{name}"), field);
    }
    for element in [&schema["items"], &schema["additionalProperties"]] {
        if element.is_object() {
            add_fields(names, path, element);
        }
    }
}

/// Reads the reference page, which other tests compare with the metrics that are served.
fn add_metrics(names: &mut BTreeSet<String>) {
    for row in super::metrics::page().replace('`', "").lines() {
        let cells = Vec::from_iter(row.split('|').map(str::trim));
        let ["", name, kind, labels, ..] = cells[..] else {
            continue;
        };
        if ["counter", "gauge", "histogram", "info"].contains(&kind) {
            names.insert(format!("metric {name} {kind}"));
            let labels = labels.split(", ").filter(|label| !label.is_empty());
            names.extend(labels.map(|label| format!("label {name} {label}")));
        }
    }
}
