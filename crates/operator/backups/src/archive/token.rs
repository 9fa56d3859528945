//! Finds out whether a token of k3s or RKE2 opens a snapshot (`pkg/cluster/encrypt.go` and `storage.go` of k3s).
//!
//! They keep their CAs in etcd, encrypted, under a key that is named after the token's hash. A rotation creates a new
//! key, and the old one stays in the history, so the key that was created last counts.

use memchr::memmem::find_iter;
use nico_distribution::TokenId;
use prost::encoding::decode_varint;

/// The start of etcd's record of such a key: the field `key`, with its length.
const START: &[u8] = b"\x0a\x17/bootstrap/";
const NAME_BYTES: usize = 12;

/// The field that follows the key, except in the record of a deletion.
const CREATE_REVISION: u8 = 0x10;
const RECORD_BYTES: usize = START.len() + NAME_BYTES + 11;

/// The search for the key in the chunks of a database.
#[derive(Default)]
pub(super) struct BootstrapKey {
    window: Vec<u8>,
    /// The revision of the creation, and the name.
    newest: Option<(u64, [u8; NAME_BYTES])>,
}

impl BootstrapKey {
    pub(super) fn search(&mut self, chunk: &[u8]) {
        self.window.extend_from_slice(chunk);
        let records = find_iter(&self.window, START).filter_map(|start| {
            let (name, rest) = self.window[start + START.len()..].split_first_chunk()?;
            Some((
                decode_varint(&mut rest.strip_prefix(&[CREATE_REVISION])?).ok()?,
                *name,
            ))
        });
        self.newest = self.newest.max(records.max());
        self.window
            .drain(..self.window.len().saturating_sub(RECORD_BYTES));
    }

    pub(super) fn is_opened_by(&self, token: &TokenId) -> bool {
        self.newest
            .is_none_or(|(_, name)| token.as_str().as_bytes() == name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_token_of_the_last_rotation_opens_a_snapshot() {
        // The hashes of "new" and "old". The old key has the revision 5 and a deletion, and the new one 300.
        let database = [
            START,
            b"11507a0e2f5e\x10\xac\x02\x18",
            START,
            b"cba06b5736fa\x10\x05\x18",
            START,
            b"cba06b5736fa\0\0",
        ]
        .concat();
        for size in 1..=database.len() {
            let mut key = BootstrapKey::default();
            database.chunks(size).for_each(|it| key.search(it));
            let tokens = ["new\n", "K10abc::server:new\n", "old", "K10abc::server:old"];
            assert_eq!(
                tokens.map(|it| key.is_opened_by(&TokenId::of(it))),
                [true, true, false, false],
                "{size}"
            );
        }
    }
}
