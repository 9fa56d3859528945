//! The template's own schema and plugin, as far as their text tells. Neither is run.
//!
//! People add fields and change defaults there, and the template itself moves on.

use nico_yaml::{Node, Value};

use crate::error::Error;
use crate::folder::Folder;
use crate::generation::Generation;
use crate::starter;

/// The texts; each is empty if its file is not there.
#[derive(Clone)]
pub(crate) struct Own {
    pub(super) generation: Generation,
    /// CUE or Python.
    pub(super) schema: String,
    pub(super) plugin: String,
}

impl Own {
    pub(super) fn read(folder: &Folder, generation: Generation) -> Result<Self, Error> {
        let mut schema = String::new();
        for name in generation.schemas() {
            schema.extend(folder.text(name)?);
        }
        let plugin = folder.text(&generation.plugin())?.unwrap_or_default();
        Ok(Self {
            generation,
            schema,
            plugin,
        })
    }

    /// True if the template knows a field of this name.
    pub(super) fn declares(&self, key: &str) -> bool {
        self.declarations(key).next().is_some()
            || self.plugin.contains(&format!("setdefault('{key}'"))
    }

    /// True if the validator has a computed value of this name. The inputs cannot set those.
    pub(super) fn computes(&self, key: &str) -> bool {
        self.schema.contains(&format!("def {key}(self"))
    }

    /// True if the validator lets this field be `None` until it has seen the others.
    pub(super) fn defers(&self, key: &str) -> bool {
        self.declarations(key).any(|rest| rest.contains("| None"))
    }

    /// True if VLAN tags and AS numbers may be written without quotes.
    pub(super) fn takes_numbers(&self) -> bool {
        self.schema.contains("def _bounded_int(")
    }

    /// True if templates see this field as `None` where it is left out, and not as undefined.
    pub(crate) fn gives_none(&self, key: &str) -> bool {
        self.schema.contains("model_dump(mode=\"json\")") && self.declares(key)
    }

    /// True if the template may give this name a value where the inputs give none.
    pub(crate) fn may_compute(&self, key: &str) -> bool {
        let is_optional = |rest: &str| {
            rest.starts_with('?') || rest.ends_with("= None") || rest.contains("default=None")
        };
        // The schema of `cluster.yaml` only validates.
        let has_default =
            self.generation != Generation::Yaml && !self.declarations(key).all(is_optional);
        let mentions = [
            format!("'{key}'"),
            format!("\"{key}\""),
            format!("def {key}("),
        ];
        has_default
            || self.computes(key)
            || mentions.iter().any(|mention| self.plugin.contains(mention))
    }

    /// What follows the key in the schema's lines `key: …` and `key?: …`.
    fn declarations<'a>(&'a self, key: &'a str) -> impl Iterator<Item = &'a str> {
        let lines = self.schema.lines();
        let rests = lines.filter_map(move |line| line.trim().strip_prefix(key));
        rests.filter(|rest| rest.starts_with(':') || rest.starts_with("?:"))
    }

    /// The plugin's lines `data.setdefault('field', LITERAL)`. Python's literals are YAML too.
    pub(super) fn defaults(&self) -> Vec<(String, Node)> {
        let lines = self.plugin.lines().enumerate();
        let defaults = lines.filter_map(|(index, line)| {
            let arguments = line
                .strip_prefix("        data.setdefault('")?
                .trim_end()
                .strip_suffix(')')?;
            let (key, literal) = arguments
                .split_once("', ")
                .filter(|(_, literal)| !literal.contains('('))?;
            let value = nico_yaml::read(literal, &self.generation.plugin(), index + 1)
                .ok()?
                .pop()?;
            let is_literal =
                literal.starts_with(['\'', '"', '[']) || matches!(value.value, Value::Plain(_));
            is_literal.then(|| (key.to_owned(), value))
        });
        defaults.collect()
    }

    /// The SSH host keys that come with the template, one on each line. In its Python each is a string of its own.
    pub(super) fn host_keys(&self) -> String {
        if self.generation == Generation::Starter {
            return starter::KNOWN_HOSTS.trim().to_owned();
        }
        let is_key = |text: &&str| {
            let words: Vec<_> = text.split(' ').collect();
            matches!(words[..], [_, _, key] if key.starts_with("AAAA"))
        };
        let texts = [&self.plugin, &self.schema].into_iter();
        let keys = texts
            .flat_map(|text| text.split(['\'', '"', '\n']))
            .filter(is_key);
        keys.map(|key| key.trim_end_matches("\\n"))
            .collect::<Vec<_>>()
            .join("\n")
    }
}
