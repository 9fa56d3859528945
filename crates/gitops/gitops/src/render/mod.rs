//! The charts of HelmReleases, rendered with `helm template`.
//!
//! [`Chart`] is the input, and [`objects`] parses the output; both are pure. [`helm`] runs the program.

mod chart;
pub mod helm;
mod misspelt;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use crate::catalogue::BLD001;
use crate::finding::{Finding, ObjectName, Severity};
use crate::graph::Graph;
use crate::kustomize::{Builds, Object, is_namespaced, split_path};
use crate::load::{self, Repository};
use crate::parallel;
use crate::schema;
use crate::source::Location;

pub use chart::{Chart, NotRendered, Origin, Remote, SecretRefs};
use helm::Helm;
pub(crate) use misspelt::misspelt_values;
use nico_terminal::text::count;

/// Kinds that charts ask for, and that a cluster has if its values switch them on.
const USUAL_KINDS: [&str; 5] = [
    "cert-manager.io/v1/Certificate",
    "gateway.networking.k8s.io/v1/HTTPRoute",
    "monitoring.coreos.com/v1/PodMonitor",
    "monitoring.coreos.com/v1/PrometheusRule",
    "monitoring.coreos.com/v1/ServiceMonitor",
];

/// A HelmRelease, and what it installs.
#[derive(Debug)]
pub struct Release {
    /// The number of its cluster.
    pub cluster: usize,
    /// The HelmRelease.
    pub name: ObjectName,
    /// The result, or the reason for having none.
    pub rendered: Result<Rendered, NotRendered>,
}

/// The result of rendering a chart.
#[derive(Debug)]
pub struct Rendered {
    /// The objects. Their location is `at`.
    pub objects: Vec<Object>,
    /// The refusal of Helm, or the findings of post renderers.
    pub findings: Vec<Finding>,
    at: Location,
    /// True for a chart in the repository.
    is_here: bool,
}

/// Statistics about the rendered HelmReleases.
#[derive(Clone, Debug, Default)]
pub struct Rendering {
    /// Number of releases that `helm` was asked to render. Those that it refused have a finding.
    pub rendered: usize,
    /// Number of other releases, by reason.
    pub not_rendered: BTreeMap<NotRendered, usize>,
}

impl Rendering {
    /// Counts releases.
    pub fn of<'a>(releases: impl IntoIterator<Item = &'a Release>) -> Self {
        let mut rendering = Self::default();
        for release in releases {
            match release.rendered {
                Ok(_) => rendering.rendered += 1,
                Err(why) => *rendering.not_rendered.entry(why).or_default() += 1,
            }
        }
        rendering
    }

    /// A line about the releases that were not rendered, if there are any.
    pub fn note(&self) -> Option<String> {
        let reasons = self
            .not_rendered
            .iter()
            .map(|(why, releases)| format!("{}, for {why}", count(*releases, "HelmRelease")));
        let reasons = reasons.collect::<Vec<_>>().join("; ");
        (!reasons.is_empty()).then(|| format!("not rendered: {reasons}"))
    }
}

/// Renders the HelmReleases of the repository at `root`. Without `helm`, they are only listed.
///
/// # Errors
/// If helm is installed and cannot be run.
pub fn releases(
    root: &Path,
    repository: &Repository,
    clusters: &[Graph],
    helm: Option<&Helm>,
) -> Result<Vec<Release>, helm::Error> {
    if let Some(helm) = helm {
        helm.pull_private(repository, clusters)?;
    }
    let kinds = |graph| helm.map_or_default(|_| api_versions(graph));
    let kinds = Vec::from_iter(clusters.iter().map(kinds));
    let all = clusters.iter().enumerate();
    let all =
        all.flat_map(|(cluster, graph)| graph.helm_releases().map(move |object| (cluster, object)));
    let release = |(cluster, object): (usize, &Object)| {
        let rendered =
            match helm.map(|helm| (helm, Chart::of(repository, &clusters[cluster], object))) {
                None => Err(NotRendered::NotAskedFor),
                Some((_, Err(why))) => Err(why),
                Some((helm, Ok(chart))) => match helm.template(root, &chart, &kinds[cluster]) {
                    Ok(printed) => rendered(repository, &chart, Ok(printed)),
                    Err(helm::Error::Refused(why)) => rendered(repository, &chart, Err(why)),
                    Err(helm::Error::Unavailable(why)) => Err(why),
                    Err(error) => return Err(error),
                },
            };
        Ok(Release {
            cluster,
            name: object.display_name(),
            rendered,
        })
    };
    match helm {
        Some(_) => parallel::map(all, release).into_iter().collect(),
        None => all.map(release).collect(),
    }
}

/// `.Capabilities.APIVersions` of a cluster, as far as its objects tell.
pub fn api_versions(graph: &Graph) -> BTreeSet<String> {
    let kinds = graph
        .objects()
        .map(|(_, object)| format!("{}/{}", object.api_version(), object.kind()));
    let kinds = kinds
        .chain(USUAL_KINDS.map(str::to_owned))
        .chain(schema::kubernetes_kinds().map(str::to_owned));
    kinds
        .flat_map(|kind| [split_path(&kind).0.to_owned(), kind])
        .collect()
}

