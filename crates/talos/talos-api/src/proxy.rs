//! The way of a TCP connection to a node: direct, or through a proxy.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use http::Uri;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::connect::proxy::{SocksV5, Tunnel};
use hyper_util::client::proxy::matcher::{Intercept, Matcher};
use tokio::net::TcpStream;
use tower::ServiceExt;

use crate::address::Address;
use crate::error::last_cause;

/// After so much silence TCP asks whether the node is there, and gives up after three times more.
const KEEP_ALIVE: Duration = Duration::from_secs(10);

/// A choice of proxy. By default that of `HTTPS_PROXY` and `NO_PROXY`, as for talosctl.
///
/// It is parsed from a context's `proxy-url`: `direct`, `socks5://HOST:PORT` or `http://HOST:PORT`,
/// with `USER:PASSWORD@` if needed.
#[derive(Clone, Default)]
pub struct Proxy(Choice);

#[derive(Clone, Default)]
enum Choice {
    #[default]
    Environment,
    Direct,
    Through(Intercept),
}

/// A URL names no proxy that can be used. It is not quoted, since it may hold a password.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("it must be socks5://HOST:PORT or http://HOST:PORT; other proxies are not supported")]
pub struct ProxyError;

impl FromStr for Proxy {
    type Err = ProxyError;

    fn from_str(url: &str) -> Result<Self, ProxyError> {
        Ok(Self(match url.trim() {
            "" => Choice::Environment,
            "direct" => Choice::Direct,
            url => Choice::Through(parse(url)?),
        }))
    }
}

impl fmt::Debug for Proxy {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Choice::Environment => formatter.write_str("Proxy(environment)"),
            Choice::Direct => formatter.write_str("Proxy(direct)"),
            Choice::Through(proxy) => write!(formatter, "Proxy({})", proxy.uri()),
        }
    }
}

impl Proxy {
    /// Opens a connection, or says why there is none.
    pub(crate) async fn connect(&self, address: &Address) -> Result<TcpStream, String> {
        let mut tcp = HttpConnector::new();
        tcp.enforce_http(false);
        tcp.set_nodelay(true);
        tcp.set_keepalive(Some(KEEP_ALIVE));
        tcp.set_keepalive_interval(Some(KEEP_ALIVE));
        tcp.set_keepalive_retries(Some(3));
        let target = address.uri("https");
        let proxy = self.on_the_way_to(address, &|name| std::env::var(name).ok());
        let Some(proxy) = proxy.map_err(|error| format!("cannot use HTTPS_PROXY: {error}"))? else {
            let stream = tcp.oneshot(target).await;
            return Ok(stream.map_err(|error| last_cause(&error))?.into_inner());
        };
        let stream = if proxy.uri().scheme_str() == Some("http") {
            let mut tunnel = Tunnel::new(proxy.uri().clone(), tcp);
            if let Some(authorization) = proxy.basic_auth() {
                tunnel = tunnel.with_auth(authorization.clone());
            }
            let stream = tunnel.oneshot(target).await;
            stream.map_err(|error| last_cause(&error))
        } else {
            let mut socks = SocksV5::new(with_socks_port(proxy.uri()), tcp);
            if let Some((user, password)) = proxy.raw_auth() {
                socks = socks.with_auth(user.to_owned(), password.to_owned());
            }
            let stream = socks.oneshot(target).await;
            stream.map_err(|error| last_cause(&error))
        };
        let through = |reason| format!("{reason}, through the proxy {}", proxy.uri());
        Ok(stream.map_err(through)?.into_inner())
    }

    fn on_the_way_to(
        &self,
        address: &Address,
        variable: &dyn Fn(&str) -> Option<String>,
    ) -> Result<Option<Intercept>, ProxyError> {
        match &self.0 {
            Choice::Direct => return Ok(None),
            Choice::Through(proxy) => return Ok(Some(proxy.clone())),
            Choice::Environment => {}
        }
        let read = |name: &str| {
            let values = [variable(name), variable(&name.to_lowercase())];
            values.into_iter().flatten().find(|value| !value.is_empty())
        };
        let is_here =
            address.host() == "localhost" || address.ip().is_some_and(|ip| ip.is_loopback());
        let Some(url) = read("HTTPS_PROXY").filter(|_| !is_here) else {
            return Ok(None);
        };
        // The exceptions are asked first: a proxy that is not needed may be of any kind.
        let exceptions = read("NO_PROXY").unwrap_or_default();
        let needed = Matcher::builder().all("http://proxy").no(exceptions);
        let is_needed = needed
            .build_lossy()
            .intercept(&address.uri("https"))
            .is_some();
        is_needed.then(|| parse(&url)).transpose()
    }
}

