//! Records the commit for `nico version` and `nico server move`. `NICO_COMMIT` names it where there is no Git repository.

use std::path::Path;
use std::process::Command;

fn main() {
    println!("cargo::rerun-if-env-changed=NICO_COMMIT");
    let moves = git(&["rev-parse", "--git-path", "logs/HEAD"]);
    if let Some(file) = moves.filter(|file| Path::new(file).exists()) {
        println!("cargo::rerun-if-changed={file}");
    }
    let commit = std::env::var("NICO_COMMIT")
        .ok()
        .or_else(|| git(&["rev-parse", "HEAD"]));
    let commit = commit.as_deref().unwrap_or("unknown");
    println!("cargo::rustc-env=NICO_COMMIT={commit}");
    println!("cargo::rustc-env=NICO_SHORT_COMMIT={commit:.7}");
}

fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").args(arguments).output().ok()?;
    output
        .status
        .success()
        .then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
