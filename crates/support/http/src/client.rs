//! Sends one request, with limits on its duration and on the size of the response.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::fs::File;
use std::io::Write;
use std::sync::OnceLock;
use std::time::Duration;

use http::header::LOCATION;
use http::{Request, Response, StatusCode};
use reqwest::Url;
use reqwest::redirect::Policy;
use rustls::client::WantsClientCert;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, ConfigBuilder, RootCertStore};

use crate::error::Error;
use crate::proxy::Proxy;

/// The body of an unsuccessful response is only read up to about this many bytes.
const MAX_ERROR_BYTES: u64 = 64 << 10;

/// The number of redirects that [`Client::download`] follows.
const MAX_REDIRECTS: usize = 10;

/// An HTTP client.
pub struct Client {
    environment: BTreeMap<String, String>,
    timeout: Duration,
    /// Loaded on first use, because reading the system's CA certificates is slow.
    tls: OnceLock<Result<ClientConfig, Error>>,
}

impl Client {
    /// Creates a client. `environment` supplies the [proxy variables](crate::proxy) and `SSL_CERT_FILE`, whose CAs
    /// are trusted in addition to the system's. `timeout` covers a request from connecting to the last byte.
    pub fn new(environment: BTreeMap<String, String>, timeout: Duration) -> Self {
        Self {
            environment,
            timeout,
            tls: OnceLock::new(),
        }
    }

    /// Creates a client for a device in the local network: it uses no proxy, and has its own rules for certificates.
    pub fn direct(tls: ClientConfig, timeout: Duration) -> Self {
        Self {
            environment: BTreeMap::new(),
            timeout,
            tls: OnceLock::from(Ok(tls)),
        }
    }

    /// Creates a client with the same settings that also trusts the CAs in `ca`, and presents `identity`, a client
    /// certificate and its private key. All are PEM.
    ///
    /// # Errors
    /// If a certificate or the key is invalid. The message quotes neither.
    pub fn with_certificates(
        &self,
        ca: Option<&str>,
        identity: Option<(&str, &str)>,
    ) -> Result<Self, Error> {
        let invalid = |problem: &str| Error::Invalid(problem.to_owned());
        let certificates =
            |pem: &str| Vec::from_iter(CertificateDer::pem_slice_iter(pem.as_bytes()).flatten());
        let mut roots = self.roots()?;
        if ca.is_some_and(|ca| roots.add_parsable_certificates(certificates(ca)).0 == 0) {
            return Err(invalid("the CA is not a PEM certificate"));
        }
        let tls = match identity {
            None => tls_config(roots),
            Some((certificate, key)) => {
                let key = PrivateKeyDer::from_pem_slice(key.as_bytes())
                    .map_err(|_| invalid("the client key is not a PEM private key"))?;
                let tls = tls_builder(roots).with_client_auth_cert(certificates(certificate), key);
                tls.map_err(|_| invalid("the client certificate is invalid or has another key"))?
            }
        };
        Ok(Self {
            environment: self.environment.clone(),
            timeout: self.timeout,
            tls: OnceLock::from(Ok(tls)),
        })
    }

    /// Sends a request over a new connection and reads at most `limit` bytes of the response body.
    ///
    /// An unsuccessful status is not an error, but the body of such a response may be incomplete. Redirects are not
    /// followed, because only the caller knows which hosts may see its credentials.
    ///
    /// # Errors
    /// If there is no complete response within the timeout and the limit.
    pub async fn send(
        &self,
        request: Request<String>,
        limit: u64,
    ) -> Result<Response<Vec<u8>>, Error> {
        self.send_to(request, limit, None).await
    }

    async fn send_to(
        &self,
        request: Request<String>,
        limit: u64,
        file: Option<&File>,
    ) -> Result<Response<Vec<u8>>, Error> {
        let (timeout, mut received) = (self.timeout, None);
        let exchange = Box::pin(self.exchange(request, limit, file, &mut received));
        let result = tokio::time::timeout(timeout, exchange).await;
        result.unwrap_or(Err(Error::TimedOut { timeout, received }))
    }

    /// Sends a GET request without headers, and follows redirects unless they lead from HTTPS to plain HTTP.
    ///
    /// # Errors
    /// As for [`send`](Self::send), and if the URL or a redirect is invalid.
    pub async fn download(&self, url: &str, limit: u64) -> Result<Response<Vec<u8>>, Error> {
        self.follow(url, limit, None).await
    }

