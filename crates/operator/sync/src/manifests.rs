//! Parses and decrypts the manifests of a directory.
//!
//! Only the values in a Secret's `data` and `stringData` may be encrypted, and they must be. No other part of an
//! object is secret, so errors and statuses can quote it.

use std::path::Path;
use std::{fs, io};

use nico_sops::Keys;
use nico_yaml::{Error, Manifest, Node, Origin};
use serde_json::Value;

use crate::duplicates;
pub use crate::duplicates::duplicate_key;

/// The maximum total size of the manifests of one commit.
pub const MAX_BYTES: usize = 16 << 20;

/// The start of a value that SOPS has encrypted.
pub(crate) const ENCRYPTED: &str = "ENC[AES256_GCM,";

const SECRET_FIELDS: [&str; 2] = ["data", "stringData"];

const ENCRYPTION_ADVICE: &str = "encrypt the file with `sops --encrypt --in-place --encrypted-regex \
     '^(data|stringData)$' --age \"$(nico sync recipient)\" FILE`";

/// A file with manifests.
#[derive(Clone)]
pub struct File {
    /// Path from the root of the repository.
    pub path: String,
    /// The content.
    pub content: Vec<u8>,
}

/// Whether a file is read, given its path within the manifest directory: a YAML or JSON file that is not hidden and
/// not in a hidden directory.
pub(crate) fn is_manifest(path: &str) -> bool {
    let extension = Path::new(path).extension().unwrap_or_default();
    let is_known = |known: &&str| extension.eq_ignore_ascii_case(known);
    ["yaml", "yml", "json"].iter().any(is_known) && !is_hidden(path)
}

/// Like [`is_manifest`], for a path from the root of the repository. `directory` is normalized.
pub(crate) fn is_manifest_in(directory: &str, path: &str) -> bool {
    (path.strip_prefix(directory)).is_some_and(|it| is_manifest(it.trim_start_matches('/')))
}

/// Returns the error for a symbolic link or submodule that may stand for manifests. `path` is from the root of the
/// repository, and `directory` is the normalized manifest directory.
pub(crate) fn link_error(path: &str, directory: &str) -> Option<String> {
    let relative = path.strip_prefix(directory)?.trim_start_matches('/');
    let name = relative.rsplit('/').next().unwrap_or_default();
    (!is_hidden(relative) && (is_manifest(relative) || !name.contains('.'))).then(|| {
        format!("{path}: symbolic links and submodules are not followed; put the manifests themselves here")
    })
}

fn is_hidden(path: &str) -> bool {
    path.split('/').any(|part| part.starts_with('.'))
}

/// Returns a directory's path as Git writes it, without `.` and redundant slashes.
pub(crate) fn normalize(path: &str) -> String {
    Vec::from_iter(path.split('/').filter(|part| !["", "."].contains(part))).join("/")
}

/// Reads the manifest files under `path` in a checkout at `root`, sorted by path. A missing directory has none.
///
/// # Errors
/// If a file or directory cannot be read.
pub fn files_in(root: &Path, path: &str) -> io::Result<Vec<File>> {
    files_and_links_in(root, path).map(|(files, _)| files)
}

/// Like [`files_in`], and also returns the paths of symbolic links.
pub(crate) fn files_and_links_in(root: &Path, path: &str) -> io::Result<(Vec<File>, Vec<String>)> {
    let (mut directories, mut files, mut links) = (vec![normalize(path)], Vec::new(), Vec::new());
    while let Some(directory) = directories.pop() {
        let entries = match fs::read_dir(root.join(&directory)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            entries => entries?,
        };
        for entry in entries {
            let entry = entry?;
            let (name, kind) = (
                entry.file_name().to_string_lossy().into_owned(),
                entry.file_type()?,
            );
            let path = normalize(&format!("{directory}/{name}"));
            if kind.is_dir() && !is_hidden(&name) {
                directories.push(path);
            } else if kind.is_file() && is_manifest(&name) {
                files.push(File {
                    path,
                    content: fs::read(entry.path())?,
                });
            } else if kind.is_symlink() {
                links.push(path);
            }
        }
    }
    files.sort_by(|one, other| one.path.cmp(&other.path));
    links.sort();
    Ok((files, links))
}

/// Returns the objects in `files`, with Secrets decrypted. Without `keys`, encrypted Secrets are omitted.
///
/// # Errors
/// The first error of each file that has one. No error contains a value of a Secret.
pub fn read(files: &[File], keys: Option<&Keys>) -> Result<Vec<Manifest>, Vec<Error>> {
    let (mut manifests, mut errors) = (Vec::new(), Vec::new());
    for file in files {
        match read_file(file, keys) {
            Ok(found) => manifests.extend(found),
            Err(error) => errors.push(error),
        }
    }
    if errors.is_empty() {
        Ok(manifests)
    } else {
        Err(errors)
    }
}

fn read_file(file: &File, keys: Option<&Keys>) -> Result<Vec<Manifest>, Error> {
    if Path::new(&file.path)
        .file_stem()
        .is_some_and(|stem| stem == "kustomization")
    {
        let message = "Kustomize is not supported; move this file out of the directory, whose manifests are all applied";
        return Err(Error::new(Some(&Origin::new(&file.path, 1)), message));
    }
    let mut manifests = nico_yaml::read_manifests(&file.content, &file.path)?;
    duplicates::check(file)?;
    let mut is_encrypted = false;
    for manifest in &mut manifests {
        is_encrypted |= check_encryption(file, manifest)?;
    }
    match keys {
        Some(keys) if is_encrypted => decrypt(file, &mut manifests, keys)?,
        None if is_encrypted => manifests.retain(|it| it.object["kind"] != "Secret"),
        _ => {}
    }
    Ok(manifests)
}

