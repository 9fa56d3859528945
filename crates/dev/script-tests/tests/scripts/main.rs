//! Tests of `scripts/check` and `scripts/install-packages`.

mod check;
mod install_packages;

use std::process::Command;

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../..");

/// Runs a command in the repository, and returns its output.
fn output_of(command: &mut Command) -> String {
    let output = command.current_dir(ROOT).output().expect("it starts");
    let [printed, errors] = [&output.stdout, &output.stderr].map(|it| String::from_utf8_lossy(it));
    assert!(output.status.success(), "{printed}{errors}");
    printed.into_owned()
}
