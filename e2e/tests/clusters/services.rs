//! Runs third-party servers in the operator's network namespace, where every port of the loopback interface is free.

use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};
use nico_e2e::{Lab, Process, eventually, output};
use nico_sandbox::stack::in_network;
use tempfile::TempDir;

pub(super) struct Services {
    directory: TempDir,
    network: Command,
}

impl Services {
    pub(super) fn new(lab: &Lab) -> Result<Self> {
        Ok(Self {
            directory: tempfile::tempdir()?,
            network: in_network(lab.stack.sandbox()),
        })
    }

    /// The working and home directory of all commands.
    pub(super) fn path(&self) -> &Path {
        self.directory.path()
    }

    /// Runs a shell command, and returns its output.
    pub(super) fn run(&self, line: &str) -> Result<String> {
        output(&mut self.command(line))
    }

    pub(super) fn start(&self, name: &str, line: &str) -> Result<Process> {
        Process::start(self.command(line), self.path().join(format!("{name}.log")))
    }

    /// Waits until a page has a text.
    pub(super) async fn read(&self, url: &str, expected: &str) -> Result<String> {
        eventually(expected, async || {
            let text = self.run(&format!("curl -sS '{url}'"))?;
            ensure!(text.contains(expected), "{text}");
            Ok(Some(text))
        })
        .await
    }

    fn command(&self, line: &str) -> Command {
        let mut command = Command::new(self.network.get_program());
        command
            .args(self.network.get_args())
            .args(["sh", "-c", &format!("exec {line}")]);
        command
            .current_dir(self.path())
            .env("HOME", self.path())
            .env("no_proxy", "*");
        command
    }
}
