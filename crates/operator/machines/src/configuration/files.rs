//! Collects a configuration's additional files from the spec, Secrets and machine facts.
//!
//! Flake files are added to the tree that is evaluated. Host files are kept only in memory and are
//! [delivered](super::delivery) over SSH.

mod error;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use k8s_openapi::api::core::v1::Secret;
use kube::{Api, Client};
use nico_api::Machine;
use nico_api::nixos_configuration::{AdditionalFile, Delivery, ValueType};
use nico_api::references::SecretKeyReference;
use nico_process::Redactor;

use crate::hash::FieldHash;

pub(super) use error::FileError;

/// A file that is added to the flake's source tree. `Debug` omits the content.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct File {
    /// The path, relative to the flake's directory.
    pub(super) path: String,
    /// The content.
    pub(super) content: Vec<u8>,
}

impl fmt::Debug for File {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            formatter,
            "File({:?}, {} bytes)",
            self.path,
            self.content.len()
        )
    }
}

/// A file that is delivered only to the host. `Debug` omits the content.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct HostFile {
    /// The path, relative to `/var/lib/nio/files`.
    pub(super) path: String,
    /// The content.
    pub(super) content: Vec<u8>,
    /// Octal permissions.
    pub(super) mode: String,
    /// `user` or `user:group`.
    pub(super) owner: String,
}

impl fmt::Debug for HostFile {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            path, mode, owner, ..
        } = self;
        let length = self.content.len();
        write!(
            formatter,
            "HostFile({path:?}, {mode} {owner}, {length} bytes)"
        )
    }
}

/// Default permissions of a host file.
const DEFAULT_MODE: &str = "0400";

/// Default owner of a host file.
const DEFAULT_OWNER: &str = "root:root";

/// All files of a configuration.
#[derive(Clone, Debug, Default)]
pub(super) struct Files {
    /// The flake files, sorted by path.
    pub(super) files: Vec<File>,
    /// The host files, sorted by path.
    pub(super) host: Vec<HostFile>,
    /// The Secrets that go nowhere, sorted by path. See [`Files::withhold`].
    pub(super) withheld: Vec<File>,
    /// Redacts the contents that came from Secrets.
    pub(super) redactor: Redactor,
}

impl Files {
    /// Hashes the paths, contents, modes and owners, independently of their order in the spec.
    pub(super) fn hash(&self) -> String {
        let mut flake = Vec::from_iter(self.files.iter().chain(&self.withheld));
        flake.sort_by_key(|file| &file.path);
        let flake = flake.iter().fold(FieldHash::default(), |hash, file| {
            hash.field(&file.path).field(&file.content)
        });
        let host = self.host.iter().fold(flake, |hash, file| {
            hash.field("Host")
                .field(&file.path)
                .field(&file.content)
                .field(&file.mode)
                .field(&file.owner)
        });
        host.finish()
    }

    /// Withholds the Secrets that have `deliver: Flake` in `specs`, as the stored configuration of a cluster's member
    /// may. They go neither to the flake nor to the host, but are still hashed as flake files. The hash thus matches
    /// the recorded one, and the node stays as it is until its cluster's rollout reaches it.
    pub(super) fn withhold(&mut self, specs: &[AdditionalFile]) {
        let was_for_flake = |file: &mut HostFile| {
            let mut specs = specs.iter().filter(|it| it.is_for_host());
            specs.any(|it| it.path == file.path && it.deliver == Delivery::Flake)
        };
        let taken = self.host.extract_if(.., was_for_flake);
        self.withheld = taken
            .map(|HostFile { path, content, .. }| File { path, content })
            .collect();
    }

    /// Returns the paths of the host files.
    pub(super) fn host_paths(&self) -> Vec<String> {
        self.host.iter().map(|file| file.path.clone()).collect()
    }
}

/// The handling of a missing Secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Missing {
    /// Fail, so that nothing is applied.
    Fail,
    /// Omit the file. Used during deletion, when the Secrets may already be gone. Host files are
    /// always omitted, because all of them are removed from the host.
    Omit,
}

/// Collects all additional files.
///
/// # Errors
/// Returns [`FileError`] for the first file that is unavailable.
pub(super) async fn gather(
    client: &Client,
    namespace: &str,
    specs: &[AdditionalFile],
    machine: &Machine,
    missing: Missing,
) -> Result<Files, FileError> {
    validate(specs)?;
    let api: Api<Secret> = Api::namespaced(client.clone(), namespace);
    let mut secrets: BTreeMap<String, Option<Secret>> = BTreeMap::new();
    for reference in specs.iter().filter_map(|file| file.secret_ref.as_ref()) {
        if secrets.contains_key(&reference.name)
            || !nico_api::names::is_object_name(&reference.name)
        {
            continue;
        }
        let secret = api
            .get_opt(&reference.name)
            .await
            .map_err(|source| FileError::Api {
                namespace: namespace.to_owned(),
                name: reference.name.clone(),
                source,
            })?;
        secrets.insert(reference.name.clone(), secret);
    }
    assemble(namespace, specs, &secrets, machine, missing)
}

