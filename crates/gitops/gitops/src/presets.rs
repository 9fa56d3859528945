//! Presets: selections of checks that replace older scripts.

mod check_flux_config;

use crate::config::{Error, matching_rules};
use crate::finding::Finding;
use crate::graph::Graph;
use crate::load::Repository;
use crate::rules::Rule;
use crate::rules::check_flux_config::RULES as CHECK_FLUX_CONFIG;

pub use check_flux_config::{Intervals, tally};

/// A selection of checks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Preset {
    /// The setup of Kustomizations and HelmReleases: one finding for each file and check.
    CheckFluxConfig,
    /// Validation of each file as an API server does it.
    ValidateManifests,
}

impl Preset {
    /// The rules of the preset.
    pub fn rules(self) -> Result<Vec<&'static Rule>, Error> {
        match self {
            Self::CheckFluxConfig => Ok(CHECK_FLUX_CONFIG.to_vec()),
            Self::ValidateManifests => {
                let groups = VALIDATE_MANIFESTS.iter();
                let rules = groups.map(|group| matching_rules("preset", group));
                Ok(rules.collect::<Result<Vec<_>, _>>()?.concat())
            }
        }
    }

    /// Findings of the preset's own checks. Its other rules are part of the general check.
    pub fn findings(self, repository: &Repository, clusters: &[Graph]) -> Vec<Finding> {
        match self {
            Self::CheckFluxConfig => check_flux_config::check(repository, clusters),
            Self::ValidateManifests => Vec::new(),
        }
    }
}

/// Rules about the text of files and the fields of objects.
const VALIDATE_MANIFESTS: [&str; 4] = ["FLX023", "FLX024", "LOD*", "BLD*"];
