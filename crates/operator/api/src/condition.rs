//! Conditions as the Kubernetes API conventions describe them.
//!
//! <https://github.com/kubernetes/community/blob/master/contributors/devel/sig-architecture/api-conventions.md#typical-status-properties>

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use k8s_openapi::jiff::Timestamp;
use nico_terminal::text::abridge;

/// Messages are truncated to this many bytes. The API server rejects more than 32,768.
const MAX_MESSAGE_BYTES: usize = 4096;

/// The `status` of a condition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ConditionStatus {
    /// The condition is met.
    True,
    /// The condition is not met.
    False,
    /// The controller cannot determine whether the condition is met.
    Unknown,
}

impl ConditionStatus {
    /// Returns the value of the `status` field.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::True => "True",
            Self::False => "False",
            Self::Unknown => "Unknown",
        }
    }
}

impl From<bool> for ConditionStatus {
    fn from(is_true: bool) -> Self {
        if is_true { Self::True } else { Self::False }
    }
}

/// Sets the condition of type `kind`. An existing condition keeps its position in the list, and
/// keeps its `lastTransitionTime` unless its status changes. A new condition is appended.
pub fn set(
    conditions: &mut Vec<Condition>,
    kind: &str,
    status: ConditionStatus,
    reason: impl AsRef<str>,
    message: impl Into<String>,
    observed_generation: Option<i64>,
    now: Timestamp,
) {
    let mut condition = Condition {
        type_: kind.to_owned(),
        status: status.as_str().to_owned(),
        reason: reason.as_ref().to_owned(),
        message: abridge(message.into(), MAX_MESSAGE_BYTES),
        observed_generation,
        last_transition_time: Time(now),
    };
    match conditions
        .iter_mut()
        .find(|existing| existing.type_ == kind)
    {
        Some(existing) => {
            if existing.status == condition.status {
                condition.last_transition_time = existing.last_transition_time.clone();
            }
            *existing = condition;
        }
        None => conditions.push(condition),
    }
}

/// Removes the condition of type `kind`, if present.
pub fn remove(conditions: &mut Vec<Condition>, kind: &str) {
    conditions.retain(|condition| condition.type_ != kind);
}

/// Returns the condition of type `kind`.
pub fn find<'a>(conditions: &'a [Condition], kind: &str) -> Option<&'a Condition> {
    conditions.iter().find(|condition| condition.type_ == kind)
}

/// Whether the condition of type `kind` exists and is `True`.
pub fn is_true(conditions: &[Condition], kind: &str) -> bool {
    find(conditions, kind).is_some_and(|condition| condition.status == "True")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(second: i64) -> Timestamp {
        Timestamp::from_second(second).unwrap()
    }

    #[test]
    fn the_transition_time_is_kept_while_the_status_is_unchanged() {
        let mut conditions = vec![];
        set(
            &mut conditions,
            "Ready",
            ConditionStatus::False,
            "Waiting",
            "for one",
            Some(1),
            at(10),
        );
        set(
            &mut conditions,
            "Ready",
            ConditionStatus::False,
            "Building",
            "the system",
            Some(2),
            at(20),
        );
        assert_eq!(conditions.len(), 1);
        assert_eq!(conditions[0].last_transition_time.0, at(10));
        assert_eq!(conditions[0].reason, "Building");
        assert_eq!(conditions[0].observed_generation, Some(2));
    }

    #[test]
    fn the_transition_time_moves_when_the_status_changes() {
        let mut conditions = vec![];
        set(
            &mut conditions,
            "Ready",
            ConditionStatus::False,
            "Waiting",
            "",
            None,
            at(10),
        );
        set(
            &mut conditions,
            "Ready",
            ConditionStatus::from(true),
            "Applied",
            "",
            None,
            at(20),
        );
        assert_eq!(conditions[0].last_transition_time.0, at(20));
        assert!(is_true(&conditions, "Ready"));
    }

    #[test]
    fn conditions_of_other_types_are_left_alone() {
        let mut conditions = vec![];
        set(
            &mut conditions,
            "Built",
            ConditionStatus::True,
            "Built",
            "",
            None,
            at(1),
        );
        set(
            &mut conditions,
            "Ready",
            ConditionStatus::Unknown,
            "Unknown",
            "",
            None,
            at(2),
        );
        remove(&mut conditions, "Ready");
        assert_eq!(find(&conditions, "Ready"), None);
        assert!(is_true(&conditions, "Built"));
    }

    #[test]
    fn a_long_message_is_truncated_at_a_character_boundary() {
        let mut conditions = vec![];
        set(
            &mut conditions,
            "Ready",
            ConditionStatus::False,
            "Failed",
            "ü".repeat(5000),
            None,
            at(1),
        );
        assert!(conditions[0].message.len() <= MAX_MESSAGE_BYTES);
        assert!(conditions[0].message.contains("ü…ü"));
    }
}
