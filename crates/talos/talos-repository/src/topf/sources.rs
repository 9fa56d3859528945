//! The files of topf: plain, encrypted, or templates.

use std::path::Path;
use std::sync::Arc;

use nico_template::Context;
use nico_yaml::Origin;

use super::programs;
use crate::error::Error;
use crate::files::Files;
use crate::yaml::{Value, Yaml};

/// The limit for folders in folders, which links could make endless.
const MAX_DEPTH: usize = 20;

/// The content of a patch or of a schematic.
pub(super) enum Source {
    /// A file's name and text.
    Template(String, String),
    /// The documents, and whether they were encrypted.
    Documents(Vec<Yaml>, bool),
}

impl Source {
    pub(super) fn read(files: &Files, path: &Path) -> Result<Self, Error> {
        if path.extension().is_some_and(|end| end == "tpl") {
            return Ok(Self::Template(files.name(path), files.text(path)?));
        }
        let (documents, secrets) = documents(files, path)?;
        Ok(Self::Documents(documents, !secrets.is_empty()))
    }

    pub(super) fn documents(&self, context: &mut Context<'_>) -> Result<Vec<Yaml>, Error> {
        match self {
            Self::Documents(documents, _) => Ok(documents.clone()),
            Self::Template(name, text) => {
                let expanded = nico_template::expand(text, &Origin::new(name, 1), context)?;
                crate::template::parse(&expanded, &expanded.text, name)
            }
        }
    }
}

/// The documents of a file that is no template, and the values in them that were encrypted or
/// come from vals.
pub(super) fn documents(files: &Files, path: &Path) -> Result<(Vec<Yaml>, Vec<String>), Error> {
    let (mut documents, mut secrets) = files.documents(path)?;
    secrets.extend(programs::resolve(&mut documents, "vals", &files.folder)?);
    Ok((documents, secrets))
}

/// True for `{}` and `[]`.
pub(super) fn is_empty(document: &Yaml) -> bool {
    match &document.value {
        Value::List(items) => items.is_empty(),
        Value::Map(fields) => fields.is_empty(),
        _ => false,
    }
}

/// The patches in a folder and below it, by name; none if it does not exist.
pub(super) fn in_folder(files: &mut Files, folder: &Path) -> Result<Vec<Arc<Source>>, Error> {
    let mut sources = Vec::new();
    if folder.is_dir() {
        collect(files, folder, MAX_DEPTH, &mut sources)?;
    }
    Ok(sources)
}

fn collect(
    files: &mut Files,
    folder: &Path,
    depth: usize,
    sources: &mut Vec<Arc<Source>>,
) -> Result<(), Error> {
    for path in files.list(folder)? {
        let name = files.name(&path);
        let own = path.file_name().unwrap_or_default().to_string_lossy();
        if path.is_dir() {
            let endless = || {
                Error::invalid(
                    &Origin::new(&name, 0),
                    "symbolic links form a loop; remove one",
                )
            };
            collect(
                files,
                &path,
                depth.checked_sub(1).ok_or_else(endless)?,
                sources,
            )?;
        } else if own.contains(".yaml") || own.contains(".yml") {
            let source = Source::read(files, &path)?;
            if ![".yaml", ".yml", ".tpl"]
                .iter()
                .any(|end| own.ends_with(end))
            {
                files.warn(format!(
                    "{name}: topf applies this file as a patch, regardless of what follows \
                     `.yaml` in its name"
                ));
            }
            if matches!(&source, Source::Documents(documents, _) if documents.iter().all(is_empty))
            {
                files.warn(format!("{name}: the patch is empty"));
            }
            sources.push(Arc::new(source));
        }
    }
    Ok(())
}
