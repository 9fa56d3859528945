//! The clusters of a repository, usually one. Two entry folders that lead to the same Kustomization or object are two
//! clusters.
//!
//! A cluster owns all files around its entry folder, up to those of another cluster. Files around several clusters
//! belong to each of them, unless only some apply them.

use std::collections::{BTreeSet, HashMap};
use std::ops::Deref;
use std::sync::Arc;

use crate::finding::{Finding, ObjectName};
use crate::kustomize::Object;
use crate::load::Repository;
use crate::parallel;
use crate::source::FileId;

use super::Graph;
use super::discover::{Part, Survey};
use super::dormant::{CommentedOut, is_archived};
use super::paths::{folders_above, folders_from};

/// The clusters of a repository, and what they share. There is at least one, which may be empty.
#[derive(Debug, Default)]
pub struct Clusters {
    graphs: Vec<Graph>,
    territories: Territories,
    /// Findings of building each folder that Flux does not build.
    pub findings: Vec<Finding>,
    /// Files that are part of any build, including that of a folder on its own.
    pub taken_in: BTreeSet<FileId>,
    /// Files that a Flux Kustomization applies.
    pub applied: BTreeSet<FileId>,
    /// Files that are only reached from guessed roots, although the repository has known ones.
    pub(crate) guessed: BTreeSet<FileId>,
    /// Folders with a kustomization that no other one includes.
    pub(crate) tops: Vec<String>,
    pub(crate) commented_out: CommentedOut,
}

impl Deref for Clusters {
    type Target = [Graph];

    fn deref(&self) -> &[Graph] {
        &self.graphs
    }
}

impl Clusters {
    /// The clusters of a repository.
    pub fn of(repository: &Repository) -> Self {
        let survey = Survey::new(repository);
        let named = survey.layout.clusters.iter();
        let mut homes = outermost(&named.map(|(folder, _)| &**folder).collect());
        if homes.len() == 1 {
            homes.clear();
        }
        // Clusters with the same names hide each other's Kustomizations until they are told apart.
        loop {
            let territories = Territories::around(&homes);
            let count = homes.len().max(1);
            let (parts, shared) = survey.split(count, |path| territories.owner(path, count));
            let files = repository.sources.len();
            let graphs = parallel::map_for(files, &parts, |part| survey.discover(part, &shared));
            homes.extend(survey.further_homes(&graphs, &shared));
            let found = homes_of(&graphs, &homes);
            homes.truncate(count);
            if found.len() > count {
                homes = found;
                continue;
            }
            let mut clusters = Self {
                graphs,
                territories,
                ..Self::default()
            };
            for (graph, home) in clusters.graphs.iter_mut().zip(homes) {
                graph.home = Some(home);
            }
            survey.discover_shared(&mut clusters.graphs, &parts, &shared);
            clusters.add_rest(&survey, &parts, &shared);
            clusters.findings = survey.findings(&clusters.applied);
            clusters.tops = survey.tops();
            clusters.commented_out = survey.commented_out.clone();
            return clusters;
        }
    }

    /// Adds the objects that no Kustomization applies.
    fn add_rest(&mut self, survey: &Survey<'_>, parts: &[Part<'_>], shared: &Part<'_>) {
        let applied = self.graphs.iter().flat_map(|graph| &graph.applied);
        self.applied = applied.copied().collect();
        if self.graphs.iter().any(|graph| graph.has_known_root) {
            let is_known = |file: &&FileId| self.graphs.iter().any(|it| it.known.contains(file));
            let guessed = self.graphs.iter().flat_map(|graph| &graph.guessed);
            self.guessed = guessed.filter(|file| !is_known(file)).copied().collect();
        }
        let is_known = |file: &FileId| self.graphs.iter().any(|it| it.known.contains(file));
        let files = survey.repository.sources.iter();
        let archived = files.filter(|(_, file)| survey.has_live && is_archived(&file.path));
        let archived = archived.map(|(id, _)| id).filter(|id| !is_known(id));
        let dormant = Arc::new(BTreeSet::from_iter(
            archived.chain(self.guessed.iter().copied()),
        ));
        self.taken_in = survey.taken_in.union(&self.applied).copied().collect();
        let rest = |part| survey.rest(part, &self.applied, &self.taken_in);
        let shared = rest(shared);
        for (graph, part) in self.graphs.iter_mut().zip(parts) {
            graph.dormant = Arc::clone(&dormant);
            graph.rest = rest(part);
            graph.rest.extend_from_slice(&shared);
            // Files that one cluster applies are not unapplied in another.
            graph
                .unregistered
                .retain(|left| !self.applied.contains(&left.object.node.at.file));
        }
    }

    /// Adds the objects of a rendered chart to the cluster with this number.
    pub(crate) fn add_rendered(
        &mut self,
        cluster: usize,
        release: &ObjectName,
        objects: &[Object],
    ) {
        let graph = &mut self.graphs[cluster];
        graph.rendered.insert(release.clone());
        graph.rest.extend_from_slice(objects);
        graph.kinds.take();
    }

    /// The number of the cluster that owns a file; none if it belongs to all.
    pub fn owner(&self, path: &str) -> Option<usize> {
        self.territories.owner(path, self.graphs.len())
    }
}

