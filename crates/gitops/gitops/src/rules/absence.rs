//! Objects that no Kustomization creates.
//!
//! Files alone rarely prove that an object is missing in a cluster: people, scripts, charts and other repositories
//! create objects too. Its absence is an error only with evidence of a mistake, or for a Flux object in a cluster
//! without unknown parts.

use std::collections::{HashMap, HashSet};
use std::sync::OnceLock;

use crate::catalogue::FLX022;
use crate::certainty::{Certainty, Doubt};
use crate::finding::Finding;
use crate::graph::{Clusters, Key, folders_above, is_archived};
use crate::kustomize::{self, Object};
use crate::load::Repository;
use crate::schema::validate::nearest;
use crate::source::FileId;
use crate::yaml::Node;

use super::scripts::Scripts;
use super::substitution::variables_of;
use super::{Context, preinstalled};

/// The beginnings of namespaces that distributions, cloud providers and their operators create.
const PLATFORM: [&str; 12] = [
    "amazon-",
    "app-routing-system",
    "calico-",
    "cattle-",
    "cilium-secrets",
    "gatekeeper-system",
    "gke-",
    "gmp-",
    "kube-",
    "openshift",
    "tigera-operator",
    "vmware-system-",
];

/// Kinds that may copy an object into other namespaces without an annotation on it.
const COPIERS: [(&str, &str); 3] = [
    ("clustersecret.io", "ClusterSecret"),
    ("kyverno.io", "ClusterPolicy"),
    ("policies.kyverno.io", "GeneratingPolicy"),
];

/// The name of which `wanted` is a misspelling. Names that differ only in numbers or in a short word, such as `team-a`
/// and `team-b`, are different on purpose.
pub(super) fn misspelling_of<'a>(
    wanted: &str,
    names: impl Iterator<Item = &'a str>,
) -> Option<&'a str> {
    const SHORT: usize = 3;
    let letters = |name: &str| name.replace(|letter: char| letter.is_ascii_digit(), "");
    let is_variant = |name: &str| {
        let mut words = name
            .split(['-', '_', '.'])
            .zip(wanted.split(['-', '_', '.']));
        letters(name) == letters(wanted)
            || words.any(|(a, b)| a != b && a.len().max(b.len()) <= SHORT)
    };
    let mut near = names.filter(|name| nearest(wanted, [*name].into_iter()).is_some());
    near.find(|name| wanted.len() > SHORT && !is_variant(name))
}

/// The evidence in a whole repository, collected on first use.
#[derive(Debug)]
pub struct Evidence<'a> {
    clusters: &'a Clusters,
    /// Documents by name.
    named: OnceLock<HashMap<String, Vec<Node>>>,
    scripts: OnceLock<Scripts>,
    /// The names of the variables that any cluster defines.
    variables: OnceLock<HashSet<String>>,
    repository: &'a Repository,
}

impl<'a> Evidence<'a> {
    /// The evidence in a repository with these clusters.
    pub fn new(repository: &'a Repository, clusters: &'a Clusters) -> Self {
        Self {
            repository,
            clusters,
            named: OnceLock::new(),
            scripts: OnceLock::new(),
            variables: OnceLock::new(),
        }
    }

    pub(super) fn scripts(&self) -> &Scripts {
        self.scripts.get_or_init(|| Scripts::of(self.repository))
    }

    /// True if a Kustomization of any cluster defines this variable.
    pub(super) fn has_variable(&self, name: &str) -> bool {
        let all = || self.clusters.iter().flat_map(variables_of).collect();
        self.variables.get_or_init(all).contains(name)
    }

    /// The files with a document that may be the object.
    fn files(&self, wanted: &Wanted<'_>) -> Vec<FileId> {
        let named = self.named.get_or_init(|| {
            let mut named: HashMap<_, Vec<_>> = HashMap::new();
            for node in self.repository.documents.iter().map(|it| &it.root) {
                if let Some(name) = node.path(&["metadata", "name"]).and_then(Node::text) {
                    named.entry(name.to_owned()).or_default().push(node.clone());
                }
            }
            named
        });
        let is_meant = |node: &&Node| {
            let namespace = node.path(&["metadata", "namespace"]).and_then(Node::text);
            node.text_of("kind") == Some(wanted.kind)
                && namespace.is_none_or(|it| it == wanted.namespace || wanted.namespace.is_empty())
        };
        let meant = named
            .get(wanted.name)
            .into_iter()
            .flatten()
            .filter(is_meant);
        meant.map(|node| node.at.file).collect()
    }
}

