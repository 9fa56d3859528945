//! Sprig's functions that encrypt, decrypt or derive a secret.

use aes_gcm::aes::Aes256;
use aes_gcm::aes::cipher::{Array, BlockCipherDecrypt as _, BlockCipherEncrypt as _, KeyInit as _};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use ring::hmac;
use serde_json::Value::{self, String as Text};

/// The patterns of each type of password in the Master Password algorithm.
const PATTERNS: [(&str, &str); 6] = [
    ("maximum", "anoxxxxxxxxxxxxxxxxx axxxxxxxxxxxxxxxxxno"),
    (
        "long",
        "CvcvnoCvcvCvcv CvcvCvcvnoCvcv CvcvCvcvCvcvno CvccnoCvcvCvcv CvccCvcvnoCvcv CvccCvcvCvcvno \
         CvcvnoCvccCvcv CvcvCvccnoCvcv CvcvCvccCvcvno CvcvnoCvcvCvcc CvcvCvcvnoCvcc CvcvCvcvCvccno \
         CvccnoCvccCvcv CvccCvccnoCvcv CvccCvccCvcvno CvcvnoCvccCvcc CvcvCvccnoCvcc CvcvCvccCvccno \
         CvccnoCvcvCvcc CvccCvcvnoCvcc CvccCvcvCvccno",
    ),
    ("medium", "CvcnoCvc CvcCvcno"),
    ("short", "Cvcn"),
    ("basic", "aaanaaan aannaaan aaannaaa"),
    ("pin", "nnnn"),
];

pub(super) fn call(name: &str, arguments: &[Value]) -> Option<Value> {
    Some(Text(match (name, arguments) {
        ("encryptAES" | "decryptAES", [Text(_), Text(text)]) if text.is_empty() => String::new(),
        ("encryptAES", [Text(password), Text(text)]) => encrypted(password, text),
        ("decryptAES", [Text(password), Text(text)]) => decrypted(password, text)?,
        ("derivePassword", [counter, Text(kind), Text(password), Text(user), Text(site)]) => {
            derived(
                u32::try_from(counter.as_u64()?).ok()?,
                kind,
                password,
                user,
                site,
            )?
        }
        _ => return None,
    }))
}

/// The key is the password, cut or filled with zeros.
fn cipher(password: &str) -> Aes256 {
    let key: [u8; 32] = std::array::from_fn(|at| password.as_bytes().get(at).copied().unwrap_or(0));
    Aes256::new(&Array::from(key))
}

/// AES-256 in CBC mode, after the initialization vector.
fn encrypted(password: &str, text: &str) -> String {
    let (cipher, padding) = (cipher(password), 16 - text.len() % 16);
    let mut previous = Array::from(rand::random::<[u8; 16]>());
    let mut bytes = previous.to_vec();
    for block in [text.as_bytes(), &vec![padding as u8; padding]]
        .concat()
        .chunks(16)
    {
        previous
            .iter_mut()
            .zip(block)
            .for_each(|(one, other)| *one ^= other);
        cipher.encrypt_block(&mut previous);
        bytes.extend_from_slice(&previous);
    }
    BASE64_STANDARD.encode(bytes)
}

fn decrypted(password: &str, text: &str) -> Option<String> {
    let cipher = cipher(password);
    let bytes = BASE64_STANDARD
        .decode(text.replace(['\r', '\n'], ""))
        .ok()?;
    let mut plain = Vec::new();
    for (previous, block) in bytes.chunks(16).zip(bytes.chunks(16).skip(1)) {
        let mut block = Array::from(<[u8; 16]>::try_from(block).ok()?);
        cipher.decrypt_block(&mut block);
        plain.extend(block.iter().zip(previous).map(|(one, other)| one ^ other));
    }
    plain.truncate(plain.len().checked_sub(usize::from(*plain.last()?))?);
    String::from_utf8(plain).ok()
}

fn derived(counter: u32, kind: &str, password: &str, user: &str, site: &str) -> Option<String> {
    let (_, patterns) = PATTERNS.iter().find(|(name, _)| *name == kind)?;
    let scoped = |text: &str| {
        let length = u32::try_from(text.len()).ok()?.to_be_bytes();
        Some(
            [
                "com.lyndir.masterpassword".as_bytes(),
                &length,
                text.as_bytes(),
            ]
            .concat(),
        )
    };
    let (mut key, cost) = ([0; 64], scrypt::Params::new(15, 8, 2).ok()?);
    scrypt::scrypt(password.as_bytes(), &scoped(user)?, &cost, &mut key).ok()?;
    let message = [scoped(site)?, counter.to_be_bytes().to_vec()].concat();
    let seed = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &key), &message);
    let mut seed = seed.as_ref().iter().copied().map(usize::from);
    let patterns = Vec::from_iter(patterns.split(' '));
    let pattern = patterns[seed.next()? % patterns.len()];
    let letter = |(class, number): (char, usize)| {
        let letters = match class {
            'C' => "BCDFGHJKLMNPQRSTVWXYZ",
            'v' => "aeiou",
            'c' => "bcdfghjklmnpqrstvwxyz",
            'a' => "AEIOUaeiouBCDFGHJKLMNPQRSTVWXYZbcdfghjklmnpqrstvwxyz",
            'n' => "0123456789",
            'o' => "@&%?,=[]_:-+*$#!'^~;()/.",
            _ => "AEIOUaeiouBCDFGHJKLMNPQRSTVWXYZbcdfghjklmnpqrstvwxyz0123456789!@#$%^&*()",
        };
        char::from(letters.as_bytes()[number % letters.len()])
    };
    Some(pattern.chars().zip(seed).map(letter).collect())
}
