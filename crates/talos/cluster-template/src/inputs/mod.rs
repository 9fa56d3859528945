//! The files that a person fills in: read, validated, and completed to the data of the templates.
//!
//! [`fields`] lists the fields, [`schema`] checks each with [`forms`], [`derived`] computes the rest, and
//! [`relations`] holds the rules between them. [`own`] reads what the template adds to them.

mod derived;
mod fields;
mod forms;
mod own;
mod relations;
mod schema;
#[cfg(test)]
mod tests;
mod values;

use std::collections::BTreeSet;

use nico_yaml::Origin;
use nico_yaml::{Node, Value};
use serde_json::Value as Json;

pub(crate) use self::derived::nth_host;
pub(crate) use self::own::Own;
use self::schema::Schema;
use self::values::Values;
use crate::error::{Error, Mistake};
use crate::folder::Folder;
use crate::settings::{self, Settings};
use crate::tree;

/// The data of the templates. It has no `Debug`, because it holds tokens.
pub(crate) struct Inputs {
    pub(crate) data: Json,
    /// The paths of all fields that NICO knows, also of those that are left out; `nodes[]` is any node.
    pub(crate) known: Vec<&'static str>,
    pub(crate) own: Own,
    /// The data of further files that the settings name. It is not validated.
    pub(crate) further: Vec<(String, Json)>,
}

impl Inputs {
    pub(crate) fn read(folder: &Folder, settings: &Settings) -> Result<Self, Error> {
        let generation = settings.generation;
        let (mut files, mut further, mut mistakes) = (Vec::new(), Vec::new(), Vec::new());
        for name in &settings.data {
            let is_input = generation.inputs().contains(&name.as_str());
            if ![".toml", ".yaml", ".yml", ".json"]
                .iter()
                .any(|end| name.ends_with(end))
            {
                let message =
                    format!("{name} is not a TOML, YAML or JSON file; NICO reads no other formats");
                mistakes.push(Mistake::new(settings::FILE, 0, "data", message));
                continue;
            }
            let missing = || {
                Mistake::new(
                    name,
                    0,
                    "",
                    format!(
                        "this file is listed in {} but does not exist; create it",
                        settings::FILE
                    ),
                )
            };
            let text = folder.text(name)?.ok_or_else(missing);
            match text.and_then(|text| tree::parse(name, &text)) {
                Ok(file) if is_input => files.push(file),
                Ok(file) => further.extend(
                    file.fields()
                        .iter()
                        .map(|(key, node)| (key.clone(), node.to_json())),
                ),
                Err(mistake) => mistakes.push(mistake),
            }
        }
        Error::unless_empty(mistakes)?;
        let inputs = Self::validate(&files, Own::read(folder, generation)?)?;
        Ok(Self { further, ..inputs })
    }

    fn validate(files: &[Node], own: Own) -> Result<Self, Error> {
        let generation = own.generation;
        // makejinja makes one table of all files; the later one wins.
        let top = files
            .iter()
            .rev()
            .flat_map(Node::fields)
            .cloned()
            .chain(own.defaults());
        let mut seen = BTreeSet::new();
        let top = top.filter(|(key, _)| seen.insert(key.clone())).collect();
        let mut values = Values::default();
        for (path, file) in [
            ("", generation.inputs().first()),
            ("nodes", generation.inputs().last()),
        ] {
            values
                .places
                .extend(file.map(|file| (path.to_owned(), Origin::new(file, 0))));
        }
        let (fields, names) = (fields::of(&own), fields::names(generation));
        let schema = Schema {
            fields: &fields,
            own: &own,
        };
        values.data = schema.table(&Value::Map(top).into(), "", "", &mut values);
        values
            .places
            .retain(|_, place| *place.file != generation.plugin());
        derived::add(&mut values, &own, names);
        relations::check(&mut values, &own, names);
        derived::finish(&mut values, &own, names);
        Error::unless_empty(values.mistakes)?;
        Ok(Self {
            data: values.data,
            known: fields.iter().map(|field| field.0).collect(),
            own,
            further: Vec::new(),
        })
    }

    /// The texts that must not be shown: those of fields whose names speak of a secret, and passwords in URLs.
    pub(crate) fn secrets(&self) -> Vec<String> {
        let mut secrets = Vec::new();
        collect_secrets(&self.data, false, &mut secrets);
        for (name, value) in &self.further {
            collect_secrets(value, names_secret(name), &mut secrets);
        }
        secrets
    }
}

fn names_secret(name: &str) -> bool {
    let name = name.to_lowercase();
    ["token", "secret", "passw", "key", "credential"]
        .iter()
        .any(|word| name.contains(word))
}

fn collect_secrets(value: &Json, is_secret: bool, secrets: &mut Vec<String>) {
    match value {
        Json::String(text) if is_secret => secrets.push(text.clone()),
        Json::String(text) => secrets.extend(relations::credentials(text).map(str::to_owned)),
        Json::Array(items) => items
            .iter()
            .for_each(|item| collect_secrets(item, is_secret, secrets)),
        Json::Object(fields) => {
            for (name, value) in fields {
                collect_secrets(value, is_secret || names_secret(name), secrets);
            }
        }
        Json::Null | Json::Bool(_) | Json::Number(_) => {}
    }
}
