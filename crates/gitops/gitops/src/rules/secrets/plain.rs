//! Plain values in Secrets.

use crate::certainty::Doubt;
use crate::finding::{Finding, Severity};
use crate::kustomize::Object;
use crate::rules::{Context, Rule};

use super::credentials::{Sign, is_for_tests, strongest};
use super::encryption::is_encrypted;
use super::exposure::{exposed, listed};

/// An unencrypted Secret.
pub(crate) static SEC002: Rule = Rule {
    id: "SEC002",
    title: "the values of a Secret are encrypted, or not in Git",
    severity: Severity::Error,
    consequence: "everybody who can read the repository has the secret, and its history keeps it",
    fix: "encrypt it with SOPS or use an ExternalSecret, and rotate the secret",
    page: include_str!("../pages/SEC002.md"),
};

/// The annotation of Secrets whose values are placeholders.
const PLACEHOLDER: &str = "nico.homystack.com/placeholder";

/// Checks the rules of this module.
pub(crate) fn check(context: &Context<'_>) -> Vec<Finding> {
    let secrets = context.graph.of_kind("", "Secret");
    secrets
        .filter_map(|secret| plain(context, secret))
        .collect()
}

fn plain(context: &Context<'_>, secret: &Object) -> Option<Finding> {
    let Context {
        repository, graph, ..
    } = context;
    let is_placeholder = secret.metadata("annotations", PLACEHOLDER) == Some("true");
    if is_placeholder || secret.is_generated() || is_encrypted(&secret.node) {
        return None;
    }
    let exposed = exposed(repository, &secret.node);
    let (field, keys) = exposed.first()?;
    let message = format!(
        "`{}` of the Secret has values that are not encrypted",
        field.key
    );
    let fix = format!(
        "encrypt the Secret with SOPS or use an ExternalSecret, and rotate {}",
        listed(keys)
    );
    let finding = Finding::new(&SEC002, field.key_at, message)
        .about(secret)
        .fix(fix);
    let file = secret.node.at.file;
    let is_deployed = graph.applied.contains(&file) && !graph.is_guessed(&finding);
    Some(match strongest(&exposed) {
        None => finding.unproven(Doubt::NotConfidential),
        Some(Sign::Generated) if is_deployed => finding,
        Some(_) if is_for_tests(repository.path(file)) => finding.unproven(Doubt::TestData),
        Some(_) => finding,
    })
}
