//! Connections to servers: directly or through a proxy, with TLS or without.

use std::io;
use std::sync::{Arc, OnceLock};

use http::Uri;
use hyper_rustls::HttpsConnector;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::connect::proxy::Tunnel;
use hyper_util::rt::TokioIo;
use nico_runtime::causes::{self, chain};
use nico_runtime::proxy::Proxy;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{CertificateError, ClientConfig, RootCertStore};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_rustls::TlsConnector;
use tower_service::Service;

use crate::error::{Error, line};
use crate::url::Url;

pub(super) trait Socket: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Socket for T {}

pub(super) struct Connector {
    /// `SSL_CERT_FILE`.
    authorities: Option<String>,
    /// Made at its first use: reading the system's certificates takes time.
    tls: OnceLock<Result<Arc<ClientConfig>, Error>>,
}

impl Connector {
    pub(super) fn new(authorities: Option<String>) -> Self {
        Self {
            authorities,
            tls: OnceLock::new(),
        }
    }

    /// A connection to the server. For plain HTTP with a proxy, it is one to the proxy.
    pub(super) async fn connect(
        &self,
        url: &Url,
        uri: &Uri,
        proxy: Option<&Proxy>,
    ) -> Result<Box<dyn Socket>, Error> {
        let unreachable = |reason: String| Error::Unreachable {
            host: url.host.clone(),
            reason: line(&reason),
        };
        let mut tcp = HttpConnector::new();
        tcp.enforce_http(false);
        tcp.set_nodelay(true);
        let socket: Box<dyn Socket> = if let Some(proxy) = proxy {
            let mut to_proxy = HttpsConnector::from((tcp, self.tls()?));
            let connected = if url.is_tls {
                let mut tunnel = Tunnel::new(proxy.url().clone(), to_proxy);
                if let Some(authorization) = proxy.authorization() {
                    tunnel = tunnel.with_auth(authorization.clone());
                }
                let connected = tunnel.call(uri.clone()).await;
                connected.map_err(|error| chain(&error))
            } else {
                let connected = to_proxy.call(proxy.url().clone()).await;
                connected.map_err(|error| chain(error.as_ref()))
            };
            let failed = |cause| unreachable(format!("through the proxy {proxy}: {cause}"));
            Box::new(TokioIo::new(connected.map_err(failed)?))
        } else {
            let failed = |error| unreachable(causes::of(&error).pop().unwrap_or_default());
            let connected = tcp.call(uri.clone()).await;
            Box::new(connected.map_err(failed)?.into_inner())
        };
        if !url.is_tls {
            return Ok(socket);
        }
        let no_tls = |reason: String| Error::Tls {
            host: url.host.clone(),
            reason: line(&reason),
        };
        let name = uri.host().unwrap_or_default().trim_matches(['[', ']']);
        let name = ServerName::try_from(name.to_owned()).map_err(|it| no_tls(it.to_string()))?;
        let secured = TlsConnector::from(self.tls()?).connect(name, socket).await;
        Ok(Box::new(secured.map_err(|it| no_tls(explain(&it)))?))
    }

    fn tls(&self) -> Result<Arc<ClientConfig>, Error> {
        self.tls.get_or_init(|| self.configure()).clone()
    }

    fn configure(&self) -> Result<Arc<ClientConfig>, Error> {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
        if let Some(path) = &self.authorities {
            let wrong = |problem| Error::invalid(&format!("SSL_CERT_FILE is {path}: {problem}"));
            let all = CertificateDer::pem_file_iter(path).map_err(|it| wrong(it.to_string()))?;
            if roots.add_parsable_certificates(all.flatten()).0 == 0 {
                return Err(wrong("it has no certificate in PEM".to_owned()));
            }
        }
        let provider = rustls::crypto::ring::default_provider();
        let builder = ClientConfig::builder_with_provider(provider.into())
            .with_safe_default_protocol_versions()
            .expect("ring has ciphers for the default versions");
        Ok(Arc::new(
            builder.with_root_certificates(roots).with_no_client_auth(),
        ))
    }
}

fn explain(error: &io::Error) -> String {
    match error.get_ref().and_then(|inner| inner.downcast_ref()) {
        Some(rustls::Error::InvalidCertificate(CertificateError::UnknownIssuer)) => {
            "its certificate is from an unknown authority; name a file with that authority's \
             certificate in SSL_CERT_FILE"
                .to_owned()
        }
        Some(rustls::Error::InvalidMessage(_)) => {
            "it seems to speak plain HTTP; for that, an OCI source needs `insecure: true` \
             (--plain-http for a new app), and a Helm repository a URL with http://"
                .to_owned()
        }
        _ => error.to_string(),
    }
}
