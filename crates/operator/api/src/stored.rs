//! Reads the records that NICO stores as JSON in annotations.
//!
//! A record is absent, valid or unreadable. Each [`Kind`] declares what NICO does about an unreadable one.

use std::collections::BTreeMap;

use serde::de::DeserializeOwned;

use crate::labels;

/// The content of an annotation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Stored<T> {
    /// The annotation is not set.
    Absent,
    /// The annotation has a valid record.
    Valid(T),
    /// The annotation has something else.
    Unreadable(Unreadable),
}

/// An annotation whose value is not valid.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unreadable {
    /// The annotation's name.
    pub annotation: &'static str,
    /// The parser's error.
    pub cause: String,
}

/// A type that is stored in an annotation.
pub trait Record: DeserializeOwned {
    /// The annotation, and the effect of damage to it.
    const KIND: Kind;

    /// Checks what the JSON alone does not.
    ///
    /// # Errors
    /// With the cause.
    fn validate(&self) -> Result<(), String> {
        Ok(())
    }
}

impl<T: Record> Stored<T> {
    /// Reads the record from the annotations of an object.
    pub fn read(annotations: &BTreeMap<String, String>) -> Self {
        Self::parse(annotations.get(T::KIND.annotation()).map(String::as_str))
    }

    /// Reads the record from the value of its annotation.
    pub fn parse(text: Option<&str>) -> Self {
        let Some(text) = text else {
            return Self::Absent;
        };
        let parsed = serde_json::from_str::<T>(text).map_err(|error| error.to_string());
        match parsed.and_then(|record| record.validate().map(|()| record)) {
            Ok(record) => Self::Valid(record),
            Err(cause) => Self::Unreadable(Unreadable {
                annotation: T::KIND.annotation(),
                cause,
            }),
        }
    }

    /// The record, if it is valid.
    pub fn valid(self) -> Option<T> {
        match self {
            Self::Valid(record) => Some(record),
            Self::Absent | Self::Unreadable(_) => None,
        }
    }

    /// The error, if the record is unreadable.
    pub fn unreadable(self) -> Option<Unreadable> {
        match self {
            Self::Unreadable(error) => Some(error),
            Self::Absent | Self::Valid(_) => None,
        }
    }
}

/// What NICO does about an unreadable record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OnDamage {
    /// NICO keeps the annotation, begins no change, and gives this advice.
    Block(&'static str),
    /// The record counts as absent, which is safe for this reason.
    Ignore(&'static str),
}

macro_rules! kinds {
    ($($kind:ident in $annotation:ident => $on_damage:expr,)*) => {
        /// The records.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Kind {
            $(#[doc = concat!("See [`labels::", stringify!($annotation), "`].")] $kind,)*
        }

        impl Kind {
            /// Every record.
            pub const ALL: &[Self] = &[$(Self::$kind,)*];

            /// The name of the annotation.
            pub fn annotation(self) -> &'static str {
                match self { $(Self::$kind => labels::$annotation,)* }
            }

            /// What NICO does if the record is unreadable.
            pub fn on_damage(self) -> OnDamage {
                use OnDamage::{Block, Ignore};
                match self { $(Self::$kind => $on_damage,)* }
            }
        }
    };
}

const CORRECT: &str = "Correct or remove the annotation. No healthy node is changed until then.";

kinds! {
    PreviousSpec in PREVIOUS_SPEC => Block(CORRECT),
    FailedRollout in FAILED_ROLLOUT => Block(CORRECT),
    HealthCheck in HEALTH_CHECK => Block(CORRECT),
    Watch in WATCH => Block(CORRECT),
    ManagedSettings in MANAGED_SETTINGS => Block(CORRECT),
    PowerSwitch in POWER_SWITCH => Block(CORRECT),
    Remediation in REMEDIATION => Block(CORRECT),
    Rollback in ROLLBACK => Block(
        "Run `nico rollback` with `--to` and the commit to keep, or remove the annotation to deploy the newest one."
    ),
    Restore in RESTORE => Block(
        "Reinstall the machine if its etcd data is from before the last restore. Then remove the annotation, and the label of the same name."
    ),
    Stop in STOP => Block(
        "Switch all hosts on, and remove the annotation. Nothing is changed or repaired until then."
    ),
    UpdateSeconds in UPDATE_SECONDS => Ignore("the durations are only displayed"),
    SupersededUpdate in SUPERSEDED_UPDATE => Ignore("a rollback undoes only the last update"),
    Boot in BOOT => Ignore("the machine still has to be identified and accepted"),
    GateRun in GATE_RUN => Ignore("the Job opens no gate, and is replaced"),
    Restart in RESTART => Ignore("as after a cancellation, no further node is restarted"),
    Override in OVERRIDE => Ignore("the windows and the gates apply"),
    ApprovedSettings in APPROVED_SETTINGS => Ignore("the change waits for a new approval"),
    SyncedFields in SYNCED_FIELDS => Ignore("the next sync removes nothing, and writes a new record"),
}

impl Kind {
    /// The advice for a message that names a damaged annotation.
    pub fn advice_for(message: &str) -> &'static str {
        let is_named = |kind: &&Self| message.split(' ').any(|word| word == kind.annotation());
        match Self::ALL.iter().find(is_named).map(|it| it.on_damage()) {
            Some(OnDamage::Block(advice)) => advice,
            // Annotations with a time or a number block as well.
            Some(OnDamage::Ignore(_)) | None => CORRECT,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    #[test]
    fn every_json_annotation_has_a_kind() {
        let items = include_str!("labels.rs").split("\n\n");
        let json = items.filter(|item| item.contains("JSON"));
        let mut documented = Vec::from_iter(json.filter_map(|item| item.rsplit('"').nth(1)));
        let mut declared = Vec::from_iter(Kind::ALL.iter().map(|it| it.annotation()));
        documented.sort_unstable();
        declared.sort_unstable();
        assert_eq!(documented, declared);
    }

    /// Collects the statements outside tests that parse an annotation as JSON.
    fn find_readers(path: &Path, readers: &mut Vec<String>) {
        let name = path.file_name().unwrap().to_str().unwrap();
        if name.contains("tests") || name == "stored.rs" {
            return;
        }
        if path.is_dir() {
            for entry in path.read_dir().unwrap() {
                find_readers(&entry.unwrap().path(), readers);
            }
        } else if path.extension().is_some_and(|it| it == "rs") {
            let text = std::fs::read_to_string(path).unwrap();
            let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap();
            let statements = code.split([';', '{', '}']);
            let parsers =
                statements.filter(|it| it.contains("from_str(") || it.contains("from_str::"));
            let found = parsers.filter(|it| it.contains("annotations"));
            readers.extend(found.map(|it| format!("{name}: {}", it.trim())));
        }
    }

    #[test]
    fn no_other_module_parses_an_annotation_as_json() {
        let crates = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2);
        let mut readers = vec![];
        for directory in ["operator", "cli"] {
            find_readers(&crates.unwrap().join(directory), &mut readers);
        }
        assert!(readers.is_empty(), "use `Stored`: {readers:#?}");
    }
}
