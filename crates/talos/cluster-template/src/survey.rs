//! The state of a folder: empty, with a template, or with the template put away.

use std::path::Path;

use crate::error::Error;
use crate::folder::Folder;
use crate::generation::{AGE_KEY, Generation};
use crate::settings::{self, Settings};
use crate::starter;

/// The state of a folder.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// It is not there, or has only hidden files, a README, a licence and what an interrupted `init` left.
    Empty,
    /// It has `makejinja.toml`.
    Template(Generation),
    /// It has `talos/` or `kubernetes/`, and no template. Neither step writes anything.
    PutAway,
}

/// Looks at a folder, and writes nothing.
///
/// Fails for a folder with other things in it, and for inputs of another generation than the template's.
pub fn survey(root: &Path) -> Result<State, Error> {
    let folder = Folder::new(root);
    if let Some(settings) = template(&folder)? {
        return Ok(State::Template(settings.generation));
    }
    if ["talos", "kubernetes"]
        .iter()
        .any(|name| folder.path(name).is_dir())
    {
        return Ok(State::PutAway);
    }
    let mut others = folder.entries("")?;
    others.retain(|name| !is_harmless(name));
    let templates = folder.files_below("template")?;
    let templates = templates.iter().map(|name| format!("template/{name}"));
    others.extend(templates.filter(|name| !starter::FILES.iter().any(|(own, _)| own == name)));
    match others.first() {
        None => Ok(State::Empty),
        Some(name) => Err(Error::Refused(format!(
            "{} contains {name}, but neither a template ({}) nor talos/ or kubernetes/; use an \
             empty directory, or the root of a cluster repository",
            root.display(),
            settings::FILE,
        ))),
    }
}

/// The settings of the template, if there is one.
pub(crate) fn template(folder: &Folder) -> Result<Option<Settings>, Error> {
    let Some(settings) = Settings::read(folder)? else {
        return Ok(None);
    };
    let own = settings.generation.inputs();
    let mut all = Generation::Yaml
        .inputs()
        .iter()
        .chain(Generation::Toml.inputs());
    match all.find(|name| !own.contains(name) && folder.has(name)) {
        None => Ok(Some(settings)),
        Some(other) => Err(Error::Refused(format!(
            "{other} is an input file for a different version of the template; this version reads \
             {}. Move its values there, then remove it",
            own.join(" and ")
        ))),
    }
}

fn is_harmless(name: &str) -> bool {
    let lower = name.to_lowercase();
    let starts = [
        ".",
        "readme",
        "license",
        "licence",
        "copying",
        Generation::Starter.deploy_key(),
    ];
    let ours = [
        AGE_KEY,
        "cluster.toml",
        "template",
        Generation::Starter.webhook_token(),
    ];
    starts.iter().any(|start| lower.starts_with(start))
        || lower.ends_with(".md")
        || ours.contains(&name)
}
