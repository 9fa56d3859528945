//! Violations of schemas that a new version brings.

use nico_gitops::Severity;

use super::{Comparison, keys};
use crate::finding::{Finding, Topic};
use crate::schema::{Problem, Validation};
use crate::tree::Path;

/// The findings, and the keys that the new schema forbids.
pub(super) fn compare(comparison: &Comparison<'_>) -> (Vec<Finding>, Vec<Path>) {
    let upgrade = comparison.release.spec(&["upgrade"]);
    let is_off = upgrade.is_some_and(|upgrade| upgrade.is_set("disableSchemaValidation"));
    let new = Validation::of(&comparison.new);
    let mut findings = Vec::from_iter(new.unchecked.iter().map(Finding::unchecked));
    if new.violations.is_empty() {
        return (findings, Vec::new());
    }
    let old = Validation::of(&comparison.old).violations;
    let defaults = [comparison.old.defaults(), comparison.new.defaults()];
    let mut forbidden = Vec::new();
    for violation in &new.violations {
        let path = &violation.path;
        let mut message = violation.to_string();
        if violation.problem == Problem::Forbidden {
            forbidden.extend((!is_off).then(|| path.clone()));
            message += &keys::hint(path, &defaults);
        }
        let (severity, remark) = if old.contains(violation) {
            (Severity::Info, " (the same as with the pinned version)")
        } else if is_off {
            (
                Severity::Info,
                " (ignored because of `disableSchemaValidation`)",
            )
        } else if violation.problem == Problem::Missing && !comparison.ours.unread.is_empty() {
            (
                Severity::Warning,
                ", unless it is among the values that could not be read",
            )
        } else {
            (Severity::Error, "")
        };
        let finding = Finding::new(severity, Topic::Schema, message + remark);
        findings.push(finding.at(comparison.ours.place(path)));
    }
    (findings, forbidden)
}
