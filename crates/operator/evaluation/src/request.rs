//! The inputs and the result of an evaluation.

use std::collections::BTreeSet;

use nico_process::{Command, Redactor};
use serde::{Deserialize, Serialize};

/// A flake, and the details to read from each of its systems.
#[derive(Clone, Copy)]
pub struct Flake<'a> {
    /// The flake reference. It must stay readable until the call that received it returns.
    pub url: &'a str,
    /// Identifies the content of the flake, including its revision. Flakes with the same digest share results.
    pub digest: &'a str,
    /// A Nix function `name: system: …` whose result can be converted to JSON.
    pub details: &'a str,
    /// Gives a command access to private inputs, and returns the redactor for its error output.
    pub authorize: &'a (dyn Fn(&mut Command) -> Redactor + Sync),
}

impl<'a> Flake<'a> {
    /// Describes a flake that needs no credentials and does not change while the evaluator exists.
    pub fn new(url: &'a str, details: &'a str) -> Self {
        Self {
            url,
            digest: url,
            details,
            authorize: &|_| Redactor::default(),
        }
    }
}

/// A request for one output.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    /// The name of the output in `nixosConfigurations`.
    pub output: String,
    /// Whether to evaluate `config.system.build.diskoScript` too.
    pub disk_layout: bool,
    /// Outputs of the same flake that will probably be requested soon. They fill up groups.
    pub expected: BTreeSet<String>,
}

impl Request {
    /// Requests only the system and its details.
    pub fn new(output: &str) -> Self {
        Self {
            output: output.to_owned(),
            disk_layout: false,
            expected: BTreeSet::new(),
        }
    }
}

/// The result for one output.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Evaluated {
    /// The store path of the system's derivation.
    pub derivation: String,
    /// The store path of the disko script's derivation, if it was requested and the system has one.
    pub disk_layout: Option<String>,
    /// The result of [`Flake::details`].
    pub details: serde_json::Value,
}

/// A result as Nix prints it and the cache stores it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Entry {
    pub(crate) evaluated: Evaluated,
    /// Whether the disk layout was requested.
    pub(crate) includes_layout: bool,
    /// A file in the store that refers to the derivations. Unlike a derivation, it can be made a garbage
    /// collector root with the same command in every version of Nix.
    pub(crate) holder: String,
}

impl Entry {
    /// Returns the result, unless a disk layout is required and was not evaluated.
    pub(crate) fn answer(&self, disk_layout: bool) -> Option<Evaluated> {
        (self.includes_layout || !disk_layout).then(|| Evaluated {
            disk_layout: self.evaluated.disk_layout.clone().filter(|_| disk_layout),
            ..self.evaluated.clone()
        })
    }
}
