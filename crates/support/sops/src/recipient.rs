//! Public age keys.

use std::collections::HashSet;

use age_core::format::{FileKey, Stanza};

/// The age recipients of a file or of a rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recipients {
    /// As they are written, also SSH keys and those of plugins.
    pub age: Vec<String>,
    /// True if the keys of several groups are needed together.
    pub is_shared: bool,
}

/// A public key of `age-keygen`. Both kinds may be recipients of one age file.
#[derive(Clone, Debug)]
pub struct Recipient(Key);

#[derive(Clone, Debug)]
enum Key {
    #[expect(deprecated, reason = "most repositories have such keys")]
    Classic(age::x25519::Recipient),
    PostQuantum(Box<age::pq::Recipient>),
}

impl Recipient {
    /// None for an SSH key, a key of a plugin, and anything else.
    pub fn parse(text: &str) -> Option<Self> {
        let classic = text.parse().map(Key::Classic);
        let key = classic.or_else(|_| text.parse().map(Box::new).map(Key::PostQuantum));
        key.ok().map(Self)
    }

    /// A recipient for a message: a post-quantum one has 2,000 characters.
    pub fn shorten(text: &str) -> String {
        if text.len() <= 100 {
            return text.to_owned();
        }
        text.chars().take(24).chain(['…']).collect()
    }
}

impl age::Recipient for Recipient {
    fn wrap_file_key(
        &self,
        key: &FileKey,
    ) -> Result<(Vec<Stanza>, HashSet<String>), age::EncryptError> {
        let (stanzas, _) = match &self.0 {
            Key::Classic(recipient) => recipient.wrap_file_key(key),
            Key::PostQuantum(recipient) => recipient.wrap_file_key(key),
        }?;
        // Labels make age refuse a mix of both kinds, since the weaker one decides. It does so for the
        // repository's secrets already, and a backup that its owner cannot open is the greater harm.
        Ok((stanzas, HashSet::new()))
    }
}

/// True for the form of X25519 and ML-KEM recipients. In Bech32, the last `1` ends the name of the kind.
pub(crate) fn is_native(recipient: &str) -> bool {
    matches!(recipient.rsplit_once('1'), Some(("age" | "age1pq", _)))
}
