//! Checks the compatibility promise: everything that a release had still exists.
//!
//! `names.txt` has one line for each released name, which starts with the kind of the name. `scripts/record-release`
//! writes it. A name may go only if an upgrade step in `CHANGELOG.md` has it.

mod source;

use std::collections::BTreeSet;
use std::fs;

use clap::{Command, CommandFactory};
use nico_api::kubernetes_cluster::Endpoint;
use nico_cluster_plan::plan::topology::{self, MachineEntry, Topology};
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
    let changelog =
        fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../../CHANGELOG.md")).unwrap();
    let steps = changelog
        .split("\n#")
        .find(|it| it.starts_with("## Upgrade"))
        .unwrap();
    let lost = Vec::from_iter(
        released
            .difference(&current)
            .filter(|it| !has_step(it, steps)),
    );
    assert!(
        lost.is_empty(),
        "keep these names, or put the upgrade step of each in CHANGELOG.md: {lost:#?}"
    );
    if std::env::var_os("NICO_RECORD_RELEASE").is_some() {
        fs::write(FILE, Vec::from_iter(current).join("\n") + "\n").unwrap();
    }
}

/// Whether the name, or the command that it belongs to, is in a list item that says that it is gone.
fn has_step(line: &str, steps: &str) -> bool {
    let name = line.split_once(' ').map_or(line, |(_kind, name)| name);
    let items = steps.split("\n- ").filter(|it| it.contains(" gone"));
    // The first column of a table has the former names.
    let former = items
        .flat_map(str::lines)
        .filter_map(|it| it.split('|').find(|it| it.contains('`')));
    let mut spans = former.flat_map(|it| it.split('`').skip(1).step_by(2));
    spans.any(|span| {
        span.contains(' ') && name.starts_with(&format!("{span} "))
            || name == span
            || [' ', '.']
                .iter()
                .any(|it| name.ends_with(&format!("{it}{span}")))
    })
}

#[test]
fn only_a_step_about_its_removal_lets_a_name_go() {
    let steps =
        "\n- These are gone:\n  | `nico a` | `nico b` |\n- `spec.c` is gone.\n- Run `nico d`.";
    for (line, may_go) in [
        ("command nico a", true),
        ("flag nico a --all", true),
        ("field Machine.spec.c", true),
        ("command nico all", false),
        ("command nico b", false),
        ("command nico d", false),
    ] {
        assert_eq!(has_step(line, steps), may_go, "{line}");
    }
}

fn current_names() -> BTreeSet<String> {
    let mut names = source::names();
    for (name, root) in [
        ("nico", crate::command()),
        ("kaput-not", crate::Mesh::command()),
    ] {
        let mut root = root.disable_help_subcommand(true);
        root.build();
        add_command(&mut names, name, &root);
    }
    for (_, crd) in [nico_api::crds::all(), nico_api::crds::server_only()].concat() {
        let (version, kind) = (&crd.spec.versions[0], &crd.spec.names.kind);
        let short_names = crd.spec.names.short_names.iter().flatten();
        for name in short_names.chain([&crd.spec.names.plural]) {
            names.insert(format!(
                "resource {}/{} {kind} {name}",
                crd.spec.group, version.name
            ));
        }
        let schema = serde_json::to_value(&version.schema).expect("a schema is JSON");
        add_fields(&mut names, kind, &schema["openAPIV3Schema"], &schema, &[]);
    }
    for (file, text) in super::schemas::pages().unwrap() {
        let schema = text.parse().unwrap();
        let path = format!("nico {} ", file.trim_end_matches(".schema.json"));
        add_fields(&mut names, &path, &schema, &schema, &[]);
    }
    for (kind, reason, _) in nico_api::reason::all() {
        names.insert(format!("reason {kind} {reason}"));
    }
    add_metrics(&mut names);
    add_topology(&mut names);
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
        for value in argument.get_possible_values() {
            let flag = argument.get_long().map_or_default(|it| format!(" --{it}"));
            names.extend(
                value
                    .get_name_and_aliases()
                    .map(|it| format!("value {path}{flag} {it}")),
            );
        }
        let variable = argument.get_env();
        names.extend(variable.map(|name| format!("variable {path} {}", name.display())));
    }
    for subcommand in command.get_subcommands() {
        for name in subcommand.get_all_aliases().chain([subcommand.get_name()]) {
            add_command(names, &format!("{path} {name}"), subcommand);
        }
    }
}

/// `root` has the definitions that `schema` refers to. `entered` lists those on the way here, because some are recursive.
fn add_fields(
    names: &mut BTreeSet<String>,
    path: &str,
    schema: &Value,
    root: &Value,
    entered: &[&str],
) {
    if let Some(reference) = schema["$ref"].as_str().filter(|it| !entered.contains(it)) {
        let definition = root.pointer(&reference[1..]).unwrap();
        add_fields(
            names,
            path,
            definition,
            root,
            &[entered, &[reference]].concat(),
        );
    }
    let list = |key| schema[key].as_array().into_iter().flatten();
    let values = list("enum")
        .chain([&schema["const"]])
        .filter_map(Value::as_str);
    names.extend(values.map(|value| format!("value {path} {value}")));
    for (name, field) in schema["properties"].as_object().into_iter().flatten() {
        names.insert(format!("field {path}.{name}"));
        add_fields(names, &format!("{path}.{name}"), field, root, entered);
    }
    let variants = ["allOf", "anyOf", "oneOf"].into_iter().flat_map(list);
    for part in variants.chain([&schema["items"], &schema["additionalProperties"]]) {
        if part.is_object() {
            add_fields(names, path, part, root, entered);
        }
    }
}

fn add_topology(names: &mut BTreeSet<String>) {
    let endpoint = Endpoint {
        host: String::new(),
        port: 443,
        virtual_ip: true,
    };
    let topology = Topology {
        startup_taint: true,
        endpoint: Some(endpoint),
        ..Topology::default()
    };
    let text = topology::with_join(&topology.to_nix(), &MachineEntry::default());
    let words = Vec::from_iter(text.split_whitespace());
    let attributes = words.windows(2).filter(|it| it[1] == "=");
    names.extend(attributes.map(|it| format!("attribute cluster.nix {}", it[0])));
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