    /// Like [`download`](Self::download), but writes the body of a successful response to `file` as it arrives.
    ///
    /// # Errors
    /// As for [`download`](Self::download), and if the file cannot be written.
    pub async fn download_to(
        &self,
        url: &str,
        limit: u64,
        file: &File,
    ) -> Result<StatusCode, Error> {
        Ok(self.follow(url, limit, Some(file)).await?.status())
    }

    async fn follow(
        &self,
        url: &str,
        limit: u64,
        file: Option<&File>,
    ) -> Result<Response<Vec<u8>>, Error> {
        let invalid = |error: &dyn Display| Error::Invalid(format!("invalid URL: {error}"));
        let mut url = Url::parse(url).map_err(|error| invalid(&error))?;
        for _ in 0..=MAX_REDIRECTS {
            let request = Request::get(url.as_str()).body(String::new());
            let request = request.map_err(|error| invalid(&error))?;
            let response = self.send_to(request, limit, file).await?;
            let location = response.headers().get(LOCATION);
            let location = location.filter(|_| response.status().is_redirection());
            let Some(location) = location.and_then(|it| it.to_str().ok()) else {
                return Ok(response);
            };
            let next = url.join(location).map_err(|error| invalid(&error))?;
            if url.scheme() == "https" && next.scheme() != "https" {
                let message = "the server redirects from HTTPS to an unencrypted connection";
                return Err(Error::Invalid(message.to_owned()));
            }
            url = next;
        }
        let message = format!("the server redirects more than {MAX_REDIRECTS} times");
        Err(Error::Invalid(message))
    }

    async fn exchange(
        &self,
        request: Request<String>,
        limit: u64,
        file: Option<&File>,
        received: &mut Option<u64>,
    ) -> Result<Response<Vec<u8>>, Error> {
        let mut response = self.start(request).await?;
        let is_success = response.status().is_success();
        if is_success && response.content_length() > Some(limit) {
            return Err(Error::TooLarge);
        }
        let (mut body, length) = (Vec::new(), received.insert(0));
        loop {
            let chunk = match response.chunk().await {
                Ok(Some(chunk)) => chunk,
                Err(_) if is_success => return Err(Error::Truncated(*length)),
                Ok(None) | Err(_) => break,
            };
            match file.filter(|_| is_success) {
                Some(mut file) => file
                    .write_all(&chunk)
                    .map_err(|error| Error::Save(error.to_string()))?,
                None => body.extend_from_slice(&chunk),
            }
            *length += chunk.len() as u64;
            if !is_success && *length > MAX_ERROR_BYTES {
                break;
            }
            if *length > limit {
                return Err(Error::TooLarge);
            }
        }
        Ok(Response::<reqwest::Body>::from(response).map(|_| body))
    }

    async fn start(&self, request: Request<String>) -> Result<reqwest::Response, Error> {
        let proxy = Proxy::select(
            request.uri(),
            |name| self.environment.get(name).cloned(),
            true,
        )?;
        let failed = |error| Error::from_reqwest(error, proxy.as_ref());
        let uses_tls = request.uri().scheme_str() == Some("https")
            || proxy.as_ref().is_some_and(Proxy::uses_tls);
        let tls = match uses_tls {
            true => self
                .tls
                .get_or_init(|| self.roots().map(tls_config))
                .clone()?,
            false => tls_config(RootCertStore::empty()),
        };
        let mut builder = reqwest::Client::builder()
            .user_agent(concat!("nico/", env!("CARGO_PKG_VERSION")))
            .tls_backend_preconfigured(tls)
            .redirect(Policy::none())
            .no_proxy();
        if let Some(proxy) = &proxy {
            builder = builder.proxy(reqwest::Proxy::all(&proxy.value).map_err(failed)?);
        }
        let client = builder.build().map_err(failed)?;
        let request = reqwest::Request::try_from(request).map_err(failed)?;
        client.execute(request).await.map_err(failed)
    }

    fn roots(&self) -> Result<RootCertStore, Error> {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
        if let Some(path) = self
            .environment
            .get("SSL_CERT_FILE")
            .filter(|path| !path.is_empty())
        {
            let invalid =
                |cause| Error::Invalid(format!("cannot use SSL_CERT_FILE={path}: {cause}"));
            let certificates =
                CertificateDer::pem_file_iter(path).map_err(|error| invalid(error.to_string()))?;
            if roots.add_parsable_certificates(certificates.flatten()).0 == 0 {
                return Err(invalid("the file contains no PEM certificate".to_owned()));
            }
        }
        Ok(roots)
    }
}

fn tls_config(roots: RootCertStore) -> ClientConfig {
    tls_builder(roots).with_no_client_auth()
}

