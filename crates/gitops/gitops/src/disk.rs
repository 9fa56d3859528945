//! Loads a repository from a folder.
//!
//! Symbolic links to files inside the repository are read. Links to folders are not followed: their targets are
//! read at their own paths, and a link cannot make the walk endless.

mod needed;

use std::collections::{HashMap, HashSet};
use std::fs;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use crate::kustomize::{self, KUSTOMIZATION_FILES};
use crate::load::{MAX_FILE_BYTES, OtherFiles, RawFile, Repository, Unread};
use crate::parallel;

pub use needed::build;

/// Folders without manifests.
const SKIPPED_FOLDERS: [&str; 2] = [".git", "node_modules"];

/// A folder cannot be read.
#[derive(Debug, thiserror::Error)]
#[error("cannot read {path}")]
pub struct Error {
    path: PathBuf,
    source: io::Error,
}

/// Loads all YAML files below `root`, in the order of their paths, and then the other files that kustomizations
/// read as YAML.
pub fn load(root: &Path) -> Result<Repository, Error> {
    Reader::default().load(root)
}

/// Opens each file once, also where several folders around it are loaded, or links lead to it.
#[derive(Debug, Default)]
pub struct Reader {
    /// The content of files by their canonical paths.
    known: Mutex<HashMap<PathBuf, Arc<[u8]>>>,
}

impl Reader {
    /// The same as [`load`].
    pub fn load(&self, root: &Path) -> Result<Repository, Error> {
        self.load_texts(root, |_, _| true)
    }

    /// The same for a search for Flux Kustomizations: files that cannot have any are loaded as empty files.
    pub fn load_kustomizations(&self, root: &Path) -> Result<Repository, Error> {
        self.load_texts(root, |name, text| {
            KUSTOMIZATION_FILES.contains(&name)
                || text.contains("Kustomization")
                || text.contains("sync:")
        })
    }

    /// Loads `root`. Files are loaded as empty files unless `is_wanted` accepts their name and text.
    fn load_texts(
        &self,
        root: &Path,
        is_wanted: impl Fn(&str, &str) -> bool + Sync,
    ) -> Result<Repository, Error> {
        let root = fs::canonicalize(root).map_err(|source| failed(root, source))?;
        // The walk follows no links, so the path of any other file is canonical.
        let raw_file = |path: String, is_canonical: bool| {
            let mut content = if is_canonical {
                self.read_canonical(root.join(&path))
            } else {
                self.read(&root, Path::new(&path))
            };
            if let Ok(bytes) = &mut content {
                let name = path.rsplit('/').next().unwrap_or_default();
                if str::from_utf8(bytes).is_ok_and(|text| !is_wanted(name, text)) {
                    bytes.clear();
                }
            }
            RawFile { path, content }
        };
        let Listing {
            yaml,
            links,
            archives,
        } = walk(&root)?;
        let linked: HashSet<_> = links.iter().collect();
        let files = parallel::map_for(yaml.len(), &yaml, |path| {
            raw_file(portable(path), !linked.contains(path))
        });
        let mut repository = Repository::from_files(files);
        repository.archives = archives;
        for link in links {
            let target = target_of(&root, &link).ok();
            let target = target.and_then(|target| Some(portable(target.strip_prefix(&root).ok()?)));
            repository.links.insert(portable(&link), target);
        }
        for path in kustomize::unread_files(&repository) {
            if root.join(&path).is_file() {
                repository.add(raw_file(path, false));
            }
        }
        repository.other_files = Some(Arc::new(Folder {
            root,
            reader: Self::default(),
        }));
        Ok(repository)
    }

    /// Reads the file at `path`, which must be inside of `root`.
    fn read(&self, root: &Path, path: &Path) -> Result<Vec<u8>, Unread> {
        self.read_canonical(target_of(root, path)?)
    }

    fn read_canonical(&self, target: PathBuf) -> Result<Vec<u8>, Unread> {
        let known = || self.known.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(bytes) = known().get(&target) {
            return Ok(bytes.to_vec());
        }
        let bytes = read(&target)?;
        known().insert(target, bytes.as_slice().into());
        Ok(bytes)
    }
}

/// The paths below a root that a repository knows of.
#[derive(Default)]
struct Listing {
    yaml: Vec<PathBuf>,
    links: Vec<PathBuf>,
    archives: Vec<String>,
}

