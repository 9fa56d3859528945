//! The installed version of Flux, and its feature gates.

use crate::graph::Graph;
use crate::rules::helm::values;
use crate::settings::Settings;
use crate::yaml::Node;

/// The feature gate of kustomize-controller that refuses undefined variables.
const STRICT: &str = "StrictPostBuildSubstitutions";

/// The first minor release of Flux 2 that enables it by default.
const STRICT_SINCE: u32 = 9;

/// The latest minor release of Flux 2 that this program knows.
const NEWEST: u32 = 9;

/// The minor number of Flux 2: from the settings, or from the FluxInstance, its chart, or the manifests of `flux
/// install` in the repository.
pub(super) fn minor_version(graph: &Graph, settings: &Settings) -> Option<u32> {
    let installed = || {
        let instances = graph.facts("fluxcd.controlplane.io", "FluxInstance");
        let mut written = instances.map(|instance| instance.spec(&["distribution"]));
        if let Some(distribution) = written.next().flatten() {
            return minor_of(distribution, None);
        }
        let by_chart = chart_values(graph, &["instance", "distribution"]);
        let by_chart = by_chart.and_then(|it| minor_of(&it, Some(ARTIFACT_OF_CHART)));
        by_chart.or_else(|| minor(of_components(graph)?))
    };
    settings.flux.or_else(installed)
}

/// True if the repository installs a Flux 0.x.
pub(super) fn predates_2(graph: &Graph) -> bool {
    of_components(graph).is_some_and(|version| version.starts_with("v0."))
}

/// The version in the labels of Flux's own definitions.
fn of_components(graph: &Graph) -> Option<&str> {
    let definitions = graph.facts("apiextensions.k8s.io", "CustomResourceDefinition");
    let mut own = definitions.filter(|it| it.name().ends_with(".toolkit.fluxcd.io"));
    own.find_map(|it| it.metadata("labels", "app.kubernetes.io/version"))
}

/// True if undefined variables fail the build of a Kustomization; none if that is unknown. The settings come first,
/// then the feature gate, then the version.
pub(super) fn refuses_missing_variables(graph: &Graph, settings: &Settings) -> Option<bool> {
    let by_version = || Some(minor_version(graph, settings)? >= STRICT_SINCE);
    let told = settings
        .strict_substitution
        .or_else(|| feature_gate(graph, STRICT));
    told.or_else(by_version)
}

/// The value of a feature gate of kustomize-controller, in its arguments or in a patch for them.
pub(super) fn feature_gate(graph: &Graph, name: &str) -> Option<bool> {
    let controllers = graph.facts("apps", "Deployment");
    let mut controllers =
        controllers.filter(|controller| controller.name() == "kustomize-controller");
    let mut instances = graph.facts("fluxcd.controlplane.io", "FluxInstance");
    controllers
        .find_map(|controller| gate(name, controller.spec(&["template", "spec"])?))
        .or_else(|| instances.find_map(|instance| gate(name, instance.spec(&["kustomize"])?)))
        .or_else(|| gate(name, &chart_values(graph, &["instance", "kustomize"])?))
}

/// The value at a path in the values of any HelmRelease.
fn chart_values(graph: &Graph, path: &[&str]) -> Option<Node> {
    graph.helm_releases().find_map(|release| {
        let parts = values::values(graph, release).parts;
        parts.iter().find_map(|part| part.path(path).cloned())
    })
}

/// The value of the feature gate in any string below a node.
fn gate(name: &str, node: &Node) -> Option<bool> {
    let value = |text: &str| {
        let value = text.split_once(name)?.1.strip_prefix('=')?;
        let value = value.split(|letter: char| !letter.is_alphanumeric()).next();
        value?.to_lowercase().parse().ok()
    };
    let by_text = node.text().and_then(value);
    by_text.or_else(|| node.children().find_map(|child| gate(name, child)))
}

/// The tag of the `artifact` that the chart of a FluxInstance sets by default.
const ARTIFACT_OF_CHART: &str = ":latest";

