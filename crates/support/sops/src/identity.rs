//! Secret age keys: new ones, and those in a text.

use std::fmt;

use age::secrecy::ExposeSecret as _;
use zeroize::Zeroizing;

use crate::error::Error;
use crate::recipient::Recipient;

/// The kinds of keys that `age-keygen` makes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyKind {
    /// X25519, which every version of SOPS and Flux with age reads.
    Classic,
    /// ML-KEM-768 with X25519, as `age-keygen -pq`. It needs age 1.3, SOPS 3.12 and **Flux 2.9**, whose
    /// kustomize-controller 1.9 is the first to read it (fluxcd/kustomize-controller#1601).
    PostQuantum,
}

/// A secret age key. `Debug` does not show it.
#[derive(Clone)]
pub struct Identity {
    key: Key,
    recipient: String,
    secret: Zeroizing<String>,
}

#[derive(Clone)]
enum Key {
    Classic(age::x25519::Identity),
    PostQuantum(Box<age::pq::Identity>),
}

impl Identity {
    /// A new key. [`Self::to_text`] is its file.
    pub fn generate(kind: KeyKind) -> Self {
        Self::new(match kind {
            #[expect(deprecated, reason = "Flux before 2.9 reads no other")]
            KeyKind::Classic => Key::Classic(age::x25519::Identity::generate()),
            KeyKind::PostQuantum => Key::PostQuantum(Box::new(age::pq::Identity::generate())),
        })
    }

    /// The first key in a text, as `age-keygen` writes it.
    ///
    /// # Errors
    /// If it has none.
    pub fn parse(text: &str) -> Result<Self, Error> {
        let advice = "there is no complete `AGE-SECRET-KEY-…` line; restore the file";
        Self::all(text).next().ok_or(Error::NoIdentity(advice))
    }

    /// The keys in a text, outside of its comments.
    pub fn all(text: &str) -> impl Iterator<Item = Self> {
        let lines = text.lines();
        let lines = lines.filter(|line| !line.trim_start().starts_with('#'));
        lines.flat_map(str::split_whitespace).filter_map(|word| {
            let classic = word.parse().map(Key::Classic);
            let key = classic.or_else(|_| word.parse().map(Box::new).map(Key::PostQuantum));
            key.ok().map(Self::new)
        })
    }

    fn new(key: Key) -> Self {
        let (recipient, secret) = match &key {
            Key::Classic(key) => (key.to_public().to_string(), key.to_string()),
            Key::PostQuantum(key) => (key.to_public().to_string(), key.to_string()),
        };
        Self {
            key,
            recipient,
            secret: Zeroizing::new(secret.expose_secret().to_owned()),
        }
    }

    /// Classic or post-quantum.
    pub fn kind(&self) -> KeyKind {
        match self.key {
            Key::Classic(_) => KeyKind::Classic,
            Key::PostQuantum(_) => KeyKind::PostQuantum,
        }
    }

    /// The public key: `age1…`, or `age1pq1…` with about 2,000 characters.
    pub fn recipient(&self) -> &str {
        &self.recipient
    }

    /// The secret key: `AGE-SECRET-KEY-…`.
    pub fn secret(&self) -> &str {
        &self.secret
    }

    /// The file that `age-keygen` would write for this key now.
    pub fn to_text(&self) -> String {
        let (now, recipient, secret) = (now(), self.recipient(), self.secret());
        format!("# created: {now}\n# public key: {recipient}\n{secret}\n")
    }

    /// Encrypts data to this key, as `age --armor` does.
    pub fn encrypt(&self, plaintext: &[u8]) -> String {
        let recipient = Recipient::parse(&self.recipient).expect("a key has a valid recipient");
        age::encrypt_and_armor(&recipient, plaintext).expect("encrypting in memory cannot fail")
    }

    /// Decrypts an age file, binary or armored. Returns `None` if it is for another key, or corrupt.
    pub fn decrypt(&self, file: &[u8]) -> Option<Zeroizing<Vec<u8>>> {
        crate::keys::decrypt(file, std::slice::from_ref(self))
    }

    /// Whether an age file is encrypted to this key. Reads only its header.
    pub fn is_recipient_of(&self, file: impl std::io::Read) -> bool {
        age::Decryptor::new(age::armor::ArmoredReader::new(file))
            .is_ok_and(|file| file.decrypt(std::iter::once(self.as_age())).is_ok())
    }

    /// The key for the `age` crate, which decrypts streams.
    pub fn as_age(&self) -> &dyn age::Identity {
        match &self.key {
            Key::Classic(key) => key,
            Key::PostQuantum(key) => &**key,
        }
    }
}

impl fmt::Debug for Identity {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Identity").finish_non_exhaustive()
    }
}

/// The time as age and SOPS write it.
pub(crate) fn now() -> String {
    format!("{:.0}", jiff::Timestamp::now())
}