/// Checks the rules that the CRD schema cannot express.
fn validate(specs: &[AdditionalFile]) -> Result<(), FileError> {
    let mut paths = BTreeSet::new();
    for file in specs {
        let invalid = |problem| {
            Err(FileError::Invalid {
                file: file.path.clone(),
                problem,
            })
        };
        let is_for_host = file.is_for_host();
        if !is_for_host && (file.mode.is_some() || file.owner.is_some()) {
            return invalid("has a mode or an owner, which a file in the Nix store cannot have");
        }
        if is_for_host && file.path.chars().any(char::is_control) {
            return invalid("has a line break or another control character in its path");
        }
        if !paths.insert((is_for_host, file.path.as_str())) {
            return invalid("is listed twice");
        }
    }
    for (is_for_host, path) in &paths {
        let above = path.char_indices().filter(|(_, letter)| *letter == '/');
        for (end, _) in above {
            if *is_for_host && paths.contains(&(true, &path[..end])) {
                return Err(FileError::Invalid {
                    file: path[..end].to_owned(),
                    problem: "is also the parent directory of another file",
                });
            }
        }
    }
    Ok(())
}

fn assemble(
    namespace: &str,
    specs: &[AdditionalFile],
    secrets: &BTreeMap<String, Option<Secret>>,
    machine: &Machine,
    missing: Missing,
) -> Result<Files, FileError> {
    let mut files = Files::default();
    for file in specs {
        let is_for_host = file.is_for_host();
        if is_for_host && missing == Missing::Omit {
            continue;
        }
        let content = match content(namespace, file, secrets, machine) {
            Err(error) if missing == Missing::Omit && error.is_missing_secret() => continue,
            content => content?,
        };
        if file.value_type == ValueType::SecretRef {
            files.redactor.add(&String::from_utf8_lossy(&content));
        }
        let path = file.path.clone();
        if is_for_host {
            let or_default = |value: &Option<String>, default: &str| {
                value.clone().unwrap_or_else(|| default.to_owned())
            };
            files.host.push(HostFile {
                path,
                content,
                mode: or_default(&file.mode, DEFAULT_MODE),
                owner: or_default(&file.owner, DEFAULT_OWNER),
            });
        } else {
            files.files.push(File { path, content });
        }
    }
    files.files.sort_by(|one, other| one.path.cmp(&other.path));
    files.host.sort_by(|one, other| one.path.cmp(&other.path));
    Ok(files)
}

fn content(
    namespace: &str,
    file: &AdditionalFile,
    secrets: &BTreeMap<String, Option<Secret>>,
    machine: &Machine,
) -> Result<Vec<u8>, FileError> {
    let invalid = |problem| FileError::Invalid {
        file: file.path.clone(),
        problem,
    };
    match file.value_type {
        ValueType::Inline => {
            let text = file
                .inline
                .as_ref()
                .ok_or_else(|| invalid("has no inline value"))?;
            Ok(text.clone().into_bytes())
        }
        ValueType::SecretRef => {
            let reference = file
                .secret_ref
                .as_ref()
                .ok_or_else(|| invalid("has no secretRef"))?;
            let secret = secrets.get(&reference.name).and_then(Option::as_ref);
            secret_content(namespace, &file.path, reference, secret)
        }
        ValueType::NixosFacter => {
            let report = machine
                .status
                .as_ref()
                .and_then(|status| status.nix_facter_result.as_ref())
                .ok_or_else(|| FileError::FactsNotFound {
                    file: file.path.clone(),
                    machine: machine.metadata.name.clone().unwrap_or_default(),
                })?;
            serde_json::to_vec_pretty(report).map_err(|_| invalid("is not valid JSON"))
        }
    }
}

fn secret_content(
    namespace: &str,
    file: &str,
    reference: &SecretKeyReference,
    secret: Option<&Secret>,
) -> Result<Vec<u8>, FileError> {
    let (file, namespace) = (file.to_owned(), namespace.to_owned());
    let name = reference.name.clone();
    let Some(secret) = secret else {
        return Err(FileError::SecretNotFound {
            file,
            namespace,
            name,
        });
    };
    let empty = BTreeMap::new();
    let data = secret.data.as_ref().unwrap_or(&empty);
    let present = || data.keys().cloned().collect();
    match &reference.key {
        Some(key) => match data.get(key) {
            Some(value) => Ok(value.0.clone()),
            None => Err(FileError::KeyNotFound {
                present: present(),
                file,
                namespace,
                name,
                key: key.clone(),
            }),
        },
        None if data.len() == 1 => Ok(data.values().flat_map(|value| value.0.clone()).collect()),
        None => Err(FileError::KeyNotNamed {
            present: present(),
            file,
            namespace,
            name,
        }),
    }
}

#[cfg(test)]
mod tests;
