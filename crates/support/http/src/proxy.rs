//! Selects a proxy from `HTTPS_PROXY`, `HTTP_PROXY`, `ALL_PROXY` and `NO_PROXY`, in upper or lower
//! case, as Go and `curl` do.
//!
//! Loopback addresses and `localhost` never use a proxy.

use std::fmt;
use std::net::IpAddr;

use http::{HeaderValue, Uri};
use hyper_util::client::proxy::matcher::Matcher;

/// A proxy for one server.
#[derive(Clone)]
pub struct Proxy {
    url: Uri,
    authorization: Option<HeaderValue>,
    variable: &'static str,
    /// The value of the variable, which may contain a password.
    pub(crate) value: String,
}

/// A proxy environment variable has an invalid value.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{variable} {problem}; expected a URL such as http://proxy.example.com:3128")]
pub struct ProxyError {
    variable: &'static str,
    problem: &'static str,
}

impl Proxy {
    /// Returns the HTTP proxy to use for `server`, if any. `variable` reads the environment.
    ///
    /// # Errors
    /// If the variable that applies to this server is invalid or names a SOCKS proxy. Other variables are ignored.
    pub fn on_the_way_to(
        server: &Uri,
        variable: impl Fn(&str) -> Option<String>,
    ) -> Result<Option<Self>, ProxyError> {
        Self::select(server, variable, false)
    }

    pub(crate) fn select(
        server: &Uri,
        variable: impl Fn(&str) -> Option<String>,
        allow_socks: bool,
    ) -> Result<Option<Self>, ProxyError> {
        if is_loopback(server) {
            return Ok(None);
        }
        let read = |names: [&'static str; 2]| {
            names.into_iter().find_map(|name| {
                let value = variable(name)?;
                let value = value.trim();
                (!value.is_empty()).then(|| (name, value.to_owned()))
            })
        };
        let names = match server.scheme_str() {
            Some("https") => ["HTTPS_PROXY", "https_proxy"],
            _ => ["HTTP_PROXY", "http_proxy"],
        };
        let found = read(names).or_else(|| read(["ALL_PROXY", "all_proxy"]));
        let Some((variable, text)) = found else {
            return Ok(None);
        };
        let invalid = |problem| ProxyError { variable, problem };
        let url: Uri = text.parse().map_err(|_| invalid("is not a valid URL"))?;
        match url.scheme_str() {
            None | Some("http" | "https") => {}
            Some("socks4" | "socks4a" | "socks5" | "socks5h") if allow_socks => {}
            Some(_) => return Err(invalid("has an unsupported scheme")),
        }
        let exceptions = read(["NO_PROXY", "no_proxy"]).map_or_else(String::new, |(_, text)| text);
        // Validate the value without NO_PROXY, which would hide a missing host.
        let all = Matcher::builder().all(text.clone()).build_lossy();
        if all.intercept(server).is_none() {
            return Err(invalid("has no host"));
        }
        let matcher = Matcher::builder()
            .all(text.clone())
            .no(exceptions)
            .build_lossy();
        Ok(matcher.intercept(server).map(|found| Self {
            url: found.uri().clone(),
            authorization: found.basic_auth().cloned(),
            variable,
            value: text,
        }))
    }

    /// The proxy's scheme, host and port, without credentials.
    pub fn url(&self) -> &Uri {
        &self.url
    }

    /// Returns true if the connection to the proxy itself uses TLS.
    pub(crate) fn uses_tls(&self) -> bool {
        self.url.scheme_str() == Some("https")
    }

    /// The value for the `Proxy-Authorization` header.
    pub fn authorization(&self) -> Option<&HeaderValue> {
        self.authorization.as_ref()
    }
}

impl fmt::Debug for Proxy {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Proxy({self})")
    }
}

impl fmt::Display for Proxy {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let host = self
            .url
            .authority()
            .map_or("", |authority| authority.as_str());
        write!(formatter, "{host} of {}", self.variable)
    }
}