fn tls_builder(roots: RootCertStore) -> ConfigBuilder<ClientConfig, WantsClientCert> {
    ClientConfig::builder_with_provider(nico_tls::provider().into())
        .with_safe_default_protocol_versions()
        .expect("ring has ciphers for the default versions")
        .with_root_certificates(roots)
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;

    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;
    use tokio::task::JoinHandle;

    use super::*;

    const OK: &[u8] = b"HTTP/1.1 200 OK\r\ncontent-length: 4\r\n\r\nbody";

    /// Accepts one connection, responds to each message with the next reply, and returns what it received.
    async fn serve(replies: &[&'static [u8]]) -> (SocketAddr, JoinHandle<String>) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let replies = replies.to_vec();
        let server = tokio::spawn(async move {
            let (mut socket, _) = listener.accept().await.unwrap();
            let mut received = Vec::with_capacity(1 << 16);
            for reply in replies {
                socket.read_buf(&mut received).await.unwrap();
                socket.write_all(reply).await.unwrap();
            }
            String::from_utf8_lossy(&received).into_owned()
        });
        (address, server)
    }

    async fn get(url: &str, proxy: &str, limit: u64) -> Result<Response<Vec<u8>>, Error> {
        let environment = [("ALL_PROXY".to_owned(), proxy.to_owned())];
        let client = Client::new(environment.into(), Duration::from_secs(60));
        client
            .send(Request::get(url).body(String::new()).unwrap(), limit)
            .await
    }

    #[tokio::test]
    async fn a_redirect_is_returned_instead_of_followed() {
        let (address, _server) = serve(&[b"HTTP/1.1 302 Found\r\nlocation: /next\r\n\r\n"]).await;
        let response = get(&format!("http://{address}"), "", 4).await.unwrap();
        assert_eq!(response.status(), 302);
        assert_eq!(response.headers()["location"], "/next");
    }

    #[tokio::test]
    async fn a_download_follows_a_redirect() {
        let (target, server) = serve(&[OK]).await;
        let redirect = format!("HTTP/1.1 302 Found\r\nlocation: //{target}/next\r\n\r\n");
        let (address, _server) = serve(&[redirect.leak().as_bytes()]).await;
        let client = Client::new(BTreeMap::new(), Duration::from_secs(60));
        let response = client.download(&format!("http://{address}"), 4).await;
        assert_eq!(response.unwrap().body(), b"body");
        assert!(server.await.unwrap().starts_with("GET /next "));
    }

    #[tokio::test]
    async fn failures_are_classified_without_the_url() {
        for (scheme, reply, limit, expected) in [
            ("http", OK, 3, "the response is too large"),
            (
                "http",
                b"HTTP/1.1 200 OK\r\n\r\nbody",
                3,
                "the response is too large",
            ),
            (
                "http",
                &OK[..OK.len() - 1],
                4,
                "the response is cut off after 3 bytes",
            ),
            ("http", b"", 4, "no response: "),
            ("https", OK, 4, "the server seems to speak plain HTTP"),
        ] {
            let (address, _server) = serve(&[reply]).await;
            let error = get(&format!("{scheme}://{address}/?sig=hunter2"), "", limit).await;
            let error = error.unwrap_err().to_string();
            assert!(
                error.starts_with(expected) && !error.contains("hunter2"),
                "{error}"
            );
        }
    }

    #[tokio::test]
    async fn an_http_proxy_gets_its_credentials_and_is_named_in_errors() {
        for (url, request) in [
            ("http://charts.test/a", "GET http://charts.test/a "),
            ("https://charts.test/a", "CONNECT charts.test:443 "),
        ] {
            let (address, proxy) = serve(&[b""]).await;
            let error = get(url, &format!("me:hunter2@{address}"), 4)
                .await
                .unwrap_err()
                .to_string();
            assert!(
                error.contains(&format!("the proxy {address} of ALL_PROXY")),
                "{error}"
            );
            assert!(!error.contains("hunter2"), "{error}");
            let received = proxy.await.unwrap();
            assert!(
                received.starts_with(request) && received.contains("Basic bWU6aHVudGVyMg=="),
                "{received}"
            );
        }
    }

    #[tokio::test]
    async fn a_socks_proxy_is_used() {
        let (address, proxy) = serve(&[&[5, 0], &[5, 0, 0, 1, 0, 0, 0, 0, 0, 0], OK]).await;
        let response = get("http://charts.test/a", &format!("socks5h://{address}"), 4).await;
        assert_eq!(response.unwrap().body(), b"body");
        assert!(proxy.await.unwrap().contains("charts.test\0PGET /a "));
    }
}
