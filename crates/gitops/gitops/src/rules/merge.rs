//! Deduplication: one finding for each mistake, however many builds and clusters report it.

use std::collections::HashMap;

use crate::finding::{Finding, Severity};
use crate::graph::Clusters;
use crate::load::Repository;
use crate::source::Location;

/// Limit of clusters that a finding names.
const NAMED: usize = 3;

/// If so many clusters leave a variable empty, and others do not, it is optional.
const ON_PURPOSE: usize = 3;

/// Distinct findings.
pub(super) struct Merged<'a> {
    repository: &'a Repository,
    clusters: &'a Clusters,
    /// Findings and their clusters; without clusters if a file itself is wrong.
    findings: Vec<(Finding, Vec<usize>)>,
    /// Indices of the findings, by rule, location and message.
    known: HashMap<(&'static str, Location, String), usize>,
}

impl<'a> Merged<'a> {
    pub(super) fn new(repository: &'a Repository, clusters: &'a Clusters) -> Self {
        Self {
            repository,
            clusters,
            findings: Vec::new(),
            known: HashMap::new(),
        }
    }

    /// Adds the findings of a cluster, or those of files themselves.
    pub(super) fn add(&mut self, findings: Vec<Finding>, cluster: Option<usize>) {
        for finding in findings {
            let identity = (finding.rule.id, finding.location, finding.message.clone());
            let next = self.findings.len();
            let index = *self.known.entry(identity).or_insert(next);
            if index == next {
                self.findings.push((finding, Vec::from_iter(cluster)));
                continue;
            }
            // A cluster that proves a mistake outweighs those that may have it.
            let (known, affected) = &mut self.findings[index];
            if finding.severity != known.severity {
                if finding.severity > known.severity {
                    self.findings[index] = (finding, Vec::from_iter(cluster));
                }
                continue;
            }
            if affected.last().copied() != cluster && !affected.is_empty() {
                affected.extend(cluster);
            }
        }
    }

    /// The findings. If a file belongs to several clusters, and only some of them have the mistake, the finding
    /// names them.
    pub(super) fn finish(self) -> Vec<Finding> {
        let (repository, clusters) = (self.repository, self.clusters);
        let findings = self.findings.into_iter();
        findings
            .map(|(finding, affected)| {
                let path = &repository.sources.get(finding.location.file).path;
                let are_some = !affected.is_empty() && affected.len() < clusters.len();
                if !are_some || clusters.owner(path).is_some() {
                    return finding;
                }
                let is_empty_variable = ["SUB001", "SUB003"].contains(&finding.rule.id)
                    && finding.severity == Severity::Warning;
                let finding = match is_empty_variable && affected.len() >= ON_PURPOSE {
                    true => finding.warning_if_new(),
                    false => finding,
                };
                let consequence =
                    format!("{}: {}", names(clusters, &affected), finding.consequence);
                finding.consequence(consequence)
            })
            .collect()
    }
}

fn names(clusters: &Clusters, affected: &[usize]) -> String {
    let homes = affected
        .iter()
        .filter_map(|number| clusters[*number].home.as_deref());
    format!("in {}", nico_terminal::text::list(homes, NAMED))
}

#[cfg(test)]
mod tests {
    use crate::load::RawFile;
    use crate::{Repository, rules};

    use super::*;

    /// The consequences in the findings for an undefined variable in the base of three clusters, of which these
    /// define it.
    fn consequences(defining: &[&str]) -> Vec<String> {
        let cluster = |name: &str| {
            let value = if defining.contains(&name) {
                "HOST: a.example"
            } else {
                "OTHER: b"
            };
            format!(
                "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\nmetadata: {{name: apps, namespace: flux-system}}\nspec: {{path: ./base, postBuild: {{substitute: {{{value}}}}}}}\n"
            )
        };
        let base = "apiVersion: v1\nkind: Service\nmetadata: {name: a, namespace: default}\nspec: {externalName: '${HOST}'}\n";
        let mut files = vec![("base/a.yaml".to_owned(), base.to_owned())];
        files.extend(
            ["a", "b", "c"].map(|name| (format!("clusters/{name}/ks.yaml"), cluster(name))),
        );
        let repository = Repository::from_files(files.into_iter().map(|(path, text)| RawFile {
            path,
            content: Ok(text.into_bytes()),
        }));
        let findings = rules::check(&repository, &Clusters::of(&repository));
        let findings = findings
            .into_iter()
            .filter(|finding| finding.rule.id == "SUB001");
        findings.map(|finding| finding.consequence).collect()
    }

    #[test]
    fn a_mistake_in_a_shared_file_names_the_clusters_that_have_it() {
        let always = rules::find("SUB001").unwrap().consequence;
        assert_eq!(consequences(&["a", "b", "c"]), [""; 0]);
        assert_eq!(
            consequences(&["a"]),
            [format!("in clusters/b, clusters/c: {always}")]
        );
        assert_eq!(consequences(&[]), [always]);
    }
}