/// Removes the metadata of SOPS from a manifest, and returns whether it has encrypted values.
fn check_encryption(file: &File, manifest: &mut Manifest) -> Result<bool, Error> {
    let Manifest { origin, object } = manifest;
    let is_secret = object["kind"] == "Secret";
    let Some(fields) = object.as_object_mut() else {
        return Ok(false);
    };
    fields.shift_remove("sops");
    let error = |path: &str, problem: &str| {
        let origin = locate(std::slice::from_ref(file), origin, path);
        Err(Error::new(
            Some(&origin),
            format!("{problem}; {ENCRYPTION_ADVICE}"),
        ))
    };
    let mut is_encrypted = false;
    for (field, value) in fields.iter() {
        if is_secret && SECRET_FIELDS.contains(&field.as_str()) {
            for (key, value) in value.as_object().into_iter().flatten() {
                if has_encrypted_value(value) {
                    is_encrypted = true;
                } else if value.as_str().is_some_and(|text| !text.is_empty()) {
                    let problem = "a Secret in Git must be encrypted, and a value that was pushed in plain text should be replaced";
                    return error(&format!("{field}.{key}"), problem);
                }
            }
        } else if has_encrypted_value(value) {
            return error(
                field,
                "only the data and stringData of a Secret can be encrypted",
            );
        }
    }
    Ok(is_encrypted)
}

fn has_encrypted_value(value: &Value) -> bool {
    match value {
        Value::String(text) => text.starts_with(ENCRYPTED),
        Value::Array(items) => items.iter().any(has_encrypted_value),
        Value::Object(fields) => fields.values().any(has_encrypted_value),
        _ => false,
    }
}

fn decrypt(file: &File, manifests: &mut [Manifest], keys: &Keys) -> Result<(), Error> {
    let text = nico_yaml::decode(&file.content).map_err(|it| it.in_file(&file.path))?;
    let start = manifests.first().map(|it| it.origin.clone());
    let failed = |problem: &str| {
        Error::new(
            start.as_ref(),
            format!("cannot decrypt the file: {problem}"),
        )
    };
    let decrypted = nico_sops::open(&text, &file.path, keys).map_err(|error| match error {
        nico_sops::Error::Invalid { origin, problem } => Error::new(Some(&origin), problem),
        // The library's advice is about the environment of a user's shell.
        nico_sops::Error::Decrypt { problem, .. } => {
            match problem
                .split_once(". Looked in")
                .or_else(|| problem.split_once("; this requires the sops"))
            {
                Some((cause, _)) => failed(&format!(
                    "{cause}; encrypt it for the age recipient that `nico sync recipient` prints"
                )),
                None => failed(&problem),
            }
        }
        other => failed(&other.to_string()),
    })?;
    let documents = decrypted.map_or_default(|it| it.documents);
    for manifest in manifests
        .iter_mut()
        .filter(|it| it.object["kind"] == "Secret")
    {
        let node = object_at(&documents, &manifest.origin);
        let node = node.ok_or_else(|| failed("it is not in the format that SOPS writes"))?;
        for field in SECRET_FIELDS {
            for (key, value) in node.at(field).map_or_default(Node::fields) {
                // SOPS records the type of a value such as 1234, but in a Secret it can only be text.
                manifest.object[field][key] = value.text().unwrap_or_default().into();
            }
        }
    }
    Ok(())
}

/// Returns the last object, or item of a list, that starts at or before `origin`.
fn object_at<'a>(documents: &'a [Node], origin: &Origin) -> Option<&'a Node> {
    let mut objects = documents
        .iter()
        .flat_map(|it| std::iter::once(it).chain(it.items_at("items")));
    objects.rfind(|node| {
        node.origin
            .as_ref()
            .is_some_and(|start| start.line <= origin.line)
    })
}

/// Returns the place of a field such as `spec.additionalFiles[0].path` in the object that starts at `object`. If the
/// field does not exist, returns the place of its nearest parent.
pub(crate) fn locate(files: &[File], object: &Origin, path: &str) -> Origin {
    let file = files.iter().find(|file| *file.path == *object.file);
    let text = file.and_then(|file| nico_yaml::decode(&file.content).ok());
    let documents = nico_yaml::read(&text.unwrap_or_default(), &object.file, 1).unwrap_or_default();
    let Some(mut node) = object_at(&documents, object) else {
        return object.clone();
    };
    let path = path.replace('[', ".").replace(']', "");
    let mut rest = path.as_str();
    loop {
        let (first, after) = rest.split_once('.').unwrap_or((rest, ""));
        let item = || node.items().get(first.parse::<usize>().ok()?);
        // The last key can contain dots, as the names of labels do.
        (node, rest) = match (node.get(rest), node.get(first).or_else(item)) {
            (Some(child), _) if !rest.is_empty() => (child, ""),
            (_, Some(child)) if !rest.is_empty() => (child, after),
            _ => return node.origin.clone().unwrap_or_else(|| object.clone()),
        };
    }
}
