//! Identifies a join token of k3s or RKE2 without revealing it.

use sha2::{Digest, Sha256};

/// The name under which a cluster keeps the data that a token opens (`pkg/cluster/encrypt.go` of k3s).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TokenId(pub(crate) String);

impl TokenId {
    /// `token` is a password, or `K10CA-HASH::USER:PASSWORD`.
    pub fn of(token: &str) -> Self {
        let token = token.trim();
        let full = token
            .strip_prefix("K10")
            .and_then(|it| it.split_once("::")?.1.split_once(':'));
        let hash = Sha256::digest(full.map_or(token, |it| it.1));
        Self(hex::encode(&hash[..6]))
    }

    /// Twelve hexadecimal digits.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}
