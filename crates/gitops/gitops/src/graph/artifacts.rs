//! `ArtifactGenerator` and `ExternalArtifact`: sources that copy folders of this repository.

use std::collections::BTreeSet;
use std::sync::Arc;

use regex::Regex;

use crate::kustomize::{self, Object};
use crate::load::Repository;
use crate::pattern;
use crate::source::FileId;
use crate::yaml::Node;

use super::SourceName;
use super::origins::Located;
use super::paths::{folder_of, has_files, is_in, with_path};

/// Group and kind of the generators.
pub(super) const GENERATOR: (&str, &str) = ("source.extensions.fluxcd.io", "ArtifactGenerator");

/// Kind of the generated sources.
pub(super) const KIND: &str = "ExternalArtifact";

/// An artifact that a generator assembles.
#[derive(Debug)]
pub(super) struct Artifact {
    pub(super) name: String,
    /// The file of the generator.
    file: FileId,
    /// The folders that are copied from this repository.
    copied: Vec<Copied>,
    /// True if anything is copied from this repository.
    is_from_here: bool,
    /// True if it has nothing but whole folders of this repository.
    is_plain: bool,
}

/// A folder of the repository, and its path in an artifact.
#[derive(Debug)]
struct Copied {
    from: String,
    to: String,
}

/// The folder of the repository that is the root of a source; none for another repository.
type Base<'a> = &'a dyn Fn(&SourceName) -> Option<String>;

/// Limit of artifacts of one generator. The rest counts as part of another repository.
const MAX_ARTIFACTS: usize = 10_000;

impl Artifact {
    /// The artifacts of a generator.
    pub(super) fn all_of(generator: &Object, repository: &Repository, base: Base<'_>) -> Vec<Self> {
        let folders = match path_pattern(generator) {
            Some(pattern) => {
                let root = generator.spec(&["pathPattern"]).and_then(Node::text);
                let root = root.and_then(|text| Some(in_repository(generator, text, base)?.0));
                let pattern = root.and_then(|root| kustomize::join(&root, pattern));
                pattern.map_or_else(Vec::new, |pattern| folders(repository, &pattern))
            }
            None => vec![Parts::new()],
        };
        let artifacts = list(generator.spec(&["artifacts"]));
        let all = folders.iter().flat_map(|parts| {
            let artifacts = artifacts.iter();
            artifacts.filter_map(move |node| Self::of(generator, node, parts, repository, base))
        });
        all.take(MAX_ARTIFACTS).collect()
    }

    fn of(
        generator: &Object,
        node: &Node,
        parts: &Parts,
        repository: &Repository,
        base: Base<'_>,
    ) -> Option<Self> {
        let lower = parts.iter();
        let lower = lower.map(|(name, part)| (name.clone(), part.to_lowercase()));
        let mut artifact = Self {
            name: filled(node.text_of("name")?, &lower.collect()),
            file: node.at.file,
            copied: Vec::new(),
            is_from_here: false,
            is_plain: true,
        };
        for copy in node.items_of("copy") {
            let text = |key| filled(copy.text_of(key).unwrap_or_default(), parts);
            let (from, to) = (text("from"), text("to"));
            let from = in_repository(generator, &from, base);
            artifact.is_from_here |= from.is_some();
            let copied = from.and_then(|(root, from)| Copied::of(repository, &root, from, &to));
            artifact.is_plain &= copied.is_some() && copy.get("exclude").is_none();
            artifact.copied.extend(copied);
        }
        Some(artifact)
    }

    /// The folder of the repository with the content of a path in the artifact. Later copies overwrite earlier ones.
    fn origin_of(&self, repository: &Repository, path: &str) -> Option<String> {
        let around = self.copied.iter().rev();
        let mut origins = around.filter_map(|copied| copied.origin_of(path));
        let exact = origins.find(|origin| has_files(repository, origin));
        // Flux includes all that is below a path without a kustomization.
        exact.or_else(|| match &self.copied[..] {
            [only] if is_in(&only.to, path) => Some(only.from.clone()),
            _ => None,
        })
    }

    /// True if relative paths in the artifact lead where they lead in the repository.
    fn keeps_layout(&self) -> bool {
        self.is_plain
            && self
                .copied
                .windows(2)
                .all(|pair| pair[0].shift() == pair[1].shift())
    }
}

