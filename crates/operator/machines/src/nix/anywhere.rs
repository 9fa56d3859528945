//! Performs a full installation with `nixos-anywhere`.
//!
//! `nixos-anywhere` is given store paths, so it neither evaluates nor builds the system. If only the host can build it,
//! a small flake names the evaluated derivations instead. That flake always has the system's binary caches, because
//! `nixos-anywhere` configures them in the installer only if it is given a flake.
//!
//! `nixos-anywhere` disables host key checking with options that cannot be overridden. NICO
//! therefore puts a wrapper script named `ssh` first in the `PATH` of `nixos-anywhere`. The wrapper
//! enables checking and calls the real `ssh`. Connections succeed only with the host key seen
//! before the installation. The installer image inherits that key from the system that it replaces.
//!
//! When a login fails, `nixos-anywhere` usually retries forever, so it is killed after several
//! failures. The temporary key pair that it generates stays in the attempt's workspace.

mod binary;
pub(crate) mod layout;

use std::ffi::OsString;
use std::fs::Permissions;
use std::ops::ControlFlow;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Instant;

use nico_api::names::StorePath;
use nico_boot::encryption::KEY_FILE;
use nico_git::Memory;
use nico_process::Redactor;
use nico_ssh::{Agent, Bridge, Proof, PublicKey, Target, quote};
use tokio::sync::Semaphore;

use self::layout::Layout;
use super::destination::{ALIAS, Authentication, JUMP_ALIAS, SshConfig, known_hosts_line, write};
use super::error::NixError;
use super::local::{Nix, pass_environment};
use super::sources::percent_encode;
use crate::metrics::configurations::BuildType;

/// The default SSH port, which the installer image always uses.
const DEFAULT_PORT: u16 = 22;

/// Output that indicates a login failure that retries will not fix.
const LOGIN_FAILURES: [&str; 3] = [
    "Host key verification failed",
    "Permission denied",
    // Printed if `sshpass` is missing, which is needed only for password logins.
    "command not found",
];

/// Number of login failures in one phase after which `nixos-anywhere` is killed. A few failures are
/// normal while a machine boots.
const MAX_LOGIN_FAILURES: usize = 5;

/// Path of the marker file that identifies an installation, relative to the root of the new disk.
pub(crate) const MARKER_PATH: &str = "var/lib/nio/installation";

/// The system that is installed.
pub(crate) struct Payload<'a> {
    /// The script that erases, partitions and mounts the disks.
    pub disko_script: &'a StorePath,
    /// The system.
    pub system: &'a StorePath,
    /// Whether the two paths are built. Otherwise they are derivations, which the host builds.
    pub is_built: bool,
    /// The system's settings for the installation.
    pub layout: &'a Layout,
}

/// The machine to install.
pub(crate) struct Host<'a> {
    /// The address and credentials.
    pub target: &'a Target,
    /// The host key that the machine presented during the preflight checks.
    pub host_key: &'a PublicKey,
    /// The authentication method that the machine accepted.
    pub proof: Proof,
    /// A private directory, which the caller removes.
    pub directory: &'a Path,
    /// The content of [`MARKER_PATH`], by which this installation is recognized after the reboot.
    pub marker: &'a str,
    /// The output of `uname -m`.
    pub architecture: Option<&'a str>,
    /// The recovery passphrase, if the disk layout reads it.
    pub disk_key: Option<&'a Memory>,
}

impl Nix {
    /// Returns the semaphore that limits concurrent installations.
    pub(crate) fn installation_slots(&self) -> Arc<Semaphore> {
        Arc::clone(&self.installations)
    }

