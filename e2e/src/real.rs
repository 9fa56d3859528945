//! The real k3s, RKE2 or k0s for a scenario, if the user has a binary. No package source has one.

use std::path::PathBuf;

use anyhow::Result;
use nico_sandbox::Sandbox;
use nico_sandbox::distribution::{Distribution, Release};

use crate::say;

/// The binary in a variable such as `NICO_E2E_K3S`, whose name ends with `suffix`.
pub fn binary(distribution: Distribution, suffix: &str) -> Option<PathBuf> {
    let variable = format!("NICO_E2E_{distribution}{suffix}").to_uppercase();
    std::env::var_os(variable)
        .filter(|it| !it.is_empty())
        .map(PathBuf::from)
}

/// The release that the user has given.
///
/// # Errors
/// If it cannot run here.
pub fn release(distribution: Distribution) -> Result<Option<Release>> {
    let release = binary(distribution, "")
        .map(|it| Release::detect(distribution, &it))
        .transpose()?;
    Ok(release.inspect(|it| say(&format!("the hosts run the real {}", it.version()))))
}

/// Commits a flake with that release, or else with the simulation. The sandbox must have no hosts yet.
///
/// # Errors
/// If the release cannot run here, or the flake cannot be written.
pub fn or_simulated(distribution: Distribution, sandbox: &mut Sandbox) -> Result<()> {
    match release(distribution)? {
        Some(release) => {
            release.install(sandbox)?;
            sandbox.repository().commit("Use the real release")?;
        }
        None => distribution.simulate(sandbox.repository())?,
    }
    Ok(())
}
