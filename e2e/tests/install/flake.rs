//! `flake.nix`, with the `lib` of `NICO_NIXPKGS` or of the stand-in for nixpkgs.

use std::process::Command;

use anyhow::{Context, Result, ensure};
use nico_e2e::{output, skipped};
use serde_json::{Value, json};

#[test]
fn the_module_starts_the_program_of_the_app_behind_a_closed_firewall() -> Result<()> {
    if skipped() {
        return Ok(());
    }
    let nixpkgs = std::env::var("NICO_NIXPKGS")
        .unwrap_or_else(|_| "../crates/dev/sandbox/src/tutorial/inputs/nixpkgs".to_owned());
    let mut evaluate = Command::new("nix-instantiate");
    evaluate.args([
        "--store",
        "dummy://",
        "--eval",
        "--strict",
        "--json",
        "tests/install/flake-check.nix",
    ]);
    let flake: Value =
        serde_json::from_str(&output(evaluate.args(["--arg", "nixpkgs", &nixpkgs]))?)?;
    let program = flake["apps"]["x86_64-linux"]["default"]["program"]
        .as_str()
        .context("no app")?;
    ensure!(program.ends_with(concat!("-nico-", env!("CARGO_PKG_VERSION"), "/bin/nico")));
    let start =
        &flake["config"]["systemd"]["services"]["nico-server"]["serviceConfig"]["ExecStart"];
    ensure!(
        *start == format!("{program} server --no-login-link --listen=0.0.0.0:6443"),
        "{start}"
    );
    ensure!(flake["config"]["networking"]["firewall"]["allowedTCPPorts"] == json!([]));
    Ok(())
}
