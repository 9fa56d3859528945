//! The Lease that lets one command at a time change a cluster.

use k8s_openapi::api::coordination::v1::Lease as LeaseObject;
use kube::{Api, Client};
use nico_runtime::leader::{Candidate, Leadership, Timing};
use tokio_util::sync::CancellationToken;

const NAMESPACE: &str = "kube-system";
const NAME: &str = "nico-talos";

/// Reasons for not having the Lease.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    /// Its holder renews it.
    #[error("{0} is already working on this cluster (Lease {NAMESPACE}/{NAME})")]
    Held(String),
    /// It cannot be read or written.
    #[error("cannot acquire the Lease {NAMESPACE}/{NAME}")]
    Unavailable,
}

/// A claim on the Lease. It is lost whenever its API server goes away, and then taken again.
pub(crate) struct Lease {
    identity: String,
    timing: Timing,
    /// With the URL of the server at which it is renewed.
    held: Option<(String, Leadership)>,
}

impl Lease {
    pub(crate) fn new(identity: String, timing: Timing) -> Self {
        Self {
            identity,
            timing,
            held: None,
        }
    }

    /// Whether a call may begin now.
    pub(crate) fn is_held(&self) -> bool {
        let held = self.held.as_ref();
        held.is_some_and(|(_, it)| it.fence().write_deadline().is_some())
    }

    /// Whether it is held, and renewed at this server.
    pub(crate) fn is_held_at(&self, url: &str) -> bool {
        self.is_held() && self.held.as_ref().is_some_and(|(at, _)| at == url)
    }

    /// Takes it at once if it is free or ours, and after its duration if its holder is gone.
    pub(crate) async fn take(&mut self, url: &str, client: &Client) -> Result<(), Error> {
        self.held = None;
        let candidate =
            Candidate::new(client.clone(), NAMESPACE, NAME, &self.identity, self.timing);
        let never = CancellationToken::new();
        let patience = self.timing.lease + self.timing.renew_deadline;
        tokio::select! {
            Some(leadership) = candidate.lead(&never) => {
                self.held = Some((url.to_owned(), leadership));
                Ok(())
            }
            holder = self.renewing_rival(client) => Err(Error::Held(holder)),
            () = tokio::time::sleep(patience) => Err(Error::Unavailable),
        }
    }

    /// Frees it, so that the next command need not wait.
    pub(crate) async fn release(self) {
        if let Some((_, leadership)) = self.held {
            leadership.release().await;
        }
    }

    /// Ends when somebody else is seen to renew the Lease.
    async fn renewing_rival(&self, client: &Client) -> String {
        let leases: Api<LeaseObject> = Api::namespaced(client.clone(), NAMESPACE);
        let mut looks = tokio::time::interval(self.timing.retry / 4);
        let mut first = None;
        loop {
            looks.tick().await;
            let Some(spec) = leases.get(NAME).await.ok().and_then(|lease| lease.spec) else {
                continue;
            };
            let is_renewed = *first.get_or_insert(spec.renew_time.clone()) != spec.renew_time;
            let rival = spec
                .holder_identity
                .filter(|it| !it.is_empty() && *it != self.identity);
            if let Some(rival) = rival.filter(|_| is_renewed) {
                return rival;
            }
        }
    }
}
