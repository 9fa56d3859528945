//! The graph of Flux Kustomizations and the objects that they apply.
//!
//! The namespace of a Kustomization is the one after the build by its parent; dependencies and sources are resolved
//! with it. `roots` finds the roots, `discover` and `follow` build what they apply, `clusters` separates clusters,
//! `origins` tells this repository from other sources, `gaps` has the unknown parts, and `order` the order of
//! reconciliation.

mod artifacts;
mod clusters;
mod discover;
mod dormant;
mod follow;
mod gaps;
mod kinds;
mod layout;
mod order;
mod origins;
mod paths;
mod roots;
mod sync;

pub use clusters::Clusters;
pub(crate) use dormant::is_archived;
pub(crate) use layout::CONFIG_FILE;
pub use order::Ahead;
pub use origins::flux_paths;
pub(crate) use paths::folders_above;

pub use crate::api_groups::{HELM_GROUP, KUSTOMIZE_GROUP, SOURCE_GROUP};

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, OnceLock};

use crate::certainty::Certainty;
use crate::finding::{Finding, ObjectName};
use crate::kustomize::{Id, Object, Undefined, Variables};
use crate::source::FileId;
use crate::yaml::Node;

/// A namespace and a name.
pub type Key = (String, String);

/// The Kustomizations of one cluster and their objects.
#[derive(Debug, Default)]
pub struct Graph {
    /// By namespace and name.
    pub kustomizations: BTreeMap<Key, Kustomization>,
    /// Findings of building them.
    pub findings: Vec<Finding>,
    /// Objects that no Kustomization applies: those of loose files, other kustomizations and rendered charts.
    pub rest: Vec<Object>,
    /// Kustomizations in files below the path of another one that does not include them.
    pub unregistered: Vec<Unregistered>,
    /// Sources of the root Kustomizations that are created together with Flux, or by hand.
    pub root_sources: BTreeSet<SourceName>,
    /// The entry folder of the cluster, if the repository has several.
    pub home: Option<String>,
    /// Files that its Kustomizations include.
    pub(crate) applied: BTreeSet<FileId>,
    /// Files that are reached from known roots.
    known: BTreeSet<FileId>,
    /// Files that are reached from guessed roots.
    guessed: BTreeSet<FileId>,
    /// Files that Kustomizations include which are not suspended.
    pub(crate) reconciled: BTreeSet<FileId>,
    /// Files that tell nothing about the cluster: archived ones, and those of guessed roots beside known ones.
    dormant: Arc<BTreeSet<FileId>>,
    /// True if a known root leads to files of this repository.
    has_known_root: bool,
    /// The unknown parts of its builds.
    gaps: BTreeSet<gaps::Gap>,
    /// The parts that come from other repositories; computed on first use.
    foreign: OnceLock<BTreeSet<gaps::Gap>>,
    /// The HelmReleases whose objects are in `rest`.
    pub(crate) rendered: BTreeSet<ObjectName>,
    /// Entry folders that lead to the same Kustomization or object: they belong to different clusters.
    rivals: BTreeSet<String>,
    /// Folders that `flux bootstrap` created.
    bootstrapped: BTreeSet<String>,
    index: HashMap<Id, (Key, usize)>,
    /// Objects by kind; computed on first use, as is the next field.
    kinds: OnceLock<kinds::Kinds>,
    /// Dependants by the Kustomization that they depend on.
    dependants: OnceLock<BTreeMap<Key, BTreeSet<Key>>>,
}

/// A Flux Kustomization.
#[derive(Debug)]
pub struct Kustomization {
    /// The entry folder of the cluster from which it was reached.
    pub home: String,
    /// The object, after the build by its parent.
    pub object: Object,
    /// The objects that it applies. Empty if its path is not in this repository.
    pub objects: Vec<Object>,
    /// Undefined variables in them.
    pub undefined: Vec<Undefined>,
    /// The substituted variables.
    pub variables: Variables,
    /// Whether the cluster is known to apply it.
    pub certainty: Certainty,
    /// True if its path is in this repository, and not in another one.
    pub is_here: bool,
    /// True if `objects` are complete: nothing was missing, remote or unsupported.
    pub is_complete: bool,
    /// True if its build fails, so that Flux changes nothing.
    pub has_failed: bool,
}

/// A Kustomization that is never applied.
#[derive(Debug)]
pub struct Unregistered {
    /// The object as it is written.
    pub object: Object,
    /// The Kustomization whose path contains its file.
    pub below: Key,
}

/// Kind, namespace and name of a source.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SourceName {
    /// The kind, such as `GitRepository`.
    pub kind: String,
    /// The namespace; if it is not written, that of the referring object.
    pub namespace: String,
    /// The name.
    pub name: String,
}

