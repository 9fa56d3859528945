//! Authorized keys of the SSH servers in this crate.

use russh::keys::PublicKey;
use russh::server::Auth;

/// Accepts a user with one of these keys.
pub(crate) fn authenticate(authorized: &[PublicKey], key: &PublicKey) -> Auth {
    let mut known = authorized.iter();
    if known.any(|known| known.key_data() == key.key_data()) {
        Auth::Accept
    } else {
        Auth::reject()
    }
}
