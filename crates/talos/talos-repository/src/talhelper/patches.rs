//! Patches and file contents of talhelper: inline, or `@path`.

use nico_talos_config::Patch;
use nico_template::Context;
use nico_yaml::Origin;

use super::variables::Variables;
use crate::error::Error;
use crate::files::{Content, Files};
use crate::yaml::{self, Checked as _, Value, Yaml};

/// A patch before templates and variables, which may differ between nodes.
pub(super) enum Source {
    /// The text in `talconfig.yaml`, whose variables are substituted already.
    Inline(Yaml),
    /// A file's name and text.
    Plain(String, String),
    /// The documents of a file that is named without `@`. Talos reads it, without templates or variables.
    Literal(Vec<Yaml>),
    Decrypted(Vec<Yaml>),
}

impl Source {
    /// Reads an item of `patches`. The items of `extraManifests` are paths with or without `@`.
    pub(super) fn read(item: &Yaml, is_path: bool, files: &mut Files) -> Result<Self, Error> {
        let text = item.text().ok_or_else(|| {
            item.invalid(
                "a patch must be a string: use `- |-` followed by its text, or `- \"@path\"`",
            )
        })?;
        // The rule of Talos' `LoadPatches`: the text of a patch has a space or a line end, or is JSON.
        let is_name =
            !text.is_empty() && !text.contains([' ', '\n']) && !text.starts_with(['@', '[', '{']);
        if is_name && !is_path {
            return Ok(match referenced(item, text, files)? {
                (name, Content::Plain(text)) => Self::Literal(yaml::parse(&text, &name)?),
                (_, Content::Decrypted(decrypted)) => Self::Decrypted(decrypted.documents),
            });
        }
        let Some(path) = text.strip_prefix('@').or(is_path.then_some(text)) else {
            if is_empty(text) {
                files.warn(format!("{}: the patch is empty", item.place()));
            }
            return Ok(Self::Inline(item.clone()));
        };
        let (name, content) = referenced(item, path, files)?;
        Ok(match content {
            Content::Decrypted(decrypted) => Self::Decrypted(decrypted.documents),
            Content::Plain(text) => {
                if is_empty(&text) {
                    files.warn(format!("{name}: the patch is empty"));
                }
                Self::Plain(name, text)
            }
        })
    }

    /// The patch after templates and then, if there are any, variables.
    pub(super) fn to_patch(
        &self,
        context: &mut Context<'_>,
        variables: Option<&Variables>,
    ) -> Result<Patch, Error> {
        let (text, start, variables) = match self {
            Self::Inline(item) => (item.as_text()?, item.place(), None),
            Self::Plain(name, text) => (text.as_str(), Origin::new(name, 1), variables),
            Self::Literal(documents) => return Ok(Patch::from_documents(documents.clone())?),
            Self::Decrypted(documents) => {
                let mut documents = documents.clone();
                for document in &mut documents {
                    document.walk(&mut |node| expand_secret(node, context))?;
                    if let Some(variables) = variables {
                        variables.in_document(document, &mut context.secrets)?;
                    }
                }
                return Ok(Patch::from_documents(documents)?.secret());
            }
        };
        let expanded = nico_template::expand(text, &start, context)?;
        let text = match variables {
            Some(variables) => variables
                .in_file(&expanded.text, &start.file, &mut context.secrets)
                .map_err(|error| crate::template::located(&expanded, error))?,
            None => expanded.text.clone(),
        };
        Ok(Patch::from_documents(crate::template::parse(
            &expanded,
            &text,
            &start.file,
        )?)?)
    }
}

/// What talhelper makes of a file that YAML reads as unquoted text: it joins the lines of each
/// paragraph, and writes several paragraphs as a block.
fn folded(text: &str, documents: &[Yaml]) -> Option<String> {
    let mut lines = text.lines().map(str::trim);
    let first = lines.find(|line| !line.is_empty() && !line.starts_with('#'))?;
    let [document] = documents else {
        return None;
    };
    let value = document
        .text()
        .filter(|_| !first.starts_with(['"', '\'', '|', '>', '!', '&']))?;
    if !value.contains('\n') {
        return Some(format!("{value}\n"));
    }
    let lines = value
        .lines()
        .map(|line| format!("  {line}").trim_end().to_owned() + "\n");
    Some(format!("|-\n{}", String::from_iter(lines)))
}

