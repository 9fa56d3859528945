//! Plain values in Secrets.

use crate::finding::{Finding, Severity};
use crate::kustomize::Object;
use crate::rules::{Context, Rule};
use crate::secrecy::{is_harmless, is_reference, secret_values, sounds_secret};

use super::encryption::is_encrypted;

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
    secrets.filter_map(plain).collect()
}

fn plain(secret: &Object) -> Option<Finding> {
    let is_placeholder = secret.metadata("annotations", PLACEHOLDER) == Some("true");
    if is_placeholder || secret.is_generated() || is_encrypted(&secret.node) {
        return None;
    }
    let fields = ["data", "stringData"].into_iter();
    let fields: Vec<_> = fields.filter_map(|key| secret.node.field(key)).collect();
    let has_reference = fields
        .iter()
        .flat_map(|field| secret_values(field))
        .any(|(_, text)| is_reference(&text));
    // Beside references, other values are settings, unless their keys say otherwise.
    let is_plain = |(key, text): (&str, String)| {
        !is_harmless(key, &text)
            && (!has_reference || sounds_secret(key) || text.contains("PRIVATE KEY"))
    };
    let field = fields
        .into_iter()
        .find(|field| secret_values(field).any(is_plain))?;
    let message = format!(
        "`{}` of the Secret has values that are not encrypted",
        field.key
    );
    Some(Finding::new(&SEC002, field.key_at, message).about(secret))
}