/// The entry folders of the clusters, if there are several: the known ones, and those of Kustomizations that
/// conflict. Only the outermost count.
fn homes_of(graphs: &[Graph], known: &[String]) -> Vec<String> {
    let rivals = graphs.iter().flat_map(|graph| &graph.rivals);
    let mut homes: BTreeSet<&str> = rivals.chain(known).map(String::as_str).collect();
    if homes.is_empty() {
        return Vec::new();
    }
    let bootstrapped = graphs.iter().flat_map(|graph| &graph.bootstrapped);
    homes.extend(bootstrapped.map(String::as_str));
    outermost(&homes)
}

fn outermost(homes: &BTreeSet<&str>) -> Vec<String> {
    let is_inner = |home: &str| folders_above(home).any(|outer| homes.contains(outer));
    let outermost = homes.iter().filter(|home| !is_inner(home));
    outermost.map(|home| (*home).to_owned()).collect()
}

/// The folder of each cluster, with its number.
#[derive(Debug, Default)]
struct Territories(HashMap<String, usize>);

impl Territories {
    /// Maps each entry folder to the outermost folder around it that has no other entry folder.
    fn around(homes: &[String]) -> Self {
        let mut clusters_in: HashMap<&str, usize> = HashMap::new();
        for home in homes {
            for folder in folders_from(home) {
                *clusters_in.entry(folder).or_default() += 1;
            }
        }
        let territories = homes.iter().zip(0..).map(|(home, number)| {
            let alone = folders_from(home).take_while(|folder| clusters_in[folder] == 1);
            (alone.last().unwrap_or(home).to_owned(), number)
        });
        Self(territories.collect())
    }

