//! One host: a network namespace with an address on the bridge, and mount, pid and uts
//! namespaces in which systemd is process 1 and runs an `sshd` with its own host key.
//!
//! A host writes to its own `/nix`, `/etc`, `/var`, `/root`, `/home` and `/tmp`, which it keeps over a
//! reboot, or to memory. Of the real file system it sees `/usr`, read-only.
//! Killing one process ends everything that runs on it.

mod files;
mod progress;

use std::fs;
use std::net::Ipv4Addr;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::time::Instant;

use russh::keys::PrivateKey;

use self::progress::{BOOT_TIMEOUT, Progress};
use crate::command::{self, CommandError, MARK, wait_for};
use crate::containers::Preparation;
use crate::control_group;
use crate::network::{Network, NetworkError};
use crate::state::{self, StateError, file_error};

const BOOT: &str = include_str!("boot.sh");

/// Why a host does not do what it should.
#[derive(Debug, thiserror::Error)]
pub enum HostError {
    /// Its network cannot be made.
    #[error(transparent)]
    Network(#[from] NetworkError),
    /// Its files cannot be written.
    #[error(transparent)]
    State(#[from] StateError),
    /// Its key cannot be made.
    #[error("cannot generate the host key of {host}")]
    Key {
        /// The host.
        host: String,
        /// What the library said.
        source: russh::keys::ssh_key::Error,
    },
    /// It does not answer after power on.
    #[error(
        "{host} did not start: its SSH server did not respond within {seconds} s; console output: \
         {console}"
    )]
    NotBooted {
        /// The host.
        host: String,
        /// How long was waited.
        seconds: u64,
        /// The end of its console.
        console: String,
    },
    /// It is powered off, so nothing can be run on it.
    #[error("{0} is powered off")]
    Off(String),
    /// A program failed.
    #[error(transparent)]
    Command(#[from] CommandError),
}

/// What a host is made of.
#[derive(Clone, Debug)]
pub(crate) struct HostOptions {
    /// Host name.
    pub name: String,
    /// Last number of its address, 3 to 254.
    pub number: u8,
    /// The public key that may log in as root, in OpenSSH form.
    pub authorized_key: String,
    /// The `nico` binary, which the host sees as `/opt/nico/bin/nico`.
    pub nico: PathBuf,
    /// Set if the host can run containers.
    pub containers: Option<Preparation>,
}

/// The first process of a host.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Init {
    /// systemd, with the SSH server as its unit `sshd` and the units of the system profile.
    #[default]
    Systemd,
    /// The SSH server itself, on a host without a service manager.
    Sshd,
}

/// A host of a sandbox. Powered off when it is dropped; its files go with the sandbox.
#[derive(Debug)]
pub struct Host {
    options: HostOptions,
    /// The last number of the current address.
    number: u8,
    sandbox: String,
    network: Network,
    directory: PathBuf,
    public_key: String,
    init: Init,
    /// The control groups of a host that is on and has systemd.
    groups: Vec<PathBuf>,
    power: Option<Child>,
}

impl Host {
    /// Makes a host and powers it on; returns when its SSH server answers.
    pub(crate) fn create(
        sandbox: &str,
        directory: &Path,
        network: &Network,
        options: HostOptions,
    ) -> Result<Self, HostError> {
        let directory = directory.join("hosts").join(&options.name);
        let key = PrivateKey::random(&mut rand::rng(), russh::keys::Algorithm::Ed25519);
        let written = key.and_then(|key| {
            let public = key.public_key().to_openssh()?;
            Ok((
                key.to_openssh(russh::keys::ssh_key::LineEnding::LF)?,
                public,
            ))
        });
        let (private_key, public_key) = written.map_err(|source| HostError::Key {
            host: options.name.clone(),
            source,
        })?;
        files::write(&directory.join("disk"), &options, &private_key)?;
        network.attach(&options.name, options.number)?;
        let mut host = Self {
            number: options.number,
            options,
            sandbox: sandbox.to_owned(),
            network: network.clone(),
            directory,
            public_key,
            init: Init::default(),
            groups: Vec::new(),
            power: None,
        };
        host.power_on()?;
        Ok(host)
    }

    /// The host name.
    pub fn name(&self) -> &str {
        &self.options.name
    }

    /// The address on the bridge.
    pub fn address(&self) -> Ipv4Addr {
        self.network.address(self.number)
    }