fn is_empty(text: &str) -> bool {
    yaml::parse(text, "").is_ok_and(|documents| documents.is_empty())
}

/// Runs the template in a decrypted value. An error does not quote it.
fn expand_secret(node: &mut Yaml, context: &mut Context<'_>) -> Result<(), Error> {
    if let Some(text) = node.text().filter(|text| text.contains("{{")) {
        let expanded = nico_template::expand(text, &node.place(), context);
        let expanded = expanded.map_err(|_| node.unsupported("the template in this value"))?;
        *node = node.with_text(expanded.text);
    }
    Ok(())
}

fn referenced(item: &Yaml, path: &str, files: &Files) -> Result<(String, Content), Error> {
    let path = files.folder.join(path.trim());
    match files.content(&path) {
        Ok(content) => Ok((files.name(&path), content)),
        Err(error @ Error::Unreadable { .. }) => Err(item.invalid(error.to_string())),
        Err(error) => Err(error),
    }
}

/// An item of `machineFiles` or `inlineManifests`, with the content of the file that its field `key` may name.
pub(super) fn with_content(
    item: &Yaml,
    key: &str,
    files: &mut Files,
    variables: &Variables,
    secrets: &mut Vec<String>,
) -> Result<Yaml, Error> {
    let mut fields = item.as_fields()?.to_vec();
    fields.retain(|(name, _)| name != "skipEnvsubst");
    for (_, field) in fields.iter_mut().filter(|(name, _)| name == key) {
        let Some(path) = field.text().and_then(|text| text.strip_prefix('@')) else {
            continue;
        };
        let (name, mut text) = match referenced(field, path, files)? {
            (name, Content::Plain(text)) => (name, text),
            // SOPS keeps a file that is neither YAML nor JSON in the field `data`.
            (name, Content::Decrypted(decrypted)) => match decrypted.secrets.as_slice() {
                [text]
                    if ![".yaml", ".yml", ".json"]
                        .iter()
                        .any(|end| name.ends_with(end)) =>
                {
                    secrets.push(text.clone());
                    (name, text.clone())
                }
                _ => {
                    let documents = decrypted.documents.iter().map(|document| {
                        if name.ends_with(".json") {
                            format!("{:#}\n", document.to_json())
                        } else {
                            nico_yaml::write(document)
                        }
                    });
                    let text = Vec::from_iter(documents).join("---\n");
                    secrets.extend(decrypted.secrets.iter().cloned());
                    warn_of_layout(field, &name, files);
                    (name, text)
                }
            },
        };
        if !item.flag("skipEnvsubst")? {
            // talhelper parses the content as YAML and prints it anew. Only a single word surely stays as it is.
            let word = text.trim();
            let is_word =
                |letter: char| letter.is_ascii_alphanumeric() || "$_{}./:+=-".contains(letter);
            if word.chars().all(is_word) && !word.starts_with(['{', '-']) {
                text = format!("{word}\n");
            } else {
                let documents = yaml::parse(&text, &name).map_err(|_| {
                    field.invalid(format!(
                        "{name} is not YAML, which talhelper needs to substitute variables; set `skipEnvsubst: true`"
                    ))
                })?;
                match folded(&text, &documents) {
                    Some(new) if new.trim() == word => text = new,
                    Some(new) => {
                        files.warn(format!(
                            "{}: as in talhelper, {name} is rewritten as a YAML string and loses its line \
                             breaks and comments; set `skipEnvsubst: true` to keep the text as it is",
                            field.place()
                        ));
                        text = new;
                    }
                    None => warn_of_layout(field, &name, files),
                }
            }
            text = variables.in_file(&text, &name, secrets)?;
        }
        *field = field.with_text(text);
    }
    Ok(item.with(Value::Map(fields)))
}

fn warn_of_layout(field: &Yaml, name: &str, files: &mut Files) {
    files.warn(format!(
        "{}: talhelper reformats {name} in its own way, so a node that talhelper configured can show a change",
        field.place()
    ));
}
