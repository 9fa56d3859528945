//! Validity of client certificates.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use k8s_openapi::jiff::Timestamp;

/// The validity period of a certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Validity {
    /// The certificate's `notBefore`.
    pub from: Timestamp,
    /// The certificate's `notAfter`.
    pub until: Timestamp,
}

impl Validity {
    /// The validity of the first certificate in base64-encoded PEM; `None` if there is no certificate.
    pub(crate) fn of_certificate(encoded: &str) -> Option<Self> {
        let pem = STANDARD.decode(encoded.trim()).ok()?;
        let (_, pem) = x509_parser::pem::parse_x509_pem(&pem).ok()?;
        let certificate = pem.parse_x509().ok()?;
        let validity = certificate.validity();
        Some(Self {
            from: Timestamp::from_second(validity.not_before.timestamp()).ok()?,
            until: Timestamp::from_second(validity.not_after.timestamp()).ok()?,
        })
    }

    /// Whether less than a quarter of the certificate's lifetime is left.
    pub(crate) fn is_expiring(&self, now: Timestamp) -> bool {
        let lifetime = self.until.as_second().saturating_sub(self.from.as_second());
        let rest = self.until.as_second().saturating_sub(now.as_second());
        rest.saturating_mul(4) < lifetime
    }

    /// Whether the certificate has expired.
    pub fn has_expired(&self, now: Timestamp) -> bool {
        now > self.until
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::at;

    #[test]
    fn a_certificate_is_expiring_in_the_last_quarter_of_its_lifetime() {
        let validity = Validity {
            from: at(1000),
            until: at(1400),
        };
        for (second, is_expiring, has_expired) in [
            (900, false, false),
            (1000, false, false),
            (1300, false, false),
            (1301, true, false),
            (1400, true, false),
            (1401, true, true),
        ] {
            assert_eq!(validity.is_expiring(at(second)), is_expiring, "{second}");
            assert_eq!(validity.has_expired(at(second)), has_expired, "{second}");
        }
    }

    #[test]
    fn text_that_is_not_a_certificate_has_no_validity() {
        for text in ["", "!", "Q0VSVA==", "LS0tLS1CRUdJTg=="] {
            assert_eq!(Validity::of_certificate(text), None, "{text}");
        }
    }
}
