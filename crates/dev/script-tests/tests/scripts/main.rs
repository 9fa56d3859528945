//! Tests of the scripts in `scripts/` and `.ci/`.

mod budgets;
mod check;
mod crate_cache;
mod demo;
mod disk_space;
mod install_packages;
mod run_tests;
mod without_root;

use std::fs;
use std::process::Command;

use tempfile::TempDir;

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../..");

/// Runs a command in the repository, and returns its output.
fn output_of(command: &mut Command) -> String {
    let output = command.current_dir(ROOT).output().expect("it starts");
    let [printed, errors] = [&output.stdout, &output.stderr].map(|it| String::from_utf8_lossy(it));
    assert!(output.status.success(), "{printed}{errors}");
    printed.into_owned()
}

/// A small crate of its own, for the real Cargo.
struct Project(TempDir);

impl Project {
    fn new(dependencies: &str, source: &str) -> Self {
        let directory = TempDir::new().expect("a temporary directory");
        let manifest = format!(
            "[package]\nname = 'own'\nedition = '2024'\n[lib]\npath = 'lib.rs'\ndoctest = false\n\
             [dependencies]\n{dependencies}"
        );
        for (name, text) in [("Cargo.toml", &*manifest), ("lib.rs", source)] {
            fs::write(directory.path().join(name), text).expect("the directory is writable");
        }
        Self(directory)
    }

    /// Runs a script without the settings of the surrounding test run. Returns its success, and both streams.
    fn run(&self, script: &str) -> (bool, String) {
        let is_kept =
            |name: &str| name == "PATH" || name.ends_with("HOME") || name.starts_with("RUSTUP");
        let output = Command::new("bash")
            .args(["-ec", &format!("exec 2>&1; {script}")])
            .current_dir(&self.0)
            .env_clear()
            .envs(std::env::vars().filter(|(name, _)| is_kept(name)))
            .envs([("ROOT", ROOT), ("CARGO_NET_OFFLINE", "true")])
            .output()
            .expect("bash starts");
        (
            output.status.success(),
            String::from_utf8_lossy(&output.stdout).into_owned(),
        )
    }
}
