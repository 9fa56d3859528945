//! The fake nixpkgs, disko and NICO, from which the flake of `nico init` builds systems for sandbox hosts.

use std::fs;
use std::path::Path;
use std::process::Command;

use crate::command;
use crate::distribution::{NIXPKGS, Release};
use crate::flake::SUBDIRECTORY;
use crate::host::Host;
use crate::sandbox::Sandbox;
use crate::state::{StateError, file_error};

const FILES: &[(&str, &str)] = &[
    ("disko.nix", include_str!("inputs/disko.nix")),
    ("flake.nix", include_str!("inputs/flake.nix")),
    (
        "examples/flake/modules/supported.nix",
        include_str!("../../../../../examples/flake/modules/supported.nix"),
    ),
    (
        "packaging/nix/module.nix",
        include_str!("../../../../../packaging/nix/module.nix"),
    ),
    ("services.nix", include_str!("inputs/services.nix")),
    ("unapplied.nix", include_str!("inputs/unapplied.nix")),
];

/// Adds the sandbox's flake from the directory `$0`, and commits.
const COMMIT: &str = r#"cp -r "$0" sandbox
git init --quiet --initial-branch main
git add .
git -c user.name=sandbox -c user.email=sandbox@localhost commit --quiet --message 'Add the fake inputs'"#;

/// Returns the flake reference of the inputs in a sandbox's directory.
pub(super) fn reference(sandbox: &Path) -> String {
    format!("git+file://{}/inputs?ref=main", sandbox.display())
}

/// Returns that reference with its commit. The inputs are not the commit of NICO that `nico server move` would look for.
pub(super) fn pinned_reference(sandbox: &Path) -> Result<String, StateError> {
    let file = sandbox.join("inputs/.git/refs/heads/main");
    let commit = fs::read_to_string(&file).map_err(file_error("read", &file))?;
    Ok(format!("{}&rev={}", reference(sandbox), commit.trim()))
}

/// Creates the Git repository that [`reference()`] names.
pub(super) fn create(sandbox: &Sandbox, release: Option<&Release>) -> Result<(), StateError> {
    let directory = sandbox.directory().join("inputs");
    let version = release.map(|it| format!("{} = {:?};", it.distribution(), it.version()));
    let release = format!("{{ {} }}\n", version.unwrap_or_default());
    for (path, content) in [FILES, NIXPKGS, &[("release.nix", &release)]].concat() {
        let file = directory.join(path);
        let parent = fs::create_dir_all(file.parent().unwrap_or(&directory));
        (parent.and_then(|()| fs::write(&file, content))).map_err(file_error("write", &file))?;
    }
    let mut commit = Command::new("sh");
    commit
        .args(["-ec", COMMIT])
        .arg(sandbox.directory().join("repository").join(SUBDIRECTORY))
        .current_dir(&directory)
        .env("GIT_CONFIG_GLOBAL", "/dev/null")
        .env("GIT_CONFIG_SYSTEM", "/dev/null");
    command::output(&mut commit, &[])?;
    Ok(())
}

/// Copies that repository to `/var/sandbox` on a host, for a server that moves there.
pub(super) fn copy_to(sandbox: &Sandbox, host: &Host) -> Result<(), StateError> {
    let relative = sandbox
        .directory()
        .strip_prefix("/")
        .unwrap_or(sandbox.directory());
    let target = host.disk().join("var/sandbox").join(relative);
    fs::create_dir_all(&target).map_err(file_error("create", &target))?;
    let mut copy = Command::new("cp");
    command::output(
        copy.arg("-r")
            .arg(sandbox.directory().join("inputs"))
            .arg(target),
        &[],
    )?;
    Ok(())
}
