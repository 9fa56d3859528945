//! Describes the progress of applying NixosConfigurations. Performs no I/O.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use nico_api::NixosConfiguration;
use nico_api::nixos_configuration::{Attempt, Step};

/// Counts the machines at each step, largest group first: "197 copying, 3 building".
pub(super) fn summary<'a>(
    configurations: impl Iterator<Item = &'a NixosConfiguration>,
) -> Option<String> {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    let in_progress = configurations
        .filter_map(attempt)
        .filter(|it| it.outcome.is_none());
    for step in in_progress.filter_map(|attempt| attempt.step) {
        *counts.entry(participle(step)).or_default() += 1;
    }
    let mut counts = Vec::from_iter(counts);
    counts.sort_by_key(|(_, count)| Reverse(*count));
    let counts = counts.iter().map(|(step, count)| format!("{count} {step}"));
    Some(Vec::from_iter(counts).join(", ")).filter(|summary| !summary.is_empty())
}

/// Extends the message of the `Ready` condition with the attempt's progress, or replaces it with
/// the full error if the condition's message was truncated.
pub(super) fn details(configuration: &NixosConfiguration, message: &str) -> String {
    let is_truncation_of = |full: &str| {
        message
            .split_once('…')
            .is_some_and(|(head, _)| full.starts_with(head))
    };
    match attempt(configuration) {
        Some(Attempt {
            progress: Some(progress),
            ..
        }) => format!("{message}: {progress}"),
        Some(Attempt {
            message: Some(full),
            ..
        }) if is_truncation_of(full) => full.clone(),
        _ => message.to_owned(),
    }
}

fn attempt(configuration: &NixosConfiguration) -> Option<&Attempt> {
    configuration.status.as_ref()?.last_attempt.as_ref()
}

fn participle(step: Step) -> &'static str {
    match step {
        Step::Source | Step::Files | Step::Evaluate => "evaluating",
        Step::Build => "building",
        Step::Install => "installing",
        Step::Copy => "copying",
        Step::Activate | Step::Confirm | Step::Record => "activating",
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
    fn the_progress_of_two_hundred_machines_is_summarized_in_one_line() {
        let [copy, build] = ["Copy", "Build"].map(|step| attempting(&json!({"step": step})));
        let finished = attempting(&json!({"step": "Build", "outcome": "Failed"}));
        let all = repeat_n(&build, 3)
            .chain(repeat_n(&copy, 197))
            .chain([&finished]);
        assert_eq!(summary(all).unwrap(), "197 copying, 3 building");
        assert_eq!(summary([&build].into_iter()).unwrap(), "1 building");
        assert_eq!(summary([&finished].into_iter()), None);
    }

    #[test]
    fn an_error_that_was_truncated_in_the_condition_is_shown_in_full() {
        let error = "a line of the log\n".repeat(500);
        let failed = attempting(&json!({"message": error}));
        assert_eq!(details(&failed, &abridge(error.clone(), 4096)), error);
        assert_eq!(details(&failed, "Git is unreachable"), "Git is unreachable");
    }
}
