//! SHA-256 hashes of structured input, formatted as text.

use sha2::{Digest, Sha256};

/// Hashes a sequence of fields. Each field is prefixed with its length, so that different sequences
/// never feed the same bytes to the hash function.
#[derive(Default)]
pub(crate) struct FieldHash(Sha256);

impl FieldHash {
    /// Adds a field.
    pub(crate) fn field(mut self, bytes: impl AsRef<[u8]>) -> Self {
        let bytes = bytes.as_ref();
        self.0.update((bytes.len() as u64).to_be_bytes());
        self.0.update(bytes);
        self
    }

    /// Returns the hash as `sha256:` followed by 64 hexadecimal digits.
    pub(crate) fn finish(self) -> String {
        format!("sha256:{}", hex::encode(self.0.finalize()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn moving_a_byte_from_one_field_to_the_next_changes_the_hash() {
        let one = FieldHash::default().field("ab").field("c").finish();
        let other = FieldHash::default().field("a").field("bc").finish();
        assert_ne!(one, other);
    }

    #[test]
    fn the_digest_is_sha256() {
        assert_eq!(
            FieldHash::default().finish(),
            "sha256:e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
        );
    }
}
