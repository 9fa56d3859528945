//! Advice for a repository that does not let Flux in. Pure.

use crate::installation::Installation;

/// Advice for a message of the first source, if it is about access.
pub(super) fn advice(installation: &Installation, message: &str) -> Option<String> {
    const REFUSALS: [&str; 5] = [
        "unable to authenticate",
        "authentication required",
        "authorization failed",
        "repository not found",
        "permission denied",
    ];
    let followed = installation.followed.as_ref()?;
    let message = message.to_lowercase();
    if message.contains("knownhosts") {
        return Some(
            "known_hosts does not contain the Git server's key; compare it with the published key"
                .into(),
        );
    }
    REFUSALS.iter().find(|words| message.contains(*words))?;
    let secret = installation.manifests.iter().find(|it| {
        it.namespace() == Some(&followed.source.namespace)
            && Some(it.name()) == followed.pull_secret.as_deref()
    });
    let identity = secret.and_then(|secret| secret.text("identity"));
    let key = identity.and_then(|text| russh::keys::decode_secret_key(&text, None).ok());
    Some(
        match (
            key.and_then(|key| key.public_key().to_openssh().ok()),
            &followed.pull_secret,
        ) {
            (Some(key), _) => format!(
                "add this deploy key, with read-only access, {}:\n{key}",
                place(&followed.url)
            ),
            (None, Some(name)) => format!(
                "the credentials in the Secret {name} must be allowed to read the repository"
            ),
            (None, None) => {
                "Flux has no credentials; check that the repository exists and is public, or add \
             credentials"
                    .into()
            }
        },
    )
}

fn place(url: &str) -> String {
    let rest = url.split_once('@').map_or("", |(_, rest)| rest);
    let (host, path) = rest.split_once('/').unwrap_or_default();
    let (host, path) = (
        host.split(':').next().unwrap_or_default(),
        path.trim_end_matches(".git"),
    );
    match host {
        "github.com" | "codeberg.org" => format!("at https://{host}/{path}/settings/keys"),
        "gitlab.com" => format!("at https://{host}/{path}/-/settings/repository"),
        _ => format!("in the settings of {path} on {host}"),
    }
}

#[cfg(test)]
mod tests {
    use russh::keys::PrivateKey;
    use russh::keys::ssh_key::{LineEnding, private::Ed25519Keypair};

    use super::*;
    use crate::installation::{Followed, Release};
    use crate::manifest::Manifest;

    #[test]
    fn a_refused_deploy_key_is_shown_with_the_place_to_add_it() {
        let key = PrivateKey::from(Ed25519Keypair::from_seed(&[7; 32]));
        let private = key.to_openssh(LineEnding::LF).unwrap();
        let sync =
            serde_json::json!({"url": "ssh://git@github.com/me/home.git", "pullSecret": "key"});
        let installation = Installation {
            manifests: vec![Manifest::secret_of(
                "flux",
                "key",
                &[("identity", &private)],
            )],
            followed: Followed::of(&Release {
                namespace: "flux".to_owned(),
                values: serde_json::json!({"instance": {"sync": sync}}),
                ..Release::default()
            }),
            ..Installation::default()
        };
        let said = advice(
            &installation,
            "ssh: handshake failed: ssh: unable to authenticate",
        )
        .unwrap();
        let public = key.public_key().to_openssh().unwrap();
        assert!(
            said.ends_with(&format!(
                "at https://github.com/me/home/settings/keys:\n{public}"
            )),
            "{said}"
        );
        assert!(
            advice(
                &installation,
                "ssh: handshake failed: knownhosts: key mismatch"
            )
            .unwrap()
            .starts_with("known_hosts")
        );
        assert_eq!(advice(&installation, "no such host"), None);
    }
}
