//! Values that are never shown: by their place, by the name of their field, or by their looks.

use nico_yaml::Node;

use crate::path::{Path, is_among};

const PLACES: &[&str] = &[
    "machine.ca",
    "machine.pods",
    "machine.registries.config.*.auth",
    "machine.kubelet.credentialProviderConfig",
    "cluster.id",
    "cluster.ca",
    "cluster.aggregatorCA",
    "cluster.etcd.ca",
    "cluster.extraManifestHeaders",
    "*.issuingCA",
    "DiscoveryIdentityConfig",
    "KubeCredentialProviderConfig",
    "KubeEtcdEncryptionConfig",
    "KubeStaticPodConfig.pod",
    "RegistryAuthConfig.username",
];

const FIELDS: &str = "auth content contents data environment headers key kubeconfig manifest";

/// Endings of the names of fields, arguments and variables, in any case.
const ENDINGS: &[&str] = &[
    "token",
    "secret",
    "password",
    "passphrase",
    "credentials",
    "privatekey",
    "presharedkey",
    "apikey",
    "authkey",
    "_key",
];

/// Marks the secrets of a value at a path.
pub(crate) fn mark(node: &mut Node, path: &Path) {
    // For the kubelet, a `key` is that of a taint.
    let is_secret_field =
        is_among(path.last(), FIELDS) && !path.is_within(&["*.*.extraConfig", "KubeletConfig"]);
    if is_secret_field || is_secret_name(path.last()) || path.is(PLACES) {
        return node.visit(&mut |node| node.is_secret = true);
    }
    node.is_secret |= node.text().is_some_and(looks_secret);
    for item in node.items_mut() {
        mark(item, path);
    }
    for (key, value) in node.fields_mut() {
        mark(value, &path.child(key));
    }
}

/// A text with `(secret)` in the place of each secret. Those of up to three bytes stay: they are found in
/// the words of any message.
pub fn redact(text: &str, secrets: &[String]) -> String {
    let mut secrets: Vec<&String> = secrets.iter().filter(|secret| secret.len() > 3).collect();
    // A secret may contain another one.
    secrets.sort_by_key(|secret| std::cmp::Reverse(secret.len()));
    secrets.iter().fold(text.to_owned(), |text, secret| {
        text.replace(*secret, "(secret)")
    })
}

fn is_secret_name(name: &str) -> bool {
    ENDINGS.iter().any(|ending| {
        let start = name.len().saturating_sub(ending.len());
        name.as_bytes()[start..].eq_ignore_ascii_case(ending.as_bytes())
    })
}

/// A private key, a URL with a user, or `NAME=VALUE` of a secret name as in a query or a kernel argument.
fn looks_secret(text: &str) -> bool {
    let has_user = |rest: &str| {
        rest.split('/')
            .next()
            .is_some_and(|host| host.contains('@'))
    };
    text.contains("PRIVATE KEY")
        || text.split("://").skip(1).any(has_user)
        || text
            .match_indices('=')
            .any(|(index, _)| is_secret_name(&text[..index]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_within_another_leaves_nothing_of_the_longer() {
        let secrets = ["admin", "admin:hunter2", "is"].map(str::to_owned);
        let text = redact("admin:hunter2 is not admin", &secrets);
        assert_eq!(text, "(secret) is not (secret)");
    }
}