/// The minor number that a `distribution` installs. `2.x` is the latest release in its `artifact`, or without one in
/// the image of the operator. That is only known for an artifact that is not pinned.
fn minor_of(distribution: &Node, default: Option<&str>) -> Option<u32> {
    let version = distribution.get("version")?.scalar_text()?;
    let artifact = distribution.text_of("artifact").or(default);
    let is_pinned = artifact.is_none_or(|url| url.contains(":v") || url.contains('@'));
    minor(version).filter(|_| !(is_pinned && ["2.x", "2.*"].contains(&version)))
}

/// The minor number of `v2.9.1`, `2.9.x` and the like. `2.x` in a FluxInstance is the latest.
fn minor(version: &str) -> Option<u32> {
    let mut parts = version.trim_start_matches('v').split('.');
    let major = parts.next()?;
    match parts.next().filter(|_| major == "2")? {
        "x" | "*" => Some(NEWEST),
        minor => minor.parse().ok(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::graph::Clusters;
    use crate::load::{RawFile, Repository};

    /// The version and the feature gate that one file and these settings give.
    fn told(file: &str, settings: &Settings) -> (Option<u32>, Option<bool>) {
        let repository = Repository::from_files([RawFile {
            path: "flux.yaml".to_owned(),
            content: Ok(file.as_bytes().to_vec()),
        }]);
        let clusters = Clusters::of(&repository);
        let graph = clusters.iter().next().unwrap();
        (
            minor_version(graph, settings),
            refuses_missing_variables(graph, settings),
        )
    }

    fn instance(version: &str, patch: &str) -> String {
        format!(
            "apiVersion: fluxcd.controlplane.io/v1\nkind: FluxInstance\nmetadata: {{name: flux, namespace: flux-system}}\nspec:\n  distribution: {{version: '{version}'}}\n  kustomize:\n    patches:\n      - patch: |\n          - {{op: add, path: /spec/template/spec/containers/0/args/-, value: '{patch}'}}\n"
        )
    }

    fn controller(argument: &str) -> String {
        format!(
            "apiVersion: apps/v1\nkind: Deployment\nmetadata: {{name: kustomize-controller, namespace: flux-system}}\nspec: {{template: {{spec: {{containers: [{{name: manager, args: [{argument}]}}]}}}}}}\n"
        )
    }

    #[test]
    fn variables_without_a_value_are_refused_from_2_9_on_unless_the_feature_is_off() {
        let off =
            "--feature-gates=CacheSecretsAndConfigMaps=true,StrictPostBuildSubstitutions=false";
        let on = "--feature-gates=StrictPostBuildSubstitutions=true";
        let definition = "apiVersion: apiextensions.k8s.io/v1\nkind: CustomResourceDefinition\nmetadata:\n  name: buckets.source.toolkit.fluxcd.io\n  labels: {app.kubernetes.io/version: v2.9.1}\n";
        for (file, expected) in [
            (&*instance("2.9.x", "--x"), (Some(9), Some(true))),
            (&instance("2.x", "--x"), (None, None)),
            (
                &instance("2.x', artifact: 'oci://a.example/b:latest", "--x"),
                (Some(9), Some(true)),
            ),
            (&instance("v2.8.3", "--x"), (Some(8), Some(false))),
            (&instance("2.9.x", off), (Some(9), Some(false))),
            (&instance("2.8.x", on), (Some(8), Some(true))),
            (&controller(off), (None, Some(false))),
            (&controller("--x"), (None, None)),
            (definition, (Some(9), Some(true))),
            (
                &format!("{definition}---\n{}", controller(off)),
                (Some(9), Some(false)),
            ),
        ] {
            assert_eq!(told(file, &Settings::default()), expected, "{file}");
        }
    }

    #[test]
    fn what_the_owner_says_counts_before_what_the_repository_says() {
        let with = |flux, strict_substitution| Settings {
            flux,
            strict_substitution,
            ..Settings::default()
        };
        let file = instance("2.8.x", "--x");
        for (settings, expected) in [
            (with(Some(9), None), (Some(9), Some(true))),
            (with(Some(10), None), (Some(10), Some(true))),
            (with(Some(7), None), (Some(7), Some(false))),
            (with(Some(9), Some(false)), (Some(9), Some(false))),
            (with(None, Some(true)), (Some(8), Some(true))),
        ] {
            assert_eq!(told(&file, &settings), expected);
        }
    }
}
