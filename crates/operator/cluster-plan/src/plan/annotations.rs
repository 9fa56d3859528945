//! The annotations that store a rollout's progress on a NixosConfiguration, so that the rollout
//! survives a restart of the operator.

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::labels::{CHANGING_SINCE, FAILED_ROLLOUT, HEALTH_CHECK, PREVIOUS_SPEC};
use nico_api::{NixosConfiguration, NixosConfigurationSpec};
use serde::Serialize;

pub use crate::action::Failure;

use super::health_check::HealthCheck;

/// The rollout annotations of one configuration. An annotation that cannot be parsed counts as
/// absent, so it causes no rollback and blocks nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RolloutAnnotations {
    /// The spec that the machine ran before the rollout, as JSON. Parsed only on demand, because it
    /// contains the whole `cluster.nix`, which lists every member of the cluster.
    pub(super) previous: Option<String>,
    /// The start time of the update that is in progress on the machine.
    pub changing_since: Option<Timestamp>,
    /// The evidence that the machine is healthy after the change.
    pub health_check: HealthCheck,
    /// The failure of a rollout on the machine.
    pub failure: Option<Failure>,
}

impl RolloutAnnotations {
    /// Whether the update that starts now has no healthy state to compare with.
    pub fn is_repair(&self) -> bool {
        let check = &self.health_check;
        self.changing_since.is_some()
            && self.previous.is_some()
            && check.before.is_none()
            && !check.has_passed()
    }

    /// Reads the annotations of `configuration`.
    pub fn of(configuration: &NixosConfiguration) -> Self {
        Self {
            previous: configuration.annotations().get(PREVIOUS_SPEC).cloned(),
            ..Self::without_previous(configuration)
        }
    }

    /// Reads the annotations of `configuration`, except the previous spec, which is large.
    pub fn without_previous(configuration: &NixosConfiguration) -> Self {
        let annotations = configuration.annotations();
        let json = |key| annotations.get(key).map(String::as_str);
        Self {
            previous: None,
            changing_since: json(CHANGING_SINCE).and_then(|text| text.parse().ok()),
            health_check: HealthCheck::parse(annotations.get(HEALTH_CHECK)),
            failure: json(FAILED_ROLLOUT).and_then(|text| serde_json::from_str(text).ok()),
        }
    }

    /// The spec that the machine ran before the rollout.
    pub fn previous(&self) -> Option<NixosConfigurationSpec> {
        serde_json::from_str(self.previous.as_ref()?).ok()
    }

    /// Whether a rollout has left its previous spec or its failure.
    pub(super) fn has_records(&self) -> bool {
        self.previous.is_some() || self.failure.is_some()
    }

    /// Records `previous` as the spec that the machine ran before the rollout.
    pub fn with_previous(self, previous: &NixosConfigurationSpec) -> Self {
        Self {
            previous: Some(json(previous)),
            ..self
        }
    }

    /// Replaces the rollout's annotations on `configuration`.
    pub fn write_to(&self, configuration: &mut NixosConfiguration) {
        let since = self.changing_since;
        let mut annotations = std::mem::take(configuration.annotations_mut());
        for (key, value) in [
            (PREVIOUS_SPEC, self.previous.clone()),
            (CHANGING_SINCE, since.map(|since| since.to_string())),
            (HEALTH_CHECK, since.map(|_| self.health_check.to_json())),
            (FAILED_ROLLOUT, self.failure.as_ref().map(json)),
        ] {
            annotations.remove(key);
            annotations.extend(value.map(|value| (key.to_owned(), value)));
        }
        configuration.metadata.annotations = (!annotations.is_empty()).then_some(annotations);
    }
}

fn json(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("strings and lists of strings always serialize")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn annotations_survive_a_round_trip() {
        let mut configuration = NixosConfiguration::default();
        let previous = NixosConfigurationSpec {
            reference: "a".repeat(40),
            ..NixosConfigurationSpec::default()
        };
        let annotations = RolloutAnnotations {
            previous: None,
            health_check: HealthCheck::default(),
            changing_since: Some(Timestamp::from_second(1000).unwrap()),
            failure: Some(Failure {
                attempt: "x".to_owned(),
                step: "Activate".to_owned(),
                message: "status 4".to_owned(),
            }),
        };
        let annotations = annotations.with_previous(&previous);
        annotations.write_to(&mut configuration);
        assert_eq!(RolloutAnnotations::of(&configuration), annotations);
        assert_eq!(annotations.previous(), Some(previous));
        RolloutAnnotations::default().write_to(&mut configuration);
        assert_eq!(configuration.metadata.annotations, None);
    }

    #[test]
    fn a_malformed_annotation_counts_as_absent() {
        let mut configuration = NixosConfiguration::default();
        for key in [PREVIOUS_SPEC, CHANGING_SINCE, FAILED_ROLLOUT] {
            configuration
                .annotations_mut()
                .insert(key.to_owned(), "{".to_owned());
        }
        let annotations = RolloutAnnotations::of(&configuration);
        assert_eq!(annotations.previous(), None);
        assert_eq!(
            (annotations.changing_since, annotations.failure),
            (None, None)
        );
    }
}
