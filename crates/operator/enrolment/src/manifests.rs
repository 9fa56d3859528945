//! Objects as files in Git: written, read and applied.

use std::path::{Path, PathBuf};
use std::{fs, io};

use kube::api::{DynamicObject, Patch, PatchParams};
use kube::core::GroupVersionKind;
use kube::discovery::{Scope, pinned_kind};
use kube::{Api, Client, ResourceExt};
use nico_api::labels;
use serde::Serialize;
use serde_json::json;

use crate::error::Error;

/// The field manager of `nico apply`.
const APPLIER: &str = "nico-apply";

/// An object as a person would write it: without status, and without what controllers note on it.
pub fn yaml(object: &impl Serialize) -> String {
    let object = json!(object);
    let known = &object["metadata"];
    let mut metadata = json!({"name": known["name"], "namespace": known["namespace"]});
    for (name, value) in known["labels"].as_object().into_iter().flatten() {
        if ![labels::CLUSTER, labels::ROLE].contains(&&**name) {
            metadata["labels"][name] = value.clone();
        }
    }
    let manifest = json!({
        "apiVersion": object["apiVersion"], "kind": object["kind"], "metadata": metadata, "spec": object["spec"],
    });
    serde_saphyr::to_string(&manifest).expect("JSON can be written as YAML")
}

/// The objects in a file, in the YAML and JSON files of a folder, or on standard input for `-`.
///
/// # Errors
/// When a file cannot be read, or holds something else.
pub fn read(path: &Path) -> Result<Vec<DynamicObject>, Error> {
    let mut objects = Vec::new();
    for file in files(path)? {
        let text = match file == Path::new("-") {
            true => io::read_to_string(io::stdin()),
            false => fs::read_to_string(&file),
        };
        let parsed = parse(&text.map_err(Error::file(&file))?);
        objects.extend(parsed.map_err(|why| Error::Refused(format!("{}: {why}", file.display())))?);
    }
    Ok(objects)
}

fn files(path: &Path) -> Result<Vec<PathBuf>, Error> {
    if !path.is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    let entries = fs::read_dir(path).and_then(Iterator::collect::<io::Result<Vec<_>>>);
    let mut files: Vec<PathBuf> = entries
        .map_err(Error::file(path))?
        .iter()
        .map(fs::DirEntry::path)
        .collect();
    files.retain(|file| {
        let ending = file.extension().unwrap_or_default();
        ["yaml", "yml", "json"]
            .iter()
            .any(|known| ending.eq_ignore_ascii_case(known))
    });
    files.sort();
    Ok(files)
}

/// An error quotes nothing of the text, which may hold a Secret.
fn parse(text: &str) -> Result<Vec<DynamicObject>, String> {
    let objects = serde_saphyr::from_multiple::<DynamicObject>(text.trim_start_matches('\u{feff}'));
    let objects = objects.map_err(|error| match error.location() {
        Some(at) => format!(
            "line {}, column {} is not YAML of a Kubernetes object",
            at.line(),
            at.column()
        ),
        None => "it is not YAML of Kubernetes objects".to_owned(),
    })?;
    match objects
        .iter()
        .position(|it| it.types.is_none() || it.metadata.name.is_none())
    {
        Some(index) => Err(format!(
            "object {} needs apiVersion, kind and metadata.name",
            index + 1
        )),
        None => Ok(objects),
    }
}

/// Applies an object on the server's side, as Flux does: the file wins over changes by hand. `namespace` is for
/// one that names none.
///
/// # Errors
/// When the API refuses it, also for a field that it does not know.
pub async fn apply(client: &Client, namespace: &str, object: &DynamicObject) -> Result<(), Error> {
    let kind = GroupVersionKind::try_from(object.types.clone().unwrap_or_default());
    let kind = kind.map_err(|error| Error::Refused(error.to_string()))?;
    let (resource, capabilities) = pinned_kind(client, &kind).await?;
    let namespace = object.metadata.namespace.as_deref().unwrap_or(namespace);
    let api: Api<DynamicObject> = match capabilities.scope {
        Scope::Cluster => Api::all_with(client.clone(), &resource),
        Scope::Namespaced => Api::namespaced_with(client.clone(), namespace, &resource),
    };
    let parameters = PatchParams::apply(APPLIER).force().validation_strict();
    api.patch(&object.name_any(), &parameters, &Patch::Apply(object))
        .await?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_are_read_as_editors_save_them() {
        let one = "apiVersion: v1\r\nkind: Secret\r\nmetadata: {name: a}\r\n";
        assert_eq!(
            parse(&format!("\u{feff}{one}---\n# none\n---\n{one}"))
                .unwrap()
                .len(),
            2
        );
        assert_eq!(parse("").unwrap().len(), 0);
        assert!(
            parse("metadata: {name: a}")
                .unwrap_err()
                .contains("needs apiVersion")
        );
        let error = parse("password: [hunter2").unwrap_err();
        assert!(
            error.contains("line") && !error.contains("hunter2"),
            "{error}"
        );
    }
}
