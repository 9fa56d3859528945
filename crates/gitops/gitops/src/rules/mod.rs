//! All rules and their checks.
//!
//! [`TABLE`] lists them. A rule is a static with its texts and its documentation page, beside the pure function
//! that checks it.

mod absence;
pub mod bootstrap;
pub(crate) mod check_flux_config;
pub(crate) mod embedded;
pub mod flux;
pub(crate) mod habits;
pub mod helm;
mod installed_flux;
mod merge;
pub(crate) mod network;
pub(crate) mod nico;
mod preinstalled;
pub mod schema;
mod scripts;
pub mod secrets;
pub(crate) mod sources;
pub mod substitution;
pub mod talos;
pub(crate) mod unapplied;
pub mod versions;
pub(crate) mod workloads;

use std::collections::BTreeSet;

use crate::catalogue::{BLD001, BLD002, FLX014, FLX021, FLX022, FLX023, FLX028, LOD001, LOD002};
use crate::finding::Finding;
use crate::graph::{Clusters, Graph};
use crate::load::Repository;
use crate::parallel;
use crate::settings::Settings;

use merge::Merged;

pub use crate::catalogue::Rule;
pub use absence::Evidence;

/// Input of most rules: one cluster.
#[derive(Clone, Copy, Debug)]
pub struct Context<'a> {
    /// The parsed files.
    pub repository: &'a Repository,
    /// The Kustomizations and objects of the cluster.
    pub graph: &'a Graph,
    /// The settings of the repository.
    pub settings: &'a Settings,
    /// Names of the charts, releases and projects that are installed before Flux runs.
    pub installed: &'a BTreeSet<String>,
    /// Signs of objects that no Kustomization creates.
    pub evidence: &'a Evidence<'a>,
    /// The objects that other clusters have found valid.
    pub valid: &'a schema::Valid,
}

/// Input of rules about files, independent of clusters.
#[derive(Clone, Copy, Debug)]
pub struct Whole<'a> {
    /// The parsed files.
    pub repository: &'a Repository,
    /// All clusters.
    pub clusters: &'a Clusters,
}

