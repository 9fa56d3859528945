//! Sprig's functions that use random numbers or DNS, except those for keys and certificates.

use std::net::ToSocketAddrs as _;

use base64::alphabet::BCRYPT;
use base64::engine::general_purpose::{GeneralPurpose, NO_PAD};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use blowfish::Blowfish;
use rand::seq::SliceRandom as _;
use serde_json::Value::{self, String as Text};

use super::count;

/// The cost that sprig passes to bcrypt.
const COST: u32 = 10;

pub(super) fn call(name: &str, arguments: &[Value]) -> Option<Value> {
    Some(Text(match (name, arguments) {
        ("randAlphaNum", [length]) => letters(count(length)?, char::is_ascii_alphanumeric),
        ("randAlpha", [length]) => letters(count(length)?, char::is_ascii_alphabetic),
        ("randNumeric", [length]) => letters(count(length)?, char::is_ascii_digit),
        ("randAscii", [length]) => letters(count(length)?, |_| true),
        ("randBytes", [length]) => BASE64_STANDARD.encode(Vec::<u8>::from_iter(
            rand::random_iter().take(count(length)?),
        )),
        ("randInt", [low, high]) => {
            let range = low.as_i64()?..high.as_i64()?;
            return (!range.is_empty()).then(|| rand::random_range(range).into());
        }
        ("shuffle", [Text(text)]) => {
            let mut letters = Vec::from_iter(text.chars());
            letters.shuffle(&mut rand::rng());
            String::from_iter(letters)
        }
        ("uuidv4", []) => uuid::Uuid::new_v4().to_string(),
        ("getHostByName", [Text(host)]) => {
            let mut addresses = (host.as_str(), 0).to_socket_addrs().ok()?;
            addresses.next()?.ip().to_string()
        }
        ("bcrypt", [Text(password)]) => bcrypt(password, rand::random())?,
        ("htpasswd", [Text(user), Text(password)]) if !user.contains(':') => {
            format!("{user}:{}", bcrypt(password, rand::random())?)
        }
        _ => return None,
    }))
}

fn letters(length: usize, is_allowed: fn(&char) -> bool) -> String {
    let printable = std::iter::repeat_with(|| rand::random_range(' '..='~'));
    printable.filter(is_allowed).take(length).collect()
}

/// None for a password of more than 72 bytes, which Go rejects.
fn bcrypt(password: &str, salt: [u8; 16]) -> Option<String> {
    let key = (password.len() <= 72).then(|| [password.as_bytes(), &[0]].concat())?;
    let mut state = Blowfish::bc_init_state();
    state.salted_expand_key(&salt, &key);
    for _ in 0..1 << COST {
        state.bc_expand_key(&key);
        state.bc_expand_key(&salt);
    }
    let mut hash = Vec::new();
    for block in [b"OrpheanB", b"eholderS", b"cryDoubt"] {
        let block = u64::from_be_bytes(*block);
        let halves = [(block >> 32) as u32, block as u32];
        let halves = (0..64).fold(halves, |halves, _| state.bc_encrypt(halves));
        hash.extend(halves.into_iter().flat_map(u32::to_be_bytes));
    }
    let base64 = GeneralPurpose::new(&BCRYPT, NO_PAD);
    let (salt, hash) = (base64.encode(salt), base64.encode(&hash[..23]));
    Some(format!("$2a${COST}${salt}{hash}"))
}

#[cfg(test)]
mod tests {
    #[test]
    fn bcrypt_agrees_with_libxcrypt() {
        assert_eq!(
            super::bcrypt("hunter2", [0; 16]).unwrap(),
            "$2a$10$......................Dyw87DM/AkoC3ocfmf7nvPyVZ8MuPQ."
        );
    }
}
