//! The signs that a plain value in a Secret is a real credential.

use std::sync::LazyLock;

use regex::Regex;

use crate::kustomize;
use crate::pattern::regex;
use crate::secrecy::secret_values;
use crate::yaml::Field;

use super::exposure::is_confidential_key;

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
    regex(
        r"^(dummy|fake|example|sample|your|replace)([-_ ]|$)|^value$|placeholder|(change|replace)[-_ ]?(me|this|it)([-_ ]|$)",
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

fn sign(key: &str, text: &str) -> Option<Sign> {
    let mut words =
        text.split(|letter: char| !letter.is_ascii_alphanumeric() && !"+/".contains(letter));
    if text.contains("PRIVATE KEY") || words.any(is_random) {
        return Some(Sign::Generated);
    }
    let mut lines = text
        .lines()
        .map(str::trim)
        .filter(|line| !line.starts_with("# ") && !SAMPLE.is_match(&line.to_lowercase()));
    lines
        .any(|line| is_confidential_key(key) || NAMED.is_match(line))
        .then_some(Sign::Named)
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
        ] {
            assert_eq!(sign(key, text), expected, "{key}: {text}");
        }
    }
}
