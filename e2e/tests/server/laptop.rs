//! A computer on which a person runs `nico server` and other commands.

use std::fs;
use std::io::{Read, Write};
use std::path::PathBuf;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};
use kube::Client;
use nico_e2e::{Process, eventually, nico_binary, output};
use nico_sandbox::distribution::Distribution;
use nico_sandbox::host::Host;
use nico_sandbox::tutorial::{Programs, Tutorial};
use nico_sandbox::{Sandbox, stack};
use serde_json::{Value, json};
use tempfile::TempDir;

/// All programs of a laptop beside `nico`. The last ones are for the scripts of `git`.
const PROGRAMS: &[&str] = &["git", "nix", "nix-store", "ssh", "basename", "sed", "uname"];

pub(crate) struct Laptop {
    /// Its network; without one, it has only the loopback address.
    sandbox: Option<Sandbox>,
    /// Replaces the network, the home directory and the programs with those of the tutorial's workstation.
    tutorial: Option<Tutorial>,
    pub(crate) environment: Vec<(&'static str, String)>,
    folder: TempDir,
}

impl Laptop {
    pub(crate) fn new() -> Result<Self> {
        let laptop = Self {
            sandbox: None,
            tutorial: None,
            environment: vec![],
            folder: TempDir::new()?,
        };
        fs::create_dir(laptop.path("bin"))?;
        for program in PROGRAMS {
            let found = output(Command::new("sh").args(["-c", "command -v $0", program]))?;
            std::os::unix::fs::symlink(found.trim(), laptop.path("bin").join(program))?;
        }
        Ok(laptop)
    }

    /// One in a network of its own, with these hosts.
    pub(crate) fn with_hosts(hosts: &[(&str, u8)]) -> Result<Self> {
        let mut sandbox = Sandbox::create(&nico_binary()?)?;
        sandbox.add_hosts(hosts)?;
        Ok(Self {
            sandbox: Some(sandbox),
            ..Self::new()?
        })
    }

    /// The workstation of `nico sandbox tutorial`, with these hosts. Only its commands can reach their addresses.
    pub(crate) fn for_tutorial(hosts: &[(&str, u8)]) -> Result<Self> {
        let programs = nico_e2e::real::release(Distribution::K3s)?
            .map_or(Programs::Simulated, Programs::Release);
        Ok(Self {
            tutorial: Some(Tutorial::create(&nico_binary()?, hosts, &programs)?),
            ..Self::new()?
        })
    }

    pub(crate) fn tutorial(&self) -> Result<&Tutorial> {
        self.tutorial.as_ref().context("it is not the tutorial's")
    }

    pub(crate) fn host_mut(&mut self, name: &str) -> Result<&mut Host> {
        let tutorial = self.tutorial.as_mut().context("it is not the tutorial's")?;
        tutorial
            .sandbox_mut()
            .host_mut(name)
            .context("no such host")
    }

    pub(crate) fn sandbox(&self) -> Result<&Sandbox> {
        let of_tutorial = self.tutorial.as_ref().map(Tutorial::sandbox);
        (self.sandbox.as_ref().or(of_tutorial)).context("it has no network")
    }

    /// The data directory of its `nico server`.
    pub(crate) fn data(&self) -> PathBuf {
        match self.tutorial {
            Some(_) => self.path(".local/share/nico/server"),
            None => self.path("data"),
        }
    }

    /// A path in its home.
    pub(crate) fn path(&self, name: &str) -> PathBuf {
        match &self.tutorial {
            Some(tutorial) => tutorial.home().join(name),
            None => self.folder.path().join(name),
        }
    }

    /// `nico` with arguments that are apart by spaces, started by the programs in `before`.
    pub(crate) fn command(&self, before: &str, arguments: &str) -> Result<Command> {
        let mut command = self.at_home(before)?;
        if self.tutorial.is_none() {
            command.arg(format!("PATH={}", self.path("bin").display()));
        }
        command
            .arg(nico_binary()?)
            .args(arguments.split_whitespace());
        Ok(command)
    }

    /// A script for bash, with `nico` and all programs of this machine.
    pub(crate) fn shell(&self, script: &str) -> Result<Command> {
        let mut command = self.at_home("")?;
        if self.tutorial.is_none() {
            command.arg(format!(
                "PATH={}:{}",
                nico_binary()?.with_file_name("").display(),
                std::env::var("PATH")?
            ));
        }
        command.args(["bash", "-ec", script]);
        Ok(command)
    }