    /// Erases the disk of `host` and installs a system. Returns when the host reboots into the new
    /// system. `on_line` receives each output line, redacted.
    ///
    /// The existing host keys are copied to the installed system, although the NixOS configuration
    /// may still replace them.
    ///
    /// # Errors
    /// Returns [`NixError::Install`] if the disk may already be erased. Any other error means that
    /// the installation did not start.
    pub(crate) async fn full_install(
        &self,
        payload: &Payload<'_>,
        host: &Host<'_>,
        redactor: &Redactor,
        on_line: impl Fn(&str),
    ) -> Result<(), NixError> {
        let target = host.target;
        // Keep temporary files in the workspace, so that they are removed even if the installer is
        // killed. Nix still uses the operator's configuration and caches.
        let (home, temporary) = private_directories(host).await?;
        let mut command = self
            .installer_command(payload, &home, host.disk_key)
            .await?;
        command.env("TMPDIR", temporary);
        command.env("XDG_CONFIG_HOME", self.settings.home.join(".config"));
        command.env("XDG_CACHE_HOME", self.settings.home.join(".cache"));
        // Without /nix, Nix keeps the store of a user other than root in this directory.
        command.env("XDG_DATA_HOME", self.settings.home.join(".local/share"));
        pass_environment(&mut command);
        // A private key never leaves this process. A password is passed in the environment of this
        // one command, as `nixos-anywhere` requires.
        let agent = match host.proof {
            Proof::Key => {
                let agent = Agent::start(&target.credentials)
                    .await
                    .map_err(NixError::Agent)?;
                command.env("SSH_AUTH_SOCK", agent.socket());
                Some(agent)
            }
            Proof::Password => {
                command.arg("--env-password");
                target.credentials.expose_password(|password| {
                    command.env("SSHPASS", password);
                });
                None
            }
        };
        let authentication = match &agent {
            Some(agent) => Authentication::Agent(agent.socket()),
            None => Authentication::Password,
        };
        let jump = match &target.jump {
            Some(jump) => Some(Bridge::to_jump_host(jump).await.map_err(NixError::Bridge)?),
            None => None,
        };
        let path = checking_path(host, authentication, jump.as_ref()).await?;
        command.env("PATH", path);
        if payload.is_built {
            command.args([
                "--store-paths",
                payload.disko_script.as_str(),
                payload.system.as_str(),
            ]);
        }
        // With any other value, `nixos-anywhere` would build the flake here although it has the store paths.
        command.args(["--build-on", "remote"]);
        command.args(["--flake", &installer_flake(payload, host).await?]);
        command.args(["--target-host", &format!("{}@{ALIAS}", target.user)]);
        if target.port != DEFAULT_PORT {
            command.args(["--ssh-port", &target.port.to_string()]);
        }
        // The default installer is older than the tools in the disko script.
        if let Some(architecture @ ("x86_64" | "aarch64")) = host.architecture {
            command.args(["--kexec", &nico_api::netboot::installer_url(architecture)]);
        }
        if host.disk_key.is_some() {
            command.args(["--disk-encryption-keys", KEY_FILE, binary::INHERITED_KEY]);
        }
        command.arg("--copy-host-keys");
        command.arg("--extra-files").arg(extra_files(host).await?);
        if !self.settings.substitute_on_destination {
            command.arg("--no-substitute-on-destination");
        }
        let started = Instant::now();
        let mut login_failures = 0;
        let on_output = |line: &str| {
            on_line(line);
            login_failures = login_failures_after(line, login_failures);
            if login_failures < MAX_LOGIN_FAILURES {
                ControlFlow::Continue(())
            } else {
                ControlFlow::Break(())
            }
        };
        let timeout = self.settings.install_timeout;
        let installed = nico_process::follow(command, timeout, redactor, on_output).await;
        self.metrics
            .built(BuildType::Install, installed.is_ok(), started.elapsed());
        installed.map_err(|source| NixError::Install {
            host: format!("{}@{}", target.user, target.address),
            source,
        })
    }
}

/// Returns the name of the phase that `line` announces, if any. The `step` function of
/// `nixos-anywhere` announces each phase with a line such as `### Installing NixOS ###`.
pub(crate) fn phase(line: &str) -> Option<&str> {
    Some(line.strip_prefix("### ")?.trim_end_matches(" ###"))
}

/// Returns the number of login failures in the current phase, including `line`.
fn login_failures_after(line: &str, before: usize) -> usize {
    if phase(line).is_some() {
        0
    } else {
        before + usize::from(LOGIN_FAILURES.iter().any(|refusal| line.contains(refusal)))
    }
}

/// Writes a flake whose only system has the binary caches and, unless it is built, the derivations. Returns its reference. The
/// user's flake would be evaluated again, without the memory limit and the credentials for its inputs.
async fn installer_flake(payload: &Payload<'_>, host: &Host<'_>) -> Result<String, NixError> {
    let directory = host.directory.join("installer_flake");
    let created = tokio::fs::create_dir_all(&directory).await;
    created.map_err(|source| NixError::Storage {
        path: directory.display().to_string(),
        source,
    })?;
    let mut settings = format!("nix.settings = {};", payload.layout.nix_settings());
    if !payload.is_built {
        let [system, disko_script] = [payload.system, payload.disko_script].map(nix_derivation);
        settings +=
            &format!(" system.build = {{ toplevel = {system}; diskoScript = {disko_script}; }};");
    }
    let flake = format!(
        "{{ outputs = _: {{ nixosConfigurations.target.config = {{ {settings} }}; }}; }}\n"
    );
    write(&directory.join("flake.nix"), &flake).await?;
    Ok(format!("path:{}#target", percent_encode(&directory)))
}

/// A Nix value that `nix build` takes for a derivation that is in the store already.
fn nix_derivation(path: &StorePath) -> String {
    format!(
        r#"{{ type = "derivation"; name = "evaluated"; outputName = "out"; drvPath = "{path}"; }}"#
    )
}

