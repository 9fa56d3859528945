//! The objects of Flux that are not ready yet, the most telling first. Pure.

use std::collections::BTreeSet;
use std::fmt;

use nico_health::flux::status::{FluxRow, State};
use nico_health::issue::ObjectRef;
use nico_health::report::redact::without_credentials;
use serde_json::Value;

use crate::installation::Declared;
use crate::manifest::condition;

/// An object that is not ready.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Obstacle {
    pub object: ObjectRef,
    pub reason: Reason,
    pub message: String,
}

/// The earlier ones tell more.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Reason {
    /// Flux has given up on it.
    Stalled,
    /// It fails, and is tried again.
    Failed,
    /// The folder has it, and what Flux has applied does not.
    NotInRemote,
    Progressing,
    Waiting,
    Missing,
}

/// The obstacles among the declared objects and those that exist.
pub(super) fn obstacles(
    declared: &[Declared],
    rows: &[FluxRow],
    stalled: &[ObjectRef],
    instances: &[Value],
) -> Vec<Obstacle> {
    let mut obstacles: Vec<Obstacle> = rows.iter().filter_map(|row| of_row(row, stalled)).collect();
    let row = |object: &ObjectRef| rows.iter().find(|row| row.object == *object);
    // A suspended Kustomization applies nothing, so nothing below it is to come.
    let mut resting = BTreeSet::new();
    for Declared { object, parent } in declared {
        let is_resting = match row(object) {
            Some(row) => row.state == State::Suspended,
            None => parent
                .as_ref()
                .is_some_and(|parent| resting.contains(parent)),
        };
        if is_resting {
            resting.insert(object);
        } else if row(object).is_none() {
            let (reason, message) = match parent.as_ref().and_then(row) {
                Some(parent) if parent.state == State::Ready => (
                    Reason::NotInRemote,
                    format!(
                        "it exists locally, but not in the revision {} that Flux has applied",
                        parent.revision
                    ),
                ),
                _ => (Reason::Missing, "it does not exist yet".to_owned()),
            };
            let object = object.clone();
            obstacles.push(Obstacle {
                object,
                reason,
                message,
            });
        }
    }
    obstacles.extend(instances.iter().filter_map(of_instance));
    if rows.is_empty() && obstacles.is_empty() {
        obstacles.push(Obstacle {
            object: ObjectRef::new("Kustomization", "flux-system", "flux-system"),
            reason: Reason::Missing,
            message: "there are no Flux resources yet".to_owned(),
        });
    }
    obstacles.sort_by_key(|obstacle| obstacle.reason);
    obstacles
}

fn of_row(row: &FluxRow, stalled: &[ObjectRef]) -> Option<Obstacle> {
    let reason = match row.state {
        State::Ready | State::Suspended => return None,
        _ if stalled.contains(&row.object) => Reason::Stalled,
        State::Failed => Reason::Failed,
        State::Progressing => Reason::Progressing,
        State::Waiting => Reason::Waiting,
    };
    let message = if row.message.is_empty() {
        "Flux has not reconciled it yet"
    } else {
        &row.message
    };
    Some(Obstacle {
        object: row.object.clone(),
        reason,
        message: without_credentials(message),
    })
}

/// A FluxInstance that is not ready, or whose newest settings have not reached the objects yet.
fn of_instance(instance: &Value) -> Option<Obstacle> {
    let metadata = &instance["metadata"];
    let ready = condition(instance, "Ready");
    let observed = ready["observedGeneration"].as_i64();
    let is_current = observed.is_none() || observed >= metadata["generation"].as_i64();
    let reason = match ready["status"].as_str()? {
        _ if !is_current => Reason::Progressing,
        "True" => return None,
        _ if condition(instance, "Stalled")["status"] == "True" => Reason::Stalled,
        "False" => Reason::Failed,
        // It waits for the objects that it has made, which tell more.
        _ => Reason::Waiting,
    };
    let message = ready["message"].as_str().filter(|_| is_current);
    Some(Obstacle {
        object: ObjectRef::new(
            "FluxInstance",
            metadata["namespace"].as_str()?,
            metadata["name"].as_str()?,
        ),
        reason,
        message: without_credentials(
            message.unwrap_or("the Flux Operator has not reconciled it yet"),
        ),
    })
}

impl fmt::Display for Obstacle {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}: {}", self.object, self.message)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn object(name: &str) -> ObjectRef {
        ObjectRef::new("Kustomization", "flux-system", name)
    }

    #[test]
    fn flux_is_ready_when_all_that_is_declared_or_there_is_ready() {
        use {Reason::*, State::Ready, State::Suspended};
        let declared = [
            ("root", None),
            ("apps", Some("root")),
            ("web", Some("apps")),
        ];
        let declared = declared.map(|(name, parent)| Declared {
            object: object(name),
            parent: parent.map(object),
        });
        for (rows, expected) in [
            (
                vec![],
                vec![("root", Missing), ("apps", Missing), ("web", Missing)],
            ),
            (
                vec![("root", Ready), ("apps", State::Progressing)],
                vec![("apps", Progressing), ("web", Missing)],
            ),
            (
                vec![("root", Ready), ("apps", Ready)],
                vec![("web", NotInRemote)],
            ),
            (vec![("root", Suspended)], vec![]),
            (
                vec![("root", Ready), ("apps", Ready), ("web", Ready)],
                vec![],
            ),
            (
                vec![
                    ("root", Ready),
                    ("apps", State::Waiting),
                    ("web", State::Failed),
                    ("stalled", State::Failed),
                ],
                vec![("stalled", Stalled), ("web", Failed), ("apps", Waiting)],
            ),
        ] {
            let rows = rows.iter().map(|(name, state)| FluxRow {
                object: object(name),
                state: *state,
                revision: String::new(),
                since: None,
                message: String::new(),
            });
            let found = obstacles(
                &declared,
                &rows.collect::<Vec<_>>(),
                &[object("stalled")],
                &[],
            );
            let found: Vec<_> = found
                .iter()
                .map(|it| (&*it.object.name, it.reason))
                .collect();
            assert_eq!(found, expected);
        }
        assert_eq!(obstacles(&[], &[], &[], &[]).len(), 1, "no objects at all");
    }

    #[test]
    fn an_instance_counts_until_it_is_ready_with_its_newest_settings() {
        for (status, observed, expected) in [
            ("True", 2, None),
            ("True", 1, Some(Reason::Progressing)),
            ("False", 2, Some(Reason::Failed)),
            ("Unknown", 2, Some(Reason::Waiting)),
        ] {
            let instance = json!({
                "metadata": {"namespace": "a", "name": "b", "generation": 2},
                "status": {"conditions": [{"type": "Ready", "status": status, "observedGeneration": observed}]},
            });
            assert_eq!(of_instance(&instance).map(|it| it.reason), expected);
        }
    }
}
