//! Reads credentials from Secrets.

use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use kube::{Api, Client, ResourceExt};
use nico_api::names::is_object_name;
use nico_api::references::{PasswordReference, SecretReference};
use nico_api::{JumpHost, Machine, MachineSpec};
use zeroize::{Zeroize, Zeroizing};

use super::identity;
use crate::access_error::AccessError;
use crate::credentials::Credentials;

/// The key under which Kubernetes keeps SSH private keys (type `kubernetes.io/ssh-auth`).
const PRIVATE_KEY: &str = "ssh-privatekey";

/// The entries in which a key rotation lists the latest keys, newest first. They are tried after `ssh-privatekey`.
/// Together with a password, they stay within the six attempts that OpenSSH allows by default.
pub const FALLBACK_KEYS: [&str; 4] = [
    "nico-fallback-key-1",
    "nico-fallback-key-2",
    "nico-fallback-key-3",
    "nico-fallback-key-4",
];

/// Reads Secrets that Machines refer to.
#[derive(Clone)]
pub(super) struct Secrets {
    client: Client,
    allow_cross_namespace: bool,
}

/// What a spec says of how to log in somewhere.
pub(super) struct Login<'a> {
    key: Option<&'a SecretReference>,
    password: Option<&'a PasswordReference>,
    key_field: &'static str,
    password_field: &'static str,
}

impl<'a> Login<'a> {
    /// On the machine itself.
    pub(super) fn of_machine(spec: &'a MachineSpec) -> Self {
        Self {
            key: spec.ssh_key_secret_ref.as_ref(),
            password: spec.ssh_password_secret_ref.as_ref(),
            key_field: "sshKeySecretRef",
            password_field: "sshPasswordSecretRef",
        }
    }

    /// On one of its jump hosts.
    pub(super) fn of_jump_host(host: &'a JumpHost) -> Self {
        Self {
            key: host.ssh_key_secret_ref.as_ref(),
            password: host.ssh_password_secret_ref.as_ref(),
            key_field: "proxyJump[].sshKeySecretRef",
            password_field: "proxyJump[].sshPasswordSecretRef",
        }
    }

    /// Whether nothing is said.
    pub(super) fn is_empty(&self) -> bool {
        self.key.is_none() && self.password.is_none()
    }
}

/// A value in a Secret, as a spec refers to it.
struct Wanted<'a> {
    field: &'static str,
    namespace: Option<&'a str>,
    name: &'a str,
    key: &'a str,
}

impl Secrets {
    pub(super) fn new(client: Client, allow_cross_namespace: bool) -> Self {
        Self {
            client,
            allow_cross_namespace,
        }
    }

    /// The private key and the password that a spec refers to.
    pub(super) async fn credentials(
        &self,
        machine: &Machine,
        login: &Login<'_>,
    ) -> Result<Credentials, AccessError> {
        let mut credentials = Credentials::default();
        if let Some(reference) = login.key {
            let wanted = Wanted {
                field: login.key_field,
                namespace: reference.namespace.as_deref(),
                name: &reference.name,
                key: PRIVATE_KEY,
            };
            let (secret, found) = self.read(machine, &wanted).await?;
            let fallback_keys = FALLBACK_KEYS.map(|entry| {
                let ByteString(bytes) = found.data.as_ref()?.get(entry)?;
                Some(Zeroizing::new(str::from_utf8(bytes).ok()?.to_owned()))
            });
            let text = take(found, &secret, &wanted)?;
            credentials =
                credentials
                    .with_private_key(&text)
                    .map_err(|source| AccessError::InvalidKey {
                        secret,
                        key: wanted.key.to_owned(),
                        source,
                    })?;
            for key in fallback_keys.iter().flatten() {
                credentials = credentials.with_fallback_key(key);
            }
        }
        if let Some(reference) = login.password {
            let wanted = Wanted {
                field: login.password_field,
                namespace: reference.namespace.as_deref(),
                name: &reference.name,
                key: &reference.key,
            };
            let (secret, found) = self.read(machine, &wanted).await?;
            let text = take(found, &secret, &wanted)?;
            // Without the line break at its end.
            let text = text.trim_end_matches(['\r', '\n']).to_owned();
            credentials = credentials.with_password(Zeroizing::new(text));
        }
        Ok(credentials)
    }

    /// The name of the Secret for messages, and the Secret.
    async fn read(
        &self,
        machine: &Machine,
        wanted: &Wanted<'_>,
    ) -> Result<(String, Secret), AccessError> {
        let own = machine.namespace().unwrap_or_default();
        let namespace = wanted
            .namespace
            .filter(|namespace| !namespace.is_empty())
            .unwrap_or(&own);
        let secret = format!("{namespace}/{}", wanted.name);
        if namespace != own && !self.allow_cross_namespace {
            return Err(AccessError::CrossNamespace {
                machine: identity(machine),
                secret,
            });
        }
        if !is_object_name(wanted.name) || !is_object_name(namespace) {
            let field = wanted.field;
            return Err(AccessError::InvalidSecretName { secret, field });
        }
        let found = Api::<Secret>::namespaced(self.client.clone(), namespace)
            .get_opt(wanted.name)
            .await
            .map_err(|source| AccessError::Api {
                action: "read",
                secret: secret.clone(),
                source,
            })?;
        let Some(found) = found else {
            return Err(AccessError::SecretNotFound {
                secret,
                key: wanted.key.to_owned(),
                field: wanted.field,
            });
        };
        Ok((secret, found))
    }
}

/// Takes the wanted value out of a Secret and overwrites the rest.
fn take(
    found: Secret,
    secret: &str,
    wanted: &Wanted<'_>,
) -> Result<Zeroizing<String>, AccessError> {
    let mut data = found.data.unwrap_or_default();
    let value = data.remove(wanted.key);
    let present: Vec<String> = data.keys().cloned().collect();
    data.into_values()
        .for_each(|ByteString(mut bytes)| bytes.zeroize());
    let Some(ByteString(bytes)) = value else {
        return Err(AccessError::KeyNotFound {
            secret: secret.to_owned(),
            key: wanted.key.to_owned(),
            field: wanted.field,
            present,
        });
    };
    let not_text = || AccessError::NotText {
        secret: secret.to_owned(),
        key: wanted.key.to_owned(),
    };
    let text = String::from_utf8(bytes).map_err(|error| {
        error.into_bytes().zeroize();
        not_text()
    })?;
    let text = Zeroizing::new(text);
    if text.trim().is_empty() {
        return Err(not_text());
    }
    Ok(text)
}
