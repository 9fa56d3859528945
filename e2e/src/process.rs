//! Child processes of tests.

use std::fs::{self, File};
use std::path::PathBuf;
use std::process::{Child, Command, ExitStatus, Stdio};

use anyhow::{Context, Result, ensure};

use crate::waiting::eventually;

/// A process that is killed when it is dropped.
pub struct Process {
    child: Child,
    log: PathBuf,
}

impl Process {
    /// Starts it, with all output in the file `log`.
    pub fn start(mut command: Command, log: PathBuf) -> Result<Self> {
        let file = File::create(&log)?;
        let child = command
            .stdin(Stdio::null())
            .stdout(file.try_clone()?)
            .stderr(file)
            .spawn()?;
        Ok(Self { child, log })
    }

    /// Returns the process ID.
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Whether the process has yet to exit.
    pub fn is_running(&mut self) -> bool {
        matches!(self.child.try_wait(), Ok(None))
    }

    /// Its output so far.
    pub fn log(&self) -> String {
        fs::read_to_string(&self.log).unwrap_or_default()
    }

    /// Waits for a line with these words, and gives it.
    pub async fn says(&self, words: &str) -> Result<String> {
        let line = async || {
            Ok(self
                .log()
                .lines()
                .find(|line| line.contains(words))
                .map(|line| line.trim().to_owned()))
        };
        eventually(words, line).await.with_context(|| self.log())
    }

    /// Sends a signal, such as `TERM`.
    pub fn signal(&self, name: &str) -> Result<()> {
        output(Command::new("kill").args(["-s", name, &self.child.id().to_string()])).map(drop)
    }

    /// Sends SIGTERM, and checks that it ends in order.
    pub async fn stop(mut self) -> Result<()> {
        self.signal("TERM")?;
        let ended = eventually("the end", async || Ok(self.child.try_wait()?)).await;
        ensure!(
            ended.as_ref().is_ok_and(ExitStatus::success),
            "{ended:?}\n{}",
            self.log()
        );
        Ok(())
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.child.kill().ok();
        self.child.wait().ok();
    }
}

/// The output of a program that succeeds.
pub fn output(command: &mut Command) -> Result<String> {
    let ended = command.output()?;
    let (said, errors) = (
        String::from_utf8(ended.stdout)?,
        String::from_utf8(ended.stderr)?,
    );
    ensure!(
        ended.status.success(),
        "{:?}: {said}{errors}",
        command.get_args().last()
    );
    Ok(said)
}
