//! The keys that encrypt a data directory and its backups.
//!
//! Objects and certificates are encrypted with a random data key, which is stored encrypted to the
//! user's age key. A backup is an ordinary age file.

use std::path::{Path, PathBuf};
use std::{fs, io};

use nico_apiserver_storage::Cipher;
use nico_sops::Identity;
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};

use crate::error::Error;

/// The age keys of a server. The first encrypts, and all of them decrypt. The default has none.
#[derive(Clone, Debug, Default)]
pub struct AgeKeys(Vec<Identity>);

/// An AES-256-GCM key. Each ciphertext starts with its random nonce.
#[derive(Debug)]
pub(crate) struct DataKey(LessSafeKey);

impl AgeKeys {
    /// Returns whether there are no keys.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Reads files in the format of `age-keygen`.
    ///
    /// # Errors
    /// Fails if a file cannot be read or contains no key.
    pub fn read(files: &[PathBuf]) -> Result<Self, Error> {
        let mut keys = Vec::new();
        for file in files {
            keys.extend(read(file).map_err(|cause| Error::KeyFile {
                // A key that was given in place of a path must not be printed.
                file: match file.to_string_lossy().contains("AGE-SECRET-KEY") {
                    true => "(a key was given instead of a path)".into(),
                    false => file.clone(),
                },
                cause,
            })?);
        }
        Ok(Self(keys))
    }

    /// Returns the key that encrypts.
    pub(crate) fn current(&self) -> Option<&Identity> {
        self.0.first()
    }

    /// Decrypts an age file. `what` names it in the error.
    pub(crate) fn decrypt(&self, file: &[u8], what: &str) -> Result<Vec<u8>, Error> {
        let what = what.to_owned();
        match self.0.iter().find(|key| key.is_recipient_of(file)) {
            Some(key) => Ok(key.decrypt(file).ok_or(Error::WrongKey(what))?.to_vec()),
            None if self.0.is_empty() => Err(Error::MissingKey(what)),
            None => Err(Error::WrongKey(what)),
        }
    }
}

fn read(file: &Path) -> Result<Vec<Identity>, String> {
    let content = fs::read(file).map_err(|error| error.to_string())?;
    if is_encrypted(&content) {
        return Err("it is protected by a passphrase".to_owned());
    }
    let keys: Vec<_> = Identity::all(&encoding_rs::UTF_8.decode(&content).0).collect();
    match keys.is_empty() {
        true => Err("it has no complete AGE-SECRET-KEY-… line".to_owned()),
        false => Ok(keys),
    }
}

/// Whether a file is an age file, binary or armored.
pub(crate) fn is_encrypted(file: &[u8]) -> bool {
    file.starts_with(b"age-encryption.org/") || file.starts_with(b"-----BEGIN AGE ENCRYPTED FILE")
}

impl DataKey {
    /// Returns a new key, and the age file that contains it.
    pub(crate) fn generate(recipient: &Identity) -> (Self, String) {
        let bytes = rand::random::<[u8; 32]>();
        let key = Self::new(&bytes).expect("the key has the right length");
        (key, recipient.encrypt(&bytes))
    }

    pub(crate) fn new(bytes: &[u8]) -> Option<Self> {
        let key = UnboundKey::new(&AES_256_GCM, bytes).ok()?;
        Some(Self(LessSafeKey::new(key)))
    }
}

impl Cipher for DataKey {
    fn encrypt(&self, name: &str, plaintext: &[u8]) -> Vec<u8> {
        let nonce = rand::random::<[u8; NONCE_LEN]>();
        let mut text = plaintext.to_vec();
        self.0
            .seal_in_place_append_tag(
                Nonce::assume_unique_for_key(nonce),
                Aad::from(name),
                &mut text,
            )
            .expect("an object is smaller than the limit of AES-GCM");
        [&nonce[..], &text].concat()
    }

    fn decrypt(&self, name: &str, ciphertext: &[u8]) -> io::Result<Vec<u8>> {
        let decrypted = ciphertext.split_first_chunk().and_then(|(nonce, text)| {
            let (nonce, mut text) = (Nonce::assume_unique_for_key(*nonce), text.to_vec());
            let plaintext = self.0.open_in_place(nonce, Aad::from(name), &mut text);
            Some(plaintext.ok()?.to_vec())
        });
        decrypted.ok_or_else(|| io::Error::other(format!("cannot decrypt {name}: it is corrupt")))
    }
}

#[cfg(test)]
mod tests {
    use nico_sops::KeyKind;

    use super::*;

    #[test]
    fn a_value_decrypts_only_unmodified_under_its_name_and_with_its_key() {
        let owner = Identity::generate(KeyKind::Classic);
        let (key, file) = DataKey::generate(&owner);
        let encrypted = key.encrypt("a", b"text");
        assert_ne!(encrypted, key.encrypt("a", b"text"));
        let key = DataKey::new(&owner.decrypt(file.as_bytes()).unwrap()).unwrap();
        assert_eq!(key.decrypt("a", &encrypted).unwrap(), b"text");
        assert!(key.decrypt("b", &encrypted).is_err());
        assert!(
            DataKey::generate(&owner)
                .0
                .decrypt("a", &encrypted)
                .is_err()
        );
        for index in 0..encrypted.len() {
            let mut modified = encrypted.clone();
            modified[index] ^= 1;
            assert!(key.decrypt("a", &modified).is_err());
            assert!(key.decrypt("a", &encrypted[..index]).is_err());
        }
    }

    #[test]
    fn a_key_in_place_of_a_path_is_not_printed() {
        let key = Identity::generate(KeyKind::Classic);
        let error = AgeKeys::read(&[key.secret().into()]).unwrap_err();
        assert!(!format!("{error} {error:?}").contains(key.secret()));
    }
}
