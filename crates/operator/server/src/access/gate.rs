//! Checks the credential of every request against the list of kubeconfigs, and logs changes.

use std::collections::HashSet;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use axum::body::{Body, HttpBody};
use axum::extract::Request;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use futures::StreamExt;
use jiff::Timestamp;
use nico_apiserver::{Addresses, Identity, Interceptor, Next};
use nico_runtime::server_status::ServerStatus;
use serde::Deserialize;
use tokio::sync::watch;
use tracing::info;

use super::caller::{Caller, Failure};
use super::changes::Entry;
use crate::audit::{self, TARGET};
use crate::kubeconfigs::{ADMIN, Credential, Issued, Refusal, Registry, SERVER};
use crate::login::Role;
use crate::moving::{self, Stage};
use crate::status::Monitor;

/// The group of the kubeconfigs with the role `view`, and the name of its ClusterRole.
pub(crate) const VIEWERS: &str = "nico:view";
pub(super) const MASTERS: &str = "system:masters";

/// Timers stand still while a laptop sleeps, so an expiry is checked at least this often.
const EXPIRY_CHECK_INTERVAL: Duration = Duration::from_mins(1);
/// Maximum number of remembered pairs of kubeconfig and address.
const MAX_SEEN: usize = 4096;

/// The access policy of the server.
#[derive(Debug)]
pub(crate) struct Gate {
    registry: watch::Receiver<Registry>,
    status: watch::Receiver<ServerStatus>,
    stage: watch::Receiver<Option<Stage>>,
    /// The fingerprint of the certificate that the server's own controllers use. Its key is never stored.
    own_certificate: OnceLock<String>,
    /// The kubeconfig IDs and addresses whose first use is logged.
    seen: Mutex<HashSet<(String, IpAddr)>>,
}

/// The claims of a ServiceAccount token, before the API server has verified them.
#[derive(Deserialize)]
struct Claims {
    sub: String,
    iat: i64,
}

impl Gate {
    pub(crate) fn new(registry: watch::Receiver<Registry>, monitor: &Monitor) -> Self {
        Self {
            registry,
            status: monitor.subscribe(),
            stage: monitor.stage.subscribe(),
            own_certificate: OnceLock::new(),
            seen: Mutex::default(),
        }
    }

    /// Accepts the server's own certificate.
    pub(crate) fn trust(&self, fingerprint: String) {
        self.own_certificate.get_or_init(|| fingerprint);
    }

    fn log_first_use(&self, kubeconfig: &Issued, address: IpAddr) {
        let mut seen = self.seen.lock().unwrap_or_else(PoisonError::into_inner);
        if seen.len() >= MAX_SEEN {
            seen.clear();
        }
        if seen.insert((kubeconfig.id.clone(), address)) {
            info!(target: TARGET, user = kubeconfig.name, %address, "kubeconfig used from a new address");
        }
    }

    /// Serves a request with a credential, for as long as that credential is accepted.
    async fn serve(
        &self,
        credential: Credential,
        response: impl Future<Output = Response>,
    ) -> Response {
        let mut refused = Box::pin(refused(self.registry.clone(), credential));
        let response = tokio::select! {
            biased;
            refusal = &mut refused => return Failure::from(refusal).into_response(),
            response = response => response,
        };
        response.map(|body| match body.size_hint().exact() {
            Some(_) => body,
            None => Body::from_stream(body.into_data_stream().take_until(refused)),
        })
    }
}

