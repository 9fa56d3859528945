//! The app without its optional fields, after a build: it shows what the repository gives to a new app.

use std::collections::BTreeMap;

use nico_gitops::graph::{Clusters, Graph, HELM_GROUP, Kustomization};
use nico_gitops::kustomize::Object;
use nico_gitops::yaml::Node;
use serde_json::Value;

use crate::fields::texts;
use crate::survey::{Survey, app_of};

/// The names of variables, each with the entry of `substituteFrom` that it needs, if any.
pub(crate) type Variables<'a> = BTreeMap<&'a str, Option<Value>>;

/// The bare app after a build.
pub(crate) struct Trial<'a> {
    pub(crate) graph: &'a Graph,
    pub(crate) applier: &'a Kustomization,
    pub(crate) release: &'a Object,
}

impl<'a> Trial<'a> {
    pub(crate) fn find(survey: &Survey<'_>, clusters: &'a Clusters) -> Option<Self> {
        let mut graphs = clusters.iter().filter(|it| it.home == survey.graph.home);
        graphs.find_map(|graph| {
            let (applier, release) = graph.objects().find(|(_, it)| {
                it.is(HELM_GROUP, "HelmRelease") && app_of(it) == survey.request.app
            })?;
            Some(Self {
                graph,
                applier,
                release,
            })
        })
    }

    /// The ConfigMap or Secret that an entry of `substituteFrom` names.
    pub(crate) fn variables_of(&self, entry: &Value) -> Option<&'a Object> {
        let (kind, name) = (entry["kind"].as_str()?, entry["name"].as_str()?);
        self.graph
            .find("", kind, self.applier.object.namespace(), name)
    }

    /// The variables that the app has, and if the Kustomization is its own, those that it can get.
    pub(crate) fn variables(&self, survey: &Survey<'_>, is_own: bool) -> Variables<'a> {
        let mut variables = BTreeMap::new();
        if is_own && self.applier.spec("postBuild").is_none() {
            let others = survey.graph.kustomizations.values();
            let used = others.filter_map(|it| it.spec("postBuild"));
            let used = used
                .flat_map(|it| it.items_of("substituteFrom"))
                .map(Node::to_json);
            let usual = [
                ("cluster-secrets", "Secret"),
                ("cluster-settings", "ConfigMap"),
            ];
            let usual = usual.map(|(name, kind)| texts(&[("name", name), ("kind", kind)]));
            for entry in used.chain(usual) {
                let object = self.variables_of(&entry).into_iter();
                let data = object.flat_map(|it| ["data", "stringData"].map(|key| it.node.get(key)));
                for field in data.flatten().flat_map(Node::fields) {
                    variables
                        .entry(&*field.key)
                        .or_insert_with(|| Some(entry.clone()));
                }
            }
        }
        variables.extend(self.applier.variables.names().map(|name| (name, None)));
        variables
    }
}
