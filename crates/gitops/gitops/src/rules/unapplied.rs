//! Findings in files that nothing applies, or that only a guessed root leads to.

use std::collections::HashSet;

use crate::certainty::{Certainty, Doubt};
use crate::finding::{Finding, ObjectName, Severity};
use crate::graph::{Clusters, Graph, KUSTOMIZE_GROUP, folders_above, is_archived};
use crate::kustomize::{self, split_path};
use crate::load::{self, Repository};
use crate::source::{FileId, Location};
use crate::yaml::Node;

/// The consequence of such a finding.
pub(crate) const CONSEQUENCE: &str =
    "nothing applies the file, so nothing fails until something does";

/// Rules that hold for every file: secrets in Git, and files that were forgotten.
const ALWAYS: [&str; 6] = ["SEC001", "SEC002", "SEC003", "FLX015", "FLX028", "SRC001"];

/// Rules that depend on other objects of the cluster, or on the patches and variables of a parent.
const CONTEXTUAL: [&str; 24] = [
    "FLX001", "FLX002", "FLX003", "FLX006", "FLX008", "FLX016", "FLX018", "FLX026", "HR006",
    "HR007", "NET001", "NET002", "NET003", "NET004", "NET005", "SEC004", "SEC005", "SUB001",
    "SUB002", "SUB003", "SUB004", "WKL004", "WKL005", "WKL006",
];

/// Rules that a file breaks by itself, in whatever cluster.
const BY_ITSELF: [&str; 7] = [
    "BLD001", "FLX021", "FLX023", "FLX024", "FLX025", "LOD001", "LOD002",
];

/// Rules whose violation fails the parent that applies an object.
const REFUSED: [&str; 9] = [
    "BLD001", "FLX016", "FLX018", "FLX024", "FLX025", "HR003", "HR006", "SUB001", "SUB003",
];

/// The configuration files of NICO, SOPS and talhelper.
const CONFIGURATIONS: [&str; 4] = [".nico.yaml", ".sops.yaml", "talconfig.yaml", "talenv.yaml"];

/// Directories that users copy and complete.
const EXAMPLES: [&str; 4] = ["example", "examples", "sample", "samples"];

/// True for a finding that may only follow from a wrong guess about a root. FLX028 reports the guess instead.
pub(super) fn follows_from_guess(graph: &Graph, finding: &Finding) -> bool {
    (CONTEXTUAL.contains(&finding.rule.id) || is_missing_field(finding))
        && graph.is_guessed(finding)
}

/// True if a finding is about a required field that an object lacks.
pub(crate) fn is_missing_field(finding: &Finding) -> bool {
    finding.rule.id == "FLX024" && finding.message.ends_with("` is missing")
}

/// The files that Flux or another known program reads.
pub(crate) struct InUse<'a> {
    repository: &'a Repository,
    clusters: &'a Clusters,
    has_flux: bool,
    /// Files and folders besides those that Flux applies.
    paths: HashSet<String>,
    /// The paths of known Kustomizations, whose builds tell what is applied there.
    built: HashSet<String>,
    /// The Flux objects that are suspended in every cluster that has them.
    suspended: HashSet<ObjectName>,
}

impl<'a> InUse<'a> {
    pub(crate) fn of(repository: &'a Repository, clusters: &'a Clusters) -> Self {
        let (mut paths, mut built) = (HashSet::new(), HashSet::new());
        let mut has_flux = false;
        for graph in clusters.iter() {
            for kustomization in graph.kustomizations.values() {
                has_flux |= kustomization.is_here;
                if kustomization.certainty == Certainty::Proven {
                    paths.insert(kustomization.home.clone());
                }
                paths.insert(
                    repository
                        .path(kustomization.object.node.at.file)
                        .to_owned(),
                );
            }
            // Inside of a cluster's entry folder, Flux' own build tells.
            for kustomization in graph.kustomizations.values() {
                let path = kustomization.spec("path").and_then(Node::text);
                let path =
                    path.and_then(|path| kustomize::join(".", kustomize::inside_source(path)));
                let path = path.unwrap_or_default();
                paths.remove(&path);
                if kustomization.is_here && kustomization.certainty == Certainty::Proven {
                    built.insert(path);
                }
            }
            for kind in ["Application", "ApplicationSet"] {
                graph
                    .of_kind("argoproj.io", kind)
                    .for_each(|object| argo_paths(&object.node, &mut paths));
            }
        }
        for (id, file) in repository.sources.iter() {
            let (folder, name) = split_path(&file.path);
            if name == "talconfig.yaml" && !is_archived(&file.path) {
                paths.insert(folder.to_owned());
            } else if kustomize::KUSTOMIZATION_FILES.contains(&name)
                && clusters.applied.contains(&id)
            {
                // Other files of generators are for programs that may take more than YAML.
                let root = kustomize::kustomization_of(repository, folder);
                let sources = root.iter().flat_map(kustomize::generator_sources);
                let values = sources.filter(|(path, _)| path.contains("values"));
                paths.extend(values.filter_map(|(path, _)| kustomize::join(folder, path)));
            }
        }
        Self {
            repository,
            clusters,
            has_flux,
            paths,
            built,
            suspended: suspended(clusters),
        }
    }

    /// True if Flux would only run into a finding after something is resumed. The API server also validates a
    /// suspended object.
    fn is_suspended(&self, finding: &Finding) -> bool {
        let (rule, file) = (finding.rule.id, finding.location.file);
        let is_named = |it: &ObjectName| self.suspended.contains(it);
        !REFUSED.contains(&rule) && finding.object.as_ref().is_some_and(is_named)
            || self.clusters.applied.contains(&file)
                && !self.clusters.iter().any(|it| it.reconciled.contains(&file))
    }