impl Graph {
    /// All applied objects, each with its Kustomization. Those of guessed roots come last, so that a conflict
    /// with a known object is reported at them.
    pub fn objects(&self) -> impl Iterator<Item = (&Kustomization, &Object)> {
        let those = |is_known| {
            let all = self.kustomizations.values();
            all.filter(move |it| (it.certainty == Certainty::Proven) == is_known)
        };
        let all = those(true).chain(those(false));
        all.flat_map(|kustomization| {
            kustomization
                .objects
                .iter()
                .map(move |object| (kustomization, object))
        })
    }

    /// All objects of the repository, applied by a Kustomization or not.
    pub(crate) fn all_objects(&self) -> impl Iterator<Item = &Object> {
        let applied = self.objects().map(|(_, object)| object);
        applied.chain(&self.rest)
    }

    /// All objects of the repository, and the root Kustomizations.
    pub(crate) fn checked_objects(&self) -> impl Iterator<Item = &Object> {
        let kustomizations = self.kustomizations.values().map(|known| &known.object);
        self.all_objects().chain(kustomizations)
    }

    /// The applied object of that kind and name.
    pub fn find(&self, group: &str, kind: &str, namespace: &str, name: &str) -> Option<&Object> {
        let id = Id {
            group: group.to_owned(),
            kind: kind.to_owned(),
            namespace: namespace.to_owned(),
            name: name.to_owned(),
        };
        let (key, position) = self.index.get(&id)?;
        self.kustomizations.get(key)?.objects.get(*position)
    }

    /// The objects of a kind that other objects can be judged by: not those of archives and guessed roots.
    pub(crate) fn facts<'a>(
        &'a self,
        group: &str,
        kind: &str,
    ) -> impl Iterator<Item = &'a Object> + use<'a> {
        self.of_kind(group, kind).filter(|it| self.is_fact(it))
    }

    pub(crate) fn is_fact(&self, object: &Object) -> bool {
        !self.dormant.contains(&object.node.at.file)
    }

    /// All applied HelmReleases.
    pub fn helm_releases(&self) -> impl Iterator<Item = &Object> {
        let objects = self.objects().map(|(_, object)| object);
        objects.filter(|object| object.is(HELM_GROUP, "HelmRelease"))
    }

    /// True if all objects that Flux applies are known.
    pub fn is_complete(&self) -> bool {
        let mut all = self.kustomizations.values();
        all.all(|kustomization| kustomization.is_here && kustomization.is_complete)
    }

    /// True if a finding is about a file or an object that only guessed roots lead to.
    pub(crate) fn is_guessed(&self, finding: &Finding) -> bool {
        let file = finding.location.file;
        if !self.guessed.contains(&file) {
            return false;
        }
        let mut known = self
            .objects()
            .filter(|(by, _)| by.certainty == Certainty::Proven);
        let is_of_known = move |name: &ObjectName| {
            known.any(|(by, object)| {
                [object, &by.object]
                    .iter()
                    .any(|it| it.name() == name.name && it.display_name() == *name)
            })
        };
        !self.known.contains(&file) || !finding.object.as_ref().is_none_or(is_of_known)
    }

    /// True if a source exists.
    pub fn has_source(&self, source: &SourceName) -> bool {
        let SourceName {
            kind,
            namespace,
            name,
        } = source;
        let is_artifact = || {
            let (group, generator) = artifacts::GENERATOR;
            let mut generators = self.of_kind(group, generator);
            generators.any(|generator| {
                generator.namespace() == namespace && artifacts::makes(generator, name)
            })
        };
        self.find(SOURCE_GROUP, kind, namespace, name).is_some()
            || self.root_sources.contains(source)
            || kind == artifacts::KIND && is_artifact()
    }

    /// The Kustomizations that depend on this one.
    pub(crate) fn dependants(&self, key: &Key) -> impl Iterator<Item = &Kustomization> {
        let dependants = self.dependants.get_or_init(|| {
            let mut dependants: BTreeMap<Key, BTreeSet<Key>> = BTreeMap::new();
            for (key, kustomization) in &self.kustomizations {
                for (needed, _) in kustomization.dependencies() {
                    dependants.entry(needed).or_default().insert(key.clone());
                }
            }
            dependants
        });
        let keys = dependants.get(key).into_iter().flatten();
        keys.filter_map(|key| self.kustomizations.get(key))
    }
}

impl Kustomization {
    /// Its namespace and name.
    pub fn key(&self) -> Key {
        key_of(&self.object)
    }

    /// A part of its specification.
    pub fn spec(&self, key: &str) -> Option<&Node> {
        self.object.node.path(&["spec", key])
    }

    /// Its `dependsOn`: namespace and name, and the node of each entry.
    pub fn dependencies(&self) -> impl Iterator<Item = (Key, &Node)> {
        dependencies(&self.object)
    }

