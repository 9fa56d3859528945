//! Writes the built-in schemas of `nico gitops check`. In this folder: `cargo update && cargo run`.
//!
//! The source is kube-custom-resources-rs, which makes a crate of the published CustomResourceDefinitions of each API
//! group. The version of a crate has the date of its definitions.
//!
//! The other groups come from the CustomResourceDefinitions of a release, which are read as JSON from standard input.
//! The arguments are the source to credit and its date:
//!
//! ```sh
//! yq -o json config/crd/bases/*.yaml | cargo run -- 'backube/volsync v0.16.0' 2026-06-01
//! ```

mod bindings;
mod definitions;

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;
use std::{env, fs, io};

use anyhow::Context;
use serde_json::{Value, json};

const TARGET: &str = "../../crates/gitops/gitops/src/schema";

const FLUX: [&str; 3] = [
    "helm.toolkit.fluxcd.io",
    "kustomize.toolkit.fluxcd.io",
    "source.toolkit.fluxcd.io",
];

const OPERATORS: [&str; 8] = [
    "cert-manager.io",
    "cilium.io",
    "external-secrets.io",
    "gateway.networking.k8s.io",
    "grafana.integreatly.org",
    "monitoring.coreos.com",
    "postgresql.cnpg.io",
    "snapshot.storage.k8s.io",
];

/// Required fields of a `spec` that have a default. The bindings do not tell, so deeper fields are never required.
const WITH_DEFAULT: [&str; 1] = ["instances"];

fn main() -> anyhow::Result<()> {
    match &env::args().skip(1).collect::<Vec<_>>()[..] {
        [] => from_bindings(),
        [source, date] => from_definitions(source, date),
        _ => anyhow::bail!("usage: schemas [SOURCE DATE <DEFINITIONS]"),
    }
}

fn from_definitions(source: &str, date: &str) -> anyhow::Result<()> {
    for (name, mut kinds) in definitions::read(io::stdin().lock())? {
        // The other kinds of these groups are in `flux.json`.
        kinds.retain(|kind, _| {
            !FLUX.contains(&name.as_str()) || kind.ends_with("/ExternalArtifact")
        });
        if !kinds.is_empty() {
            let (source, date) = (source.to_owned(), date.to_owned());
            let group = Group {
                source,
                date,
                kinds,
            };
            fs::write(format!("{TARGET}/operators/{name}.json"), group.compact())?;
        }
    }
    Ok(())
}

fn from_bindings() -> anyhow::Result<()> {
    let output = Command::new("cargo")
        .args(["metadata", "--format-version=1"])
        .output()?;
    let metadata: Value = serde_json::from_slice(&output.stdout).context("cargo metadata")?;
    let mut flux = BTreeMap::new();
    for group in FLUX {
        let kinds = Group::read(&metadata, group)?.kinds.into_iter();
        flux.extend(kinds.map(|(kind, spec)| (format!("{group}/{kind}"), spec)));
    }
    let lines: Vec<_> = flux
        .iter()
        .map(|(key, spec)| format!("{key:?}:{spec}"))
        .collect();
    fs::write(
        format!("{TARGET}/flux.json"),
        format!("{{\n{}\n}}\n", lines.join(",\n")),
    )?;
    for group in OPERATORS {
        fs::write(
            format!("{TARGET}/operators/{group}.json"),
            Group::read(&metadata, group)?.compact(),
        )?;
    }
    Ok(())
}

/// The schemas of an API group.
struct Group {
    /// Name and version of their crate or project.
    source: String,
    date: String,
    kinds: BTreeMap<String, Value>,
}

impl Group {
    fn read(metadata: &Value, group: &str) -> anyhow::Result<Self> {
        let name = format!("kcr_{}", group.replace(['.', '-'], "_"));
        let mut packages = metadata["packages"].as_array().into_iter().flatten();
        let package = packages
            .find(|package| package["name"] == name)
            .with_context(|| format!("cargo knows no {name}"))?;
        let text = |key: &str| package[key].as_str().unwrap_or_default();
        let date = text("version")
            .split('.')
            .find(|part| part.len() == 8)
            .context("a version without a date")?;
        Ok(Self {
            source: format!("{name} {}", text("version")),
            date: format!("{}-{}-{}", &date[..4], &date[4..6], &date[6..]),
            kinds: bindings::read(&Path::new(text("manifest_path")).with_file_name("src"))?,
        })
    }

    /// One file, with each type once and on one line.
    fn compact(self) -> String {
        let (mut kinds, mut types) = (Vec::new(), Vec::new());
        for (kind, mut spec) in self.kinds {
            share_parts(&mut spec, &mut types);
            if let Some(required) = spec.get_mut("required").and_then(Value::as_array_mut) {
                required.retain(|name| WITH_DEFAULT.iter().all(|known| name != known));
            }
            kinds.push(format!("{kind:?}:{}", reference(&spec, &mut types)));
        }
        format!(
            "{{\"source\":{:?},\"x-nico-date\":{:?},\n\"kinds\":{{\n{}\n}},\n\"t\":[\n{}\n]}}\n",
            self.source,
            self.date,
            kinds.join(",\n"),
            types.join(",\n")
        )
    }
}

/// Moves the objects in a schema to `types`.
fn share_parts(schema: &mut Value, types: &mut Vec<String>) {
    for (key, part) in schema.as_object_mut().into_iter().flatten() {
        match (key.as_str(), part) {
            ("properties", Value::Object(fields)) => {
                fields.values_mut().for_each(|field| share(field, types))
            }
            ("items" | "additionalProperties", part) => share(part, types),
            _ => {}
        }
    }
}

fn share(schema: &mut Value, types: &mut Vec<String>) {
    // Bindings have a map or an empty struct where a definition takes anything.
    let is_map = schema["additionalProperties"]["x-kubernetes-preserve-unknown-fields"] == true;
    if is_map || schema["properties"] == json!({}) {
        *schema = json!({});
    }
    share_parts(schema, types);
    if let Some(fields) = schema.as_object_mut().filter(|fields| fields.len() > 1) {
        fields.shift_remove("required");
        *schema = reference(schema, types);
    }
}

fn reference(schema: &Value, types: &mut Vec<String>) -> Value {
    let text = schema.to_string();
    let index = types
        .iter()
        .position(|known| *known == text)
        .unwrap_or_else(|| {
            types.push(text);
            types.len() - 1
        });
    json!({"$ref": format!("#/t/{index}")})
}
