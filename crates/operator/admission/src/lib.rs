//! The validating admission webhook of `nico operator`. It refuses the errors in a cluster's gates and windows that a
//! CRD cannot express. `nico server` needs no webhook, because its API server makes the same check.
//!
//! - `review`: the decision about one request
//! - `server`: HTTPS
//! - `certificate`: the self-signed certificate
//! - `registration`: shares the certificate between replicas, and makes the API server trust it

mod certificate;
mod registration;
mod review;
mod server;

use std::net::SocketAddr;
use std::time::Duration;

use kube::Client;
use nico_runtime::server::{Endpoint, ListenError};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use registration::Registration;

/// The longest time for which a slow API server delays the operator's start.
const START_TIMEOUT: Duration = Duration::from_secs(5);

/// The configuration of the webhook.
pub struct Settings {
    /// Name of the `ValidatingWebhookConfiguration` that leads to this process.
    pub configuration: String,
    /// Namespace of the Secret with the certificate.
    pub namespace: String,
    /// The place where the webhook listens.
    pub endpoint: Endpoint,
    /// The source of the certificate.
    pub issuer: Issuer,
}

/// The source of the webhook's certificate.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Issuer {
    /// The operator creates the Secret, and sets the `caBundle`.
    Operator,
    /// The installer does both. The right to patch a webhook would let an operator see every object in the cluster, so
    /// one that is limited to namespaces must not have it.
    Installer,
}

/// Serves the webhook until `shutdown` is cancelled, and returns its address. Every replica does so, not only the
/// leader. Returns after the first attempt to register, so that a Pod that is ready can answer.
///
/// # Errors
/// Fails if the port cannot be bound.
pub async fn serve(
    client: Client,
    settings: Settings,
    shutdown: CancellationToken,
) -> Result<SocketAddr, ListenError> {
    let (listener, address) = settings.endpoint.listen("the admission webhook").await?;
    let (sender, acceptor) = watch::channel(None);
    let registration = Registration::new(client, &settings, sender);
    // `run` repeats the attempt, and reports its error.
    let _ = tokio::time::timeout(START_TIMEOUT, registration.reconcile()).await;
    let tasks = async move { tokio::join!(registration.run(), server::accept(listener, acceptor)) };
    tokio::spawn(shutdown.run_until_cancelled_owned(tasks));
    Ok(address)
}
