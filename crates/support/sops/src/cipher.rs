//! Single values, encrypted with the data key of their file, and the MAC of all of them.
//!
//! The format is that of `sops.go` and `aes/cipher.go` in getsops/sops.

use aes_gcm::aead::consts::U32;
use aes_gcm::aead::{Aead as _, Payload};
use aes_gcm::aes::Aes256;
use aes_gcm::{AesGcm, KeyInit as _};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use nico_yaml::{Node, Value, scalar};
use sha2::{Digest as _, Sha256, Sha512};

/// The beginning of an encrypted value.
pub(crate) const PREFIX: &str = "ENC[AES256_GCM,";

const TAG_BYTES: usize = 16;

/// The floats that YAML spells in one way, and Go in another.
const FLOATS: [(&str, &str); 3] = [(".inf", "+Inf"), ("-.inf", "-Inf"), (".nan", "NaN")];

/// SOPS uses nonces of 32 bytes, not the usual 12.
pub(crate) struct Cipher(AesGcm<Aes256, U32>);

impl Cipher {
    pub(crate) fn new(key: &[u8; 32]) -> Self {
        Self(AesGcm::new(key.into()))
    }

    /// `ENC[AES256_GCM,data:…,iv:…,tag:…,type:…]` of a text; none if it has more than 64 GiB.
    pub(crate) fn seal(&self, plain: &str, kind: &str, associated: &str) -> Option<String> {
        let nonce: [u8; 32] = rand::random();
        let payload = Payload {
            msg: plain.as_bytes(),
            aad: associated.as_bytes(),
        };
        let sealed = self.0.encrypt(&nonce.into(), payload).ok()?;
        let (data, tag) = sealed.split_last_chunk::<TAG_BYTES>()?;
        let [data, nonce, tag] = [data, &nonce[..], &tag[..]].map(|it| BASE64_STANDARD.encode(it));
        Some(format!(
            "{PREFIX}data:{data},iv:{nonce},tag:{tag},type:{kind}]"
        ))
    }

    /// The text and the type of an encrypted value.
    pub(crate) fn open<'a>(&self, value: &'a str, associated: &str) -> Option<(String, &'a str)> {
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
        let plain = self.0.decrypt(&nonce.into(), payload).ok()?;
        Some((String::from_utf8(plain).ok()?, kind))
    }
}

/// The hash of a file's values, in their order.
pub(crate) struct Mac(Sha512);

impl Mac {
    pub(crate) fn new(only_encrypted: bool) -> Self {
        let mut hash = Sha512::new();
        if only_encrypted {
            hash.update(Sha256::digest("sops"));
        }
        Self(hash)
    }

    pub(crate) fn add(&mut self, plain: &str) {
        self.0.update(plain);
    }

    pub(crate) fn finish(self) -> String {
        let hash = self.0.finalize();
        hash.iter().map(|byte| format!("{byte:02X}")).collect()
    }
}

/// The data that ties a value to the keys above it. Lists add nothing to them.
pub(crate) fn associated(path: &[String]) -> String {
    path.join(":") + ":"
}

/// The text that SOPS encrypts and hashes for a scalar, and the name of its type.
pub(crate) fn to_plain(node: &Node) -> (String, &'static str) {
    let text = node.text().unwrap_or_default();
    if matches!(node.value, Value::Text(_)) {
        return (text.to_owned(), "str");
    }
    match (scalar::boolean(text), scalar::number(text)) {
        (Some(true), _) => ("True".to_owned(), "bool"),
        (Some(false), _) => ("False".to_owned(), "bool"),
        (_, Some(number)) if scalar::integer(text).is_some() => (number, "int"),
        (_, Some(number)) => {
            let special = FLOATS.iter().find(|(yaml, _)| *yaml == number);
            (special.map_or(number, |(_, go)| (*go).to_owned()), "float")
        }
        _ => (text.to_owned(), "str"),
    }
}

/// The scalar that a decrypted text of this type is.
pub(crate) fn from_plain(plain: &str, kind: &str) -> Value {
    match kind {
        "bool" => Value::Plain(plain.eq_ignore_ascii_case("true").to_string()),
        "int" | "float" => {
            let special = FLOATS.iter().find(|(_, go)| *go == plain);
            Value::Plain(special.map_or(plain, |(yaml, _)| yaml).to_owned())
        }
        _ => Value::Text(plain.to_owned()),
    }
}

pub(crate) fn is_encrypted(node: &Node) -> bool {
    node.text().is_some_and(|text| text.starts_with(PREFIX))
}

/// In a list, an encrypted comment is an item.
pub(crate) fn is_comment(node: &Node) -> bool {
    let text = node.text().unwrap_or_default();
    is_encrypted(node) && text.ends_with(",type:comment]")
}