/// Creates a home directory and a directory for temporary files.
async fn private_directories(host: &Host<'_>) -> Result<(PathBuf, PathBuf), NixError> {
    let directories = (host.directory.join("home"), host.directory.join("tmp"));
    for path in [&directories.0, &directories.1] {
        tokio::fs::create_dir_all(path)
            .await
            .map_err(|source| NixError::Storage {
                path: path.display().to_string(),
                source,
            })?;
    }
    Ok(directories)
}

/// Creates the directory for `--extra-files`, which contains the marker file that identifies this
/// installation. `nixos-anywhere` copies it to the new disk and preserves the permissions.
async fn extra_files(host: &Host<'_>) -> Result<PathBuf, NixError> {
    let tree = host.directory.join("installer_files");
    let marker = tree.join(MARKER_PATH);
    let directories: Vec<&Path> = marker
        .ancestors()
        .skip(1)
        .take_while(|directory| directory.starts_with(&tree))
        .collect();
    for directory in directories.into_iter().rev() {
        let created = async {
            tokio::fs::create_dir_all(directory).await?;
            tokio::fs::set_permissions(directory, Permissions::from_mode(0o755)).await
        };
        created.await.map_err(|source| NixError::Storage {
            path: directory.display().to_string(),
            source,
        })?;
    }
    write(&marker, host.marker).await?;
    Ok(tree)
}

/// Returns a `PATH` whose `ssh` enforces host key checking.
async fn checking_path(
    host: &Host<'_>,
    authentication: Authentication<'_>,
    jump: Option<&Bridge>,
) -> Result<OsString, NixError> {
    let known_hosts = host.directory.join("installer_known_hosts");
    let mut lines = known_hosts_line(ALIAS, host.host_key);
    if let Some(jump) = jump {
        lines.push_str(&known_hosts_line(JUMP_ALIAS, jump.host_key()));
    }
    write(&known_hosts, &lines).await?;
    let configuration = host.directory.join("installer_ssh_config");
    let text = SshConfig {
        address: &host.target.address,
        // A custom port is passed with `--ssh-port` instead of being set here, because it no longer
        // applies once the host runs the installer image, which listens on the default port.
        port: DEFAULT_PORT,
        user: &host.target.user,
        authentication,
        known_hosts: &known_hosts,
        jump,
    };
    text.write(&configuration).await?;

    let real = nico_process::find(Path::new("ssh")).ok_or_else(|| NixError::InstallerMissing {
        binary: "ssh".to_owned(),
    })?;
    let bin_directory = host.directory.join("bin");
    let ssh = bin_directory.join("ssh");
    let prepared = async {
        tokio::fs::create_dir_all(&bin_directory).await?;
        tokio::fs::write(&ssh, checking_ssh(&real, &configuration, &known_hosts)).await?;
        tokio::fs::set_permissions(&ssh, Permissions::from_mode(0o700)).await
    };
    prepared.await.map_err(|source| NixError::Storage {
        path: ssh.display().to_string(),
        source,
    })?;
    let mut path = bin_directory.into_os_string();
    if let Some(rest) = std::env::var_os("PATH") {
        path.push(":");
        path.push(rest);
    }
    Ok(path)
}

/// Returns the `ssh` wrapper script. Its options override those of `nixos-anywhere` because they
/// come first, and `ssh` uses the first value of each option.
fn checking_ssh(real: &Path, configuration: &Path, known_hosts: &Path) -> String {
    let word = |path: &Path| quote(&path.to_string_lossy());
    format!(
        "#!/bin/sh\nexec {} -F {} -o StrictHostKeyChecking=yes -o UserKnownHostsFile={} \
         -o GlobalKnownHostsFile=/dev/null -o HostKeyAlias={ALIAS} \"$@\"\n",
        word(real),
        word(configuration),
        word(known_hosts),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn login_failures(lines: &[&str]) -> usize {
        lines
            .iter()
            .fold(0, |before, line| login_failures_after(line, before))
    }

    #[test]
    fn login_failures_are_counted_per_phase() {
        let upload = [
            "### Uploading install SSH keys ###",
            "/usr/bin/ssh-copy-id: INFO: attempting to log in with the new key(s), to filter out any that are already installed",
            "root@10.77.1.13: Permission denied (publickey).",
            "ERROR: Host key verification failed.",
            "nixos-anywhere: line 323: sshpass: command not found",
        ];
        assert_eq!(login_failures(&upload), 3);
        let kexec = [
            "### Switching system into kexec ###",
            "ssh: connect to host 10.77.1.13 port 22: Connection refused",
            "root@10.77.1.13: Permission denied (publickey).",
        ];
        assert_eq!(login_failures(&[&upload[..], &kexec[..]].concat()), 1);
    }
}
