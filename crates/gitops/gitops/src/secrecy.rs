//! Confidential values, told from references, placeholders and public keys.

use std::sync::LazyLock;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use regex::Regex;

use crate::pattern::regex;
use crate::yaml::Field;

/// Variables, templates, and the references of 1Password, vals, Vault and argocd-vault-plugin.
static REFERENCE: LazyLock<Regex> = LazyLock::new(|| {
    regex(
        r"(?-u:\b)(op|bws|ref\+[a-z0-9]+|secretref\+[a-z0-9]+)://|\$\{|\{\{.+\}\}|<path:.+>|^(\$\(.+\)|\$[A-Z_][A-Z0-9_]*|vault:.+#.+|ENC\[.+\])$",
    )
});

static PLACEHOLDER: LazyLock<Regex> = LazyLock::new(|| {
    regex(
        r"(?i)^(<[^<>]+>|__.+__|x{3,}|\*{3,}|\.{3}|todo|tbd|dummy|example|redacted|placeholder|(change|replace|fill)[-_ ]?(me|this|in|with.*)|(your|insert)[-_ ].+)$",
    )
});

/// A line of `authorized_keys` or `known_hosts`, or a recipient of age.
static PUBLIC_KEY: LazyLock<Regex> =
    LazyLock::new(|| regex(r"^([^ ]+ )?(ssh|ecdsa|sk)-[^ ]+ AAAA|^age1[a-z0-9]+$"));

/// Keys of the settings that programs read from Secrets.
const SETTINGS: [&str; 12] = [
    "database",
    "email",
    "enableoci",
    "host",
    "insecure",
    "name",
    "port",
    "project",
    "region",
    "type",
    "user",
    "username",
];

/// The keys and decoded values of `data` or `stringData` of a Secret.
pub fn secret_values(data: &Field) -> impl Iterator<Item = (&str, String)> {
    data.node.fields().iter().map(|value| {
        let text = value.node.scalar_text().unwrap_or_default();
        let bytes = BASE64_STANDARD.decode(text.replace('\n', "")).ok();
        let decoded = bytes
            .filter(|_| &*data.key == "data")
            .and_then(|bytes| String::from_utf8(bytes).ok());
        (
            &*value.key,
            decoded.as_deref().unwrap_or(text).trim().to_owned(),
        )
    })
}

/// True if a key suggests a confidential value.
pub(crate) fn sounds_secret(key: &str) -> bool {
    let key = key.to_lowercase();
    ["passw", "private", "secret", "token"]
        .iter()
        .any(|word| key.contains(word))
        || ["key", "pass"].iter().any(|word| key.ends_with(word))
}

/// True if another program puts the secret in place of this text.
pub(crate) fn is_reference(text: &str) -> bool {
    REFERENCE.is_match(text)
}

/// True for references and placeholders.
pub fn is_stand_in(text: &str) -> bool {
    is_reference(text) || PLACEHOLDER.is_match(text)
}

/// True if everybody may read a value.
pub(crate) fn is_harmless(key: &str, text: &str) -> bool {
    if text.contains("PRIVATE KEY") {
        return false;
    }
    let public = [
        "CERTIFICATE",
        "PUBLIC KEY",
        "RSA PUBLIC KEY",
        "PGP PUBLIC KEY",
    ];
    let block = text.strip_prefix("-----BEGIN ").unwrap_or_default();
    let is_repository =
        key == "url" && text.ends_with(".git") && !text.replace("git@", "").contains('@');
    text.lines()
        .all(|line| line.is_empty() || line.starts_with("# ") || PUBLIC_KEY.is_match(line))
        || public.iter().any(|kind| block.starts_with(kind))
        || SETTINGS
            .iter()
            .any(|setting| setting.eq_ignore_ascii_case(key))
        || is_repository
        || is_stand_in(text)
}