fn parse(url: &str) -> Result<Intercept, ProxyError> {
    let matcher = Matcher::builder().all(url.trim().to_owned()).build_lossy();
    let proxy = matcher.intercept(&Uri::from_static("https://node"));
    let is_supported = |proxy: &Intercept| {
        matches!(
            proxy.uri().scheme_str(),
            Some("http" | "socks5" | "socks5h")
        )
    };
    proxy.filter(is_supported).ok_or(ProxyError)
}

fn with_socks_port(proxy: &Uri) -> Uri {
    let (host, port) = (proxy.host().unwrap_or_default(), proxy.port_u16());
    let complete = format!("socks5://{host}:{}", port.unwrap_or(1080)).parse();
    complete.unwrap_or_else(|_| proxy.clone())
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    use super::*;

    #[test]
    fn the_context_overrules_the_environment_which_has_its_exceptions() {
        let variable = |name: &str| match name {
            "https_proxy" => Some("socks5://bastion:1080".to_owned()),
            "NO_PROXY" => Some("198.51.100.0/24,.lan".to_owned()),
            _ => None,
        };
        for (url, address, expected) in [
            ("", "192.0.2.1", Some("bastion")),
            ("", "198.51.100.7", None),
            ("", "node.lan", None),
            ("", "127.0.0.2", None),
            ("direct", "192.0.2.1", None),
            ("http://own:3128", "198.51.100.7", Some("own")),
        ] {
            let proxy: Proxy = url.parse().unwrap();
            let found = proxy.on_the_way_to(&address.parse().unwrap(), &variable);
            let found = found.unwrap();
            let host = found.as_ref().and_then(|proxy| proxy.uri().host());
            assert_eq!(host, expected, "{url} {address}");
        }
    }

    #[test]
    fn the_password_of_a_proxy_is_never_shown() {
        let proxy: Proxy = "socks5://me:hunter2@bastion:1080".parse().unwrap();
        assert_eq!(format!("{proxy:?}"), "Proxy(socks5://bastion:1080/)");
    }

    #[tokio::test]
    async fn a_proxy_is_asked_for_the_node_in_its_own_protocol() {
        let connect = b"CONNECT node.invalid:50000 HTTP/1.1\r\nHost: node.invalid:50000\r\n\r\n";
        let http: &[(&[u8], &[u8])] = &[(connect, b"HTTP/1.1 200 OK\r\n\r\n")];
        let socks: &[(&[u8], &[u8])] = &[
            (&[5, 1, 0], &[5, 0]),
            (
                b"\x05\x01\x00\x03\x0cnode.invalid\xc3\x50",
                &[5, 0, 0, 1, 0, 0, 0, 0, 0, 0],
            ),
        ];
        for (scheme, conversation) in [("http", http), ("socks5", socks)] {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let url = format!("{scheme}://{}", listener.local_addr().unwrap());
            let serve = async {
                let (mut stream, _) = listener.accept().await.unwrap();
                for (expected, answer) in conversation {
                    let mut request = vec![0; expected.len()];
                    stream.read_exact(&mut request).await.unwrap();
                    assert_eq!(&request, expected);
                    stream.write_all(answer).await.unwrap();
                }
                stream.read_u8().await.unwrap()
            };
            let ask = async {
                let (proxy, node): (Proxy, _) = (url.parse().unwrap(), "node.invalid".parse());
                let mut stream = proxy.connect(&node.unwrap()).await.unwrap();
                stream.write_u8(42).await.unwrap();
            };
            let both = tokio::time::timeout(KEEP_ALIVE, futures::future::join(serve, ask));
            assert_eq!(both.await.unwrap().0, 42);
        }
    }
}
