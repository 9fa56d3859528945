//! Join tokens: their forms, and which of them a server takes.
//!
//! After `pkg/clientaccess/token.go` and `pkg/util/token.go` of k3s-io/k3s.

use sha2::{Digest, Sha256};

const PREFIX: &str = "K10";

/// What a token says.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Token {
    /// The digest of the authority's certificate that the server must show; none: any will do.
    pub(super) authority: Option<String>,
    /// With what a node proves itself.
    pub(super) credentials: Credentials,
}

/// What follows the digest.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Credentials {
    /// The password of the cluster.
    Password(String),
    /// A bootstrap token of kubeadm's form, with which agents join, and no server.
    Bootstrap(String),
}

/// Why a token cannot be used, in the words of k3s.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TokenError {
    #[error("token must not be empty")]
    Empty,
    #[error("invalid token CA hash length")]
    DigestLength,
    #[error("invalid token format")]
    Format,
    #[error(
        "failed to normalize server token; must be in format K10<CA-HASH>::<USERNAME>:<PASSWORD> or <PASSWORD>"
    )]
    NotForServers,
}

impl Token {
    /// Reads any form, as an agent does.
    pub(super) fn parse(text: &str) -> Result<Self, TokenError> {
        if text.is_empty() {
            return Err(TokenError::Empty);
        }
        let Some(long) = text.strip_prefix(PREFIX) else {
            let credentials = if is_bootstrap(text) {
                Credentials::Bootstrap(text.to_owned())
            } else {
                Credentials::Password(text.to_owned())
            };
            return Ok(Self {
                authority: None,
                credentials,
            });
        };
        let (digest, rest) = long.split_once("::").unwrap_or(("", long));
        if !matches!(digest.len(), 0 | 64) {
            return Err(TokenError::DigestLength);
        }
        let credentials = if is_bootstrap(rest) {
            Credentials::Bootstrap(rest.to_owned())
        } else {
            match rest.split_once(':') {
                Some((_, password)) if !password.is_empty() => {
                    Credentials::Password(password.to_owned())
                }
                _ => return Err(TokenError::Format),
            }
        };
        Ok(Self {
            authority: (!digest.is_empty()).then(|| digest.to_owned()),
            credentials,
        })
    }

    /// The password in the token of a server: the only form that servers take since the spring of
    /// 2023 (k3s-io/k3s#7389).
    pub(super) fn of_server(text: &str) -> Result<(Self, String), TokenError> {
        match Self::parse(text) {
            Ok(token) => match token.credentials.clone() {
                Credentials::Password(password) => Ok((token, password)),
                Credentials::Bootstrap(_) => Err(TokenError::NotForServers),
            },
            Err(_) => Err(TokenError::NotForServers),
        }
    }

    /// Checks the certificate of the authority that a server showed.
    pub(super) fn check_authority(&self, certificate: &str) -> Result<(), String> {
        let shown = digest(certificate);
        match &self.authority {
            Some(wanted) if *wanted != shown => Err(format!(
                "token CA hash does not match the Cluster CA certificate hash: {wanted} != {shown}"
            )),
            _ => Ok(()),
        }
    }
}

/// The long form, as a server writes it to its folder: whoever has it also checks the authority.
pub(super) fn long_form(certificate: &str, user: &str, password: &str) -> String {
    format!("{PREFIX}{}::{user}:{password}", digest(certificate))
}

/// The key in etcd below which the data lies that the password opens (`pkg/cluster/encrypt.go`).
pub(super) fn bootstrap_key(password: &str) -> String {
    format!("/bootstrap/{}", &digest(password)[..12])
}

fn digest(text: &str) -> String {
    hex::encode(Sha256::digest(text.as_bytes()))
}

/// Whether it has the form `abcdef.0123456789abcdef`.
fn is_bootstrap(text: &str) -> bool {
    let is_word = |word: &str, length| {
        let mut letters = word.bytes();
        word.len() == length && letters.all(|it| it.is_ascii_lowercase() || it.is_ascii_digit())
    };
    text.split_once('.')
        .is_some_and(|(id, secret)| is_word(id, 6) && is_word(secret, 16))
}

#[cfg(test)]
mod tests {
    use super::*;

    const BOOTSTRAP: &str = "abcdef.0123456789abcdef";

    #[test]
    fn a_server_takes_a_password_and_the_long_form_and_nothing_else() {
        let digest = "0123456789abcdef".repeat(4);
        let long = |rest: &str| format!("K10{digest}::{rest}");
        let refused = Err(TokenError::NotForServers);
        let table = [
            ("f00d".repeat(12), Ok("f00d".repeat(12))),
            ("with.dot".to_owned(), Ok("with.dot".to_owned())),
            ("a:b".to_owned(), Ok("a:b".to_owned())),
            (long("server:secret"), Ok("secret".to_owned())),
            (long("node:secret"), Ok("secret".to_owned())),
            ("K10::server:secret".to_owned(), Ok("secret".to_owned())),
            (BOOTSTRAP.to_owned(), refused.clone()),
            (long(BOOTSTRAP), refused.clone()),
            (long("secret"), refused.clone()),
            ("K10abc::server:secret".to_owned(), refused.clone()),
            (String::new(), refused),
        ];
        for (text, wanted) in table {
            let password = Token::of_server(&text).map(|(_, password)| password);
            assert_eq!(password, wanted, "{text}");
        }
    }

    #[test]
    fn an_agent_takes_a_bootstrap_token_too() {
        let token = Token::parse(BOOTSTRAP).unwrap();
        assert_eq!(
            token.credentials,
            Credentials::Bootstrap(BOOTSTRAP.to_owned())
        );
    }

    #[test]
    fn the_long_form_holds_one_authority_and_the_short_one_any() {
        let long = long_form("the certificate", "server", "secret");
        let (token, password) = Token::of_server(&long).unwrap();
        assert_eq!(password, "secret");
        assert_eq!(token.check_authority("the certificate"), Ok(()));
        let refused = token.check_authority("another one").unwrap_err();
        assert!(refused.contains("does not match"), "{refused}");
        let (token, _) = Token::of_server("secret").unwrap();
        assert_eq!(token.check_authority("another one"), Ok(()));
    }
}
