//! A whole check: from the files of a repository to its report.

use std::path::Path;

use crate::config::Config;
use crate::graph::Clusters;
use crate::load::Repository;
use crate::presets::Preset;
use crate::render::helm::{self, Helm};
use crate::render::{self, Rendering};
use crate::report::Report;
use crate::rules::unapplied::InUse;
use crate::rules::{self, Rule, habits};
use crate::schema::directory;

/// The options of a check.
#[derive(Debug, Default)]
pub struct Check<'a> {
    /// The configuration of the repository.
    pub config: Config,
    /// The rules that were asked for; none for all.
    pub rules: Option<Vec<&'static Rule>>,
    /// A preset: it has checks of its own, and treats all files alike.
    pub preset: Option<Preset>,
    /// A folder of JSON schemas.
    pub schemas: Option<&'a Path>,
    /// Renders the charts.
    pub helm: Option<&'a Helm>,
}

/// Errors of a check.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The schemas cannot be read.
    #[error(transparent)]
    Schemas(#[from] directory::Error),
    /// Helm cannot be run.
    #[error(transparent)]
    Helm(#[from] helm::Error),
}

impl Check<'_> {
    /// Checks a repository that was loaded from `root`.
    pub fn run<'r>(
        &self,
        root: &Path,
        repository: &'r Repository,
    ) -> Result<(Report<'r>, Clusters), Error> {
        let rules = self.rules.clone().unwrap_or_else(rules::all);
        let mut clusters = Clusters::of(repository);
        let releases = render::releases(root, repository, &clusters, self.helm)?;
        let mut findings = Vec::new();
        if let Some(helm) = self.helm {
            let misspelt = render::misspelt_values(root, repository, &clusters, helm);
            findings.extend(rules::only(&rules, misspelt));
        }
        for release in &releases {
            if let Ok(rendered) = &release.rendered {
                clusters.add_rendered(release.cluster, &release.name, &rendered.objects);
                let own = rules::only(&rules, rendered.findings.clone()).into_iter();
                findings.extend(own.map(|finding| finding.about(release.name.clone())));
            }
        }
        let mut settings = self.config.settings.clone();
        settings.ignores_flux = self.preset == Some(Preset::ValidateManifests);
        if let Some(folder) = self.schemas {
            settings.schemas = directory::read(folder, &clusters, settings.kubernetes)?;
        }
        findings.extend(rules::check_for(&rules, repository, &clusters, &settings));
        if self.helm.is_some() {
            findings = findings
                .into_iter()
                .filter_map(|finding| render::attribute(&releases, finding))
                .collect();
        }
        if let Some(preset) = self.preset {
            findings.extend(preset.findings(repository, &clusters));
        } else {
            let in_use = InUse::of(repository, &clusters);
            findings = findings
                .into_iter()
                .filter_map(|finding| in_use.weigh(finding))
                .collect();
        }
        let mut habits = habits::of(&findings, &clusters);
        habits.retain(|rule| self.rules.is_none() && !self.config.names(rule));
        let report = Report::new(repository, self.config.apply(findings, &repository.sources))
            .with_clusters(&clusters)
            .with_schemas(&clusters, &settings)
            .with_rendering(Rendering::of(&releases))
            .with_rules(rules)
            .without_habits(&habits);
        Ok((report, clusters))
    }
}