/// Finds the files of a Kustomization in the artifacts that have the name of its source.
pub(super) fn locate(
    artifacts: &[Artifact],
    repository: &Repository,
    kustomization: &Object,
) -> Located {
    let path = kustomize::join(".", folder_of(kustomization).unwrap_or("."));
    let path = path.unwrap_or_default();
    // Each cluster has its own generator, near its Kustomizations.
    let own = repository.path(kustomization.node.at.file).split('/');
    let nearness = |artifact: &&Artifact| {
        let pairs = own.clone().zip(repository.path(artifact.file).split('/'));
        pairs.take_while(|(one, other)| one == other).count()
    };
    let nearest = artifacts.iter().map(|artifact| nearness(&artifact)).max();
    let nearest = artifacts
        .iter()
        .filter(|artifact| Some(nearness(artifact)) == nearest);
    let nearest: Vec<_> = nearest.filter(|artifact| artifact.is_from_here).collect();
    let mut found = nearest
        .iter()
        .filter_map(|it| Some((it, it.origin_of(repository, &path)?)));
    match (found.next(), &nearest[..]) {
        (_, []) => Located::Elsewhere,
        (Some((artifact, origin)), _) if found.all(|(_, other)| other == origin) => {
            let object = with_path(kustomization, &origin);
            if artifact.keeps_layout() {
                Located::Here(object)
            } else {
                Located::Rearranged(object)
            }
        }
        // The path is in a copied folder, and does not exist there.
        (None, [only]) if only.is_plain => {
            let missing = only
                .copied
                .iter()
                .find_map(|copied| copied.origin_of(&path));
            missing.map_or(Located::Unclear(Located::ASSEMBLED), |missing| {
                Located::Here(with_path(kustomization, &missing))
            })
        }
        _ => Located::Unclear(Located::ASSEMBLED),
    }
}

impl Copied {
    /// A copy of a whole folder. As with `cp`, `folder/**` copies the content, and `folder` the folder itself.
    fn of(repository: &Repository, root: &str, from: &str, to: &str) -> Option<Self> {
        let to = kustomize::join(".", to.strip_prefix("@artifact/")?)?;
        let content = from
            .strip_suffix("**")
            .filter(|rest| rest.is_empty() || rest.ends_with('/'));
        let relative = kustomize::join(".", content.unwrap_or(from))?;
        let from = kustomize::join(root, &relative)?;
        let to = match content {
            Some(_) => to,
            None => kustomize::join(&to, kustomize::split_path(&relative).1)?,
        };
        has_files(repository, &from).then_some(Self { from, to })
    }

    /// Maps a path in the artifact to its path in the repository.
    fn origin_of(&self, path: &str) -> Option<String> {
        let rest = match &*self.to {
            "." => path,
            to if is_in(path, to) => path[to.len()..].trim_start_matches('/'),
            _ => return None,
        };
        kustomize::join(&self.from, rest)
    }

    /// The two paths without their common end.
    fn shift(&self) -> [Vec<&str>; 2] {
        let [mut from, mut to] = [&self.from, &self.to]
            .map(|path| Vec::from_iter(path.split('/').filter(|name| *name != ".")));
        while !from.is_empty() && from.last() == to.last() {
            from.pop();
            to.pop();
        }
        [from, to]
    }
}

/// Splits `@ALIAS/PATH` into the root of that source in the repository, and the path.
fn in_repository<'a>(
    generator: &Object,
    text: &'a str,
    base: Base<'_>,
) -> Option<(String, &'a str)> {
    let (alias, path) = text.strip_prefix('@')?.split_once('/')?;
    let mut sources = list(generator.spec(&["sources"])).iter();
    let source = sources.find(|source| source.text_of("alias") == Some(alias))?;
    Some((base(&super::source_name(generator, source))?, path))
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
fn expression(text: &str) -> Option<Arc<Regex>> {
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
            ("@a/apps/home/", "@artifact/", "home/x", Some("apps/home/x")),
            ("@a/apps/home", "@artifact/to/", "to", Some("apps/home")),
            ("@a/apps/*.yaml", "@artifact/", "x", None),
            ("@b/apps/**", "@artifact/", "x", None),
        ] {
            let text = format!(
                "apiVersion: source.extensions.fluxcd.io/v1beta1\nkind: ArtifactGenerator\nmetadata: {{name: a}}\nspec:\n  sources: [{{alias: a, kind: GitRepository, name: flux-system}}]\n  artifacts: [{{name: apps, copy: [{{from: '{from}', to: '{to}'}}]}}]\n"
            );
            let paths = [
                "a.yaml",
                "x/a.yaml",
                "apps/x/y/a.yaml",
                "apps/home/x/a.yaml",
            ];
            let repository = Repository::from_files(paths.map(|path| RawFile {
                path: path.to_owned(),
                content: Ok(text.clone().into_bytes()),
            }));
            let generator = Object::new(repository.documents[0].root.clone()).unwrap();
            let artifacts = Artifact::all_of(&generator, &repository, &|_| Some(".".to_owned()));
            let origin = artifacts[0].origin_of(&repository, &kustomize::join(".", path).unwrap());
            assert_eq!(origin.as_deref(), expected, "{from} {to} {path}");
        }
    }
}