/// The object that something refers to.
struct Wanted<'a> {
    group: &'a str,
    kind: &'a str,
    /// Empty for a cluster-scoped kind.
    namespace: &'a str,
    name: &'a str,
}

/// The meaning of a file with the object that the cluster does not apply.
#[derive(PartialEq)]
enum Unapplied {
    ByHand,
    Forgotten,
    Unrelated,
}

impl Wanted<'_> {
    fn is_of_flux(&self) -> bool {
        self.group.ends_with(".fluxcd.io")
    }
}

impl Context<'_> {
    /// Limits a finding about a missing object to what the files prove. The namespace is empty for a cluster-scoped
    /// kind.
    pub fn missing(
        &self,
        finding: Finding,
        group: &str,
        kind: &str,
        namespace: &str,
        name: &str,
    ) -> Finding {
        let wanted = Wanted {
            group,
            kind,
            namespace,
            name,
        };
        let Certainty::Unproven(doubt) = self.absence(&wanted) else {
            return finding;
        };
        let slash = if namespace.is_empty() { "" } else { "/" };
        let fix = format!(
            "{}; if it is created elsewhere, list `{kind} {namespace}{slash}{name}` under `outside` in .nico.yaml",
            finding.fix
        );
        finding.fix(fix).unproven(doubt)
    }

    fn absence(&self, wanted: &Wanted<'_>) -> Certainty {
        let files = self.evidence.files(wanted).into_iter();
        let files: Vec<_> = files.map(|file| self.unapplied(file, wanted)).collect();
        let is_of_platform =
            wanted.kind == "Namespace" && PLATFORM.iter().any(|it| wanted.name.starts_with(it));
        let is_scripted = || self.evidence.scripts().create(wanted.kind, wanted.name);
        if files.contains(&Unapplied::ByHand) || is_scripted() {
            return Certainty::Unproven(Doubt::MadeElsewhere);
        }
        // Flux's installers create this one without a file.
        if (wanted.kind, wanted.namespace, wanted.name)
            == ("Kustomization", "flux-system", "flux-system")
        {
            return Certainty::Unproven(Doubt::NotInRepository);
        }
        let gap = self.graph.gap_for(wanted.group);
        // A failed build may be the reason why a file is not applied.
        let is_forgotten = files.contains(&Unapplied::Forgotten)
            && !matches!(gap, Some(Doubt::FailedBuild | Doubt::Unfollowed));
        // A namespace outlives the command that created it, so a running cluster may have it all the same.
        if is_forgotten && wanted.kind == "Namespace" {
            return Certainty::Unproven(Doubt::NotInRepository);
        }
        if is_forgotten || self.is_misspelled(wanted) || gap.is_none() && self.has_hashed(wanted) {
            return Certainty::Proven;
        }
        if self.is_in_other_namespace(wanted) && (wanted.is_of_flux() || gap.is_none()) {
            return Certainty::Proven;
        }
        Certainty::Unproven(match (gap, wanted.kind) {
            _ if is_of_platform => Doubt::MadeElsewhere,
            (Some(doubt), _) => doubt,
            // The source of a repository needs credentials, and is often created together with them.
            (None, "GitRepository") => Doubt::NotInRepository,
            _ if wanted.is_of_flux() => return Certainty::Proven,
            (None, "Secret") => Doubt::MadeElsewhere,
            _ if self.may_come_from_chart(wanted) => Doubt::UnrenderedChart,
            _ => Doubt::NotInRepository,
        })
    }

    fn unapplied(&self, file: FileId, wanted: &Wanted<'_>) -> Unapplied {
        let (repository, clusters) = (self.repository, self.evidence.clusters);
        let path = repository.path(file);
        let is_switched_off = is_archived(path) || clusters.commented_out.has(path);
        let mut folders = folders_above(path).take(2);
        let nearest = folders.find_map(|folder| kustomize::kustomization_file(repository, folder));
        let has_remote = |file| {
            let mut findings = self.graph.findings.iter();
            findings.any(|it| it.rule.id == FLX022.id && it.location.file == file)
        };
        if self.graph.applied.contains(&file) {
            Unapplied::Unrelated
        } else if is_switched_off || clusters.applied.contains(&file) {
            if wanted.is_of_flux() {
                Unapplied::Forgotten
            } else {
                Unapplied::Unrelated
            }
        } else if preinstalled::is_of_bootstrap(path) || wanted.kind == "Secret" {
            Unapplied::ByHand
        } else if !wanted.is_of_flux() && nearest.is_some_and(has_remote) {
            // The file may be left out because the remote resource has the object.
            Unapplied::Unrelated
        } else if nearest.is_some_and(|file| self.graph.applied.contains(&file))
            || wanted.is_of_flux() && clusters.taken_in.contains(&file)
        {
            Unapplied::Forgotten
        } else {
            Unapplied::ByHand
        }
    }

    /// True if a generator creates the object, but adds a hash to its name.
    fn has_hashed(&self, wanted: &Wanted<'_>) -> bool {
        let mut objects = self.graph.of_kind(wanted.group, wanted.kind);
        objects.any(|it| {
            it.is_generated()
                && it.namespace() == wanted.namespace
                && it.name().rsplit_once('-').map(|(name, _)| name) == Some(wanted.name)
                && it.written_name() != it.name()
                && self.graph.applied.contains(&it.node.at.file)
        })
    }

    /// True if an object has nearly this name.
    fn is_misspelled(&self, wanted: &Wanted<'_>) -> bool {
        let graph = self.graph;
        let beside = graph.names(wanted.group, wanted.kind, wanted.namespace);
        let installed =
            (wanted.kind == "Namespace" || wanted.is_of_flux()).then_some("flux-system");
        misspelling_of(wanted.name, beside.chain(installed)).is_some()
    }

    /// True if the cluster has the object in another namespace, and nothing there copies it.
    fn is_in_other_namespace(&self, wanted: &Wanted<'_>) -> bool {
        let is_copied = |object: &Object| {
            let annotations = object.node.path(&["metadata", "annotations"]);
            let mut keys = annotations.into_iter().flat_map(Node::fields);
            keys.any(|it| {
                ["reflect", "replicat", "sync"]
                    .iter()
                    .any(|word| it.key.contains(word))
            })
        };
        let graph = self.graph;
        let mut copiers = COPIERS.iter();
        let has_policies = copiers.any(|(group, kind)| graph.of_kind(group, kind).next().is_some());
        let mut objects = graph.with_name(wanted.group, wanted.kind, wanted.name);
        let is_root = |key: &Key| key.1 == wanted.name;
        wanted.kind == "Kustomization" && graph.kustomizations.keys().any(is_root)
            || graph
                .root_sources
                .iter()
                .any(|it| it.kind == wanted.kind && it.name == wanted.name)
            || objects.any(|object| {
                graph.applied.contains(&object.node.at.file)
                    && (wanted.is_of_flux() || !is_copied(object) && !has_policies)
            })
    }

    /// True if a chart that was not rendered is installed into the namespace. Namespaces and ConfigMaps that other
    /// objects need do not come from charts.
    fn may_come_from_chart(&self, wanted: &Wanted<'_>) -> bool {
        let mut releases = self.graph.helm_releases();
        !["Namespace", "ConfigMap"].contains(&wanted.kind)
            && releases.any(|release| {
                let target = release.spec(&["targetNamespace"]).and_then(Node::text);
                let is_there =
                    [target.unwrap_or(release.namespace()), ""].contains(&wanted.namespace);
                is_there && !self.graph.rendered.contains(&release.display_name())
            })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_variant_of_a_name_is_no_misspelling() {
        for (wanted, known, expected) in [
            ("platfrom", "platform", true),
            ("flux_system", "flux-system", true),
            ("shop-secret", "shop-secrets", true),
            ("shop-ap", "shop-api", false),
            ("team-a", "team-b", false),
            ("SITE_UK", "SITE_US", false),
            ("cache2", "cache", false),
            ("dex", "dev", false),
        ] {
            let found = misspelling_of(wanted, [known].into_iter());
            assert_eq!(found.is_some(), expected, "{wanted}");
        }
    }
}
