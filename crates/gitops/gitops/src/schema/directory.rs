//! JSON schemas in a folder of the user, with the file names of kubeconform and its catalogues.
//!
//! For a Deployment (`apps/v1`), the first existing file of:
//!
//! - `apps/deployment_v1.json`;
//! - `deployment-apps-v1.json`, with the group up to its first dot, and without a group for core kinds;
//! - the same in a folder `v1.33.0-standalone-strict`, `v1.33.0-standalone`, `master-standalone-strict`, …: that of
//!   the selected Kubernetes version, or else the newest.
//!
//! Only the schemas of kinds in the repository are read. The CustomResourceDefinitions in the folder's YAML files
//! count too, unless there is a JSON schema for the kind.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde_json::Value;

use crate::graph::Graph;
use crate::load;
use crate::source::FileId;

use super::{ByKind, key, versions};

/// Errors of a schema folder.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A file or folder cannot be read.
    #[error("cannot read {path}")]
    Unreadable {
        /// Its path.
        path: PathBuf,
        /// The error of the operating system.
        source: io::Error,
    },
    /// A file of definitions is not YAML.
    #[error("cannot read the definitions in {path}: {problem}")]
    Definitions {
        /// Its path.
        path: PathBuf,
        /// The first syntax error.
        problem: String,
    },
    /// A file is not JSON.
    #[error("{path} is not a JSON schema")]
    Malformed {
        /// Its path.
        path: PathBuf,
        /// The error of the parser.
        source: serde_json::Error,
    },
}

/// Reads the schemas for the kinds of a repository. `kubernetes` is the minor number of the selected version.
///
/// # Errors
/// If the folder cannot be read, or a schema is not JSON.
pub(crate) fn read(
    root: &Path,
    clusters: &[Graph],
    kubernetes: Option<u32>,
) -> Result<ByKind, Error> {
    let folders = folders(root, kubernetes)?;
    let objects = clusters.iter().flat_map(Graph::checked_objects);
    let kinds = objects.map(|object| (object.group(), object.version(), object.kind()));
    let kinds: BTreeSet<_> = kinds.collect();
    let mut schemas = definitions(root)?;
    for (group, version, kind) in kinds {
        if ![group, version, kind].into_iter().all(is_name) {
            continue;
        }
        let mut paths = folders
            .iter()
            .flat_map(|folder| names(group, version, kind).map(|name| folder.join(name)));
        let found = paths.find_map(|path| schema(&path).transpose());
        if let Some(schema) = found.transpose()? {
            let key = key(group, version, kind);
            schemas.insert(key, Some(Arc::new(schema)));
        }
    }
    Ok(schemas)
}

/// The schemas of the CustomResourceDefinitions in the YAML files of a folder, also in a `List`.
fn definitions(root: &Path) -> Result<ByKind, Error> {
    let failed = |path: &Path, source| Error::Unreadable {
        path: path.to_owned(),
        source,
    };
    let entries = fs::read_dir(root).map_err(|source| failed(root, source))?;
    let paths: io::Result<BTreeSet<_>> = entries.map(|entry| entry.map(|it| it.path())).collect();
    let mut schemas = ByKind::new();
    for path in paths.map_err(|source| failed(root, source))? {
        if !path
            .extension()
            .is_some_and(|end| end == "yaml" || end == "yml")
        {
            continue;
        }
        let bytes = fs::read(&path).map_err(|source| failed(&path, source))?;
        let text = nico_yaml::decode(&bytes)
            .map_err(|it| failed(&path, io::Error::new(ErrorKind::InvalidData, it)))?;
        if !text.contains("CustomResourceDefinition") {
            continue;
        }
        let parsed = load::parse(FileId::default(), &text);
        if let Some(finding) = parsed.findings.first() {
            let problem = finding.message.clone();
            return Err(Error::Definitions { path, problem });
        }
        let listed = parsed
            .documents
            .iter()
            .flat_map(|document| document.items_of("items"));
        for (key, schema) in parsed.documents.iter().chain(listed).flat_map(versions) {
            schemas.insert(key, Some(Arc::new(schema.to_json())));
        }
    }
    Ok(schemas)
}

/// True if `apiVersion` and `kind` of an object cannot lead out of the folder.
fn is_name(text: &str) -> bool {
    let is_part = |letter: char| letter.is_ascii_alphanumeric() || letter == '-' || letter == '.';
    text.chars().all(is_part) && !text.contains("..")
}

