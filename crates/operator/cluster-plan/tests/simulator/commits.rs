//! The commits of the simulated repository.
//!
//! The second half of a commit's ID is the number of its systems. The first half counts the commits that changed none.

use nico_api::comparison::Verdict;
use nico_api::nixos_configuration::NixosConfigurationSpec;
use nico_cluster_plan::observed::{Comparison, Observed};
use nico_cluster_plan::plan::queries;

use crate::events::Quality;
use crate::world::World;

/// The systems of a commit.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Commit {
    pub(crate) quality: Quality,
    /// Minor version of Kubernetes.
    pub(crate) minor: u32,
    /// The value of a critical setting, which cannot be rolled back.
    pub(crate) setting: usize,
    /// The number of the last commit that was not harmless.
    pub(crate) units: usize,
    /// The number of the last commit with a new kernel.
    pub(crate) kernel: usize,
}

/// The part of the systems that a commit changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Part {
    Motd,
    Units,
    Kernel,
}

pub(crate) fn id(unrelated: usize, systems: usize) -> String {
    format!("{unrelated:020x}{systems:020x}")
}

pub(crate) fn systems(id: &str) -> usize {
    usize::from_str_radix(&id[20..], 16).unwrap()
}

/// The spec with one name for all commits that have its systems.
pub(crate) fn canonical(spec: &NixosConfigurationSpec) -> NixosConfigurationSpec {
    NixosConfigurationSpec {
        reference: id(0, systems(&spec.reference)),
        ..spec.clone()
    }
}

impl World {
    /// Compares commits as the operator does: a comparison that has begun is finished, even if the branch moves on.
    pub(crate) fn compare(&mut self, number: usize, observed: &Observed) -> Comparison {
        let comparing = &mut self.clusters[number].operator.comparing;
        let wanted = queries::commits_to_compare(observed);
        *comparing = wanted.map(|wanted| {
            comparing
                .take()
                .filter(|it| it.0 == wanted.0)
                .unwrap_or(wanted)
        });
        let Some((from, to)) = comparing.clone() else {
            return Comparison::Unavailable;
        };
        let verdict = match systems(from.as_str()) == systems(to.as_str()) {
            _ if self.is_evaluation_slow => return Comparison::Running,
            _ if self.is_offline => Verdict::Unknown("cannot fetch nixpkgs".to_owned()),
            true => Verdict::Same(self.unrelated_files),
            false => Verdict::Different(to.clone()),
        };
        Comparison::Done { from, to, verdict }
    }

    /// Whether the operator can know the systems at the head of a cluster's branch.
    pub(crate) fn knows_head(&self, number: usize) -> bool {
        let cluster = &self.clusters[number];
        let mut comparing = cluster.operator.comparing.iter();
        self.is_git_reachable
            && comparing
                .all(|(_, to)| !self.is_evaluation_slow && systems(to.as_str()) == cluster.head)
    }
}
