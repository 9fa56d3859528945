//! Tells the values of a Secret that are confidential from those that are only settings.

use std::net::IpAddr;
use std::sync::LazyLock;

use regex::Regex;

use crate::load::Repository;
use crate::pattern::regex;
use crate::secrecy::{is_harmless, is_reference, secret_values, sounds_secret};
use crate::yaml::{Field, Node};

/// The last words of keys whose values name something, as in `DB_HOST` or `tenantId`.
const NAMING: &str = "account address bucket cidr class cluster database db dbname dir domain email endpoint env \
    environment host hostname id image ip issuer level mode name namespace path port project provider realm region \
    registry repository schema server tag timezone type tz user username version zone";

/// The last words of keys whose values are confidential in any form.
const CONFIDENTIAL: &str = "auth credential credentials pin psk pw pwd salt";

/// The last words of keys whose values describe a credential.
const ABOUT: &str = "algorithm authentication enabled endpoint expiration expiry file header length lifetime method \
    mode name namespace path policy ttl type uri url";

const SWITCHES: &str = "disabled enabled false no none null off on true yes";

/// A name or a path: one short line.
static NAME: LazyLock<Regex> = LazyLock::new(|| regex(r"^[A-Za-z0-9 ._@/:,+-]{1,160}$"));

/// A small number, a duration or an absolute path.
static AMOUNT_OR_PATH: LazyLock<Regex> =
    LazyLock::new(|| regex(r"^([0-9]{1,5}(ms|[smhd])?|(/[a-z0-9_.-]{1,15})+/?)$"));

/// A host name, or a URL that has no place for a password or a token. The path of a web address can be a token.
static ADDRESS: LazyLock<Regex> = LazyLock::new(|| {
    let host = "[a-z0-9.-]+(:[0-9]+)?";
    let database = "(postgres|postgresql|mysql|mariadb)://([A-Za-z0-9_.-]+@)?";
    let other = r"(amqps?|ldaps?|mongodb|mongodb\+srv|rediss?|s3)://";
    let rest = r"(/[A-Za-z0-9_./-]*)?(\?(ssl|sslmode|tls)=[a-z-]+)?";
    regex(&format!(
        r"^(([a-z0-9-]+\.)+[a-z]+(:[0-9]+)?|https?://{host}/?|(jdbc:)?({database}|{other}){host}{rest})$"
    ))
});

/// The keys of the confidential plain values in `data` or `stringData` of a Secret, by field.
pub(super) fn exposed<'a>(
    repository: &Repository,
    secret: &'a Node,
) -> Vec<(&'a Field, Vec<&'a str>)> {
    let fields = ["data", "stringData"].into_iter();
    let fields: Vec<_> = fields.filter_map(|key| secret.field(key)).collect();
    let has_reference = fields
        .iter()
        .copied()
        .flat_map(secret_values)
        .any(|(_, text)| is_reference(&text));
    // The file has the variable, not the value that the build has put in its place.
    let is_variable = |value: &Field| {
        let at = value.node.at;
        let text = &repository.sources.get(at.file).text;
        let written = text.get(at.start as usize..at.end as usize);
        written.is_some_and(|written| written.contains("${"))
    };
    // Beside references, other values are settings, unless their keys say otherwise.
    let is_exposed = |key: &str, text: &str, value: &Field| {
        text.contains("PRIVATE KEY")
            || !is_harmless(key, text)
                && !is_variable(value)
                && (sounds_secret(key) || !has_reference)
                && !is_setting(key, text)
    };
    let mut found = Vec::new();
    for field in fields {
        let values = secret_values(field).zip(field.node.fields());
        let values = values.filter(|((key, text), value)| is_exposed(key, text, value));
        let keys: Vec<&str> = values.map(|((key, _), _)| key).collect();
        if !keys.is_empty() {
            found.push((field, keys));
        }
    }
    found
}

/// The first keys, for a sentence.
pub(super) fn listed(keys: &[&str]) -> String {
    nico_terminal::text::list(keys.iter().map(|key| format!("`{key}`")), 3)
}