    /// Moves the host to the address with another last number, as a new DHCP lease would.
    ///
    /// # Errors
    /// If `ip` fails.
    pub fn set_address(&mut self, number: u8) -> Result<(), HostError> {
        self.number = number;
        Ok(self.network.set_address(self.name(), number)?)
    }

    /// The public host key, in OpenSSH form.
    pub fn public_key(&self) -> &str {
        &self.public_key
    }

    /// What the host keeps over a reboot, as this machine sees it: `nix`, `etc`, `var` and so on.
    pub fn disk(&self) -> PathBuf {
        self.directory.join("disk")
    }

    /// Everything that SSH server and boot wrote to the console.
    pub fn console(&self) -> String {
        fs::read_to_string(self.console_file()).unwrap_or_default()
    }

    /// Chooses the first process from the next time on that the host is powered on.
    pub fn set_init(&mut self, init: Init) {
        self.init = init;
    }

    /// Powers the host on and waits until its SSH server answers. Starts what the system
    /// profile holds, as a real host does. Does nothing when it is on.
    ///
    /// # Errors
    /// When it stops making progress before it answers.
    pub fn power_on(&mut self) -> Result<(), HostError> {
        if self.is_on() {
            return Ok(());
        }
        self.start()?;
        self.wait_for_ssh()
    }

    /// Starts the host afresh, and does not wait for it.
    ///
    /// # Errors
    /// If its namespaces cannot be created.
    pub fn start(&mut self) -> Result<(), HostError> {
        // One that went down by itself left something.
        self.power_off();
        let script = self.directory.join("boot.sh");
        if script.exists() {
            self.network.reset(self.name(), self.number)?;
        }
        let root = self.directory.join("root");
        fs::create_dir_all(&root).map_err(file_error("create", &root))?;
        fs::write(&script, BOOT).map_err(file_error("write", &script))?;
        let console = fs::File::options()
            .create(true)
            .append(true)
            .open(self.console_file())
            .map_err(file_error("open", &self.console_file()))?;
        let containers = self.options.containers.as_ref();
        if self.init == Init::Systemd {
            let v1 = containers.map_or(&[][..], |it| &it.v1);
            self.groups = control_group::create(&self.sandbox, &self.options.name, v1)?;
        }
        // Unlike `ip netns exec`, this leaves /sys/fs/cgroup visible to the boot script.
        let mut command = Command::new("nsenter");
        command
            .arg(format!("--net=/run/netns/{}", self.namespace()))
            .args(["unshare", "--mount", "--uts", "--ipc", "--pid", "--fork"])
            .args(["--kill-child", "sh"])
            .arg(script)
            .arg(root)
            .arg(self.disk())
            .arg(&self.options.nico)
            .arg(match self.init {
                Init::Sshd => "sshd",
                Init::Systemd => "systemd",
            })
            .arg(containers.map_or(Path::new(""), |it| &it.directory))
            .args(&self.groups)
            .env(MARK, &self.sandbox)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(console)
            // Ctrl-C is for the sandbox, which then ends the host.
            .process_group(0);
        let child = command.spawn().map_err(|source| CommandError::Start {
            command: format!("unshare for {}", self.options.name),
            source,
        })?;
        self.power = Some(child);
        Ok(())
    }

    fn wait_for_ssh(&mut self) -> Result<(), HostError> {
        let (started, mut progress) = (Instant::now(), Progress::default());
        let up = wait_for(BOOT_TIMEOUT, || {
            let processes = self.processes().unwrap_or_default();
            if !self.is_on()
                || progress.has_stalled(started.elapsed(), processes, progress::is_working)
            {
                return Some(false);
            }
            self.network.answers_as_ssh(self.number).then_some(true)
        });
        if up != Some(true) {
            return Err(HostError::NotBooted {
                host: self.options.name.clone(),
                seconds: started.elapsed().as_secs(),
                console: self.console(),
            });
        }
        Ok(())
    }

    /// Cuts the power: every process of the host ends at once, what it wrote stays.
    pub fn power_off(&mut self) {
        let was_on = self.power.is_some();
        if let Some(mut child) = self.power.take()
            && let Err(error) = child.kill().and_then(|()| child.wait())
        {
            tracing::warn!(host = self.options.name, %error, "cannot power off");
        }
        if let Err(error) = control_group::remove(&std::mem::take(&mut self.groups)) {
            tracing::warn!(host = self.options.name, %error, "cannot clean up the host completely");
        }
        if was_on && let Err(error) = self.network.remove_virtual_ips(self.name()) {
            tracing::warn!(host = self.options.name, %error, "cannot remove the host's virtual IPs");
        }
    }

