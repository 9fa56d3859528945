//! The address of a node's API.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::str::FromStr;

use rustls::pki_types::{DnsName, ServerName};

/// The port of `apid`.
pub const PORT: u16 = 50000;

/// A host and a port, written as talosctl takes them: `192.0.2.1`, `node.example.com:50001`,
/// `2001:db8::1`, `[2001:db8::1]:50001`, `https://talos.example.com`.
///
/// It is displayed without the port if that is [`PORT`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Address {
    host: Host,
    port: u16,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Host {
    Ip(IpAddr),
    /// A valid DNS name, in small letters.
    Name(String),
}

/// A text is no address.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{text:?} is not a valid node address: {problem}")]
pub struct AddressError {
    text: String,
    problem: &'static str,
}

impl Address {
    /// The host alone, without brackets.
    pub fn host(&self) -> String {
        match &self.host {
            Host::Ip(ip) => ip.to_string(),
            Host::Name(name) => name.clone(),
        }
    }

    /// The host, if it is no name.
    pub fn ip(&self) -> Option<IpAddr> {
        match self.host {
            Host::Ip(ip) => Some(ip),
            Host::Name(_) => None,
        }
    }

    /// The port.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// Host and port as a URL.
    pub(crate) fn uri(&self, scheme: &str) -> http::Uri {
        let uri = format!("{scheme}://{}", self.authority()).parse();
        uri.expect("an IP address or a DNS name with a port is an authority")
    }

    /// The name that the node's certificate must have.
    pub(crate) fn server_name(&self) -> ServerName<'static> {
        ServerName::try_from(self.host()).expect("the host was checked when it was parsed")
    }

    fn authority(&self) -> String {
        match self.host {
            Host::Ip(IpAddr::V6(ip)) => format!("[{ip}]:{}", self.port),
            _ => format!("{}:{}", self.host(), self.port),
        }
    }
}

impl From<IpAddr> for Address {
    fn from(ip: IpAddr) -> Self {
        Self {
            host: Host::Ip(ip),
            port: PORT,
        }
    }
}

impl From<Ipv4Addr> for Address {
    fn from(ip: Ipv4Addr) -> Self {
        IpAddr::V4(ip).into()
    }
}

impl FromStr for Address {
    type Err = AddressError;

    fn from_str(text: &str) -> Result<Self, AddressError> {
        let wrong = |problem| AddressError {
            text: text.to_owned(),
            problem,
        };
        let (rest, usual_port) = match text.trim().split_once("://") {
            Some((scheme, rest)) => {
                let is_https = scheme.eq_ignore_ascii_case("https");
                let authority = rest.split('/').next().unwrap_or(rest);
                (authority, if is_https { 443 } else { PORT })
            }
            None => (text.trim(), PORT),
        };
        let (host, port) = match rest.rsplit_once(':') {
            _ if rest.parse::<Ipv6Addr>().is_ok() || rest.ends_with(']') => (rest, None),
            Some((host, port)) => (host, Some(port)),
            None => (rest, None),
        };
        let bare = host.strip_prefix('[').and_then(|it| it.strip_suffix(']'));
        let host = match bare.unwrap_or(host).parse() {
            Ok(ip) => Host::Ip(ip),
            Err(_) if DnsName::try_from(host).is_ok() => Host::Name(host.to_ascii_lowercase()),
            Err(_) if host.contains('/') => {
                return Err(wrong("remove the slash and everything after it"));
            }
            Err(_) => return Err(wrong("it is neither an IP address nor a host name")),
        };
        let port = match port.map(str::parse) {
            None => usual_port,
            Some(Ok(port @ 1..)) => port,
            Some(_) => return Err(wrong("the port is not a number from 1 to 65535")),
        };
        Ok(Self { host, port })
    }
}

impl fmt::Display for Address {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(&match self.port {
            PORT => self.host(),
            _ => self.authority(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_read_in_every_form_that_talosctl_takes() {
        for (text, authority) in [
            ("192.0.2.1", "192.0.2.1:50000"),
            (" 192.0.2.1:1234 ", "192.0.2.1:1234"),
            ("Node-1.Example.com", "node-1.example.com:50000"),
            ("node:50001", "node:50001"),
            ("2001:DB8:0::1", "[2001:db8::1]:50000"),
            ("2001:db8::1:5000", "[2001:db8::1:5000]:50000"),
            ("[2001:db8::1]", "[2001:db8::1]:50000"),
            ("[2001:db8::1]:50001", "[2001:db8::1]:50001"),
            ("https://talos.example.com/", "talos.example.com:443"),
            ("https://[2001:db8::1]:8443", "[2001:db8::1]:8443"),
            ("grpc://192.0.2.1", "192.0.2.1:50000"),
        ] {
            let address: Address = text.parse().unwrap();
            assert_eq!(address.uri("https").authority().unwrap(), authority);
            assert_eq!(address.server_name().to_str(), address.host());
            assert_eq!(address.to_string().parse(), Ok(address));
        }
    }

    #[test]
    fn a_wrong_address_is_refused_with_its_mistake() {
        for (text, problem) in [
            ("", "neither"),
            ("192.0.2.300", "neither"),
            ("a b", "neither"),
            ("[node]:1", "neither"),
            ("192.0.2.1,192.0.2.2", "neither"),
            ("192.0.2.1/24", "slash"),
            ("node:", "port"),
            ("node:0", "port"),
            ("node:70000", "port"),
        ] {
            let error = text.parse::<Address>().unwrap_err().to_string();
            assert!(error.contains(problem), "{text}: {error}");
        }
    }
}
