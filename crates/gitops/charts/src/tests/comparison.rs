//! Two versions of a chart and our values, and the findings for them.

use std::fs;

use nico_chart_registry::Chart;
use nico_gitops::graph::Clusters;
use nico_gitops::kustomize::Object;
use nico_gitops::load;

use crate::compare::Kubernetes;
use crate::fetch::Fetched;
use crate::judge::Judge;
use crate::pins;

pub(super) const RELEASE: &str = "\
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: app}
spec:
  chart: {spec: {chart: app, version: 1.0.0, sourceRef: {kind: HelmRepository, name: charts}}}
";

const OTHERS: &str = "\
apiVersion: source.toolkit.fluxcd.io/v1
kind: HelmRepository
metadata: {name: charts}
spec: {url: 'https://charts.example'}
---
apiVersion: example.com/v1beta1
kind: Game
metadata: {name: chess}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: more}
data:
  port: '80'
  values.yaml: |
    # Comment.
    a: 1
    b: yes
";

/// Reads `== PATH` and the lines after it. The text before the first is `values.yaml`, and `Chart.yaml` gets a name and
/// a version.
fn chart(version: &str, files: &str) -> Chart {
    let folder = tempfile::tempdir().unwrap();
    for file in format!("Chart.yaml\n\n== values.yaml\n{files}").split("\n== ") {
        let (path, text) = file.split_once('\n').unwrap_or((file, ""));
        let mut text = format!("{text}\n");
        if let Some(above) = path.strip_suffix("Chart.yaml") {
            let name = above.split('/').nth(1).unwrap_or("app");
            text += &format!("name: {name}\nversion: {version}\n");
        }
        let path = folder.path().join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }
    Chart::from_folder(folder.path()).unwrap()
}

/// Each finding as `SEVERITY LINE MESSAGE`. The files `rendered` and `failure` of a chart stand for the
/// answer of `helm`.
pub(super) fn findings(release: &str, old: &str, new: &str) -> Vec<String> {
    let repository = super::repository(&[("apps/app.yaml", release), ("apps/others.yaml", OTHERS)]);
    let clusters = Clusters::of(&repository);
    let judge = Judge {
        repository: &repository,
        kubernetes: Some(&Kubernetes::parse("1.33", "a test").unwrap()),
        render: &|release, chart, _| match chart.text("failure") {
            Some(why) => Some(Err(why.trim().to_owned())),
            None => {
                let parsed = load::parse(release.object.node.at.file, &chart.text("rendered")?);
                Some(Ok(parsed
                    .documents
                    .into_iter()
                    .filter_map(Object::new)
                    .collect()))
            }
        },
    };
    let fetched = Fetched {
        old: Some(chart("1.0.0", old)),
        new: Some(chart("1.2.0", new)),
        ..Fetched::default()
    };
    let judged = judge.pin(&pins::all(&repository, &clusters).0[0], &fetched);
    let found = judged.findings.iter().map(|finding| {
        let line = finding.place.as_ref().map_or(0, |place| place.line);
        format!("{} {line} {}", finding.severity, finding.message)
    });
    found.collect()
}

/// Each case is the rest of the release's `spec`, the two charts, and the start of each finding.
pub(super) fn check(cases: &[(&str, &str, &str, &[&str])]) {
    let mut wrong = Vec::new();
    for (spec, old, new, expected) in cases {
        let release = format!("{RELEASE}  {}\n", spec.replace('\n', "\n  "));
        let found = findings(&release, old, new);
        if found.len() != expected.len()
            || !found.iter().zip(*expected).all(|(a, b)| a.starts_with(b))
        {
            wrong.push(format!(
                "{spec}\n{new}\nexpected {expected:#?}\nfound {found:#?}"
            ));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n\n"));
}
