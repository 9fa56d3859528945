//! The templates rendered in memory, as makejinja would write them.
//!
//! [`plugin`] stands in for the template's Python, [`jinja`] for Jinja2, and [`data`] holds the variables.

mod data;
mod jinja;
mod plugin;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use minijinja::{Environment, ErrorKind};

use self::plugin::Plugin;
pub(crate) use self::plugin::private_age_key;
use crate::error::{Error, Mistake};
use crate::folder::Folder;
use crate::inputs::Inputs;
use crate::secrets::Secrets;
use crate::settings::{self, Settings};

/// Instructions for one file: a few seconds, and a thousand times what the real templates need.
const FUEL: u64 = 20_000_000;

/// One file of the output.
pub(crate) struct Output {
    pub(crate) content: Vec<u8>,
    /// None if it is not the template's to say.
    pub(crate) mode: Option<u32>,
}

/// All output, not yet encrypted.
pub(crate) struct Rendering {
    /// By their names from the root.
    pub(crate) files: BTreeMap<String, Output>,
    /// The tokens of the inputs, and the keys that the templates asked for.
    pub(crate) secrets: Secrets,
}

/// Validates the inputs, and renders every template. It fails with the first mistake of each.
pub(crate) fn render(folder: &Folder, settings: &Settings) -> Result<Rendering, Error> {
    let inputs = Inputs::read(folder, settings)?;
    let mut secrets = Secrets::default();
    inputs
        .secrets()
        .iter()
        .for_each(|secret| secrets.add(secret));
    let plugin = Plugin::new(folder, settings.generation, secrets);
    let sources = sources(folder, settings)?;
    let mut environment = environment(folder, settings, &sources);
    plugin.add_to(&mut environment);
    let globals: Vec<_> = environment
        .globals()
        .map(|(name, _)| name.to_owned())
        .collect();
    let variables = data::variables(&inputs, &globals);

    let (mut files, mut taken, mut mistakes) = (BTreeMap::new(), BTreeSet::new(), Vec::new());
    for (name, path) in sources.iter().filter(|(_, path)| !settings.excludes(path)) {
        let stem = name
            .strip_suffix(&settings.suffix)
            .filter(|stem| !stem.is_empty() && !stem.ends_with('/'));
        let output = stem.filter(|_| !settings.keeps_suffix).unwrap_or(name);
        let output = format!("{}/{output}", settings.output)
            .trim_start_matches('/')
            .to_owned();
        if !taken.insert(output.clone()) {
            continue;
        }
        let mode = folder
            .mode(path)
            .filter(|_| settings.copies_mode || stem.is_none());
        let content = match stem {
            None => folder.bytes(path)?.unwrap_or_default(),
            Some(_) => match environment
                .get_template(name)
                .and_then(|template| template.render(&variables))
            {
                Ok(text) if text.trim().is_empty() && !settings.keeps_empty => continue,
                Ok(text) => text.into_bytes(),
                Err(error) => {
                    mistakes.push(mistake(&error, path, &sources, &plugin.secrets()));
                    continue;
                }
            },
        };
        files.insert(output, Output { content, mode });
    }
    Error::unless_empty(mistakes)?;
    Ok(Rendering {
        files,
        secrets: plugin.secrets(),
    })
}

/// The files of all input folders in their order, each with its name in the folder and its name from the root.
fn sources(folder: &Folder, settings: &Settings) -> Result<Vec<(String, String)>, Error> {
    let mut sources = Vec::new();
    for input in &settings.inputs {
        if input.is_empty() || !folder.path(input).is_dir() {
            let message = format!(
                "./{input} is not a directory in the repository; restore it, or remove it from \
                 this list"
            );
            return Err(Mistake::new(settings::FILE, 0, "inputs", message).into());
        }
        for name in folder.files_below(input)? {
            let path = format!("{input}/{name}");
            if path.ends_with("/.mjfilter.py") {
                let message = "NICO does not run Python; move the condition into the templates, or render \
                     with makejinja";
                return Err(Mistake::new(&path, 1, "", message).into());
            }
            sources.push((name, path));
        }
    }
    Ok(sources)
}

fn environment(
    folder: &Folder,
    settings: &Settings,
    sources: &[(String, String)],
) -> Environment<'static> {
    let mut environment = Environment::new();
    environment.set_syntax(settings.syntax.clone());
    environment.set_undefined_behavior(settings.undefined);
    environment.set_fuel(Some(FUEL));
    // With this, errors would hold the values of variables.
    environment.set_debug(false);
    jinja::add_to(&mut environment);
    let (folder, sources, syntax) = (folder.clone(), sources.to_vec(), settings.syntax.clone());
    environment.set_loader(move |name| {
        let failure = |message: String| minijinja::Error::new(ErrorKind::InvalidOperation, message);
        let Some((_, path)) = sources
            .iter()
            .find(|(own, _)| own == name.trim_start_matches("./"))
        else {
            return Ok(None);
        };
        let bytes = folder
            .bytes(path)
            .map_err(|error| failure(error.to_string()))?;
        let text = String::from_utf8(bytes.unwrap_or_default());
        let text = text.map_err(|_| failure(format!("{path} is not UTF-8; save it as UTF-8")))?;
        Ok(Some(jinja::translate(&text, &syntax)))
    });
    environment
}

/// The mistake at the place where it was made, which may be in an included file.
fn mistake(
    mut error: &minijinja::Error,
    path: &str,
    sources: &[(String, String)],
    secrets: &Secrets,
) -> Mistake {
    while let Some(cause) =
        std::error::Error::source(error).and_then(|cause| cause.downcast_ref::<minijinja::Error>())
        && cause.line().is_some()
    {
        error = cause;
    }
    let source = sources
        .iter()
        .find(|(name, _)| Some(name.as_str()) == error.name());
    let detail = error
        .detail()
        .map_or_else(|| error.kind().to_string(), str::to_owned);
    let message = match error.kind() {
        ErrorKind::UnknownFilter
        | ErrorKind::UnknownTest
        | ErrorKind::UnknownFunction
        | ErrorKind::UnknownMethod => {
            format!(
                "{detail}; if Jinja2 or the template's plugin provides it, render with makejinja"
            )
        }
        ErrorKind::OutOfFuel => {
            "this template takes too long to render; check for an infinite loop".to_owned()
        }
        _ => detail,
    };
    let file = source.map_or(path, |(_, path)| path);
    Mistake::new(file, error.line().unwrap_or(0), "", secrets.mask(&message))
}
