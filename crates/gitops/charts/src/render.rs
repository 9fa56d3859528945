//! `helm template` for a copy of a chart in a temporary folder.
//!
//! The copy has no schemas and no `kubeVersion`. These are judged without Helm, would hide a template that fails, and
//! a schema could make Helm fetch documents from the network.

use std::path::{Component, Path};
use std::{fs, io};

use nico_chart_registry::Chart;
use nico_gitops::render::helm::{self, Helm};
use nico_gitops::render::{self, NotRendered, Origin};
use nico_gitops::{Repository, Severity};
use serde_json::Value;

use crate::compare::{Kubernetes, Rendering};
use crate::pins::Release;

/// The objects of a chart for a release; none if there is no `helm`.
pub(crate) fn render(
    repository: &Repository,
    release: &Release<'_>,
    chart: &Chart,
    values: &Value,
    kubernetes: Option<&Kubernetes>,
) -> Option<Rendering> {
    let origin = Origin::Here {
        path: "chart".to_owned(),
        digest: String::new(),
    };
    let input = render::Chart::new(release.object, origin, vec![values.clone()]);
    let mut helm = Helm::default();
    helm.kubernetes = kubernetes.map(|version| version.minor);
    helm.kubernetes_patch = kubernetes
        .and_then(|version| version.patch)
        .unwrap_or_default();
    let template = || {
        let folder = tempfile::tempdir()?;
        unpack(chart, &folder.path().join("chart"))?;
        helm.template(folder.path(), &input, &render::api_versions(release.graph))
    };
    let printed = match template() {
        Ok(printed) => printed,
        Err(helm::Error::Unavailable(NotRendered::NoHelm)) => return None,
        Err(helm::Error::Failed(error)) => return Some(Err(format!("cannot run helm: {error}"))),
        Err(error) => return Some(Err(error.to_string())),
    };
    Some(
        render::objects(repository, &input, &printed).and_then(|(objects, findings)| {
            let failure = findings
                .iter()
                .find(|finding| finding.severity == Severity::Error);
            failure.map_or(Ok(objects), |finding| {
                Err(format!("in `postRenderers`, {}", finding.message))
            })
        }),
    )
}

fn unpack(chart: &Chart, folder: &Path) -> io::Result<()> {
    for (path, content) in &chart.files {
        let is_inside = Path::new(path)
            .components()
            .all(|part| matches!(part, Component::Normal(_)));
        if !is_inside
            || path.starts_with("charts/")
            || ["values.schema.json", ".helmignore"].contains(&&**path)
        {
            continue;
        }
        let target = folder.join(path);
        fs::create_dir_all(target.parent().unwrap_or(folder))?;
        if path == "Chart.yaml" && chart.kube_version.is_some() {
            let mut metadata = chart.metadata.clone();
            metadata["kubeVersion"] = Value::Null;
            fs::write(target, metadata.to_string())?;
        } else {
            fs::write(target, content)?;
        }
    }
    for (number, subchart) in chart.subcharts.iter().enumerate() {
        unpack(subchart, &folder.join(format!("charts/{number}")))?;
    }
    Ok(())
}
