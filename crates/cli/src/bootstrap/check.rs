//! The step `check`.

use std::path::Path;

use anyhow::ensure;
use jiff::Zoned;
use nico_gitops::check::Check;
use nico_gitops::{Severity, disk};

use super::progress::Progress;
use crate::check::{config_of, read_baseline};

/// Returns a summary of the findings, or fails if there are errors.
pub(super) fn run(
    progress: &mut Progress<'_>,
    root: &Path,
    baseline: Option<&Path>,
) -> anyhow::Result<&'static str> {
    let repository = disk::load(root)?;
    let check = Check {
        config: config_of(&repository, root)?,
        ..Check::default()
    };
    let (mut report, _) = check.run(root, &repository)?;
    if let Some(baseline) = baseline {
        report.apply(read_baseline(baseline)?, Zoned::now().date());
    }
    for error in (report.findings.iter()).filter(|it| it.severity == Severity::Error) {
        let file = &repository.sources.get(error.location.file).path;
        let line = repository.sources.position(error.location).line;
        progress.tell(&format!(
            "{file}:{line}: {}: {}",
            error.rule.id, error.message
        ));
    }
    ensure!(
        report.worst() != Some(Severity::Error),
        "the repository has errors; run `nico gitops check` for details, or suppress them with --baseline"
    );
    Ok(match report.worst() {
        Some(Severity::Warning) => "no errors; `nico gitops check` reports warnings",
        _ => "no errors",
    })
}
