//! The traces on a host of a cluster that ran before NICO's objects for it were created.

use std::fmt;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;

use crate::inspection::{flag, line};

/// The traces of an earlier cluster on a host.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EarlierCluster {
    /// The name of the NixosConfiguration that was last applied, unless the host has been reset since.
    pub configuration: Option<String>,
    /// Whether the host has data that only its own token decrypts.
    pub needs_token: bool,
    /// The tokens that NICO has delivered to the host, or else that of its server.
    pub tokens: Option<Tokens>,
}

/// The tokens of a cluster. `Debug` does not show them.
#[derive(Clone, PartialEq, Eq)]
pub struct Tokens {
    /// The token of k3s and RKE2.
    pub join: String,
    /// The bootstrap token of kubeadm.
    pub bootstrap: Option<String>,
}

impl fmt::Debug for Tokens {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Tokens").finish_non_exhaustive()
    }
}

impl EarlierCluster {
    /// Parses the standard output of [`script::read_earlier_cluster`](crate::script::read_earlier_cluster).
    pub fn parse(output: &str) -> Self {
        let file = |key| {
            let decode =
                |text: &str, _: &str| String::from_utf8(BASE64_STANDARD.decode(text).ok()?).ok();
            line(output, key, decode).ok()
        };
        let of_server = || {
            let token = file("earlier-server-token")?;
            Some(token.trim().rsplit("::server:").next()?.to_owned())
        };
        let owner = file("earlier-owner").unwrap_or_default();
        Self {
            configuration: owner.split_whitespace().nth(3).map(str::to_owned),
            needs_token: flag(output, "earlier-needs-token"),
            tokens: file("earlier-join-token")
                .or_else(of_server)
                .map(|join| Tokens {
                    join,
                    bootstrap: file("earlier-bootstrap-token"),
                }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_delivered_token_is_kept_byte_for_byte_and_is_never_printed() {
        let file =
            |key: &str, text: &str| format!("earlier-{key}: {}\n", BASE64_STANDARD.encode(text));
        let of_server = file("server-token", "K10abc::server:sesame\n");
        let both = file("join-token", "sesame\n") + &of_server;
        for (output, token) in [(of_server, "sesame"), (both, "sesame\n")] {
            let host = EarlierCluster::parse(&output);
            assert!(!format!("{host:?}").contains("sesame"));
            assert_eq!(host.tokens.unwrap().join, token);
        }
        assert_eq!(
            EarlierCluster::parse("Welcome!\n"),
            EarlierCluster::default()
        );
    }
}
