//! Join tokens, after `pkg/token`: a gzipped kubeconfig in base64, with a bootstrap token whose role
//! and expiry are in a Secret.

use std::io::{self, Read, Write};

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use jiff::Timestamp;
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use kube::api::ObjectMeta;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub(super) enum Role {
    Controller,
    Worker,
}

impl Role {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Controller => "controller",
            Self::Worker => "worker",
        }
    }

    /// The name of the user in the kubeconfig.
    fn user(self) -> &'static str {
        match self {
            Self::Controller => "controller-bootstrap",
            Self::Worker => "kubelet-bootstrap",
        }
    }

    /// The key in the Secret that allows this role.
    fn usage(self) -> &'static str {
        match self {
            Self::Controller => "usage-bootstrap-controller-join",
            Self::Worker => "usage-bootstrap-authentication",
        }
    }
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct JoinToken {
    role: Role,
    pub(super) server: String,
    /// The certificate of the cluster's CA, in PEM.
    pub(super) authority: String,
    /// The bootstrap token, `ID.SECRET`.
    pub(super) bearer: String,
}

impl JoinToken {
    pub(super) fn generate(role: Role, server: String, authority: String) -> Self {
        let (id, secret) = (rand::random::<u32>() >> 8, rand::random::<u64>());
        Self {
            role,
            server,
            authority,
            bearer: format!("{id:06x}.{secret:016x}"),
        }
    }

    pub(super) fn encode(&self) -> io::Result<String> {
        let (user, authority) = (self.role.user(), BASE64_STANDARD.encode(&self.authority));
        let cluster = json!({"server": self.server, "certificate-authority-data": authority});
        let kubeconfig = json!({
            "apiVersion": "v1", "kind": "Config", "current-context": "k0s",
            "clusters": [{"name": "k0s", "cluster": cluster}],
            "contexts": [{"name": "k0s", "context": {"cluster": "k0s", "user": user}}],
            "users": [{"name": user, "user": {"token": self.bearer}}],
        });
        let mut encoder = GzEncoder::new(Vec::new(), Compression::best());
        encoder.write_all(kubeconfig.to_string().as_bytes())?;
        Ok(BASE64_STANDARD.encode(encoder.finish()?))
    }

    /// Reads a token that must be for `role`.
    pub(super) fn decode(text: &str, role: Role) -> Result<Self, String> {
        let failed = |cause: &str| format!("failed to decode join token: {cause}");
        let compressed = BASE64_STANDARD.decode(text.replace(['\r', '\n'], ""));
        let compressed = compressed.map_err(|_| failed("illegal base64 data"))?;
        let mut text = String::new();
        let read = GzDecoder::new(&compressed[..]).read_to_string(&mut text);
        read.map_err(|_| failed("gzip: invalid header"))?;
        let kubeconfig: Value = serde_saphyr::from_str(&text)
            .map_err(|_| "failed to load kubeconfig from join token")?;
        let field = |pointer: &str| {
            let value = kubeconfig.pointer(pointer).and_then(Value::as_str);
            value.unwrap_or_default().to_owned()
        };
        let (user, expected) = (field("/contexts/0/context/user"), role.user());
        if user != expected {
            return Err(format!(
                "wrong token type {user}, expected type: {expected}"
            ));
        }
        let authority = field("/clusters/0/cluster/certificate-authority-data");
        let authority = BASE64_STANDARD.decode(authority).unwrap_or_default();
        Ok(Self {
            role,
            server: field("/clusters/0/cluster/server"),
            authority: String::from_utf8_lossy(&authority).into_owned(),
            bearer: field("/users/0/user/token"),
        })
    }

    /// The Secret in `kube-system` that makes this token valid.
    pub(super) fn secret(&self, expires: Option<Timestamp>) -> Secret {
        let (id, secret) = self.bearer.split_once('.').unwrap_or_default();
        let expires = expires.map(|it| it.strftime("%Y-%m-%dT%H:%M:%SZ").to_string());
        let data = [
            ("token-id", id),
            ("token-secret", secret),
            (self.role.usage(), "true"),
        ];
        let data = data
            .into_iter()
            .chain(expires.as_deref().map(|it| ("expiration", it)))
            .map(|(key, value)| (key.to_owned(), ByteString(value.into())));
        Secret {
            metadata: ObjectMeta {
                name: secret_name(&self.bearer),
                ..ObjectMeta::default()
            },
            type_: Some("bootstrap.kubernetes.io/token".to_owned()),
            data: Some(data.collect()),
            ..Secret::default()
        }
    }
}

/// The name of the Secret of a bootstrap token, if it has the form of one.
pub(super) fn secret_name(bearer: &str) -> Option<String> {
    let (id, _) = bearer.split_once('.')?;
    let is_id = id.len() == 6 && id.bytes().all(|it| it.is_ascii_alphanumeric());
    is_id.then(|| format!("bootstrap-token-{id}"))
}

/// Whether a Secret allows a bootstrap token to join in a role (`isValidToken` in `cmd/api/api.go`).
pub(super) fn allows(secret: &Secret, bearer: &str, role: Role, now: Timestamp) -> bool {
    let value = |key: &str| str::from_utf8(&secret.data.as_ref()?.get(key)?.0).ok();
    let is_ahead = |text: &str| text.parse::<Timestamp>().is_ok_and(|it| now < it);
    let stored = value("token-id").zip(value("token-secret"));
    stored.is_some_and(|stored| bearer.split_once('.') == Some(stored))
        && value(role.usage()) == Some("true")
        && value("expiration").is_none_or(is_ahead)
}

#[cfg(test)]
mod tests {
    use jiff::SignedDuration;

    use super::*;

    fn token(role: Role) -> JoinToken {
        JoinToken::generate(role, "https://10.0.0.11:9443".into(), "PEM".into())
    }

    #[test]
    fn only_an_encoded_kubeconfig_of_the_same_role_is_a_token() {
        let worker = token(Role::Worker);
        let text = worker.encode().unwrap() + "\n";
        assert_eq!(JoinToken::decode(&text, Role::Worker), Ok(worker));
        for (text, error) in [
            (text.as_str(), "wrong token type kubelet-bootstrap"),
            (&"a1B2".repeat(12), "gzip: invalid header"),
            ("abcdef.0123456789abcdef", "illegal base64 data"),
        ] {
            let refusal = JoinToken::decode(text, Role::Controller).unwrap_err();
            assert!(refusal.contains(error), "{refusal}");
        }
    }

    #[test]
    fn a_secret_allows_its_own_token_in_its_role_until_it_expires() {
        let (own, other) = (token(Role::Worker), token(Role::Worker));
        let now = Timestamp::UNIX_EPOCH;
        let expires = now + SignedDuration::from_mins(15);
        let secret = own.secret(Some(expires));
        assert!(allows(&secret, &own.bearer, Role::Worker, now));
        assert!(!allows(&secret, &own.bearer, Role::Worker, expires));
        assert!(!allows(&secret, &own.bearer, Role::Controller, now));
        assert!(!allows(&secret, &other.bearer, Role::Worker, now));
        let forever = own.secret(None);
        assert!(allows(&forever, &own.bearer, Role::Worker, expires));
    }
}
