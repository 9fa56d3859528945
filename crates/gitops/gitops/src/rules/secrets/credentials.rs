//! The signs that a plain value in a Secret is a real credential.

use std::sync::LazyLock;

use regex::Regex;

use crate::kustomize;
use crate::pattern::regex;
use crate::secrecy::{is_harmless, is_stand_in, secret_values};
use crate::yaml::{Field, Node};

use super::exposure::{is_public_key, is_setting, is_switch, names_credential};

/// A sign of a credential, in ascending order of strength.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Sign {
    /// Its key, or the text around it, says so.
    Named,
    /// It is a private key or a random token.
    Generated,
}

/// A login or a webhook in a URL, a password hash, or the setting of a credential in a file.
static NAMED: LazyLock<Regex> = LazyLock::new(|| {
    regex(
        r#"(?i-u)://[!-.0-~]+@|https?://[!-~]*hook|:\$[a-z0-9]+\$|:[!-~]+@|(passw(or)?d|pwd|pass|secret|token|key|auth)["']?[ \t]*[:=][ \t]*["']?[a-z0-9+/]"#,
    )
});

/// A value that says of itself that it is not the real one.
static SAMPLE: LazyLock<Regex> = LazyLock::new(|| {
    regex(concat!(
        r"^(dummy|fake|example|sample|your|replace)([-_ ]|$)|placeholder|(change|replace)[-_ ]?(me|this|it)([^a-z]|$)",
        r"|^(my|some)?[-_]?(value|pass|password|secret|token)$|[-_](x{3,}|here)$",
        r"|://[^:@/]*:((my|your)?[-_]?(pass|passwd|password|pwd|secret)|x{3,}|<[^>]+>)@",
    ))
});

/// The place of a secret in a store, as in `azure://vault/name`: a URL without a login, and not for the web.
static STORED: LazyLock<Regex> = LazyLock::new(|| {
    regex(
        r"^(aws[a-z]*|azure[a-z]*|bw|doppler|file|gcp[a-z]*|gopass|infisical|pass|sops|vault)://[^@: ]+$",
    )
});

/// Parts of a text that only look like credentials: certificates, public keys, digests and a rule of sudo.
static PUBLIC: LazyLock<Regex> = LazyLock::new(|| {
    regex(
        r"-----BEGIN [A-Z ]*(CERTIFICATE|PUBLIC KEY)[^-]*-----[^-]*|AAAA(B3Nza|C3Nza|E2VjZ)[A-Za-z0-9+/]*|sha(256|512)[:-][A-Za-z0-9+/]+|age1[a-z0-9]{58}|NOPASSWD:",
    )
});

/// A line with one key and its value, in YAML, JSON, TOML, INI or a shell.
static SETTING: LazyLock<Regex> = LazyLock::new(|| {
    regex(
        r#"^(?:- |export )?["']?([A-Za-z][A-Za-z0-9_.-]*)["']?(?:: +| *= *)["']?([^"' =][^"' ]*)["']?,?$"#,
    )
});

/// The shortest text that counts as a random token.
const TOKEN_BYTES: usize = 16;

/// Directories for tests, examples and clusters on a developer's machine.
const FOR_TESTS: &str = "demo devenv e2e example examples fixtures k3d kind local local-cluster local-clusters \
    local-dev minikube sample samples template templates test testdata tests";

/// Tools for clusters on a developer's machine. They also count as a part of a directory's name, as in `dev-kind`.
const LOCAL_CLUSTERS: [&str; 3] = ["k3d", "kind", "minikube"];

/// The strongest sign of a credential in the [exposed](super::exposure::exposed) values of a Secret.
pub(super) fn strongest(exposed: &[(&Field, Vec<&str>)]) -> Option<Sign> {
    let values = exposed
        .iter()
        .flat_map(|(field, keys)| secret_values(field).filter(move |(key, _)| keys.contains(key)));
    values.filter_map(|(key, text)| sign(key, &text)).max()
}

/// True if a document of any form has a value with a sign of a credential. `key` is that of the node.
pub(super) fn has_credential(key: &str, node: &Node) -> bool {
    let is_credential =
        |text: &str| !is_harmless(key, text) && !is_setting(key, text) && sign(key, text).is_some();
    node.scalar_text().is_some_and(is_credential)
        || node.items().iter().any(|item| has_credential(key, item))
        || node
            .fields()
            .iter()
            .any(|it| has_credential(&it.key, &it.node))
}

