//! Digests of content, as OCI writes them: `sha256:` or `sha512:` and hexadecimal digits.

use sha2::{Digest, Sha256, Sha512};

use crate::error::Error;

/// True if the text is a digest that can be verified.
pub(crate) fn is_digest(text: &str) -> bool {
    let parts = text.split_once(':');
    parts.is_some_and(|(algorithm, digits)| {
        matches!((algorithm, digits.len()), ("sha256", 64) | ("sha512", 128))
            && digits.bytes().all(|digit| digit.is_ascii_hexdigit())
    })
}

/// The digest in `DIGEST` or `TAG@DIGEST`.
pub(crate) fn in_reference(reference: &str) -> Option<&str> {
    reference.rsplit('@').next().filter(|last| is_digest(last))
}

pub(crate) fn sha256(bytes: &[u8]) -> String {
    format!("sha256:{}", hex::encode(Sha256::digest(bytes)))
}

/// Refuses content that does not have the digest that was promised for it.
pub(crate) fn verify(place: &dyn ToString, bytes: &[u8], promised: &str) -> Result<(), Error> {
    let found = if promised.starts_with("sha512:") {
        format!("sha512:{}", hex::encode(Sha512::digest(bytes)))
    } else {
        sha256(bytes)
    };
    if found.eq_ignore_ascii_case(promised) {
        return Ok(());
    }
    let problem = format!("has the wrong digest: {found} instead of {promised}");
    Err(Error::broken(place, &problem))
}
