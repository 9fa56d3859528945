//! A repository in the shape of a large organization's: many clusters that are overlays of one base, a patch file for
//! each app and stage, variables in paths, and large CustomResourceDefinitions that every cluster applies.

use std::fmt::Write;
use std::fs;
use std::path::Path;

use anyhow::{Context, Result};

const STAGES: usize = 9;
const CLUSTERS_OF_A_STAGE: usize = 2;
const APPS_OF_A_TEAM: usize = 5;
const DEFINITIONS: usize = 30;

/// A directory with one team's objects for one stage.
pub(crate) const ONE_DIRECTORY: &str = "teams/team-0/stage-0";

/// The number of teams that makes about 2,000 files.
pub(crate) const TEAMS: usize = 32;

const FLUX: &str = "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization";
const HELM: &str = "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease";

/// Writes the repository.
pub(crate) fn write(root: &Path, teams: usize) -> Result<()> {
    let mut files = vec![
        ("platform/root.yaml".to_owned(), kustomization("flux-system", "clusters/${STAGE}/${CLUSTER}")),
        ("platform/definitions.yaml".to_owned(), (0..DEFINITIONS).map(definition).collect()),
        (
            "platform/charts.yaml".to_owned(),
            "apiVersion: source.toolkit.fluxcd.io/v1\nkind: HelmRepository\nmetadata: {name: charts, namespace: flux-system}\n\
             spec: {interval: 1h, url: 'https://charts.example'}\n"
                .to_owned(),
        ),
    ];
    let mut base = "resources:\n- root.yaml\n- definitions.yaml\n- charts.yaml\n".to_owned();
    for team in (0..teams).map(|team| format!("team-{team}")) {
        writeln!(base, "- ../teams/{team}/flux.yaml")?;
        files.extend(of_team(&team));
    }
    files.push(("platform/kustomization.yaml".to_owned(), base));
    for stage in 0..STAGES {
        for cluster in 0..CLUSTERS_OF_A_STAGE {
            let overlay = format!(
                "resources: [../../../platform]\npatches:\n- target: {{kind: Kustomization}}\n  patch: |\n    \
                 - {{op: add, path: /spec/postBuild, value: {{substitute: {{STAGE: stage-{stage}, CLUSTER: c{cluster}}}}}}}\n"
            );
            files.push((
                format!("clusters/stage-{stage}/c{cluster}/kustomization.yaml"),
                overlay,
            ));
        }
    }
    for (path, text) in files {
        let path = root.join(path);
        fs::create_dir_all(path.parent().context("a file has a directory")?)?;
        fs::write(path, text)?;
    }
    Ok(())
}

fn of_team(team: &str) -> Vec<(String, String)> {
    let apps = || (0..APPS_OF_A_TEAM).map(|app| format!("app-{app}"));
    let listed = |form: &str| String::from_iter(apps().map(|app| form.replace("APP", &app)));
    let mut files = vec![
        (
            "flux.yaml".to_owned(),
            kustomization(team, &format!("teams/{team}/${{STAGE}}")),
        ),
        (
            "base/namespace.yaml".to_owned(),
            format!("apiVersion: v1\nkind: Namespace\nmetadata: {{name: {team}}}\n"),
        ),
        (
            "base/kustomization.yaml".to_owned(),
            format!(
                "namespace: {team}\nresources:\n- namespace.yaml\n{}",
                listed("- APP.yaml\n")
            ),
        ),
    ];
    files.extend(apps().map(|app| (format!("base/{app}.yaml"), release(&app))));
    for stage in 0..STAGES {
        let overlay = format!(
            "resources: [../base]\npatches:\n{}",
            listed("- path: APP.yaml\n")
        );
        files.push((format!("stage-{stage}/kustomization.yaml"), overlay));
        files.extend(apps().map(|app| {
            let patch = format!(
                "{HELM}\nmetadata: {{name: {app}, namespace: {team}}}\nspec:\n  values:\n    replicas: {}\n    \
                 host: {app}.stage-{stage}.example\n",
                stage + 1
            );
            (format!("stage-{stage}/{app}.yaml"), patch)
        }));
    }
    let files = files.into_iter();
    files
        .map(|(path, text)| (format!("teams/{team}/{path}"), text))
        .collect()
}

fn kustomization(name: &str, path: &str) -> String {
    format!(
        "{FLUX}\nmetadata: {{name: {name}, namespace: flux-system}}\nspec:\n  interval: 10m\n  prune: true\n  \
         path: ./{path}\n  sourceRef: {{kind: GitRepository, name: flux-system}}\n"
    )
}

fn release(name: &str) -> String {
    let settings = (0..20).map(|number| format!("      SETTING_{number}: ${{STAGE}}-{number}\n"));
    format!(
        "{HELM}\nmetadata: {{name: {name}}}\nspec:\n  interval: 1h\n  chart:\n    spec:\n      chart: service\n      \
         version: 1.2.3\n      sourceRef: {{kind: HelmRepository, name: charts, namespace: flux-system}}\n  values:\n    \
         image: registry.example/{name}:1.0.0\n    environment:\n{}",
        String::from_iter(settings)
    )
}

/// A definition with 340 fields on four levels.
fn definition(number: usize) -> String {
    fn schema(depth: usize, indent: usize) -> String {
        let space = " ".repeat(indent);
        let about = format!(
            "{space}description: A field whose documentation is about as long as that of a real one.\n"
        );
        if depth == 0 {
            return format!("{about}{space}type: string\n");
        }
        let fields = (0..4)
            .map(|field| format!("{space}  field{field}:\n{}", schema(depth - 1, indent + 4)));
        format!(
            "{about}{space}type: object\n{space}properties:\n{}",
            String::from_iter(fields)
        )
    }
    format!(
        "---\napiVersion: apiextensions.k8s.io/v1\nkind: CustomResourceDefinition\nmetadata: {{name: things.g{number}.example}}\n\
         spec:\n  group: g{number}.example\n  scope: Namespaced\n  names: {{kind: Thing, plural: things}}\n  versions:\n  \
         - name: v1\n    served: true\n    storage: true\n    schema:\n      openAPIV3Schema:\n{}",
        schema(4, 8)
    )
}