    /// The number of the cluster that owns a path.
    fn owner(&self, path: &str, clusters: usize) -> Option<usize> {
        if clusters == 1 {
            return Some(0);
        }
        let is_at_root = !path.contains('/');
        let mut folders = folders_above(path).chain(is_at_root.then_some("."));
        folders.find_map(|folder| self.0.get(folder).copied())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::load::RawFile;

    fn kustomization(name: &str, path: &str) -> String {
        format!(
            "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\nmetadata: {{name: {name}, namespace: flux-system}}\nspec:\n  path: {path}\n  sourceRef: {{kind: GitRepository, name: flux-system}}\n"
        )
    }

    /// `HOME: NAME PATH, …` for each cluster of a repository.
    fn clusters(files: &[(&str, String)]) -> Vec<String> {
        let mut files = files.to_vec();
        files.sort();
        let repository = Repository::from_files(files.iter().map(|(path, text)| RawFile {
            path: (*path).to_owned(),
            content: Ok(text.as_bytes().to_vec()),
        }));
        assert!(repository.findings.is_empty());
        let clusters = Clusters::of(&repository);
        clusters
            .iter()
            .map(|cluster| {
                assert!(
                    cluster.unregistered.is_empty(),
                    "{:?}",
                    cluster.unregistered
                );
                let mut rest = cluster.rest.iter();
                assert!(rest.all(|object| object.kind() == "Kustomization"));
                let kustomizations = cluster.kustomizations.values();
                let names: Vec<_> = kustomizations
                    .map(|known| {
                        let path = known.spec("path").and_then(crate::yaml::Node::text);
                        format!("{} {}", known.object.name(), path.unwrap_or_default())
                    })
                    .collect();
                format!(
                    "{}: {}",
                    cluster.home.as_deref().unwrap_or_default(),
                    names.join(", ")
                )
            })
            .collect()
    }

    #[test]
    fn clusters_that_flux_was_started_in_are_told_apart() {
        let cluster = |name: &str| {
            [
                (
                    format!("clusters/{name}/flux-system/sync.yaml"),
                    kustomization("flux-system", &format!("./clusters/{name}")),
                ),
                (
                    format!("clusters/{name}/apps.yaml"),
                    kustomization("apps", &format!("./apps/{name}")),
                ),
                (
                    format!("apps/{name}/a.yaml"),
                    format!("apiVersion: v1\nkind: Namespace\nmetadata: {{name: {name}}}\n"),
                ),
            ]
        };
        let files = [cluster("a"), cluster("b")].concat();
        let files: Vec<_> = files
            .iter()
            .map(|(path, text)| (&**path, text.clone()))
            .collect();
        assert_eq!(
            clusters(&files),
            [
                "clusters/a: apps ./apps/a, flux-system ./clusters/a",
                "clusters/b: apps ./apps/b, flux-system ./clusters/b",
            ]
        );
    }

    #[test]
    fn folders_without_a_name_in_common_are_one_cluster() {
        let files = [
            ("one/ks.yaml", kustomization("a", "./apps")),
            ("two/ks.yaml", kustomization("b", "./apps")),
            (
                "apps/a.yaml",
                "apiVersion: v1\nkind: Namespace\nmetadata: {name: a}\n".to_owned(),
            ),
        ];
        assert_eq!(clusters(&files), [": a ./apps, b ./apps"]);
    }

    #[test]
    fn a_base_of_several_clusters_is_built_for_each() {
        let overlay = |name: &str| {
            format!(
                "resources: [../../base]\npatches:\n- target: {{kind: Kustomization}}\n  patch: '- {{op: replace, path: /spec/path, value: ./apps/{name}}}'\n"
            )
        };
        let object =
            |name: &str| format!("apiVersion: v1\nkind: Namespace\nmetadata: {{name: {name}}}\n");
        let files = [
            (
                "base/kustomization.yaml",
                "resources: [apps.yaml]\n".to_owned(),
            ),
            ("base/apps.yaml", kustomization("apps", "./nowhere")),
            ("clusters/a/kustomization.yaml", overlay("a")),
            ("clusters/b/kustomization.yaml", overlay("b")),
            ("apps/a/a.yaml", object("a")),
            ("apps/b/b.yaml", object("b")),
        ];
        assert_eq!(
            clusters(&files),
            ["clusters/a: apps ./apps/a", "clusters/b: apps ./apps/b"]
        );
    }

    #[test]
    fn what_lies_in_no_cluster_belongs_to_each() {
        let files = [
            ("clusters/a/ks.yaml", kustomization("apps", "./apps")),
            ("clusters/b/ks.yaml", kustomization("apps", "./apps")),
            ("shared/ks.yaml", kustomization("shared", "./apps")),
            (
                "apps/a.yaml",
                "apiVersion: v1\nkind: Namespace\nmetadata: {name: a}\n".to_owned(),
            ),
        ];
        assert_eq!(
            clusters(&files),
            [
                "clusters/a: apps ./apps, shared ./apps",
                "clusters/b: apps ./apps, shared ./apps",
            ]
        );
    }

    /// A repository of so many clusters with the same names. The apps are beside the entry folder of each cluster,
    /// and something is applied by hand.
    fn fleet(clusters: usize) -> Repository {
        let files = (0..clusters).flat_map(|number| {
            let root = format!("clusters/{number:02}");
            let object = "apiVersion: v1\nkind: Namespace\nmetadata: {name: a}\n".to_owned();
            let app = kustomization("app", &format!("./{root}/apps/app/files"));
            [
                ("apps/app/files/a.yaml", object.clone()),
                ("apps/app/ks.yaml", app),
                (
                    "apps/app/kustomization.yaml",
                    "resources: [ks.yaml]\n".to_owned(),
                ),
                ("by-hand/a.yaml", object),
                (
                    "flux/ks.yaml",
                    kustomization("apps", &format!("./{root}/apps")),
                ),
            ]
            .map(|(path, text)| RawFile {
                path: format!("{root}/{path}"),
                content: Ok(text.into_bytes()),
            })
        });
        Repository::from_files(files)
    }

    #[test]
    fn each_cluster_of_a_fleet_has_its_own_objects_and_no_others() {
        for count in [2, 9] {
            let repository = fleet(count);
            let clusters = Clusters::of(&repository);
            assert_eq!(clusters.len(), count);
            for (graph, number) in clusters.iter().zip(0..) {
                let files = graph.checked_objects().map(|object| object.node.at.file);
                let files: Vec<_> = files
                    .map(|file| repository.sources.get(file).path.clone())
                    .collect();
                let root = format!("clusters/{number:02}/");
                assert!(
                    files.iter().all(|path| path.starts_with(&root)),
                    "{files:?}"
                );
                // Two Kustomizations, each also as the root of a cluster, and two Namespaces.
                assert_eq!(files.len(), 6);
            }
        }
    }

    #[test]
    fn a_large_repository_has_the_same_findings_in_each_run() {
        // Each kustomization includes the next one, in many short cycles.
        let files = (0..300).map(|number| RawFile {
            path: format!("{number}/kustomization.yaml"),
            content: Ok(format!("resources: [../{}]\n", (number + 100) % 300).into_bytes()),
        });
        let repository = Repository::from_files(files);
        let findings = || {
            let findings = Clusters::of(&repository).findings.into_iter();
            Vec::from_iter(findings.map(|finding| finding.location))
        };
        let first = findings();
        assert_eq!(first.len(), 300);
        assert!((0..5).all(|_| findings() == first));
    }

    #[test]
    fn a_file_beside_several_clusters_is_applied_by_those_that_name_it() {
        let mut files = Vec::new();
        for name in ["a", "b"] {
            let root = format!("./apps/{name}");
            files.push((
                format!("clusters/{name}/ks.yaml"),
                kustomization("apps", &root),
            ));
            let inner = kustomization(&format!("only-{name}"), "./base");
            files.push((format!("apps/{name}/ks.yaml"), inner));
        }
        let object = "apiVersion: v1\nkind: Namespace\nmetadata: {name: a}\n";
        files.push(("base/a.yaml".to_owned(), object.to_owned()));
        let files: Vec<_> = files
            .iter()
            .map(|(path, text)| (&**path, text.clone()))
            .collect();
        assert_eq!(
            clusters(&files),
            [
                "clusters/a: apps ./apps/a, only-a ./base",
                "clusters/b: apps ./apps/b, only-b ./base",
            ]
        );
    }
}
