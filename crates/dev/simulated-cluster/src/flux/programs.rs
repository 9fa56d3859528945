//! Runs the real programs, without the settings and credentials of the user.

use std::path::PathBuf;
use std::process::Stdio;

use nico_process::ProcessGroup;
use tokio::io::AsyncWriteExt;
use tokio::process::Command;

/// Those of `git`, `flux`, `helm` and `sops` that are not installed.
pub fn missing_programs() -> Vec<&'static str> {
    let all = ["git", "flux", "helm", "sops"].into_iter();
    let mut missing = Vec::from_iter(all.filter(|it| nico_requirements::find(it).is_none()));
    // Helm 3 waits for ReplicaSets, which nothing here makes.
    let helm = std::process::Command::new("helm")
        .args(["version", "--short"])
        .output();
    missing.extend(
        helm.is_ok_and(|it| it.stdout.starts_with(b"v3"))
            .then_some("helm 4"),
    );
    missing
}

/// The folder in which programs run, and which is their home.
#[derive(Clone)]
pub(super) struct Home(pub PathBuf);

impl Home {
    pub(super) fn command(&self, program: &str, arguments: &[&str]) -> Command {
        let mut command = Command::new(nico_requirements::find(program).unwrap_or(program.into()));
        command.args(arguments).current_dir(&self.0).env_clear();
        command
            .env("PATH", std::env::var_os("PATH").unwrap_or_default())
            .env("HOME", &self.0)
            .env("TMPDIR", &self.0)
            .env("GIT_CONFIG_NOSYSTEM", "1")
            .env("GIT_TERMINAL_PROMPT", "0");
        command
    }
}

/// Gives standard output and standard error; after a failure, the program's message.
pub(super) async fn run(mut command: Command, input: &str) -> Result<(String, String), String> {
    let program = command.as_std().get_program().display().to_string();
    let failed = |error| format!("cannot run {program}: {error}");
    command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut child = command.process_group(0).spawn().map_err(failed)?;
    let (mut group, pipe) = (ProcessGroup::of(&child), child.stdin.take());
    let feed = async {
        if let Some(mut pipe) = pipe {
            // The exit code tells why it does not read.
            let _ = pipe.write_all(input.as_bytes()).await;
        }
    };
    let output = tokio::join!(feed, child.wait_with_output())
        .1
        .map_err(failed)?;
    group.disarm();
    let [out, error] = [&output.stdout, &output.stderr].map(|it| String::from_utf8_lossy(it));
    if output.status.success() {
        return Ok((out.into_owned(), error.into_owned()));
    }
    let message = error.split_once("Error: ").map_or(&*error, |it| it.1);
    Err(message.trim_start_matches('✗').trim().to_owned())
}
