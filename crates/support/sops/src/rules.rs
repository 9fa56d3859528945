//! `.sops.yaml`: the keys and the settings with which each file is encrypted.

use std::path::{Component, Path, PathBuf};
use std::{fmt, fs};

use nico_yaml::Node;
use regex::Regex;

use crate::encrypt::{self, failed};
use crate::error::Error;
use crate::metadata::{BY_KEY, Selection};
use crate::recipient::{Recipient, Recipients, is_native};
use crate::{fields, program};

const NAME: &str = ".sops.yaml";

/// With [`BY_KEY`], the fields of a rule that need no program.
const OWN_FIELDS: [&str; 4] = ["path_regex", "age", "key_groups", "mac_only_encrypted"];

/// The creation rules of a `.sops.yaml`.
///
/// The path of a file is absolute, or begins with the folder that was named to [`Self::find`] or [`Self::parse`],
/// or else is taken from the folder of the `.sops.yaml`. The file need not exist.
#[derive(Clone)]
pub struct Rules {
    /// The folder as it was named.
    start: PathBuf,
    /// The folder of the file, absolute.
    folder: PathBuf,
    text: String,
    rules: Vec<Node>,
    indent: usize,
}

impl Rules {
    /// The `.sops.yaml` in a folder, or the nearest above it.
    ///
    /// # Errors
    /// If it cannot be read, or has a mistake.
    pub fn find(folder: impl AsRef<Path>) -> Result<Option<Self>, Error> {
        let start = folder.as_ref();
        let absolute = absolute(start);
        let Some(folder) = absolute.ancestors().find(|it| it.join(NAME).exists()) else {
            return Ok(None);
        };
        let file = folder.join(NAME).display().to_string();
        let bytes = fs::read(folder.join(NAME)).map_err(|reason| Error::Unreadable {
            file: file.clone(),
            reason,
        })?;
        let text = nico_yaml::decode(&bytes).map_err(|it| it.in_file(&file))?;
        Ok(Some(Self {
            start: start.to_owned(),
            ..Self::parse(&text, folder)?
        }))
    }

    /// The rules in the text of the `.sops.yaml` that is, or will be, in this folder.
    ///
    /// # Errors
    /// If it has a mistake. One within a rule is found when the rule is used, as by SOPS.
    pub fn parse(text: &str, folder: impl AsRef<Path>) -> Result<Self, Error> {
        let folder = folder.as_ref();
        let documents = nico_yaml::read(text, &folder.join(NAME).display().to_string(), 1)?;
        let settings = documents.into_iter().next().unwrap_or_default();
        let indent = match settings.at("stores.yaml.indent") {
            None => 0,
            Some(indent) => (indent.text().and_then(|text| text.parse().ok()))
                .ok_or_else(|| Error::at(indent, "`indent` must be a number of spaces"))?,
        };
        Ok(Self {
            start: folder.to_owned(),
            folder: absolute(folder),
            text: text.to_owned(),
            rules: fields::list(&settings, "creation_rules")?.to_vec(),
            // As SOPS and Go's library take it.
            indent: match indent {
                0 => 4,
                2..=9 => indent,
                _ => 2,
            },
        })
    }

    /// The age recipients of the first rule for a file; none if no rule is for it.
    ///
    /// # Errors
    /// If that rule, or the `path_regex` of one before it, has a mistake.
    pub fn recipients(&self, path: &Path) -> Result<Option<Recipients>, Error> {
        self.rule(&self.name(path))?.map(recipients).transpose()
    }

