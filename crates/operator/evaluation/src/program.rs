//! Runs Nix, Lix or Determinate Nix.

use std::io;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use nico_process::{Command, ProgramError, Redactor, Runner};
use tokio::sync::OnceCell;

use crate::request::Flake;

/// The address space that Determinate Nix reserves for its symbol table, of which it uses very little.
const SYMBOL_TABLE: u64 = 1 << 30;

/// Connects an evaluator to the program that uses it.
pub trait Environment: Send + Sync {
    /// Creates a command for `nix` or `nix-store`.
    fn command(&self, program: &str) -> Command;

    /// Reports that a process has evaluated outputs or their names.
    fn evaluated(&self, _succeeded: bool, _took: Duration) {}

    /// Reports that Nix has been writing to the store from `since` until now, and that `paths` and their closures
    /// may have been added.
    fn wrote(&self, _since: SystemTime, _paths: &[String]) {}
}

/// The environment of this process.
pub(crate) struct Inherited;

impl Environment for Inherited {
    fn command(&self, program: &str) -> Command {
        Command::new(program)
    }
}

/// Limits for each process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The size of the address space, in bytes.
    pub memory: u64,
    /// The run time, which excludes the time in the queue.
    pub timeout: Duration,
}

pub(crate) struct Program {
    pub(crate) environment: Arc<dyn Environment>,
    limits: Option<Limits>,
    version: OnceCell<String>,
}

/// Reports a period of writes to the store when it is dropped, even if the process was canceled.
pub struct Writing<'a> {
    environment: &'a dyn Environment,
    since: SystemTime,
    pub(crate) paths: Vec<String>,
}

impl<'a> Writing<'a> {
    /// Starts a period in which `paths` and their closures may be added to the store.
    pub fn begin(environment: &'a dyn Environment, paths: Vec<String>) -> Self {
        Self {
            environment,
            since: SystemTime::now(),
            paths,
        }
    }
}

impl Drop for Writing<'_> {
    fn drop(&mut self) {
        self.environment.wrote(self.since, &self.paths);
    }
}

impl Program {
    pub(crate) fn new(environment: Arc<dyn Environment>, limits: Option<Limits>) -> Self {
        Self {
            environment,
            limits,
            version: OnceCell::new(),
        }
    }

    pub(crate) fn writing(&self) -> Writing<'_> {
        Writing::begin(&*self.environment, Vec::new())
    }

    /// Returns the output of `nix --version`.
    pub(crate) async fn version(&self) -> Result<&str, ProgramError> {
        let ask = async || {
            let mut command = self.environment.command("nix");
            command.arg("--version");
            let stdout = self.run(command, None, &Redactor::default()).await?;
            Ok(String::from_utf8_lossy(&stdout).into_owned())
        };
        self.version.get_or_try_init(ask).await.map(String::as_str)
    }

    /// Runs a `nix` subcommand that evaluates `flake`, with an initial heap of at most `heap` bytes.
    pub(crate) async fn nix(
        &self,
        flake: &Flake<'_>,
        subcommand: &[&str],
        arguments: &[&str],
        heap: u64,
    ) -> Result<Vec<u8>, ProgramError> {
        let mut command = self.environment.command("nix");
        command.args(["--extra-experimental-features", "nix-command flakes"]);
        let limit = self.limits.map(|it| it.memory);
        let limit = tune(&mut command, self.version().await?, heap, limit);
        command.args(subcommand).arg("--no-write-lock-file");
        command.args(arguments);
        let redactor = (flake.authorize)(&mut command);
        self.run(command, limit, &redactor).await
    }

    pub(crate) async fn run(
        &self,
        mut command: Command,
        memory: Option<u64>,
        redactor: &Redactor,
    ) -> Result<Vec<u8>, ProgramError> {
        if let Some(limits) = self.limits {
            return nico_process::run_within(command, limits.timeout, memory, redactor).await;
        }
        let program = command.as_std().get_program().display().to_string();
        let output: io::Result<_> = Runner::foreground().output(&mut command).await;
        match output {
            Ok(output) if output.status.success() => Ok(output.stdout),
            Ok(output) => Err(ProgramError::Failed {
                program,
                status: output.status,
                tail: nico_process::tail(&output.stderr, redactor),
            }),
            Err(source) => Err(ProgramError::NotStarted { program, source }),
        }
    }
}

/// Sets up an evaluation for one core and the given heap size, and returns the limit for its address space.
fn tune(command: &mut Command, version: &str, heap: u64, limit: Option<u64>) -> Option<u64> {
    // By default, Nix and Lix start collecting at 384 MiB, which is too early. Determinate Nix starts at half of
    // the host's free memory, which ignores cgroups.
    let heap = limit.map_or(heap, |limit| heap.min(limit / 2));
    command.env("GC_INITIAL_HEAP_SIZE", heap.to_string());
    // The other cores have their own processes, and each marker thread takes address space.
    command.env("GC_MARKERS", "1");
    // Nix 2.35 links mimalloc, which would reserve 1 GiB of the address space at its start.
    command.env("MIMALLOC_ARENA_RESERVE", "64MiB");
    // Concurrent processes would contend for Nix's own cache, which does not store results of `--apply`.
    command.args(["--option", "eval-cache", "false"]);
    if !version.contains("Determinate Nix") {
        return limit;
    }
    command.args(["--option", "eval-cores", "1"]);
    limit.map(|limit| limit.saturating_add(SYMBOL_TABLE))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_heap_and_the_reservations_of_each_implementation_fit_into_the_limit() {
        const GIB: u64 = 1 << 30;
        for (version, expected, sets_cores) in [
            ("nix (Nix) 2.26.3\n", GIB, false),
            (
                "nix (Lix, like Nix) 2.93.3\nSystem type: x86_64-linux\n",
                GIB,
                false,
            ),
            ("nix (Determinate Nix 3.22.0) 2.35.1\n", 2 * GIB, true),
        ] {
            let mut command = Command::new("nix");
            let limit = tune(&mut command, version, 3 * GIB, Some(GIB));
            assert_eq!(limit, Some(expected), "{version}");
            let command = command.as_std();
            let has_cores = command.get_args().any(|it| it == "eval-cores");
            assert_eq!(has_cores, sets_cores, "{version}");
            let heap = ("GC_INITIAL_HEAP_SIZE".as_ref(), Some("536870912".as_ref()));
            let arena = ("MIMALLOC_ARENA_RESERVE".as_ref(), Some("64MiB".as_ref()));
            for variable in [heap, arena] {
                assert!(command.get_envs().any(|it| it == variable), "{version}");
            }
        }
    }
}