fn rendered(
    repository: &Repository,
    chart: &Chart,
    printed: Result<String, String>,
) -> Result<Rendered, NotRendered> {
    let has_variables = || {
        chart
            .values
            .iter()
            .any(|values| values.to_string().contains("${"))
    };
    let is_here = matches!(chart.origin, Origin::Here { .. });
    let (objects, findings) = match printed.and_then(|printed| objects(repository, chart, &printed))
    {
        Ok(installed) => installed,
        // The chart may take the value that an encrypted variable has in the cluster.
        Err(why) if why.contains("${") || why.contains("schema") && has_variables() => {
            return Err(NotRendered::ValuesElsewhere);
        }
        Err(why) => {
            let message = format!("the chart {} cannot be rendered: {why}", chart.origin);
            let finding = Finding::new(&BLD001, chart.at, message)
                .consequence("the HelmRelease is never ready");
            (
                Vec::new(),
                vec![finding.fix("correct the chart, or the values")],
            )
        }
    };
    Ok(Rendered {
        objects,
        findings,
        at: chart.at,
        is_here,
    })
}

/// Turns a finding in an object of a chart into one of its release. Only what fails counts: the taste of a chart is
/// its author's, and its Secrets are not in Git.
pub(crate) fn attribute(releases: &[Release], mut finding: Finding) -> Option<Finding> {
    let maker = releases.iter().find_map(|release| {
        let rendered = release
            .rendered
            .as_ref()
            .ok()
            .filter(|rendered| rendered.at == finding.location)?;
        let mut names = rendered.objects.iter().map(Object::display_name);
        let object = names.find(|name| Some(name) == finding.object.as_ref())?;
        Some((release, rendered, object))
    });
    let Some((release, rendered, object)) = maker else {
        return Some(finding);
    };
    if finding.severity == Severity::Info || finding.rule.id == "SEC002" {
        return None;
    }
    // Helm 3 lets unknown fields pass, and published charts have some.
    if !rendered.is_here {
        finding.severity = Severity::Warning;
    }
    finding.message = format!("the chart makes {object}: {}", finding.message);
    Some(
        finding
            .about(release.name.clone())
            .fix("correct the chart, or the values"),
    )
}

/// Parses the output of `helm template` and applies the post renderers. Returns the objects and the findings of the
/// post renderers. The error says why the output cannot be parsed.
pub fn objects(
    repository: &Repository,
    chart: &Chart,
    printed: &str,
) -> Result<(Vec<Object>, Vec<Finding>), String> {
    let parsed = load::parse(chart.at.file, printed);
    if let Some(finding) = parsed.findings.first() {
        return Err(format!("what it makes is not YAML: {}", finding.message));
    }
    let documents = parsed.documents.into_iter();
    let mut objects: Vec<Object> = documents
        .filter_map(|mut document| {
            document.place_all(chart.at);
            Object::new(document)
        })
        .collect();
    let mut findings = Vec::new();
    for kustomization in &chart.post_renderers {
        let changed = Builds::new(repository).transform(kustomization, objects);
        objects = changed.objects;
        findings.extend(changed.findings);
    }
    for object in &mut objects {
        if is_namespaced(object) && object.namespace().is_empty() {
            object.move_to(&chart.namespace, chart.at);
        }
    }
    Ok((objects, findings))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::load::RawFile;
    use crate::yaml::Node;

    const RELEASE: &str = "\
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: app}
spec:
  chart: {}
  postRenderers:
  - kustomize:
      images: [{name: app, newTag: v2}]
  - kustomize:
      patches:
      - target: {kind: Deployment}
        patch: '- {op: add, path: /spec/replicas, value: 3}'
      - patch: |
          apiVersion: v1
          kind: Service
          metadata: {name: SERVICE, namespace: other}
          spec: {type: NodePort}
";

    const PRINTED: &str = "\
apiVersion: apps/v1
kind: Deployment
metadata: {name: app}
spec: {template: {spec: {containers: [{name: app, image: 'app:v1'}]}}}
---
apiVersion: v1
kind: Service
metadata: {name: app, namespace: other}
";

    /// The objects that are installed if the chart renders to [`PRINTED`], and the violated rules with their lines.
    fn installed(release: &str) -> (Vec<Object>, Vec<(&'static str, usize)>) {
        let repository = Repository::from_files([RawFile {
            path: "release.yaml".to_owned(),
            content: Ok(release.as_bytes().to_vec()),
        }]);
        let file = repository.sources.find("release.yaml").unwrap();
        let release = repository.documents_of(file)[0].root.clone();
        let release = Object::new(release).unwrap();
        let chart = Chart {
            origin: Origin::Here {
                path: "chart".to_owned(),
                digest: String::new(),
            },
            name: "app".to_owned(),
            namespace: "media".to_owned(),
            values: Vec::new(),
            post_renderers: chart::post_renderers(&release),
            at: release.spec_field_at("chart"),
        };
        let (objects, findings) = objects(&repository, &chart, PRINTED).unwrap();
        let place = |finding: &Finding| {
            let position = repository.sources.position(finding.location);
            (finding.rule.id, position.line)
        };
        (objects, findings.iter().map(place).collect())
    }

    #[test]
    fn post_renderers_change_what_the_chart_makes() {
        let (objects, findings) = installed(&RELEASE.replace("SERVICE", "app"));
        assert!(findings.is_empty(), "{findings:?}");
        let [deployment, service] = &objects[..] else {
            panic!("{objects:?}");
        };
        let spec = deployment.node.get("spec").unwrap().to_json();
        assert_eq!(spec["replicas"], 3);
        assert_eq!(spec["template"]["spec"]["containers"][0]["image"], "app:v2");
        assert_eq!(
            service.spec(&["type"]).and_then(Node::text),
            Some("NodePort")
        );
        let namespaces = [deployment.namespace(), service.namespace()];
        assert_eq!(namespaces, ["media", "other"]);
    }

    #[test]
    fn a_post_renderer_that_changes_nothing_is_a_finding_where_it_stands() {
        let (_, findings) = installed(&RELEASE.replace("SERVICE", "ap"));
        assert_eq!(findings, [("BLD001", 14)]);
    }
}
