//! The verdict on one pin: a comparison for each of its releases, put together.

use nico_chart_registry::Chart;
use nico_gitops::Repository;
use nico_gitops::Severity::{Error, Info, Warning};
use nico_gitops::yaml::Node;
use nico_versions::Listed;
use serde_json::Value;

use crate::cluster;
use crate::coalesce::Installation;
use crate::compare::{self, Comparison, Kubernetes, Rendering};
use crate::fetch::Fetched;
use crate::finding::{Finding, Place, Topic};
use crate::package::Package;
use crate::pins::{Pin, Release, Wanted};
use crate::report::Judged;
use crate::tree;
use crate::values::Values;
use crate::versions::Newer;

/// The objects of a chart for a release and its values; none if nothing can render.
pub(crate) type Renderer<'a> =
    dyn Fn(&Release<'_>, &Chart, &Value) -> Option<Rendering> + Sync + 'a;

/// The input that all pins share.
pub(crate) struct Judge<'a> {
    pub(crate) repository: &'a Repository,
    pub(crate) kubernetes: Option<&'a Kubernetes>,
    pub(crate) render: &'a Renderer<'a>,
}

impl Judge<'_> {
    pub(crate) fn pin(&self, pin: &Pin<'_>, fetched: &Fetched) -> Judged {
        let name = |listed: Option<&Listed>| listed.map(|one| one.version.to_string());
        let newer = fetched
            .current
            .as_ref()
            .map(|current| Newer::than(current, &fetched.listed));
        let steps = newer.map(|newer| [newer.patch, newer.minor, newer.major]);
        let [patch, minor, major] = steps.unwrap_or_default().map(name);
        let mut judged = Judged {
            chart: pin.source.chart().to_owned(),
            source: pin.source.to_string(),
            place: Place::of(&self.repository.sources, pin.at),
            releases: pin.releases.iter().map(Release::name).collect(),
            pinned: pin.reference(),
            current: fetched.current.as_ref().map(ToString::to_string),
            patch,
            minor,
            major,
            proposed: name(fetched.proposed.as_ref()),
            findings: Vec::new(),
            failure: fetched.failure.clone(),
            written: Vec::new(),
        };
        let mut findings = remarks(pin, fetched);
        match (&fetched.old, &fetched.new) {
            (Some(old), Some(new)) => findings.extend(self.releases(pin, [old, new])),
            (Some(old), None) => findings.extend(compare::deprecation(old)),
            _ => {}
        }
        findings.into_iter().for_each(|finding| judged.add(finding));
        judged
    }

    /// The findings of all releases, each once.
    fn releases(&self, pin: &Pin<'_>, charts: [&Chart; 2]) -> Vec<Finding> {
        let packages = charts.map(Package::new);
        let mut all: Vec<Finding> = Vec::new();
        for release in &pin.releases {
            let files = release
                .chart
                .map_or(&[][..], |spec| spec.items_of("valuesFiles"));
            let paths: Vec<&str> = files.iter().filter_map(Node::text).collect();
            let findings = match files.first() {
                None => self.release(release, &packages),
                Some(first) => {
                    let may_be_missing = release
                        .chart
                        .is_some_and(|spec| spec.is_set("ignoreMissingValuesFiles"));
                    match charts
                        .map(|chart| Package::with_values_files(chart, &paths, may_be_missing))
                    {
                        [Ok(old), Ok(new)] => self.release(release, &[old, new]),
                        [_, Err(why)] | [Err(why), _] => {
                            let finding =
                                Finding::new(Error, Topic::Key, format!("`valuesFiles`: {why}"));
                            vec![finding.at(Some(Place::of(&self.repository.sources, first.at)))]
                        }
                    }
                }
            };
            for finding in findings {
                let is_same = |known: &Finding| {
                    (known.severity, &known.message, &known.place)
                        == (finding.severity, &finding.message, &finding.place)
                };
                let index = all.iter().position(is_same).unwrap_or_else(|| {
                    all.push(finding);
                    all.len() - 1
                });
                all[index].releases.push(release.name());
            }
        }
        for finding in &mut all {
            finding.releases.dedup();
            if finding.releases.len() == pin.releases.len() {
                finding.releases.clear();
            }
        }
        all
    }

    fn release(&self, release: &Release<'_>, [old, new]: &[Package; 2]) -> Vec<Finding> {
        let ours = Values::of(self.repository, release.graph, release.object);
        let render = |package: &Package| (self.render)(release, &package.chart, &ours.tree);
        let comparison = Comparison {
            old: Installation::new(old, &ours.tree),
            new: Installation::new(new, &ours.tree),
            ours: &ours,
            release: release.object,
            graph: release.graph,
            sources: &self.repository.sources,
            kubernetes: self.kubernetes,
            rendered: render(old).and_then(|old| Some([old, render(new)?])),
        };
        let mut findings = comparison.findings();
        // A variable may have brought the value of a Secret into ours.
        let mut secrets = cluster::secrets(release.graph);
        secrets.retain(|secret| tree::contains(&ours.tree, secret));
        for finding in &mut findings {
            for secret in &secrets {
                finding.message = finding.message.replace(secret, "(secret)");
            }
        }
        findings
    }
}

/// Findings about the pin itself.
fn remarks(pin: &Pin<'_>, fetched: &Fetched) -> Vec<Finding> {
    let mut findings = Vec::new();
    match (&pin.wanted, &fetched.current) {
        (Wanted::Exact(told), Some(current)) if told != current => {
            let message = format!(
                "the tag is {told}, but the digest belongs to {current}, and Flux uses the digest"
            );
            findings.push(Finding::new(Warning, Topic::Pin, message));
        }
        (Wanted::Range(range, _), Some(current)) if fetched.failure.is_none() => {
            let newer = Newer::than(current, &fetched.listed);
            let outside = [newer.patch, newer.minor, newer.major]
                .into_iter()
                .flatten();
            let outside = Vec::from_iter(outside.map(|one| one.version.to_string())).join(", ");
            let outside = if outside.is_empty() {
                "nothing newer"
            } else {
                &outside
            };
            let message = format!(
                "the range {range} currently resolves to {current}; outside the range: \
                     {outside}"
            );
            findings.push(Finding::new(Info, Topic::Pin, message));
        }
        _ => {}
    }
    let loose = pin.releases.iter().filter(|release| !release.is_applied);
    findings.extend(loose.map(|release| {
        let message = format!(
            "no Kustomization applies {}, so it is checked as written",
            release.name()
        );
        Finding::new(Info, Topic::Pin, message)
    }));
    findings
}
