//! Writes, reads and applies Kubernetes manifests.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use kube::api::{DynamicObject, Patch, PatchParams};
use kube::core::GroupVersionKind;
use kube::discovery::{Scope, pinned_kind};
use kube::{Api, Client, ResourceExt};
use nico_api::labels;
use nico_yaml::Manifest;
use serde::Serialize;
use serde_json::{Map, json};

use crate::error::Error;

/// The field manager of `nico apply`.
const APPLIER: &str = "nico-apply";

const MAX_FILE_MIB: u64 = 64;

/// The limit of an API server for one request.
const MAX_OBJECT_MIB: usize = 3;

/// Formats an object as a manifest for Git, without its status and the metadata that controllers add.
pub fn yaml(object: &impl Serialize) -> String {
    let object = json!(object);
    let current = &object["metadata"];
    let mut metadata = json!({"name": current["name"], "namespace": current["namespace"]});
    for (name, value) in current["labels"].as_object().into_iter().flatten() {
        if ![labels::CLUSTER, labels::ROLE].contains(&&**name) {
            metadata["labels"][name] = value.clone();
        }
    }
    let manifest = json!({
        "apiVersion": object["apiVersion"], "kind": object["kind"], "metadata": metadata, "spec": object["spec"],
    });
    serde_saphyr::to_string(&manifest).expect("JSON can be written as YAML")
}

/// Removes a Machine, and its name in the clusters, from the text of a file. Comments and layout stay as they are.
/// Returns an empty text if no object remains, and `None` for a layout that cannot be edited.
pub fn without_machine(text: &str, machine: &str) -> Option<String> {
    crate::yaml_edit::remove_machine(text, machine)
}

/// Reads the objects in a file, in the YAML and JSON files of a directory, or on standard input for `-`.
///
/// # Errors
/// If a file cannot be read or is not a valid manifest. The error never includes a Secret's values.
pub fn read(path: &Path) -> Result<Vec<DynamicObject>, Error> {
    read_files(&files(path, false)?)
}

/// Like [`read`], but includes subdirectories.
///
/// # Errors
/// As for [`read`].
pub fn read_recursively(path: &Path) -> Result<Vec<DynamicObject>, Error> {
    read_files(&files(path, true)?)
}

/// Parses the content of a YAML or JSON file. `name` identifies the file in errors.
///
/// # Errors
/// If the content is not a valid manifest. The error never includes a Secret's values.
pub fn parse(bytes: &[u8], name: &str) -> Result<Vec<DynamicObject>, Error> {
    let manifests = nico_yaml::read_manifests(bytes, name);
    let manifests = manifests.map_err(|error| Error::Refused(error.to_string()))?;
    manifests.into_iter().map(dynamic_object).collect()
}

fn read_files(files: &[PathBuf]) -> Result<Vec<DynamicObject>, Error> {
    let mut objects = Vec::new();
    for file in files {
        let (name, bytes) = if file == Path::new("-") {
            ("standard input".into(), read_limited(io::stdin(), 0))
        } else {
            (
                file.to_string_lossy(),
                fs::File::open(file).and_then(|it| read_limited(&it, it.metadata()?.len())),
            )
        };
        let bytes = bytes.map_err(Error::file(file))?;
        let bytes = bytes.ok_or_else(|| {
            Error::Refused(format!(
                "cannot read {name}: it is larger than {MAX_FILE_MIB} MiB"
            ))
        })?;
        objects.extend(parse(&bytes, &name)?);
    }
    Ok(objects)
}

/// Returns `None` for input that is too large. The `size` of a pipe is zero.
fn read_limited(input: impl Read, size: u64) -> io::Result<Option<Vec<u8>>> {
    let (limit, mut bytes) = (MAX_FILE_MIB << 20, Vec::new());
    let fits = size <= limit && input.take(limit + 1).read_to_end(&mut bytes)? as u64 <= limit;
    Ok(fits.then_some(bytes))
}

/// Lists the manifests in name order. Like kubectl, it does not follow symbolic links to directories.
pub(crate) fn files(path: &Path, is_recursive: bool) -> Result<Vec<PathBuf>, Error> {
    if !path.is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    let entries = fs::read_dir(path).and_then(Iterator::collect::<io::Result<Vec<_>>>);
    let mut entries = entries.map_err(Error::file(path))?;
    entries.sort_by_key(fs::DirEntry::file_name);
    let mut found = Vec::new();
    for entry in entries.iter().map(fs::DirEntry::path) {
        let extension = entry.extension().unwrap_or_default();
        let is_manifest = |known: &&str| extension.eq_ignore_ascii_case(known);
        if !entry.is_dir() && ["yaml", "yml", "json"].iter().any(is_manifest) {
            found.push(entry);
        } else if is_recursive && entry.is_dir() && !entry.is_symlink() {
            found.extend(files(&entry, true)?);
        }
    }
    Ok(found)
}

