//! Folders for the tests.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use nico_sops::Keys;
use tempfile::TempDir;

use crate::configure::{self, Plan};
use crate::folder::Folder;

pub(crate) const SCHEMATIC: &str =
    "376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba";

/// Inputs of the starter.
pub(crate) const STARTER: &str = include_str!("../tests/data/starter.toml");

/// The signs by which the later forms of the template's validator are known.
pub(crate) const LATER_VALIDATOR: &str = r#"
KEYS = ["bundled.example ssh-ed25519 AAAAbundled"]
def _bounded_int(low, high): ...
vlan_tag: int | None = None
vip: bool = True
firewall: bool = False
admin_cidrs: list = []
certs: Certs = Certs()
announce: str | None = None
load_balancer_class: str | None = None
webhook_provider: str | None = None
def uses_deploy_key(self): ...
def controller_count(self): ...
model.model_dump(mode="json")
"#;

pub(crate) struct Repository(TempDir);

impl Repository {
    pub(crate) fn with(files: &[(&str, &str)]) -> Self {
        let repository = Self(TempDir::new().unwrap());
        for (name, text) in files {
            repository.write(name, text);
        }
        repository
    }

    /// A copy of a folder of `tests/data`, without what is expected of it.
    pub(crate) fn copy(name: &str) -> Self {
        let repository = Self::with(&[]);
        for (name, text) in data(name)
            .iter()
            .filter(|(name, _)| !name.starts_with("expected/"))
        {
            repository.write(name, text);
        }
        repository
    }

    /// The starter, initialised and filled in.
    pub(crate) fn starter() -> Self {
        let repository = Self::with(&[("cluster.toml", STARTER)]);
        crate::init(repository.root()).unwrap();
        repository
    }

    pub(crate) fn root(&self) -> &Path {
        self.0.path()
    }

    pub(crate) fn folder(&self) -> Folder {
        Folder::new(self.root())
    }

    pub(crate) fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        let path = self.root().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
    }

    pub(crate) fn read(&self, name: &str) -> String {
        fs::read_to_string(self.root().join(name)).unwrap()
    }

    pub(crate) fn remove(&self, name: &str) {
        fs::remove_file(self.root().join(name)).unwrap();
    }

    #[track_caller]
    pub(crate) fn replace(&self, name: &str, old: &str, new: &str) {
        let text = self.read(name);
        assert!(text.contains(old), "{name} lacks {old}");
        self.write(name, text.replacen(old, new, 1));
    }

    /// The first document of an encrypted file.
    pub(crate) fn decrypted(&self, name: &str, key: &str) -> serde_json::Value {
        let documents = nico_sops::decrypt(&self.read(name), name, &Keys::from_text(key));
        documents.unwrap().unwrap().remove(0)
    }

    pub(crate) fn files(&self) -> BTreeMap<String, String> {
        files(self.root())
    }

    #[track_caller]
    pub(crate) fn plan(&self) -> Plan {
        configure::plan(self.root(), &Keys::default()).unwrap_or_else(|error| panic!("{error}"))
    }

    #[track_caller]
    pub(crate) fn refusal(&self) -> String {
        configure::plan(self.root(), &Keys::default())
            .unwrap_err()
            .to_string()
    }
}

/// The files of a folder of `tests/data`.
pub(crate) fn data(name: &str) -> BTreeMap<String, String> {
    files(
        &Path::new(env!("CARGO_MANIFEST_DIR"))
            .join("tests/data")
            .join(name),
    )
}

fn files(root: &Path) -> BTreeMap<String, String> {
    let names = Folder::new(root).files_below(".").unwrap().into_iter();
    names
        .map(|name| (name.clone(), fs::read_to_string(root.join(name)).unwrap()))
        .collect()
}
