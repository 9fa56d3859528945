//! The Secrets of a GitSync: its age keys and its webhook's shared secret.

use k8s_openapi::api::core::v1::Secret;
use kube::api::PostParams;
use kube::{Api, Client, ResourceExt};
use nico_api::git_sync::{Decryption, Webhook};
use nico_api::references::LocalReference;
use nico_api::{GitSync, GitSyncSpec};
use nico_sops::{Identity, KeyKind};
use rand::distr::{Alphanumeric, SampleString};

use super::Error;

/// The key of the webhook's shared secret in its Secret, as in Flux.
const TOKEN: &str = "token";

/// Creates the Secrets that neither `spec` nor the `existing` spec refers to, and adds them to `spec`.
pub(super) async fn create_missing(
    client: &Client,
    namespace: &str,
    name: &str,
    spec: &mut GitSyncSpec,
    existing: Option<&GitSyncSpec>,
) -> Result<(), Error> {
    if spec.decryption.is_none() && existing.is_none_or(|it| it.decryption.is_none()) {
        let key = Identity::generate(KeyKind::Classic).to_text();
        let secret_ref = create_secret(
            client,
            namespace,
            format!("{name}-sync-age"),
            "identity.agekey",
            key,
        )
        .await?;
        spec.decryption = Some(Decryption { secret_ref });
    }
    if spec.webhook.is_none() && existing.is_none_or(|it| it.webhook.is_none()) {
        let token = Alphanumeric.sample_string(&mut rand::rng(), 40);
        let secret_ref = create_secret(
            client,
            namespace,
            format!("{name}-sync-webhook"),
            TOKEN,
            token,
        )
        .await?;
        spec.webhook = Some(Webhook { secret_ref });
    }
    Ok(())
}

/// Keeps an existing Secret, because files in Git and the Git server depend on its value.
async fn create_secret(
    client: &Client,
    namespace: &str,
    name: String,
    key: &str,
    value: String,
) -> Result<LocalReference, Error> {
    let mut secret = Secret {
        string_data: Some([(key.to_owned(), value)].into()),
        ..Secret::default()
    };
    secret.metadata.name = Some(name.clone());
    match Api::namespaced(client.clone(), namespace)
        .create(&PostParams::default(), &secret)
        .await
    {
        Err(kube::Error::Api(status)) if status.is_already_exists() => {}
        created => drop(created?),
    }
    Ok(LocalReference { name })
}

/// Returns the public age keys for which Secrets in Git can be encrypted.
///
/// # Errors
/// If the GitSync has no age key.
pub async fn recipients(client: &Client, sync: &GitSync) -> Result<Vec<String>, Error> {
    let secret = secret(
        client,
        sync,
        "decryption",
        sync.spec.decryption.as_ref().map(|it| &it.secret_ref),
    )
    .await?;
    let keys = age_keys(&secret);
    let identities = keys.lines().filter_map(|line| Identity::parse(line).ok());
    let recipients = Vec::from_iter(identities.map(|it| it.recipient().to_owned()));
    if recipients.is_empty() {
        let name = secret.name_any();
        return Err(Error::Refused(format!(
            "Secret {name} has no age key under a name that ends with .agekey"
        )));
    }
    Ok(recipients)
}

/// Returns the shared secret of the webhook.
///
/// # Errors
/// If the GitSync has no webhook, or its secret is missing or empty.
pub async fn webhook_token(client: &Client, sync: &GitSync) -> Result<String, Error> {
    let secret = secret(
        client,
        sync,
        "webhook",
        sync.spec.webhook.as_ref().map(|it| &it.secret_ref),
    )
    .await?;
    let token = secret.data.as_ref().and_then(|data| data.get(TOKEN));
    let token = token
        .map(|it| String::from_utf8_lossy(&it.0).trim().to_owned())
        .filter(|it| !it.is_empty());
    token.ok_or_else(|| {
        Error::Refused(format!(
            "Secret {} has no value under the key {TOKEN}",
            secret.name_any()
        ))
    })
}

/// Returns the text of all age keys in a Secret.
pub(crate) fn age_keys(secret: &Secret) -> String {
    let keys = secret
        .data
        .iter()
        .flatten()
        .filter(|(name, _)| name.ends_with(".agekey"));
    Vec::from_iter(keys.map(|(_, key)| String::from_utf8_lossy(&key.0))).join("\n")
}

async fn secret(
    client: &Client,
    sync: &GitSync,
    field: &str,
    reference: Option<&LocalReference>,
) -> Result<Secret, Error> {
    let Some(LocalReference { name }) = reference else {
        return Err(Error::Refused(format!(
            "the sync has no spec.{field}; run `nico sync enable` to add it"
        )));
    };
    let api: Api<Secret> = Api::namespaced(client.clone(), &sync.namespace().unwrap_or_default());
    let secret = api.get_opt(name).await?;
    secret.ok_or_else(|| {
        Error::Refused(format!(
            "Secret {name} from spec.{field} does not exist; create it"
        ))
    })
}