fn dynamic_object(Manifest { origin, mut object }: Manifest) -> Result<DynamicObject, Error> {
    if let Some(metadata) = object["metadata"].as_object_mut() {
        // Exported objects can have managedFields, which server-side apply rejects.
        metadata.remove("managedFields");
        // Treat a null label or annotation value as an empty string, as Kubernetes' Go decoder does.
        let maps = metadata
            .iter_mut()
            .filter(|(name, _)| ["labels", "annotations"].contains(&name.as_str()));
        let values = maps
            .filter_map(|(_, map)| map.as_object_mut())
            .flat_map(Map::values_mut);
        values
            .filter(|value| value.is_null())
            .for_each(|value| *value = json!(""));
    }
    serde_json::from_value(object)
        .map_err(|error| Error::Refused(format!("{origin}: invalid metadata: {error}")))
}

/// Applies an object with server-side apply. Like Flux, it takes ownership of conflicting fields, so the file
/// overrides manual changes. `namespace` is the default for an object that has none. Returns a warning for each
/// field that has no effect.
///
/// # Errors
/// If the API server rejects the object, for example because of an unknown field.
pub async fn apply(
    client: &Client,
    namespace: &str,
    object: &DynamicObject,
    dry_run: bool,
) -> Result<Vec<String>, Error> {
    let manifest = json!(object);
    if manifest.to_string().len() > MAX_OBJECT_MIB << 20 {
        return Err(Error::Refused(format!(
            "the object is larger than {MAX_OBJECT_MIB} MiB"
        )));
    }
    let kind = GroupVersionKind::try_from(object.types.clone().unwrap_or_default());
    let kind = kind.map_err(|error| Error::Refused(error.to_string()))?;
    let (resource, capabilities) =
        pinned_kind(client, &kind)
            .await
            .map_err(|error| match error {
                kube::Error::Discovery(_) => Error::Refused(format!(
                    "{} has no kind {:?}; check its spelling and its capital letters",
                    kind.api_version(),
                    kind.kind
                )),
                other => other.into(),
            })?;
    let own = object.metadata.namespace.as_deref();
    let namespace = own.filter(|own| !own.is_empty()).unwrap_or(namespace);
    let api: Api<DynamicObject> = match capabilities.scope {
        Scope::Cluster => Api::all_with(client.clone(), &resource),
        Scope::Namespaced => Api::namespaced_with(client.clone(), namespace, &resource),
    };
    let parameters = PatchParams {
        dry_run,
        ..PatchParams::apply(APPLIER).force().validation_strict()
    };
    let stored = api
        .patch(&object.name_any(), &parameters, &Patch::Apply(object))
        .await?;
    let warnings = [manifest, json!(stored)].map(|it| nico_validation::ineffective_fields(&it));
    Ok(BTreeSet::from_iter(warnings.concat()).into_iter().collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_yields_the_objects_of_its_yaml_and_json_files_in_name_order() {
        let directory = tempfile::tempdir().unwrap();
        let write =
            |name: &str, bytes: &[u8]| fs::write(directory.path().join(name), bytes).unwrap();
        let list = "apiVersion: v1\nkind: PodList\nitems: [metadata: {name: a, labels: {x: }, managedFields: []}]";
        write("a.yml", &nico_yaml::encode_like(list, b"\xff\xfe"));
        write(
            "b.json",
            br#"{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "b"}}"#,
        );
        write("README.md", b"not: [yaml");
        fs::create_dir(directory.path().join("c.yaml")).unwrap();
        let objects = read(directory.path()).unwrap();
        let metadata: Vec<_> = objects.iter().map(|object| &object.metadata).collect();
        assert_eq!(
            json!(metadata),
            json!([{"name": "a", "labels": {"x": ""}}, {"name": "b"}])
        );

        fs::copy(
            directory.path().join("b.json"),
            directory.path().join("c.yaml/b.json"),
        )
        .unwrap();
        std::os::unix::fs::symlink("..", directory.path().join("c.yaml/loop")).unwrap();
        assert_eq!(read(directory.path()).unwrap().len(), 2);
        assert_eq!(read_recursively(directory.path()).unwrap().len(), 3);

        write("d.yaml", b"kind: Secret\npassword: [hunter2");
        let error = read(directory.path()).unwrap_err().to_string();
        assert!(
            error.contains("d.yaml:2: ") && !error.contains("hunter2"),
            "{error}"
        );
    }
}