fn is_loopback(server: &Uri) -> bool {
    let host = server.host().unwrap_or_default();
    let address = host.trim_start_matches('[').trim_end_matches(']');
    host.eq_ignore_ascii_case("localhost")
        || address
            .parse::<IpAddr>()
            .is_ok_and(|address| address.is_loopback())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn proxy(server: &str, environment: &[(&str, &str)]) -> Result<Option<String>, ProxyError> {
        let server: Uri = server.parse().unwrap();
        let variable = |name: &str| {
            let found = environment.iter().find(|(variable, _)| *variable == name);
            found.map(|(_, value)| (*value).to_owned())
        };
        let proxy = Proxy::on_the_way_to(&server, variable)?;
        Ok(proxy.map(|proxy| proxy.to_string()))
    }

    #[test]
    fn the_variable_for_the_scheme_takes_precedence_over_all_proxy() {
        let all = [
            ("HTTPS_PROXY", "http://secure:1"),
            ("http_proxy", "plain:2"),
            ("ALL_PROXY", "http://any:3"),
        ];
        let found = |text: &str| Ok(Some(text.to_owned()));
        assert_eq!(
            proxy("https://api.example.com", &all),
            found("secure:1 of HTTPS_PROXY")
        );
        assert_eq!(
            proxy("http://api.example.com", &all),
            found("plain:2 of http_proxy")
        );
        assert_eq!(
            proxy("https://api.example.com", &all[1..]),
            found("any:3 of ALL_PROXY")
        );
        assert_eq!(
            proxy("https://api.example.com", &[("HTTPS_PROXY", " ")]),
            Ok(None)
        );
        assert_eq!(proxy("https://api.example.com", &[]), Ok(None));
    }

    #[test]
    fn no_proxy_entries_and_loopback_are_reached_directly() {
        for (server, exceptions, is_direct) in [
            ("https://api.example.com", "", false),
            ("https://api.example.com", "example.com", true),
            ("https://api.example.com", ".example.com, other.net", true),
            ("https://api.example.com", "other.net", false),
            ("https://notexample.com", "example.com", false),
            ("https://10.1.2.3:6443", "10.0.0.0/8", true),
            ("https://11.1.2.3:6443", "10.0.0.0/8", false),
            ("https://api.example.com", "*", true),
            ("https://localhost:8081", "", true),
            ("https://127.0.0.1:8081", "", true),
            ("https://[::1]:8081", "", true),
        ] {
            let environment = [("HTTPS_PROXY", "http://proxy:1"), ("NO_PROXY", exceptions)];
            let found = proxy(server, &environment).unwrap();
            assert_eq!(found.is_none(), is_direct, "{server} with {exceptions:?}");
        }
    }

    #[test]
    fn an_error_names_the_variable_but_not_its_value() {
        for text in ["socks5://user:hunter2@proxy:1", "http://", "a b", "/proxy"] {
            let error = proxy("https://api.example.com", &[("HTTPS_PROXY", text)]).unwrap_err();
            let error = error.to_string();
            assert!(error.starts_with("HTTPS_PROXY "), "{text}: {error}");
            assert!(!error.contains("hunter2"));
        }
        // A variable that does not apply is ignored.
        assert_eq!(
            proxy("https://api.example.com", &[("HTTP_PROXY", "a b")]),
            Ok(None)
        );
    }

    #[test]
    fn the_password_appears_only_in_the_authorization_header() {
        let server = Uri::from_static("https://api.example.com");
        let variable =
            |name: &str| (name == "HTTPS_PROXY").then(|| "http://me:hunter2@proxy:1".to_owned());
        let proxy = Proxy::on_the_way_to(&server, variable).unwrap().unwrap();
        assert_eq!(proxy.authorization().unwrap(), "Basic bWU6aHVudGVyMg==");
        assert!(!format!("{proxy} {proxy:?} {}", proxy.url()).contains("hunter2"));
    }
}