    /// True if a file is in use. Without Flux, all are but those that a `#` switches off.
    pub(crate) fn has(&self, file: FileId) -> bool {
        let source = self.repository.sources.get(file);
        let path = source.path.as_str();
        if !self.has_flux {
            return self.clusters.taken_in.contains(&file)
                || !self.clusters.commented_out.has(path);
        }
        if self.clusters.applied.contains(&file) || self.paths.contains(path) {
            return true;
        }
        if is_archived(path) || self.clusters.commented_out.has(path) {
            return false;
        }
        let is_broken = self.repository.is_broken(file);
        let may_be_root = || !folders_above(path).any(|folder| self.built.contains(folder));
        CONFIGURATIONS.contains(&split_path(path).1)
            || folders_above(path).any(|folder| self.paths.contains(folder))
            || source.text.contains("homystack.com/v1")
            // A helmfile may be a template, and a broken file may be the root of a cluster.
            || source.text.lines().any(|line| line.starts_with("releases:")) && !is_broken
            || is_broken && may_be_root() && source.text.lines().any(|line| !line.starts_with([' ', '-', '#']) && line.contains(KUSTOMIZE_GROUP))
    }

    /// True if a program that rejects duplicate keys is known to read a file: kustomize, Kubernetes' clients, SOPS or
    /// the tools of Talos.
    fn is_read_strictly(&self, file: FileId) -> bool {
        let repository = self.repository;
        let path = repository.path(file);
        let mut documents = repository.documents_of(file).iter();
        let has_talconfig = |folder| {
            kustomize::join(folder, "talconfig.yaml")
                .is_some_and(|path| repository.sources.find(&path).is_some())
        };
        self.clusters.taken_in.contains(&file)
            || CONFIGURATIONS.contains(&split_path(path).1)
            || documents.any(|it| {
                ["apiVersion", "kind"]
                    .iter()
                    .all(|key| it.root.get(key).is_some())
            })
            || !path.contains("values") && folders_above(path).chain(["."]).any(has_talconfig)
    }

    /// True if a kustomization in a directory for examples lists a file that does not exist, and Argo CD does not
    /// apply that directory.
    fn is_missing_in_example(&self, finding: &Finding) -> bool {
        let path = self.repository.path(finding.location.file);
        let mut names = split_path(path).0.split('/');
        finding.rule.id == "FLX021"
            && finding.severity == Severity::Error
            && finding.message.ends_with(" does not exist")
            && names.any(|name| EXAMPLES.contains(&name))
            && !folders_above(path).any(|folder| self.paths.contains(folder))
    }

    /// A finding as far as it matters: in other files, mistakes are information, and nothing else counts.
    pub(crate) fn weigh(&self, finding: Finding) -> Option<Finding> {
        let (rule, file) = (finding.rule.id, finding.location.file);
        let text = &self.repository.sources.get(file).text;
        if ["LOD001", "FLX023"].contains(&rule)
            && let Some(tool) = load::encrypted_with(text.as_bytes())
        {
            // A build that reads the file reports it.
            let is_reported = self.clusters.taken_in.contains(&file);
            let message = format!("the file is encrypted with {tool}");
            let unread = Finding::new(finding.rule, Location::start_of(file), message)
                .fix("decrypt the file before the check, or list it under `ignore`");
            return (!is_reported).then(|| unread.unproven(Doubt::WorkingTree));
        }
        let is_forgotten = rule == "FLX021" && finding.object.is_some();
        if !ALWAYS.contains(&rule) && self.clusters.guessed.contains(&finding.location.file) {
            let counts = BY_ITSELF.contains(&rule) && !is_forgotten;
            return counts.then(|| finding.unproven(Doubt::GuessedRoot));
        }
        if load::is_duplicate_key(&finding) && self.has(file) && !self.is_read_strictly(file) {
            let consequence =
                "Helm keeps only the last value, and other programs may reject the file";
            return Some(finding.consequence(consequence).warning_if_new());
        }
        if !self.has_flux && self.has(file) && self.is_missing_in_example(&finding) {
            let consequence = "the example cannot be built until its user adds the file";
            return Some(finding.consequence(consequence).warning_if_new());
        }
        if !ALWAYS.contains(&rule)
            && finding.severity > Severity::Info
            && self.is_suspended(&finding)
        {
            let consequence = format!("when it is resumed, {}", finding.consequence);
            return Some(finding.consequence(consequence).warning_if_new());
        }
        if ALWAYS.contains(&rule) || is_forgotten || self.has(file) {
            return Some(finding);
        }
        BY_ITSELF
            .contains(&rule)
            .then(|| finding.severity(Severity::Info).consequence(CONSEQUENCE))
    }
}

fn suspended(clusters: &Clusters) -> HashSet<ObjectName> {
    let all = || {
        let objects = clusters.iter().flat_map(|graph| {
            let kustomizations = graph.kustomizations.values().map(|it| &it.object);
            kustomizations.chain(graph.helm_releases())
        });
        objects.map(|it| (it, it.spec(&[]).is_some_and(|spec| spec.is_set("suspend"))))
    };
    let names = |wanted| {
        all()
            .filter(move |it| it.1 == wanted)
            .map(|it| it.0.display_name())
    };
    let mut suspended: HashSet<_> = names(true).collect();
    if !suspended.is_empty() {
        names(false).for_each(|name| _ = suspended.remove(&name));
    }
    suspended
}

/// Collects the folders that an object of Argo CD names, each up to its first pattern or parameter.
fn argo_paths(node: &Node, paths: &mut HashSet<String>) {
    let folder = node
        .text_of("path")
        .and_then(|path| path.split(['*', '{']).next());
    paths.extend(folder.and_then(|folder| kustomize::join(".", folder)));
    node.children().for_each(|child| argo_paths(child, paths));
}