    /// `env` in its home, with its variables.
    fn at_home(&self, before: &str) -> Result<Command> {
        if let Some(tutorial) = &self.tutorial {
            let mut command = tutorial.on_workstation()?;
            command
                .args(before.split_whitespace())
                .args(["env", "COLUMNS=300"])
                .envs(self.environment.clone());
            return Ok(command);
        }
        let mut command = match &self.sandbox {
            Some(sandbox) => stack::on_management_host(sandbox)?,
            None => Command::new("env"),
        };
        command
            .args(before.split_whitespace())
            .args(["env", "-C"])
            .arg(self.path(""))
            .env("HOME", self.path(""))
            .env("KUBECONFIG", self.path("data/admin.kubeconfig"))
            .envs([
                ("NICO_DATA", "data"),
                ("METRICS_PORT", "0"),
                ("HEALTH_CHECK_PORT", "0"),
                ("COLUMNS", "300"),
                ("NIO_ALLOW_FILE_URLS", "true"),
            ])
            .envs(self.environment.clone());
        Ok(command)
    }

    /// The output of a command that succeeds.
    pub(crate) fn nico(&self, arguments: &str) -> Result<String> {
        output(&mut self.command("", arguments)?)
    }

    /// Checks that a command ends with this code and says these words.
    pub(crate) fn expect(&self, arguments: &str, code: i32, words: &str) -> Result<()> {
        self.expect_all(arguments, code, &[words])
    }

    /// Like [`expect`](Self::expect), for several phrases.
    pub(crate) fn expect_all(&self, arguments: &str, code: i32, phrases: &[&str]) -> Result<()> {
        let ended = self.command("", arguments)?.output()?;
        let said = String::from_utf8([ended.stdout, ended.stderr].concat())?;
        ensure!(
            ended.status.code() == Some(code) && phrases.iter().all(|it| said.contains(it)),
            "nico {arguments}, {}, expected {phrases:?}:\n{said}",
            ended.status
        );
        Ok(())
    }

    /// Runs a command line on a terminal, and types the next of `answers` each time the command prints `prompt`.
    /// Returns the exit code and everything that the terminal showed.
    pub(crate) fn on_terminal(
        &self,
        line: &str,
        prompt: &str,
        answers: &[&str],
    ) -> Result<(Option<i32>, String)> {
        let mut command = self.shell(r#"exec timeout 120 script -qec "$0" /dev/null"#)?;
        let command = command.arg(line).stdin(Stdio::piped());
        let mut child = command.stdout(Stdio::piped()).spawn()?;
        let mut keyboard = child.stdin.take().context("no input")?;
        let mut screen = child.stdout.take().context("no output")?;
        let (mut shown, mut buffer, mut answered) = (Vec::new(), [0; 4096], 0);
        while let length @ 1.. = screen.read(&mut buffer)? {
            shown.extend(&buffer[..length]);
            if String::from_utf8_lossy(&shown).matches(prompt).count() > answered {
                // Without an answer, Ctrl-D ends the input.
                let answer = answers.get(answered).map(|it| format!("{it}\n"));
                keyboard.write_all(answer.as_deref().unwrap_or("\x04").as_bytes())?;
                answered += 1;
            }
        }
        let shown = String::from_utf8(shown)?.replace("\r\n", "\n");
        Ok((child.wait()?.code(), shown))
    }

    /// Waits until it does.
    pub(crate) async fn until(&self, arguments: &str, code: i32, words: &str) -> Result<()> {
        eventually(words, async || {
            self.expect(arguments, code, words).map(Some)
        })
        .await
    }

    pub(crate) fn apply(&self, object: &Value) -> Result<()> {
        fs::write(self.path("object.json"), object.to_string())?;
        self.nico("apply --yes object.json").map(drop)
    }

    pub(crate) fn spawn(&self, arguments: &str) -> Result<Process> {
        Process::start(
            self.command("", arguments)?,
            self.path(&format!("{}.log", rand::random::<u64>())),
        )
    }

    /// Starts `nico server`, and gives its login link.
    pub(crate) async fn serve(&self) -> Result<(Process, String)> {
        let address = self
            .sandbox()
            .ok()
            .map(|it| format!("{}:6443", it.network().management()));
        let address = address.as_deref().unwrap_or("127.0.0.1:0");
        let server = self.spawn(&format!("server --listen {address}"))?;
        let link = server.says("/ui/login/").await?;
        Ok((server, link))
    }

    pub(crate) async fn client(&self) -> Result<Client> {
        Ok(stack::client(&self.data().join("admin.kubeconfig")).await?)
    }
}

/// A Machine without credentials, to which nobody connects.
pub(crate) fn machine(name: &str) -> Value {
    json!({
        "apiVersion": "nio.homystack.com/v1alpha1", "kind": "Machine",
        "metadata": {"name": name}, "spec": {"hostname": "machine.invalid"},
    })
}