    /// Encrypts the YAML or JSON of a file as `sops --encrypt` does, by the first rule for its path.
    ///
    /// Aliases and merge keys are resolved, and a comment after a value moves above it. A date without quotes
    /// stays the text that it is, where SOPS would add a time of day.
    ///
    /// # Errors
    /// If no rule is for the file, if the text is no mapping or is encrypted already, or if the rule needs the
    /// program `sops` and that fails.
    pub fn encrypt(&self, path: &Path, text: &str) -> Result<String, Error> {
        let file = self.name(path);
        let Some(rule) = self.rule(&file)? else {
            let rules = self.folder.join(NAME).display().to_string();
            return Err(Error::NoRule { file, rules });
        };
        let is_json = file.ends_with(".json");
        if !is_json && !file.ends_with(".yaml") && !file.ends_with(".yml") {
            let problem = "its name does not end in .yaml, .yml or .json; encrypt it with sops";
            return Err(failed(&file, problem));
        }
        let (names, selection) = (recipients(rule)?.age, Selection::of(rule)?);
        if let Some(reason) = beyond_us(rule, &names)?.or(is_json.then(|| "it is JSON".into())) {
            // The complaints of the program about a text may quote it.
            encrypt::read(text, &file)?;
            return program::encrypt(text, &file, &self.text)
                .map_err(|problem| failed(&file, &format!("{reason}; {problem}")));
        }
        let mut keys = Vec::new();
        for name in &names {
            let wrong = || {
                let name = Recipient::shorten(name);
                let advice = "use the output of `age-keygen -y age.key`";
                Error::at(rule, format!("{name} is not an age recipient; {advice}"))
            };
            keys.push((name.as_str(), Recipient::parse(name).ok_or_else(wrong)?));
        }
        if keys.is_empty() {
            let problem = format!("the rule for {file} has no key; add `age: PUBLIC_KEY`");
            return Err(Error::at(rule, problem));
        }
        encrypt::encrypt(text, &file, &keys, &selection, self.indent)
    }

    /// The path that rules are compared with.
    fn name(&self, path: &Path) -> String {
        let is_from_here = !self.start.as_os_str().is_empty() && path.starts_with(&self.start);
        let path = if is_from_here {
            absolute(path)
        } else {
            absolute(&self.folder.join(path))
        };
        let relative = path.strip_prefix(&self.folder).unwrap_or(&path);
        relative.display().to_string()
    }

    fn rule(&self, file: &str) -> Result<Option<&Node>, Error> {
        for rule in &self.rules {
            let pattern = Regex::new(fields::text(rule, "path_regex")?.unwrap_or_default());
            let wrong = |_| Error::at(rule, "`path_regex` is not a valid regular expression");
            if pattern.map_err(wrong)?.is_match(file) {
                return Ok(Some(rule));
            }
        }
        Ok(None)
    }
}

impl fmt::Debug for Rules {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut rules = formatter.debug_struct("Rules");
        rules.field("folder", &self.folder).finish_non_exhaustive()
    }
}

/// The path from the root, without dots. Links stay, as they do for SOPS.
fn absolute(path: &Path) -> PathBuf {
    let whole = std::path::absolute(Path::new(".").join(path));
    let mut clean = PathBuf::new();
    for part in whole.as_deref().unwrap_or(path).components() {
        if part != Component::ParentDir || !clean.pop() {
            clean.push(part);
        }
    }
    clean
}

/// Beside key groups, SOPS ignores the keys of the rule itself.
fn recipients(rule: &Node) -> Result<Recipients, Error> {
    let groups = match fields::list(rule, "key_groups")? {
        [] => std::slice::from_ref(rule),
        groups => groups,
    };
    let mut age: Vec<String> = Vec::new();
    for field in groups.iter().filter_map(|it| fields::field(it, "age")) {
        let items = if field.is_list() {
            field.items()
        } else {
            std::slice::from_ref(field)
        };
        for item in items {
            let wrong = || Error::at(item, "`age` must be a string or a list of strings");
            let text = item.text().ok_or_else(wrong)?;
            if text.to_ascii_uppercase().contains("AGE-SECRET-KEY") {
                let problem =
                    "a secret key is among the recipients; replace it with a new public key";
                return Err(Error::at(item, problem));
            }
            for name in text.split([',', '\n']).map(str::trim) {
                if !name.is_empty() && !age.iter().any(|known| known == name) {
                    age.push(name.to_owned());
                }
            }
        }
    }
    Ok(Recipients {
        age,
        is_shared: groups.len() > 1,
    })
}

/// The reason for which a rule with these age recipients needs the program.
fn beyond_us(rule: &Node, names: &[String]) -> Result<Option<String>, Error> {
    let groups = fields::list(rule, "key_groups")?;
    if groups.len() > 1 {
        return Ok(Some("its rule has several key groups".to_owned()));
    }
    for (key, value) in groups.iter().chain([rule]).flat_map(Node::fields) {
        if !value.is_empty() && !OWN_FIELDS.contains(&&**key) && !BY_KEY.contains(&&**key) {
            return Ok(Some(format!("its rule has `{key}`")));
        }
    }
    let foreign = names.iter().find(|name| !is_native(name));
    Ok(foreign.map(|name| format!("{} is not an `age-keygen` key", Recipient::shorten(name))))
}
