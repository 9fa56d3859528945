//! The helmfiles of all generations of the cluster template, read without the program `helmfile`. Pure.
//!
//! [`file`] reads a file with its bases, [`release`] one release, [`template`] evaluates Go templates, [`hooks`]
//! turns commands into tasks, [`order`] sorts by `needs`. What is not understood is an error with its line.

mod file;
mod hooks;
mod order;
mod release;
mod template;

use std::path::Path;

use nico_gitops::load::Repository;

use file::File;
pub(crate) use release::Entry;

/// The helmfiles of the newest generation that the repository has, in their order.
pub(crate) fn paths(repository: &Repository) -> Vec<String> {
    let existing = |paths: &[&str]| {
        let paths = paths
            .iter()
            .flat_map(|path| ["yaml", "yml", "yaml.gotmpl"].map(|end| format!("{path}.{end}")));
        paths.filter(|path| repository.exists(path)).collect()
    };
    let mut numbered = repository.files_below("bootstrap/helmfile.d");
    numbered.retain(|path| {
        let is_helmfile = [".yaml", ".yml", ".yaml.gotmpl"]
            .iter()
            .any(|end| path.ends_with(end));
        is_helmfile && path.matches('/').count() == 2
    });
    numbered.sort_by_key(|path| (!path.contains("crds"), path.clone()));
    let generations: [Vec<String>; 4] = [
        existing(&["bootstrap/helmfile/crds", "bootstrap/helmfile/apps"]),
        numbered,
        existing(&["bootstrap/helmfile"]),
        existing(&["kubernetes/bootstrap/helmfile"]),
    ];
    generations
        .into_iter()
        .find(|paths| !paths.is_empty())
        .unwrap_or_default()
}

/// The releases of these helmfiles, in the order in which they are installed.
pub(crate) fn entries(
    root: &Path,
    repository: &Repository,
    paths: &[String],
) -> Result<Vec<Entry>, String> {
    let (mut all, mut earlier) = (Vec::new(), Vec::new());
    for path in paths {
        let file = File::read(repository, path)?;
        let (mut needy, mut entries) = (Vec::<order::Needy>::new(), Vec::new());
        for node in file.list("releases") {
            let (release, entry) = release::read(root, &file, node)?;
            if needy.iter().any(|other| other.name == release.name) {
                return Err(file.wrong(node.at, &format!("{} is declared twice", release.name)));
            }
            needy.push(release);
            entries.push(entry);
        }
        let order = order::sorted(&needy, &earlier)?;
        all.extend(
            order
                .into_iter()
                .filter_map(|position| entries[position].take()),
        );
        earlier.extend(needy.into_iter().map(|release| release.name));
    }
    Ok(all)
}

/// The URLs in the array `crds` of the oldest generation's script.
pub(crate) fn crd_urls(repository: &Repository) -> Result<Vec<String>, String> {
    const SCRIPT: &str = "scripts/bootstrap-apps.sh";
    let script = repository.bytes(SCRIPT).unwrap_or_default();
    let script = String::from_utf8_lossy(&script);
    let mut urls = Vec::new();
    let mut is_inside = false;
    for (index, line) in script.lines().enumerate() {
        let code = line.split('#').next().unwrap_or_default();
        let opened = code.split_once("crds=(").map(|(_, rest)| rest);
        let Some(code) = opened.or(is_inside.then_some(code)) else {
            continue;
        };
        is_inside = !code.contains(')');
        for word in code
            .split(')')
            .next()
            .unwrap_or_default()
            .split_whitespace()
        {
            let url = word.trim_matches(['"', '\'']);
            if url.contains('$') || !url.starts_with("https://") && !url.starts_with("http://") {
                return Err(format!(
                    "{SCRIPT}:{}: only plain URLs are supported in the list of CRDs",
                    index + 1
                ));
            }
            urls.push(url.to_owned());
        }
    }
    Ok(urls)
}
