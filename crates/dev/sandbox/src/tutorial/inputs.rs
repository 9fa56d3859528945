//! The fake nixpkgs and disko, from which the flake of `nico init` builds systems for sandbox hosts.

use std::fs;
use std::path::Path;
use std::process::Command;

use crate::command;
use crate::flake::SUBDIRECTORY;
use crate::sandbox::Sandbox;
use crate::state::{StateError, file_error};

macro_rules! files {
    ($($path:literal,)*) => {
        &[$(($path, include_str!(concat!("inputs/", $path))),)*]
    };
}

const FILES: &[(&str, &str)] = files![
    "disko.nix",
    "flake.nix",
    "nixpkgs/default.nix",
    "nixpkgs/lib/default.nix",
    "nixpkgs/lib/types.nix",
    "nixpkgs/nixos/lib/eval-config.nix",
    "nixpkgs/nixos/modules/installer/scan/not-detected.nix",
    "nixpkgs/nixos/modules/options.nix",
    "nixpkgs/nixos/modules/profiles/qemu-guest.nix",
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

/// Creates the Git repository that [`reference()`] names.
pub(super) fn create(sandbox: &Sandbox) -> Result<(), StateError> {
    let directory = sandbox.directory().join("inputs");
    for (path, content) in FILES {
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
