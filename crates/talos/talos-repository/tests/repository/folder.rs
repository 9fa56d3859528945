//! A repository in a temporary folder, and the real programs.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use nico_sops::Keys;
use nico_talos_config::{Configuration, Version, compare};
use nico_talos_repository::Repository;
use serde_json::Value;
use tempfile::TempDir;

pub(crate) const SCHEMATIC: &str =
    "613e1592b2da41ae5e265e8789429f22e121aab91cb4deb6bc3c0b6262961245";

/// The top of a `talconfig.yaml`: five lines, of which the last is `nodes:`.
pub(crate) const HEAD: &str = "clusterName: home\ntalosVersion: v1.12.6\nkubernetesVersion: v1.34.1\n\
                        endpoint: https://192.0.2.10:6443\nnodes:\n";

/// Lines 6 to 9 of a `talconfig.yaml`.
pub(crate) const NODE: &str = "  - hostname: one\n    ipAddress: 192.0.2.1\n    controlPlane: true\n    installDisk: /dev/sda\n";

pub(crate) struct Folder(TempDir);

impl Folder {
    /// An empty Git repository.
    pub(crate) fn new() -> Self {
        let folder = Self(tempfile::tempdir().unwrap());
        fs::create_dir(folder.path(".git")).unwrap();
        folder
    }

    /// A repository with this `talconfig.yaml`, encrypted secrets and their key.
    pub(crate) fn talhelper(talconfig: &str) -> Self {
        let folder = Self::new();
        folder
            .write("age.key", data("classic.key"))
            .write("talos/talsecret.sops.yaml", data("talsecret.sops.yaml"))
            .write("talos/talconfig.yaml", talconfig);
        folder
    }

    /// A repository with one control plane, and this text from line 10 on.
    pub(crate) fn with_node(rest: &str) -> Self {
        Self::talhelper(&format!("{HEAD}{NODE}{rest}"))
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.0.path().canonicalize().unwrap().join(name)
    }

    pub(crate) fn write(&self, name: &str, content: impl AsRef<[u8]>) -> &Self {
        let path = self.path(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
        self
    }

    pub(crate) fn text(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap()
    }

    pub(crate) fn replace(&self, name: &str, old: &str, new: &str) -> &Self {
        let text = self.text(name);
        assert!(text.contains(old), "{name} has no {old}");
        self.write(name, text.replace(old, new))
    }

    pub(crate) fn read_from(&self, start: &str) -> Result<Repository, String> {
        let environment = [(
            "FROM_OUTSIDE".to_owned(),
            "hunter2-of-environment".to_owned(),
        )];
        Repository::read_with_environment(self.path(start), &Keys::default(), environment.into())
            .map_err(|error| error.to_string())
    }

    pub(crate) fn read(&self) -> Repository {
        self.read_from("").unwrap()
    }

    pub(crate) fn error(&self) -> String {
        self.read_from("").unwrap_err()
    }

    /// The configuration of the first node.
    pub(crate) fn configuration(&self, running: &str) -> Configuration {
        let repository = self.read();
        repository
            .configuration(&repository.nodes[0], version(running))
            .unwrap()
    }

    /// Runs a program here, and returns its output. The arguments are separated by spaces.
    pub(crate) fn run(&self, line: &str) -> String {
        let mut words = line.split(' ');
        let mut command = Command::new(words.next().unwrap());
        command.args(words).current_dir(self.path(""));
        command
            .env_clear()
            .env("PATH", search_path())
            .env("HOME", self.path(""));
        let output = command.output().unwrap();
        assert!(
            output.status.success(),
            "{line}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
        String::from_utf8(output.stdout).unwrap()
    }

    /// Lets talosctl validate a configuration, if it is installed.
    pub(crate) fn validate(&self, configuration: &Configuration) {
        if installed("talosctl") {
            self.write("validated", configuration.to_yaml());
            self.run("talosctl validate --mode metal --config validated");
        }
    }
}

pub(crate) fn search_path() -> String {
    std::env::var("PATH").unwrap_or_default()
}

/// False, with a notice, if a program is missing.
pub(crate) fn installed(program: &str) -> bool {
    let is_there =
        std::env::split_paths(&search_path()).any(|folder| folder.join(program).is_file());
    if !is_there {
        nico_requirements::skip(&format!("{program} is not installed"));
    }
    is_there
}

pub(crate) fn data(name: &str) -> String {
    fs::read_to_string(
        Path::new(env!("CARGO_MANIFEST_DIR"))
            .join("tests/data")
            .join(name),
    )
    .unwrap()
}

/// The public key of a key in the test data.
pub(crate) fn recipient(key: &str) -> String {
    let identity = nico_sops::Identity::parse(&data(key));
    identity.unwrap().recipient().to_owned()
}

/// The plain text of the secrets in the test data.
pub(crate) fn plain_secrets() -> String {
    let keys = Keys::from_text(&data("classic.key"));
    let documents = nico_sops::decrypt(&data("talsecret.sops.yaml"), "", &keys);
    documents.unwrap().unwrap()[0].to_string()
}

pub(crate) fn version(text: &str) -> Version {
    text.parse().unwrap()
}

/// The document `v1alpha1`, `Kind` or `Kind/name` without these three fields; null if there is none.
pub(crate) fn document(configuration: &Configuration, name: &str) -> Value {
    let index = configuration
        .document_names()
        .iter()
        .position(|known| known == name);
    let Some(mut document) = index.map(|index| configuration.documents().remove(index)) else {
        return Value::Null;
    };
    let fields = document.as_object_mut().unwrap();
    fields.retain(|key, _| !["apiVersion", "kind", "name"].contains(&key.as_str()));
    document
}

/// The differences between two configurations: `path origin`, and `secret` if it is.
pub(crate) fn differences(
    running: &Configuration,
    wanted: &Configuration,
    talos: &str,
) -> Vec<String> {
    let all = compare(running, wanted, version(talos));
    assert!(!format!("{all:?}").contains("hunter2"), "{all:?}");
    let lines = all.iter().map(|one| {
        let origin = one.origin.as_ref().map_or_default(ToString::to_string);
        format!(
            "{} {origin}{}",
            one.path,
            if one.is_secret { " secret" } else { "" }
        )
    });
    lines.collect()
}

#[track_caller]
pub(crate) fn assert_has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part:?} is not in: {text}");
    }
    assert!(
        !text.contains("hunter2") && !text.contains("AGE-SECRET-KEY-1"),
        "{text}"
    );
}
