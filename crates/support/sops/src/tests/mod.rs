//! The crate, held against files of the real `sops` and `age`, and against these programs.

mod decrypt;
mod encrypt;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// A temporary folder.
struct Folder(tempfile::TempDir);

impl Folder {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn write(&self, name: &str, content: impl AsRef<[u8]>) -> &Self {
        fs::create_dir_all(self.path(name).parent().unwrap()).unwrap();
        fs::write(self.path(name), content).unwrap();
        self
    }

    fn text(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap()
    }

    /// The output of a program that has the keys in `age.key`. The arguments are separated by spaces.
    fn run(&self, line: &str) -> String {
        let mut words = line.split(' ');
        let mut command = Command::new(words.next().unwrap());
        command.args(words).current_dir(&self.0).env_clear();
        command
            .env("PATH", search_path())
            .env("HOME", self.path(""));
        let output = command
            .env("SOPS_AGE_KEY_FILE", "age.key")
            .output()
            .unwrap();
        let complaint = String::from_utf8_lossy(&output.stderr);
        // sops only warns of a comment that it cannot decrypt.
        let is_good = output.status.success() && !complaint.contains("unencrypted comment");
        assert!(is_good, "{line}: {complaint}");
        String::from_utf8(output.stdout).unwrap()
    }
}

fn search_path() -> String {
    std::env::var("PATH").unwrap_or_default()
}

/// False, with a notice, if a program is missing.
fn installed(program: &str) -> bool {
    let is_there = std::env::split_paths(&search_path()).any(|it| it.join(program).is_file());
    if !is_there {
        nico_requirements::skip(&format!("{program} is not installed"));
    }
    is_there
}

fn data(name: &str) -> String {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data");
    fs::read_to_string(folder.join(name)).unwrap()
}

/// The text has these parts, and no secret.
#[track_caller]
fn assert_has(text: &str, parts: &[&str]) {
    let missing = parts.iter().find(|part| !text.contains(**part));
    assert_eq!(missing, None, "{text}");
    for secret in ["hunter2", "AGE-SECRET-KEY-1", "AGE-SECRET-KEY-PQ"] {
        assert!(!text.contains(secret), "{text}");
    }
}
