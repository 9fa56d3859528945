//! Decryption of the values of a file with its data key, and verification of its MAC.
//!
//! The format is that of `sops.go` and `aes/cipher.go` in getsops/sops.

use aes_gcm::aead::Aead as _;
use aes_gcm::aead::Payload;
use aes_gcm::aead::consts::U32;
use aes_gcm::aes::Aes256;
use aes_gcm::{AesGcm, KeyInit as _};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use nico_talos_config::yaml::scalar;
use sha2::{Digest as _, Sha256, Sha512};

use super::metadata::Metadata;
use crate::yaml::{Checked as _, Value, Yaml};

/// The beginning of an encrypted value.
pub(super) const PREFIX: &str = "ENC[AES256_GCM,";

const CHANGED: &str = "the file was changed without sops, perhaps by a merge; restore it from Git";

/// SOPS uses nonces of 32 bytes, not the usual 12.
type Cipher = AesGcm<Aes256, U32>;

/// Decrypts the documents in place, and returns the strings and numbers that were encrypted.
pub(super) fn decrypt(
    documents: &mut [Yaml],
    metadata: &Metadata,
    key: &[u8],
) -> Result<Vec<String>, String> {
    let cipher = Cipher::new_from_slice(key);
    let mut walk = Walk {
        cipher: cipher.map_err(|_| "its data key does not have 32 bytes")?,
        metadata,
        path: Vec::new(),
        hash: Sha512::new(),
        secrets: Vec::new(),
    };
    if metadata.mac_only_encrypted {
        walk.hash.update(Sha256::digest("sops"));
    }
    for document in documents {
        walk.visit(document)?;
    }
    let hash = walk.hash.finalize();
    let found: String = hash.iter().map(|byte| format!("{byte:02X}")).collect();
    match open(&walk.cipher, &metadata.mac, &metadata.last_modified) {
        Some((expected, _)) if expected == found => Ok(walk.secrets),
        _ => Err(format!("its MAC does not match: {CHANGED}")),
    }
}

pub(super) fn is_encrypted(node: &Yaml) -> bool {
    node.text().is_some_and(|text| text.starts_with(PREFIX))
}

/// In a list, an encrypted comment is an item.
pub(super) fn is_comment(node: &Yaml) -> bool {
    let text = node.text().unwrap_or_default();
    is_encrypted(node) && text.ends_with(",type:comment]")
}

struct Walk<'a> {
    cipher: Cipher,
    metadata: &'a Metadata,
    /// The keys above the current value. Lists add nothing to it.
    path: Vec<String>,
    hash: Sha512,
    secrets: Vec<String>,
}

impl Walk<'_> {
    fn visit(&mut self, node: &mut Yaml) -> Result<(), String> {
        match &mut node.value {
            Value::Null => {}
            Value::List(items) => {
                items.retain(|item| !is_comment(item));
                items.iter_mut().try_for_each(|item| self.visit(item))?;
            }
            Value::Map(fields) => {
                for (key, value) in fields {
                    self.path.push(key.clone());
                    self.visit(value)?;
                    self.path.pop();
                }
            }
            _ if self.metadata.encrypts(&self.path) => self.decrypt(node)?,
            _ if self.metadata.mac_only_encrypted => {}
            value => self.hash.update(hashed(value)),
        }
        Ok(())
    }

    fn decrypt(&mut self, node: &mut Yaml) -> Result<(), String> {
        let text = node.text().unwrap_or_default();
        if text.is_empty() {
            return Ok(());
        }
        let line = node.place().line;
        if !is_encrypted(node) {
            return Err(format!(
                "the value in line {line} is not encrypted: {CHANGED}"
            ));
        }
        let (plain, kind) =
            open(&self.cipher, text, &(self.path.join(":") + ":")).ok_or_else(|| {
                format!("the value in line {line} is damaged or was moved: {CHANGED}")
            })?;
        let value = match kind {
            "bool" => Value::Plain(plain.eq_ignore_ascii_case("true").to_string()),
            "int" | "float" => Value::Plain(plain.clone()),
            _ => Value::Text(plain.clone()),
        };
        if kind == "bool" {
            self.hash.update(hashed(&value));
        } else {
            self.hash.update(&plain);
            self.secrets.push(plain);
        }
        *node = node.with(value);
        Ok(())
    }
}

/// The text that SOPS hashes for a value.
fn hashed(value: &Value) -> String {
    match value {
        Value::Bool(true) => "True".to_owned(),
        Value::Bool(false) => "False".to_owned(),
        Value::Plain(text) | Value::Number(text) => match scalar::boolean(text) {
            Some(flag) => hashed(&Value::Bool(flag)),
            None => scalar::number(text).unwrap_or_else(|| text.clone()),
        },
        Value::Text(text) => text.clone(),
        Value::Null | Value::List(_) | Value::Map(_) => String::new(),
    }
}

/// The text and the type of `ENC[AES256_GCM,data:…,iv:…,tag:…,type:…]`.
fn open<'a>(cipher: &Cipher, value: &'a str, associated: &str) -> Option<(String, &'a str)> {
    let mut parts = value.strip_prefix(PREFIX)?.strip_suffix(']')?.split(',');
    let mut bytes = |name: &str| {
        BASE64_STANDARD
            .decode(parts.next()?.strip_prefix(name)?)
            .ok()
    };
    let (data, nonce, tag) = (bytes("data:")?, bytes("iv:")?, bytes("tag:")?);
    let kind = parts.next()?.strip_prefix("type:")?;
    let nonce: [u8; 32] = nonce.try_into().ok()?;
    let payload = Payload {
        msg: &[data, tag].concat(),
        aad: associated.as_bytes(),
    };
    let plain = cipher.decrypt(&nonce.into(), payload).ok()?;
    Some((String::from_utf8(plain).ok()?, kind))
}
