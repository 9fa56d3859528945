//! TLS of the API server at a control plane, with the CA of that node's configuration.
//!
//! The embedded server has a CA of its own, which no configuration knows. So a client's connection ends
//! here, and goes on as that server's administrator; only members of `system:masters` are let in.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use rustls::server::WebPkiClientVerifier;
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use serde_json::{Value, json};
use tokio::net::TcpStream;
use tokio_rustls::{TlsAcceptor, TlsConnector};

use crate::api::text;
use crate::talos::certificates::{self, Error, Identity, MASTERS};
use crate::talos::model::{Authority, Configuration};

/// The way to the embedded server.
pub(crate) struct Front {
    address: SocketAddr,
    connector: TlsConnector,
}

fn roots(authority: &str) -> Result<RootCertStore, Error> {
    let mut roots = RootCertStore::empty();
    roots.add(certificates::decode(authority)?)?;
    Ok(roots)
}

impl Front {
    /// For the server at `address`, and its own kubeconfig.
    pub(crate) fn new(address: SocketAddr, kubeconfig: &str) -> Result<Self, Error> {
        let kubeconfig: Value = serde_saphyr::from_str(kubeconfig)?;
        let pem = |key: &str| -> Result<String, Error> {
            let encoded = text(&kubeconfig["users"][0]["user"][key]);
            Ok(String::from_utf8(BASE64_STANDARD.decode(encoded)?)?)
        };
        let identity = Identity {
            certificate: pem("client-certificate-data")?,
            key: pem("client-key-data")?,
        };
        let (certificate, key) = identity.for_tls()?;
        let authority = text(&kubeconfig["clusters"][0]["cluster"]["certificate-authority-data"]);
        let tls = ClientConfig::builder_with_provider(nico_tls::provider().into())
            .with_safe_default_protocol_versions()?
            .with_root_certificates(roots(authority)?)
            .with_client_auth_cert(vec![certificate], key)?;
        Ok(Self {
            address,
            connector: Arc::new(tls).into(),
        })
    }

    /// Serves a connection to the control plane at `node` until one side ends it.
    pub(crate) async fn serve(
        &self,
        stream: TcpStream,
        node: Ipv4Addr,
        configuration: &Configuration,
    ) -> Result<(), Error> {
        let authority = configuration.kubernetes_authority();
        let mut names = configuration.kubernetes_names();
        names.push(node.to_string());
        let (certificate, key) = certificates::server(Some(&authority), &names)?.for_tls()?;
        let provider = Arc::new(nico_tls::provider());
        let roots = roots(&authority.certificate)?.into();
        let clients =
            WebPkiClientVerifier::builder_with_provider(roots, provider.clone()).build()?;
        let tls = ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()?
            .with_client_cert_verifier(clients)
            .with_single_cert(vec![certificate], key)?;
        let mut client = TlsAcceptor::from(Arc::new(tls)).accept(stream).await?;
        let shown = client
            .get_ref()
            .1
            .peer_certificates()
            .and_then(<[_]>::first);
        let (_, shown) = x509_parser::parse_x509_certificate(shown.ok_or("no certificate")?)?;
        if !shown
            .subject()
            .iter_organization()
            .any(|it| it.as_str().is_ok_and(|it| it == MASTERS))
        {
            return Err("the client is no administrator".into());
        }
        let server = TcpStream::connect(self.address).await?;
        server.set_nodelay(true)?;
        let mut server = self
            .connector
            .connect(self.address.ip().into(), server)
            .await?;
        tokio::io::copy_bidirectional(&mut client, &mut server).await?;
        Ok(())
    }
}

/// An administrator's kubeconfig, with the names that Talos gives.
pub(crate) fn kubeconfig(authority: &Authority, name: &str, server: &str) -> Result<String, Error> {
    let (admin, identity) = (
        format!("admin@{name}"),
        certificates::administrator(authority)?,
    );
    let cluster = json!({"server": server, "certificate-authority-data": authority.certificate});
    let user = json!({"client-certificate-data": BASE64_STANDARD.encode(identity.certificate),
        "client-key-data": BASE64_STANDARD.encode(identity.key)});
    let context = json!({"cluster": name, "namespace": "default", "user": admin});
    let kubeconfig = json!({
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": name, "cluster": cluster}],
        "users": [{"name": admin, "user": user}],
        "contexts": [{"name": admin, "context": context}],
        "current-context": admin,
    });
    let options = serde_saphyr::ser_options! { prefer_block_scalars: false };
    Ok(serde_saphyr::to_string_with_options(&kubeconfig, options)?)
}
