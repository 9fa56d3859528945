//! Progress of applies: of one configuration, and of many in one line. Pure.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use nico_api::NixosConfiguration;
use nico_api::nixos_configuration::{Attempt, Step};

/// How many machines are at which step, the most first: "197 are being copied to, 3 built".
pub(super) fn summary<'a>(
    configurations: impl Iterator<Item = &'a NixosConfiguration>,
) -> Option<String> {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    let under_way = configurations
        .filter_map(attempt)
        .filter(|it| it.outcome.is_none());
    for step in under_way.filter_map(|attempt| attempt.step) {
        *counts.entry(participle(step)).or_default() += 1;
    }
    let mut counts = Vec::from_iter(counts);
    counts.sort_by_key(|(_, count)| Reverse(*count));
    let ((most, count), others) = counts.split_first()?;
    let verb = if *count == 1 { "is" } else { "are" };
    let others: String = others
        .iter()
        .map(|(what, count)| format!(", {count} {what}"))
        .collect();
    Some(format!("{count} {verb} being {most}{others}"))
}

/// The message of the condition `Ready` with the progress of the attempt, or its whole error where the
/// condition had no room for it.
pub(super) fn details(configuration: &NixosConfiguration, message: &str) -> String {
    let abridges = |whole: &str| {
        message
            .split_once('…')
            .is_some_and(|(head, _)| whole.starts_with(head))
    };
    match attempt(configuration) {
        Some(Attempt {
            progress: Some(progress),
            ..
        }) => format!("{message}: {progress}"),
        Some(Attempt {
            message: Some(whole),
            ..
        }) if abridges(whole) => whole.clone(),
        _ => message.to_owned(),
    }
}

fn attempt(configuration: &NixosConfiguration) -> Option<&Attempt> {
    configuration.status.as_ref()?.last_attempt.as_ref()
}

fn participle(step: Step) -> &'static str {
    match step {
        Step::Source | Step::Files | Step::Evaluate => "evaluated",
        Step::Build => "built",
        Step::Install => "installed",
        Step::Copy => "copied to",
        Step::Activate | Step::Confirm | Step::Record => "activated",
    }
}

#[cfg(test)]
mod tests {
    use std::iter::repeat_n;

    use nico_terminal::text::abridge;
    use serde_json::{Value, json};

    use super::*;

    fn attempting(attempt: &Value) -> NixosConfiguration {
        let status = serde_json::from_value(json!({"lastAttempt": attempt})).unwrap();
        NixosConfiguration {
            status,
            ..NixosConfiguration::default()
        }
    }

    #[test]
    fn two_hundred_machines_fit_into_one_line() {
        let [copy, build] = ["Copy", "Build"].map(|step| attempting(&json!({"step": step})));
        let ended = attempting(&json!({"step": "Build", "outcome": "Failed"}));
        let all = repeat_n(&build, 3)
            .chain(repeat_n(&copy, 197))
            .chain([&ended]);
        assert_eq!(summary(all).unwrap(), "197 are being copied to, 3 built");
        assert_eq!(summary([&build].into_iter()).unwrap(), "1 is being built");
        assert_eq!(summary([&ended].into_iter()), None);
    }

    #[test]
    fn an_error_that_a_condition_abridged_is_shown_whole() {
        let error = "a line of the log\n".repeat(500);
        let failed = attempting(&json!({"message": error}));
        assert_eq!(details(&failed, &abridge(error.clone(), 4096)), error);
        assert_eq!(
            details(&failed, "Git does not answer"),
            "Git does not answer"
        );
    }
}
