//! `.sourceignore` and `spec.ignore`: files that Flux' source-controller excludes from artifacts, in the format of
//! `.gitignore`.

use std::collections::HashMap;
use std::sync::{Arc, LazyLock, Mutex, OnceLock, PoisonError};

use globset::{GlobBuilder, GlobMatcher};

use crate::api_groups::SOURCE_GROUP;
use crate::load::Repository;
use crate::source::FileId;
use crate::yaml::Node;

use super::Object;

const FILE: &str = ".sourceignore";

/// The default patterns.
const ALWAYS: &str = "\
.github/
.circleci/
.travis.yml
.gitlab-ci.yml
appveyor.yml
.drone.yml
cloudbuild.yaml
codeship-services.yml
codeship-steps.yml
.goreleaser.yml
.sops.yaml
.flux.yaml
";

/// The patterns of folders, read on first use, and those of sources.
#[derive(Debug, Default)]
pub(super) struct Ignored {
    folders: Mutex<HashMap<String, Arc<Vec<Pattern>>>>,
    sources: OnceLock<HashMap<SourceName, Vec<Source>>>,
}

/// Kind and name of a source.
type SourceName = (String, String);

/// The file of a source, and the patterns in its `spec.ignore`.
type Source = (FileId, Arc<Vec<Pattern>>);

/// Patterns for paths from the root, the most important last.
#[derive(Debug)]
pub(super) struct IgnorePatterns(Vec<Arc<Vec<Pattern>>>);

#[derive(Debug)]
struct Pattern {
    takes_in: bool,
    form: Form,
}

/// The paths of a pattern, with everything below them.
#[derive(Debug)]
enum Form {
    /// A name without wildcards, at any depth below a folder. Compiling a glob takes longer than most builds.
    Name {
        below: String,
        name: String,
        is_folder: bool,
    },
    Globs(Vec<GlobMatcher>),
}

impl Form {
    fn is_match(&self, path: &str) -> bool {
        match self {
            Self::Name {
                below,
                name,
                is_folder,
            } => path.strip_prefix(below.as_str()).is_some_and(|rest| {
                let mut parts = rest.rsplit('/').skip(usize::from(*is_folder));
                parts.any(|part| part == name)
            }),
            Self::Globs(globs) => globs.iter().any(|glob| glob.is_match(path)),
        }
    }
}

impl Ignored {
    /// The patterns for a folder: those of `.sourceignore` in it and in its ancestors, and `spec.ignore` of the
    /// source that a Kustomization names.
    pub(super) fn of(
        &self,
        repository: &Repository,
        folder: &str,
        kustomization: &Object,
    ) -> IgnorePatterns {
        let mut patterns: Vec<_> = down_to(folder)
            .map(|folder| self.read(repository, folder))
            .collect();
        let text = |key| kustomization.spec(&["sourceRef", key]).and_then(Node::text);
        let sources = self.sources.get_or_init(|| sources(repository));
        let source = text("kind").zip(text("name"));
        let source = source.map(|(kind, name)| (kind.to_owned(), name.to_owned()));
        // Each cluster may have a source of this name. The one that is nearest to the Kustomization counts.
        let own = repository.path(kustomization.node.at.file);
        let nearness = |(file, patterns): &&Source| {
            let (folder, _) = super::split_path(repository.path(*file));
            let pairs = folder.split('/').zip(own.split('/'));
            (
                pairs.take_while(|(a, b)| a == b).count(),
                !patterns.is_empty(),
            )
        };
        let nearest = source.and_then(|source| sources.get(&source)?.iter().max_by_key(nearness));
        patterns.extend(nearest.map(|(_, patterns)| Arc::clone(patterns)));
        IgnorePatterns(patterns)
    }

    fn read(&self, repository: &Repository, folder: String) -> Arc<Vec<Pattern>> {
        let mut known = self.folders.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(patterns) = known.get(&folder) {
            return Arc::clone(patterns);
        }
        let text = repository.bytes(&format!("{folder}{FILE}"));
        let text = text.unwrap_or_default();
        let patterns = Arc::new(read(&String::from_utf8_lossy(&text), &folder));
        known.insert(folder, Arc::clone(&patterns));
        patterns
    }
}

/// The folders from the root down to this one, as prefixes of paths.
fn down_to(folder: &str) -> impl Iterator<Item = String> {
    let ends = folder.match_indices('/').map(|(end, _)| end);
    let around = ends.chain([folder.len()]);
    let around = around.map(|end| format!("{}/", &folder[..end]));
    std::iter::once(String::new()).chain(around.filter(|folder| folder != "./"))
}

/// True if the `.gitignore` files of the repository exclude a path from the root.
pub(super) fn is_ignored_by_git(repository: &Repository, path: &str) -> bool {
    let patterns = down_to(super::split_path(path).0).flat_map(|folder| {
        let text = repository.bytes(&format!("{folder}.gitignore"));
        read(&String::from_utf8_lossy(&text.unwrap_or_default()), &folder)
    });
    let last = patterns.filter(|it| it.form.is_match(path)).last();
    last.is_some_and(|pattern| !pattern.takes_in)
}

/// The patterns in `spec.ignore` of the sources of a repository.
fn sources(repository: &Repository) -> HashMap<SourceName, Vec<Source>> {
    let documents = repository.documents.iter();
    let found = documents.filter_map(|document| {
        let root = &document.root;
        let text = |key| root.path(&["spec", key]).and_then(Node::text);
        // A document with neither is a patch of something else.
        let ignore = text("ignore").or(text("url").map(|_| ""))?;
        let is_source = root.text_of("apiVersion")?.starts_with(SOURCE_GROUP);
        let name = root.path(&["metadata", "name"])?.text()?;
        let name = (root.text_of("kind")?.to_owned(), name.to_owned());
        is_source.then(|| (name, (document.file, Arc::new(read(ignore, "")))))
    });
    let mut sources: HashMap<_, Vec<_>> = HashMap::new();
    for (name, source) in found {
        sources.entry(name).or_default().push(source);
    }
    sources
}