fn sign(key: &str, text: &str) -> Option<Sign> {
    if text.contains("PRIVATE KEY") {
        return Some(Sign::Generated);
    }
    let text = PUBLIC.replace_all(text, " ");
    let lines = text.lines().map(str::trim);
    let is_named = names_credential(key);
    let is_file = !is_named || text.contains('\n');
    let lines = Vec::from_iter(lines.filter(|line| !(is_file && is_public_setting(line))));
    let is_break = |letter: char| !letter.is_ascii_alphanumeric() && !"+/".contains(letter);
    let mut words = lines.iter().flat_map(|line| line.split(is_break));
    if !is_public_key(key) && words.any(is_random) {
        return Some(Sign::Generated);
    }
    let mut lines = lines
        .into_iter()
        .filter(|line| !line.starts_with("# ") && !is_sample(line));
    lines
        .any(|line| is_named && !is_switch(line) || NAMED.is_match(line))
        .then_some(Sign::Named)
}

/// True for a value that stands for another one, or is too short to be a credential.
fn is_sample(value: &str) -> bool {
    value.chars().filter(|it| it.is_alphanumeric()).count() < 3
        || SAMPLE.is_match(&value.to_lowercase())
        || STORED.is_match(value)
}

/// True for a line of a configuration file that sets something which gives no access.
fn is_public_setting(line: &str) -> bool {
    SETTING.captures(line).is_some_and(|found| {
        let (key, value) = (&found[1], &found[2]);
        !NAMED.is_match(value)
            && (is_switch(value)
                || is_public_key(key)
                || is_stand_in(value)
                || is_setting(key, value)
                || !is_random(value) && is_sample(value))
    })
}

/// True for a long word in which digits, small and capital letters alternate more often than in a name.
fn is_random(word: &str) -> bool {
    let class = |byte: u8| (byte.is_ascii_digit(), byte.is_ascii_uppercase());
    let pairs = word.as_bytes().windows(2);
    let changes = pairs
        .filter(|pair| class(pair[0]) != class(pair[1]))
        .count();
    word.len() >= TOKEN_BYTES
        && word.contains(|it: char| it.is_ascii_digit())
        && changes * 4 >= word.len()
}

/// True if a directory of the path, or a part of the file's name as in `secret.example.yaml`, is for tests.
pub(super) fn is_for_tests(path: &str) -> bool {
    let is_sample = |name: &str| {
        ["-example", "-sample", "-template"]
            .iter()
            .any(|end| name.ends_with(end))
    };
    let (folder, file) = kustomize::split_path(path);
    let mut names = path.split(['/', '.']);
    let mut words = folder.split(['/', '-', '_']);
    names.any(|name| FOR_TESTS.split(' ').any(|known| known == name))
        || words.any(|word| LOCAL_CLUSTERS.contains(&word))
        || file.split('.').any(is_sample)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_credential_shows_in_its_key_or_its_form() {
        let (named, generated) = (Some(Sign::Named), Some(Sign::Generated));
        for (key, text, expected) in [
            ("password", "hunter2", named),
            ("db_pwd", "correct horse", named),
            ("uri", "redis://hunter2@cache", named),
            ("dsn", "app:hunter2@db/app", named),
            ("users", "admin:$apr1$a$b", named),
            ("config.yaml", "smtp:\n  password: hunter2\n", named),
            ("anything", "4f9a1c07be52d8e3a6b0", generated),
            ("anything", "fake-Zq8Lk2Vw9XbT4mRc7Hs", generated),
            ("config.yaml", "smtp:\n  host: mail\n  tls: true\n", None),
            (".dockerconfigjson", r#"{"auths":{}}"#, None),
            ("language", "eng", None),
            ("folder", "/var/lib/postgresql/16/data", None),
            ("password", "dummy-value", None),
            ("token", "please-change-me", None),
            ("password", "CHANGEME!", None),
            ("API_KEY", "-", None),
            ("userdata", "sudo: ALL=(ALL) NOPASSWD:ALL", None),
            ("API_KEY", "live_xxx", None),
            ("password", "password", None),
            ("uri", "postgresql://user:password@db/app", None),
            ("anything", "Zq8Lk2Vw9XbT4mRc7Hs==", generated),
            ("password", "user=hunter2", named),
            ("password", "azure://home/git-login", None),
            ("disable-password-authentication", "yes", None),
            ("PASSWORD_POLICY", "strict", None),
            ("TOKEN_URL", "https://id.example/oauth/grant", None),
            ("TOKEN_URL", "https://app:hunter2@id.example", named),
            ("PEER_PUBLIC_KEY", "Zq8Lk2Vw9XbT4mRc7Hs=", None),
            ("userdata", "ssh_pwauth: false\npassword: no\n", None),
            (
                "userdata",
                "login key 'AAAAC3NzaC1lZDI1NTE5Zq8Lk2Vw9'",
                None,
            ),
            ("userdata", "lock_passwd: false\npasswd: hunter2", named),
            ("app.ini", "client_id = Zq8Lk2Vw9XbT4mRc7Hs", None),
            ("app.ini", "client_secret = Zq8Lk2Vw9XbT4mRc7Hs", generated),
            ("app.yaml", "run: web@sha256:4f9a1c07be52d8e3a6b0", None),
        ] {
            assert_eq!(sign(key, text), expected, "{key}: {text}");
        }
    }
}
