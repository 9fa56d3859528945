//! Comparison of the cluster with the inputs of onedr0p/cluster-template, from which its files were rendered.
//!
//! The inputs are `cluster.toml`, or formerly `cluster.yaml` and `nodes.yaml`. Compared are the nodes and the
//! address of Kubernetes' API. Times of files are not: Git does not keep them.

use nico_talos_config::Role;
use serde_json::Value;

use crate::files::Files;
use crate::node::{Disk, Node};
use crate::{search, yaml};

/// A warning for each input that says something else than the rendered files.
pub(crate) fn warnings(files: &Files, endpoint: &str, nodes: &[Node]) -> Vec<String> {
    let mut warnings = Vec::new();
    // The template renders into `talos/`. Further down, files of these names are something else.
    let Some(folder) =
        search::upwards(&files.folder, &files.root).find(|folder| folder.ends_with("talos"))
    else {
        return warnings;
    };
    for name in ["cluster.toml", "cluster.yaml", "nodes.yaml"] {
        let path = folder.with_file_name(name);
        if !path.is_file() {
            continue;
        }
        // The message of a parser might quote a token.
        let input = files.text(&path).ok().and_then(|text| match name {
            "cluster.toml" => toml::from_str(&text).ok(),
            _ => Some(
                yaml::parse(&text, name)
                    .ok()?
                    .first()
                    .map_or(Value::Null, yaml::Yaml::to_json),
            ),
        });
        let name = files.name(&path);
        match input.map(|input| differences(&input, endpoint, nodes)) {
            None => warnings.push(format!(
                "cannot parse {name}, so it is unknown whether the rendered files are up to date"
            )),
            Some(found) if found.is_empty() => {}
            Some(found) => warnings.push(format!(
                "{name} differs from the files rendered from it: {}. Run `nico bootstrap --until \
                 configure`, or remove the file if it is no longer used",
                found.join("; ")
            )),
        }
    }
    warnings
}

fn differences(input: &Value, endpoint: &str, nodes: &[Node]) -> Vec<String> {
    let mut found = Vec::new();
    let api = text(&input["kubernetes"]["api"]["addr"]).or(text(&input["cluster_api_addr"]));
    if let Some(api) = api.filter(|api| !endpoint.contains(&format!("//{api}:"))) {
        found.push(format!("the API address is {api}"));
    }
    let Some(declared) = input["nodes"].as_array() else {
        return found;
    };
    for wanted in declared {
        let Some(name) = text(&wanted["name"]) else {
            continue;
        };
        match nodes.iter().find(|node| node.name == name) {
            None => found.push(format!("it has the node {name}")),
            Some(node) => {
                let fields = other_fields(wanted, input, node);
                found.extend(
                    (!fields.is_empty()).then(|| format!("{} of {name}", fields.join(", "))),
                );
            }
        }
    }
    for node in nodes {
        if !declared.iter().any(|wanted| wanted["name"] == node.name) {
            found.push(format!("it lacks the node {}", node.name));
        }
    }
    found
}

/// The fields of a node in the input that are set and differ.
fn other_fields(wanted: &Value, input: &Value, node: &Node) -> Vec<&'static str> {
    let schematic = text(&wanted["schematic_id"]).or(text(&input["talos"]["schematic_id"]));
    let is_disk =
        |name| matches!(&node.disk, Some(Disk::Path(disk) | Disk::Serial(disk)) if disk == name);
    let is_controller = node.role == Role::ControlPlane;
    let agreements = [
        (
            "address",
            text(&wanted["address"]).map(|one| node.addresses.iter().any(|own| own == one)),
        ),
        (
            "controller",
            wanted["controller"].as_bool().map(|is| is == is_controller),
        ),
        ("disk", text(&wanted["disk"]).map(is_disk)),
        (
            "mac_addr",
            text(&wanted["mac_addr"]).map(|mac| node.macs.contains(&mac.to_lowercase())),
        ),
        (
            "schematic_id",
            schematic.map(|id| node.installer.schematic() == Some(id)),
        ),
        (
            "secureboot",
            wanted["secureboot"]
                .as_bool()
                .map(|is| is == node.installer.is_secure_boot()),
        ),
    ];
    let others = agreements
        .into_iter()
        .filter(|(_, agrees)| *agrees == Some(false));
    others.map(|(field, _)| field).collect()
}

fn text(value: &Value) -> Option<&str> {
    value.as_str().filter(|text| !text.is_empty())
}
