//! Dialling an address, and telling what answers there.

use std::time::Duration;

use rustls::pki_types::CertificateDer;
use rustls::{AlertDescription, CertificateError};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::timeout;

use crate::address::Address;
use crate::client::Client;
use crate::credentials::Credentials;
use crate::error::ErrorKind;
use crate::proxy::Proxy;
use crate::tls::{Fingerprint, Trust, is_signed_by};
use crate::transport::{NoConnection, Route, late};

/// The first bytes of a client of HTTP/2: the preface, and empty settings (RFC 9113, 3.4).
const GREETING: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";

/// The maker of clients for the nodes of one cluster.
#[derive(Clone, Debug)]
pub struct Dialer {
    credentials: Option<Credentials>,
    proxy: Proxy,
    connect_timeout: Duration,
    call_timeout: Duration,
}

/// The kinds of machine at an address. Each reason is a sentence about it, such as "it has …".
#[derive(Clone, Debug)]
pub enum Dialled {
    /// A node of this cluster, which accepts the client certificate.
    Ours(Client),
    /// A machine without a configuration, which anybody may configure.
    Maintenance {
        /// A client without a certificate, which refuses any other key than the fingerprint's.
        client: Client,
        /// The key that the machine has shown.
        fingerprint: Fingerprint,
    },
    /// A machine that is configured with other secrets.
    Foreign {
        /// The signs of it.
        reason: String,
    },
    /// Something answers and cannot be used: a node of this cluster with a wrong clock or under an
    /// address that its certificate lacks, a key other than the expected one, or no Talos at all.
    Refused {
        /// Which of them.
        reason: String,
    },
    /// Nothing answers: the machine is off, reboots, or cannot be reached from here.
    Off {
        /// What happened to the connection.
        reason: String,
    },
}

impl Dialled {
    /// The client, if the machine is ours or in maintenance mode.
    pub fn client(&self) -> Option<&Client> {
        match self {
            Self::Ours(client) | Self::Maintenance { client, .. } => Some(client),
            _ => None,
        }
    }

    /// Why the machine is taken for what it is.
    pub fn reason(&self) -> &str {
        match self {
            Self::Ours(_) => "it is a node of this cluster",
            Self::Maintenance { .. } => {
                "it is in maintenance mode and requires no client certificate"
            }
            Self::Foreign { reason } | Self::Refused { reason } | Self::Off { reason } => reason,
        }
    }
}

/// A handshake that our side has accepted.
struct Met {
    chain: Vec<CertificateDer<'static>>,
    /// The node's refusal of our side.
    alert: Option<AlertDescription>,
}

impl Met {
    fn fingerprint(&self) -> Option<Fingerprint> {
        Fingerprint::of_certificate(self.chain.first()?)
    }
}

impl Dialer {
    /// For the cluster of these credentials, with 5 s for a connection and 30 s for a call.
    pub fn new(credentials: Credentials) -> Self {
        Self {
            credentials: Some(credentials),
            ..Self::anonymous()
        }
    }

    /// Without credentials: every configured machine is foreign.
    pub fn anonymous() -> Self {
        Self {
            credentials: None,
            proxy: Proxy::default(),
            connect_timeout: Duration::from_secs(5),
            call_timeout: Duration::from_secs(30),
        }
    }

    /// The same through another proxy than that of the environment.
    #[must_use]
    pub(crate) fn with_proxy(self, proxy: Proxy) -> Self {
        Self { proxy, ..self }
    }

    /// The same with other limits for a connection, and for a call that is answered at once. Calls
    /// that pull, install or transfer have their own, which [`Client`] names.
    #[must_use]
    pub fn with_timeouts(self, connect: Duration, call: Duration) -> Self {
        Self {
            connect_timeout: connect,
            call_timeout: call,
            ..self
        }
    }

    /// Whether its credentials have the role `os:admin`.
    pub fn is_admin(&self) -> bool {
        self.credentials.as_ref().is_some_and(Credentials::is_admin)
    }

    /// A client for a node of this cluster, which connects at its first call; none if anonymous.
    pub fn client(&self, address: &Address) -> Option<Client> {
        let route = self.route(address, Trust::Cluster(self.credentials.clone()?));
        Some(Client::new(route, self.call_timeout))
    }

    /// Dials an address, and tells what is there. A machine in maintenance mode is believed to be
    /// the one that is meant, whatever its key.
    pub async fn dial(&self, address: &Address) -> Dialled {
        self.dial_pinned(address, &[]).await
    }

    /// The same, but a machine in maintenance mode must have one of these keys, unless there are none.
    pub async fn dial_pinned(&self, address: &Address, expected: &[Fingerprint]) -> Dialled {
        self.identify(address, expected).await.0
    }

