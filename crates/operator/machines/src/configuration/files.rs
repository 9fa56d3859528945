//! Collects a configuration's additional files from the spec, Secrets and machine facts.
//!
//! Flake files are added to the tree that is evaluated. Host files are kept only in memory and are
//! [delivered](super::delivery) over SSH.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use k8s_openapi::api::core::v1::Secret;
use kube::{Api, Client};
use nico_api::Machine;
use nico_api::nixos_configuration::{AdditionalFile, Delivery, ValueType};
use nico_api::reason::ConfigurationReason;
use nico_api::references::SecretKeyReference;
use nico_process::Redactor;
use nico_runtime::category::{Categorized, Category};

use crate::hash::FieldHash;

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

    /// Takes the Secrets out that `specs` were stored with for the flake, as an earlier NICO did for the members of a
    /// cluster. The hash is then the one that it recorded, so a node stays as it is until its cluster updates it.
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

/// An error while collecting an additional file.
#[derive(Debug, thiserror::Error)]
pub(super) enum FileError {
    /// The Secret does not exist.
    #[error("Secret {namespace}/{name} does not exist; the additional file {file:?} needs it")]
    SecretNotFound {
        /// Path of the file.
        file: String,
        /// Namespace of the Secret.
        namespace: String,
        /// Name of the Secret.
        name: String,
    },
    /// The Secret has no such key.
    #[error(
        "cannot read key {key:?} of Secret {namespace}/{name} for the additional file {file:?}: the Secret has {}",
        keys(present)
    )]
    KeyNotFound {
        /// Path of the file.
        file: String,
        /// Namespace of the Secret.
        namespace: String,
        /// Name of the Secret.
        name: String,
        /// The key.
        key: String,
        /// The keys that the Secret has.
        present: Vec<String>,
    },
    /// No key is specified, and the Secret does not have exactly one.
    #[error(
        "additional file {file:?} does not specify a key of Secret {namespace}/{name}, which \
         has {}; set secretRef.key",
        keys(present)
    )]
    KeyNotNamed {
        /// Path of the file.
        file: String,
        /// Namespace of the Secret.
        namespace: String,
        /// Name of the Secret.
        name: String,
        /// The keys that the Secret has.
        present: Vec<String>,
    },
    /// The Machine has no `nixos-facter` report.
    #[error(
        "Machine {machine} has no nixos-facter report, which the additional file {file:?} \
         needs; install nixos-facter on the host"
    )]
    FactsNotFound {
        /// Path of the file.
        file: String,
        /// Name of the Machine.
        machine: String,
    },
    /// The file's spec is invalid.
    #[error("additional file {file:?} {problem}")]
    Invalid {
        /// Path of the file.
        file: String,
        /// The problem.
        problem: &'static str,
    },
    /// The Secret could not be read from the API server.
    #[error("cannot read Secret {namespace}/{name}: {source}")]
    Api {
        /// Namespace of the Secret.
        namespace: String,
        /// Name of the Secret.
        name: String,
        /// The API error.
        source: kube::Error,
    },
}

impl FileError {
    /// Returns the condition reason for this error.
    pub(super) fn reason(&self) -> ConfigurationReason {
        match self {
            Self::SecretNotFound { .. } | Self::KeyNotFound { .. } => {
                ConfigurationReason::SecretNotFound
            }
            Self::FactsNotFound { .. } => ConfigurationReason::FactsNotFound,
            Self::KeyNotNamed { .. } | Self::Invalid { .. } => ConfigurationReason::InvalidSpec,
            Self::Api { .. } => ConfigurationReason::InternalError,
        }
    }

    fn is_missing_secret(&self) -> bool {
        matches!(
            self,
            Self::SecretNotFound { .. } | Self::KeyNotFound { .. } | Self::KeyNotNamed { .. }
        )
    }
}

