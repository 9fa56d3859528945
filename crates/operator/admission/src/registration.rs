//! Keeps the certificate in a Secret, and in the `caBundle` of the `ValidatingWebhookConfiguration`.
//!
//! A chart cannot do that, because `install.yaml` is the same for all users. Every replica runs this without the Lease.
//! Each write names the version that it has read, so that the first one wins and the others adopt it.

use std::fmt::Debug;
use std::pin::pin;
use std::time::Duration;

use futures::{Stream, StreamExt, stream};
use k8s_openapi::api::admissionregistration::v1::ValidatingWebhookConfiguration;
use k8s_openapi::api::core::v1::Secret;
use kube::api::{ObjectMeta, Patch, PatchParams, PostParams};
use kube::runtime::{WatchStreamExt, watcher};
use kube::{Api, Client, Resource, ResourceExt};
use nico_runtime::causes::chain;
use serde::de::DeserializeOwned;
use serde_json::json;
use tokio::sync::watch;
use tokio_rustls::TlsAcceptor;
use tracing::{info, warn};

use crate::certificate::{self, Certificate};
use crate::{Issuer, Settings};

const RETRY_DELAY: Duration = Duration::from_secs(5);

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("a request failed")]
    Api(#[from] kube::Error),
    #[error("cannot generate a certificate")]
    Generation(#[from] rcgen::Error),
    #[error("its clientConfig has no valid host name")]
    Host,
    #[error("Secret {0} has no valid certificate; upgrade the chart")]
    NotIssued(String),
}

pub(crate) struct Registration {
    configurations: Api<ValidatingWebhookConfiguration>,
    secrets: Api<Secret>,
    configuration: String,
    secret: String,
    issuer: Issuer,
    acceptor: watch::Sender<Option<TlsAcceptor>>,
}

impl Registration {
    pub(crate) fn new(
        client: Client,
        settings: &Settings,
        acceptor: watch::Sender<Option<TlsAcceptor>>,
    ) -> Self {
        Self {
            configurations: Api::all(client.clone()),
            secrets: Api::namespaced(client, &settings.namespace),
            configuration: settings.configuration.clone(),
            secret: format!("{}-tls", settings.configuration),
            issuer: settings.issuer,
            acceptor,
        }
    }

    /// Reconciles after each change to either object, and logs each error once.
    pub(crate) async fn run(&self) {
        let of_configuration = (self.issuer == Issuer::Operator)
            .then(|| changes(&self.configurations, &self.configuration));
        let mut changes = pin!(stream::select(
            stream::iter(of_configuration).flatten(),
            changes(&self.secrets, &self.secret),
        ));
        let mut reported = None;
        loop {
            let error = self.reconcile().await.err();
            let is_conflict =
                matches!(&error, Some(Error::Api(kube::Error::Api(it))) if it.code == 409);
            let cause = error.as_ref().filter(|_| !is_conflict).map(|it| chain(it));
            if let Some(error) = cause.as_ref().filter(|_| cause != reported) {
                warn!(
                    error,
                    "cannot register the admission webhook {}", self.configuration
                );
            }
            reported = cause;
            tokio::select! {
                _ = changes.next() => {}
                () = tokio::time::sleep(RETRY_DELAY), if error.is_some() => {}
            }
        }
    }

    pub(crate) async fn reconcile(&self) -> Result<(), Error> {
        if self.issuer == Issuer::Installer {
            let data = self.secrets.get(&self.secret).await?.data;
            let issued = data.and_then(|data| Certificate::load(&data, &[]));
            let issued = issued.ok_or_else(|| Error::NotIssued(self.secret.clone()))?;
            self.acceptor.send_replace(Some(issued.acceptor));
            return Ok(());
        }
        let configuration = self.configurations.get(&self.configuration).await?;
        let webhooks = configuration.webhooks.as_deref().unwrap_or_default();
        let hosts = webhooks
            .iter()
            .map(|it| certificate::host(&it.client_config));
        let hosts = hosts.collect::<Option<Vec<_>>>().ok_or(Error::Host)?;
        let Certificate { pem, acceptor } = self.certificate(&configuration, &hosts).await?;
        self.acceptor.send_replace(Some(acceptor));

        let outdated = webhooks
            .iter()
            .filter(|it| it.client_config.ca_bundle.as_ref() != Some(&pem))
            .map(|it| json!({"name": it.name, "clientConfig": {"caBundle": pem}}));
        let outdated = Vec::from_iter(outdated);
        if !outdated.is_empty() {
            let version = configuration.resource_version();
            let patch = json!({"metadata": {"resourceVersion": version}, "webhooks": outdated});
            self.configurations
                .patch(
                    &self.configuration,
                    &PatchParams::default(),
                    &Patch::Strategic(patch),
                )
                .await?;
            info!("registered the admission webhook {}", self.configuration);
        }
        Ok(())
    }

    /// Returns the certificate in the Secret, after replacing one that cannot serve `hosts`.
    async fn certificate(
        &self,
        owner: &ValidatingWebhookConfiguration,
        hosts: &[String],
    ) -> Result<Certificate, Error> {
        let stored = self.secrets.get_opt(&self.secret).await?;
        let data = stored.as_ref().and_then(|it| it.data.as_ref());
        if let Some(certificate) = data.and_then(|it| Certificate::load(it, hosts)) {
            return Ok(certificate);
        }
        let data = certificate::generate(hosts)?;
        let certificate = Certificate::load(&data, hosts).ok_or(Error::Host)?;
        let secret = Secret {
            metadata: ObjectMeta {
                name: Some(self.secret.clone()),
                resource_version: stored.as_ref().and_then(ResourceExt::resource_version),
                owner_references: Some(Vec::from_iter(owner.owner_ref(&()))),
                ..ObjectMeta::default()
            },
            type_: Some("kubernetes.io/tls".to_owned()),
            data: Some(data),
            ..Secret::default()
        };
        if stored.is_some() {
            let patch = Patch::Merge(secret);
            self.secrets
                .patch(&self.secret, &PatchParams::default(), &patch)
                .await?;
        } else {
            self.secrets.create(&PostParams::default(), &secret).await?;
        }
        Ok(certificate)
    }
}

/// Yields whenever the object may have changed.
fn changes<K>(api: &Api<K>, name: &str) -> impl Stream<Item = ()> + use<K>
where
    K: Resource + Clone + Debug + DeserializeOwned + Send + 'static,
{
    let only = watcher::Config::default().fields(&format!("metadata.name={name}"));
    watcher(api.clone(), only).default_backoff().map(drop)
}

#[cfg(test)]
mod tests {
    use k8s_openapi::ByteString;
    use kube::api::DeleteParams;
    use nico_testbed::{ControlPlane, eventually};

    use super::*;

    const DEADLINE: Duration = Duration::from_secs(60);

    #[tokio::test]
    async fn replicas_agree_on_one_certificate_whatever_happens_to_the_objects() {
        let plane = ControlPlane::start().await.unwrap();
        let client = plane.client().await.unwrap();
        let settings = Settings {
            issuer: Issuer::Operator,
            configuration: "nico".to_owned(),
            namespace: "default".to_owned(),
            endpoint: 0.into(),
        };
        let replica = || Registration::new(client.clone(), &settings, watch::Sender::new(None));
        let (first, second) = (replica(), replica());
        let (configurations, secrets) = (&first.configurations, &first.secrets);
        let install = async |host: &str| {
            let webhook = json!({
                "name": "clusters.nico.example", "admissionReviewVersions": ["v1"], "sideEffects": "None",
                "clientConfig": {"url": format!("https://{host}/validate")},
            });
            let object = json!({
                "apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration",
                "metadata": {"name": "nico"}, "webhooks": [webhook],
            });
            let (parameters, patch) = (PatchParams::apply("helm"), Patch::Apply(object));
            configurations
                .patch("nico", &parameters, &patch)
                .await
                .unwrap();
        };
        let trusted = async |previous: &ByteString| {
            eventually(
                DEADLINE,
                "the API server trusts a new certificate",
                async || {
                    let webhooks = configurations.get("nico").await.unwrap().webhooks.unwrap();
                    let secret = secrets.get_opt("nico-tls").await.unwrap();
                    let stored = secret.and_then(|it| it.data?.remove("tls.crt"));
                    let bundle = webhooks[0].client_config.ca_bundle.clone();
                    bundle
                        .filter(|it| it != previous && stored.as_ref() == Some(it))
                        .ok_or(())
                },
            )
            .await
        };
        let events = async {
            let none = ByteString::default();
            install("a.example").await;
            let original = trusted(&none).await;

            let emptied = json!({"webhooks": [{"name": "clusters.nico.example", "clientConfig": {"caBundle": null}}]});
            let parameters = PatchParams::default();
            configurations
                .patch("nico", &parameters, &Patch::Strategic(emptied))
                .await
                .unwrap();
            assert_eq!(trusted(&none).await, original);

            secrets
                .delete("nico-tls", &DeleteParams::default())
                .await
                .unwrap();
            let rotated = trusted(&original).await;
            let damaged = Patch::Merge(json!({"data": {"tls.key": "AAAA"}}));
            secrets
                .patch("nico-tls", &parameters, &damaged)
                .await
                .unwrap();
            let repaired = trusted(&rotated).await;
            install("b.example").await;
            trusted(&repaired).await;

            configurations
                .delete("nico", &DeleteParams::default())
                .await
                .unwrap();
            eventually(
                DEADLINE,
                "the Secret is deleted with its owner",
                async || {
                    let secret = secrets.get_opt("nico-tls").await.unwrap();
                    secret.is_none().then_some(()).ok_or(())
                },
            )
            .await;
        };
        tokio::select! {
            () = events => {}
            _ = futures::future::join(first.run(), second.run()) => unreachable!(),
        }
    }
}
