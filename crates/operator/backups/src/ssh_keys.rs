//! The SSH keys that open a backup: those that are root on the control plane node that took it.
//!
//! A backup is encrypted to each of them, and to an age key of its own that is sealed for them. So a user can let a new
//! server read one backup without giving it a private SSH key, and a key that loses its access opens no later backup.
#![expect(
    deprecated,
    reason = "SSH keys are not post-quantum, like the default age key"
)]

use std::io::{self, Read, Write};

use age::armor::{ArmoredReader, ArmoredWriter, Format};
use age::ssh;
use base64::Engine;
use base64::prelude::{BASE64_STANDARD, BASE64_STANDARD_NO_PAD};
use nico_sops::{Identity, KeyKind};
use sha2::{Digest, Sha256};

/// More RSA keys than this could overflow the record of a backup.
const MAX_KEYS: usize = 48;

/// The comment of the key that NICO generates for itself. That key is lost with the server.
const OWN_KEY_COMMENT: &str = "nico";

/// Public SSH keys, with their fingerprints.
#[derive(Default)]
pub(crate) struct Authorized(Vec<(String, ssh::Recipient)>);

impl Authorized {
    /// Adds a line of `authorized_keys`, unless age cannot use its key. A line with options does not count, because they
    /// restrict the key.
    pub(crate) fn add(&mut self, line: &str) {
        let words = Vec::from_iter(line.split_whitespace());
        let [kind, data, comment @ ..] = &words[..] else {
            return;
        };
        let (Ok(key), Ok(bytes)) = (
            format!("{kind} {data}").parse(),
            BASE64_STANDARD.decode(data),
        ) else {
            return;
        };
        let fingerprint = format!(
            "SHA256:{}",
            BASE64_STANDARD_NO_PAD.encode(Sha256::digest(bytes))
        );
        let is_new = self.0.iter().all(|it| it.0 != fingerprint);
        if is_new && comment != [OWN_KEY_COMMENT] && self.0.len() < MAX_KEYS {
            self.0.push((fingerprint, key));
        }
    }

    pub(crate) fn fingerprints(&self) -> Vec<String> {
        self.0.iter().map(|it| it.0.clone()).collect()
    }

    pub(crate) fn recipients(&self) -> impl Iterator<Item = &dyn age::Recipient> {
        self.0.iter().map(|it| &it.1 as _)
    }

    /// Returns a new age key, and an armored age file with that key for the SSH keys; `None` if there are none.
    pub(crate) fn seal_new_key(&self) -> io::Result<Option<(Identity, String)>> {
        if self.0.is_empty() {
            return Ok(None);
        }
        let key = Identity::generate(KeyKind::Classic);
        let encryptor =
            age::Encryptor::with_recipients(self.recipients()).map_err(io::Error::other)?;
        let mut file =
            encryptor.wrap_output(ArmoredWriter::wrap_output(vec![], Format::AsciiArmor)?)?;
        file.write_all(key.secret().as_bytes())?;
        let sealed = String::from_utf8(file.finish()?.finish()?).map_err(io::Error::other)?;
        Ok(Some((key, sealed)))
    }
}

/// A user's private SSH key.
pub struct SshKey(ssh::Identity);

impl SshKey {
    /// Reads a key file of OpenSSH, and asks for its passphrase if it has one.
    ///
    /// # Errors
    /// If the text is not a private Ed25519 or RSA key, or the passphrase is wrong.
    pub fn parse(text: &str, passphrase: impl FnOnce() -> io::Result<String>) -> io::Result<Self> {
        match ssh::Identity::from_buffer(format!("{}\n", text.trim()).as_bytes(), None) {
            Ok(ssh::Identity::Encrypted(key)) => match key.decrypt(passphrase()?.into()) {
                Ok(key) => Ok(Self(key.into())),
                Err(_) => Err(io::Error::other("the passphrase is wrong")),
            },
            Ok(key @ ssh::Identity::Unencrypted(_)) => Ok(Self(key)),
            Ok(ssh::Identity::Unsupported(_)) | Err(_) => Err(io::Error::other(
                "it is not a private Ed25519 or RSA key in the format of OpenSSH",
            )),
        }
    }

    /// Returns the age key in a backup's `status.sealedKey`; `None` if it is sealed for other SSH keys.
    pub fn unseal(&self, sealed: &str) -> Option<Identity> {
        let file = age::Decryptor::new(ArmoredReader::new(sealed.as_bytes())).ok()?;
        let mut text = String::new();
        file.decrypt(std::iter::once(self.as_age()))
            .ok()?
            .read_to_string(&mut text)
            .ok()?;
        Identity::parse(&text).ok()
    }

    /// The key for the `age` crate.
    pub fn as_age(&self) -> &dyn age::Identity {
        &self.0
    }
}