    /// Puts a new disk into the host, which is powered off for it, with a NixOS that somebody installed
    /// by hand. Of the old disk it has nothing but the host key.
    ///
    /// # Errors
    /// When the files cannot be written.
    pub fn replace_disk(&mut self) -> Result<(), HostError> {
        self.power_off();
        let disk = self.disk();
        let key = disk.join("etc/ssh/ssh_host_ed25519_key");
        let private_key = fs::read_to_string(&key).map_err(file_error("read", &key))?;
        fs::remove_dir_all(&disk).map_err(file_error("remove", &disk))?;
        Ok(files::write(&disk, &self.options, &private_key)?)
    }

    /// Whether the host is on: it is not after it was powered off, or shut itself down.
    pub fn is_on(&mut self) -> bool {
        let power = self.power.as_mut();
        power.is_some_and(|child| matches!(child.try_wait(), Ok(None)))
    }

    /// Whether the host has shut itself down for a reboot. The kernel reports that as a `SIGHUP` of its first process.
    pub fn wants_reboot(&mut self) -> bool {
        let status = self.power.as_mut().and_then(|it| it.try_wait().ok()?);
        status.is_some_and(|it| it.signal() == Some(1))
    }

    /// Stops the SSH server from answering: connections are opened, and then nothing comes.
    ///
    /// # Errors
    /// When the host is powered off.
    pub fn pause_ssh(&self) -> Result<(), HostError> {
        state::kill("STOP", &self.ssh_servers()?);
        Ok(())
    }

    /// Lets the SSH server answer again.
    ///
    /// # Errors
    /// When the host is powered off.
    pub fn resume_ssh(&self) -> Result<(), HostError> {
        state::kill("CONT", &self.ssh_servers()?);
        Ok(())
    }

    /// Plugs the network cable in or out. Without it the address is not reachable.
    ///
    /// # Errors
    /// When `ip` fails.
    pub fn set_link(&self, up: bool) -> Result<(), HostError> {
        Ok(self.network.set_link(self.options.number, up)?)
    }

    /// Runs a command of the shell on the host, not over SSH but from this machine.
    ///
    /// # Errors
    /// When the host is powered off. The exit code is for the caller to judge.
    pub fn run(&self, shell: &str) -> Result<Output, HostError> {
        let init = self.init()?.to_string();
        let mut command = Command::new("nsenter");
        command
            .args(["--target", &init])
            .args([
                "--mount", "--uts", "--ipc", "--net", "--pid", "--root", "--wd",
            ])
            .args(["sh", "-c", shell])
            .env_clear()
            .env("PATH", files::PATH)
            .env("HOME", "/root")
            .env(MARK, &self.sandbox);
        Ok(command::raw_output(&mut command, &[])?)
    }

    /// The process 1 of the host, by its pid on this machine.
    ///
    /// # Errors
    /// When the host is powered off.
    pub fn init(&self) -> Result<u32, HostError> {
        let off = || HostError::Off(self.options.name.clone());
        let unshare = self.power.as_ref().ok_or_else(off)?.id();
        state::children(unshare).first().copied().ok_or_else(off)
    }

    /// The processes that run on the host, process 1 first, by their pids on this machine.
    ///
    /// # Errors
    /// When the host is powered off.
    pub fn processes(&self) -> Result<Vec<u32>, HostError> {
        let init = self.init()?;
        let others = state::descendants(init);
        Ok([vec![init], others].concat())
    }

    /// The processes of the SSH server that are nobody's session.
    fn ssh_servers(&self) -> Result<Vec<u32>, HostError> {
        let init = self.init()?;
        if self.init == Init::Sshd {
            return Ok(vec![init]);
        }
        let is_server = |pid: &u32| {
            let name = fs::read_to_string(format!("/proc/{pid}/comm"));
            name.is_ok_and(|name| name.trim_end() == "sshd")
        };
        Ok(state::children(init)
            .into_iter()
            .filter(is_server)
            .collect())
    }

    fn namespace(&self) -> String {
        state::namespace(&self.sandbox, Some(&self.options.name))
    }

    fn console_file(&self) -> PathBuf {
        self.directory.join("console.log")
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        self.power_off();
    }
}

fn set_mode(path: &Path, mode: u32) -> Result<(), StateError> {
    fs::set_permissions(path, fs::Permissions::from_mode(mode))
        .map_err(file_error("set the mode of", path))
}