    /// True if the Flux Operator makes it, and it stands in no file.
    pub(crate) fn is_made_of_sync(&self) -> bool {
        sync::is_made_of_sync(&self.object)
    }

    /// True if `wait` is set.
    pub fn waits(&self) -> bool {
        let wait = self.spec("wait");
        wait.and_then(Node::scalar_text) == Some("true")
    }

    /// True if Flux does not reconcile it.
    pub(crate) fn is_suspended(&self) -> bool {
        self.object
            .node
            .get("spec")
            .is_some_and(|spec| spec.is_set("suspend"))
    }

    /// True if it becomes ready only after its objects.
    pub(crate) fn signals_readiness(&self) -> bool {
        self.waits() || self.has_health_checks()
    }

    /// True if it has `healthChecks`.
    pub(crate) fn has_health_checks(&self) -> bool {
        let checks = self.spec("healthChecks");
        checks.is_some_and(|checks| !checks.items().is_empty())
    }
}

/// The `dependsOn` of a Kustomization or HelmRelease. The default namespace is that of the object.
pub fn dependencies(object: &Object) -> impl Iterator<Item = (Key, &Node)> {
    let entries = object.node.path(&["spec", "dependsOn"]);
    entries
        .map_or(&[][..], Node::items)
        .iter()
        .filter_map(|entry| {
            let namespace = entry
                .text_of("namespace")
                .filter(|namespace| !namespace.is_empty());
            let namespace = namespace.unwrap_or(object.namespace()).to_owned();
            Some(((namespace, entry.text_of("name")?.to_owned()), entry))
        })
}

/// Resolves a `sourceRef` or `chartRef` of an object.
pub fn source_name(object: &Object, reference: &Node) -> SourceName {
    let text = |key| reference.text_of(key).filter(|text| !text.is_empty());
    SourceName {
        kind: text("kind").unwrap_or_default().to_owned(),
        namespace: text("namespace").unwrap_or(object.namespace()).to_owned(),
        name: text("name").unwrap_or_default().to_owned(),
    }
}

/// The namespace and name of an object.
pub fn key_of(object: &Object) -> Key {
    (object.namespace().to_owned(), object.name().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::load::{RawFile, Repository};

    const CLUSTER: &str = "\
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: app, namespace: flux-system}
spec:
  path: app
  postBuild: {substituteFrom: [{kind: ConfigMap, name: settings}]}
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: settings, namespace: flux-system}
spec: {path: settings, targetNamespace: flux-system}
";

    fn clusters(files: &[(&str, &str)]) -> Clusters {
        let repository = Repository::from_files(files.iter().map(|(path, text)| RawFile {
            path: (*path).to_owned(),
            content: Ok(text.as_bytes().to_vec()),
        }));
        assert!(repository.findings.is_empty());
        Clusters::of(&repository)
    }

    fn value_in(graph: &Graph) -> Option<&str> {
        let key = ("flux-system".to_owned(), "app".to_owned());
        graph.kustomizations[&key].objects[0]
            .node
            .path(&["data", "host"])?
            .text()
    }

    #[test]
    fn several_kustomizations_may_want_variables_from_elsewhere() {
        let one = CLUSTER.split("---\n").next().unwrap();
        let names = ["a", "b", "c"];
        let all = names.map(|name| one.replace("name: app", &format!("name: {name}")));
        let app = "apiVersion: v1\nkind: ServiceAccount\nmetadata: {name: a}\n";
        let text = all.join("---\n");
        // The second file has the same names again, and is another cluster.
        let files = [
            ("1/ks.yaml", &*text),
            ("2/ks.yaml", &text),
            ("app/a.yaml", app),
        ];
        assert_eq!(clusters(&files)[0].kustomizations.len(), names.len());
    }

    #[test]
    fn variables_come_from_what_another_kustomization_makes() {
        let app = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\ndata: {host: '${HOST}'}\n";
        let settings = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: settings}\ndata: {HOST: b.example}\n";
        let other = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: settings, namespace: other}\ndata: {HOST: wrong}\n";
        let files = [("cluster.yaml", CLUSTER), ("app/a.yaml", app)];
        let (built, by_hand) = (("settings/s.yaml", settings), ("by-hand/s.yaml", settings));
        let rest = ("settings/t.yaml", app);
        for (more, expected) in [
            (vec![built], "b.example"),
            (vec![rest, by_hand], "b.example"),
            (vec![("a/other.yaml", other), built], "b.example"),
            (vec![("a/other.yaml", other), rest], "${HOST}"),
        ] {
            let clusters = clusters(&[&files[..], &more].concat());
            assert_eq!(value_in(&clusters[0]), Some(expected), "{more:?}");
        }
    }
}
