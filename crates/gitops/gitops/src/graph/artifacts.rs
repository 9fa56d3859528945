//! `ArtifactGenerator` and `ExternalArtifact`: sources that copy folders of this repository.

use std::collections::BTreeSet;

use regex::Regex;

use crate::kustomize::{self, Object};
use crate::load::Repository;
use crate::pattern;
use crate::yaml::Node;

use super::SourceName;

/// Group and kind of the generators.
pub(super) const GENERATOR: (&str, &str) = ("source.extensions.fluxcd.io", "ArtifactGenerator");

/// Kind of the generated sources.
pub(super) const KIND: &str = "ExternalArtifact";

/// A folder that is copied into an artifact.
#[derive(Debug)]
pub(super) struct Copied {
    /// The name of the artifact.
    pub(super) artifact: String,
    /// The source that the folder is copied from.
    pub(super) source: SourceName,
    from: String,
    to: String,
}

/// Limit of folders copied by one generator. The rest counts as part of another repository.
const MAX_COPIED: usize = 10_000;

impl Copied {
    /// The folders that a generator copies. Single files and patterns within a folder are not followed.
    pub(super) fn by(generator: &Object, repository: &Repository) -> Vec<Self> {
        let folders = match path_pattern(generator) {
            Some(pattern) => folders(repository, pattern),
            None => vec![Parts::new()],
        };
        let artifacts = list(generator.spec(&["artifacts"]));
        let copies = folders.iter().flat_map(|parts| {
            let artifacts = artifacts.iter();
            artifacts.flat_map(move |artifact| {
                let copies = list(artifact.get("copy")).iter();
                copies.filter_map(move |copy| copy_of(generator, artifact, copy, parts))
            })
        });
        copies.take(MAX_COPIED).collect()
    }

    /// Maps a path in the artifact to its path in the repository.
    pub(super) fn origin_of(&self, path: &str) -> Option<String> {
        let path = kustomize::join(".", path)?;
        let rest = match path.strip_prefix(&self.to) {
            _ if self.to == "." => path.as_str(),
            Some(rest) if rest.is_empty() || rest.starts_with('/') => rest.trim_start_matches('/'),
            _ => return None,
        };
        kustomize::join(&self.from, rest)
    }
}

/// The artifact names of a generator, as they are written.
pub(super) fn names(generator: &Object) -> impl Iterator<Item = &str> {
    let artifacts = list(generator.spec(&["artifacts"])).iter();
    artifacts.filter_map(|artifact| artifact.text_of("name"))
}

/// True if a generator creates an artifact with this name.
pub(super) fn makes(generator: &Object, name: &str) -> bool {
    let has_parts = path_pattern(generator).is_some();
    names(generator).any(|known| {
        let fits = || expression(known).is_some_and(|expression| expression.is_match(name));
        known == name || has_parts && fits()
    })
}

/// The `pathPattern` of a generator without its source, as in `apps/{app}`: it creates an artifact for each
/// matching folder. Since source-watcher 2.2, which comes with Flux 2.9.
pub(super) fn path_pattern(generator: &Object) -> Option<&str> {
    let pattern = generator.spec(&["pathPattern"])?.text()?;
    Some(pattern.strip_prefix('@')?.split_once('/')?.1)
}

/// Placeholder names and the path segments that they match.
type Parts = Vec<(String, String)>;

/// The folders that match a pattern.
fn folders(repository: &Repository, pattern: &str) -> Vec<Parts> {
    let Some(expression) = expression(pattern) else {
        return Vec::new();
    };
    let files = repository.sources.below("");
    let folders: BTreeSet<&str> = files
        .flat_map(|(path, _)| path.match_indices('/').map(|(end, _)| &path[..end]))
        .collect();
    let fitting = folders
        .into_iter()
        .filter_map(|folder| expression.captures(folder));
    fitting
        .map(|captures| {
            let names = expression.capture_names().flatten();
            let parts = names.map(|name| (name.to_owned(), captures[name].to_owned()));
            parts.collect()
        })
        .collect()
}

/// Compiles a text with placeholders in braces to a regular expression. No placeholder matches a slash.
fn expression(text: &str) -> Option<Regex> {
    let mut expression = "^".to_owned();
    let mut rest = text;
    while let Some((before, after)) = rest.split_once('{') {
        let (name, after) = after.split_once('}')?;
        expression += &format!("{}(?P<{name}>[^/]+)", regex::escape(before));
        rest = after;
    }
    pattern::compile(&format!("{expression}{}$", regex::escape(rest)))
}

fn filled(text: &str, parts: &Parts) -> String {
    let mut filled = text.to_owned();
    for (name, part) in parts {
        filled = filled.replace(&format!("{{{name}}}"), part);
    }
    filled
}

fn list(node: Option<&Node>) -> &[Node] {
    node.map_or(&[], Node::items)
}

fn copy_of(generator: &Object, artifact: &Node, copy: &Node, parts: &Parts) -> Option<Copied> {
    let from = filled(copy.text_of("from")?, parts);
    let from = from.strip_prefix('@')?.strip_suffix("/**")?;
    let (alias, from) = from.split_once('/').unwrap_or((from, "."));
    let mut sources = list(generator.spec(&["sources"])).iter();
    let source = sources.find(|source| source.text_of("alias") == Some(alias))?;
    let to = filled(copy.text_of("to")?, parts);
    let mut name = artifact.text_of("name")?.to_owned();
    if !parts.is_empty() {
        let lower = parts
            .iter()
            .map(|(name, part)| (name.clone(), part.to_lowercase()));
        name = filled(&name, &lower.collect());
    }
    Some(Copied {
        artifact: name,
        source: super::source_name(generator, source),
        from: from.to_owned(),
        to: kustomize::join(".", to.strip_prefix("@artifact/")?)?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::load::{RawFile, Repository};

    #[test]
    fn a_path_in_an_artifact_has_one_in_the_repository() {
        for (from, to, path, expected) in [
            ("@a/**", "@artifact/", "./x", Some("x")),
            ("@a/apps/**", "@artifact/", "./x/y", Some("apps/x/y")),
            ("@a/apps/**", "@artifact/", ".", Some("apps")),
            (
                "@a/apps/home/**",
                "@artifact/home/",
                "home",
                Some("apps/home"),
            ),
            (
                "@a/apps/home/**",
                "@artifact/home/",
                "./home/x",
                Some("apps/home/x"),
            ),
            ("@a/apps/home/**", "@artifact/home/", "homes", None),
            ("@a/apps/*.yaml", "@artifact/", "x", None),
            ("@b/apps/**", "@artifact/", "x", None),
        ] {
            let text = format!(
                "apiVersion: source.extensions.fluxcd.io/v1beta1\nkind: ArtifactGenerator\nmetadata: {{name: a}}\nspec:\n  sources: [{{alias: a, kind: GitRepository, name: flux-system}}]\n  artifacts: [{{name: apps, copy: [{{from: '{from}', to: '{to}'}}]}}]\n"
            );
            let repository = Repository::from_files([RawFile {
                path: "a.yaml".to_owned(),
                content: Ok(text.into_bytes()),
            }]);
            let generator = Object::new(repository.documents[0].root.clone()).unwrap();
            let copied = Copied::by(&generator, &repository);
            let origin = copied.first().and_then(|copied| copied.origin_of(path));
            assert_eq!(origin.as_deref(), expected, "{from} {to} {path}");
        }
    }
}
