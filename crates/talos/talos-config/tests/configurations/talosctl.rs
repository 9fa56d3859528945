//! The real `talosctl`, in a folder of its own.

use std::fs;
use std::process::Command;

use tempfile::TempDir;

pub(crate) struct Talosctl(TempDir);

impl Talosctl {
    pub(crate) fn find() -> Option<Self> {
        let path = std::env::var_os("PATH").unwrap_or_default();
        if !std::env::split_paths(&path).any(|folder| folder.join("talosctl").is_file()) {
            nico_requirements::skip("there is no talosctl on the PATH");
            return None;
        }
        Some(Self(tempfile::tempdir().unwrap()))
    }

    pub(crate) fn write(&self, name: &str, text: &str) {
        fs::write(self.0.path().join(name), text).unwrap();
    }

    pub(crate) fn read(&self, name: &str) -> String {
        fs::read_to_string(self.0.path().join(name)).unwrap()
    }

    /// Its output, or its complaint. No argument has a blank.
    pub(crate) fn run(&self, arguments: &str) -> Result<String, String> {
        let mut command = Command::new("talosctl");
        command
            .args(arguments.split_whitespace())
            .current_dir(&self.0)
            .env("HOME", self.0.path());
        let output = command.output().unwrap();
        if output.status.success() {
            Ok(String::from_utf8(output.stdout).unwrap())
        } else {
            Err(String::from_utf8(output.stderr).unwrap())
        }
    }

    /// A configuration after patches. A last one that changes nothing has it written in Talos' own way.
    pub(crate) fn patch(&self, configuration: &str, patches: &[String]) -> Result<String, String> {
        self.write("base.yaml", configuration);
        let mut arguments = "machineconfig patch base.yaml".to_owned();
        for (index, patch) in patches
            .iter()
            .map(String::as_str)
            .chain(["persist: true"])
            .enumerate()
        {
            self.write(&format!("{index}.yaml"), patch);
            arguments += &format!(" --patch @{index}.yaml");
        }
        self.run(&arguments)
    }
}
