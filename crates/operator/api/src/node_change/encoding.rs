//! Reads and writes the record as annotations.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{FieldsV1, ObjectMeta};
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use serde::Serialize;
use serde_json::{Value, json};

use super::health_check::{HealthCheck, Watch};
use super::{Drain, Durations, Failure, Kind, NodeChange};
use crate::labels::{
    ACTIVATION_TIMEOUT, APPROVED, CHANGING_SINCE, CORDONED, DRAINING_FOR, DRAINING_SINCE,
    FAILED_ROLLOUT, HEALTH_CHECK, NONDISRUPTIVE_GENERATION, PERMIT_EXPIRES, PREVIOUS_SPEC,
    SUPERSEDED_UPDATE, UPDATE_SECONDS, WATCH,
};

use crate::machine_operation::OperationType;
use crate::reason::ConfigurationReason;
use crate::stored::{Record, Stored, Unreadable};
use crate::{MachineOperation, NixosConfiguration};

type Annotations = BTreeMap<String, String>;

/// Parses annotations, and keeps the first error.
struct Reader<'a> {
    annotations: &'a Annotations,
    error: Option<Unreadable>,
}

impl<'a> Reader<'a> {
    fn read<T, E: Display>(
        &mut self,
        annotation: &'static str,
        parse: impl Fn(&'a str) -> Result<T, E>,
    ) -> Option<T> {
        let parsed = parse(self.annotations.get(annotation)?);
        if let (Err(error), None) = (&parsed, &self.error) {
            self.error = Some(Unreadable {
                annotation,
                cause: error.to_string(),
            });
        }
        parsed.ok()
    }

    fn record<T: Record>(&mut self) -> Option<T> {
        match Stored::read(self.annotations) {
            Stored::Valid(record) => Some(record),
            Stored::Absent => None,
            Stored::Unreadable(error) => {
                self.error.get_or_insert(error);
                None
            }
        }
    }
}

impl NodeChange {
    /// Reads the record of an update, or of a removal that has been approved.
    pub fn of(configuration: &NixosConfiguration) -> Self {
        let record = Self::without_previous(configuration);
        let mut reader = Reader {
            annotations: configuration.annotations(),
            error: record.unreadable,
        };
        Self {
            previous: reader.record().map(Arc::new),
            superseded: Stored::read(reader.annotations).valid().map(Arc::new),
            unreadable: reader.error,
            ..record
        }
    }

    /// Like [`Self::of`], except for the earlier specs, which are large: they list every member of the cluster.
    pub fn without_previous(configuration: &NixosConfiguration) -> Self {
        Self {
            kind: if configuration.is_removal_approved() {
                Kind::Removal
            } else {
                Kind::Update
            },
            ..Self::in_annotations(configuration.annotations())
        }
    }

    /// Reads the record of a restart, a reboot, or the removal of an etcd member.
    pub fn of_operation(operation: &MachineOperation) -> Self {
        let created = operation.creation_timestamp().map(|it| it.0);
        Self {
            kind: match operation.spec.type_ {
                OperationType::Reboot | OperationType::PowerOff | OperationType::PowerCycle => {
                    Kind::Reboot
                }
                OperationType::RemoveEtcdMember => Kind::Removal,
                _ => Kind::Restart,
            },
            changing_since: operation.is_approved().then(|| created.unwrap_or_default()),
            ..Self::in_annotations(operation.annotations())
        }
    }

    /// Like [`Self::without_previous`], for a caller that has only the annotations.
    pub fn in_annotations(annotations: &Annotations) -> Self {
        let mut reader = Reader {
            annotations,
            error: None,
        };
        let durations = Stored::read(annotations).valid();
        Self {
            kind: Kind::Update,
            previous: None,
            superseded: None,
            permit: reader.read(PERMIT_EXPIRES, str::parse),
            changing_since: reader.read(CHANGING_SINCE, str::parse),
            activation_timeout: reader
                .read(ACTIVATION_TIMEOUT, str::parse)
                .map(Duration::from_secs),
            nondisruptive_generation: reader.read(NONDISRUPTIVE_GENERATION, str::parse),
            health_check: HealthCheck {
                watch: reader.record::<Watch>().map(Into::into),
                ..reader.record().unwrap_or_default()
            },
            failure: reader.record().map(with_reason),
            durations: durations.unwrap_or_default(),
            unreadable: reader.error,
        }
    }