impl IgnorePatterns {
    /// True if a file is excluded. The last matching pattern decides. The default patterns count if there are no
    /// others.
    pub(super) fn has(&self, path: &str) -> bool {
        static USUAL: LazyLock<Vec<Pattern>> = LazyLock::new(|| read(ALWAYS, ""));
        let fits = |pattern: &&Pattern| pattern.form.is_match(path);
        let is_usual = self.0.iter().all(|patterns| patterns.is_empty());
        let own = self.0.iter().flat_map(|patterns| patterns.iter());
        let last = if is_usual {
            USUAL.iter().rev().find(fits)
        } else {
            own.rev().find(fits)
        };
        last.is_some_and(|pattern| !pattern.takes_in)
    }
}

/// Parses the patterns of a file in `folder`, which ends with a slash.
fn read(text: &str, folder: &str) -> Vec<Pattern> {
    let lines = text.lines().map(str::trim_end);
    let lines = lines.filter(|line| !line.is_empty() && !line.starts_with('#'));
    lines.map(|line| pattern(line, folder)).collect()
}

fn pattern(line: &str, folder: &str) -> Pattern {
    let (takes_in, line) = match line.strip_prefix('!') {
        Some(line) => (true, line),
        None => (false, line),
    };
    let name = line.trim_end_matches('/');
    let is_folder = line.ends_with('/');
    if !name.is_empty() && !name.contains(['/', '*', '?', '[', ']', '{', '}', '\\']) {
        let form = Form::Name {
            below: folder.to_owned(),
            name: name.to_owned(),
            is_folder,
        };
        return Pattern { takes_in, form };
    }
    // A pattern without a slash before its end matches at any depth.
    let anywhere = if name.contains('/') { "" } else { "**/" };
    let whole = format!(
        "{}{anywhere}{}",
        globset::escape(folder),
        name.trim_start_matches('/')
    );
    let globs = [
        (!is_folder).then(|| whole.clone()),
        Some(format!("{whole}/**")),
    ];
    let globs = globs.into_iter().flatten().filter_map(|glob| {
        let glob = GlobBuilder::new(&glob).literal_separator(true).build();
        glob.ok().map(|glob| glob.compile_matcher())
    });
    Pattern {
        takes_in,
        form: Form::Globs(globs.collect()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::load::RawFile;

    #[test]
    fn what_a_source_and_the_files_leave_out_is_left_out() {
        let source = "apiVersion: source.toolkit.fluxcd.io/v1\nkind: GitRepository\nmetadata: {name: a}\nspec: {ignore: '/*.yaml'}\n";
        let user = |name: &str| {
            format!(
                "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\nmetadata: {{name: k}}\nspec: {{sourceRef: {{kind: GitRepository, name: {name}}}}}\n"
            )
        };
        let files = [
            ("source.yaml", source),
            ("b/.sourceignore", "c.yaml\n"),
            ("one.yaml", &user("a")),
            ("two.yaml", &user("b")),
        ];
        let repository = Repository::from_files(files.map(|(path, text)| RawFile {
            path: path.to_owned(),
            content: Ok(text.as_bytes().to_vec()),
        }));
        let user = |path: &str| {
            let file = repository.sources.find(path).unwrap();
            Object::new(repository.documents_of(file)[0].root.clone()).unwrap()
        };
        let ignored = Ignored::default();
        for (kustomization, folder, path, expected) in [
            ("one.yaml", ".", "a.yaml", true),
            ("one.yaml", ".", ".sops.yaml", true),
            ("one.yaml", "b", "b/a.yaml", false),
            ("one.yaml", "b", "b/c.yaml", true),
            ("two.yaml", ".", "a.yaml", false),
            ("two.yaml", ".", ".sops.yaml", true),
            ("two.yaml", "b", "b/.sops.yaml", false),
        ] {
            let left_out = ignored.of(&repository, folder, &user(kustomization));
            assert_eq!(left_out.has(path), expected, "{kustomization} {path}");
        }
    }

    #[test]
    fn patterns_mean_what_they_mean_to_git() {
        for (text, path, expected) in [
            ("a.yaml", "a.yaml", true),
            ("a.yaml", "b/a.yaml", true),
            ("a.yaml", "ba.yaml", false),
            ("c", "b/c/a.yaml", true),
            ("/a.yaml", "b/a.yaml", false),
            ("b/*.yaml", "b/a.yaml", true),
            ("b/*.yaml", "b/c/a.yaml", false),
            ("b/**/a.yaml", "b/c/d/a.yaml", true),
            ("b/", "b/c/a.yaml", true),
            ("a.yaml/", "a.yaml", false),
            ("# a.yaml\n\n", "a.yaml", false),
            ("/*\n!/b", "a/a.yaml", true),
            ("/*\n!/b", "b/c/a.yaml", false),
            ("*.yaml\n!a.yaml", "b/a.yaml", false),
        ] {
            let left_out = IgnorePatterns(vec![Arc::new(read(text, ""))]);
            assert_eq!(left_out.has(path), expected, "{text} {path}");
        }
        let inner = IgnorePatterns(vec![Arc::new(read("/a.yaml", "b/"))]);
        assert!(inner.has("b/a.yaml") && !inner.has("a.yaml"));
    }
}
