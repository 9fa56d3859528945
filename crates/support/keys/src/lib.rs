//! New private keys, in PEM as Talos and sprig write them.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use rcgen::KeyPair;
use rsa::pkcs1::EncodeRsaPrivateKey as _;

/// A new key. It has no `Debug`.
pub struct PrivateKey {
    /// For certificates.
    pub pair: KeyPair,
    /// For files.
    pub pem: String,
}

impl PrivateKey {
    /// A key of P-256, as SEC 1 with the name of the curve (RFC 5915), which ring leaves out.
    ///
    /// # Errors
    /// If the system has no random numbers.
    pub fn ecdsa() -> Result<Self, rcgen::Error> {
        let pair = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
        let pkcs8 = pair.serialize_der();
        let head = b"\x02\x01\x01\x04\x20";
        let at = pkcs8.windows(head.len()).position(|bytes| bytes == head);
        let private = at.and_then(|at| pkcs8.get(at..at + head.len() + 32));
        let der = [
            b"\x30\x77",
            private.ok_or(rcgen::Error::CouldNotParseKeyPair)?,
            b"\xa0\x0a\x06\x08\x2a\x86\x48\xce\x3d\x03\x01\x07\xa1\x44\x03\x42\x00",
            pair.public_key_raw(),
        ];
        let pem = pem("EC PRIVATE KEY", &der.concat());
        Ok(Self { pair, pem })
    }

    /// A key of ED25519, as PKCS#8 of version 1 (RFC 8410), which Go writes and ring does not.
    ///
    /// # Errors
    /// If ring does not take the key.
    pub fn ed25519() -> Result<Self, rcgen::Error> {
        let head = b"\x30\x2e\x02\x01\x00\x30\x05\x06\x03\x2b\x65\x70\x04\x22\x04\x20";
        let der = [&head[..], &rand::random::<[u8; 32]>()].concat();
        let pair = KeyPair::try_from(der.as_slice())?;
        let pem = pem("ED25519 PRIVATE KEY", &der);
        Ok(Self { pair, pem })
    }
}

/// Encodes DER as a PEM block.
pub fn pem(label: &str, der: &[u8]) -> String {
    let lines = der.chunks(48).map(|it| BASE64_STANDARD.encode(it) + "\n");
    let lines: String = lines.collect();
    format!("-----BEGIN {label}-----\n{lines}-----END {label}-----\n")
}

/// A new RSA key, as PKCS#1.
pub fn rsa_key(bits: usize) -> Result<String, Box<dyn std::error::Error>> {
    let key = rsa::PrivateKey::new(&mut rand::rng(), bits)?;
    Ok(pem("RSA PRIVATE KEY", key.to_pkcs1_der()?.as_bytes()))
}
