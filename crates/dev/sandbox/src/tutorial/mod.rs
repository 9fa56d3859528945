//! The sandbox in which `docs/getting-started/first-cluster.md` works as written: the tutorial's machines at
//! their addresses, its Git repository, and a workstation.

mod inputs;
mod shell;
mod workstation;

use std::path::{Path, PathBuf};
use std::process::Command;

use crate::command::CommandError;
use crate::distribution::Release;
use crate::host::{Host, HostError, Init};
use crate::kubeadm::Kubeadm;
use crate::network::Addresses;
use crate::sandbox::{FIVE_HOSTS, Sandbox, SandboxError};
pub use shell::{ShellError, open_shell, run};

/// The URL of the tutorial's Git repository.
pub const REPOSITORY: &str = "git@git.example:clusters.git";

/// The five machines of the first cluster and the one that is added later, with the last number of their addresses.
pub const HOSTS: &[(&str, u8)] = &[
    ("cp-01", 11),
    ("cp-02", 12),
    ("cp-03", 13),
    ("w-01", 21),
    ("w-02", 22),
    ("w-03", 23),
];

/// The programs that the tutorial's hosts need for its virtual IP, with their Debian packages.
pub const PROGRAMS: &[(&str, &str)] = &[("keepalived", "keepalived")];

const GIT_SERVER: &str = "git.example";

/// Writes what a manual installation of NixOS leaves on a host, from which `nico init` takes the boot settings.
const NIXOS: &str = r#"mkdir -p /etc/nixos /boot/EFI/systemd && cd /etc/nixos
echo '{ fileSystems."/".device = "/dev/sda1"; }' >hardware-configuration.nix
printf '{\n  boot.loader.systemd-boot.enable = true;\n  system.stateVersion = "25.05"; # Keep.\n}\n' >configuration.nix"#;

/// Turns a host into a Git server with one empty repository. It has no web page for deploy keys, so it accepts any key.
const SERVE_GIT: &str = r#"echo 'git:x:0:0::/var/git:/usr/bin/git-shell' >>/etc/passwd
echo 'git:*:19000:0:99999:7:::' >>/etc/shadow
git init --quiet --bare --initial-branch main /var/git/clusters.git
printf '#!/bin/sh\necho restrict "$@"\n' >/etc/ssh/deploy-keys
chmod 755 /etc/ssh/deploy-keys
printf 'AuthorizedKeysCommand /etc/ssh/deploy-keys %%t %%k\nAuthorizedKeysCommandUser root\n' >>/etc/ssh/sshd_config"#;

/// The Kubernetes programs that the hosts have.
#[derive(Clone, Debug)]
pub enum Programs {
    /// The simulations of k3s, RKE2 and k0s.
    Simulated,
    /// Real Kubernetes, for `nico init --distribution kubeadm`.
    Kubeadm(Kubeadm),
    /// A real release in place of its simulation.
    Release(Release),
}

/// A sandbox for the tutorial. Everything is removed when it is dropped.
#[derive(Debug)]
pub struct Tutorial {
    // Dropped before the sandbox that has its files.
    git_server: Host,
    sandbox: Sandbox,
}

impl Tutorial {
    /// Starts the Git server and `hosts`, which run NixOS and accept the SSH key of the workstation's user.
    /// `nico server` is not started, because that is a step of the tutorial.
    ///
    /// The flake of `nico init` runs `programs`, if they are those of its distribution.
    ///
    /// # Errors
    /// If a part cannot be created. The others are removed.
    pub fn create(
        nico: &Path,
        hosts: &[(&str, u8)],
        programs: &Programs,
    ) -> Result<Self, SandboxError> {
        let mut sandbox = Sandbox::create_with(nico, Addresses::Isolated)?;
        let mut release = None;
        match programs {
            Programs::Simulated => {}
            Programs::Kubeadm(kubeadm) => kubeadm.install(&mut sandbox)?,
            Programs::Release(real) => release.insert(real).install(&mut sandbox)?,
        }
        sandbox.add_hosts(&[hosts, &[(GIT_SERVER, 3)]].concat())?;
        let mut git_server = sandbox.take_last_host().expect("a host was added");
        prepare(&git_server, SERVE_GIT)?;
        git_server.power_off();
        git_server.set_init(Init::Sshd);
        git_server.power_on()?;
        inputs::create(&sandbox, release)?;
        workstation::create(&sandbox, &git_server)?;
        for host in sandbox.hosts() {
            prepare(
                host,
                &format!(
                    "{NIXOS}\necho {} {GIT_SERVER} >>/etc/hosts",
                    git_server.address()
                ),
            )?;
            inputs::copy_to(&sandbox, host)?;
            workstation::trust(sandbox.id(), &host.address().to_string(), host)?;
        }
        Ok(Self {
            git_server,
            sandbox,
        })
    }

    /// Lets the machines of the first cluster ask for a boot offer until they get one.
    ///
    /// # Errors
    /// If a host is off.
    pub fn boot_from_network(&self) -> Result<(), HostError> {
        let firmware = format!(
            "nico sandbox firmware --attempts {} >/var/log/firmware 2>&1 &",
            u32::MAX
        );
        let mut hosts = self.sandbox.hosts().iter().take(FIVE_HOSTS.len());
        hosts.try_for_each(|host| prepare(host, &firmware))
    }

    /// Returns the sandbox. The addresses of its hosts are valid only on the workstation.
    pub fn sandbox(&self) -> &Sandbox {
        &self.sandbox
    }

    /// Returns the sandbox, to change its hosts.
    pub fn sandbox_mut(&mut self) -> &mut Sandbox {
        &mut self.sandbox
    }

    /// Returns the host that serves [`REPOSITORY`] from `/var/git`.
    pub fn git_server(&self) -> &Host {
        &self.git_server
    }

    /// Returns the home directory on the workstation.
    pub fn home(&self) -> PathBuf {
        workstation::home(self.sandbox.id())
    }

    /// Returns a command whose further arguments run on the workstation, in its home directory.
    ///
    /// # Errors
    /// If its directories cannot be created.
    pub fn on_workstation(&self) -> Result<Command, SandboxError> {
        Ok(workstation::command(self.sandbox.id())?)
    }

    /// Stops all processes and removes everything.
    ///
    /// # Errors
    /// If something remains.
    pub fn remove(self) -> Result<(), SandboxError> {
        drop(self.git_server);
        self.sandbox.remove()
    }
}

fn prepare(host: &Host, script: &str) -> Result<(), HostError> {
    let output = host.run(&format!("set -e\n{script}"))?;
    match output.status.success() {
        true => Ok(()),
        false => Err(HostError::Command(CommandError::Failed {
            command: format!("sh on {}", host.name()),
            status: output.status,
            message: String::from_utf8_lossy(&output.stderr).into_owned(),
        })),
    }
}