/// Possible file names for a kind.
fn names(group: &str, version: &str, kind: &str) -> [String; 2] {
    let kind = kind.to_ascii_lowercase();
    let first = group.split('.').next().filter(|first| !first.is_empty());
    let group_and_version = first.map_or(version.to_owned(), |first| format!("{first}-{version}"));
    [
        format!("{group}/{kind}_{version}.json")
            .trim_start_matches('/')
            .to_owned(),
        format!("{kind}-{group_and_version}.json"),
    ]
}

/// The folders to search, the most important first.
fn folders(root: &Path, kubernetes: Option<u32>) -> Result<Vec<PathBuf>, Error> {
    let failed = |source| Error::Unreadable {
        path: root.to_owned(),
        source,
    };
    let mut standalone = Vec::new();
    for entry in fs::read_dir(root).map_err(failed)? {
        let entry = entry.map_err(failed)?;
        let name = entry.file_name().to_string_lossy().into_owned();
        let Some((version, rest)) = name.split_once("-standalone") else {
            continue;
        };
        let version = Version::parse(version);
        let is_meant = kubernetes.is_none_or(|minor| version.minor == minor);
        if is_meant && ["", "-strict"].contains(&rest) {
            standalone.push((version, rest == "-strict", entry.path()));
        }
    }
    standalone.sort();
    let newest_first = standalone.into_iter().rev().map(|(.., path)| path);
    Ok([root.to_owned()].into_iter().chain(newest_first).collect())
}

/// A version of Kubernetes; `master` is newer than all others.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Version {
    minor: u32,
    patch: u32,
}

impl Version {
    fn parse(text: &str) -> Self {
        let mut numbers = text.trim_start_matches('v').split('.').skip(1);
        let mut number = || numbers.next()?.parse().ok();
        Self {
            minor: number().unwrap_or(u32::MAX),
            patch: number().unwrap_or_default(),
        }
    }
}

/// Parses the schema in a file; none if the file does not exist.
fn schema(path: &Path) -> Result<Option<Value>, Error> {
    let text = match fs::read(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        text => text.map_err(|source| Error::Unreadable {
            path: path.to_owned(),
            source,
        })?,
    };
    let schema = serde_json::from_slice(&text);
    schema.map(Some).map_err(|source| Error::Malformed {
        path: path.to_owned(),
        source,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::graph::Clusters;
    use crate::load::{RawFile, Repository};

    /// The title of the schema for the kind Game, which is its path, if these files exist.
    fn found(files: &[&str], kubernetes: Option<u32>) -> Option<String> {
        let folder = tempfile::tempdir().unwrap();
        for path in files {
            let file = folder.path().join(path);
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(file, format!("{{\"title\": \"{path}\"}}")).unwrap();
        }
        let text = "apiVersion: example.com/v1\nkind: Game\nmetadata: {name: a}\n";
        let repository = Repository::from_files([RawFile {
            path: "a.yaml".to_owned(),
            content: Ok(text.as_bytes().to_vec()),
        }]);
        let schemas = read(folder.path(), &Clusters::of(&repository), kubernetes).unwrap();
        let schema = schemas.get("example.com/v1/Game")?.as_ref()?;
        Some(schema["title"].as_str()?.to_owned())
    }

    #[test]
    fn a_schema_is_found_by_the_names_that_others_use() {
        let catalogue = "example.com/game_v1.json";
        let flat = "game-example-v1.json";
        let old = "v1.32.9-standalone/game-example-v1.json";
        let new = "v1.33.0-standalone/game-example-v1.json";
        let strict = "v1.33.0-standalone-strict/game-example-v1.json";
        let master = "master-standalone/game-example-v1.json";
        for (files, version, expected) in [
            (&[catalogue, flat, new][..], None, Some(catalogue)),
            (&[flat, new], None, Some(flat)),
            (&[old, new, strict], None, Some(strict)),
            (&[old, new], None, Some(new)),
            (&[old, new, master], None, Some(master)),
            (&[old, new, master], Some(32), Some(old)),
            (&[old, new], Some(31), None),
            (&["other.json"], None, None),
        ] {
            assert_eq!(
                found(files, version).as_deref(),
                expected,
                "{files:?} {version:?}"
            );
        }
    }

    #[test]
    fn the_core_group_has_no_name() {
        assert_eq!(
            names("", "v1", "ConfigMap"),
            ["configmap_v1.json", "configmap-v1.json"]
        );
    }

    #[test]
    fn what_is_no_schema_is_an_error() {
        let folder = tempfile::tempdir().unwrap();
        assert!(folders(&folder.path().join("nowhere"), None).is_err());
        let path = folder.path().join("game-example-v1.json");
        fs::write(&path, "kind: Game").unwrap();
        assert!(matches!(schema(&path), Err(Error::Malformed { .. })));
    }
}
