//! `nico gitops`: the commands that read a Flux repository.

use std::process::ExitCode;

use clap::Subcommand;

use crate::{build, check, diff};

#[derive(Subcommand)]
pub(crate) enum Command {
    /// Validate a Flux repository without a cluster.
    ///
    /// Exit codes: 0 no findings at or above --fail-on, 1 warnings, 2 errors, 3 the check could not be run.
    Check(Box<check::Arguments>),
    /// Build a kustomization and print its objects.
    ///
    /// Produces the same objects as kustomize, which does not have to be installed. Objects are printed in the
    /// order of the kustomization, whereas `kubectl kustomize` sorts them by kind unless `sortOptions` is set. No
    /// objects are printed if the result would be incomplete.
    ///
    /// Exit codes: 0 built, 2 the build failed or is incomplete, 3 the build could not be run.
    Build(build::Arguments),
    /// Compare two commits of a Flux repository.
    ///
    /// Builds both commits of a GitOps repository and shows the objects that differ. Secrets are redacted.
    ///
    /// Exit codes: 0 compared, 2 the change breaks a build, 3 the commits could not be compared.
    Diff(diff::Arguments),
}

pub(crate) fn run(command: &Command) -> ExitCode {
    match command {
        Command::Check(arguments) => check::run(arguments),
        Command::Build(arguments) => build::run(arguments),
        Command::Diff(arguments) => diff::run(arguments),
    }
}