/// The implementation of some rules.
#[derive(Clone, Copy)]
enum Check {
    /// Reported by [`load`](crate::load), [`kustomize`](crate::kustomize) and [`graph`](crate::graph).
    Earlier,
    /// Runs once.
    Files(fn(&Whole<'_>) -> Vec<Finding>),
    /// Runs for each cluster.
    Cluster(fn(&Context<'_>) -> Vec<Finding>),
}

/// All rules with their checks. A rule with two checks is listed at both.
const TABLE: &[(&[&Rule], Check)] = {
    use Check::{Cluster, Earlier, Files};
    use flux::{
        applying, components, dependencies, files, health, namespaces, ownership, providers, timing,
    };
    use helm::{chart, hooks, release, remediation, resources, schedules, values};
    use network::{dns, gateway, ingress, policy};
    use secrets::{encryption, external, plain, recipients};
    use workloads::{availability, images, probes, references, security, storage};
    &[
        (&[&FLX023, &LOD001, &LOD002], Earlier),
        (&[&BLD001, &BLD002, &FLX022, &FLX028], Earlier),
        (&[&FLX014], Cluster(files::unusual_paths)),
        (&[&files::FLX015], Files(files::unregistered)),
        (&[&FLX021, &sources::SRC001], Files(files::unused)),
        (
            &[&flux::sources::FLX001, &flux::sources::FLX002],
            Cluster(flux::sources::check),
        ),
        (
            &[
                &dependencies::FLX003,
                &dependencies::FLX004,
                &dependencies::FLX005,
            ],
            Cluster(dependencies::check),
        ),
        (&[&providers::FLX006], Cluster(providers::check)),
        (
            &[
                &health::FLX007,
                &health::FLX008,
                &health::FLX026,
                &health::FLX027,
            ],
            Cluster(health::check),
        ),
        (
            &[&timing::FLX009, &timing::FLX012, &timing::FLX013],
            Cluster(timing::check),
        ),
        (
            &[&applying::FLX010, &applying::FLX011],
            Cluster(applying::check),
        ),
        (&[&ownership::FLX016], Cluster(ownership::check)),
        (
            &[
                &namespaces::FLX017,
                &namespaces::FLX018,
                &namespaces::FLX019,
            ],
            Cluster(namespaces::check),
        ),
        (&[&components::FLX020], Files(components::check)),
        (
            &[&remediation::HR001, &remediation::HR002],
            Cluster(remediation::check),
        ),
        (&[&chart::HR003, &chart::HR004], Cluster(chart::check)),
        (&[&resources::HR005], Cluster(resources::check)),
        (&[&release::HR006], Cluster(release::check)),
        (&[&values::HR007, &values::HR008], Cluster(values::check)),
        (&[&schema::FLX024], Cluster(schedules::check)),
        (&[&hooks::HR009], Cluster(hooks::check)),
        (
            &[&sources::SRC001, &sources::SRC002, &sources::SRC003],
            Cluster(sources::check),
        ),
        (
            &[&schema::FLX024, &versions::FLX025],
            Cluster(schema::check),
        ),
        (
            &[
                &substitution::SUB001,
                &substitution::SUB002,
                &substitution::SUB003,
                &substitution::SUB004,
            ],
            Cluster(substitution::check),
        ),
        (&[&encryption::SEC001], Files(encryption::check_files)),
        (&[&recipients::SEC003], Files(recipients::check)),
        (&[&encryption::SEC004], Cluster(encryption::check)),
        (&[&plain::SEC002], Cluster(plain::check)),
        (&[&external::SEC005], Cluster(external::check)),
        (
            &[&ingress::NET001, &ingress::NET002],
            Cluster(ingress::check),
        ),
        (&[&gateway::NET003], Cluster(gateway::check)),
        (&[&dns::NET004], Cluster(dns::check)),
        (&[&policy::NET005], Cluster(policy::check)),
        (
            &[&storage::WKL001, &storage::WKL002, &storage::WKL005],
            Cluster(storage::check),
        ),
        (&[&images::WKL003], Cluster(images::check)),
        (&[&availability::WKL004], Cluster(availability::check)),
        (&[&security::WKL006], Cluster(security::check)),
        (&[&probes::WKL007], Cluster(probes::check)),
        (&[&references::WKL009], Cluster(references::check)),
        (&[&embedded::FLX029], Cluster(embedded::check)),
        (
            &[
                &talos::TAL001,
                &talos::TAL002,
                &talos::TAL003,
                &talos::TAL004,
            ],
            Files(talos::check),
        ),
        (
            &[&bootstrap::BOO001, &bootstrap::BOO002],
            Files(bootstrap::check),
        ),
        (&[&nico::NIC001, &nico::NIC002], Cluster(nico::check)),
    ]
};

/// All rules, by identifier.
pub fn all() -> Vec<&'static Rule> {
    let rules = TABLE.iter().flat_map(|(rules, _)| *rules);
    let mut rules: Vec<_> = rules.copied().collect();
    rules.sort_by_key(|rule| rule.id);
    rules.dedup_by_key(|rule| rule.id);
    rules
}

/// Checks all rules with the default settings. Each mistake is reported once.
pub fn check(repository: &Repository, clusters: &Clusters) -> Vec<Finding> {
    check_for(&all(), repository, clusters, &Settings::default())
}

/// Checks some rules. Each mistake is reported once.
pub fn check_for(
    rules: &[&'static Rule],
    repository: &Repository,
    clusters: &Clusters,
    settings: &Settings,
) -> Vec<Finding> {
    let is_wanted = |rule: &Rule| rules.iter().any(|wanted| wanted.id == rule.id);
    let mut merged = Merged::new(repository, clusters);
    merged.add(repository.findings.clone(), None);
    merged.add(clusters.findings.clone(), None);
    for (graph, number) in clusters.iter().zip(0..) {
        merged.add(graph.findings.clone(), Some(number));
    }
    let installed = &preinstalled::names(repository);
    let (evidence, valid) = (
        &Evidence::new(repository, clusters),
        &schema::Valid::default(),
    );
    let checks = TABLE.iter();
    let checks = checks.filter(|(rules, _)| rules.iter().any(|rule| is_wanted(rule)));
    let tasks = checks.flat_map(|(_, check)| {
        let runs = match check {
            Check::Earlier => 0,
            Check::Files(_) => 1,
            Check::Cluster(_) => clusters.len(),
        };
        (0..runs).map(move |number| (check, number))
    });
    let run = |(check, number): (&Check, usize)| match check {
        Check::Earlier => (Vec::new(), None),
        Check::Files(check) => {
            let whole = Whole {
                repository,
                clusters,
            };
            (check(&whole), None)
        }
        Check::Cluster(check) => {
            let graph = &clusters[number];
            let mut findings = check(&Context {
                repository,
                graph,
                settings,
                installed,
                evidence,
                valid,
            });
            findings.retain(|finding| !unapplied::follows_from_guess(graph, finding));
            (findings, Some(number))
        }
    };
    for (findings, cluster) in parallel::map_for(repository.sources.len(), tasks, run) {
        merged.add(findings, cluster);
    }
    only(rules, merged.finish())
}

/// The findings of some rules among others.
pub fn only(rules: &[&'static Rule], mut findings: Vec<Finding>) -> Vec<Finding> {
    findings.retain(|finding| rules.iter().any(|rule| rule.id == finding.rule.id));
    findings
}

/// The page of the documentation that lists all rules.
pub fn reference() -> String {
    let mut page = "# Rules of `nico gitops check`\n\nGenerated by `nico reference`. Do not edit. \
         `nico gitops check explain RULE` says more.\n\n\
         | Rule | Severity | What must hold | Otherwise |\n|---|---|---|---|\n"
        .to_owned();
    for rule in all() {
        let (id, severity, title) = (rule.id, rule.severity, rule.title);
        page += &format!("| {id} | {severity} | {title} | {} |\n", rule.consequence);
    }
    page
}

/// The rule with this identifier, in any case, including those of presets.
pub fn find(id: &str) -> Option<&'static Rule> {
    let mut known = all().into_iter().chain(check_flux_config::RULES);
    known.find(|rule| rule.id.eq_ignore_ascii_case(id))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_documentation_lists_every_rule() {
        let path = concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/../../../docs/reference/rules.md"
        );
        let page = std::fs::read_to_string(path).unwrap();
        assert_eq!(page, reference(), "run ./scripts/generate");
    }

    #[test]
    fn identifiers_are_unique_and_every_rule_is_explained() {
        let rules = all();
        for pair in rules.windows(2) {
            assert!(pair[0].id < pair[1].id, "{} is there twice", pair[1].id);
        }
        for rule in rules {
            for text in [rule.title, rule.consequence, rule.fix, rule.page] {
                assert!(!text.trim().is_empty(), "{} is not explained", rule.id);
            }
        }
    }
}