fn walk(root: &Path) -> Result<Listing, Error> {
    let mut listing = Listing::default();
    let mut folders = vec![PathBuf::new()];
    while let Some(folder) = folders.pop() {
        for entry in list(root, &folder)? {
            let path = folder.join(&entry.name);
            if entry.kind.is_symlink() {
                listing.links.push(path.clone());
            }
            if entry.kind.is_dir() {
                if is_walked(&entry.name, &root.join(&folder)) {
                    folders.push(path);
                }
            } else if is_yaml(&entry.name) {
                listing.yaml.push(path);
            } else if path.extension().is_some_and(|extension| extension == "tgz") {
                listing.archives.push(portable(&path));
            }
        }
    }
    listing.yaml.sort();
    listing.archives.sort();
    Ok(listing)
}

/// Access to the files inside of `root`.
#[derive(Debug)]
struct Folder {
    root: PathBuf,
    reader: Reader,
}

impl OtherFiles for Folder {
    fn read(&self, path: &str) -> Result<Vec<u8>, Unread> {
        self.reader.read(&self.root, Path::new(path))
    }

    fn exists(&self, path: &str) -> bool {
        self.root.join(path).exists()
    }

    fn below(&self, folder: &str) -> Vec<String> {
        let mut files = Vec::new();
        let mut folders = vec![PathBuf::from(folder)];
        while let Some(folder) = folders.pop() {
            // An unreadable folder counts as empty.
            for entry in list(&self.root, &folder).unwrap_or_default() {
                let path = folder.join(&entry.name);
                if entry.kind.is_dir() {
                    folders.extend((!SKIPPED_FOLDERS.contains(&&*entry.name)).then_some(path));
                } else {
                    files.push(portable(&path));
                }
            }
        }
        files.sort();
        files
    }
}

struct DirectoryEntry {
    name: String,
    kind: fs::FileType,
}

fn list(root: &Path, folder: &Path) -> Result<Vec<DirectoryEntry>, Error> {
    let path = root.join(folder);
    let entries = fs::read_dir(&path).map_err(|source| failed(&path, source))?;
    entries
        .map(|entry| {
            let entry = entry?;
            Ok(DirectoryEntry {
                // A name that is not UTF-8 cannot be named in a kustomization.
                name: entry.file_name().to_string_lossy().into_owned(),
                kind: entry.file_type()?,
            })
        })
        .collect::<io::Result<_>>()
        .map_err(|source| failed(&path, source))
}

/// True for folders with manifests. The templates of a chart are not YAML.
fn is_walked(name: &str, parent: &Path) -> bool {
    let is_chart_template = name == "templates" && parent.join("Chart.yaml").is_file();
    !SKIPPED_FOLDERS.contains(&name) && !is_chart_template
}

/// True for YAML files, and for kustomizations in a file `Kustomization`.
fn is_yaml(name: &str) -> bool {
    let extension = Path::new(name).extension();
    let has_extension =
        extension.is_some_and(|extension| extension == "yaml" || extension == "yml");
    has_extension || KUSTOMIZATION_FILES.contains(&name)
}

/// The canonical path of the file at `path`, which must be inside of `root`.
fn target_of(root: &Path, path: &Path) -> Result<PathBuf, Unread> {
    let path = root.join(path);
    let target = fs::canonicalize(&path).map_err(|error| match fs::symlink_metadata(&path) {
        Ok(_) => Unread::DanglingLink(error.to_string()),
        Err(_) => Unread::Missing,
    })?;
    if target.starts_with(root) {
        Ok(target)
    } else {
        Err(Unread::LeadsOutside)
    }
}

fn read(path: &Path) -> Result<Vec<u8>, Unread> {
    let failed = |error: io::Error| Unread::Failed(error.to_string());
    let metadata = fs::metadata(path).map_err(failed)?;
    if !metadata.is_file() {
        return Err(Unread::Failed("it is not a regular file".to_owned()));
    }
    if metadata.len() > MAX_FILE_BYTES {
        return Err(Unread::TooLarge {
            size: metadata.len(),
        });
    }
    let mut bytes = Vec::with_capacity(usize::try_from(metadata.len()).unwrap_or_default() + 1);
    // The file may grow between the two calls.
    let file = fs::File::open(path).map_err(failed)?;
    file.take(MAX_FILE_BYTES)
        .read_to_end(&mut bytes)
        .map_err(failed)?;
    Ok(bytes)
}