    /// Replaces the record on a NixosConfiguration or a MachineOperation.
    pub fn write_to(&self, object: &mut impl ResourceExt) {
        let since = self.changing_since.filter(|_| self.kind == Kind::Update);
        let is_checked = since.is_some()
            || !self.health_check.effects.is_empty()
            || matches!(self.kind, Kind::Restart | Kind::Reboot);
        let mut annotations = std::mem::take(object.annotations_mut());
        for (key, value) in [
            (PREVIOUS_SPEC, self.previous.as_deref().map(to_json)),
            (SUPERSEDED_UPDATE, self.superseded.as_deref().map(to_json)),
            (PERMIT_EXPIRES, self.permit.map(|it| format!("{it:.0}"))),
            (CHANGING_SINCE, since.map(|it| it.to_string())),
            (
                ACTIVATION_TIMEOUT,
                self.activation_timeout.map(|it| it.as_secs().to_string()),
            ),
            (
                NONDISRUPTIVE_GENERATION,
                self.nondisruptive_generation.map(|it| it.to_string()),
            ),
            (
                HEALTH_CHECK,
                is_checked.then(|| self.health_check.to_json()),
            ),
            (WATCH, self.health_check.watch.as_ref().map(to_json)),
            (FAILED_ROLLOUT, self.failure.as_ref().map(to_json)),
            (
                UPDATE_SECONDS,
                (self.durations != Durations::default()).then(|| to_json(&self.durations)),
            ),
        ] {
            annotations.remove(key);
            annotations.extend(value.map(|value| (key.to_owned(), value)));
        }
        object.meta_mut().annotations = (!annotations.is_empty()).then_some(annotations);
    }
}

/// Migrates a failure of 42ea0160 or earlier, which has no commit, and its reason at the start of its message.
fn with_reason(mut failure: Failure) -> Failure {
    if failure.commit.is_none()
        && let Some((reason, message)) = failure.message.split_once(": ")
        && let Some(reason) = ConfigurationReason::parse(reason)
    {
        failure.message = message.to_owned();
        failure.reason = Some(reason.to_string());
    }
    failure
}

fn to_json(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("a record has only strings as keys")
}

/// The merge patch of an operation's annotations that approves it until `permit`, or withdraws its approval.
pub fn permit_patch(permit: Option<Timestamp>) -> Value {
    json!({APPROVED: permit.map(|_| "true"), PERMIT_EXPIRES: permit})
}

/// The merge patch of an operation's annotations that stores a health check, which is given as JSON.
pub fn health_check_patch(health_check: &str) -> Value {
    json!({HEALTH_CHECK: health_check})
}

impl Drain {
    /// Reads the annotations of a Node. A drain with an unreadable time is overdue, so that its cordon still ends.
    pub fn in_annotations(annotations: &Annotations) -> Option<Self> {
        Some(Self {
            since: annotations.get(DRAINING_SINCE)?.parse().unwrap_or_default(),
            attempt: annotations.get(DRAINING_FOR).cloned().unwrap_or_default(),
            cordoned: annotations.get(CORDONED).is_some_and(|it| it == "true"),
        })
    }

    /// The start of a Node's drain by the API server's clock, which also dates the Pods.
    pub fn stored_at(node: &ObjectMeta) -> Option<Timestamp> {
        let drain = Self::in_annotations(node.annotations.as_ref()?)?;
        let key = format!("f:{DRAINING_SINCE}");
        let has_key = |it: &FieldsV1| it.0["f:metadata"]["f:annotations"].get(&key).is_some();
        let mut writes = node.managed_fields.iter().flatten();
        let write = writes.find(|it| it.fields_v1.iter().any(has_key));
        let time = write.and_then(|it| it.time.as_ref());
        Some(time.map_or(drain.since, |it| it.0))
    }

    /// The merge patch of a Node's annotations that records a drain, or its end.
    pub fn patch(drain: Option<&Self>) -> Value {
        let mut patch = json!({DRAINING_SINCE: drain.map(|it| it.since), DRAINING_FOR: drain.map(|it| &it.attempt)});
        if drain.is_none_or(|it| it.cordoned) {
            patch[CORDONED] = json!(drain.map(|_| "true"));
        }
        patch
    }
}

impl MachineOperation {
    /// Whether the cluster's approval is too old to act on. A user's own approval does not expire.
    pub fn has_expired_permit(&self, now: Timestamp) -> bool {
        let record = NodeChange::of_operation(self);
        record.unreadable.is_some() || record.permit.is_some_and(|expiry| expiry <= now)
    }
}
