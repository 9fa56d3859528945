//! The check of a repository with a new app, before anything is written.

use std::path::Path;

use nico_chart_registry::{Chart, merge};
use nico_charts::{Kubernetes, Validation};
use nico_gitops::Repository;
use nico_gitops::check::Check;
use nico_gitops::graph::{Graph, Kustomization};
use nico_gitops::report::Report;
use nico_gitops::rules::helm::chart;

use crate::built::Built;
use crate::draft;
use crate::error::Error;
use crate::plan::Plan;
use crate::survey::{Survey, app_of};

/// The consequences of a plan.
#[derive(Debug)]
pub struct Review<'a> {
    /// The findings that the repository did not have.
    pub report: Report<'a>,
    /// The report of the repository as it is.
    pub earlier: Report<'a>,
    /// Further errors, a sentence each: what Helm would refuse, and an app that Flux would not apply as it is written.
    pub errors: Vec<String>,
    /// Sentences on patches and other clusters that reach the app, and on what could not be checked.
    pub notes: Vec<String>,
}

impl Plan {
    /// A copy of the repository with the app.
    pub fn applied_to(&self, repository: &Repository) -> Repository {
        draft::changed(repository, &self.changes)
    }
}

impl<'a> Survey<'a> {
    /// The file of the app's HelmRelease, if Flux applies that already with the chart that is asked for.
    ///
    /// # Errors
    /// If it has another chart.
    pub fn existing(&self) -> Result<Option<&'a str>, Error> {
        let mut releases = self.graph.helm_releases();
        let Some(release) = releases.find(|it| app_of(it) == self.request.app) else {
            return Ok(None);
        };
        let file = self.file(release);
        if chart::name(self.graph, release).as_deref() == Some(self.request.source.chart()) {
            return Ok(Some(file));
        }
        Err(Error::Exists(format!(
            "{} with another chart, in {file},",
            release.display_name()
        )))
    }

    /// Checks `changed`, which is the repository at `root` with the plan.
    pub fn review(
        &self,
        check: &Check<'_>,
        root: &Path,
        changed: &'a Repository,
        plan: &Plan,
        chart: &Chart,
    ) -> Result<Review<'a>, Error> {
        let (mut report, clusters) = check.run(root, changed)?;
        // With all rules named, habits hide no earlier finding.
        let all = Check {
            config: check.config.clone(),
            rules: Some(report.rules.clone()),
            ..*check
        };
        let (earlier, _) = all.run(root, self.repository)?;
        report.since(&earlier);

        let (mut errors, mut notes) = (Vec::new(), Vec::new());
        let (app, mut values) = (&self.request.app, plan.values.clone());
        let built = Built {
            before: self.repository,
            after: changed,
        };
        let graph = clusters.iter().find(|it| it.home == self.graph.home);
        errors.extend(graph.and_then(|it| self.loss(it)));
        if let Some((applier, release)) = graph.and_then(|it| built.release(it)) {
            errors.extend(built.mistake(release, app, &chart.version));
            notes.extend(built.patches(release));
            if applier.has_failed {
                let name = applier.object.display_name();
                notes.push(format!("Flux will not apply the app until {name} builds."));
            }
            if let Some(inline) = release.spec(&["values"]).filter(|it| !it.is_null()) {
                merge(&mut values, &inline.to_json());
            }
        } else {
            errors.push(format!(
                "Flux would not apply a HelmRelease {app}: a parent kustomization is not listed, \
                 or does not build"
            ));
        }
        let others = clusters
            .iter()
            .filter(|it| it.home != self.graph.home && built.release(it).is_some());
        let others = others.filter_map(|it| it.home.as_deref());
        notes.extend(others.map(|home| {
            format!("The cluster {home} also reads these files and will get the app too.")
        }));

        let Validation {
            violations,
            unchecked,
        } = Validation::new(chart, &values);
        errors.extend(violations.iter().map(|it| format!("{it}; see --values")));
        notes.extend(unchecked.iter().map(|it| format!("Not checked: {it}.")));
        errors.extend(self.wrong_kubernetes(chart));
        Ok(Review {
            report,
            earlier,
            errors,
            notes,
        })
    }

    /// A sentence about a `kubeVersion` that the cluster is outside of.
    fn wrong_kubernetes(&self, chart: &Chart) -> Option<String> {
        let range = chart.kube_version.as_deref()?;
        let cluster = Kubernetes::of(self.repository)?;
        (!cluster.is_in(range)?).then(|| {
            let origin = &cluster.origin;
            format!(
                "the chart requires Kubernetes {range}, but {origin} has {cluster}; see --version"
            )
        })
    }

    /// A sentence about an object that Flux applies now, and would prune.
    fn loss(&self, after: &Graph) -> Option<String> {
        let is_kept = |(_, it): &(&Kustomization, &nico_gitops::kustomize::Object)| {
            let id = it.id();
            after
                .find(&id.group, &id.kind, &id.namespace, &id.name)
                .is_some()
        };
        let (_, lost) = self.graph.objects().find(|it| !is_kept(it))?;
        Some(format!(
            "Flux would no longer apply {}",
            lost.display_name()
        ))
    }
}
