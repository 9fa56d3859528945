//! The demo on the real k3s. No package source has k3s, so `NICO_E2E_K3S` has to name its binary.

use std::process::Command;

use anyhow::{Context, Result, ensure};
use nico_e2e::{nico_binary, say, skipped};

/// The demo checks each of its claims on the workload cluster, and fails if one is not true.
#[test]
#[ignore = "needs NICO_E2E_K3S"]
fn a_good_commit_rolls_out_and_a_bad_one_is_contained() -> Result<()> {
    let k3s = std::env::var_os("NICO_E2E_K3S").context("NICO_E2E_K3S is not set")?;
    if skipped() {
        return Ok(());
    }
    let demo = Command::new(nico_binary()?)
        .args(["sandbox", "demo", "--yes", "--k3s"])
        .arg(k3s)
        .output()?;
    let output = String::from_utf8_lossy(&demo.stdout);
    say(&output);
    let errors = String::from_utf8_lossy(&demo.stderr);
    ensure!(demo.status.success(), "{}: {errors}", demo.status);
    for claim in ["The hosts run the real k3s", "stayed available"] {
        ensure!(output.contains(claim), "the output lacks: {claim}");
    }
    Ok(())
}