#[async_trait]
impl Interceptor for Gate {
    async fn intercept(
        &self,
        mut request: Request,
        addresses: Addresses,
        certificate: Option<Arc<Identity>>,
        next: Next<'_>,
    ) -> Response {
        let address = addresses.peer.ip().to_canonical();
        request.extensions_mut().insert(address);
        let path = request.uri().path().trim_matches('/');
        if path == "readyz" && self.status.borrow().failure.is_some() {
            // The code is that of kube-apiserver. Clients would retry a 503.
            let text =
                "[-]storage failed: cannot write to the data directory\nreadyz check failed\n";
            return (StatusCode::INTERNAL_SERVER_ERROR, text).into_response();
        }
        // The other server would not have such a change.
        if self.stage.borrow().is_some() && !request.method().is_safe() {
            let is_own = (certificate.iter())
                .any(|it| self.own_certificate.get() == Some(&fingerprint_of(it)));
            if moving::refuses_write(request.uri().path(), is_own) {
                return Failure::new(StatusCode::LOCKED, moving::UNFINISHED).into_response();
            }
        }
        // These routes log their own actions, and a login link's path must stay out of the log.
        let first = request.uri().path().split('/').nth(1);
        let is_api = !matches!(first, Some("ui" | "nico" | "hook"));

        let (user, credential) = match (&certificate, claims(&request).filter(|_| is_api)) {
            (Some(identity), _) => {
                let fingerprint = fingerprint_of(identity);
                if self.own_certificate.get() == Some(&fingerprint) {
                    let kubeconfig = Issued::new(SERVER, Role::Admin, Timestamp::now());
                    request.extensions_mut().insert(Caller {
                        kubeconfig,
                        address,
                    });
                    let session = request.headers().get(audit::ON_BEHALF_OF);
                    let user = session.and_then(|it| it.to_str().ok());
                    let entry = user.and_then(|user| Entry::of(&request, user, address));
                    return Entry::finish(entry, next(request, certificate).await);
                }
                let credential = Credential::Certificate {
                    fingerprint,
                    is_master: identity.groups.iter().any(|it| it == MASTERS),
                    is_from_this_host: addresses.peer.ip() == addresses.local.ip()
                        || address.is_loopback(),
                };
                (String::new(), Some(credential))
            }
            (None, Some(Claims { sub, iat })) => {
                let issued = Timestamp::from_second(iat).unwrap_or_default();
                (sub, Some(Credential::Token { issued }))
            }
            (None, None) => ("system:anonymous".to_owned(), None),
        };
        let checked = credential.as_ref().map_or(Ok(None), |credential| {
            let registry = self.registry.borrow();
            let found = registry.check(credential, Timestamp::now());
            found.map(Option::<&Issued>::cloned)
        });
        let (user, identity) = match checked {
            Err(refusal) => {
                audit::refusal("request refused", address, &refusal.to_string());
                return Failure::from(refusal).into_response();
            }
            Ok(None) => (user, None),
            Ok(Some(kubeconfig)) => {
                self.log_first_use(&kubeconfig, address);
                let identity = certificate.map(|it| Arc::new(identity(&kubeconfig, &it)));
                let user = kubeconfig.name.clone();
                request.extensions_mut().insert(Caller {
                    kubeconfig,
                    address,
                });
                (user, identity)
            }
        };
        if !is_api {
            return next(request, identity).await;
        }
        let entry = Entry::of(&request, &user, address);
        let response = match credential {
            Some(credential) => self.serve(credential, next(request, identity)).await,
            None => next(request, identity).await,
        };
        if response.status() == StatusCode::UNAUTHORIZED {
            audit::refusal("request refused", address, "the credential is not valid");
        }
        Entry::finish(entry, response)
    }
}

/// Waits until a credential is revoked or expires.
async fn refused(mut registry: watch::Receiver<Registry>, credential: Credential) -> Refusal {
    loop {
        let now = Timestamp::now();
        let expires = match registry.borrow_and_update().check(&credential, now) {
            Ok(kubeconfig) => kubeconfig.and_then(|it| it.expires),
            Err(refusal) => return refusal,
        };
        let left = expires.map_or(Duration::MAX, |it| it.duration_since(now).unsigned_abs());
        tokio::select! {
            Ok(()) = registry.changed() => {}
            () = tokio::time::sleep(left.min(EXPIRY_CHECK_INTERVAL)) => {}
        }
    }
}

fn fingerprint_of(certificate: &Identity) -> String {
    let mut extras = certificate.extra.values().flatten();
    let fingerprint = extras.find_map(|it| it.strip_prefix("X509SHA256="));
    fingerprint.unwrap_or_default().to_owned()
}

/// Returns the user and groups for RBAC. They come from the list and not from the certificate.
fn identity(kubeconfig: &Issued, certificate: &Identity) -> Identity {
    let group = match kubeconfig.role {
        Role::Admin => MASTERS,
        Role::View => VIEWERS,
    };
    Identity {
        user: match &*kubeconfig.name {
            ADMIN => "kubernetes-admin".to_owned(),
            name => format!("nico:{name}"),
        },
        groups: vec![group.to_owned(), "system:authenticated".to_owned()],
        ..certificate.clone()
    }
}

/// Reads the claims of a bearer token. A token without readable claims counts as the oldest.
fn claims(request: &Request) -> Option<Claims> {
    let header = request.headers().get(header::AUTHORIZATION)?;
    let payload = header.as_bytes().split(|it| *it == b'.').nth(1)?;
    let payload = BASE64_URL_SAFE_NO_PAD.decode(payload).unwrap_or_default();
    Some(serde_json::from_slice(&payload).unwrap_or(Claims {
        sub: String::new(),
        iat: 0,
    }))
}