impl Categorized for FileError {
    fn category(&self) -> Category {
        match self {
            Self::SecretNotFound { .. }
            | Self::KeyNotFound { .. }
            | Self::KeyNotNamed { .. }
            | Self::FactsNotFound { .. } => Category::Waiting,
            Self::Invalid { .. } => Category::InvalidInput,
            Self::Api { source, .. } => source.category(),
        }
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

fn keys(present: &[String]) -> String {
    if present.is_empty() {
        return "no keys".to_owned();
    }
    let quoted: Vec<String> = present.iter().map(|key| format!("{key:?}")).collect();
    format!("the keys {}", quoted.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;
    use k8s_openapi::ByteString;

    fn secret_file(key: Option<&str>) -> AdditionalFile {
        AdditionalFile {
            path: "join-token".to_owned(),
            value_type: ValueType::SecretRef,
            secret_ref: Some(SecretKeyReference {
                name: "join".to_owned(),
                key: key.map(str::to_owned),
            }),
            ..AdditionalFile::default()
        }
    }

    fn inline(path: &str, text: &str) -> AdditionalFile {
        AdditionalFile {
            path: path.to_owned(),
            inline: Some(text.to_owned()),
            ..AdditionalFile::default()
        }
    }

    fn secret(pairs: &[(&str, &str)]) -> Secret {
        let data = pairs
            .iter()
            .map(|(key, value)| ((*key).to_owned(), ByteString(value.as_bytes().to_vec())));
        Secret {
            data: Some(data.collect()),
            ..Secret::default()
        }
    }

    fn gathered(
        specs: &[AdditionalFile],
        secret: Option<Secret>,
        missing: Missing,
    ) -> Result<Files, FileError> {
        validate(specs)?;
        let secrets = BTreeMap::from([("join".to_owned(), secret)]);
        assemble("default", specs, &secrets, &Machine::default(), missing)
    }

    #[test]
    fn a_missing_secret_or_key_is_an_error_that_names_it() {
        let file = [secret_file(Some("token"))];
        let error = gathered(&file, None, Missing::Fail).unwrap_err();
        assert_eq!(
            error.to_string(),
            "Secret default/join does not exist; the additional file \"join-token\" needs it"
        );
        let other = secret(&[("tokn", "x")]);
        let error = gathered(&file, Some(other), Missing::Fail).unwrap_err();
        assert_eq!(
            error.to_string(),
            "cannot read key \"token\" of Secret default/join for the additional file \
             \"join-token\": the Secret has the keys \"tokn\""
        );
        assert_eq!(error.category(), Category::Waiting);
    }

    #[test]
    fn the_key_may_be_omitted_only_if_the_secret_has_exactly_one() {
        let file = [secret_file(None)];
        let one = secret(&[("any", "value")]);
        let files = gathered(&file, Some(one), Missing::Fail).unwrap();
        assert_eq!(files.host[0].content, b"value");
        let two = secret(&[("a", "1"), ("b", "2")]);
        let error = gathered(&file, Some(two), Missing::Fail).unwrap_err();
        assert!(error.to_string().contains("\"a\", \"b\""), "{error}");
    }

    fn in_store() -> AdditionalFile {
        AdditionalFile {
            unsafe_in_nix_store: true,
            ..secret_file(None)
        }
    }

    #[test]
    fn a_withheld_secret_goes_nowhere_and_is_hashed_as_a_file_of_the_flake() {
        let gather = |file: AdditionalFile| {
            let specs = [inline("z", "1"), file, inline("a", "2"), for_host("b", "3")];
            let token = secret(&[("token", "value")]);
            let mut files = gathered(&specs, Some(token), Missing::Fail).unwrap();
            files.withhold(&specs);
            files
        };
        let (withheld, exposed) = (gather(secret_file(None)), gather(in_store()));
        assert_eq!((withheld.files.len(), exposed.files.len()), (2, 3));
        assert_eq!(withheld.host_paths(), ["b"]);
        assert_eq!(withheld.hash(), exposed.hash());
    }

    #[test]
    fn a_removal_omits_files_whose_secrets_are_missing() {
        let specs = [in_store(), inline("kept", "text")];
        let files = gathered(&specs, None, Missing::Omit).unwrap();
        assert_eq!(files.files.len(), 1);
    }

    fn for_host(path: &str, text: &str) -> AdditionalFile {
        AdditionalFile {
            deliver: Delivery::Host,
            ..inline(path, text)
        }
    }

    #[test]
    fn a_host_file_is_owned_by_root_by_default() {
        let mut owned = for_host("b", "2");
        owned.owner = Some("k3s:k3s".to_owned());
        owned.mode = Some("640".to_owned());
        let specs = [owned, for_host("a", "1"), inline("a", "flake")];
        let files = gathered(&specs, None, Missing::Fail).unwrap();
        assert_eq!(files.files.len(), 1);
        assert_eq!(files.host_paths(), ["a", "b"]);
        let shown: Vec<String> = files.host.iter().map(|file| format!("{file:?}")).collect();
        assert_eq!(
            shown,
            [
                "HostFile(\"a\", 0400 root:root, 1 bytes)",
                "HostFile(\"b\", 640 k3s:k3s, 1 bytes)"
            ]
        );
        let left = gathered(&specs, None, Missing::Omit).unwrap();
        assert_eq!(left.host, []);
    }

    #[test]
    fn invalid_file_specs_are_rejected() {
        let mut owned = inline("file", "text");
        owned.owner = Some("root".to_owned());
        let twice = [for_host("a", "1"), for_host("a", "2")];
        let nested = [for_host("a/b", "1"), for_host("a", "2")];
        for (specs, expected) in [
            (&[owned][..], "has a mode or an owner"),
            (&twice[..], "is listed twice"),
            (&nested[..], "is also the parent directory of another file"),
            (&[for_host("a\nb", "1")][..], "line break"),
        ] {
            let error = gathered(specs, None, Missing::Fail).unwrap_err();
            assert_eq!(error.category(), Category::InvalidInput);
            assert!(error.to_string().contains(expected), "{error}");
        }
    }

    #[test]
    fn the_hash_covers_every_field_of_a_host_file() {
        let hash = |spec: AdditionalFile| gathered(&[spec], None, Missing::Fail).unwrap().hash();
        let mut others = vec![for_host("a", "2"), for_host("b", "1"), inline("a", "1")];
        for change in [
            |file: &mut AdditionalFile| file.mode = Some("0440".to_owned()),
            |file: &mut AdditionalFile| file.owner = Some("k3s".to_owned()),
        ] {
            let mut file = for_host("a", "1");
            change(&mut file);
            others.push(file);
        }
        for other in others {
            assert_ne!(hash(for_host("a", "1")), hash(other.clone()), "{other:?}");
        }
    }

    #[test]
    fn the_hash_depends_on_paths_and_contents_but_not_on_order() {
        let hash = |specs: &[AdditionalFile]| gathered(specs, None, Missing::Fail).unwrap().hash();
        let one = hash(&[inline("a", "1"), inline("b", "2")]);
        assert_eq!(one, hash(&[inline("b", "2"), inline("a", "1")]));
        assert_ne!(one, hash(&[inline("a", "1"), inline("b", "3")]));
        assert_ne!(one, hash(&[inline("a", "1"), inline("c", "2")]));
    }

    #[test]
    fn contents_of_secrets_are_redacted_and_not_shown() {
        let token = secret(&[("token", "abcdef.0123456789abcdef")]);
        let files = gathered(&[secret_file(Some("token"))], Some(token), Missing::Fail).unwrap();
        let redacted = files
            .redactor
            .redact("token abcdef.0123456789abcdef refused");
        assert_eq!(redacted, "token [redacted] refused");
        assert!(!format!("{files:?}").contains("abcdef"));
    }
}
