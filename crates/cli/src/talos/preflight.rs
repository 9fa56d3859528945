//! Checks of cluster and repository before `nico talos upgrade-k8s`.

use std::path::Path;

use nico_gitops::check::Check;
use nico_gitops::{Severity, disk, rules};
use nico_health::thresholds::Thresholds;
use nico_talos::kubernetes::preflight;
use nico_talos::observe::Observer;
use nico_talos_config::Version;
use nico_talos_plan::refusals::Refusal;
use nico_talos_plan::{Cluster, Plan};

use crate::check::config_of;

/// Adds what is found to the plan. An upgrade that has begun is not held up by issues that it may cause.
pub(super) async fn check(
    observer: &Observer,
    cluster: &Cluster,
    accepts_issues: bool,
    plan: &mut Plan,
) -> anyhow::Result<()> {
    let wanted = cluster.kubernetes;
    let Some((client, &oldest)) = observer.api().zip(plan.kubernetes.running.first()) else {
        return Ok(());
    };
    let mut reasons = Vec::new();
    if !accepts_issues && !plan.kubernetes.running.contains(&wanted) {
        let root = &observer.repository().root;
        let thresholds = std::fs::read_to_string(root.join(nico_gitops::config::FILE));
        let thresholds =
            thresholds.map_or(Ok(Thresholds::default()), |it| Thresholds::of_file(&it))?;
        let issues = preflight::critical_issues(client, &thresholds)
            .await
            .into_iter();
        reasons.extend(issues.map(|it| format!("{it}; see `nico health`, or use --accept-issues")));
    }
    if oldest.minor < wanted.minor {
        reasons.extend(preflight::lost_objects(client, wanted).await);
        reasons.extend(dropped_from_repository(
            &observer.repository().root,
            oldest,
            wanted,
        )?);
        plan.remarks
            .extend(preflight::requested_apis(client, wanted).await);
    }
    plan.refusals.extend(
        reasons
            .into_iter()
            .map(|reason| Refusal { node: None, reason }),
    );
    Ok(())
}

/// The objects of the repository whose API version is served now, and no longer afterwards.
fn dropped_from_repository(
    root: &Path,
    running: Version,
    wanted: Version,
) -> anyhow::Result<Vec<String>> {
    let repository = disk::load(root)?;
    let errors = |kubernetes: Version| {
        let mut check = Check {
            config: config_of(&repository, root)?,
            rules: Some(rules::find("FLX025").into_iter().collect()),
            ..Check::default()
        };
        check.config.settings.kubernetes = Some(kubernetes.minor);
        let findings = check.run(root, &repository)?.0.findings.into_iter();
        let errors = findings
            .filter(|it| it.severity == Severity::Error)
            .map(|it| {
                let file = &repository.sources.get(it.location.file).path;
                let line = repository.sources.position(it.location).line;
                format!("{file}:{line}: {}", it.message)
            });
        anyhow::Ok(Vec::from_iter(errors))
    };
    let (before, mut after) = (errors(running)?, errors(wanted)?);
    after.retain(|error| !before.contains(error));
    Ok(after)
}
