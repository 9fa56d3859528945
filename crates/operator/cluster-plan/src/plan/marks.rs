//! Annotations of rollouts on a NixosConfiguration, by which another operator goes on with them.

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::labels::{CHANGING_SINCE, FAILED_ROLLOUT, HEALTH_CHECK, PREVIOUS_SPEC};
use nico_api::{NixosConfiguration, NixosConfigurationSpec};
use serde::Serialize;

pub use crate::action::Failure;

use super::health_check::HealthCheck;

/// The notes on one configuration. What cannot be read counts as absent: then nothing is gone
/// back to, and nothing waits for it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Marks {
    /// What the machine was seen to run before the rollout. Read only where it matters, for it holds
    /// the whole topology.
    pub(super) previous: Option<String>,
    /// Since when a rollout has the machine in hand.
    pub changing_since: Option<Timestamp>,
    /// The evidence that the machine is healthy after the change.
    pub health_check: HealthCheck,
    /// How a rollout failed on the machine.
    pub failure: Option<Failure>,
}

impl Marks {
    /// The notes on `configuration`.
    pub fn of(configuration: &NixosConfiguration) -> Self {
        let annotations = configuration.annotations();
        let json = |key| annotations.get(key).map(String::as_str);
        Self {
            previous: json(PREVIOUS_SPEC).map(str::to_owned),
            changing_since: json(CHANGING_SINCE).and_then(|text| text.parse().ok()),
            health_check: HealthCheck::parse(annotations.get(HEALTH_CHECK)),
            failure: json(FAILED_ROLLOUT).and_then(|text| serde_json::from_str(text).ok()),
        }
    }

    /// What the machine was seen to run before the rollout.
    pub fn previous(&self) -> Option<NixosConfigurationSpec> {
        serde_json::from_str(self.previous.as_ref()?).ok()
    }

    /// The same notes on a machine that was seen to run `previous`.
    pub fn with_previous(self, previous: &NixosConfigurationSpec) -> Self {
        Self {
            previous: Some(json(previous)),
            ..self
        }
    }

    /// Replaces the rollout's annotations on `configuration`.
    pub fn write_on(&self, configuration: &mut NixosConfiguration) {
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
    serde_json::to_string(value).expect("it is made of strings and lists of them")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_written_is_read_back() {
        let mut configuration = NixosConfiguration::default();
        let previous = NixosConfigurationSpec {
            reference: "a".repeat(40),
            ..NixosConfigurationSpec::default()
        };
        let marks = Marks {
            previous: None,
            health_check: HealthCheck::default(),
            changing_since: Some(Timestamp::from_second(1000).unwrap()),
            failure: Some(Failure {
                attempt: "x".to_owned(),
                step: "Activate".to_owned(),
                message: "status 4".to_owned(),
            }),
        };
        let marks = marks.with_previous(&previous);
        marks.write_on(&mut configuration);
        assert_eq!(Marks::of(&configuration), marks);
        assert_eq!(marks.previous(), Some(previous));
        Marks::default().write_on(&mut configuration);
        assert_eq!(configuration.metadata.annotations, None);
    }

    #[test]
    fn what_cannot_be_read_counts_as_absent() {
        let mut configuration = NixosConfiguration::default();
        for key in [PREVIOUS_SPEC, CHANGING_SINCE, FAILED_ROLLOUT] {
            configuration
                .annotations_mut()
                .insert(key.to_owned(), "{".to_owned());
        }
        let marks = Marks::of(&configuration);
        assert_eq!(marks.previous(), None);
        assert_eq!((marks.changing_since, marks.failure), (None, None));
    }
}
