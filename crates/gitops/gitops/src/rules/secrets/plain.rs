//! Plain values in Secrets.

use crate::finding::{Finding, Severity};
use crate::kustomize::Object;
use crate::load::Repository;
use crate::rules::{Context, Rule};

use super::encryption::is_encrypted;
use super::exposure::{exposed, listed};

/// An unencrypted Secret.
pub static SEC002: Rule = Rule {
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
pub fn check(context: &Context<'_>) -> Vec<Finding> {
    let secrets = context.graph.of_kind("", "Secret");
    secrets
        .filter_map(|secret| plain(context.repository, secret))
        .collect()
}

fn plain(repository: &Repository, secret: &Object) -> Option<Finding> {
    let is_placeholder = secret.metadata("annotations", PLACEHOLDER) == Some("true");
    if is_placeholder || secret.is_generated() || is_encrypted(&secret.node) {
        return None;
    }
    let (field, keys) = exposed(repository, &secret.node).into_iter().next()?;
    let message = format!(
        "`{}` of the Secret has values that are not encrypted",
        field.key
    );
    let fix = format!(
        "encrypt the Secret with SOPS or use an ExternalSecret, and rotate {}",
        listed(&keys)
    );
    Some(
        Finding::new(&SEC002, field.key_at, message)
            .about(secret)
            .fix(fix),
    )
}
