//! Findings: rule, severity, location, object, message, consequence, fix.

use std::fmt;

use crate::catalogue::Rule;
use crate::certainty::{Certainty, Doubt};
use crate::source::Location;

pub use crate::catalogue::Severity;

/// One mistake in the repository.
#[derive(Clone, Debug)]
pub struct Finding {
    /// The violated rule.
    pub rule: &'static Rule,
    /// The severity of this finding.
    pub severity: Severity,
    /// Whether the files prove it. This limits the severity.
    pub certainty: Certainty,
    /// True for information that is a warning in the change that introduces it.
    pub is_warning_if_new: bool,
    /// The place to edit.
    pub location: Location,
    /// The object, with its namespace after the build.
    pub object: Option<ObjectName>,
    /// The mistake: one sentence.
    pub message: String,
    /// Its consequence: one sentence.
    pub consequence: String,
    /// Its fix.
    pub fix: String,
}

/// Kind, namespace and name of an object, as in `Deployment apps/web`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ObjectName {
    /// The kind, without its group.
    pub kind: String,
    /// The namespace; empty for cluster-scoped objects.
    pub namespace: String,
    /// The name.
    pub name: String,
}

impl Finding {
    /// A finding with the rule's own severity, consequence and fix.
    pub fn new(rule: &'static Rule, location: Location, message: impl Into<String>) -> Self {
        Self {
            rule,
            severity: rule.severity,
            certainty: Certainty::Proven,
            is_warning_if_new: false,
            location,
            object: None,
            message: message.into(),
            consequence: rule.consequence.to_owned(),
            fix: rule.fix.to_owned(),
        }
    }

    /// Sets the object.
    #[must_use]
    pub fn about(mut self, object: impl Into<ObjectName>) -> Self {
        self.object = Some(object.into());
        self
    }

    /// Marks the finding as depending on something that the files do not show, which limits its severity.
    #[must_use]
    pub(crate) fn unproven(mut self, doubt: Doubt) -> Self {
        self.certainty = Certainty::Unproven(doubt);
        self.is_warning_if_new = self.severity.min(self.certainty.ceiling()) == Severity::Warning;
        self.severity = Severity::Info;
        self.consequence = format!("{}, unless {}", self.consequence, doubt.exception());
        self
    }

    /// Replaces the rule's severity, within the limit that the certainty sets.
    #[must_use]
    pub fn severity(mut self, severity: Severity) -> Self {
        self.severity = severity.min(self.certainty.ceiling());
        self.is_warning_if_new = false;
        self
    }

    /// Marks a finding that stops no running cluster, but is rarely intended. It is information in a repository that
    /// has worked with it, and a warning in the change that introduces it.
    #[must_use]
    pub(crate) fn warning_if_new(mut self) -> Self {
        self.severity = Severity::Info;
        self.is_warning_if_new = true;
        self
    }

    /// Replaces the rule's fix.
    #[must_use]
    pub fn fix(mut self, fix: impl Into<String>) -> Self {
        self.fix = fix.into();
        self
    }

    /// Replaces the rule's consequence.
    #[must_use]
    pub fn consequence(mut self, consequence: impl Into<String>) -> Self {
        self.consequence = consequence.into();
        self
    }
}

impl fmt::Display for ObjectName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} ", self.kind)?;
        if !self.namespace.is_empty() {
            write!(formatter, "{}/", self.namespace)?;
        }
        formatter.write_str(&self.name)
    }
}