/// True if the key or the form of a value shows that it gives no access to anything.
pub(super) fn is_setting(key: &str, text: &str) -> bool {
    if is_switch(text) {
        return true;
    }
    let word = last_word(key);
    // `SECRET_DOMAIN` is a variable from a Secret, and `secretName` names one.
    let plain = key.to_lowercase().replace('_', "");
    let plain = plain.strip_suffix("secretname").map(|_| "name");
    let variable = key.strip_prefix("SECRET_").filter(|_| word != "id");
    if is_confidential_key(plain.or(variable).unwrap_or(key)) {
        return false;
    }
    let address = text.split_once('/').map_or(text, |(address, _)| address);
    let has_login =
        text.contains("://") || text.contains('@') && text.contains(':') && word != "image";
    address.parse::<IpAddr>().is_ok()
        || ADDRESS.is_match(text)
        || AMOUNT_OR_PATH.is_match(text)
        || !has_login && is_among(&word, NAMING) && NAME.is_match(text)
}

/// True for a value that turns something on or off.
pub(super) fn is_switch(text: &str) -> bool {
    is_among(&text.to_lowercase(), SWITCHES)
}

/// True if a key says that its value is the public half of a key pair.
pub(super) fn is_public_key(key: &str) -> bool {
    let key = key.to_lowercase().replace(['_', '-', '.'], "");
    ["publickey", "pubkey", "sitekey"]
        .iter()
        .any(|end| key.ends_with(end))
}

/// True if a key says that its value is a credential, and not a setting for one, as `PASSWORD_FILE` is.
pub(super) fn names_credential(key: &str) -> bool {
    is_confidential_key(key) && !is_public_key(key) && !is_among(&last_word(key), ABOUT)
}

/// True if a key suggests that its value is confidential.
fn is_confidential_key(key: &str) -> bool {
    sounds_secret(key) || is_among(&last_word(key), CONFIDENTIAL)
}

fn is_among(word: &str, words: &str) -> bool {
    words.split(' ').any(|known| known == word)
}

/// The last word of `snake_case`, `kebab-case` or `camelCase`, in lower case.
fn last_word(key: &str) -> String {
    let part = key.rsplit(['_', '-', '.']).next().unwrap_or(key);
    let mut pairs = part.as_bytes().windows(2);
    let hump = pairs.rposition(|pair| pair[0].is_ascii_lowercase() && pair[1].is_ascii_uppercase());
    part[hump.map_or(0, |index| index + 1)..].to_ascii_lowercase()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_setting_gives_no_access() {
        for (key, text, expected) in [
            ("tenantId", "7d1c0c1e-0000-4000-8000-000000000000", true),
            ("DB_NAME", "ledger", true),
            ("SIDECAR_IMAGE", "registry.example/a:v1", true),
            ("USE_AUTH", "true", true),
            ("upstream", "192.0.2.0/24", true),
            ("upstream", "db.default.svc:5432", true),
            ("uri", "postgresql://app@db:5432/app?sslmode=require", true),
            ("uri", "https://id.example/", true),
            ("SYNC_PERIOD", "12h", true),
            ("SECRET_DOMAIN", "home.example", true),
            ("SECRET_MEDIA", "/mnt/media", true),
            ("app_secret_name", "ledger", true),
            ("SECRET_KEY", "home.example", false),
            ("pin", "1234", false),
            ("uri", "postgresql://app:hunter2@db/app", false),
            ("uri", "postgresql://db/app?password=hunter2", false),
            ("uri", "redis://hunter2@cache", false),
            ("endpoint", "https://chat.example/hooks/abc", false),
            ("endpoint", "https://abc@errors.example", false),
            ("database", "app:hunter2@db/app", false),
            ("secret_id", "7d1c0c1e", false),
            ("pwd", "correct.horse", false),
            ("valid", "hunter2", false),
        ] {
            assert_eq!(is_setting(key, text), expected, "{key}: {text}");
        }
    }
}
