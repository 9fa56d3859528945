//! Keeps build logs and journal lines out of the status, and stores them in a Secret.

use k8s_openapi::api::core::v1::Secret;
use kube::api::{Patch, PatchParams};
use kube::{Api, ResourceExt};
use nico_api::labels::CONFIGURATION_CONTROLLER;
use nico_api::log;
use nico_api::names::StorePath;
use nico_process::Redactor;
use nico_runtime::redaction;

use super::Run;
use crate::nix::host::{Cause, Record};

/// The part of a message that only some users may read, and the text that takes its place.
pub(in super::super) struct Log<'a> {
    pub(in super::super) text: &'a str,
    pub(in super::super) summary: String,
}

impl<'a> Log<'a> {
    /// The output of an activation. It can quote the journal, unless the activation ended before it touched a unit.
    pub(in super::super) fn of(record: &'a Record) -> Option<Self> {
        let is_early = matches!(record.cause, Some(Cause::Refused | Cause::Check));
        (!is_early).then(|| Self {
            text: &record.output,
            summary: String::new(),
        })
    }
}

impl Run<'_> {
    /// Stores the log in a message, and returns the rest. Both are redacted. A log that cannot be redacted or
    /// stored is dropped, so that the failure itself is still recorded.
    pub(super) async fn store_log(&self, message: &str, log: Option<Log<'_>>) -> String {
        let (message, log) = split(&self.redactor.redact(message), log, &self.redactor);
        let Some(redactor) = self.redactor_of_namespace().await else {
            return message;
        };
        let message = redactor.redact(&message);
        if !log.is_empty() {
            let log = redact_lines(&redactor, &log);
            self.store(log::secret(self.configuration, &message, &log))
                .await;
        }
        message
    }

    /// Stores the log of the successful build of `system`, in the same way.
    pub(super) async fn store_build_log(&self, system: &StorePath, log: Option<String>) {
        if let Some(log) = log
            && let Some(redactor) = self.redactor_of_namespace().await
        {
            let log = redact_lines(&redactor, &self.redactor.redact(&log));
            self.store(log::build_secret(self.configuration, system.as_str(), &log))
                .await;
        }
    }

    async fn redactor_of_namespace(&self) -> Option<Redactor> {
        let namespace = self.configuration.namespace().unwrap_or_default();
        let listed =
            redaction::of_namespace(&self.reconciler.context.client, &namespace, log::LABEL).await;
        let warn =
            |error: &kube::Error| tracing::warn!(%error, "cannot list the Secrets to redact a log");
        listed.inspect_err(warn).ok()
    }

    async fn store(&self, secret: Secret) {
        let (name, namespace) = (secret.name_any(), secret.namespace().unwrap_or_default());
        let secrets: Api<Secret> =
            Api::namespaced(self.reconciler.context.client.clone(), &namespace);
        let parameters = PatchParams::apply(CONFIGURATION_CONTROLLER).force();
        if let Err(error) = (secrets.patch(&name, &parameters, &Patch::Apply(secret))).await {
            tracing::warn!(%error, "cannot store a log");
        }
    }
}

fn redact_lines(redactor: &Redactor, log: &str) -> String {
    Vec::from_iter(log.lines().map(|it| redactor.redact_log_line(it))).join("\n")
}

/// Returns a redacted message without its log, and the log. Nix quotes the log of a build after `>`, also in an
/// evaluation that needs one.
fn split(message: &str, log: Option<Log<'_>>, redactor: &Redactor) -> (String, String) {
    if let Some(Log { text, summary }) = log.filter(|it| !it.text.is_empty()) {
        let text = redactor.redact(text);
        let (before, after) = message.split_once(&text).unwrap_or_else(|| {
            let first = message.lines().next();
            (first.unwrap_or_default(), "")
        });
        let before = match summary.is_empty() {
            true => before.trim_end_matches([':', '\n']),
            false => before,
        };
        return ([before, &redactor.redact(&summary), after].concat(), text);
    }
    let (log, rest): (Vec<_>, Vec<_>) =
        (message.lines()).partition(|it| it.trim_start().starts_with('>'));
    (rest.join("\n"), log.join("\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_line_of_a_log_stays_in_the_message() {
        let mut redactor = Redactor::default();
        redactor.add("hunter22");
        for (message, log, summary, expected) in [
            (
                "failed:\nLOG\nadvice",
                Some("a hunter22\nb"),
                "",
                "failed\nadvice",
            ),
            (
                "failed:\nLOG; hint",
                Some("a\nb"),
                "error: c",
                "failed:\nerror: c; hint",
            ),
            ("failed:\nreworded", Some("a\nb"), "", "failed"),
            (
                "failed:\nerror: c\n  > a\nat d",
                None,
                "",
                "failed:\nerror: c\nat d",
            ),
        ] {
            let message = redactor.redact(&message.replace("LOG", log.unwrap_or_default()));
            let summary = summary.to_owned();
            let (rest, log) = split(&message, log.map(|text| Log { text, summary }), &redactor);
            assert_eq!(rest, expected);
            assert!(log.contains('a') && !log.contains("hunter22"), "{log}");
        }
    }
}
