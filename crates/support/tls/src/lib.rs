//! The cryptography of every TLS connection.

mod verifier;

use rustls::crypto::CryptoProvider;

pub use verifier::{Shown, client};

/// The algorithms of ring, which NICO also uses for SSH and certificates. They include no post-quantum key exchange.
#[expect(
    deprecated,
    reason = "the successor, AWS-LC, would be a second C library to compile"
)]
pub fn provider() -> CryptoProvider {
    rustls::crypto::ring::default_provider()
}
