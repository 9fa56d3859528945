//! The workstation of the tutorial: the programs of this machine, with the sandbox's network, Nix store
//! and home directory.

use std::fs::{self, File};
use std::io::Write;
use std::os::unix::fs::{OpenOptionsExt, symlink};
use std::path::{Path, PathBuf};
use std::process::Command;

use super::{GIT_SERVER, inputs};
use crate::command::MARK;
use crate::host::Host;
use crate::sandbox::{Sandbox, SandboxError};
use crate::state::{self, StateError, file_error};
use crate::{netboot, stack};

/// Covers files in `/etc` with those in the directory `$0`, and runs a program in the home directory.
/// `ssh` takes its home directory from `/etc/passwd` and ignores `HOME`, and nscd would answer from the real files.
const ENTER: &str = r#"for file in "$0"/*; do mount --bind "$file" "/etc/${file##*/}"; done
[ ! -d /run/nscd ] || mount -t tmpfs empty /run/nscd
cd && exec "$@""#;

/// The environment variables that a program inherits. Others, such as `KUBECONFIG`, `SSH_AUTH_SOCK` or a proxy,
/// would lead out of the sandbox.
const INHERITED: [&str; 7] = [
    "COLORTERM",
    "EDITOR",
    "LANG",
    "LC_ALL",
    "NO_COLOR",
    "TERM",
    "TZ",
];

const BASHRC: &str = "PS1='(sandbox) \\w\\$ '\n";

const GITCONFIG: &str = "[user]\n\tname = NICO sandbox\n\temail = sandbox@localhost\n";

const NSSWITCH: &str = "passwd: files\ngroup: files\nhosts: files\n";

/// Returns the home directory of a sandbox's workstation.
pub(super) fn home(id: &str) -> PathBuf {
    state::directory_of(id).join("operator/home")
}

/// Returns whether a sandbox has a workstation.
pub(super) fn exists(id: &str) -> bool {
    state::directory_of(id).join("workstation").exists()
}

/// Writes the files of the workstation. Its user has the SSH key that all hosts and `git_server` accept.
pub(super) fn create(sandbox: &Sandbox, git_server: &Host) -> Result<(), SandboxError> {
    let (home, own) = (home(sandbox.id()), sandbox.directory().join("workstation"));
    let users = format!(
        "root:x:0:0:root:{}:/bin/bash\nnobody:x:65534:65534:nobody:/nonexistent:/usr/sbin/nologin\n",
        home.display()
    );
    let names = format!(
        "127.0.0.1 localhost\n{} {GIT_SERVER}\n",
        git_server.address()
    );
    for (file, content) in [
        (home.join(".bashrc"), BASHRC),
        (home.join(".gitconfig"), GITCONFIG),
        (home.join(".ssh/id_ed25519"), &sandbox.private_key()?),
        (
            home.join(".ssh/id_ed25519.pub"),
            &format!("{} you\n", sandbox.public_key()?),
        ),
        (own.join("etc/hosts"), &names),
        (own.join("etc/nsswitch.conf"), NSSWITCH),
        (own.join("etc/passwd"), &users),
    ] {
        append(&file, content)?;
    }
    netboot::write_files(&own, netboot::INITRD_BYTES).map_err(file_error("write", &own))?;
    trust(sandbox.id(), GIT_SERVER, git_server)?;
    let (bin, link) = (own.join("bin"), own.join("bin/nico"));
    let linked = fs::create_dir(bin).and_then(|()| symlink(released(sandbox.nico()), &link));
    Ok(linked.map_err(file_error("create", &link))?)
}

/// Adds the key of a host to the user's `known_hosts`.
pub(super) fn trust(id: &str, name: &str, host: &Host) -> Result<(), StateError> {
    let line = format!("{name} {}\n", host.public_key());
    append(&home(id).join(".ssh/known_hosts"), &line)
}

/// Returns a command whose further arguments run on the workstation of a sandbox.
pub(super) fn command(id: &str) -> Result<Command, StateError> {
    let (directory, home) = (state::directory_of(id), home(id));
    let mut command = stack::on_management_host_of(id)?;
    for (name, _) in std::env::vars_os() {
        let is_set = command.get_envs().any(|(set, _)| set == name);
        if !is_set && !INHERITED.iter().any(|it| name == *it) {
            command.env_remove(name);
        }
    }
    let mut path = directory.join("workstation/bin").into_os_string();
    for other in nico_requirements::directories() {
        path.push(":");
        path.push(other);
    }
    command
        .args(["sh", "-ec", ENTER])
        .arg(directory.join("workstation/etc"))
        .env(MARK, id)
        .env("PATH", path)
        .env("HOME", &home)
        .env("USER", "root")
        .env("NICO_DATA", home.join(".local/share/nico/server"))
        .env(
            "NICO_INSTALLER",
            directory.join("workstation/installer.tar.gz"),
        )
        .env("NICO_IPXE", directory.join("workstation/ipxe"))
        .env("NICO_INIT_NIXPKGS", inputs::reference(&directory))
        .env("NICO_INIT_NICO", inputs::pinned_reference(&directory)?)
        .env("NICO_INIT_DISKO", inputs::reference(&directory));
    Ok(command)
}

/// A release runs the sandbox with `nico-dev`, but the tutorial should run with the `nico` beside it.
fn released(binary: &Path) -> PathBuf {
    let beside = binary.with_file_name("nico");
    match binary.ends_with("nico-dev") && beside.exists() {
        true => beside,
        false => binary.to_owned(),
    }
}

fn append(file: &Path, content: &str) -> Result<(), StateError> {
    let write = || {
        fs::create_dir_all(file.parent().unwrap_or(file))?;
        let mut options = File::options();
        let options = options.create(true).append(true).mode(0o600);
        options.open(file)?.write_all(content.as_bytes())
    };
    write().map_err(file_error("write", file))
}