fn portable(path: &Path) -> String {
    let parts: Vec<_> = path.iter().map(|part| part.to_string_lossy()).collect();
    parts.join("/")
}

fn failed(path: &Path, source: io::Error) -> Error {
    Error {
        path: path.to_owned(),
        source,
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    fn write(root: &Path, path: &str, text: &str) {
        let path = root.join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    fn paths(repository: &Repository) -> Vec<&str> {
        let files = repository.sources.iter();
        files.map(|(_, file)| file.path.as_str()).collect()
    }

    #[test]
    fn yaml_files_are_read_in_order_and_chart_templates_are_not() {
        let folder = tempfile::tempdir().unwrap();
        for path in [
            "b/z.yml",
            "b.yaml",
            "a/x.yaml",
            ".git/x.yaml",
            "README.md",
            "app/Kustomization",
            "templates/t.yaml",
            "chart/Chart.yaml",
            "chart/templates/deployment.yaml",
        ] {
            write(folder.path(), path, "a: 1\n");
        }
        let repository = load(folder.path()).unwrap();
        assert_eq!(
            paths(&repository),
            [
                "a/x.yaml",
                "app/Kustomization",
                "b/z.yml",
                "b.yaml",
                "chart/Chart.yaml",
                "templates/t.yaml"
            ]
        );
        assert_eq!(repository.documents.len(), 6);
    }

    #[test]
    fn links_are_read_inside_the_repository_and_reported_outside() {
        let outside = tempfile::tempdir().unwrap();
        write(outside.path(), "secret.yaml", "token: hunter2\n");
        let folder = tempfile::tempdir().unwrap();
        write(folder.path(), "app/a.yaml", "a: 1\n");
        symlink("app/a.yaml", folder.path().join("inside.yaml")).unwrap();
        symlink(
            outside.path().join("secret.yaml"),
            folder.path().join("outside.yaml"),
        )
        .unwrap();
        symlink("loop.yaml", folder.path().join("loop.yaml")).unwrap();
        symlink("nowhere", folder.path().join("dangling.yaml")).unwrap();
        symlink("..", folder.path().join("app/up")).unwrap();

        let repository = load(folder.path()).unwrap();
        let trouble: Vec<_> = repository
            .findings
            .iter()
            .map(|finding| {
                assert_eq!(finding.rule.id, "LOD001");
                repository.sources.get(finding.location.file).path.as_str()
            })
            .collect();
        assert_eq!(trouble, ["dangling.yaml", "loop.yaml", "outside.yaml"]);
        assert_eq!(repository.documents.len(), 2);
    }

    #[test]
    fn a_file_that_is_not_there_is_no_link() {
        let folder = tempfile::tempdir().unwrap();
        write(folder.path(), "a.yaml", "a: 1\n");
        symlink("nowhere", folder.path().join("link")).unwrap();
        let repository = load(folder.path()).unwrap();
        assert_eq!(repository.bytes("none.txt"), Err(Unread::Missing));
        assert!(matches!(
            repository.bytes("link"),
            Err(Unread::DanglingLink(_))
        ));
    }

    #[test]
    fn a_file_is_opened_once_for_all_folders_around_it_and_links_to_it() {
        let folder = tempfile::tempdir().unwrap();
        write(folder.path(), "app/a.yaml", "kind: Kustomization\n");
        write(folder.path(), "app/b.yaml", "kind: ConfigMap\n");
        symlink("app/a.yaml", folder.path().join("link.yaml")).unwrap();
        let reader = Reader::default();
        let inner = reader
            .load_kustomizations(&folder.path().join("app"))
            .unwrap();
        assert_eq!(paths(&inner), ["a.yaml", "b.yaml"]);
        assert_eq!(inner.documents.len(), 1, "the other cannot have any");
        // A second read would find empty files.
        write(folder.path(), "app/a.yaml", "");
        write(folder.path(), "app/b.yaml", "");
        let outer = reader.load(folder.path()).unwrap();
        assert_eq!(paths(&outer), ["app/a.yaml", "app/b.yaml", "link.yaml"]);
        assert_eq!(outer.documents.len(), 3);
    }

    #[test]
    fn a_folder_that_is_not_there_is_an_error() {
        let folder = tempfile::tempdir().unwrap();
        assert!(load(&folder.path().join("nowhere")).is_err());
    }
}