    /// The same, and for a node of ours its key, which is the same at all its addresses.
    pub(crate) async fn identify(
        &self,
        address: &Address,
        expected: &[Fingerprint],
    ) -> (Dialled, Option<Fingerprint>) {
        let Some(credentials) = &self.credentials else {
            return (self.stranger(address, expected, None).await, None);
        };
        let route = self.route(address, Trust::Cluster(credentials.clone()));
        let dialled = match meet(&route).await {
            Ok(met @ Met { alert: None, .. }) => {
                let client = Client::new(route, self.call_timeout);
                return (Dialled::Ours(client), met.fingerprint());
            }
            Ok(Met {
                alert: Some(alert), ..
            }) => Dialled::Refused {
                reason: format!(
                    "it is a node of this cluster, but rejects the client certificate \
                     ({alert:?}): the certificate is from another CA, or is not valid according \
                     to the node's clock"
                ),
            },
            Err(NoConnection::Tls(rustls::Error::InvalidCertificate(objection))) => {
                self.stranger(address, expected, Some(&objection)).await
            }
            Err(error) => unconnected(error),
        };
        (dialled, None)
    }

    /// Tells machines apart whose certificate is not accepted. "Unknown authority" is said of a
    /// machine in maintenance mode and of one with other secrets; only the latter wants a certificate.
    async fn stranger(
        &self,
        address: &Address,
        expected: &[Fingerprint],
        objection: Option<&CertificateError>,
    ) -> Dialled {
        let met = match meet(&self.route(address, Trust::Any)).await {
            Ok(met) => met,
            Err(error) => return unconnected(error),
        };
        let Some(fingerprint) = met.fingerprint().filter(|_| met.alert.is_none()) else {
            return self.configured(&met, objection);
        };
        if !expected.is_empty() && !expected.contains(&fingerprint) {
            let reason = format!(
                "its key has the fingerprint {fingerprint}, which is not among the specified \
                 fingerprints"
            );
            return Dialled::Refused { reason };
        }
        let route = self.route(address, Trust::Key(fingerprint));
        let client = Client::new(route, self.call_timeout);
        // Any web server gets this far. Every Talos has this resource, and shows it to anybody.
        match client.machine_status().await {
            Err(error) if matches!(error.kind, ErrorKind::Unreachable | ErrorKind::Untrusted) => {
                Dialled::Off {
                    reason: error.message,
                }
            }
            Err(error) if error.kind != ErrorKind::NotFound => Dialled::Refused {
                reason: format!("it does not respond like a Talos node ({})", error.message),
            },
            _ => Dialled::Maintenance {
                client,
                fingerprint,
            },
        }
    }

    fn configured(&self, met: &Met, objection: Option<&CertificateError>) -> Dialled {
        let (Some(credentials), Some(objection)) = (&self.credentials, objection) else {
            let reason = "it is configured, and there are no credentials for it".to_owned();
            return Dialled::Foreign { reason };
        };
        if !is_signed_by(credentials, &met.chain) {
            let reason = "it is configured with other secrets: its certificate is of another \
                          authority, and it asks for a client certificate";
            return Dialled::Foreign {
                reason: reason.to_owned(),
            };
        }
        match objection {
            // The first handshake was with maintenance mode, which has ended since.
            CertificateError::UnknownIssuer | CertificateError::BadSignature => Dialled::Off {
                reason: "it has just received its configuration".to_owned(),
            },
            _ => Dialled::Refused {
                reason: Trust::Cluster(credentials.clone()).objection(objection),
            },
        }
    }

    fn route(&self, address: &Address, trust: Trust) -> Route {
        Route {
            address: address.clone(),
            trust,
            proxy: self.proxy.clone(),
            connect_timeout: self.connect_timeout,
        }
    }
}

/// Shakes hands and waits for the node's first word: in TLS 1.3, only that tells whether it accepts us.
async fn meet(route: &Route) -> Result<Met, NoConnection> {
    let mut stream = route.connect().await?;
    let chain = stream.get_ref().1.peer_certificates();
    let chain = chain.unwrap_or_default().to_vec();
    let first_word = async {
        // A node that refuses may have closed already, and its alert is there to be read.
        stream.write_all(GREETING).await.ok();
        stream.flush().await.ok();
        stream.read_u8().await
    };
    let alert = match timeout(route.connect_timeout, first_word).await {
        Err(_) => return Err(NoConnection::Silent(late(route.connect_timeout))),
        Ok(Ok(_)) => None,
        Ok(Err(error)) => match NoConnection::from(error) {
            NoConnection::Tls(rustls::Error::AlertReceived(alert)) => Some(alert),
            other => return Err(other),
        },
    };
    Ok(Met { chain, alert })
}

fn unconnected(error: NoConnection) -> Dialled {
    match error {
        NoConnection::Silent(reason) => Dialled::Off { reason },
        // Go's answer while a server has no certificate.
        NoConnection::Tls(rustls::Error::AlertReceived(AlertDescription::InternalError)) => {
            Dialled::Off {
                reason: "it has no certificate yet".to_owned(),
            }
        }
        NoConnection::Tls(error) => Dialled::Refused {
            reason: format!("its TLS handshake is not that of a Talos node ({error})"),
        },
    }
}
